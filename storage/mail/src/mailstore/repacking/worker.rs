//! The worker that repacks the accounts of this node's shards, on request and at regular intervals.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_bodies::RepackHindrance;
use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::{
    Duty, FailureLog, Outcome, Shard, ShardSet, Shards, TaskLists, Work, Worker,
};
use sterna_storage_types::{Backoff, Result, Timestamp, boxed};
use tokio::time::Instant;

use super::records::{Pass, PassKind, REPACK_REQUEST, REPACK_SWEEPS, Sweep};
use crate::mailstore::MailStore;

/// Interval at which a node looks for a request, and whether a hindrance is over.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Pause while all accounts wait for packing.
const STAGED_PAUSE: Duration = Duration::from_secs(1);
/// Time after which a node stores its progress, once it has finished the current step.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(2);
/// It also does so after this many octets, and then checks whether the limit on copies is reached.
const CHECKPOINT_OCTETS: u64 = if cfg!(test) { 1 } else { 8 << 20 };
/// Pauses after failed rounds.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));

/// How a node repacks older mail.
#[derive(Debug, Clone, Copy)]
pub struct RepackConfig {
    /// The age from which mail is repacked, and the time between two passes; `None` to repack only on request.
    pub age: Option<Duration>,
    /// Maximum rate at which this node reads.
    pub octets_per_second: u64,
}

/// A node's part in the passes.
pub(super) struct Repacker {
    store: MailStore,
    age: Option<Duration>,
    rate: TransferRate,
    /// The passes that were found complete in these shards. Their sweeps are not read again.
    complete: (Vec<(PassKind, Pass)>, ShardSet),
    /// The key of the sweep that has had the last turn.
    last_served: Bytes,
    hindrance: Option<RepackHindrance>,
    /// Bodies that were moved since the passes were last complete.
    moved_bodies: u64,
}

/// A sweep that is not done.
struct OpenSweep {
    key: Bytes,
    stored: Option<Bytes>,
    pass: Pass,
    sweep: Sweep,
}

impl MailStore {
    /// Returns the worker that repacks older mail by account. Only the primary region may run it.
    pub fn repack_worker(&self, config: RepackConfig) -> Worker {
        Worker::new("repacking", POLL_INTERVAL, Box::new(Repacker::new(self.clone(), config)))
            .on_duty(Duty::Repacking)
            .sleeping_on(TaskLists::new(&self.inner.db, &[REPACK_REQUEST.all()]))
            .in_background()
            .waiting_first()
            .with_backoff(BACKOFF)
            // Meaning: [repacking](docs/operate/bucket.md#repacking) is late. All mail can be read.
            // Remedy: nothing, unless it repeats.
            .on_failure(FailureLog::Warn("cannot repack older mail, will retry"))
    }
}

#[boxed]
impl Work for Repacker {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        let owned = shards.owned();
        if owned.is_empty() {
            return Ok(Outcome::CAUGHT_UP);
        }
        let wanted = (self.passes().await?, owned);
        if wanted == self.complete {
            let now = self.store.inner.db.now().await?;
            let automatic = wanted.0.iter().find(|(kind, _)| *kind == PassKind::Automatic);
            let next = automatic.zip(self.age).map(|((_, pass), age)| pass.begun.plus(age).since(now));
            return Ok(next.map_or(Outcome::IDLE, Outcome::idle_for));
        }
        let open = self.open_sweeps(&wanted.0, owned).await?;
        if open.is_empty() {
            self.complete = wanted;
            let bodies = std::mem::take(&mut self.moved_bodies);
            if bodies > 0 {
                // Meaning: this node has finished its share of a [repack](docs/operate/bucket.md#repacking).
                tracing::info!(bodies, "older mail repacked by account");
            }
            return Ok(Outcome::CAUGHT_UP);
        }
        if self.is_hindered().await? {
            return Ok(Outcome::BEHIND);
        }
        let mut served = Vec::new();
        let pause = self.serve(open, &mut served).await;
        self.save(&served).await?;
        // A pass takes hours by design, so only a hindrance or a failure counts as being behind.
        Ok(Outcome::CAUGHT_UP.next_in(pause?))
    }
}

impl Repacker {
    pub(super) fn new(store: MailStore, config: RepackConfig) -> Self {
        Self {
            store,
            age: config.age,
            rate: TransferRate::new(Some(config.octets_per_second)),
            complete: (Vec::new(), ShardSet::default()),
            last_served: Bytes::new(),
            hindrance: None,
            moved_bodies: 0,
        }
    }

