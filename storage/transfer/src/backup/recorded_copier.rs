//! Copies body objects for backups and standbys. Multipart uploads in progress are recorded, so that the next
//! run can abort them if this run is interrupted.

use std::sync::Arc;

use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::{CopySide, ObjectClient, ObjectCopier, TransferRate};
use sterna_storage_kv::Database;
use sterna_storage_types::{Error, Result};

use super::records::CopiedObject;
use super::state::BACKUP_UPLOADS;
use crate::upload_records::UploadRecords;

/// Longest object that a backup copies with one request, in octets: longer than a segment.
pub(super) const BACKUP_WHOLE_OCTETS: u64 = 16 << 20;

/// Placeholder hash of an object that was found in the target, and not read by this node.
const ADOPTED: [u8; 32] = [1; 32];

/// The name that error messages use for the target of a backup.
pub(super) const BACKUP_TARGET: &str = "the backup target";

/// Copies objects to one target. Only one copier may exist for each target and database.
pub(crate) struct RecordedCopier {
    copier: ObjectCopier,
    uploads: UploadRecords,
    /// Name of the target in error messages.
    target_name: &'static str,
}

impl RecordedCopier {
    /// Creates a copier. `db` records the uploads, and `target_name` names the target in error messages.
    pub(crate) fn new(
        source: Arc<ObjectClient>,
        target: Arc<ObjectClient>,
        rate: TransferRate,
        db: Database,
        target_name: &'static str,
    ) -> Self {
        let copier = ObjectCopier { source, target, whole_octets: BACKUP_WHOLE_OCTETS, rate };
        Self { copier, uploads: UploadRecords { db, table: &BACKUP_UPLOADS }, target_name }
    }

    /// Copies an object and reads the copy back. `octets` is the object's length, if known. Returns `None` if
    /// the source does not have the object.
    pub(crate) async fn copy(&self, name: ObjectName, octets: Option<u64>) -> Result<Option<CopiedObject>> {
        let octets = match octets {
            Some(octets) => octets,
            None => match self.copier.source.size(name).await? {
                Some(octets) => octets,
                None => return Ok(None),
            },
        };
        let record = |id| self.uploads.record(name, id);
        let hash = match self.copier.copy(name, octets, record).await {
            Ok(hash) => *hash.as_bytes(),
            Err((CopySide::Source, Error::NotFound(_))) => return Ok(None),
            Err((CopySide::Source, error)) => return Err(error),
            Err((CopySide::Target, error)) => return Err(self.at_target(error)),
        };
        if octets > BACKUP_WHOLE_OCTETS {
            self.uploads.forget(name).await?;
        }
        Ok(Some(CopiedObject { octets, hash }))
    }

    /// Returns the length of an object in the target, or `None` if there is none.
    pub(crate) async fn size_in_target(&self, name: ObjectName) -> Result<Option<u64>> {
        self.copier.target.size(name).await.map_err(|error| self.at_target(error))
    }

    /// Accepts an object of `present` octets in the target without reading it, unless it should have another
    /// length. `octets` is the right length, if known.
    pub(crate) async fn adopt(
        &self,
        name: ObjectName,
        present: u64,
        octets: Option<u64>,
    ) -> Result<Option<CopiedObject>> {
        let expected = if octets.is_some() { octets } else { self.copier.source.size(name).await? };
        Ok((expected == Some(present)).then_some(CopiedObject { octets: present, hash: ADOPTED }))
    }

    /// Compares an object of `present` octets in the target with the source. Returns `None` if it must be written
    /// again.
    pub(crate) async fn verify(&self, name: ObjectName, present: u64) -> Result<Option<CopiedObject>> {
        if self.copier.source.size(name).await? != Some(present) {
            return Ok(None);
        }
        let hash = self.copier.hash(CopySide::Source, name, present).await.map_err(|(_, error)| error)?;
        let is_equal = self.copier.hash(CopySide::Target, name, present).await.is_ok_and(|copy| copy == hash);
        Ok(is_equal.then_some(CopiedObject { octets: present, hash: *hash.as_bytes() }))
    }

    /// Replaces a damaged copy if the source still has the content that `copied` describes. Returns whether
    /// it did. Otherwise the copy stays, since most of its mail may be readable.
    pub(super) async fn repair(&self, name: ObjectName, copied: CopiedObject) -> Result<bool> {
        let source = self.copier.hash(CopySide::Source, name, copied.octets).await;
        if !source.is_ok_and(|hash| *hash.as_bytes() == copied.hash) {
            // Meaning: the object is damaged in the backup, and deleted, damaged or unreadable on the server.
            // Remedy: run `sterna bodies verify`; see
            // [repair](docs/operate/backup-faults.md#repair-a-damaged-backup).
            tracing::warn!(object = %name.path(), "cannot repair a backup object, no intact source");
            return Ok(false);
        }
        Ok(self.copy(name, Some(copied.octets)).await? == Some(copied))
    }

    /// Deletes an object from the target. Succeeds if there is none.
    pub(crate) async fn delete(&self, name: ObjectName) -> Result<()> {
        self.copier.target.delete(name).await.map_err(|error| self.at_target(error))
    }

    /// Aborts multipart uploads of an interrupted run.
    pub(crate) async fn abort_uploads(&self) -> Result<()> {
        for (name, id) in self.uploads.unfinished().await? {
            self.copier.target.abort_parts(name, &id).await.map_err(|error| self.at_target(error))?;
            self.uploads.forget(name).await?;
        }
        Ok(())
    }

    fn at_target(&self, error: Error) -> Error {
        at_target(self.target_name, error)
    }
}

/// Adds the target's name to an error.
fn at_target(name: &str, error: Error) -> Error {
    match error {
        Error::Unavailable(text) => Error::Unavailable(format!("{name}: {text}").into()),
        Error::DiskFull(text) => Error::DiskFull(format!("{name}: {text}").into()),
        Error::Corrupt(text) => Error::Corrupt(format!("{name}: {text}").into()),
        error => error,
    }
}
