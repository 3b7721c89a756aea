//! Records which groups have distributed an original message, and which recipients have got it from a group.
//! The records are shared by all entries that stem from the message, so that groups in groups send one copy.
//! Further records name the copies for archives that an entry has queued.

use std::time::Duration;

use sterna_storage_directory::AddressGroup;
use sterna_storage_kv::{Transaction, idempotency};
use sterna_storage_types::{OperationId, QueueId, Result};

use crate::deliver::envelope::{DeliveryTarget, Envelope, Recipient};

/// How long the records of a group's served recipients outlast `queue.lifetime_seconds`. The last attempt can
/// be a day late, or later if the entry is on hold.
///
/// Past the limit: if an interrupted distribution is on hold for longer, a recipient that several members
/// lead to may get a second copy.
const SERVED_EXTRA_RETENTION: Duration = Duration::from_secs(2 * 24 * 60 * 60);

/// Identifies the record for one original message, and one group, recipient or copy for an archive.
pub(super) type ServedKey = [u8; 16];

/// Returns the key for a recipient. It is equal for recipients that get the same copy.
pub(super) fn recipient_key(original: QueueId, recipient: &Recipient) -> ServedKey {
    match recipient.target {
        DeliveryTarget::Local { account, .. } => key(original, b"account", &account.0.to_be_bytes()),
        DeliveryTarget::Remote => key(original, b"address", recipient.remote_key().as_bytes()),
    }
}

/// Returns the key for a group.
pub(super) fn group_key(original: QueueId, group: &AddressGroup) -> ServedKey {
    key(original, b"group", &group.id.to_be_bytes())
}

/// Returns the key which says that the recipient at `position` of this entry has begun a distribution.
pub(super) fn distributor_key(entry: QueueId, position: u32) -> ServedKey {
    key(entry, b"distributor", &position.to_be_bytes())
}

/// Returns the key for an archive's copy of this entry's message. It is equal only for copies with the same sender,
/// recipients and header, so a repeated step that has another result still queues its copy.
pub(super) fn archive_key(entry: QueueId, copy: &Envelope) -> ServedKey {
    let sender = copy.logged_sender();
    let recipients: Vec<u8> = copy.recipients.iter().flat_map(|one| recipient_key(entry, one)).collect();
    let content =
        OperationId::derived(&[sender.as_bytes(), recipients.as_slice(), copy.added_header.as_bytes()]);
    key(entry, b"archive", &content.0)
}

/// The string literals that go into a key are part of stored ids, so they must not change.
fn key(original: QueueId, kind: &[u8], name: &[u8]) -> ServedKey {
    OperationId::derived(&[b"served by group", &original.0, kind, name]).0
}

/// Returns whether the record exists.
pub(super) async fn is_served(tx: &mut Transaction, key: ServedKey) -> Result<bool> {
    Ok(idempotency::load_result::<()>(tx, OperationId(key)).await?.is_some())
}

/// Writes the records. Returns `false`, and writes nothing, if one of them exists. `lifetime` is the time for
/// which an interrupted distribution is retried.
pub(super) async fn record(tx: &mut Transaction, keys: &[ServedKey], lifetime: Duration) -> Result<bool> {
    for key in keys {
        if is_served(tx, *key).await? {
            return Ok(false);
        }
    }
    let until = tx.now().await?.plus(lifetime + SERVED_EXTRA_RETENTION);
    keys.iter().try_for_each(|key| idempotency::store_result(tx, OperationId(*key), until, &()))?;
    Ok(true)
}
