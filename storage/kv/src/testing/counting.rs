//! In-memory engine that counts what is read and written, for tests that limit the cost of an operation.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_types::{Result, boxed};

use crate::engine::{Chunk, ChunkLimit, CommitRequest, Committed, Engine, Mutation, Version, Watch};
use crate::memory::MemoryEngine;
use crate::range::KeyRange;

/// The cost of some work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Cost {
    /// Keys that were looked up or found in a range. An empty range counts as one.
    pub keys_read: u64,
    /// Octets of the keys and values that were found.
    pub octets_read: u64,
    /// Mutations.
    pub keys_written: u64,
    /// Octets of their keys and values.
    pub octets_written: u64,
    /// Commits, including those that failed.
    pub commits: u64,
    /// Allocations. The engine leaves this to a test that has a counting allocator.
    pub allocations: u64,
    /// Octets of all these allocations.
    pub octets_allocated: u64,
}

impl Cost {
    /// Panics with the counts if the median of any count over `runs` is above that in `most`. The median leaves out
    /// what only some runs pay, such as filling a cache.
    #[track_caller]
    pub fn assert_at_most(runs: &[Self], most: Self) {
        let mut is_within = true;
        let mut median = |count: fn(&Self) -> u64| {
            let mut counts: Vec<u64> = runs.iter().map(count).collect();
            counts.sort_unstable();
            let median = counts[counts.len() / 2];
            is_within &= median <= count(&most);
            median
        };
        let counted = Self {
            keys_read: median(|cost| cost.keys_read),
            octets_read: median(|cost| cost.octets_read),
            keys_written: median(|cost| cost.keys_written),
            octets_written: median(|cost| cost.octets_written),
            commits: median(|cost| cost.commits),
            allocations: median(|cost| cost.allocations),
            octets_allocated: median(|cost| cost.octets_allocated),
        };
        assert!(is_within, "the operation has become dearer\ncounted: {counted:?}\nallowed: {most:?}");
    }
}

/// The engine.
pub struct CountingEngine {
    engine: Arc<MemoryEngine>,
    cost: Mutex<Cost>,
}

impl CountingEngine {
    /// Creates an empty store.
    pub fn new() -> Arc<Self> {
        Arc::new(Self { engine: MemoryEngine::new(), cost: Mutex::default() })
    }

    /// Returns the cost of all calls since the last call of this function.
    pub fn take(&self) -> Cost {
        std::mem::take(&mut *self.cost.lock())
    }

    fn count_read(&self, keys: usize, octets: usize) {
        let mut cost = self.cost.lock();
        cost.keys_read += keys.max(1) as u64;
        cost.octets_read += octets as u64;
    }

    fn count_commit(&self, mutations: &[Mutation]) {
        let mut cost = self.cost.lock();
        cost.commits += 1;
        cost.keys_written += mutations.len() as u64;
        cost.octets_written += mutations.iter().map(written_octets).sum::<usize>() as u64;
    }
}

fn written_octets(mutation: &Mutation) -> usize {
    match mutation {
        Mutation::Set(key, value)
        | Mutation::SetVersionstampedKey { key, value, .. }
        | Mutation::SetVersionstampedValue { key, value, .. } => key.len() + value.len(),
        Mutation::Clear(key) => key.len(),
        Mutation::ClearRange(range) => range.begin.len() + range.end.len(),
        Mutation::Add(key, _) | Mutation::Max(key, _) | Mutation::Min(key, _) => key.len() + size_of::<u64>(),
    }
}

#[boxed]
impl Engine for CountingEngine {
    async fn read_version(&self) -> Result<Version> {
        self.engine.read_version().await
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        let value = self.engine.get(at, key).await?;
        self.count_read(1, value.as_ref().map_or(0, |value| key.len() + value.len()));
        Ok(value)
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        let chunk = self.engine.range(at, range, limit).await?;
        let octets = chunk.pairs.iter().map(|(key, value)| key.len() + value.len()).sum();
        self.count_read(chunk.pairs.len(), octets);
        Ok(chunk)
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.count_commit(&commit.mutations);
        self.engine.commit(commit).await
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        self.engine.watch(key, at)
    }

    async fn close(&self) {
        self.engine.close().await;
    }
}
