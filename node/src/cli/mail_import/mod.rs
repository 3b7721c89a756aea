//! `sterna import`: imports mail from a source, without copying anything twice.
//!
//! Reading order: `folder_names` (the mailbox for each folder), `target` (the account, through the admin
//! API), `pending` (which messages are new), `run` (the import itself).

mod folder_names;
mod pending;
mod run;
mod target;

pub(in crate::cli) use folder_names::choose as mailbox_names;
pub(in crate::cli) use run::{ImportOptions, Totals, copy, run};
pub(in crate::cli) use target::message_limit;
