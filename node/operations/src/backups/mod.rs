//! Backups of the installation, made on a schedule or by command. The module `migrate` restores a whole
//! installation from a backup.
//!
//! Reading order: `target` (where backups are stored), `service` (makes, lists and verifies backups, and
//! restores accounts), `schedule` (automatic backups and scrubs, and their metrics), `restore` (the bodies that a
//! restore has left in the backup).

mod restore;
mod schedule;
mod service;
mod target;

pub use restore::{read_uncopied_in_backup, restore_worker};
pub use schedule::{describe_metrics, workers};
pub use service::{BackupService, RestoreOutcome};
pub use target::{open_restore_targets, open_target};
