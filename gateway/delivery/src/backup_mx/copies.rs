//! Records of the copies that the holding store keeps for other nodes of the region. A copy has no queue
//! entry, so only the accepting node lists and counts a message.

use bytes::Bytes;
use sterna_storage_bodies::StagedBody;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{PageOptions, Pager, idempotency};
use sterna_storage_mail::queue::{Entry, Queue};
use sterna_storage_transfer::standby::{HELD_COPIES, HeldCopy, Original, Receipt};
use sterna_storage_types::{BodyId, Error, OperationId, QueueId, Result, boxed};

use super::hand_over::HAND_OVER_BATCH;
use super::holding_store::HoldingStore;
use super::kept::owner;
use super::peers::OriginalState;
use super::primary::HAND_OVER_RETENTION;

const COPIES_PAGE: PageOptions = PageOptions::pairs(HAND_OVER_BATCH);

/// Returns the id of the operation whose result marks a message as withdrawn.
fn withdrawal(body: BodyId) -> OperationId {
    OperationId::derived(&[b"withdraw", &body.0])
}

#[boxed]
impl HoldingStore {
    /// Stores a copy durably. It replaces an earlier one, which may be damaged.
    pub(super) async fn put_copy(&self, node: u64, original: Original, staged: &StagedBody) -> Result<()> {
        let put = self.database().run_idempotent(async |tx| {
            let earlier = HELD_COPIES.at(original.body).get(tx).await?;
            match earlier {
                Some(copy) if copy.body == staged.id => return Ok(()),
                Some(copy) => self.bodies().drop_reference(tx, copy.body, owner(copy.body)),
                None => {}
            }
            staged.commit_into(tx, owner(staged.id)).await?;
            let receipt = earlier.and_then(|copy| copy.receipt);
            HELD_COPIES.at(original.body).set(tx, &HeldCopy { node, original, body: staged.id, receipt });
            Ok(())
        });
        put.await
    }

    /// Returns the copy of the message with this body on the accepting node.
    pub(super) async fn copy_of(&self, original: BodyId) -> Result<Option<HeldCopy>> {
        HELD_COPIES.at(original).get(&mut self.database().begin()).await
    }

    /// Returns those of the originals that have no copy here, or one with a finding.
    pub(super) async fn missing_copies(&self, originals: Vec<BodyId>) -> Result<Vec<BodyId>> {
        let keys: Vec<_> = originals.iter().map(|original| HELD_COPIES.key(*original)).collect();
        let found = self.database().begin().get_many(&keys, true).await?;
        // Unreadable findings must not keep this node from taking copies.
        let damaged = self.reported_bodies().await.unwrap_or_default();
        let is_sound =
            |value: &Bytes| HeldCopy::decode(value).is_ok_and(|copy| !damaged.contains(&copy.body));
        let missing =
            originals.into_iter().zip(found).filter(|(_, copy)| !copy.as_ref().is_some_and(is_sound));
        Ok(missing.map(|(id, _)| id).collect())
    }

    /// Returns the copies whose originals' body ids follow `after`, in the order of these ids.
    pub(super) async fn copy_page(&self, after: Option<BodyId>) -> Result<Vec<HeldCopy>> {
        let page = self.database().begin().page(&HELD_COPIES.after(after), COPIES_PAGE).await?;
        HELD_COPIES.values(&page.pairs)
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
            let Some(stored) = HELD_COPIES.at(original).get(tx).await? else { return Ok(()) };
            match change(stored) {
                Some(copy) => HELD_COPIES.at(original).set(tx, &copy),
                None => {
                    HELD_COPIES.at(original).clear(tx);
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
        let mut pager = Pager::new(HELD_COPIES.all(), COPIES_PAGE);
        while let Some(page) = pager.next(self.database()).await? {
            count += page.len() as u64;
        }
        Ok(count)
    }

    /// Adds the queue ids of all copies to `known`; see [`Queue::add_known_ids`].
    pub async fn record_copied_ids(&self, known: &Queue) -> Result<()> {
        let mut pager = Pager::new(HELD_COPIES.all(), COPIES_PAGE);
        while let Some(page) = pager.next(self.database()).await? {
            let ids: Vec<_> = HELD_COPIES.values(&page)?.iter().map(|copy| copy.original.id).collect();
            known.add_known_ids(&ids).await?;
        }
        Ok(())
    }

    /// Deletes a message without delivery. If this node has accepted it, the other nodes then drop their
    /// copies, unless it is damaged here: then they hand it over. If another node has accepted it, only this node's
    /// copy is deleted. Fails with `NotFound` if there is neither.
    pub async fn cancel(&self, id: QueueId) -> Result<()> {
        let missing = match self.queue().entry(id).await {
            Ok(listed) => {
                return match self.is_damaged(listed.entry.body).await? {
                    true => self.remove(id).await,
                    false => self.withdraw(&listed.entry).await,
                };
            }
            Err(Error::Corrupt(_)) => return self.queue().cancel(id).await,
            Err(error @ Error::NotFound(_)) => error,
            Err(error) => return Err(error),
        };
        let mut pager = Pager::new(HELD_COPIES.all(), COPIES_PAGE);
        while let Some(page) = pager.next(self.database()).await? {
            let found = HELD_COPIES.values(&page)?.into_iter().find(|copy| copy.original.id == id);
            if let Some(copy) = found {
                return self.drop_copy(&copy).await;
            }
        }
        Err(missing)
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
