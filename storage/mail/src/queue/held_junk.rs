//! Records which holds are announced, and deletes junk that is on hold instead of being passed on. Unlike other
//! entries on hold, junk expires, but only after its announcement, if there is a reader for that.

use std::collections::BTreeSet;

use bytes::Bytes;
use sterna_storage_kv::{PageOptions, Pager, Transaction};
use sterna_storage_types::{Error, OperationId, QueueId, Result, Timestamp, boxed};

use super::claim::{Claim, claimed_header};
use super::entry::{self, EntryHeader, HELD_JUNK};
use super::store::{QUEUE_LISTED_BATCH, Queue};

/// Number of entries that one transaction announces or deletes.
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

    /// Returns up to `limit` entries on hold that no digest has named, oldest first. Reads every header.
    pub async fn unannounced_holds(&self, limit: usize) -> Result<Vec<QueueId>> {
        let mut found = Vec::new();
        let mut after = None;
        while found.len() < limit {
            let heads = self.heads(&mut self.inner.db.begin(), after, QUEUE_LISTED_BATCH).await?;
            let Some((last, _)) = heads.last() else { break };
            after = Some(*last);
            let is_new = |head: &EntryHeader| head.held && head.claim.is_none() && !head.is_announced;
            found.extend(heads.iter().filter(|(_, head)| is_new(head)).map(|(id, _)| *id));
        }
        found.truncate(limit);
        Ok(found)
    }

    /// Records that a digest has named these entries. The retention of held junk begins now.
    pub async fn announce_holds(&self, ids: &[QueueId]) -> Result<()> {
        for batch in ids.chunks(HELD_JUNK_BATCH) {
            let announce = async |tx: &mut Transaction| {
                let now = tx.now().await?;
                for id in batch {
                    let before = match entry::head(tx, *id).await {
                        Err(Error::NotFound(_)) => continue,
                        head => head?,
                    };
                    if before.held {
                        let junk_since = before.junk_since.map(|_| now);
                        let head = EntryHeader { is_announced: true, junk_since, ..before.clone() };
                        head.replace(tx, *id, Some(&before));
                    }
                }
                Ok(())
            };
            self.inner.db.run_idempotent(announce).await?;
        }
        Ok(())
    }

    /// Deletes the held junk that was announced at or before `until`, by the store clock. The entries in `unread`
    /// get no announcement, so their hold counts instead. Calls `on_deleted` for each entry.
    pub async fn delete_held_junk(
        &self,
        until: Timestamp,
        unread: &BTreeSet<QueueId>,
        mut on_deleted: impl FnMut(QueueId) + Send,
    ) -> Result<()> {
        let mut pager = Pager::new(HELD_JUNK.prefix().through(until), PageOptions::pairs(HELD_JUNK_BATCH));
        while let Some(pairs) = pager.next(&self.inner.db).await? {
            if pairs.is_empty() {
                continue;
            }
            let delete = self.inner.db.run_once(OperationId::random(), async |tx| {
                let mut deleted = Vec::new();
                for (key, _) in &pairs {
                    deleted.extend(self.delete_indexed(tx, key, unread).await?);
                }
                Ok(deleted)
            });
            delete.await?.into_iter().for_each(&mut on_deleted);
        }
        Ok(())
    }

    /// Deletes the entry of an index key if it is announced or `unread`, or only the key if that is outdated. A node of an
    /// earlier release leaves the key behind when it releases or cancels the entry.
    async fn delete_indexed(
        &self,
        tx: &mut Transaction,
        key: &Bytes,
        unread: &BTreeSet<QueueId>,
    ) -> Result<Option<QueueId>> {
        let (_, id) = HELD_JUNK.parse(key)?;
        match entry::head(tx, id).await {
            Ok(head) if head.index_key(id).as_ref() == Some(key) => {
                let is_due = head.is_announced || unread.contains(&id);
                if is_due {
                    self.clear(tx, id, &head);
                }
                Ok(is_due.then_some(id))
            }
            Ok(_) | Err(Error::NotFound(_) | Error::Corrupt(_)) => {
                tx.clear(key.clone());
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}
