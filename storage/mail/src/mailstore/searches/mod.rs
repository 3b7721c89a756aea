//! Searches across accounts. A search has a task for each account, and each step of a task stores its results together
//! with its position. The layers above decide which messages match.
//!
//! In reading order: `records`, `kept` (all messages of an account), `store`.

pub(super) mod kept;
pub(super) mod records;
pub(super) mod store;
