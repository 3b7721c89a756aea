//! Imports the accounts and aliases that `directory_files` has read. The command line and the server both use this
//! code, each with its own [`Target`], so that one file gives one result.
//!
//! Reading order: `target`, `aliases`, `accounts`.

mod accounts;
mod aliases;
mod target;

pub use accounts::AccountImport;
pub use aliases::AliasImport;
pub use target::{Created, Event, Target, ValidLine};
