//! Queues the copies for the archives that a queued message reaches through members of groups or through redirects.
//! A worker that does not learn the result of a commit repeats its step in a later attempt, so each copy is committed
//! with a record that keeps it from being queued again.

use sterna_storage_kv::Transaction;
use sterna_storage_mail::queue::{Claim, Entry};
use sterna_storage_types::Result;

use super::served::{self, ServedKey};
use super::worker::Worker;
use crate::deliver::journal::JournalCopy;
use crate::deliver::reserve_queue_id;

/// The queue entry of a copy, and the key of its record.
pub(super) struct ArchiveEntry {
    entry: Entry,
    key: ServedKey,
}

impl Worker {
    /// Returns the queue entries for copies of the claimed message.
    pub(super) fn archive_entries(&self, claim: &Claim, copies: &[JournalCopy]) -> Result<Vec<ArchiveEntry>> {
        let message = Entry { created: self.inner.parts.queue.now(), ..claim.entry.clone() };
        let mut entries = Vec::new();
        for copy in copies {
            let key = served::archive_key(message.id, &copy.envelope);
            entries.push(ArchiveEntry { entry: copy.entry(&message)?, key });
        }
        Ok(entries)
    }

    /// Adds those of the entries that have not been queued before.
    pub(super) async fn put_archive_entries(
        &self,
        tx: &mut Transaction,
        entries: &[ArchiveEntry],
    ) -> Result<()> {
        for ArchiveEntry { entry, key } in entries {
            if served::record(tx, std::slice::from_ref(key), self.schedule().give_up_after).await? {
                reserve_queue_id(tx, entry).await?;
                self.inner.parts.queue.put(tx, entry)?;
            }
        }
        Ok(())
    }
}
