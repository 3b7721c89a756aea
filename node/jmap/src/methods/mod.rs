//! The methods for the other data types.
//!
//! In reading order: `mailbox_get`, `mailbox_set`, `blob`, `list_query`, `derived_list`, `identity`,
//! `submission_envelope`, `submission_get`, `submission`, `vacation`, `quota`.

pub(crate) mod blob;
mod derived_list;
pub(crate) mod identity;
mod list_query;
pub(crate) mod mailbox_get;
pub(crate) mod mailbox_set;
pub(crate) mod quota;
pub(crate) mod submission;
mod submission_envelope;
pub(crate) mod submission_get;
pub(crate) mod vacation;
