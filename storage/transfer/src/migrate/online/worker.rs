//! The task of each prepared node. One of them copies and switches. All of them end a switch that takes too long.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::commit_journal::move_entries_before;
use sterna_storage_kv::liveness::LastSeen;
use sterna_storage_kv::moving::{MoveRecord, MovingEngine, Phase};
use sterna_storage_kv::{Lease, clock_sync, in_background};
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::{Instant, sleep, timeout};

use super::control::reason;
use super::phases::{MOVE_HOLD, MOVE_LEASE, MOVE_PROBLEM, OnlineMove, read, replace};
use crate::migrate::live_copy::LiveCopy;

/// Interval at which a node reads the phase, and at which a held copy reads the journal.
const MOVE_CHECK_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 5 } else { 500 });
/// Longest time for which commits wait. It is shorter than the time after which heartbeats and leases expire.
const FREEZE_TIMEOUT: Duration = Duration::from_millis(if cfg!(test) { 500 } else { 7000 });
/// Pause after a failure, in which clients catch up.
const MOVE_RETRY_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 5 } else { 5000 });

#[boxed]
impl OnlineMove {
    /// Takes part in the move until it is complete. `heartbeat` is the key of this process's heartbeat, and `node`
    /// its number in a cluster. A node that is far from the databases should not copy.
    pub async fn run(&self, heartbeat: Bytes, node: Option<u64>, may_copy: bool) {
        tokio::select! {
            () = self.guard() => tracing::info!(to = %self.destination, "the metadata has moved"),
            () = self.work(heartbeat, node, may_copy) => {}
        }
    }

    /// Ends a switch at once, before a server that is not a node of a cluster writes for the first time.
    pub async fn settle_at_start(&self) -> Result<()> {
        if self.has_moved() {
            return Ok(());
        }
        self.settle().await.map(drop)
    }

    /// Returns when this node has switched. Settles a switch that another node has left unfinished. A starting
    /// node must run this beside its first commits: they wait for the switch, and no other node may be running.
    pub async fn guard(&self) {
        let mut is_reported = false;
        let mut seen = LastSeen::new((None, None), Instant::now());
        while !self.has_moved() {
            let check = async {
                let begun = Instant::now();
                let (mail, config) = tokio::try_join!(read(&self.mail), read(&self.config))?;
                seen.update((mail, config), Instant::now());
                let is_due = match mail.map(|record| record.phase) {
                    Some(Phase::Moved) => true,
                    Some(Phase::Frozen(_)) => seen.unchanged_for(begun) > FREEZE_TIMEOUT,
                    _ => mail != config && seen.unchanged_for(begun) > MOVE_CHECK_INTERVAL,
                };
                let is_frozen = mail.is_some_and(|record| matches!(record.phase, Phase::Frozen(_)));
                if is_frozen && !is_reported {
                    tracing::info!("writes wait for the switch of the metadata");
                }
                is_reported = is_frozen;
                if is_due { self.settle().await } else { Ok(None) }
            };
            if let Err(error) = check.await {
                tracing::debug!(%error, "cannot read the phase of the move, retrying");
            }
            sleep(MOVE_CHECK_INTERVAL).await;
        }
    }

    async fn work(&self, heartbeat: Bytes, node: Option<u64>, may_copy: bool) {
        while let Err(error) = self.register(&heartbeat, node).await {
            // Meaning: the move of the metadata waits.
            // Remedy: check the new database.
            tracing::warn!(%error, "the database of metadata.move_to does not answer, retrying");
            sleep(MOVE_RETRY_INTERVAL).await;
        }
        let mut lease = Lease::new(self.mail.source(), MOVE_LEASE.key(), node, false);
        loop {
            if may_copy && let Err(error) = self.copy_and_switch(&mut lease).await {
                // Meaning: the move of the metadata waits.
                // Remedy: nothing, unless it repeats.
                tracing::warn!(%error, "the move is interrupted, retrying");
                // The old database may be the one that has failed.
                let _ = self.set_problem(Some(reason(error))).await;
                sleep(MOVE_RETRY_INTERVAL).await;
            }
            sleep(MOVE_CHECK_INTERVAL).await;
        }
    }