    /// Returns the current passes. All shards begin an automatic one at the same time and with the same cutoff, so
    /// that the mixed segments become empty within hours.
    async fn passes(&self) -> Result<Vec<(PassKind, Pass)>> {
        let mut tx = self.store.inner.db.begin();
        let request = REPACK_REQUEST.at().get_snapshot(&mut tx).await?.filter(|request| !request.is_stopped);
        let mut passes = Vec::from_iter(request.map(|request| (PassKind::Requested, request.pass)));
        if let Some(age) = self.age {
            let period_ms = age.as_millis().max(1) as i64;
            let period = tx.now().await?.as_millis() / period_ms;
            let begun = Timestamp::from_millis(period * period_ms);
            passes.push((
                PassKind::Automatic,
                Pass { id: period as u64, begun, cutoff: begun.minus(age), account: None },
            ));
        }
        Ok(passes)
    }

    /// Returns the sweeps that are not done, in the order of their turns.
    async fn open_sweeps(&self, passes: &[(PassKind, Pass)], owned: ShardSet) -> Result<VecDeque<OpenSweep>> {
        let mut open = VecDeque::new();
        for &(kind, pass) in passes {
            let wanted = pass.shards();
            let shards: Vec<Shard> = owned.iter().filter(|shard| wanted.contains(*shard)).collect();
            let keys: Vec<_> = shards.iter().map(|shard| REPACK_SWEEPS.key(kind, shard.0)).collect();
            let values = self.store.inner.db.begin().get_many(&keys, true).await?;
            for ((shard, key), stored) in shards.into_iter().zip(keys).zip(values) {
                let sweep = Sweep::resume(stored.as_deref(), kind, &pass, shard);
                if !sweep.is_done() {
                    open.push_back(OpenSweep { key, stored, pass, sweep });
                }
            }
        }
        open.rotate_left(open.partition_point(|open| open.key <= self.last_served));
        Ok(open)
    }

    async fn is_hindered(&mut self) -> Result<bool> {
        let hindrance = self.store.inner.bodies.repack_hindrance().await?;
        if let Some(new) = hindrance.filter(|_| hindrance != self.hindrance) {
            // Meaning: all mail can be read, but older mail stays scattered.
            // Remedy: look up `reason` in [repacking](docs/reference/rare-operations.md#why-repacking-waits).
            tracing::warn!(reason = new.name(), "repacking of older mail waits");
        }
        self.hindrance = hindrance;
        Ok(hindrance.is_some())
    }

    /// Gives the sweeps turns until a checkpoint is due. Adds those that have had one to `served`, also after an
    /// error. Returns the pause until the next round.
    async fn serve(
        &mut self,
        mut open: VecDeque<OpenSweep>,
        served: &mut Vec<OpenSweep>,
    ) -> Result<Duration> {
        let begun = Instant::now();
        let mut pause = Duration::ZERO;
        let mut octets = 0;
        // The positions in `served` of the sweeps that can go on.
        let mut ready = VecDeque::new();
        loop {
            let position = match open.pop_front() {
                Some(next) => {
                    served.push(next);
                    served.len() - 1
                }
                None => match ready.pop_front() {
                    Some(position) => position,
                    None => return Ok(pause),
                },
            };
            let OpenSweep { key, pass, sweep, .. } = &mut served[position];
            self.last_served = key.clone();
            let bodies_before = sweep.bodies;
            let octets_before = sweep.octets;
            if !self.store.take_turn(sweep, *pass, &self.rate).await? {
                pause = STAGED_PAUSE;
            } else if !sweep.is_done() {
                ready.push_back(position);
            }
            self.moved_bodies += sweep.bodies - bodies_before;
            octets += sweep.octets - octets_before;
            if octets >= CHECKPOINT_OCTETS || begun.elapsed() >= CHECKPOINT_INTERVAL {
                return Ok(Duration::ZERO);
            }
        }
    }

    /// Stores the sweeps, except those that another owner of their shard has changed.
    async fn save(&self, served: &[OpenSweep]) -> Result<()> {
        let keys: Vec<_> = served.iter().map(|open| open.key.clone()).collect();
        let save = async |tx: &mut Transaction| {
            for (open, stored) in served.iter().zip(tx.get_many(&keys, false).await?) {
                let value = open.sweep.encode();
                if stored == open.stored && stored.as_ref() != Some(&value) {
                    tx.set(open.key.clone(), value);
                }
            }
            Ok(())
        };
        self.store.inner.db.run_idempotent(save).await
    }
}
