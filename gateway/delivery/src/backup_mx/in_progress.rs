//! Tracks hand-overs, so that two tasks never hand over the same message at the same time. Also remembers
//! messages that were handed over while the disk is too full to record that, so that they are not sent
//! again.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage_transfer::standby::Receipt;
use sterna_storage_types::{BodyId, QueueId};

/// Messages whose hand-over is in progress or complete. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct HandOvers(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    in_progress: HashSet<QueueId>,
    /// Messages that were handed over, which the holding store cannot record yet. They are identified by body
    /// id, because queue ids are not unique.
    unrecorded: HashMap<BodyId, Receipt>,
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

    /// Returns the receipt of the message with this body, if the holding store has not recorded its
    /// hand-over.
    pub(super) fn unrecorded(&self, body: BodyId) -> Option<Receipt> {
        self.0.lock().unrecorded.get(&body).copied()
    }

    /// Remembers a receipt that the holding store could not record, or forgets it.
    pub(super) fn set_unrecorded(&self, body: BodyId, receipt: Option<Receipt>) {
        let mut state = self.0.lock();
        match receipt {
            Some(receipt) => state.unrecorded.insert(body, receipt),
            None => state.unrecorded.remove(&body),
        };
    }
}

impl Drop for HandOver {
    fn drop(&mut self) {
        self.all.0.lock().in_progress.remove(&self.id);
    }
}