    async fn set_problem(&self, text: Option<String>) -> Result<()> {
        let mut tx = self.mail.source().begin();
        match text {
            Some(text) => tx.set(MOVE_PROBLEM.key(), text),
            None => tx.clear(MOVE_PROBLEM.key()),
        }
        tx.commit().await.map(drop)
    }

    /// Works for as long as there is a move and this node has the lease.
    async fn copy_and_switch(&self, lease: &mut Lease) -> Result<()> {
        if !self.record().await?.is_some_and(MoveRecord::is_leaving) || !lease.acquire(Instant::now).await? {
            return Ok(());
        }
        let Some(record) = self.settle().await? else { return Ok(()) };
        // A node with another target would delete entries of the journal that the right one has not got.
        self.check_nodes(&mut self.mail.source().begin(), &[]).await?;
        self.claim_target(record).await?;
        let mut copies = [resume(&self.mail).await?, resume(&self.config).await?];
        self.set_problem(None).await?;
        tracing::info!(to = %self.destination, "this node copies the metadata");
        while self.record().await? == Some(record) && lease.acquire(Instant::now).await? {
            let begun = Instant::now();
            let is_current = in_background(step(&mut copies)).await? && begun.elapsed() < FREEZE_TIMEOUT / 4;
            self.trim_journals(&copies).await?;
            if !is_current {
                continue;
            }
            let mut tx = self.mail.source().begin();
            if !MOVE_HOLD.at().exists(&mut tx).await? {
                self.check_nodes(&mut tx, &[]).await?;
                let switched = timeout(FREEZE_TIMEOUT, self.switch(record, &mut copies)).await;
                self.settle().await?;
                return switched.map_err(|_| Error::Unavailable("the switch took too long".into()))?;
            }
            sleep(MOVE_CHECK_INTERVAL).await;
        }
        Ok(())
    }

    /// Deletes the entries that both copies have passed. An engine's own journal expires by itself.
    async fn trim_journals(&self, copies: &[LiveCopy; 2]) -> Result<()> {
        let mut passed = copies.each_ref().map(|copy| copy.progress.position.as_ref());
        if self.mail.source().same_engine(&self.config.source()) {
            passed = [passed[0].min(passed[1]), None];
        }
        for (engine, passed) in [&self.mail, &self.config].into_iter().zip(passed) {
            if let Some(passed) = passed {
                engine.source().clear_range_in_batches(move_entries_before(passed)).await?;
            }
        }
        Ok(())
    }

    /// Stops all commits, copies the last changes, and retires the old mail database.
    async fn switch(&self, record: MoveRecord, copies: &mut [LiveCopy; 2]) -> Result<()> {
        let begun = Instant::now();
        let frozen = Some(record.with(Phase::Frozen(rand::random())));
        if !replace(&self.mail, Some(record), frozen).await?
            || !replace(&self.config, Some(record), frozen).await?
        {
            return Ok(());
        }
        while !step(copies).await? {}
        self.carry_directory_clock().await?;
        if replace(&self.mail, frozen, Some(record.with(Phase::Moved))).await? {
            tracing::info!(frozen_ms = begun.elapsed().as_millis(), "the old database is retired");
        }
        Ok(())
    }

    /// A separate database for the directory has a clock of its own, which is not among its copied keys.
    async fn carry_directory_clock(&self) -> Result<()> {
        let Some(now) = clock_sync::read(&mut self.config.source().begin()).await? else { return Ok(()) };
        let mut tx = self.config.target().begin();
        if clock_sync::read(&mut tx).await? < Some(now) {
            clock_sync::write(&mut tx, now);
        }
        tx.commit().await.map(drop)
    }
}

async fn resume(engine: &MovingEngine) -> Result<LiveCopy> {
    LiveCopy::resume(engine.source(), engine.commit_journal().await?, engine.target(), engine.role()).await
}

async fn step([mail, config]: &mut [LiveCopy; 2]) -> Result<bool> {
    tokio::try_join!(mail.step(), config.step()).map(|(mail, config)| mail && config)
}
