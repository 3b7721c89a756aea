//! What accounts have sent: for each message the envelope, whether it can still be cancelled, and the delivery
//! status of each recipient. A submission has the id of its queue entry, changes in the same transactions as that
//! entry, and outlasts it.
//!
//! Reading order: `records`, `scheduled` (limits on the mail that waits for its release), `write` (changes within a
//! transaction), `store` (reads), `former` (the merge of regions).

mod all_tables;
pub(crate) mod consistency;
pub(crate) mod former;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod records;
pub(crate) mod scheduled;
mod store;
#[cfg(test)]
mod tests;
pub(crate) mod write;

pub(crate) use all_tables::TABLES;
pub use records::{
    ChangeKind, DeliveryOutcome, DeliveryStatus, LogPosition, NewSubmission, SubmissionChange,
    SubmissionRecord, UndoStatus,
};
pub(crate) use scheduled::Scheduled;
pub use store::{SubmissionDetails, SubmissionStore};
pub use write::{STATUS_TEXTS_OCTETS, add, set_statuses};
