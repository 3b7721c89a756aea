//! Records of the messages that were handed over, and that the holding store keeps for the standbys. A record
//! has its own reference to the held body, so it may outlive the message's queue entry.

use sterna_storage_bodies::Owner;
use sterna_storage_kv::{PageOptions, Pager};
use sterna_storage_mail::queue::Entry;
use sterna_storage_transfer::standby::{KEPT_MESSAGES, Kept, Receipt};
use sterna_storage_types::{BodyId, QueueId, Result, boxed};

use super::hand_over::HAND_OVER_BATCH;
use super::holding_store::HoldingStore;

const KEPT_PAGE: PageOptions = PageOptions::pairs(HAND_OVER_BATCH);

/// Returns the owner of a record's reference. It is made of the random part of the body's id, so it differs
/// from the owner of the queue entry's reference.
pub(super) fn owner(body: BodyId) -> Owner {
    let [_, _, _, _, _, _, random @ ..] = body.0;
    Owner::Queue(QueueId(random))
}

#[boxed]
impl HoldingStore {
    /// Records that a message was handed over. Fails with `Invalid` if its body was deleted meanwhile.
    pub(super) async fn keep(&self, entry: &Entry, receipt: Receipt) -> Result<()> {
        let Entry { id, body, body_size, .. } = *entry;
        let keep = self.database().run_idempotent(async |tx| {
            self.bodies().add_checked_reference(tx, body, owner(body)).await?;
            KEPT_MESSAGES.at(body).set(tx, &Kept { id, body, body_size, receipt });
            Ok(())
        });
        keep.await
    }

    /// Returns whether the message with this body was handed over, and is kept.
    pub(super) async fn is_kept(&self, body: BodyId) -> Result<bool> {
        Ok(self.database().begin().get_snapshot(&KEPT_MESSAGES.key(body)).await?.is_some())
    }

    /// Returns the kept messages whose body ids follow `after`, in the order of these ids.
    pub(super) async fn kept_page(&self, after: Option<BodyId>) -> Result<Vec<Kept>> {
        let page = self.database().begin().page(&KEPT_MESSAGES.after(after), KEPT_PAGE).await?;
        KEPT_MESSAGES.values(&page.pairs)
    }

    /// Deletes the record. If the message still has its queue entry, it is then handed over again.
    pub(super) async fn forget(&self, body: BodyId) -> Result<()> {
        let forget = self.database().run_idempotent(async |tx| {
            KEPT_MESSAGES.at(body).clear(tx);
            self.bodies().drop_reference(tx, body, owner(body));
            Ok(())
        });
        forget.await
    }

    /// Counts the messages that the primary region already has, and that are kept for the standbys.
    pub async fn count_kept(&self) -> Result<u64> {
        let mut count = 0;
        let mut pager = Pager::new(KEPT_MESSAGES.all(), KEPT_PAGE);
        while let Some(page) = pager.next(self.database()).await? {
            count += page.len() as u64;
        }
        Ok(count)
    }
}
