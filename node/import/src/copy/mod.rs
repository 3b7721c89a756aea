//! Copies mail from a source into an account, without copying anything twice. The command line and the server
//! run the same code.
//!
//! Reading order: `folder_names` (the mailbox for each folder), `folders` (which are imported, in which
//! order), `target` (the account), `observer`, `pending` (which messages are new), `covered` (which messages
//! other folders had), `run` (the import itself).

mod covered;
mod folder_names;
mod folders;
mod observer;
mod pending;
mod run;
mod target;

pub use folder_names::choose as mailbox_names;
pub use observer::{Observer, Progress};
pub use run::{Import, Totals};
pub use target::{IMPORT_REQUEST_MESSAGES, IMPORT_REQUEST_OCTETS, Target, Upload};
