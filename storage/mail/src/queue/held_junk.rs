//! Junk that is on hold instead of being passed on. Unlike other entries on hold, it expires.

use bytes::Bytes;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Error, OperationId, QueueId, Result, Timestamp, boxed};

use super::claim::{Claim, claimed_header};
use super::entry::{self, EntryHeader, HELD_JUNK};
use super::store::Queue;

/// Number of entries that one transaction deletes.
const HELD_JUNK_BATCH: usize = 100;

#[boxed]
impl Queue {
    /// Ends the claim and puts the entry on hold as junk, with this payload. If an administrator has put the
    /// entry on hold meanwhile, it does not expire. Fails with `NotFound` if the claim is no longer valid.
    pub async fn hold_as_junk(&self, claim: &Claim, payload: &Bytes) -> Result<()> {
        let hold = self.inner.db.run(async |tx| {
            let before = claimed_header(tx, claim).await?;
            let junk_since = (!before.held).then_some(tx.now().await?);
            let head =
                EntryHeader { claim: None, held: true, junk_since, crashes: 0, ..before.without_blame() };
            head.replace(tx, claim.entry.id, Some(&before));
            entry::set_payload(tx, claim.entry.id, payload, false)
        });
        hold.await
    }

    /// Deletes the junk that was put on hold at or before `until`, by the store clock. Calls `on_deleted` for
    /// each entry.
    pub async fn delete_held_junk(
        &self,
        until: Timestamp,
        mut on_deleted: impl FnMut(QueueId) + Send,
    ) -> Result<()> {
        let options = RangeOptions { limit: Some(HELD_JUNK_BATCH), ..RangeOptions::SNAPSHOT };
        loop {
            let expired = HELD_JUNK.prefix().through(until);
            let pairs = self.inner.db.begin().range(expired, options).collect().await?;
            if pairs.is_empty() {
                return Ok(());
            }
            let delete = self.inner.db.run_once(OperationId::random(), async |tx| {
                let mut deleted = Vec::new();
                for (key, _) in &pairs {
                    deleted.extend(self.delete_indexed(tx, key).await?);
                }
                Ok(deleted)
            });
            delete.await?.into_iter().for_each(&mut on_deleted);
        }
    }

    /// Deletes an index key, and its entry if the key is current. A node of an earlier release leaves the key
    /// behind when it releases or cancels the entry.
    async fn delete_indexed(&self, tx: &mut Transaction, key: &Bytes) -> Result<Option<QueueId>> {
        let (_, id) = HELD_JUNK.parse(key)?;
        tx.clear(key.clone());
        match entry::head(tx, id).await {
            Ok(head) if head.index_key(id).as_ref() == Some(key) => {
                self.clear(tx, id, &head);
                Ok(Some(id))
            }
            Ok(_) | Err(Error::NotFound(_) | Error::Corrupt(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
