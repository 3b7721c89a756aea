//! The methods for the other data types.
//!
//! In reading order: `mailbox_get`, `mailbox_set`, `blob`, `identity`, `submission`, `vacation`, `quota`.

pub(crate) mod blob;
pub(crate) mod identity;
pub(crate) mod mailbox_get;
pub(crate) mod mailbox_set;
pub(crate) mod quota;
pub(crate) mod submission;
pub(crate) mod vacation;
