//! `sterna migrate`: moves an installation to another metadata engine, or moves its bodies to another
//! location. No server may run on the installation during the migration.
//!
//! Reading order: `body_storage` (where bodies are stored), `installation` (opens the metadata of an
//! installation), `run` (the migration), `from_backup` (`sterna backup restore --all`) with `lost_mail`.

mod body_storage;
mod from_backup;
mod installation;
mod lost_mail;
pub mod run;

pub use body_storage::stored_bodies;
pub use from_backup::{
    CaughtUp, RestoreOptions, RestoredInstallation, assist_restore, begin_trial, restore_all,
};
pub(crate) use installation::Installation;
pub use lost_mail::LostMail;
pub use run::{Migration, MigrationProgress, MigrationResult, undo};
