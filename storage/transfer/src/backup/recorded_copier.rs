//! Copies body objects for backups and standbys. Multipart uploads in progress are recorded, so that the next
//! run can abort them if this run is interrupted.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_stores::bodies::objects::{
    CopySide, ObjectClient, ObjectCopier, ObjectName, TransferRate,
};
use sterna_storage_types::{Error, Result};

use super::records::CopiedObject;
use super::state;

/// Longest object that a backup copies with one request, in octets: longer than a segment.
pub(super) const BACKUP_WHOLE_OCTETS: u64 = 16 << 20;

/// The name that error messages use for the target of a backup.
pub(super) const BACKUP_TARGET: &str = "the backup target";

/// Copies objects to one target. Only one copier may exist for each target and database.
pub(crate) struct RecordedCopier {
    copier: ObjectCopier,
    /// The database in which uploads in progress are recorded.
    db: Database,
    /// Name of the target in error messages.
    target_name: &'static str,
}

impl RecordedCopier {
    /// Creates a copier. `records` contains the database that records uploads, and the target's name for
    /// error messages.
    pub(crate) fn new(
        source: Arc<ObjectClient>,
        target: Arc<ObjectClient>,
        rate: TransferRate,
        records: (Database, &'static str),
    ) -> Self {
        let copier = ObjectCopier { source, target, whole_octets: BACKUP_WHOLE_OCTETS, rate };
        Self { copier, db: records.0, target_name: records.1 }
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
        let record = |id| self.record_upload(name, id);
        let hash = match self.copier.copy(name, octets, record).await {
            Ok(hash) => *hash.as_bytes(),
            Err((CopySide::Source, Error::NotFound(_))) => return Ok(None),
            Err((CopySide::Source, error)) => return Err(error),
            Err((CopySide::Target, error)) => return Err(self.at_target(error)),
        };
        if octets > BACKUP_WHOLE_OCTETS {
            self.forget_upload(name).await?;
        }
        Ok(Some(CopiedObject { octets, hash }))
    }

    /// Replaces a damaged copy if the source still has the content that `copied` describes. Returns whether
    /// it did. Otherwise the copy stays, since most of its mail may be readable.
    pub(super) async fn repair(&self, name: ObjectName, copied: CopiedObject) -> Result<bool> {
        let source = self.copier.hash(CopySide::Source, name, copied.octets).await;
        if !source.is_ok_and(|hash| *hash.as_bytes() == copied.hash) {
            tracing::warn!(object = %name.path(), "cannot repair a backup object, no intact source");
            return Ok(false);
        }
        Ok(self.copy(name, Some(copied.octets)).await? == Some(copied))
    }

    /// Deletes an object from the target. Succeeds if there is none.
    pub(crate) async fn delete(&self, name: ObjectName) -> Result<()> {
        self.copier.target.delete(name).await.map_err(|error| self.at_target(error))
    }

    /// Aborts multipart uploads of an interrupted run. Otherwise the service would keep their parts, and
    /// charge for them.
    pub(crate) async fn abort_uploads(&self) -> Result<()> {
        let read =
            async |tx: &mut Transaction| tx.range(state::uploads(), RangeOptions::default()).collect().await;
        for (key, id) in self.db.run(read).await? {
            let name = state::object_of(&key)?;
            self.copier.target.abort_parts(name, &id).await.map_err(|error| self.at_target(error))?;
            self.forget_upload(name).await?;
        }
        Ok(())
    }

    async fn record_upload(&self, name: ObjectName, id: Bytes) -> Result<()> {
        let run = self.db.run_idempotent(async |tx| {
            tx.set(state::upload(name), id.clone());
            Ok(())
        });
        run.await
    }

    async fn forget_upload(&self, name: ObjectName) -> Result<()> {
        let run = self.db.run_idempotent(async |tx| {
            tx.clear(state::upload(name));
            Ok(())
        });
        run.await
    }

    fn at_target(&self, error: Error) -> Error {
        at_target(self.target_name, error)
    }
}

/// Adds the target's name to an error.
pub(super) fn at_target(name: &str, error: Error) -> Error {
    match error {
        Error::Unavailable(text) => Error::Unavailable(format!("{name}: {text}").into()),
        Error::DiskFull(text) => Error::DiskFull(format!("{name}: {text}").into()),
        Error::Corrupt(text) => Error::Corrupt(format!("{name}: {text}").into()),
        error => error,
    }
}
