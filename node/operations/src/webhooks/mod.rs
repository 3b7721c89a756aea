//! Sends the events of webhooks (`docs/develop/decisions/0036`). The admin API's `webhook_events` creates
//! them, with the rules by which the API shows the trace and the audit log.
//!
//! Reading order: `metrics`, `message` (body and signature), `service` (single requests), `owner` (whether a
//! webhook may send), `worker` (backlogs).

mod message;
mod metrics;
mod owner;
mod service;
mod worker;

pub use self::metrics::count_events;
pub use self::metrics::describe_metrics;
pub use message::{body, secret_text};
pub use owner::Owners;
pub use service::Webhooks;
