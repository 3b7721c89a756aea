//! The sweep: in each round it repacks every segment that has any garbage, so that deleted mail and its keys leave the
//! object store by a deadline (invariant I16). It measures all segments, and so depends on no list of garbage.

use std::time::Duration;

use sterna_storage_kv::range::key_after;
use sterna_storage_kv::shards::{Duty, Shard};
use sterna_storage_kv::{KeyRange, PageOptions, Transaction};
use sterna_storage_types::{CompactSort, Error, Result, Timestamp, boxed};
use tokio::time::Instant;

use super::repack::{Repacking, SegmentLiveness};
use crate::gc_state::{GcState, GcTotals};
use crate::records::sweep_state::{SWEEP_ROUND, ShardSweep, SweepState};
use crate::records::tables::{BODY_SWEEP, SEGMENT_BODIES, SEGMENTS};
use crate::store::BodyStore;

/// Time after a purge from which nothing of the account's mail can be recovered.
pub const PURGE_DEADLINE: Duration = Duration::from_secs(60 * 24 * 60 * 60);
/// The same after any other deletion.
pub const DELETION_DEADLINE: Duration = Duration::from_secs(180 * 24 * 60 * 60);
/// Time that a shard's pass may take from its turn on. With a round and the default deletion delay of a bucket, it
/// adds up to [`PURGE_DEADLINE`].
const SWEEP_SLACK: Duration = Duration::from_secs(5 * 24 * 60 * 60);
/// Time after which a run looks at no further segment, so that it does not hold up deletions.
const SWEEP_TIME: Duration = Duration::from_secs(60);

/// The work of one run of garbage collection.
struct Run<'a> {
    memory: &'a mut GcState,
    repacking: Repacking,
    begun: Instant,
}

/// A shard's record as a run has found it, and as it leaves it.
struct Pass {
    shard: Shard,
    before: ShardSweep,
    after: ShardSweep,
}

#[boxed]
impl BodyStore {
    /// Returns the time by which no object has a body that has lost its last reference at `unreferenced`. Both are by
    /// the store clock. A late sweep adds [`Self::erasure_delay`].
    pub fn erased_by(&self, unreferenced: Timestamp) -> Timestamp {
        unreferenced.plus(self.erasure_time())
    }

    /// Returns the time from the loss of a body's last reference until no object has it.
    pub fn erasure_time(&self) -> Duration {
        SWEEP_ROUND + SWEEP_SLACK + self.inner.config.deletion_delay
    }

    /// Returns by how much the sweep misses [`Self::erased_by`].
    pub async fn erasure_delay(&self) -> Result<Duration> {
        Ok(self.sweep_lag().await?.saturating_sub(SWEEP_SLACK))
    }

    /// Returns the longest time for which a shard's pass has been unfinished since its turn.
    pub async fn sweep_lag(&self) -> Result<Duration> {
        let state = BODY_SWEEP.at().get_snapshot(&mut self.inner.db.begin()).await?;
        let now = self.inner.db.clock().await?.now();
        let shards = state.map(|state| state.shards).unwrap_or_default();
        let turn = Shard::all().zip(&shards).map(|(shard, sweep)| sweep.turn(shard)).min();
        Ok(turn.map_or(Duration::ZERO, |turn| now.since(turn)))
    }

    /// Goes on with the passes of this node's shards that are due, as far as the rate allows.
    pub(super) async fn sweep(&self, memory: &mut GcState, collected: &mut GcTotals) -> Result<()> {
        memory.swept_octets = memory.swept_octets.saturating_sub(self.octets_per_run());
        let now = self.inner.db.clock().await?.now();
        let due = self.due_shards(now).await?;
        let mut run = Run { memory, repacking: Repacking::new(), begun: Instant::now() };
        let mut passes = Vec::new();
        for (shard, before) in due {
            let mut after = before.clone();
            if after.cursor.is_none() {
                after.begun = now;
                after.has_left_garbage = false;
            }
            self.sweep_shard(shard, &mut after, &mut run).await?;
            let is_interrupted = after.cursor.is_some();
            if after != before {
                passes.push(Pass { shard, before, after });
            }
            if is_interrupted {
                break;
            }
        }
        let left = self.finish_repacking(run.repacking, collected).await?;
        for Pass { shard, after, .. } in &mut passes {
            after.has_left_garbage |= left.iter().any(|segment| segment.0[0] == shard.0);
            if after.cursor.is_none() && !after.has_left_garbage {
                after.swept = after.begun;
            }
        }
        if passes.is_empty() { Ok(()) } else { self.save_passes(&passes).await }
    }
}

