//! Metrics of a backup region: the mail that it holds, and whether the primary region is available.

use std::sync::Arc;
use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_gateway_delivery::backup_mx::BackupMx;
use sterna_node_cluster::ClusterNode;
use sterna_storage_directory::Directory;
use sterna_storage_kv::shards::{FailureLog, Outcome, Worker};
use sterna_storage_types::Result;
use tokio::time::Instant;

/// Age of held mail at which a backup region logs a warning. This is longer than a restart of the primary
/// region takes.
const HELD_ALARM_AGE: Duration = Duration::from_secs(60 * 60);
/// Interval at which a backup region counts the mail that it holds.
const HELD_COUNT_INTERVAL: Duration = Duration::from_secs(15);

/// Describes the metrics of this module. Also creates the metrics that alert rules use. Outside a backup
/// region the values stay at zero.
pub(super) fn describe() {
    describe_gauge!("sterna_primary_available", "1 if the primary region answers this backup region");
    describe_gauge!(
        "sterna_held_messages",
        "Messages that this backup region holds until the primary one and the standbys have them"
    );
    describe_gauge!("sterna_held_copies", "Copies of messages that other nodes of this backup region hold");
    describe_gauge!("sterna_kept_messages", "Messages that were handed over, and are kept for the standbys");
    describe_gauge!(
        "sterna_leader_silence_seconds",
        "How long this node of a backup region has received nothing from the leader of a Raft group"
    );
    describe_gauge!("sterna_held_refused_messages", "Held messages that the primary region refuses");
    describe_gauge!("sterna_held_oldest_age_seconds", "Age of the oldest held message");
    describe_gauge!("sterna_directory_age_seconds", "How long ago the replica of the directory was current");
    describe_gauge!(
        "sterna_standby_copy_age_seconds",
        "How long ago this standby's copy of all metadata was complete"
    );
    describe_gauge!(
        "sterna_standby_bodies_age_seconds",
        "How long ago this standby's copy of all message bodies was complete"
    );
    describe_gauge!(
        "sterna_standby_lost_objects",
        "Objects that this standby cannot copy because they are missing or damaged in the primary region"
    );
    describe_gauge!(
        "sterna_failover_blocked",
        "1 if this standby has a witness, but would not take over by itself"
    );
    for name in [
        "sterna_failover_blocked",
        "sterna_held_messages",
        "sterna_held_copies",
        "sterna_kept_messages",
        "sterna_leader_silence_seconds",
        "sterna_held_refused_messages",
        "sterna_held_oldest_age_seconds",
        "sterna_standby_copy_age_seconds",
        "sterna_standby_bodies_age_seconds",
        "sterna_standby_lost_objects",
    ] {
        gauge!(name).set(0);
    }
}

/// Returns the worker that updates the metrics. It logs a daily warning if mail has been held for a long time.
pub fn watch(mx: BackupMx, directory: Directory, cluster: Arc<ClusterNode>) -> Worker {
    let region = MeasuredRegion { mx, directory, cluster, began: Instant::now(), warned: None };
    Worker::calling("held_metrics", HELD_COUNT_INTERVAL, region, |region, _| Box::pin(region.measure()))
        .on_failure(FailureLog::Debug("cannot count the held mail, retrying"))
}

struct MeasuredRegion {
    mx: BackupMx,
    directory: Directory,
    cluster: Arc<ClusterNode>,
    began: Instant,
    warned: Option<Instant>,
}

impl MeasuredRegion {
    async fn measure(&mut self) -> Result<Outcome> {
        let Self { mx, directory, cluster, began, warned } = self;
        let is_available = mx.primary().is_available();
        gauge!("sterna_primary_available").set(f64::from(u8::from(is_available)));
        gauge!("sterna_directory_age_seconds").set(directory.age().min(began.elapsed()).as_secs_f64());
        gauge!("sterna_leader_silence_seconds").set(cluster.leader_silence().as_secs_f64());
        if let Ok(kept) = mx.store().count_kept().await {
            gauge!("sterna_kept_messages").set(kept as f64);
        }
        if let Ok(copies) = mx.store().count_copies().await {
            gauge!("sterna_held_copies").set(copies as f64);
        }
        if let Some(standby) = cluster.standby() {
            let is_blocked =
                cluster.region_status().failover.is_some_and(|failover| failover.obstacle.is_some());
            gauge!("sterna_failover_blocked").set(f64::from(u8::from(is_blocked)));
            let age = standby.copy_age().unwrap_or_else(|| began.elapsed());
            gauge!("sterna_standby_copy_age_seconds").set(age.as_secs_f64());
            if let Some(copy) = standby.bodies() {
                let age = copy.status().age.unwrap_or_else(|| began.elapsed());
                gauge!("sterna_standby_bodies_age_seconds").set(age.as_secs_f64());
                gauge!("sterna_standby_lost_objects").set(copy.status().lost_objects as f64);
            }
        }
        let held = mx.store().counts().await?;
        gauge!("sterna_held_messages").set(held.messages as f64);
        gauge!("sterna_held_refused_messages").set(held.refused as f64);
        // No other node reports the age of a lost node's messages.
        let oldest = held.oldest.max(mx.orphans().oldest);
        gauge!("sterna_held_oldest_age_seconds").set(oldest.as_secs_f64());
        let is_due = warned.is_none_or(|at| at.elapsed() >= Duration::from_secs(24 * 60 * 60));
        if held.oldest >= HELD_ALARM_AGE && is_due {
            *warned = Some(Instant::now());
            let messages = held.messages;
            let hours = held.oldest.as_secs() / 3600;
            // Meaning: a backup node keeps the mail because it cannot hand the mail over.
            // Remedy: restore the primary region. `primary region available` is logged when the outage is
            // over.
            tracing::warn!(messages, hours, "mail is held for the primary region");
        }
        Ok(Outcome::CAUGHT_UP)
    }
}
