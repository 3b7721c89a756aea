//! Writes this node's heartbeat. If another node's heartbeat stops, releases that node's claims, so that the
//! remaining nodes process its entries.

use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::liveness::LastSeen;
use sterna_storage_kv::shards::Renewal;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction, release};
use sterna_storage_types::{Error, QueueId, Result, boxed};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::entry::{self, CLAIMS, EntryHeader, Incarnation};
use super::heartbeat::{self, HEARTBEATS};
use super::late_entries::QUEUE_CLAIMED_BATCH;
use super::node_settings::{self, NODE_SETTINGS, NodeSettings, NodeSettingsRecord, RunningNodes};
use super::store::Queue;

impl Renewal for Queue {
    fn write(&self, tx: &mut Transaction) {
        heartbeat::beat(tx, self.inner.incarnation, self.own_lag());
    }

    fn committed(&self) {
        self.note_beat(true);
    }
}

#[boxed]
impl Queue {
    /// Returns the id under which this process writes its heartbeat.
    pub fn incarnation(&self) -> Incarnation {
        self.inner.incarnation
    }

    /// Returns the key of this process's heartbeat.
    pub fn heartbeat_key(&self) -> Bytes {
        HEARTBEATS.key(self.incarnation())
    }

    /// Until shutdown, updates this node's heartbeat and takes over the claims of stopped nodes. At shutdown,
    /// releases this node's claims.
    pub fn spawn_heartbeat(&self, tasks: &TaskTracker, stop: CancellationToken) {
        let queue = self.clone();
        tasks.spawn(async move {
            let mut every = tokio::time::interval(queue.inner.config.heartbeat_interval);
            every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            while stop.run_until_cancelled(every.tick()).await.is_some() {
                if let Err(error) = queue.beat_and_take_over(Instant::now).await {
                    // Meaning: the storage did not answer; queued mail is late.
                    // Remedy: see the lines on storage.
                    tracing::warn!(%error, "queue heartbeat or takeover of claims failed");
                }
            }
            if let Err(error) = queue.release_claims().await {
                // Meaning: the storage did not answer; queued mail is late.
                // Remedy: see the lines on storage.
                tracing::warn!(%error, "releasing queue claims failed, they are taken over when the heartbeat expires");
            }
        });
    }

    /// Updates this node's heartbeat, and takes over the claims of incarnations that have stopped. Returns
    /// the number of entries released that way. `clock` must be monotonic.
    pub async fn beat_and_take_over(&self, clock: impl Fn() -> Instant) -> Result<usize> {
        self.inner.lag.lock().measure(self.now());
        let interval = self.inner.config.heartbeat_interval;
        let last = *self.inner.last_beat.lock();
        if last.is_none_or(|(at, is_carried)| !is_carried || at.elapsed() >= interval) {
            let beat = self.inner.db.run(async |tx| {
                Renewal::write(self, tx);
                Ok(())
            });
            let begun = clock();
            let outcome = beat.await;
            if outcome.is_err() || clock() - begun > 2 * interval {
                // The store was unavailable, perhaps for the other nodes too, so the duration of the outage must
                // not count towards their takeover timeout.
                self.inner.sightings.lock().clear();
            }
            outcome?;
            self.note_beat(false);
        }
        let mut freed = 0;
        for (incarnation, seen) in self.expired(clock, self.inner.config.takeover_timeout).await? {
            freed += self.take_over(incarnation, seen).await?;
        }
        self.store_settings().await?;
        Ok(freed)
    }

    /// Notes a committed heartbeat. A long gap before it was an outage, which does not count against other nodes.
    fn note_beat(&self, is_carried: bool) {
        let last = self.inner.last_beat.lock().replace((Instant::now(), is_carried));
        if last.is_some_and(|(at, _)| at.elapsed() > 2 * self.inner.config.heartbeat_interval) {
            self.inner.sightings.lock().clear();
        }
    }

    /// Releases the claims of all other incarnations at once. Only for a queue that a single node uses.
    pub(super) async fn take_over_all(&self) -> Result<usize> {
        let mut freed = 0;
        for (incarnation, seen) in self.expired(Instant::now, Duration::ZERO).await? {
            freed += self.take_over(incarnation, seen).await?;
        }
        Ok(freed)
    }

