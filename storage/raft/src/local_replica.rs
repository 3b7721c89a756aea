//! Reads this member's own state without contacting other nodes, so the result may be stale.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::RaftMetrics;
use sterna_storage_kv::engine::{Chunk, ChunkLimit, LocalReplica, Version};
use sterna_storage_kv::lsm::store::LsmStore;
use sterna_storage_kv::range::KeyRange;
use sterna_storage_kv::replica_observer::ReplicaObserver;
use sterna_storage_types::{Error, Result, boxed};

use super::group::Group;
use super::type_config::Types;
use crate::remote::READ_TIMEOUT;

/// Interval at which a member checks whether a flush has finished.
const FLUSH_CHECK_INTERVAL: Duration = Duration::from_millis(50);

#[boxed]
impl Group {
    /// Fails unless this member's state may be read.
    pub(super) fn check_readable(&self) -> Result<()> {
        self.check_open()?;
        // An outvoted learner has no other source while it is cut off, and must go on copying bodies.
        match self.is_serving() || (self.takes_part() && !self.is_voter()) {
            true => Ok(()),
            false => Err(Error::Unavailable(
                format!(
                    "the local replica of group {} is not serving: this node is not a current member, or the \
                     group has stopped here",
                    self.name()
                )
                .into(),
            )),
        }
    }

    /// Waits until a member that was just opened has loaded a membership that includes itself. Returns
    /// whether its local replica can be read.
    pub async fn wait_readable(&self) -> bool {
        if self.log.last().is_none() {
            // The log is empty, so this member never received anything from its group.
            return false;
        }
        let is_member =
            |metrics: &RaftMetrics<Types>| metrics.membership_config.get_node(&self.config.node.0).is_some();
        let known = self.raft.wait(Some(READ_TIMEOUT)).metrics(is_member, "this member").await;
        known.is_ok() && self.check_readable().is_ok()
    }

    /// Passes all writes that this member applies from now on to `observer`. Only the first call has an
    /// effect.
    pub fn observe(&self, observer: Arc<dyn ReplicaObserver>) {
        let _ = self.state.observer.set(observer);
    }

    /// Starts flushing the state that this member has applied, so that it reaches the tree's files. After a
    /// restart the local replica contains at least this state; later entries are in the log, and are applied
    /// once other members answer.
    pub fn persist_replica(&self) {
        if self.check_readable().is_ok() {
            self.state.seal();
        }
    }

    /// Like [`Self::persist_replica`], but waits for the flush, which closing the group would skip.
    pub async fn persist_replica_and_wait(&self) {
        self.persist_replica();
        let sealed = self.state.store().applied().sealed;
        while self.check_readable().is_ok() && self.status().persisted_entries < sealed {
            tokio::time::sleep(FLUSH_CHECK_INTERVAL).await;
        }
    }

    /// Reads at this member's latest version. If that version expires during the read, retries at a newer
    /// version.
    fn read_newest<T>(&self, read: impl Fn(&LsmStore, Version) -> Result<T>) -> Result<T> {
        self.check_readable()?;
        loop {
            let store = self.state.store();
            match read(&store, Version(store.latest_version())) {
                Err(Error::TooOld) => {}
                Err(Error::Corrupt(text)) if self.avoids_own_files() => return Err(Error::Unavailable(text)),
                outcome => return outcome,
            }
        }
    }
}

#[boxed]
impl LocalReplica for Group {
    async fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        self.read_newest(|store, at| store.get(at, key))
    }

    async fn range(&self, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.read_newest(|store, at| store.range(at, &range, limit))
    }
}
