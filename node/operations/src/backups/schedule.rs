//! Makes backups and restore points when they are due, takes part in those of other nodes, scrubs them, and exports
//! the time of the last successful backup as a metric.

use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_storage_kv::Watch;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, Shards, Work, Worker, wait_for_watch};
use sterna_storage_transfer::backup::BackupState;
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::Instant;

use super::service::{BackupService, PointOutcome, is_interval_over};

/// How often each node checks whether a backup is due.
const BACKUP_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// How often a voter checks whether a frontend has asked for a backup.
const REQUEST_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often a node checks for legal holds and erasures that the backup target does not list yet.
const LISTING_INTERVAL: Duration = Duration::from_secs(5);
/// How often each node checks whether a scrub of the backups is due.
const SCRUB_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// How long a node takes no task of another node after one has failed. Otherwise a watch wakes it.
const TASK_RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// How often each node looks for outdated backups in places that get no new ones.
const FORMER_CHECK_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// How long a node waits after a failed backup before it makes another one.
const BACKUP_RETRY_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Registers the help texts of the backup metrics.
pub fn describe_metrics() {
    describe_gauge!(
        "sterna_backup_last_success_timestamp_seconds",
        "When the last good backup was made, since 1970 in seconds; 0 if there is none"
    );
    describe_gauge!("sterna_backup_failed", "1 if the last backup has failed");
    describe_gauge!("sterna_backup_points_stopped", "1 if this node could not make the last restore point");
    describe_gauge!(
        "sterna_restore_remaining_objects",
        "Objects that a restore has still to copy from the backup"
    );
    describe_gauge!("sterna_backup_enabled", "1 unless backups are turned off");
}

/// Publishes the metrics, and returns the workers that make and delete backups. A backup that
/// is in progress at shutdown is continued later.
pub fn workers(backups: BackupService) -> Vec<Worker> {
    gauge!("sterna_backup_enabled").set(f64::from(u8::from(backups.is_configured())));
    publish(&BackupState::default(), None);
    publish_points(false);
    let former = expiry_worker(backups.clone());
    if !backups.is_configured() {
        return vec![former];
    }
    let schedule = Schedule {
        backups: backups.clone(),
        failed: None,
        was_due: false,
        last_point: None,
        lacks_backup: false,
        extra_backup: None,
        awaits_point: false,
    };
    let tasks = backups.shares_work().then(|| tasks_worker(backups.clone()));
    let workers = [
        Worker::new("backup", BACKUP_CHECK_INTERVAL, Box::new(schedule))
            .on_duty(Duty::Backup)
            .on_failure(FailureLog::Debug("reading the state of backups failed, will be retried")),
        // A recovery or a promotion also assigns ids that the restore of an earlier backup must skip.
        Worker::calling(
            "backup_losses",
            BACKUP_CHECK_INTERVAL,
            (backups.clone(), 0_u64),
            |(backups, noted), _| {
                Box::pin(async move { backups.note_losses(noted).await.map(|()| Outcome::CAUGHT_UP) })
            },
        )
        .on_failure(FailureLog::Debug("cannot note a data loss in the backup target, will be retried")),
        listing_worker(backups.clone()),
        scrub_worker(backups.clone()),
        Worker::calling("backup_requests", REQUEST_CHECK_INTERVAL, backups, |backups, shards| {
            Box::pin(serve_request(backups, shards))
        })
        .on_duty(Duty::Backup)
        .waiting_first()
        .on_failure(FailureLog::Debug("serving a request for a backup failed")),
    ];
    workers.into_iter().chain(tasks).chain([former]).collect()
}

/// Returns the worker that deletes outdated backups in places that get no new ones.
fn expiry_worker(backups: BackupService) -> Worker {
    Worker::calling("backup_expiry", FORMER_CHECK_INTERVAL, backups, |backups, _| {
        Box::pin(async move { backups.expire_former().await.map(|()| Outcome::CAUGHT_UP) })
    })
    .in_background()
    .waiting_first()
    .on_failure(FailureLog::Debug("cannot delete former backups beside the bodies, will be retried"))
}

