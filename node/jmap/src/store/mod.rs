//! The mail store as JMAP sees it.
//!
//! In reading order: `folders` (the tree of mailboxes), `state`, `state_seal` and `email_state` (state strings),
//! `emails` (the index of Emails, as a user sees it), `passed_mail`, `counts`, `blobs` (files).

pub(crate) mod blobs;
pub(crate) mod counts;
pub(crate) mod email_state;
pub(crate) mod emails;
pub(crate) mod folder_cache;
pub(crate) mod folders;
pub(crate) mod passed_mail;
pub(crate) mod state;
pub(crate) mod state_seal;
