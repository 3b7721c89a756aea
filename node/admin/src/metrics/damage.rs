//! Metrics for the record of damage and the scrubs, which each node reads in the background.

use std::time::Duration;

use metrics::{describe_gauge, gauge};
use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::{DamageRecord, Finding, Place, ScrubKind};
use sterna_storage_kv::shards::{FailureLog, Outcome, Worker};
use sterna_storage_types::Result;

const READ_INTERVAL: Duration = Duration::from_secs(30);

/// Describes the metrics.
pub(super) fn describe() {
    describe_gauge!(
        "sterna_damage_findings",
        "Damaged or missing files and objects that are not repaired, by place and state: open or accepted"
    );
    describe_gauge!(
        "sterna_scrub_age_seconds",
        "Time since the last complete scrub of each kind, for the metadata and the replicas on this node; -1 if there was none"
    );
}

/// Returns the worker that reads the record. `node` is 0 for a single server.
pub fn watch(database: Database, node: u64) -> Worker {
    publish(&[]);
    Worker::calling("damage_metrics", READ_INTERVAL, (database, node), |(database, node), _| {
        Box::pin(measure(database, *node))
    })
    .on_failure(FailureLog::Debug("cannot read the record of damage, retrying"))
}

async fn measure(database: &Database, node: u64) -> Result<Outcome> {
    let record = DamageRecord::new(database.clone());
    publish(&record.all().await?);
    let now = database.now().await?;
    let replicas = (node != 0 && !database.is_external()).then_some(ScrubKind::Replicas(node));
    for kind in [ScrubKind::Bodies, ScrubKind::Backups, ScrubKind::Metadata(node)].into_iter().chain(replicas)
    {
        let age = record.last_scrub(kind).await?.map_or(-1.0, |last| now.since(last.ended).as_secs_f64());
        gauge!("sterna_scrub_age_seconds", "kind" => kind.name()).set(age);
    }
    Ok(Outcome::CAUGHT_UP)
}

fn publish(findings: &[Finding]) {
    for place in [Place::Bodies, Place::Backup, Place::Standby, Place::Node(0)].map(Place::kind) {
        for (state, is_accepted) in [("open", false), ("accepted", true)] {
            let counts =
                |finding: &&Finding| finding.place.kind() == place && finding.is_accepted == is_accepted;
            let count = findings.iter().filter(counts).count();
            gauge!("sterna_damage_findings", "place" => place, "state" => state).set(count as f64);
        }
    }
}
