//! Observes the writes that this node's member of a replicated group applies.

use super::lsm::write_batch::WriteBatch;

/// Receives the writes of a member. Called before the next entry is applied, so it must be quick.
pub(crate) trait ReplicaObserver: Send + Sync {
    /// These writes were applied. They are committed.
    fn applied(&self, batch: &WriteBatch);

    /// A snapshot has replaced the whole state.
    fn replaced(&self);
}
