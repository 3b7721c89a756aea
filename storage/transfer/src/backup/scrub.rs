//! The scrub of backups: a verification that runs in the background at regular intervals, continues after a restart
//! or on another node, and repairs what it finds.

use std::time::Duration;

use sterna_storage_bodies::objects::{ObjectClient, TransferRate};
use sterna_storage_kv::damage_record::{DamageRecord, ScrubKind};
use sterna_storage_kv::lease::{Lease, RENEW_INTERVAL};
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::Instant;

use super::plan::Item;
use super::recorded_copier::{BACKUP_TARGET, RecordedCopier};
use super::run::BackupSource;
use super::state::{BACKUP_SCRUB, BACKUP_SCRUB_LEASE, BackupState, ScrubState};
use super::target::BackupTarget;
use super::verify::Verifier;
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// Longest time before the first scrub.
const FIRST_SCRUB_DELAY: Duration = Duration::from_secs(24 * 60 * 60);
/// A step reads for about this many seconds. Then it saves its position.
const STEP_SECONDS: u64 = 4;
/// After a step has failed this often in a row, an object that gives read errors counts as damaged.
const STEP_ATTEMPTS: u32 = 3;

/// How often, how fast and on which node a scrub runs.
#[derive(Debug, Clone, Copy)]
pub struct BackupScrubConfig {
    /// Time from the end of a scrub to the start of the next one, by the store clock.
    pub interval: Duration,
    /// Limit on the rate of reading.
    pub octets_per_second: u64,
    /// See [`Lease::new`].
    pub node_id: Option<u64>,
    /// See [`Lease::new`].
    pub single_node: bool,
}

/// This node's part in the scrub of backups.
pub struct BackupScrub {
    source: BackupSource,
    target: BackupTarget,
    config: BackupScrubConfig,
    verifier: Verifier,
    lease: Lease,
    failures: u32,
    /// What the last step has found damaged, until [`Self::repair`] has tried it.
    damaged: Vec<Item>,
}

#[boxed]
impl BackupScrub {
    /// Creates the scrub, without a request.
    pub fn new(source: BackupSource, target: BackupTarget, config: BackupScrubConfig) -> Self {
        let verifier = Verifier::new(&source, &target, Some(config.octets_per_second));
        let db = source.databases.mail.clone();
        let lease = Lease::new(db, BACKUP_SCRUB_LEASE.key(), config.node_id, config.single_node);
        Self { source, target, config, verifier, lease, failures: 0, damaged: Vec::new() }
    }

    /// Checks some objects, if a scrub is due and no other node runs it. Returns whether more objects are left.
    pub async fn step(&mut self) -> Result<bool> {
        let db = self.source.databases.mail.clone();
        if BackupState::load(&db).await?.last.is_none() {
            return Ok(false);
        }
        let ScrubState { position: Some(position), has_gaps, .. } = self.due_state().await? else {
            return Ok(false);
        };
        // The backups of another installation, or an unmounted folder, would seem damaged.
        let is_own = self.target.with_brief_retries().belongs_to(&db).await?;
        if !is_own || !self.lease.acquire(Instant::now).await? {
            self.verifier.seek(None);
            return Ok(false);
        }
        if position.is_empty() {
            db.run_idempotent(async |tx| DamageRecord::begin_scrub(tx, ScrubKind::Backups).await).await?;
        }
        self.verifier.seek(Some(&position[..]));
        self.verifier.accepts_read_errors = self.failures >= STEP_ATTEMPTS;
        let step = {
            let mut work =
                Box::pin(self.verifier.step(self.config.octets_per_second.saturating_mul(STEP_SECONDS)));
            loop {
                match tokio::time::timeout(RENEW_INTERVAL, &mut work).await {
                    Ok(step) => break step,
                    Err(_) if self.lease.acquire(Instant::now).await? => {}
                    Err(_) => return Ok(false),
                }
            }
        };
        self.failures = if step.is_ok() { 0 } else { self.failures.saturating_add(1) };
        let step = step?;
        let damaged = step.checked.into_iter().filter(|it| it.problem.is_some() || it.lacks_spare);
        self.damaged = damaged.map(|it| it.item).collect();
        let has_gaps = has_gaps || step.has_gaps;
        let position = (!step.is_last).then(|| self.verifier.position().to_vec());
        let save = db.run(async |tx| {
            if position.is_none() && !has_gaps {
                DamageRecord::complete_scrub(tx, ScrubKind::Backups).await?;
            }
            let state = ScrubState { saved: tx.now().await?, position: position.clone(), has_gaps };
            BACKUP_SCRUB.at().set(tx, &state);
            Ok(())
        });
        save.await?;
        if step.is_last && has_gaps {
            // Meaning: a list of objects and its spare gave read errors, so the scrub does not count as complete.
            // Remedy: run `sterna damage list`, and `sterna backup verify` once the list can be read.
            tracing::warn!("the scrub of backups has left out objects");
        }
        if step.is_last {
            self.lease.release().await?;
        }
        Ok(!step.is_last)
    }

