//! Queue ids that this installation is responsible for. When the queue of a former primary region is merged
//! into this queue, entries with these ids are skipped to avoid duplicates. The ids are recorded after a data
//! loss and during such a merge.

use bytes::Bytes;
use sterna_storage_kv::table::{Value, presets};
use sterna_storage_kv::{Transaction, data_loss, tables};
use sterna_storage_types::{Error, QueueId, Result, boxed};

use super::entry;
use super::store::{QUEUE_LISTED_BATCH, Queue};

tables! {
    /// The ids. An empty value stands for the default.
    pub(super) KNOWN_QUEUE_IDS: KnownId {
        key: [b"lq", id: QueueId],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
}

/// What this installation knows about an id.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct KnownId {
    /// Number of the last data loss after which the entry was in the queue; 0 for none.
    pub(super) loss: u64,
    /// Whether the entry was on hold then, or a merge has put it on hold.
    pub(super) was_held: bool,
}

impl Value for KnownId {
    fn to_value(&self) -> Bytes {
        [&self.loss.to_be_bytes()[..], &[u8::from(self.was_held)]].concat().into()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Ok(match value.split_first_chunk() {
            Some((loss, [was_held, ..])) => {
                Self { loss: u64::from_be_bytes(*loss), was_held: *was_held != 0 }
            }
            _ => Self::default(),
        })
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
                    KNOWN_QUEUE_IDS
                        .at(*id)
                        .set(tx, &KnownId { loss, was_held: head.held && !head.is_overdue });
                }
                Ok(())
            };
            self.inner.db.run_idempotent(record).await?;
        }
    }

    /// Records ids in one transaction. Pass at most `QUEUE_LISTED_BATCH` ids per call.
    pub async fn add_known_ids(&self, ids: &[QueueId]) -> Result<()> {
        let record = async |tx: &mut Transaction| {
            ids.iter().for_each(|id| tx.set(KNOWN_QUEUE_IDS.key(*id), Bytes::new()));
            Ok(())
        };
        self.inner.db.run_idempotent(record).await
    }

    /// Returns whether the id is recorded.
    pub async fn is_known_id(&self, id: QueueId) -> Result<bool> {
        Ok(self.inner.db.begin().get_snapshot(&KNOWN_QUEUE_IDS.key(id)).await?.is_some())
    }

    /// Returns whether the entry was in the queue after the data loss with this number.
    pub async fn was_queued_at(&self, loss: u64, id: QueueId) -> Result<bool> {
        let known = KNOWN_QUEUE_IDS.at(id).get(&mut self.inner.db.begin()).await?;
        Ok(known.is_some_and(|known| known.loss == loss))
    }
}

fn log_unreadable(id: QueueId, error: &Error) {
    // Meaning: the entry `id` is damaged.
    // Remedy: see `error`; check the disk.
    tracing::error!(%id, %error, "queue entry cannot be read, skipping it");
}
