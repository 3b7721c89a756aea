//! Migrates an installation to other databases, whatever engines they use. Copies and compares until both
//! sides are equal, then retires the source and activates the target.
//!
//! Reading order: `MigrationState` and the markers that store it (which installation may serve), the key
//! ranges to copy and to skip, pages and their differences, checksums, retries, [`MetadataMigration`] (the
//! whole process). [`ObjectMigration`] copies the objects that contain the message bodies.

mod checksum;
mod diff;
#[cfg(any(test, fuzzing))]
pub(crate) mod fuzzing;
mod key_ranges;
mod markers;
pub mod metadata;
pub(crate) mod objects;
mod page;
mod retry;
#[cfg(test)]
mod tests;

pub use checksum::{Checksums, SubspaceChecksum};
pub(crate) use key_ranges::{DatabaseRole, backed_up_ranges};
pub use markers::{MigrationState, reactivate_source, standing};
pub(crate) use markers::{copied_object, copied_objects, upload_of, uploads};
pub use metadata::{InstallationDatabases, MetadataMigration, PassProgress, PassResult, ResumePoint};
pub use objects::{Identity, ObjectMigration, ObjectProgress, ObjectTotals, identity};
pub use retry::Side;
