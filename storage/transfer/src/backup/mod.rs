//! Backs up a running installation to another bucket or folder, and restores from such backups.
//!
//! A backup consists of a snapshot of the metadata, and the body objects that this snapshot refers to. The
//! metadata is cut into pieces. Each piece is named by a hash of its content, so that a backup writes only
//! the pieces that have changed. Body objects are immutable, so each is copied only once. Most backups read only
//! the keys that were written since the last one (`docs/develop/decisions.md#backups`).
//!
//! Reading order: `sealing` (encryption and names), `table` (pieces of sorted pairs), `records`, `moment`, `target`
//! (layout of the bucket or folder), `beside_bodies` (a target without bodies),
//! `table_writer`, `recent_blobs`, `pieces`, `layers`, `patch` and `object_list` (tables),
//! `metadata_reader` and `inventory` (the source), `unfinished`, `survey` and `known_objects` (what the target has),
//! `run` (one backup) with `snapshot`, `metadata_copier`, `copy_window`, `recorded_copier`, `copied_objects`,
//! `keep_rule`, `lacked_objects`, `domain_keys`, `keyless`, `blob_filter`, `needed`, `holds`, `expiry` and `marker_repair`;
//! `tasks`, `backlog`, `sharing` and `task_worker` (other nodes take part: `docs/develop/decisions.md#backups`);
//! `findings`, `plan`, `verify`, `scrub` and `affected` (find damage);
//! `engine`, `contents` and `newest_state` (open a backup like a database),
//! `foreign_message`, `missing`, `copied_tables`, `restored_settings`, `damaged_bodies` and `restore` (accounts),
//! `restore_copier`, `restore_objects`, `shared_restore`, `gaps`, `damage` and `losses` (a whole installation);
//! `listed_accounts` and `generation` (what has happened after a backup); `state`, `lease` and `request` (shared by the nodes).

mod affected;
mod backlog;
mod beside_bodies;
mod blob_filter;
mod contents;
mod copied_objects;
mod copied_tables;
mod copy_window;
mod damage;
mod damaged_bodies;
mod domain_keys;
mod engine;
mod expiry;
mod findings;
pub(crate) mod foreign_message;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub(crate) mod fuzzing;
mod gaps;
mod generation;
mod holds;
mod inventory;
mod keep_rule;
mod keyless;
mod known_objects;
mod lacked_objects;
mod layers;
mod lease;
mod listed_accounts;
mod losses;
mod marker_repair;
mod metadata_copier;
mod metadata_reader;
mod missing;
#[cfg(test)]
mod model_tests;
mod moment;
mod needed;
mod newest_state;
mod object_list;
mod patch;
mod pieces;
mod plan;
mod recent_blobs;
mod recorded_copier;
mod records;
pub(crate) mod request;
mod restore;
mod restore_copier;
mod restore_objects;
mod restored_bodies;
mod restored_settings;
mod run;
mod scrub;
mod sealing;
mod shared_restore;
mod sharing;
mod snapshot;
pub(crate) mod state;
mod survey;
mod table;
mod table_writer;
mod target;
mod task_worker;
pub(crate) mod tasks;
#[cfg(test)]
mod tests;
mod unfinished;
mod verify;

pub use beside_bodies::BACKUP_DAYS_BESIDE_BODIES;
pub use contents::BackupContents;
pub use damage::MetadataHealth;
pub(crate) use findings::Findings;
pub use keep_rule::KeepRule;
pub use lease::BackupLease;
pub use listed_accounts::{Erasures, ListedAccounts};
pub(crate) use newest_state::BackedUpState;
pub(crate) use recorded_copier::{ADOPTED, CopyOutcome, RecordedCopier};
pub(crate) use records::CopiedObject;
pub use records::{BackupProgress, BackupSummary};
pub use request::BackupRequest;
pub use restore::{AccountRestore, HeaderFilter, RestoreSelection, RestoreTotals, RestoredFolder};
pub use restore_objects::{ObjectRestore, SuspectObject};
pub use run::{BackupRun, BackupSource};
pub use scrub::{BackupScrub, BackupScrubConfig};
pub use shared_restore::SharedRestore;
pub use state::{BackupState, FailedBackup};
pub use target::BackupTarget;
pub use task_worker::BackupTaskWorker;
pub use verify::{BackupProblem, BackupVerification};
