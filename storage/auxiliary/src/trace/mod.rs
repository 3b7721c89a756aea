//! The processing steps of each message, kept for some weeks so that administrators can look them up. The
//! caller defines the content of a step.
//!
//! Reading order: [`Step`] and [`TracedSteps`] (what is stored), the keys, [`TraceStore`] (adds and reads),
//! searching, searching within a scope, the feed for webhooks, and the deletion of old steps. The audit
//! log is stored in the same format, under separate keys.
//!
//! Steps are grouped into periods of four hours, according to the time in the message's queue id. All steps
//! of a message are in one period, and a period is deleted as a whole.

mod expiry;
mod feed;
mod feed_reader;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod keys;
mod merge;
mod scope;
mod search;
mod step;
mod store;

#[cfg(test)]
mod tests;

pub use expiry::{ExpiredPeriods, Retention};
pub(super) use feed::has_subscribers;
pub use feed_reader::{FeedEntry, FeedPage, FeedStep};
pub use keys::PERIOD_HOURS;
pub(super) use keys::subscribers;
pub use scope::{Scope, ScopedSearch};
pub use search::{Found, Search};
pub use step::{Step, Term, TracedSteps};
pub use store::TraceStore;
