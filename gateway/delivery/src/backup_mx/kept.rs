//! Records of the messages that were handed over, and that the holding store keeps for the standbys. A record
//! has its own reference to the held body, so it may outlive the message's queue entry.
//!
//! | key | value |
//! | --- | --- |
//! | `o k body` | [`Kept`] |

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::Owner;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, KeyWriter, RangeOptions};
use sterna_storage_mail::queue::Entry;
use sterna_storage_transfer::standby::Receipt;
use sterna_storage_types::{BodyId, QueueId, Result, boxed};

use super::hand_over::HAND_OVER_BATCH;
use super::holding_store::HoldingStore;

const PREFIX: [u8; 2] = [subspace::HAND_OVER, b'k'];

/// A message that the primary region has, and that a standby may still lack.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Kept {
    /// Its queue id in the holding store.
    pub(super) id: QueueId,
    /// Its body in the holding store.
    pub(super) body: BodyId,
    pub(super) body_size: u64,
    pub(super) receipt: Receipt,
}

impl Record for Kept {
    const VERSION: u8 = 1;
}

fn key(body: BodyId) -> Bytes {
    KeyWriter::new(PREFIX[0]).u8(PREFIX[1]).fixed(&body.0).finish()
}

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
            tx.set(key(body), Kept { id, body, body_size, receipt }.encode());
            Ok(())
        });
        keep.await
    }

    /// Returns whether the message with this body was handed over, and is kept.
    pub(super) async fn is_kept(&self, body: BodyId) -> Result<bool> {
        Ok(self.database().begin().get_snapshot(&key(body)).await?.is_some())
    }

    /// Returns the kept messages whose body ids follow `after`, in the order of these ids.
    pub(super) async fn kept_page(&self, after: Option<BodyId>) -> Result<Vec<Kept>> {
        let mut range = KeyRange::prefix(&PREFIX);
        if let Some(after) = after {
            range.begin = KeyRange::key(&key(after)).end;
        }
        let options = RangeOptions { limit: Some(HAND_OVER_BATCH), ..RangeOptions::SNAPSHOT };
        let pairs = self.database().begin().range(range, options).collect().await?;
        pairs.iter().map(|(_, value)| Kept::decode(value)).collect()
    }

    /// Deletes the record. If the message still has its queue entry, it is then handed over again.
    pub(super) async fn forget(&self, body: BodyId) -> Result<()> {
        let forget = self.database().run_idempotent(async |tx| {
            tx.clear(key(body));
            self.bodies().drop_reference(tx, body, owner(body));
            Ok(())
        });
        forget.await
    }

    /// Counts the messages that the primary region already has, and that are kept for the standbys.
    pub async fn count_kept(&self) -> Result<u64> {
        let mut count = 0;
        let mut after = None;
        loop {
            let page = self.kept_page(after).await?;
            let Some(last) = page.last() else { return Ok(count) };
            (count, after) = (count + page.len() as u64, Some(last.body));
        }
    }
}
