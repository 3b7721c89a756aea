//! What is stored about the deliveries to a webhook. The trace writes its feed under `O f`.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Counter, Fates, presets};
use sterna_storage_kv::{fates, key_part, tables};
use sterna_storage_types::Timestamp;

use crate::subscribers::WebhookId;

const OF_WEBHOOK: Fates = fates! { deletion: By("WebhookStore::purge"), ..presets::INTERNAL };

/// The counters of a webhook. Several nodes change them at once, so each is a key of its own.
#[derive(Clone, Copy)]
pub(crate) enum Counted {
    Events = 0,
    Octets = 1,
    Dropped = 2,
}

key_part!(Counted { Events, Octets, Dropped });

tables! {
    /// The results of a webhook's latest requests.
    pub(crate) WEBHOOK_STATES: DeliveryState {
        key: [b"Os", webhook: WebhookId],
        database: Mail, stripe: Kind, owner: Domain,
        ..OF_WEBHOOK
    }
    /// The size of a backlog, and the events that were given up.
    pub(crate) WEBHOOK_COUNTERS: Counter {
        key: [b"Oc", webhook: WebhookId, counted: Counted],
        database: Mail, stripe: Kind, owner: Domain,
        ..OF_WEBHOOK
    }
    /// When a webhook's events are due, by the store clock; present while there is work for it.
    pub(crate) DUE_WEBHOOKS: Counter {
        key: [b"Od", webhook: WebhookId],
        database: Mail, stripe: Kind, owner: Domain,
        ..OF_WEBHOOK
    }
    /// An event that waits.
    pub(crate) WEBHOOK_EVENTS: EventRecord {
        key: [b"Oe", webhook: WebhookId, at: Timestamp, position: u32, event: [u8; 16]],
        database: Mail, stripe: Part("webhook"), owner: Domain,
        merge: Dropped("the trace and the audit log get the steps from which the events were made"),
        ..OF_WEBHOOK
    }
    /// Counts the creations of webhooks, so that nodes can watch for the first one.
    pub(crate) CREATED_WEBHOOKS: Counter {
        key: [b"Ow"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
}

/// The results of the latest requests to a webhook. Times are by the wall clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryState {
    /// Failed attempts since the last success.
    pub failures: u32,
    /// When the receiver last accepted an event.
    pub last_success: Option<Timestamp>,
    /// When and why a request last failed.
    pub last_error: Option<(Timestamp, String)>,
}

impl Record for DeliveryState {
    const VERSION: u8 = 1;
}

/// An event that waits for a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EventRecord {
    pub(super) id: [u8; 16],
    /// When it joined the backlog, by the store clock.
    pub(super) created: Timestamp,
    pub(super) body: String,
}

impl Record for EventRecord {
    const VERSION: u8 = 1;
}
