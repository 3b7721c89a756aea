//! Observes the writes that this node applies as a member of a Raft group.

use super::lsm::write_batch::WriteBatch;

/// Receives the writes that a member applies. Its methods are called before the next entry is applied, so
/// they must return quickly.
pub trait ReplicaObserver: Send + Sync {
    /// Called after the writes in `batch` were applied. These writes are committed.
    fn applied(&self, batch: &WriteBatch);

    /// Called after a snapshot has replaced the whole state.
    fn replaced(&self);
}
