//! Maildirs: one file for each message. Reads the plain form, Maildir++ of Dovecot and Courier, and nested
//! folders.
//!
//! Reading order: `folders` (finds the folders and their names), `subscriptions`, `file_name` (flags in file
//! names), `uid_list` (order of the messages), `source`, `upload` (files that a browser sends).

mod file_name;
mod folders;
mod source;
mod subscriptions;
mod uid_list;
pub(crate) mod upload;

pub use folders::maildir_name;
pub(crate) use source::encoding;
pub use source::{FURTHER_KEYWORDS, Maildir};
