//! Reads and writes the stored time. When the store clock is created, it is set to the wall clock time. It
//! never goes back, and never runs faster than the monotonic clocks of the processes that sync it. The store
//! clock stops while no process syncs it.
//!
//! Each process extrapolates the time: it takes its last reading of the store clock, and adds the time that
//! has since passed on its monotonic clock. A sync writes the extrapolated time if it is ahead of the stored
//! time. Because a sync replaces the stored time instead of adding to it, an interval that several processes
//! have measured counts only once. An interval that no process has measured does not count at all.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sterna_storage_types::{Error, Result, Timestamp, boxed};
use tokio::time::Instant;

use crate::clock::reading::{Clock, Inner, LastReading, LazyClock};
use crate::database::Database;
use crate::engine::Engine;
use crate::record::Record;
use crate::shards::{FailureLog, Outcome, Worker};
use crate::table::presets;
use crate::tables;
use crate::transaction::Transaction;

/// Interval at which each node syncs the store clock. If the last node stops, the store clock loses the time
/// since that node's last sync. Queued mail that arrived after that sync is then delayed by at most the lost
/// time.
pub(crate) const CLOCK_SYNC_INTERVAL: Duration = Duration::from_secs(5);
/// The store clock is written only if the stored time is at least this far behind. It is therefore written
/// once every few seconds, regardless of the number of nodes.
pub(crate) const CLOCK_WRITE_THRESHOLD: Duration = Duration::from_secs(3);

