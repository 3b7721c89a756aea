//! Writes what follows from each record of a long range, such as its entries in an index, in batches.

use bytes::Bytes;
use sterna_storage_kv::{KeyRange, Transaction};
use sterna_storage_types::Result;

use crate::store::{DIRECTORY_PAGE, Directory};

/// Number of written keys at which a batch ends.
const BATCH_KEYS: usize = 2_000;

/// Takes the key and the value of a record, and returns the number of keys that it has written.
pub(crate) type RecordWriter = fn(&mut Transaction, &[u8], &[u8]) -> Result<usize>;

impl Directory {
    /// Calls `write` for all records of a range.
    pub(crate) async fn for_all_records(&self, mut range: KeyRange, write: RecordWriter) -> Result<()> {
        while let Some(next) = self.for_some_records(range.clone(), write).await? {
            range.begin = next;
        }
        Ok(())
    }

    /// Calls `write` for the first records of a range, in one transaction. Returns where the rest of the range
    /// begins, or `None` if the range is empty.
    pub(crate) async fn for_some_records(
        &self,
        range: KeyRange,
        write: RecordWriter,
    ) -> Result<Option<Bytes>> {
        let step = self.shared.database.run_idempotent(async |tx| {
            let pairs = tx.page(&range, DIRECTORY_PAGE).await?.pairs;
            let mut written = 0;
            let mut next = None;
            for (key, value) in pairs {
                let keys = write(tx, &key, &value)?;
                if keys > 0 {
                    tx.add_read_conflict(KeyRange::key(&key));
                }
                written += keys;
                next = Some(KeyRange::key(&key).end);
                if written >= BATCH_KEYS {
                    break;
                }
            }
            Ok(next)
        });
        step.await
    }
}
