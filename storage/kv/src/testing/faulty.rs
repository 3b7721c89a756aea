//! In-memory engine with seeded faults, for tests of higher layers. Each call may yield, so that concurrent
//! calls interleave. A commit may end with `CommitUnknown`, and the engine may be unavailable afterwards.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use sterna_storage_types::{Error, Result, boxed};

use crate::engine::{Chunk, ChunkLimit, CommitRequest};
use crate::{Committed, Engine, KeyRange, MemoryEngine, Version, Watch};

/// An engine in memory that injects faults.
pub struct FaultyEngine {
    engine: Arc<MemoryEngine>,
    plan: Mutex<FaultPlan>,
}

struct FaultPlan {
    random: StdRng,
    // Maximum number of yields per call.
    turns: u32,
    // Percentage of commits that end with `CommitUnknown`.
    unknown_percent: u32,
    // Of the commits that end with `CommitUnknown`, the percentage that is not carried out.
    lost_percent: u32,
    // Scripted outcomes of the next commits. Once the script is used up, outcomes are random.
    next: VecDeque<CommitFault>,
    // Number of transactions that fail to begin after each scripted commit. `failing` counts the failures
    // that remain in the current outage.
    away: u32,
    failing: u32,
}

/// What the caller of a commit learns.
#[derive(Clone, Copy)]
pub enum CommitFault {
    /// The commit reports its true result.
    Told,
    /// The commit ends with `CommitUnknown`.
    Unknown {
        /// Whether the commit was carried out.
        done: bool,
    },
}

impl FaultyEngine {
    /// Creates an engine without faults.
    pub fn new(seed: u64) -> Arc<Self> {
        let random = StdRng::seed_from_u64(seed);
        let next = VecDeque::new();
        let plan =
            FaultPlan { random, turns: 0, unknown_percent: 0, lost_percent: 0, next, away: 0, failing: 0 };
        Arc::new(Self { engine: MemoryEngine::new(), plan: Mutex::new(plan) })
    }

    /// From now on each call yields up to `turns` times.
    pub fn set_max_yields(&self, turns: u32) {
        self.plan.lock().turns = turns;
    }

    /// From now on `in_a_hundred` percent of all commits end with `CommitUnknown`, and `lost_in_a_hundred`
    /// percent of these commits are not carried out.
    pub fn set_unknown_rate(&self, in_a_hundred: u32, lost_in_a_hundred: u32) {
        let mut plan = self.plan.lock();
        (plan.unknown_percent, plan.lost_percent) = (in_a_hundred, lost_in_a_hundred);
    }

    /// Scripts the outcomes of the next commits. After each scripted commit, the next `away` transactions
    /// fail with `Unavailable`. Also ends any current outage.
    pub fn script_commits(&self, ends: impl IntoIterator<Item = CommitFault>, away: u32) {
        let mut plan = self.plan.lock();
        plan.next = ends.into_iter().collect();
        (plan.away, plan.failing) = (away, 0);
    }

    /// Returns how many scripted outcomes are left.
    pub fn ends_left(&self) -> usize {
        self.plan.lock().next.len()
    }

    fn check(&self) -> Result<()> {
        let mut plan = self.plan.lock();
        if plan.failing == 0 {
            return Ok(());
        }
        plan.failing -= 1;
        Err(Error::Unavailable("the engine".into()))
    }

    async fn pause(&self) {
        let turns = {
            let mut plan = self.plan.lock();
            let most = plan.turns;
            plan.random.random_range(0..=most)
        };
        for _ in 0..turns {
            tokio::task::yield_now().await;
        }
    }

    fn end(&self) -> CommitFault {
        let mut plan = self.plan.lock();
        if let Some(end) = plan.next.pop_front() {
            plan.failing = plan.away;
            return end;
        }
        let [first, second]: [u32; 2] = std::array::from_fn(|_| plan.random.random_range(0..100));
        if first < plan.unknown_percent {
            CommitFault::Unknown { done: second >= plan.lost_percent }
        } else {
            CommitFault::Told
        }
    }
}

#[boxed]
impl Engine for FaultyEngine {
    async fn read_version(&self) -> Result<Version> {
        self.pause().await;
        self.check()?;
        self.engine.read_version().await
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.pause().await;
        self.engine.get(at, key).await
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.pause().await;
        self.engine.range(at, range, limit).await
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.pause().await;
        let end = self.end();
        if let CommitFault::Unknown { done: false } = end {
            return Err(Error::CommitUnknown);
        }
        let outcome = self.engine.commit(commit).await;
        self.pause().await;
        match end {
            CommitFault::Told => outcome,
            CommitFault::Unknown { .. } => outcome.and(Err(Error::CommitUnknown)),
        }
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        self.engine.watch(key, at)
    }

    async fn close(&self) {
        self.engine.close().await;
    }
}
