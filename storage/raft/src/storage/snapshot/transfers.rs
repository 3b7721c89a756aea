//! Tracks members that are receiving a snapshot or catching up after one. As long as such a member responds,
//! the log entries that it needs next are kept. Without this, those entries could be purged before the
//! snapshot has arrived. The member would then need another snapshot, and this could repeat forever.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_types::Backoff;

/// How long an unanswered snapshot part is retried: long enough for the receiver's machine to restart. After
/// that, the transfer restarts with a new snapshot.
pub(crate) const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum of the exponential backoff between retries of a snapshot part.
pub(crate) const SNAPSHOT_BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Maximum of the exponential backoff after a failed snapshot transfer, as when the receiver's disk is full.
const SNAPSHOT_RETRY_MAX: Duration = Duration::from_secs(5 * 60);

/// Snapshot transfers by target node.
#[derive(Default)]
pub(crate) struct SnapshotTransfers {
    active: Mutex<BTreeMap<u64, TransferState>>,
    // Backoff for each node after a failed transfer. It is kept until a transfer to that node succeeds.
    backoffs: Mutex<BTreeMap<u64, Backoff>>,
}

struct TransferState {
    transfer: u64,
    // The target has all entries up to this index. The index is in openraft's numbering, which is one lower
    // than that of the write-ahead log.
    matched: u64,
    heard: Instant,
    is_sent: bool,
}

/// A snapshot transfer to one node. Dropping it ends the transfer.
pub(crate) struct Transfer {
    sending: Arc<SnapshotTransfers>,
    node: u64,
    number: u64,
}

impl SnapshotTransfers {
    /// Registers a snapshot transfer to `node`. The snapshot includes all entries up to `index`.
    pub(crate) fn begin(self: &Arc<Self>, node: u64, index: u64) -> Transfer {
        let transfer = rand::random();
        let receiver = TransferState { transfer, matched: index, heard: Instant::now(), is_sent: false };
        self.active.lock().insert(node, receiver);
        Transfer { sending: self.clone(), node, number: transfer }
    }

    /// Returns how long to wait after a failed transfer to `node`. An open snapshot blocks the deletion of
    /// log files. Without the delay, transfers to a node that cannot store snapshots would follow each other
    /// without a break, and log files would fill the sender's disk.
    pub(crate) fn retry_delay(&self, node: u64) -> Duration {
        let first = Backoff::new(SNAPSHOT_BACKOFF_MAX, SNAPSHOT_RETRY_MAX);
        self.backoffs.lock().entry(node).or_insert(first).next_delay()
    }

    /// Returns the highest log index that may be purged, in openraft's numbering. This is `usual`, or a lower
    /// index if the receiver of a snapshot still needs entries. `matching` returns the last entry that a node
    /// has confirmed.
    pub(crate) fn purge_limit(&self, usual: u64, now: Instant, matching: impl Fn(u64) -> Option<u64>) -> u64 {
        let mut receivers = self.active.lock();
        receivers.retain(|node, receiver| {
            if let Some(index) = matching(*node).filter(|index| *index > receiver.matched) {
                (receiver.matched, receiver.heard) = (index, now);
            }
            let has_caught_up = receiver.is_sent && receiver.matched >= usual;
            !has_caught_up && now.duration_since(receiver.heard) <= SNAPSHOT_TIMEOUT
        });
        receivers.values().map(|receiver| receiver.matched).min().map_or(usual, |has| has.min(usual))
    }
}

impl Transfer {
    /// Records that the node responded.
    pub(crate) fn touch(&self) {
        self.with(|receiver| receiver.heard = Instant::now());
    }

    /// Records that the node has the whole snapshot and now catches up.
    pub(crate) fn complete(&self) {
        self.with(|receiver| receiver.is_sent = true);
        self.sending.backoffs.lock().remove(&self.node);
    }

    fn with(&self, body: impl FnOnce(&mut TransferState)) {
        let mut receivers = self.sending.active.lock();
        receivers.get_mut(&self.node).filter(|receiver| receiver.transfer == self.number).map(body);
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        let mut receivers = self.sending.active.lock();
        let is_over = |receiver: &TransferState| receiver.transfer == self.number && !receiver.is_sent;
        if receivers.get(&self.node).is_some_and(is_over) {
            receivers.remove(&self.node);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_transfers_back_off_until_one_succeeds() {
        let sending = Arc::<SnapshotTransfers>::default();
        let delays: Vec<_> = (0..9).map(|_| sending.retry_delay(3)).collect();
        assert!(delays.is_sorted() && delays[1] == 2 * delays[0]);
        assert_eq!(delays.last(), Some(&SNAPSHOT_RETRY_MAX));
        assert_eq!(sending.retry_delay(4), delays[0]);
        sending.begin(3, 10).complete();
        assert_eq!(sending.retry_delay(3), delays[0]);
    }

    #[test]
    fn log_is_kept_while_snapshot_receiver_answers() {
        let sending = Arc::<SnapshotTransfers>::default();
        let now = Instant::now();
        assert_eq!(sending.purge_limit(50, now, |_| None), 50);
        let transfer = sending.begin(3, 10);
        let other = sending.begin(4, 20);
        assert_eq!(sending.purge_limit(50, now, |_| None), 10);
        assert_eq!(sending.purge_limit(5, now, |_| None), 5);
        drop(other);
        transfer.complete();
        drop(transfer);
        let later = now + SNAPSHOT_TIMEOUT / 2;
        assert_eq!(sending.purge_limit(50, later, |_| Some(30)), 30, "node 3 is catching up");
        let much_later = later + SNAPSHOT_TIMEOUT;
        assert_eq!(sending.purge_limit(50, much_later, |_| Some(30)), 30);
        assert_eq!(sending.purge_limit(60, much_later, |_| Some(60)), 60, "node 3 has caught up");
        assert_eq!(sending.purge_limit(90, much_later, |_| Some(60)), 90);
        let _silent = sending.begin(3, 10);
        let for_long = Instant::now() + SNAPSHOT_TIMEOUT * 2;
        assert_eq!(sending.purge_limit(50, for_long, |_| None), 50);
    }
}