/// Returns the worker that takes part in the backups of other nodes.
fn tasks_worker(backups: BackupService) -> Worker {
    Worker::new("backup_tasks", TASK_RETRY_INTERVAL, Box::new(Tasks { backups, watch: None }))
        .on_duty(Duty::BackupCopies)
        .in_background()
        // Meaning: the node that makes or verifies the backup does this work itself, which takes longer.
        // Remedy: see `error`. All nodes need the same `[backup]`, and a folder must be mounted on all of them.
        .on_failure(FailureLog::WarnUnlessTemporary("cannot take part in the backup of another node"))
}

/// Returns the worker that looks for damage in the backups.
fn scrub_worker(backups: BackupService) -> Worker {
    Worker::calling("backup_scrub", SCRUB_CHECK_INTERVAL, (backups, None), |(backups, scrub), _| {
        Box::pin(
            async move { Ok(if backups.scrub(scrub).await? { Outcome::MORE } else { Outcome::CAUGHT_UP }) },
        )
    })
    .in_background()
    .waiting_first()
    // Meaning: damage in the backups is found late.
    // Remedy: see `error`, and run `sterna backup verify`.
    .on_failure(FailureLog::WarnUnlessTemporary("the scrub of backups failed, will be retried"))
}

/// Returns the worker that lists legal holds and erasures in the target.
fn listing_worker(backups: BackupService) -> Worker {
    Worker::calling("backup_listing", LISTING_INTERVAL, backups, |backups, shards| {
        Box::pin(async move {
            if shards.owned().contains(Shard::of_job("backup_listing")) {
                backups.list_changes().await?;
            }
            Ok(Outcome::CAUGHT_UP)
        })
    })
    .on_duty(Duty::Upkeep)
    .retrying_after(BACKUP_CHECK_INTERVAL)
    // Meaning: a restore would miss the latest legal holds and erasures.
    // Remedy: see `error`. All nodes need the same `[backup]`.
    .on_failure(FailureLog::Warn("cannot list holds and erasures in the backup target, will retry"))
}

/// Copies and verifies objects for other nodes.
struct Tasks {
    backups: BackupService,
    watch: Option<Watch>,
}

#[boxed]
impl Work for Tasks {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        self.watch = None;
        if shards.owned().is_empty() {
            return Ok(Outcome::CAUGHT_UP);
        }
        self.watch = self.backups.do_tasks(shards.owned()).await?;
        Ok(if self.watch.is_some() { Outcome::CAUGHT_UP } else { Outcome::MORE })
    }

    async fn woken(&mut self) {
        wait_for_watch(self.watch.take(), REQUEST_CHECK_INTERVAL).await;
    }
}

/// The node that makes the scheduled backups is the first to take a request.
async fn serve_request(backups: &BackupService, shards: &Shards) -> Result<Outcome> {
    let is_owner = shards.owned().contains(Shard::of_job("backup"));
    let delay = if is_owner { Duration::ZERO } else { 2 * REQUEST_CHECK_INTERVAL };
    backups.serve_request(delay).await?;
    Ok(Outcome::CAUGHT_UP)
}

/// One node makes the scheduled backups and the restore points. After a failed backup, it leaves them to the
/// others for a while.
struct Schedule {
    backups: BackupService,
    failed: Option<Instant>,
    was_due: bool,
    /// When the last attempt at a restore point has begun.
    last_point: Option<Instant>,
    /// Whether the last attempt at a restore point has found no backup that it can continue.
    lacks_backup: bool,
    /// When the last backup has ended that was made only to let restore points continue.
    extra_backup: Option<Instant>,
    /// Whether no restore point has followed that backup. Another one would then not help either.
    awaits_point: bool,
}