    /// Releases all claims of this incarnation and deletes its heartbeat. Call this at the end of a
    /// shutdown, after the workers have stopped.
    pub async fn release_claims(&self) -> Result<()> {
        let own = self.inner.incarnation;
        let key = HEARTBEATS.key(own);
        let seen = self.inner.db.begin().get_snapshot(&key).await?;
        self.take_over(own, seen).await?;
        // A renewal of the lease that was on its way may have changed the heartbeat meanwhile.
        let late = self.inner.db.begin().get_snapshot(&key).await?;
        if late.is_some() {
            self.take_over(own, late).await?;
        }
        Ok(())
    }

    /// Fails if all running processes write a data format that this release cannot read. Call this before the first
    /// heartbeat, which would lower their common format.
    pub(super) async fn check_running_format(&self) -> Result<()> {
        let running = self.inner.db.run(async |tx| heartbeats(tx).await).await?;
        let common = running.values().flatten().map(|value| heartbeat::data_format(value)).min();
        release::check_readable("the database", common.unwrap_or_default(), None)
    }

    /// Returns whether a node of a release before 2.0 runs, or was killed moments ago.
    pub async fn runs_earlier_release(&self) -> Result<bool> {
        let running = self.inner.db.run(async |tx| heartbeats(tx).await).await?;
        Ok(running.values().flatten().any(|value| heartbeat::is_of_earlier_release(value)))
    }

    /// Stores the status of this process. If that fails, or if another node takes this process for stopped and deletes
    /// the status, the next heartbeat stores it again.
    pub async fn publish_settings(&self, status: &NodeSettings) -> Result<()> {
        *self.inner.settings.lock() = Some(NodeSettingsRecord::new(status));
        self.store_settings().await
    }

    /// Returns what the running processes report about their settings, including this one.
    pub async fn running_nodes(&self) -> Result<RunningNodes> {
        self.inner.db.run(async |tx| node_settings::running(tx).await).await
    }

    async fn store_settings(&self) -> Result<()> {
        let inner = &*self.inner;
        if inner.settings.lock().is_none() {
            return Ok(());
        }
        inner.db.run(async |tx| node_settings::store(tx, inner.incarnation, &inner.settings).await).await
    }

    /// Reads all heartbeats, and records the data formats that they state.
    pub(super) async fn read_heartbeats(&self) -> Result<HashMap<Incarnation, Option<Bytes>>> {
        let heartbeats = heartbeats(&mut self.inner.db.begin()).await?;
        let formats = heartbeats.values().flatten().map(|value| heartbeat::data_format(value));
        self.inner.db.formats().set_running(formats);
        let is_mixed = heartbeats.values().flatten().any(|value| heartbeat::is_of_earlier_release(value));
        self.inner.has_earlier_release.store(is_mixed, Ordering::Relaxed);
        Ok(heartbeats)
    }

    /// Returns the other incarnations whose heartbeat has been unchanged, or missing, for at least `after`.
    /// Takes note of the lags that the running ones state.
    async fn expired(
        &self,
        clock: impl Fn() -> Instant,
        after: Duration,
    ) -> Result<Vec<(Incarnation, Option<Bytes>)>> {
        let begun = clock();
        let heartbeats = self.read_heartbeats().await?;
        let now = clock();
        let mut sightings = self.inner.sightings.lock();
        sightings.retain(|incarnation, _| heartbeats.contains_key(incarnation));
        let mut stopped = Vec::new();
        let mut lags = Vec::new();
        let mut has_seen_others = false;
        for (incarnation, value) in heartbeats {
            if incarnation == self.inner.incarnation {
                continue;
            }
            let seen = sightings.entry(incarnation).or_insert_with(|| LastSeen::new(value.clone(), now));
            let has_changed = seen.update(value.clone(), now);
            has_seen_others |= has_changed;
            if !has_changed && seen.unchanged_for(begun) >= after {
                stopped.push((incarnation, value));
            } else if seen.unchanged_for(begun) < self.inner.config.heartbeat_interval * 3 / 2 {
                lags.push(value.as_deref().and_then(heartbeat::clock_lag));
            }
        }
        let mut history = self.inner.lag.lock();
        history.has_seen_others |= has_seen_others;
        history.compare(&lags, !self.inner.config.single_node);
        Ok(stopped)
    }