impl BodyStore {
    fn octets_per_run(&self) -> u64 {
        let config = &self.inner.config;
        config.sweep_octets_per_second.saturating_mul(config.collect_interval.as_secs().max(1))
    }

    /// Returns this node's shards that have work, the most urgent first. The first call creates the record.
    async fn due_shards(&self, now: Timestamp) -> Result<Vec<(Shard, ShardSweep)>> {
        let read = async |tx: &mut Transaction| {
            if let Some(state) = BODY_SWEEP.at().get(tx).await? {
                return Ok(state);
            }
            let first = ShardSweep { swept: now, begun: now, cursor: None, has_left_garbage: false };
            let state = SweepState { shards: vec![first; Shard::all().count()] };
            BODY_SWEEP.at().set(tx, &state);
            Ok(state)
        };
        let state = self.inner.db.run_idempotent(read).await?;
        let owned = self.owned(Duty::GarbageCollection);
        let mut due: Vec<(Shard, ShardSweep)> = Shard::all().zip(state.shards).collect();
        due.retain(|(shard, sweep)| owned.contains(*shard) && sweep.due(*shard) <= now);
        due.compact_sort_by_key(|(shard, sweep)| sweep.due(*shard));
        Ok(due)
    }

    /// Repacks the segments of a shard from its cursor on. Leaves a cursor if the run has to end first.
    async fn sweep_shard(&self, shard: Shard, sweep: &mut ShardSweep, run: &mut Run<'_>) -> Result<()> {
        let mut left = KeyRange::prefix(&[SEGMENTS.schema().prefix, &[shard.0][..]].concat());
        if let Some(cursor) = sweep.cursor.take() {
            left.begin = cursor.into();
        }
        while !left.is_empty() && run.begun.elapsed() < SWEEP_TIME {
            let page = self.inner.db.begin().page(&left, PageOptions::pairs(1)).await?;
            let Some((key, _)) = page.pairs.first() else {
                left = page.rest;
                continue;
            };
            // `verify` reports damaged keys and records.
            let Ok(segment) = SEGMENTS.parse(key) else {
                left.begin = key_after(key);
                continue;
            };
            match self.look(segment).await {
                Ok(SegmentLiveness::Garbage(garbage)) => {
                    if !self.may_sweep(run.memory).await? {
                        break;
                    }
                    run.memory.swept_octets += garbage.live_octets + garbage.octets;
                    self.repack(segment, &garbage.live, &mut run.repacking).await?;
                }
                Ok(SegmentLiveness::Nothing | SegmentLiveness::PendingDeletion) => {}
                Err(Error::Corrupt(_)) => sweep.has_left_garbage = true,
                Err(error) => return Err(error),
            }
            left.begin = SEGMENT_BODIES.of(segment).range().end;
        }
        sweep.cursor = (!left.is_empty()).then(|| left.begin.to_vec());
        Ok(())
    }

    async fn may_sweep(&self, memory: &mut GcState) -> Result<bool> {
        Ok(memory.swept_octets < self.octets_per_run()
            && self.may_repack().await?
            && self.has_space_to_sweep(memory).await?)
    }

    /// Stores the progress, except in shards where another node has stored its own meanwhile.
    async fn save_passes(&self, passes: &[Pass]) -> Result<()> {
        let save = async |tx: &mut Transaction| {
            let Some(mut state) = BODY_SWEEP.at().get(tx).await? else { return Ok(()) };
            for Pass { shard, before, after } in passes {
                if let Some(stored) = state.shards.get_mut(usize::from(shard.0))
                    && *stored == *before
                {
                    stored.clone_from(after);
                }
            }
            BODY_SWEEP.at().set(tx, &state);
            Ok(())
        };
        self.inner.db.run_idempotent(save).await
    }
}
