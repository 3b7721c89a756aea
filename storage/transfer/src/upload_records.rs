//! Records the multipart uploads that are in progress, so that the next run can abort them if this run is
//! interrupted. Otherwise the storage service would keep their parts, and charge for them.

use bytes::Bytes;
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::table::Table;
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_types::Result;

/// The uploads to one target.
pub(crate) struct UploadRecords {
    pub(crate) db: Database,
    /// Has the id of each upload, by the name of its object.
    pub(crate) table: &'static Table<(ObjectName,), Bytes>,
}

impl UploadRecords {
    /// Returns the key of an object's upload.
    pub(crate) fn key(&self, name: ObjectName) -> Bytes {
        self.table.key(name)
    }

    /// Records that an upload has begun.
    pub(crate) async fn record(&self, name: ObjectName, id: Bytes) -> Result<()> {
        let run = self.db.run_idempotent(async |tx| {
            tx.set(self.key(name), id.clone());
            Ok(())
        });
        run.await
    }

    /// Returns the id of an object's recorded upload.
    pub(crate) async fn id_of(&self, name: ObjectName) -> Result<Option<Bytes>> {
        self.db.run(async |tx| tx.get(&self.key(name)).await).await
    }

    /// Deletes the record of an upload that is complete or aborted.
    pub(crate) async fn forget(&self, name: ObjectName) -> Result<()> {
        let run = self.db.run_idempotent(async |tx| {
            tx.clear(self.key(name));
            Ok(())
        });
        run.await
    }

    /// Returns the object and the id of each recorded upload.
    pub(crate) async fn unfinished(&self) -> Result<Vec<(ObjectName, Bytes)>> {
        let all = self.table.all();
        let read =
            async |tx: &mut Transaction| tx.range(all.clone(), RangeOptions::default()).collect().await;
        let pairs = self.db.run(read).await?;
        self.table.entries(&pairs)
    }
}
