//! The workers: one scrubs the local stores, one compares the replicas, and one reports and repairs what they know.
//! A fourth reports a late rewrite of those stores.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use sterna_node_config::Config;
use sterna_storage_kv::damage_record::DamageRecord;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_kv::{Database, late_rewrite};
use sterna_storage_raft::{Difference, Group};
use sterna_storage_types::{Backoff, Result, boxed};

use super::comparison::Comparison;
use super::findings::Findings;
use super::rebuild::Rebuild;
use super::scrub::Scrub;
use crate::copies::old_copies;
use crate::local_stores::LocalStores;
use crate::node::ClusterNode;
use crate::stores::Stores;

/// Interval at which the workers look at what the stores know. Without damage that takes no I/O.
const DAMAGE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause after a failed round.
const DAMAGE_RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Longest pause of a comparison while too few voters answer.
const COMPARISON_RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Returns the workers for the stores on this disk. A frontend has none.
pub fn workers(config: &Config, stores: &Stores, cluster: Option<&Arc<ClusterNode>>) -> Vec<Worker> {
    if config.cluster.frontend {
        return Vec::new();
    }
    let local = cluster.map(|cluster| cluster.local_stores().clone()).unwrap_or_default();
    local.add(&stores.mail_db);
    local.add(&stores.directory_db);
    let node = cluster.map_or(0, |cluster| cluster.identity().node.0);
    let scrub = Scrub::new(config, local.clone(), stores, node);
    let findings = Findings::new(DamageRecord::new(stores.mail_db.clone()), node, config.server.data.clone());
    let rebuild = cluster.cloned().map(Rebuild::new);
    let rewrites = rewrite_report(local.clone(), stores.mail_db.clone(), node);
    let repair = Repair { stores: local, findings, rebuild, obstacles: BTreeMap::new() };
    let worker = |name, work: Box<dyn Work>| {
        Worker::new(name, DAMAGE_CHECK_INTERVAL, work).retrying_after(DAMAGE_RETRY_PAUSE)
    };
    let mut workers = vec![
        worker("metadata_scrub", Box::new(scrub)),
        worker("metadata_repair", Box::new(repair)),
        rewrites,
    ];
    workers.extend(cluster.map(|cluster| {
        worker("replica_comparison", Box::new(Comparison::new(config, cluster.clone())))
            .with_backoff(Backoff::new(DAMAGE_CHECK_INTERVAL, COMPARISON_RETRY_PAUSE))
            .on_failure(FailureLog::Debug("cannot compare the replicas, retrying"))
    }));
    workers
}

fn rewrite_report(stores: LocalStores, database: Database, node: u64) -> Worker {
    Worker::calling("rewrite_report", late_rewrite::REPORT_INTERVAL, (stores, database, node), |state, _| {
        Box::pin(async move {
            let (stores, database, node) = &*state;
            let is_late = stores.open().iter().any(|store| store.health().is_rewrite_late());
            if is_late {
                // Meaning: files keep deleted metadata for longer than the deadlines of erasure allow.
                // Remedy: free as much space on the disk as the metadata takes, and see `sterna damage list`.
                tracing::warn!("the last rewrite of the metadata has not ended");
            }
            late_rewrite::report(database, *node, is_late).await.map(|()| Outcome::CAUGHT_UP)
        })
    })
    .waiting_first()
    .on_failure(FailureLog::Debug("cannot report the state of the rewrite, retrying"))
}

struct Repair {
    stores: LocalStores,
    findings: Findings,
    /// `None` on a single server.
    rebuild: Option<Rebuild>,
    /// Why each damaged group is not rebuilt, as it was last logged.
    obstacles: BTreeMap<String, String>,
}

impl Repair {
    /// Adds findings to `present`: for each difference from the voters, and for the folder of each damaged group.
    /// Returns a group that may be rebuilt now.
    async fn prepare(&mut self, present: &mut BTreeMap<PathBuf, String>) -> Option<Arc<Group>> {
        let rebuild = self.rebuild.as_mut()?;
        let mut ready = None;
        for group in rebuild.node.serving_groups() {
            let folder = group.health().folder().to_owned();
            let has_damaged_file = present.keys().any(|file| file.starts_with(&folder));
            let difference = group.difference();
            present.extend(difference.iter().map(|it| (folder.join(Difference::FILE), describe(it))));
            if !has_damaged_file && !difference.is_some_and(|it| it.is_outvoted) {
                rebuild.forget(&group);
                self.obstacles.remove(group.name());
                continue;
            }
            let Some(reason) = rebuild.prepare(&group).await else {
                present.insert(folder, "the replica is being rebuilt from the voters".to_owned());
                ready = Some(group);
                continue;
            };
            present.insert(folder, format!("the replica is damaged, and is not rebuilt now: {reason}"));
            if self.obstacles.insert(group.name().to_owned(), reason.clone()).as_ref() != Some(&reason) {
                // Meaning: the node keeps its files and its vote, and tries again when `reason` is over.
                // Remedy: if that lasts, see [damaged files](docs/operate/damage.md#while-the-server-runs).
                tracing::warn!(group = group.name(), reason, "damaged replica is not rebuilt now");
            }
        }
        ready
    }
}

/// Returns the text of the finding for a difference.
fn describe(difference: &Difference) -> String {
    let voters: Vec<_> = difference.voters.iter().map(|voter| format!("node {voter}")).collect();
    let others = if voters.is_empty() { "other voters".to_owned() } else { voters.join(", ") };
    match difference.is_outvoted {
        true => format!("the replica's content is wrong: it differs from that of {others}"),
        false => format!(
            "the replica's content differs from that of {others}, and no majority decides. Start or upgrade all \
             voters, then see docs/operate/damage.md#if-replicas-differ"
        ),
    }
}

#[boxed]
impl Work for Repair {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let node = self.rebuild.as_ref().map(|rebuild| rebuild.node.clone());
        if node.as_ref().is_some_and(|node| node.placement.is_restarting()) {
            return Ok(Outcome::ENDED);
        }
        let stores = self.stores.open();
        let mut present: BTreeMap<_, _> = stores.iter().flat_map(|store| store.damaged()).collect();
        let ready = self.prepare(&mut present).await;
        // These are no reason for a rebuild.
        let others = self.stores.others();
        present.extend(others.iter().filter_map(|(path, fault)| Some((path.clone(), fault.clone()?))));
        let mut removed = BTreeSet::new();
        let mut rebuilding = Vec::new();
        if let Some(node) = node {
            removed.extend(node.peers().current().removed.iter().copied());
            let groups = node.serving_groups().into_iter().filter(|group| old_copies::is_replaced(group));
            rebuilding.extend(groups.map(|group| group.health().folder().to_owned()));
        }
        let mut recorded = self.findings.load(&removed).await;
        if recorded.is_ok() {
            recorded = self.findings.update(&present, &stores, &others, &rebuilding).await;
        }
        // The record may itself be in the damaged part, so a rebuild does not depend on it.
        if let Some((rebuild, group)) = self.rebuild.as_mut().zip(ready) {
            rebuild.begin(&group).await?;
        }
        recorded.map(|()| Outcome::CAUGHT_UP)
    }
}
