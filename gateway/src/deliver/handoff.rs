//! Passes new queue entries to the worker of this node, already claimed. This saves the scan for due entries
//! and the commit that would claim them. If the worker is not running or has fallen behind, entries stay in
//! the queue unclaimed, and any node may take them.

use parking_lot::Mutex;
use sterna_storage::queue::Claim;
use tokio::sync::mpsc::{self, OwnedPermit, Receiver, Sender};

use crate::limits::QUEUE_HANDED_OVER;

/// The channel to the worker.
#[derive(Default)]
pub(crate) struct Handoff(Mutex<Option<Sender<Claim>>>);

impl Handoff {
    /// Opens the channel. The caller must process every claim, including those that arrive after it has
    /// closed the receiver.
    pub(crate) fn open(&self) -> Receiver<Claim> {
        let (sender, receiver) = mpsc::channel(QUEUE_HANDED_OVER);
        *self.0.lock() = Some(sender);
        receiver
    }

    /// Reserves a slot for one claim; `None` if the channel is full or closed.
    pub(super) fn reserve(&self) -> Option<OwnedPermit<Claim>> {
        self.0.lock().clone()?.try_reserve_owned().ok()
    }
}
