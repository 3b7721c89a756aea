//! In-memory engine with a hook before each call, for tests with a slow, unavailable or full store.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use sterna_storage_types::{Error, Result, boxed};

use crate::engine::{Chunk, ChunkLimit, CommitRequest, Distance};
use crate::key::subspace;
use crate::{Committed, Engine, KeyRange, LocalReplica, MemoryEngine, Version, Watch};

/// Kind of a call to the engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EngineCall {
    /// [`Engine::read_version`].
    ReadVersion,
    /// [`Engine::get`].
    Get,
    /// [`Engine::range`].
    Range,
    /// [`Engine::commit`].
    Commit,
}

type Guard = dyn Fn(EngineCall) -> BoxFuture<'static, Result<()>> + Send + Sync;

/// In-memory engine with a hook.
pub struct InterceptedEngine {
    engine: Arc<MemoryEngine>,
    guard: Box<Guard>,
    copy: Mutex<Option<Arc<FrozenReplica>>>,
    watches: AtomicUsize,
    conflicts: AtomicUsize,
    distance: Mutex<Distance>,
}

/// A frozen state of the store.
struct FrozenReplica(BTreeMap<Bytes, Bytes>);

impl InterceptedEngine {
    /// Creates an engine that awaits the hook `guard` before each call. If the hook fails, the call fails.
    pub fn new(
        engine: Arc<MemoryEngine>,
        guard: impl Fn(EngineCall) -> BoxFuture<'static, Result<()>> + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self {
            engine,
            guard: Box::new(guard),
            copy: Mutex::default(),
            watches: AtomicUsize::new(0),
            conflicts: AtomicUsize::new(0),
            distance: Mutex::new(Distance::Local),
        })
    }

    /// Sets what [`Engine::distance`] reports. The delay itself comes from the hook.
    pub fn set_distance(&self, distance: Distance) {
        *self.distance.lock() = distance;
    }

    /// Returns the total number of watches that have been set.
    pub fn watches_set(&self) -> usize {
        self.watches.load(Ordering::Relaxed)
    }

    /// Returns the number of commits that have failed with a conflict since the last call.
    pub fn take_conflicts(&self) -> usize {
        self.conflicts.swap(0, Ordering::Relaxed)
    }

    /// Like [`InterceptedEngine::new`], with a synchronous hook.
    pub fn with_sync_hook(
        engine: Arc<MemoryEngine>,
        judge: impl Fn(EngineCall) -> Result<()> + Send + Sync + 'static,
    ) -> Arc<Self> {
        Self::new(engine, move |call| Box::pin(std::future::ready(judge(call))))
    }

    /// Copies the current state and uses the copy as this node's local replica. The copy does not change
    /// afterwards.
    pub async fn freeze_replica(&self) -> Result<()> {
        let all = KeyRange::new("\0", vec![subspace::ENGINE]);
        let now = self.engine.read_version().await?;
        let limit = ChunkLimit { pairs: usize::MAX, octets: usize::MAX, reverse: false };
        let pairs = self.engine.range(now, all, limit).await?.pairs;
        *self.copy.lock() = Some(Arc::new(FrozenReplica(pairs.into_iter().collect())));
        Ok(())
    }
}

#[boxed]
impl LocalReplica for FrozenReplica {
    async fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        Ok(self.0.get(key).cloned())
    }

    async fn range(&self, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        let within = self.0.range(range.begin..range.end);
        let pairs = within.map(|(key, value)| (key.clone(), value.clone()));
        let mut pairs: Vec<_> = if limit.reverse { pairs.rev().collect() } else { pairs.collect() };
        let more = pairs.len() > limit.pairs;
        pairs.truncate(limit.pairs);
        Ok(Chunk { pairs, more })
    }
}

#[boxed]
impl Engine for InterceptedEngine {
    async fn read_version(&self) -> Result<Version> {
        (self.guard)(EngineCall::ReadVersion).await?;
        self.engine.read_version().await
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        (self.guard)(EngineCall::Get).await?;
        self.engine.get(at, key).await
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        (self.guard)(EngineCall::Range).await?;
        self.engine.range(at, range, limit).await
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        (self.guard)(EngineCall::Commit).await?;
        let outcome = self.engine.commit(commit).await;
        self.conflicts.fetch_add(usize::from(matches!(outcome, Err(Error::Conflict))), Ordering::Relaxed);
        outcome
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        self.watches.fetch_add(1, Ordering::Relaxed);
        self.engine.watch(key, at)
    }

    fn distance(&self) -> Distance {
        *self.distance.lock()
    }

    fn local_replica(&self) -> Option<Arc<dyn LocalReplica>> {
        let copy = self.copy.lock().clone();
        copy.map(|copy| copy as Arc<dyn LocalReplica>)
    }

    async fn close(&self) {
        self.engine.close().await;
    }
}