impl Schedule {
    /// Adds a restore point if one is due.
    async fn add_point(&mut self) {
        let Some(interval) = self.backups.point_interval() else { return };
        // The round that is nearest to the end of the interval makes the next one.
        if self.last_point.is_some_and(|at| at.elapsed() + BACKUP_CHECK_INTERVAL / 2 < interval) {
            return;
        }
        self.last_point = Some(Instant::now());
        match self.backups.add_point().await {
            Ok(PointOutcome::Made) => {
                (self.lacks_backup, self.awaits_point) = (false, false);
                publish_points(false);
            }
            Ok(PointOutcome::Busy) => {}
            Ok(PointOutcome::NeedsBackup) => {
                if !std::mem::replace(&mut self.lacks_backup, true) {
                    // Meaning: no backup can be continued, as after an upgrade.
                    // Remedy: nothing: a backup starts, at most every ten minutes. If
                    // `sterna_backup_points_stopped` stays 1, run `sterna backup run`.
                    tracing::warn!("restore points have stopped until a backup reads all metadata");
                }
                publish_points(true);
                self.make_extra_backup().await;
            }
            Err(Error::Overloaded(reason)) => tracing::debug!(%reason, "no restore point made by this node"),
            Err(error) => {
                // Meaning: as for `backup failed`.
                // Remedy: see `error`. The next [restore point](docs/operate/backup.md#restore-points)
                // includes the changes of this one.
                tracing::warn!(%error, "restore point failed");
                publish_points(true);
            }
        }
    }

    /// Makes a backup ahead of the schedule, if that can let restore points continue.
    async fn make_extra_backup(&mut self) {
        let may_repeat = !self.awaits_point && is_long_ago(self.extra_backup) && is_long_ago(self.failed);
        if !may_repeat {
            return;
        }
        self.failed = make(&self.backups, Duration::ZERO).await;
        self.extra_backup = Some(Instant::now());
        self.awaits_point = self.failed.is_none();
    }
}

#[boxed]
impl Work for Schedule {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        let backups = &self.backups;
        let state = backups.state().await?;
        let age = backups.age(&state).await?;
        publish(&state, age);
        if backups.uncopied().running().await?.is_some() {
            return Ok(Outcome::BEHIND);
        }
        let may_retry = is_long_ago(self.failed);
        shards.offer(may_retry && backups.interval().is_some() && backups.is_near_metadata());
        let due = backups.interval().filter(|interval| is_interval_over(age, *interval));
        // If no voter has begun the backup for a whole check interval, perhaps only frontends have `[backup]`.
        let stands_in = std::mem::replace(&mut self.was_due, due.is_some()) && !backups.is_near_metadata();
        let is_responsible = stands_in || shards.owned().contains(Shard::of_job("backup"));
        if !is_responsible {
            (self.lacks_backup, self.awaits_point) = (false, false);
            publish_points(false);
            return Ok(Outcome::CAUGHT_UP);
        }
        let Some(interval) = due else {
            self.add_point().await;
            return Ok(Outcome::CAUGHT_UP);
        };
        if !may_retry {
            return Ok(Outcome::BEHIND);
        }
        self.failed = make(backups, interval).await;
        Ok(Outcome::MORE)
    }
}

/// Makes a backup. If that fails, returns the time of the failure, so that the caller can delay the next
/// attempt.
async fn make(backups: &BackupService, interval: Duration) -> Option<Instant> {
    match backups.run(false, Some(interval), &|_| {}).await {
        Ok(made) => {
            Duty::Backup.count_done(made.is_some().into());
            None
        }
        Err(Error::Overloaded(reason)) => {
            tracing::debug!(%reason, "no backup made by this node");
            Some(Instant::now())
        }
        // `BackupService::run` logs a failed backup.
        Err(_) => Some(Instant::now()),
    }
}

/// Returns whether [`BACKUP_RETRY_INTERVAL`] has passed since an attempt, or there was none.
fn is_long_ago(attempt: Option<Instant>) -> bool {
    attempt.is_none_or(|at| at.elapsed() >= BACKUP_RETRY_INTERVAL)
}

fn publish_points(have_stopped: bool) {
    gauge!("sterna_backup_points_stopped").set(f64::from(u8::from(have_stopped)));
}

fn publish(state: &BackupState, age: Option<Duration>) {
    let last = state.date(age).map_or(0, |date| date.as_secs());
    gauge!("sterna_backup_last_success_timestamp_seconds").set(last as f64);
    gauge!("sterna_backup_failed").set(f64::from(u8::from(state.failure.is_some())));
}
