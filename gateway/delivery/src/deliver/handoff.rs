//! Passes new queue entries to the worker of this node. The entries are already claimed, so the worker needs
//! neither a scan to find them nor a commit to claim them. If the worker is not running or has fallen behind,
//! new entries are queued without a claim, and any node may take them.

use parking_lot::Mutex;
use sterna_storage_mail::queue::Claim;
use tokio::sync::mpsc::{self, OwnedPermit, Receiver, Sender};

/// Maximum number of new queue entries that this node has claimed but its worker has not yet started. Further
/// entries stay unclaimed, so that any node can take them.
pub(super) const QUEUE_HANDED_OVER: usize = 128;

/// The channel to the worker.
#[derive(Default)]
pub(crate) struct Handoff(Mutex<Option<Sender<Claim>>>);

impl Handoff {
    /// Opens the channel. The caller must process every claim, including claims that arrive after the
    /// receiver is closed.
    pub(crate) fn open(&self) -> Receiver<Claim> {
        let (sender, receiver) = mpsc::channel(QUEUE_HANDED_OVER);
        *self.0.lock() = Some(sender);
        receiver
    }

    /// Reserves a slot for one claim. Returns `None` if the channel is full or closed.
    pub(super) fn reserve(&self) -> Option<OwnedPermit<Claim>> {
        self.0.lock().clone()?.try_reserve_owned().ok()
    }
}