    /// Releases the incarnation's claims as long as its heartbeat still equals `seen`, then deletes the
    /// heartbeat.
    async fn take_over(&self, incarnation: Incarnation, seen: Option<Bytes>) -> Result<usize> {
        let mut freed = 0;
        let mut last: Option<Bytes> = None;
        loop {
            let from = CLAIMS.of(incarnation).range().after(last.as_deref());
            let run =
                self.inner.db.run(async |tx| self.free_batch(tx, incarnation, seen.as_ref(), &from).await);
            let batch = run.await?;
            freed += batch.freed;
            last = batch.last;
            if last.is_none() {
                break;
            }
        }
        if freed > 0 {
            tracing::info!(freed, "released queue entries that a stopped node had claimed");
        }
        Ok(freed)
    }

    /// Releases one batch of the incarnation's claims in the key range `left`. If no claims remain, deletes
    /// the incarnation's heartbeat. Does nothing if the heartbeat has changed.
    async fn free_batch(
        &self,
        tx: &mut Transaction,
        incarnation: Incarnation,
        seen: Option<&Bytes>,
        left: &KeyRange,
    ) -> Result<FreedBatch> {
        let heartbeat = HEARTBEATS.key(incarnation);
        if tx.get(&heartbeat).await?.as_ref() != seen {
            return Ok(FreedBatch::default());
        }
        let options = RangeOptions { limit: Some(QUEUE_CLAIMED_BATCH), ..RangeOptions::default() };
        let claims = tx.range(left.clone(), options).collect().await?;
        let mut freed = 0;
        for (key, _) in &claims {
            let (_, id) = CLAIMS.parse(key)?;
            match free(tx, incarnation, id, key, incarnation != self.inner.incarnation).await {
                // The entry cannot be read, so its claim stays. A node that can read the entry releases the
                // claim later.
                Err(error @ Error::Corrupt(_)) => self.inner.unreadable.add(id, &error),
                done => {
                    done?;
                    freed += 1;
                }
            }
        }
        if claims.is_empty() && seen.is_some() {
            tx.clear(heartbeat);
            NODE_SETTINGS.at(incarnation).clear(tx);
        }
        Ok(FreedBatch { freed, last: claims.last().map(|(key, _)| key.clone()) })
    }
}

/// Result of releasing some claims.
#[derive(Default)]
struct FreedBatch {
    /// Number of claims released.
    freed: usize,
    /// Key of the last claim in the batch; `None` if no claims are left.
    last: Option<Bytes>,
}

/// Reads all heartbeats. Incarnations with claims but without a heartbeat get `None`.
async fn heartbeats(tx: &mut Transaction) -> Result<HashMap<Incarnation, Option<Bytes>>> {
    let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
    let mut heartbeats = HashMap::new();
    for (key, value) in tx.range(HEARTBEATS.all(), options).collect().await? {
        heartbeats.insert(HEARTBEATS.parse(&key)?, Some(value));
    }
    let mut last = None;
    let first = RangeOptions { limit: Some(1), ..options };
    while let Some((key, _)) = tx.range(CLAIMS.after(last), first).next().await? {
        let (incarnation, _) = CLAIMS.parse(&key)?;
        heartbeats.entry(incarnation).or_insert(None);
        last = Some(incarnation);
    }
    Ok(heartbeats)
}

/// Releases one claim. `has_crashed` is false if the incarnation releases the claim itself, at shutdown.
async fn free(
    tx: &mut Transaction,
    incarnation: Incarnation,
    id: QueueId,
    key: &Bytes,
    has_crashed: bool,
) -> Result<()> {
    match entry::head(tx, id).await {
        Ok(before) if before.claim == Some(incarnation) => {
            let head = match has_crashed {
                true => EntryHeader { crashes: before.crashes.saturating_add(1), ..before.clone() },
                false if before.blamed_by == Some(incarnation) => before.without_blame(),
                false => before.clone(),
            };
            EntryHeader { claim: None, ..head }.replace(tx, id, Some(&before));
        }
        // The entry is gone or has been claimed again. If this key stayed, every takeover would find it
        // again.
        Ok(_) | Err(Error::NotFound(_)) => tx.clear(key.clone()),
        Err(error) => return Err(error),
    }
    Ok(())
}
