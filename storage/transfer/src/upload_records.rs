//! Records the multipart uploads that are in progress, so that the next run can abort them if this run is
//! interrupted. Otherwise the storage service would keep their parts, and charge for them.

use bytes::Bytes;
use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::{Database, KeyRange, KeyReader, KeyWriter, RangeOptions, Transaction};
use sterna_storage_types::Result;

/// The uploads to one target. Each is a key that ends with the object's name; its value is the upload's id.
pub(crate) struct UploadRecords {
    pub(crate) db: Database,
    /// Writes the two octets with which the keys begin: the subspace, and the kind of key.
    pub(crate) prefix: fn() -> KeyWriter,
}

impl UploadRecords {
    /// Returns the key of an object's upload.
    pub(crate) fn key(&self, name: ObjectName) -> Bytes {
        name.append_to((self.prefix)()).finish()
    }

    /// Records that an upload has begun.
    pub(crate) async fn record(&self, name: ObjectName, id: Bytes) -> Result<()> {
        let run = self.db.run_idempotent(async |tx| {
            tx.set(self.key(name), id.clone());
            Ok(())
        });
        run.await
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
        let prefix = (self.prefix)().finish();
        let read = async |tx: &mut Transaction| {
            tx.range(KeyRange::prefix(&prefix), RangeOptions::default()).collect().await
        };
        let mut uploads = Vec::new();
        for (key, id) in self.db.run(read).await? {
            let mut reader = KeyReader::new(&key, prefix[0])?;
            reader.u8()?;
            uploads.push((ObjectName::read(reader)?, id));
        }
        Ok(uploads)
    }
}
