//! Tracks hand-overs, so that two tasks never hand over the same message at the same time. Also remembers
//! messages that were handed over but cannot be deleted because the disk is full, so that they are not sent
//! again.

use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage::types::{BodyId, QueueId};

/// Messages whose hand-over is in progress or complete. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct HandOvers(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    in_progress: HashSet<QueueId>,
    /// Messages that were handed over, but cannot be deleted here yet. They are identified by body id,
    /// because queue ids are not unique.
    undeleted: HashSet<BodyId>,
}

/// Guard that marks a hand-over as in progress until it is dropped.
pub(super) struct HandOver {
    all: HandOvers,
    id: QueueId,
}

impl HandOvers {
    /// Marks a hand-over as in progress. Returns `None` if another task is already handing the message over.
    pub(super) fn begin(&self, id: QueueId) -> Option<HandOver> {
        self.0.lock().in_progress.insert(id).then(|| HandOver { all: self.clone(), id })
    }

    /// Returns whether the message with this body was handed over but has not yet been deleted here.
    pub(super) fn is_complete(&self, body: BodyId) -> bool {
        self.0.lock().undeleted.contains(&body)
    }

    /// Records that a message was handed over. `is_stored` is true if its local copy could not be deleted.
    pub(super) fn complete(&self, body: BodyId, is_stored: bool) {
        let mut state = self.0.lock();
        if is_stored {
            state.undeleted.insert(body);
        } else {
            state.undeleted.remove(&body);
        }
    }
}

impl Drop for HandOver {
    fn drop(&mut self) {
        self.all.0.lock().in_progress.remove(&self.id);
    }
}
