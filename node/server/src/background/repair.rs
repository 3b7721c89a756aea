//! Repairs the objects that the record of damage lists, from the backups, the standbys and this node's cache.

use std::collections::HashMap;
use std::time::Duration;

use sterna_storage_bodies::{ObjectName, Repair, RepairSource};
use sterna_storage_kv::damage_record::{DamageRecord, Place};
use sterna_storage_kv::shards::{Duty, Outcome, Shard, Shards, WorkSharing, Worker};
use sterna_storage_raft::NodeId;
use sterna_storage_types::{Backoff, Result, Timestamp};
use tokio::time::Instant;

use crate::context::NodeContext;

/// Pause between two reads of the record.
const REPAIR_INTERVAL: Duration = Duration::from_secs(15);
/// Pauses after the failed attempts at one object. Each attempt reads the object and all its copies.
const BACKOFF: Backoff = Backoff::new(REPAIR_INTERVAL, Duration::from_secs(24 * 60 * 60));
/// How long other nodes leave an object to the owner of its shard. Each may have a cache or a backup that the owner
/// lacks.
const OWNER_LEAD: Duration = Duration::from_secs(60);
/// Pause between the attempts of those other nodes, and between all attempts at an accepted loss.
const RARE_INTERVAL: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// This node's attempts at an object.
#[derive(Clone, Copy)]
struct Attempts {
    count: u32,
    /// When the last one has ended, or when the finding was first read.
    since: Instant,
}

struct Repairer {
    context: NodeContext,
    shards: Shards,
    /// Has an entry for each finding, by its object and time, so the record's limit bounds it.
    attempts: HashMap<(ObjectName, Timestamp), Attempts>,
}

/// Returns the worker.
pub(crate) fn worker(context: &NodeContext, sharing: &WorkSharing) -> Worker {
    let shards = sharing.shards(Duty::GarbageCollection);
    let repairer = Repairer { context: context.clone(), shards, attempts: HashMap::new() };
    Worker::calling("repair", REPAIR_INTERVAL, repairer, |repairer, _| Box::pin(repairer.round()))
        .in_background()
        .waiting_first()
}

impl Repairer {
    async fn round(&mut self) -> Result<Outcome> {
        let record = DamageRecord::new(self.context.stores.mail_db.clone());
        let findings = record.list(Some(Place::Bodies), None, usize::MAX).await?;
        let mut former = std::mem::take(&mut self.attempts);
        let mut due = Vec::new();
        for finding in findings {
            let Some(name) = ObjectName::from_path(&finding.name.as_str().into()) else { continue };
            if matches!(name, ObjectName::DomainKey(_)) {
                continue;
            }
            let key = (name, finding.found);
            let attempts = former.remove(&key).unwrap_or(Attempts { count: 0, since: Instant::now() });
            let is_eager = !finding.is_accepted && self.shards.owned().contains(Shard::of_id(&name.key()));
            if attempts.since.elapsed() >= attempts.pause(is_eager) {
                due.push((key, attempts.count));
            }
            self.attempts.insert(key, attempts);
        }
        let Some(&(_, count)) = due.first() else { return Ok(Outcome::CAUGHT_UP) };
        // An object whose lookup always fails would otherwise keep its source from the same later objects each time.
        let first = count as usize % due.len();
        due.rotate_left(first);
        let sources = self.sources().await?;
        for (key @ (name, _), count) in due {
            if is_sound_after(name, self.context.stores.bodies.repair(name, &sources).await) {
                record.resolve(Place::Bodies, name.path().as_ref()).await?;
            }
            self.attempts.insert(key, Attempts { count: count.saturating_add(1), since: Instant::now() });
        }
        Ok(Outcome::CAUGHT_UP)
    }

    /// Returns the backup target, which is usually nearer, and then the standbys.
    async fn sources(&self) -> Result<Vec<RepairSource>> {
        let NodeContext { backups, cluster, stores, .. } = &self.context;
        let mut sources = Vec::new();
        if let Some(backups) = backups.as_ref().filter(|backups| backups.is_configured()) {
            match backups.objects().await {
                Ok(objects) => sources.push(RepairSource::new("backup".to_owned(), objects)),
                // Meaning: damaged objects are not repaired from the backups for now.
                // Remedy: see `error`.
                Err(error) => tracing::warn!(%error, "cannot open the backups for a repair"),
            }
        }
        if let Some(cluster) = cluster {
            for node in stores.bodies.standby_nodes().await? {
                let objects = cluster.standby_objects(NodeId(node));
                sources.push(RepairSource::new(format!("standby {node}"), objects));
            }
        }
        Ok(sources)
    }
}

impl Attempts {
    fn pause(self, is_eager: bool) -> Duration {
        match (self.count, is_eager) {
            (0, true) => Duration::ZERO,
            (0, false) => OWNER_LEAD,
            (count, true) => BACKOFF.after(count - 1).longest_delay(),
            (_, false) => RARE_INTERVAL,
        }
    }
}

/// Logs the result of a repair. Returns whether the finding has ended.
fn is_sound_after(name: ObjectName, repair: Result<Repair>) -> bool {
    let object = name.path();
    match &repair {
        Ok(Repair::Unneeded | Repair::TooEarly) => {}
        Ok(Repair::Replaced(source)) => {
            // Meaning: the object was damaged or missing, and a copy has replaced it.
            // Remedy: check the disk or the service of the bodies.
            tracing::warn!(%object, source, "damaged object repaired");
        }
        Ok(Repair::Moved) => {
            // Meaning: the object was damaged or missing, and all its messages can be read again.
            // Remedy: check the disk or the service of the bodies.
            tracing::warn!(%object, "bodies of a damaged object moved to a new one");
        }
        Ok(Repair::Lost(bodies)) => {
            // Meaning: this node has found no intact copy of some messages. It tries again later.
            // Remedy: run `sterna damage list`; see [damage](docs/operate/damage.md).
            tracing::error!(%object, bodies, "no intact copy of a damaged object");
        }
        Err(error) => {
            // Meaning: the repair is repeated later.
            // Remedy: see `error`.
            tracing::warn!(%object, %error, "cannot repair a damaged object");
        }
    }
    matches!(repair, Ok(Repair::Unneeded | Repair::Replaced(_) | Repair::Moved))
}
