//! Migrates an installation to other databases, whatever engines they use. Copies and compares until both
//! sides are equal, then retires the source and activates the target.
//!
//! Reading order: `markers` (which installation may serve), `key_ranges` (what to copy and what to skip),
//! `page` and `diff` (pages of keys and their differences), `checksum`, `retry`, `page_copier`, and
//! [`MetadataMigration`] (the whole process). [`ObjectMigration`] copies the objects that contain the message bodies.
//! [`SharedCopy`] copies a backup, on several machines at once.
//!
//! `live_copy` copies a database that is in use. [`online`] moves a running installation with it, and `mirror`
//! keeps a copy of the directory for a backup region.

mod checksum;
mod diff;
#[cfg(test)]
mod foundationdb_tests;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub(crate) mod fuzzing;
mod key_ranges;
mod live_copy;
pub(crate) mod markers;
pub mod metadata;
mod mirror;
#[cfg(test)]
mod object_tests;
pub(crate) mod objects;
pub mod online;
mod page;
mod page_copier;
pub(crate) mod retry;
mod shared_copy;
#[cfg(test)]
mod tests;

pub use checksum::{Checksums, SubspaceChecksum};
pub(crate) use key_ranges::{all_ranges, backed_up_ranges};
pub use markers::{MigrationState, exclude_older_releases, reactivate_source, standing};
pub use metadata::{MetadataMigration, PassProgress, PassResult, ResumePoint};
pub use mirror::DirectoryMirror;
pub use objects::{Identity, ObjectMigration, ObjectProgress, ObjectTotals, identity};
pub use page_copier::InstallationDatabases;
pub use retry::Side;
pub use shared_copy::SharedCopy;
