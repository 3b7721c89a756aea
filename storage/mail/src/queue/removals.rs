//! Removes completed entries together, so that several deliveries share one commit.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{Error, QueueId, Result, boxed};
use tokio::sync::oneshot;

use super::claim::{Claim, claimed_header};
use super::entry;
use super::store::Queue;

/// Time for which the removal of a delivered queue entry waits for others. A crash meanwhile repeats the delivery.
const QUEUE_REMOVAL_DELAY: Duration = Duration::from_millis(10);
/// Delivered queue entries that one transaction removes.
const QUEUE_REMOVED_BATCH: usize = 64;

/// The claims that end in one commit, each with the signal for its caller.
type Batch = Mutex<Vec<(Claim, oneshot::Sender<()>)>>;

/// The removals that have not begun.
#[derive(Default)]
pub(super) struct Removals {
    /// The batch that further removals join. Its first caller owns and commits it.
    open: Mutex<Weak<Batch>>,
}

#[boxed]
impl Queue {
    /// Like [`Queue::remove`], in one commit with the entries that other callers remove at about the same time.
    /// Returns `false` if the removal is not certain. The caller must then remove the entry in the ordinary way.
    pub async fn remove_with_others(&self, claim: &Claim) -> bool {
        let (sender, removed) = oneshot::channel();
        let batch = {
            let mut open = self.inner.removals.open.lock();
            match open.upgrade().filter(|batch| batch.lock().len() < QUEUE_REMOVED_BATCH) {
                Some(batch) => {
                    batch.lock().push((claim.clone(), sender));
                    None
                }
                None => {
                    let batch = Arc::new(Mutex::new(vec![(claim.clone(), sender)]));
                    *open = Arc::downgrade(&batch);
                    Some(batch)
                }
            }
        };
        if let Some(batch) = batch {
            self.commit_removals(batch).await;
        }
        removed.await.is_ok()
    }

    /// Waits for further removals, and commits the batch. Each caller whose entry may be left gets no signal.
    async fn commit_removals(&self, batch: Arc<Batch>) {
        tokio::time::sleep(QUEUE_REMOVAL_DELAY).await;
        let taken = {
            // Under this lock no caller is about to join the batch.
            let _open = self.inner.removals.open.lock();
            let taken = std::mem::take(&mut *batch.lock());
            drop(batch);
            taken
        };
        let (claims, senders): (Vec<Claim>, Vec<oneshot::Sender<()>>) = taken.into_iter().unzip();
        let db = &self.inner.db;
        // Only the headers are read, with conflicts, so no new read version is needed.
        let removal = db.optimistic(db.run(async |tx| self.remove_valid(tx, &claims).await));
        let results = removal.await.unwrap_or_default();
        for (sender, is_removed) in senders.into_iter().zip(results) {
            if is_removed {
                // The caller may have been cancelled.
                let _ = sender.send(());
            }
        }
    }

    /// Removes the entries of the claims that are valid, and returns which are.
    async fn remove_valid(&self, tx: &mut Transaction, claims: &[Claim]) -> Result<Vec<bool>> {
        let ids: Vec<QueueId> = claims.iter().map(|claim| claim.entry.id).collect();
        entry::read_heads_ahead(tx, &ids);
        let mut results = Vec::new();
        for claim in claims {
            match claimed_header(tx, claim).await {
                Ok(head) => {
                    self.clear(tx, claim.entry.id, &head);
                    results.push(true);
                }
                Err(Error::NotFound(_) | Error::Corrupt(_)) => results.push(false),
                Err(error) => return Err(error),
            }
        }
        Ok(results)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use crate::queue::tests::Fixture;

    #[tokio::test]
    async fn lost_claim_does_not_stop_other_removals() {
        let fixture = Fixture::new().await;
        let queue = fixture.queue(true).await;
        for _ in 0..3 {
            fixture.put(&queue, 0, 0, Bytes::new()).await;
        }
        let claims = queue.claim_due(queue.now(), 3).await.expect("claims");
        queue.reschedule(&claims[0], queue.now(), &Bytes::new()).await.expect("a valid claim");
        let removals = claims.iter().map(|claim| queue.remove_with_others(claim));
        assert_eq!(futures::future::join_all(removals).await, [false, true, true]);
        assert_eq!(queue.counts().await.expect("reads").entries, 1);
    }
}
