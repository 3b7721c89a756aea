//! Entries whose header this node cannot decode, because it is damaged or was written by a newer release.
//! Such entries are skipped and left unchanged. An operator can then handle them, and so can a node that is
//! able to decode them.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use sterna_storage_types::{Error, QueueId};

/// Maximum unreadable queue entries that a node remembers, so that it skips them.
const QUEUE_UNREADABLE: usize = 10_000;

/// Unreadable entries that this node has found since it started.
#[derive(Default)]
pub(super) struct UnreadableEntries(Mutex<BTreeSet<QueueId>>);

impl UnreadableEntries {
    /// Adds an entry. The entry is logged only the first time, so a retried transaction can safely repeat the
    /// call.
    pub(super) fn add(&self, id: QueueId, error: &Error) {
        let mut entries = self.0.lock();
        if entries.len() >= QUEUE_UNREADABLE {
            // Clearing the set is harmless: entries that are still in the queue are found and logged again.
            entries.clear();
        }
        if entries.insert(id) {
            // Meaning: the queue entry is damaged, or was written by a newer release; the rest of the queue
            // is not affected.
            // Remedy: run the newer release, or delete the message: `sterna queue cancel ID`.
            tracing::error!(%id, %error, "cannot decode header of queue entry, skipping it");
        }
    }

    pub(super) fn contains(&self, id: QueueId) -> bool {
        self.0.lock().contains(&id)
    }

    pub(super) fn count(&self) -> usize {
        self.0.lock().len()
    }
}
