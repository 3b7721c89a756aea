//! Removes completed entries together, so that several deliveries share one commit.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_mail::queue::{Claim, Queue};
use tokio::sync::oneshot;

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

impl Removals {
    /// Like [`Queue::remove`], in one commit with the entries that other callers remove at about the same time.
    /// Returns `false` if the removal is not certain. The caller must then remove the entry in the ordinary way.
    pub(super) async fn remove(&self, queue: &Queue, claim: &Claim) -> bool {
        let (sender, removed) = oneshot::channel();
        let batch = {
            let mut open = self.open.lock();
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
            self.commit(queue, batch).await;
        }
        removed.await.is_ok()
    }

    /// Waits for further removals, and commits the batch. Each caller whose entry may be left gets no signal.
    async fn commit(&self, queue: &Queue, batch: Arc<Batch>) {
        tokio::time::sleep(QUEUE_REMOVAL_DELAY).await;
        let taken = {
            // Under this lock no caller is about to join the batch.
            let _open = self.open.lock();
            let taken = std::mem::take(&mut *batch.lock());
            drop(batch);
            taken
        };
        let (claims, senders): (Vec<Claim>, Vec<oneshot::Sender<()>>) = taken.into_iter().unzip();
        let results = queue.remove_all(&claims).await;
        for (sender, is_removed) in senders.into_iter().zip(results) {
            if is_removed {
                // The caller may have been cancelled.
                let _ = sender.send(());
            }
        }
    }
}
