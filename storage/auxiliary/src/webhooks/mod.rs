//! Webhooks, and the events that wait for them (`docs/develop/decisions.md#webhooks`).
//!
//! Reading order: `crate::subscribers` (the stored webhooks), `tables`, `store` (creates, changes and lists
//! webhooks), `backlog` (adds and removes events).

mod backlog;
mod merge;
mod store;
pub(crate) mod tables;
#[cfg(test)]
mod tests;

pub use backlog::{Attempt, EventsOfEntry, NewEvent, WaitingEvent};
pub use merge::WEBHOOK_RANGE;
pub use store::{WebhookStatus, WebhookStore};
pub use tables::DeliveryState;

pub use crate::subscribers::{Ownership, Webhook, WebhookId};
