//! Webhooks, and the events that wait for them (`docs/develop/decisions/0036`).
//!
//! Reading order: `records`, `keys`, `store` (creates, changes and lists webhooks), `backlog` (adds and removes
//! events).

mod backlog;
mod keys;
mod merge;
mod records;
mod store;
#[cfg(test)]
mod tests;

pub use backlog::{Attempt, EventsOfEntry, NewEvent, WaitingEvent};
pub use merge::WEBHOOK_RANGE;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub use records::CHECKS;
pub use records::{DeliveryState, Ownership, Webhook, WebhookId};
pub use store::{WebhookStatus, WebhookStore};