    /// Returns the stored state, or the first state of a new scrub if one is due.
    async fn due_state(&self) -> Result<ScrubState> {
        let db = &self.source.databases.mail;
        let state = db.run_idempotent(async |tx| {
            if let Some(state) = BACKUP_SCRUB.at().get(tx).await? {
                return Ok(state);
            }
            let state = ScrubState { saved: tx.now().await?, position: None, has_gaps: false };
            BACKUP_SCRUB.at().set(tx, &state);
            Ok(state)
        });
        let state = state.await?;
        let completed = DamageRecord::new(db.clone()).last_scrub(ScrubKind::Backups).await?;
        let due = match completed.map(|last| last.ended).max(state.has_gaps.then_some(state.saved)) {
            Some(ended) => ended.plus(self.config.interval),
            None => state.saved.plus(self.config.interval.min(FIRST_SCRUB_DELAY)),
        };
        if state.position.is_none() && db.now().await? >= due {
            return Ok(ScrubState { position: Some(Vec::new()), has_gaps: false, ..state });
        }
        Ok(state)
    }

    /// Returns whether [`Self::repair`] should run before the next step.
    pub fn has_damage(&self) -> bool {
        !self.damaged.is_empty()
    }

    /// Repairs what the last step has found, from the originals and the spares. Tries each object once. Needs the
    /// [`super::BackupLease`].
    pub async fn repair(&mut self, octets_per_second: Option<u64>) -> Result<()> {
        let BackupSource { databases, bodies } = &self.source;
        let damaged = std::mem::take(&mut self.damaged);
        if !self.target.belongs_to(&databases.mail).await? {
            return Err(Error::Unavailable(format!("{} lacks its marker", self.target.name()).into()));
        }
        for Item { path, listed, .. } in damaged {
            // The faults of one object must not open the circuit breaker for the next, or for backups.
            let target = self.target.with_brief_retries();
            let source = ObjectClient::new(bodies.bucket().clone(), MIGRATION_TIMEOUT, None);
            let rate = TransferRate::new(octets_per_second);
            let db = databases.mail.clone();
            let copier = RecordedCopier::new(source, target.objects.clone(), rate, db, BACKUP_TARGET);
            let repair = async {
                let Some((name, entry)) = listed else {
                    target.repair_copies(&path).await?;
                    return target.check_metadata(&path).await.map(|_| true);
                };
                copier.abort_uploads().await?;
                Ok(copier.repair(name, Some(entry), bodies).await?.is_some())
            };
            match Box::pin(repair).await {
                Ok(true) => {
                    tracing::info!(object = %path, "backup object repaired");
                    self.verifier.findings.resolve(&path).await;
                }
                Ok(false) => {}
                // Meaning: the scrub has found a damaged object in the backups, and cannot replace it.
                // Remedy: see `error`, and [repair](docs/operate/backup.md#repair-a-damaged-backup).
                Err(error) => tracing::warn!(object = %path, %error, "cannot repair a backup object"),
            }
        }
        Ok(())
    }
}
