//! Creates and sends the events of webhooks (`docs/develop/decisions.md#webhooks`).
//!
//! Reading order: `metrics`, `message` (body and signature), `service` (single requests), `owner` (whether a
//! webhook may send), `events` (creates them), `worker` (backlogs).

mod events;
mod message;
mod metrics;
mod owner;
mod service;
mod worker;

pub use self::metrics::describe_metrics;
pub use events::WebhookEvents;
pub use message::secret_text;
pub use owner::Owners;
pub use service::Webhooks;
