//! Records of the copies that the holding store keeps for other nodes of the region. A copy has no queue
//! entry, so only the accepting node lists and counts a message.
//!
//! | key | value |
//! | --- | --- |
//! | `o c body` | [`HeldCopy`]; `body` is the id of the original's body |

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::StagedBody;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, KeyWriter, RangeOptions, idempotency};
use sterna_storage_mail::queue::{Entry, Queue};
use sterna_storage_transfer::standby::Receipt;
use sterna_storage_types::{BodyId, Error, OperationId, QueueId, Result, boxed};

use super::hand_over::HAND_OVER_BATCH;
use super::holding_store::HoldingStore;
use super::kept::owner;
use super::peers::{Original, OriginalState};
use super::primary::HAND_OVER_RETENTION;

const PREFIX: [u8; 2] = [subspace::HAND_OVER, b'c'];

/// A copy of a message that another node has accepted.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct HeldCopy {
    /// The accepting node.
    pub(super) node: u64,
    pub(super) original: Original,
    /// The body in this holding store: the message, followed by its encoded envelope.
    pub(super) body: BodyId,
    /// Set once this node knows that the message was handed over.
    pub(super) receipt: Option<Receipt>,
}

impl Record for HeldCopy {
    const VERSION: u8 = 1;
}

fn key(original: BodyId) -> Bytes {
    KeyWriter::new(PREFIX[0]).u8(PREFIX[1]).fixed(&original.0).finish()
}

/// Returns the id of the operation whose result marks a message as withdrawn.
fn withdrawal(body: BodyId) -> OperationId {
    OperationId::derived(&[b"withdraw", &body.0])
}

#[boxed]
impl HoldingStore {
    /// Stores a copy durably, unless there is one already.
    pub(super) async fn put_copy(&self, node: u64, original: Original, staged: &StagedBody) -> Result<()> {
        let copy = HeldCopy { node, original, body: staged.id, receipt: None };
        let put = self.database().run_idempotent(async |tx| {
            if tx.get(&key(original.body)).await?.is_none() {
                staged.commit_into(tx, owner(staged.id)).await?;
                tx.set(key(original.body), copy.encode());
            }
            Ok(())
        });
        put.await
    }

    /// Returns those of the originals that have no copy here.
    pub(super) async fn missing_copies(&self, originals: Vec<BodyId>) -> Result<Vec<BodyId>> {
        let keys: Vec<_> = originals.iter().copied().map(key).collect();
        let found = self.database().begin().get_many(&keys, true).await?;
        Ok(originals.into_iter().zip(found).filter(|(_, copy)| copy.is_none()).map(|(id, _)| id).collect())
    }

    /// Returns the copies whose originals' body ids follow `after`, in the order of these ids.
    pub(super) async fn copy_page(&self, after: Option<BodyId>) -> Result<Vec<HeldCopy>> {
        let mut range = KeyRange::prefix(&PREFIX);
        if let Some(after) = after {
            range.begin = KeyRange::key(&key(after)).end;
        }
        let options = RangeOptions { limit: Some(HAND_OVER_BATCH), ..RangeOptions::SNAPSHOT };
        let pairs = self.database().begin().range(range, options).collect().await?;
        pairs.iter().map(|(_, value)| HeldCopy::decode(value)).collect()
    }

    /// Changes the receipt of a copy, unless the copy was deleted meanwhile.
    pub(super) async fn set_copy_receipt(&self, copy: &HeldCopy, receipt: Option<Receipt>) -> Result<()> {
        self.change_copy(copy.original.body, |stored| Some(HeldCopy { receipt, ..stored })).await
    }

    /// Deletes a copy.
    pub(super) async fn drop_copy(&self, copy: &HeldCopy) -> Result<()> {
        self.change_copy(copy.original.body, |_| None).await
    }

    async fn change_copy(
        &self,
        original: BodyId,
        change: impl Fn(HeldCopy) -> Option<HeldCopy> + Send + Sync,
    ) -> Result<()> {
        let changed = self.database().run_idempotent(async |tx| {
            let Some(value) = tx.get(&key(original)).await? else { return Ok(()) };
            let stored = HeldCopy::decode(&value)?;
            match change(stored) {
                Some(copy) => tx.set(key(original), copy.encode()),
                None => {
                    tx.clear(key(original));
                    self.bodies().drop_reference(tx, stored.body, owner(stored.body));
                }
            }
            Ok(())
        });
        changed.await
    }

    /// Counts the copies of messages that other nodes have accepted.
    pub async fn count_copies(&self) -> Result<u64> {
        let mut count = 0;
        let mut after = None;
        loop {
            let page = self.copy_page(after).await?;
            let Some(last) = page.last() else { return Ok(count) };
            after = Some(last.original.body);
            count += page.len() as u64;
        }
    }

    /// Adds the queue ids of all copies to `known`; see [`Queue::add_known_ids`].
    pub async fn record_copied_ids(&self, known: &Queue) -> Result<()> {
        let mut after = None;
        loop {
            let page = self.copy_page(after).await?;
            let Some(last) = page.last() else { return Ok(()) };
            after = Some(last.original.body);
            known.add_known_ids(&page.iter().map(|copy| copy.original.id).collect::<Vec<_>>()).await?;
        }
    }

    /// Deletes a message without delivery. If this node has accepted it, the other nodes then drop their
    /// copies. Otherwise only this node's copy is deleted. Fails with `NotFound` if there is neither.
    pub async fn cancel(&self, id: QueueId) -> Result<()> {
        let missing = match self.queue().entry(id).await {
            Ok(listed) => return self.withdraw(&listed.entry).await,
            Err(Error::Corrupt(_)) => return self.queue().cancel(id).await,
            Err(error @ Error::NotFound(_)) => error,
            Err(error) => return Err(error),
        };
        let mut after = None;
        loop {
            let page = self.copy_page(after).await?;
            if let Some(copy) = page.iter().find(|copy| copy.original.id == id) {
                return self.drop_copy(copy).await;
            }
            let Some(last) = page.last() else { return Err(missing) };
            after = Some(last.original.body);
        }
    }

    /// Deletes a message of this node, and leaves a mark that tells the other nodes to drop their copies.
    pub(super) async fn withdraw(&self, entry: &Entry) -> Result<()> {
        let operation = withdrawal(entry.body);
        self.database().run_once_with_retention(operation, HAND_OVER_RETENTION, async |_| Ok(())).await?;
        self.remove(entry.id).await
    }

    /// Returns the state of a message that this node has accepted.
    pub(super) async fn original_state(&self, id: QueueId, body: BodyId) -> Result<OriginalState> {
        match self.queue().entry(id).await {
            Ok(listed) if listed.entry.body == body && listed.entry.held => Ok(OriginalState::SetAside),
            Ok(listed) if listed.entry.body == body => Ok(OriginalState::Held),
            Ok(_) | Err(Error::NotFound(_) | Error::Corrupt(_)) => {
                let is_withdrawn =
                    idempotency::is_done(&mut self.database().begin(), withdrawal(body)).await?;
                Ok(if is_withdrawn { OriginalState::Withdrawn } else { OriginalState::Gone })
            }
            Err(error) => Err(error),
        }
    }
}
