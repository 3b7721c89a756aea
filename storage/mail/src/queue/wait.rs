//! Waits until an entry is due.

use std::collections::btree_map::Entry;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::select_all;
use sterna_storage_types::{Result, Timestamp, boxed};

use super::entry::{SIGNALS, WAKEUPS};
use super::store::Queue;

/// Longest time that a queue worker sleeps before it checks the queue, even if no watch fired.
const QUEUE_WAIT_MAX: Duration = Duration::from_secs(30);

#[boxed]
impl Queue {
    /// Waits until an entry that was not due at `now` may have become due. That happens when the next due
    /// time is reached, or when an entry is added, rescheduled or released. Returns after `QUEUE_WAIT_MAX`
    /// at the latest, since watches are only hints.
    pub async fn wait_for_due(&self, now: Timestamp) -> Result<()> {
        let mut tx = self.inner.db.begin();
        // The watches are set before the index is read. Otherwise an entry added in between would be missed.
        // Watches from the previous call that have not fired are reused.
        let mut watches = std::mem::take(&mut *self.inner.wakeups.lock());
        watches.retain(|_, watch| watch.now_or_never().is_none());
        for number in 0..SIGNALS {
            if let Entry::Vacant(missing) = watches.entry(number) {
                missing.insert(tx.watch(&WAKEUPS.key(number)).await?);
            }
        }
        let earliest = {
            let mut horizon = self.inner.horizon.lock().await;
            horizon.refresh(&mut tx, &self.inner.unreadable, now, self.now()).await?;
            horizon.earliest()
        };
        let wait = earliest.map_or(QUEUE_WAIT_MAX, |due| due.since(now)).min(QUEUE_WAIT_MAX);
        if wait > Duration::ZERO {
            let changes = watches.iter_mut().map(|(number, watch)| watch.map(|_| *number));
            // The caller searches again, whether a watch fired or the timeout expired.
            let fired = tokio::time::timeout(wait, select_all(changes)).await.map(|(number, ..)| number);
            if let Ok(number) = fired {
                watches.remove(&number);
            }
        }
        *self.inner.wakeups.lock() = watches;
        Ok(())
    }
}
