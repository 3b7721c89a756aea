//! The methods for the other data types.
//!
//! In reading order: `principal_ids`, `share_with`, `share_notification`, `mailbox_get`, `mailbox_patch`,
//! `mailbox_set`, `blob`, `blob_copy`; `list_query`, `derived_list`, `identity`; `submission_envelope`, `submission_get`, `submission`;
//! `scripts`, `vacation`, `sieve_get`, `sieve_set`; `quota`.

pub(crate) mod blob;
pub(crate) mod blob_copy;
mod derived_list;
pub(crate) mod identity;
mod list_query;
pub(crate) mod mailbox_get;
pub(crate) mod mailbox_patch;
pub(crate) mod mailbox_set;
pub(crate) mod principal_ids;
pub(crate) mod quota;
pub(crate) mod scripts;
pub(crate) mod share_notification;
pub(crate) mod share_with;
pub(crate) mod sieve_get;
pub(crate) mod sieve_set;
pub(crate) mod submission;
mod submission_envelope;
pub(crate) mod submission_get;
pub(crate) mod vacation;
