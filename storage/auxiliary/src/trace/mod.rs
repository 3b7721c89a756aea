//! The processing steps of each message, kept for some weeks so that administrators can look them up. The
//! caller defines the content of a step.
//!
//! Reading order: [`Step`] and [`TracedSteps`] (what is stored), the tables, [`TraceStore`] (adds and reads),
//! searching, searching within a scope, the feed for webhooks, and the deletion of old steps. The audit
//! log is stored in the same format, under separate keys.
//!
//! Steps are grouped into periods of four hours, according to the time in the message's queue id. All steps
//! of a message are in one period, and a period is deleted as a whole.

mod expiry;
mod feed_reader;
pub(crate) mod log;
mod merge;
mod scope;
mod search;
mod step;
mod store;
pub(crate) mod tables;

#[cfg(test)]
mod tests;

pub use expiry::{ExpiredPeriods, Retention};
pub use feed_reader::{FeedEntry, FeedPage, FeedStep};
pub use log::PERIOD_HOURS;
pub use scope::{Scope, ScopedSearch};
pub use search::{Found, Search};
pub use step::{Step, Term, TracedSteps};
pub use store::TraceStore;
