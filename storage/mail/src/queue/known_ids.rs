//! Queue ids that this installation is responsible for. When the queue of a former primary region is merged
//! into this queue, entries with these ids are skipped to avoid duplicates. The ids are recorded after a data
//! loss and during such a merge.
//!
//! | key | value |
//! | --- | --- |
//! | `l q id` | [`KnownId`], or empty |

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyWriter, Transaction, data_loss};
use sterna_storage_types::{Error, QueueId, Result, boxed};

use super::entry;
use super::store::{QUEUE_LISTED_BATCH, Queue};

/// Second octet of these keys. In the same subspace, [`sterna_storage_kv::data_loss`] uses the second octet
/// to identify an id allocator. This value must differ from all of those octets.
const QUEUE_IDS: u8 = b'q';

fn key(id: QueueId) -> Bytes {
    KeyWriter::new(subspace::DATA_LOSS).u8(QUEUE_IDS).fixed(&id.0).finish()
}

/// What this installation knows about an id.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct KnownId {
    /// Number of the last data loss after which the entry was in the queue; 0 for none.
    pub(super) loss: u64,
    /// Whether the entry was on hold then, or a merge has put it on hold.
    pub(super) was_held: bool,
}

impl KnownId {
    pub(super) async fn read(tx: &mut Transaction, id: QueueId) -> Result<Option<Self>> {
        let decode = |value: Bytes| match value.split_first_chunk() {
            Some((loss, [was_held, ..])) => {
                Self { loss: u64::from_be_bytes(*loss), was_held: *was_held != 0 }
            }
            _ => Self::default(),
        };
        Ok(tx.get(&key(id)).await?.map(decode))
    }

    pub(super) fn write(self, tx: &mut Transaction, id: QueueId) {
        tx.set(key(id), [&self.loss.to_be_bytes()[..], &[u8::from(self.was_held)]].concat());
    }
}

#[boxed]
impl Queue {
    /// Records the ids of all entries. The call is idempotent.
    pub async fn record_known_ids(&self) -> Result<()> {
        let mut after = None;
        loop {
            let tx = &mut self.inner.db.begin();
            let heads = entry::read_heads(tx, after, QUEUE_LISTED_BATCH, log_unreadable).await?;
            let Some((last, _)) = heads.last() else { return Ok(()) };
            after = Some(*last);
            let record = async |tx: &mut Transaction| {
                let loss = data_loss::count(tx).await?;
                for (id, head) in &heads {
                    KnownId { loss, was_held: head.held && !head.is_overdue }.write(tx, *id);
                }
                Ok(())
            };
            self.inner.db.run_idempotent(record).await?;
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

    /// Returns whether the entry was in the queue after the data loss with this number.
    pub async fn was_queued_at(&self, loss: u64, id: QueueId) -> Result<bool> {
        Ok(KnownId::read(&mut self.inner.db.begin(), id).await?.is_some_and(|known| known.loss == loss))
    }
}

fn log_unreadable(id: QueueId, error: &Error) {
    tracing::error!(%id, %error, "queue entry cannot be read, skipping it");
}
