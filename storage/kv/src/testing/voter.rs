//! In-memory engine that counts the calls for which a voter needs the leader.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use sterna_storage_types::{Result, boxed};

use crate::engine::{
    CallHandler, Chunk, ChunkLimit, CommitRequest, Committed, Distance, Engine, Version, Watch,
};
use crate::memory::MemoryEngine;
use crate::range::KeyRange;

/// Calls to the leader.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LeaderCalls {
    /// Requests for a read version.
    pub read_versions: u32,
    /// Commits, including those that failed.
    pub commits: u32,
}

impl LeaderCalls {
    /// Returns the median of the runs. It leaves out the calls of background work, and the further read version
    /// of a command that was held up.
    pub fn median(mut runs: Vec<Self>) -> Self {
        runs.sort_unstable();
        runs[runs.len() / 2]
    }
}

/// The engine. Its replica has each commit at once.
pub struct VoterEngine {
    engine: Arc<MemoryEngine>,
    calls: Mutex<LeaderCalls>,
    pub(super) handler: Mutex<Option<Arc<dyn CallHandler>>>,
}

impl VoterEngine {
    /// Creates a voter of this store. Other users of the store are other nodes, and are not counted.
    pub fn new(engine: Arc<MemoryEngine>) -> Arc<Self> {
        Arc::new(Self { engine, calls: Mutex::default(), handler: Mutex::default() })
    }

    /// Returns the calls since the last call of this function.
    pub fn take(&self) -> LeaderCalls {
        std::mem::take(&mut *self.calls.lock())
    }
}

#[boxed]
impl Engine for VoterEngine {
    async fn read_version(&self) -> Result<Version> {
        self.calls.lock().read_versions += 1;
        self.engine.read_version().await
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.engine.get(at, key).await
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.engine.range(at, range, limit).await
    }

    fn distance(&self) -> Distance {
        Distance::Replica
    }

    fn replica_version(&self) -> Option<Version> {
        self.engine.read_version().now_or_never()?.ok()
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.calls.lock().commits += 1;
        self.engine.commit(commit).await
    }

    fn serve_calls(&self, handler: Arc<dyn CallHandler>) {
        *self.handler.lock() = Some(handler);
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        self.engine.watch(key, at)
    }

    async fn close(&self) {
        self.engine.close().await;
    }
}