tables! {
    /// The time last written.
    pub(crate) CLOCK: ClockRecord {
        key: [b"t"],
        database: Each, stripe: Subspace, owner: Installation,
        migration: OnlyLive("it sets the clock of each database by itself"),
        ..presets::INTERNAL
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ClockRecord {
    pub(crate) at: Timestamp,
}

impl Record for ClockRecord {
    const VERSION: u8 = 1;
}

impl Clock {
    async fn open(engine: Arc<dyn Engine>) -> Result<Self> {
        Self::open_at(engine, Timestamp::now, Instant::now).await
    }

    /// Opens the store clock. If the store has none yet, initializes it from the wall clock. The wall clock
    /// is never read after that, since a wrong wall clock could make data expire early.
    pub(crate) async fn open_at(
        engine: Arc<dyn Engine>,
        wall: impl Fn() -> Timestamp + Sync,
        monotonic: impl Fn() -> Instant,
    ) -> Result<Self> {
        let database = Database::new(engine.clone());
        let found = database.run_idempotent(async |tx| {
            if let Some(at) = read(tx).await? {
                return Ok(at);
            }
            let at = wall();
            write(tx, at);
            Ok(at)
        });
        // `since` is taken after the read has finished, so the extrapolated time may lag behind the store
        // clock but is never ahead of it.
        let known = Mutex::new(LastReading { at: found.await?, since: monotonic() });
        let sync_lock = tokio::sync::Mutex::default();
        Ok(Self { inner: Arc::new(Inner { engine, known, sync_lock }) })
    }

    /// Like [`Self::now`], but first syncs with the store if the last reading is too old to extrapolate from.
    pub(crate) async fn current(&self, monotonic: impl Fn() -> Instant + Sync) -> Result<Timestamp> {
        let is_old = || self.inner.known.lock().is_old(monotonic());
        if is_old() {
            match self.inner.sync_lock.try_lock() {
                Ok(_turn) => self.sync_locked(&monotonic).await?,
                // Another task is syncing, so wait for its result. If each caller synced in turn, the callers
                // would time out one after the other while the store is unavailable.
                Err(_) => drop(self.inner.sync_lock.lock().await),
            }
            if is_old() {
                return Err(Error::Unavailable("store clock not synced".into()));
            }
        }
        Ok(self.inner.known.lock().time_at(monotonic()))
    }

    /// Syncs the clock: adopts the stored time, or updates the stored time if it is behind this process's
    /// extrapolated time.
    pub(crate) async fn sync(&self) -> Result<()> {
        let _turn = self.inner.sync_lock.lock().await;
        self.sync_locked(Instant::now).await
    }

    /// Reads the stored time, and updates it if it is behind. The caller holds `sync_lock`.
    pub(crate) async fn sync_locked(&self, monotonic: impl Fn() -> Instant + Sync) -> Result<()> {
        let known = *self.inner.known.lock();
        let database = Database::new(self.inner.engine.clone());
        let shown = database.run_idempotent(async |tx| {
            let own = known.time_at(monotonic());
            match read(tx).await? {
                Some(stored) if own < stored.plus(CLOCK_WRITE_THRESHOLD) => Ok(stored.max(own)),
                _ => {
                    write(tx, own);
                    Ok(own)
                }
            }
        });
        let at = shown.await?;
        let since = monotonic();
        *self.inner.known.lock() = LastReading { at: at.max(known.time_at(since)), since };
        Ok(())
    }
}

impl LazyClock {
    async fn clock(&self) -> Result<&Clock> {
        self.clock.get_or_try_init(|| Clock::open(self.engine.clone())).await
    }

    async fn now(&self) -> Result<Timestamp> {
        self.clock().await?.current(Instant::now).await
    }
}

#[boxed]
impl Transaction {
    /// Returns the time of the store clock, which is the clock used for the expiry of stored data. The call
    /// adds no read conflict to this transaction.
    pub async fn now(&self) -> Result<Timestamp> {
        self.clock.now().await
    }
}

#[boxed]
impl Database {
    /// Returns the time of the store clock. The call does not read from the store as long as the clock is
    /// synced regularly.
    pub async fn now(&self) -> Result<Timestamp> {
        self.unread_clock().now().await
    }

    /// Returns the store clock, for callers that need the time without waiting. The returned clock stays in
    /// sync only while [`Self::clock_worker`] runs.
    pub async fn clock(&self) -> Result<Clock> {
        self.unread_clock().clock().await.cloned()
    }

    /// Returns how far this node's local replica lags behind the store, by comparing their stored times.
    /// Returns `None` if there is no replica or the replica is empty. Even an up-to-date replica can show a
    /// lag of a few seconds, because the time is stored only every few seconds.
    pub async fn replica_lag(&self) -> Result<Option<Duration>> {
        let Some(replica) = self.local_replica() else { return Ok(None) };
        let Some(copied) = replica.get(&CLOCK.key()).await? else { return Ok(None) };
        let stored = self.run(async |tx| read(tx).await).await?;
        let copied = ClockRecord::decode(&copied)?.at;
        Ok(stored.map(|stored| stored.since(copied)))
    }

    /// Returns the worker that syncs the clock.
    pub fn clock_worker(&self) -> Worker {
        Worker::calling("store_clock", CLOCK_SYNC_INTERVAL, self.clone(), |database, _| {
            Box::pin(async move {
                database.clock().await?.sync().await?;
                Ok(Outcome::CAUGHT_UP)
            })
        })
        .waiting_first()
        .on_failure(FailureLog::Debug("store clock not synced, retrying"))
    }
}

/// Returns the stored time; `None` before the clock is created.
#[boxed]
pub async fn read(tx: &mut Transaction) -> Result<Option<Timestamp>> {
    Ok(CLOCK.at().get(tx).await?.map(|reading| reading.at))
}

/// Returns the time in a pair, if it is that of the store clock.
pub(crate) fn time_in(key: &[u8], value: &[u8]) -> Option<Timestamp> {
    CLOCK.has(key).then(|| ClockRecord::decode(value).ok())?.map(|record| record.at)
}

/// Stores a time. This is used when the clock is created, synced, or migrated from another store.
pub fn write(tx: &mut Transaction, at: Timestamp) {
    CLOCK.at().set(tx, &ClockRecord { at });
}
