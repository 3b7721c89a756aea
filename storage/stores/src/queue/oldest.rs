//! Reads the entries that have waited longest, with work that does not grow with the queue.

use sterna_storage_types::Result;

use super::entry::{self, Entry};
use super::store::{QUEUE_LISTED_BATCH, Queue};

/// Batches of headers that one sample reads.
const SAMPLED_BATCHES: usize = 10;
/// Entries whose payload one sample reads.
const SAMPLED_ENTRIES: usize = 2_000;
/// Size of the payloads at which a sample ends, in octets.
const SAMPLED_OCTETS: usize = 16 << 20;
/// Payloads that are read in one transaction, because some engines abort long transactions.
const PAYLOADS_PER_TRANSACTION: usize = 100;

impl Queue {
    /// Returns the oldest entries, except held junk and scheduled mail. An entry that is removed meanwhile has
    /// an empty payload.
    pub async fn oldest_waiting(&self) -> Result<Vec<Entry>> {
        let mut oldest = Vec::new();
        let mut octets = 0;
        let mut after = None;
        for _ in 0..SAMPLED_BATCHES {
            let mut heads = self.heads(&mut self.inner.db.begin(), after, QUEUE_LISTED_BATCH).await?;
            let Some((last, _)) = heads.last() else { break };
            after = Some(*last);
            heads.retain(|(_, head)| head.junk_since.is_none() && !head.is_scheduled);
            for some in heads.chunks(PAYLOADS_PER_TRANSACTION) {
                let mut tx = self.inner.db.begin();
                for (id, head) in some {
                    let payload = entry::payload(&mut tx, *id).await?;
                    octets += payload.len();
                    oldest.push(head.with(*id, payload));
                    if oldest.len() >= SAMPLED_ENTRIES || octets >= SAMPLED_OCTETS {
                        return Ok(oldest);
                    }
                }
            }
        }
        Ok(oldest)
    }
}
