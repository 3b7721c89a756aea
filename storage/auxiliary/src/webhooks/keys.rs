//! Keys of webhooks. The trace writes its feed under `O f`.
//!
//! | key | value |
//! | --- | --- |
//! | `O h id` | the webhook |
//! | `O s id` | the results of its latest requests |
//! | `O c id counter` | a number |
//! | `O d id` | when its events are due, by the store clock; present while there is work for it |
//! | `O e id time position event` | an event |
//! | `O w` | a number that changes when a webhook is created |

use bytes::Bytes;
use sterna_storage_kv::key::subspace::WEBHOOK;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{DomainId, Result, Timestamp};

use super::records::WebhookId;
use crate::trace::subscribers;

pub(super) const CREATED: &[u8] = &[WEBHOOK, b'w'];

/// The counters of a webhook. Several nodes change them at once, so each is a key of its own.
#[derive(Clone, Copy)]
pub(super) enum Counter {
    Events = 0,
    Octets = 1,
    Dropped = 2,
}

fn of(kind: u8, id: WebhookId) -> KeyWriter {
    KeyWriter::new(WEBHOOK).u8(kind).fixed(&id.0)
}

pub(super) fn webhook(id: WebhookId) -> Bytes {
    [&subscribers().begin[..], &id.0].concat().into()
}

/// Returns the webhooks of one domain, or those of the whole server.
pub(super) fn webhooks_of(domain: Option<DomainId>) -> KeyRange {
    let scope = domain.map_or(0, |domain| domain.0).to_be_bytes();
    KeyRange::prefix(&[&subscribers().begin[..], &scope].concat())
}

/// Returns all webhooks that follow `after`.
pub(super) fn webhooks(after: Option<WebhookId>) -> KeyRange {
    let all = subscribers();
    KeyRange::new(after.map_or(all.begin, |after| KeyRange::key(&webhook(after)).end), all.end)
}

pub(super) fn state(id: WebhookId) -> Bytes {
    of(b's', id).finish()
}

pub(super) fn counter(id: WebhookId, counter: Counter) -> Bytes {
    of(b'c', id).u8(counter as u8).finish()
}

pub(super) fn counters(id: WebhookId) -> KeyRange {
    KeyRange::prefix(&of(b'c', id).finish())
}

pub(super) fn due(id: WebhookId) -> Bytes {
    of(b'd', id).finish()
}

pub(super) fn all_due() -> KeyRange {
    KeyRange::prefix(&[WEBHOOK, b'd'])
}

pub(super) fn read_due(key: &[u8]) -> Result<WebhookId> {
    let mut reader = KeyReader::new(key, WEBHOOK)?;
    reader.u8()?;
    Ok(WebhookId(reader.fixed()?))
}

pub(super) fn event(id: WebhookId, at: Timestamp, position: u32, event: &[u8; 16]) -> Bytes {
    of(b'e', id).u64(at.as_millis().max(0).cast_unsigned()).u32(position).fixed(event).finish()
}

pub(super) fn events(id: WebhookId) -> KeyRange {
    KeyRange::prefix(&of(b'e', id).finish())
}
