//! Makes backups when they are due, and exports the time of the last successful backup as a metric.

use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_storage_kv::shards::{Duty, Shard, Shards};
use sterna_storage_transfer::backup::BackupState;
use sterna_storage_types::Error;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::service::{BackupService, is_interval_over};

/// How often each node checks whether a backup is due.
const BACKUP_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// How often a voter checks whether a frontend has asked for a backup.
const REQUEST_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node waits after a failed backup before it makes another one.
const BACKUP_RETRY_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Registers the help texts of the backup metrics.
pub fn describe_metrics() {
    describe_gauge!(
        "sterna_backup_last_success_timestamp_seconds",
        "When the last good backup was made, since 1970 in seconds; 0 if there is none"
    );
    describe_gauge!("sterna_backup_failed", "1 if the last backup has failed");
    describe_gauge!("sterna_backup_enabled", "1 if a place for backups is configured");
}

/// Starts the schedule on this node. A backup that is in progress when `stop` is cancelled is continued
/// later.
pub fn spawn(backups: BackupService, shards: Shards, tasks: &TaskTracker, stop: CancellationToken) {
    gauge!("sterna_backup_enabled").set(f64::from(u8::from(backups.is_configured())));
    publish(&BackupState::default());
    if !backups.is_configured() {
        return;
    }
    let work = async move { tokio::join!(run(&backups, &shards), serve_requests(&backups, &shards)) };
    tasks.spawn(async move { stop.run_until_cancelled(Box::pin(work)).await });
}

/// The node that makes the scheduled backups is the first to take a request.
async fn serve_requests(backups: &BackupService, shards: &Shards) {
    loop {
        tokio::time::sleep(REQUEST_CHECK_INTERVAL).await;
        let is_owner = shards.owned().contains(Shard::of_job("backup"));
        let delay = if is_owner { Duration::ZERO } else { 2 * REQUEST_CHECK_INTERVAL };
        if let Err(error) = backups.serve_request(delay).await {
            tracing::debug!(%error, "serving a request for a backup failed");
        }
    }
}

/// The same node makes all scheduled backups, because it knows what has changed since its last one. After a
/// failure, it leaves them to the others for a while.
async fn run(backups: &BackupService, shards: &Shards) {
    let mut failed: Option<Instant> = None;
    let mut was_due = false;
    loop {
        let owned = shards.owned();
        match backups.state().await {
            Ok(state) => {
                publish(&state);
                let may_retry = failed.is_none_or(|failed| failed.elapsed() >= BACKUP_RETRY_INTERVAL);
                shards.offer(may_retry && backups.interval().is_some() && backups.is_near_metadata());
                let due = backups.interval().filter(|interval| is_interval_over(&state, *interval));
                // If no voter has begun the backup for a whole check interval, perhaps only frontends have `[backup]`.
                let stands_in = std::mem::replace(&mut was_due, due.is_some()) && !backups.is_near_metadata();
                match due {
                    Some(interval) if stands_in || owned.contains(Shard::of_job("backup")) => {
                        if may_retry {
                            failed = make(backups, interval).await;
                            continue;
                        }
                    }
                    _ => shards.caught_up(Instant::now()),
                }
            }
            Err(error) => tracing::debug!(%error, "reading the state of backups failed, will be retried"),
        }
        let _ = tokio::time::timeout(BACKUP_CHECK_INTERVAL, shards.changed_from(owned)).await;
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

fn publish(state: &BackupState) {
    let last = state.last.map_or(0, |last| last.at.as_secs());
    gauge!("sterna_backup_last_success_timestamp_seconds").set(last as f64);
    gauge!("sterna_backup_failed").set(f64::from(u8::from(state.failure.is_some())));
}
