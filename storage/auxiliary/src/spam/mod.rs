//! What the spam filter has learned, and the users' lists of senders (`docs/develop/decisions.md#spam-filter`).
//!
//! Examples and tasks are in the mail database. What is needed to judge a message is in the directory's database,
//! of which a backup region has a replica. Everything that is derived from mail is encrypted.
//!
//! Reading order: `records`, `tables`, `sealing`, `store`, then `examples`, `tasks`, `knowledge`, `expiry`,
//! `lifecycle` and `merge`.

mod examples;
mod expiry;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod knowledge;
mod lifecycle;
mod merge;
mod records;
mod sealing;
mod store;
pub(crate) mod tables;
mod tasks;
#[cfg(test)]
mod tests;

pub use examples::{ExampleIndex, NewExample};
pub use knowledge::{Knowledge, SENDER_LIST_ENTRIES};
pub use lifecycle::SpamOmissions;
pub use merge::{CONFIG_RANGE, ConfigMerger};
pub use records::{
    Contributors, Evidence, ExampleClass, ExampleEntry, Learner, Mark, MovedMessage, Owner, Reputation,
    SenderLists, TaskKind,
};
pub use store::SpamStore;
pub use tasks::{PENDING_MOVES, Task};
