//! Scrubs the bodies that a backup region holds. Their store has a record of damage of its own, which no operator
//! sees, so its findings become one finding of this node.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use sterna_node_config::Config;
use sterna_storage_bodies::{BodyStore, ObjectName, ScrubConfig};
use sterna_storage_kv::Database;
use sterna_storage_kv::shards::{Outcome, Shards, Work, Worker};
use sterna_storage_types::{Result, boxed};

use crate::local_stores::LocalStores;

/// Longest time between two scrubs. Mail is held for days at most, and there is little of it.
const HELD_SCRUB_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// Interval at which the store's findings are read.
const HELD_FINDINGS_INTERVAL: Duration = Duration::from_secs(5);

/// Returns the workers for the holding store that has `database`, and its `bodies` in `folder`.
pub fn held_mail_workers(
    config: &Config,
    stores: &LocalStores,
    database: &Database,
    bodies: &BodyStore,
    folder: PathBuf,
) -> Vec<Worker> {
    let scrub = &config.scrub;
    let mut workers = bodies.damage_workers();
    workers.push(bodies.scrub_worker(ScrubConfig {
        interval: scrub.metadata.then(|| scrub.interval().min(HELD_SCRUB_INTERVAL)),
        octets_per_second: scrub.octets_per_second,
        region: None,
    }));
    let held = HeldMail {
        stores: stores.clone(),
        database: database.clone(),
        bodies: bodies.clone(),
        folder,
        served_request: None,
    };
    workers.push(Worker::new("held_damage", HELD_FINDINGS_INTERVAL, Box::new(held)));
    workers
}

struct HeldMail {
    stores: LocalStores,
    database: Database,
    bodies: BodyStore,
    folder: PathBuf,
    /// The time of the last request that has started a scrub.
    served_request: Option<Instant>,
}

#[boxed]
impl Work for HeldMail {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let requested = self.database.files().and_then(|files| files.health().scrub_requested());
        if requested > self.served_request {
            self.bodies.start_scrub().await?;
            self.served_request = requested;
        }
        let record = self.bodies.damage_record();
        let mut findings = Vec::new();
        for finding in record.all().await? {
            let object = ObjectName::from_path(&finding.name.as_str().into());
            let has_mail = matches!(object, Some(ObjectName::Segment(_) | ObjectName::Body(_)));
            // Nothing else ends the finding of an object once its mail is repaired or deleted.
            if has_mail && self.bodies.touched_bodies(&finding).await?.1 == 0 {
                record.resolve(finding.place, &finding.name).await?;
            } else {
                findings.push(finding);
            }
        }
        let fault = findings.first().map(|first| {
            format!("held mail is damaged (findings: {}). {}: {}", findings.len(), first.name, first.what)
        });
        self.stores.note([(self.folder.clone(), fault)].into());
        Ok(Outcome::CAUGHT_UP)
    }
}
