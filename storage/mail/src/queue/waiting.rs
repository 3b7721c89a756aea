//! Reads the waiting entries in parts, with work for each part that does not grow with the queue.

use sterna_storage_types::{QueueId, Result, boxed};

use super::entry::{self, Entry};
use super::store::Queue;

/// Queue entries whose age the statistics sample at a time.
///
/// Past the limit: further entries are sampled five seconds later.
const SAMPLED_ENTRIES: usize = 2_000;
/// Size of the payloads at which a part ends, in octets.
const SAMPLED_OCTETS: usize = 16 << 20;
/// Entries that are read in one transaction, because some engines abort long transactions.
const ENTRIES_PER_TRANSACTION: usize = 100;

#[boxed]
impl Queue {
    /// Returns the oldest entries that follow `after`, except held junk and scheduled mail. Also returns `after`
    /// for the next part, or `None` at the end of the queue.
    pub async fn waiting(&self, mut after: Option<QueueId>) -> Result<(Vec<Entry>, Option<QueueId>)> {
        let mut waiting = Vec::new();
        let mut octets = 0;
        for _ in 0..SAMPLED_ENTRIES / ENTRIES_PER_TRANSACTION {
            let mut tx = self.inner.db.begin();
            let room = SAMPLED_OCTETS - octets;
            let unreadable = &self.inner.unreadable;
            let read = entry::read_entries(&mut tx, after, ENTRIES_PER_TRANSACTION, room, unreadable).await?;
            let is_last = read.len() < ENTRIES_PER_TRANSACTION;
            for (head, entry) in read {
                after = Some(entry.id);
                octets += entry.payload.len();
                if head.junk_since.is_none() && !head.is_scheduled {
                    waiting.push(entry);
                }
            }
            if octets >= SAMPLED_OCTETS {
                break;
            }
            if is_last {
                return Ok((waiting, None));
            }
        }
        Ok((waiting, after))
    }
}
