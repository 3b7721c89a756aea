//! `sterna export`: writes all mail of an account into a Maildir. `sterna bodies recover` does the same for
//! all accounts, but reads the bucket of message bodies directly and needs no metadata.
//!
//! Reading order: `message_stream` (what the server sends), `folder_name`, `maildir_folder` (a folder on
//! disk), `collections` (calendars and address books), `run`, `recovery`.

mod collections;
mod folder_name;
mod maildir_folder;

mod recovery;
mod run;

pub(in crate::cli) use recovery::recover;
pub(in crate::cli) use run::run;
