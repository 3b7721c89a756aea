//! Wakes the packing task when enough octets are staged.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use sterna_storage_types::BodyId;
use tokio::sync::Notify;

/// Wakes the packing task once enough octets are staged. The trigger is only a hint: the authoritative list
/// of staged bodies is in the metadata.
pub(crate) struct PackTrigger {
    staged: AtomicU64,
    enough: u64,
    lowest: Mutex<Option<BodyId>>,
    pub(crate) wanted: Notify,
}

impl PackTrigger {
    pub(crate) fn new(enough: u64) -> Self {
        Self { staged: AtomicU64::new(0), enough, lowest: Mutex::default(), wanted: Notify::new() }
    }

    /// Returns the lowest id that was staged since the last call.
    pub(crate) fn take_lowest(&self) -> Option<BodyId> {
        self.lowest.lock().take()
    }

    /// Adds `octets` to the count of staged octets. The transaction that stages them need not have committed
    /// yet. Wakes the packing task when the count is enough to fill a segment.
    pub(crate) fn staged(&self, id: BodyId, octets: u64) {
        let mut lowest = self.lowest.lock();
        *lowest = Some(lowest.map_or(id, |lowest| lowest.min(id)));
        drop(lowest);
        if self.staged.fetch_add(octets, Ordering::Relaxed) + octets >= self.enough {
            self.staged.store(0, Ordering::Relaxed);
            self.wanted.notify_one();
        }
    }
}
