//! Queue ids that this installation is responsible for. When the queue of a former primary region is merged
//! into this queue, entries with these ids are skipped to avoid duplicates. The ids are recorded after a data
//! loss and during such a merge.
//!
//! | key | value |
//! | --- | --- |
//! | `l q id` | empty |

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyWriter, Transaction};
use sterna_storage_types::{Error, QueueId, Result};

use super::entry::{self, Entry};
use super::store::{QUEUE_LISTED_BATCH, QUEUE_LISTED_OCTETS, Queue};

/// Second octet of these keys. In the same subspace, [`sterna_storage_kv::data_loss`] uses the second octet
/// to identify an id allocator. This value must differ from all of those octets.
const QUEUE_IDS: u8 = b'q';

fn key(id: QueueId) -> Bytes {
    KeyWriter::new(subspace::DATA_LOSS).u8(QUEUE_IDS).fixed(&id.0).finish()
}

impl Queue {
    /// Records the ids of all entries. The call is idempotent.
    pub async fn record_known_ids(&self) -> Result<()> {
        let mut after = None;
        loop {
            let tx = &mut self.inner.db.begin();
            let heads = entry::read_heads(tx, after, QUEUE_LISTED_BATCH, log_unreadable).await?;
            let Some((last, _)) = heads.last() else { return Ok(()) };
            after = Some(*last);
            self.add_known_ids(&heads.into_iter().map(|(id, _)| id).collect::<Vec<_>>()).await?;
        }
    }

    /// Records ids in one transaction. Pass at most `QUEUE_LISTED_BATCH` ids per call.
    pub async fn add_known_ids(&self, ids: &[QueueId]) -> Result<()> {
        let record = async |tx: &mut Transaction| {
            ids.iter().for_each(|id| tx.set(key(*id), Bytes::new()));
            Ok(())
        };
        self.inner.db.run_idempotent(record).await
    }

    /// Returns whether the id is recorded.
    pub async fn is_known_id(&self, id: QueueId) -> Result<bool> {
        Ok(self.inner.db.begin().get_snapshot(&key(id)).await?.is_some())
    }
}

fn log_unreadable(id: QueueId, error: &Error) {
    tracing::error!(%id, %error, "queue entry cannot be read, skipping it");
}

/// Reads entries directly from a database, without opening a [`Queue`] on it. Returns the entries that follow
/// `after`, oldest first. An empty result means that there are no more.
pub async fn read_entries(tx: &mut Transaction, after: Option<QueueId>, limit: usize) -> Result<Vec<Entry>> {
    let mut entries = Vec::new();
    let mut octets = 0;
    for (id, head) in entry::read_heads(tx, after, limit.min(QUEUE_LISTED_BATCH), log_unreadable).await? {
        let payload = entry::payload(tx, id).await?;
        octets += payload.len();
        entries.push(head.with(id, payload));
        if octets >= QUEUE_LISTED_OCTETS {
            break;
        }
    }
    Ok(entries)
}
