//! Runs the steps of an import that follows its source.
//!
//! Reading order: `copies` (finds, changes and removes the copy of a message), `batch` (what the differences of one
//! transaction share), `offer` (new messages), `unclaimed` (messages that are gone), `index` (mail that no import has
//! stored), `steps`, `returned` (the links after a switch back), and `expiry` (the hashes of deleted mail).

mod batch;
mod copies;
mod expiry;
mod index;
mod offer;
pub(in crate::mailstore) mod returned;
pub(in crate::mailstore) mod steps;
mod unclaimed;
