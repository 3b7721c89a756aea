//! In-memory engine that counts the round trips which its calls would take on a node without a replica.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_types::{Error, Result, boxed};

use super::voter::VoterEngine;
use crate::engine::{
    Answers, Call, CallReply, Chunk, ChunkLimit, CommitRequest, Committed, Distance, Engine, Read, Version,
    Watch,
};
use crate::memory::MemoryEngine;
use crate::range::KeyRange;

/// A read version or a commit goes to the leader, which asks a majority.
const THROUGH_LEADER: u32 = 2;

/// The engine. Its watches never complete, so that only the work of commands is counted.
pub struct DistantEngine {
    engine: Arc<MemoryEngine>,
    leader: Arc<VoterEngine>,
    loses_replies: AtomicBool,
    round_trips: Mutex<HashMap<Option<tokio::task::Id>, u32>>,
}

impl DistantEngine {
    /// Creates an empty store.
    pub fn new() -> Arc<Self> {
        let engine = MemoryEngine::new();
        let leader = VoterEngine::new(engine.clone());
        Arc::new(Self {
            engine,
            leader,
            loses_replies: AtomicBool::new(false),
            round_trips: Mutex::default(),
        })
    }

    /// Returns the engine of the leader. This engine takes calls once that one has a handler.
    pub fn leader(&self) -> Arc<VoterEngine> {
        self.leader.clone()
    }

    /// From now on, calls that may commit run, but end with `CommitUnknown`.
    pub fn lose_replies(&self) {
        self.loses_replies.store(true, Ordering::Relaxed);
    }

    /// Returns the most round trips that one task has made since the last call.
    pub fn take_round_trips(&self) -> u32 {
        self.round_trips.lock().drain().map(|(_, trips)| trips).max().unwrap_or(0)
    }

    fn count(&self, trips: u32) {
        *self.round_trips.lock().entry(tokio::task::try_id()).or_default() += trips;
    }
}

#[boxed]
impl Engine for DistantEngine {
    async fn read_version(&self) -> Result<Version> {
        self.count(THROUGH_LEADER);
        self.engine.read_version().await
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.count(1);
        self.engine.get(at, key).await
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.count(1);
        self.engine.range(at, range, limit).await
    }

    async fn read(&self, at: Option<Version>, reads: &[Read]) -> Result<Answers> {
        self.count(if at.is_some() { 1 } else { THROUGH_LEADER });
        self.engine.read(at, reads).await
    }

    fn distance(&self) -> Distance {
        Distance::Remote
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.count(THROUGH_LEADER);
        self.engine.commit(commit).await
    }

    fn takes_calls(&self) -> bool {
        self.leader.handler.lock().is_some()
    }

    async fn call_leader(&self, call: Call) -> Result<Option<CallReply>> {
        let handler = self.leader.handler.lock().clone();
        let Some(handler) = handler else { return Ok(None) };
        self.count(THROUGH_LEADER);
        let reply = handler.answer(call.request).await?;
        let is_lost = call.commits && self.loses_replies.load(Ordering::Relaxed);
        if is_lost { Err(Error::CommitUnknown) } else { Ok(Some(reply)) }
    }

    fn watch(&self, _: Bytes, _: Version) -> Watch {
        Box::pin(std::future::pending())
    }

    async fn close(&self) {
        self.engine.close().await;
    }
}
