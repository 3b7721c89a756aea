//! A node that has returned after a promotion merges its former state. It deletes that state once everything in it
//! is merged, or named in a report that the operator has confirmed. Differences in flags need none.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use sterna_node_config::Config;
use sterna_storage_kv::merge::{MergeReports, UnfinishedMerge, Unmerged};
use sterna_storage_kv::{durable_fs, read_replica};
use sterna_storage_raft::NodeId;
use sterna_storage_raft::ReplicaFolder;
use sterna_storage_types::{Address, Result, boxed};
use tokio::time::{Instant, sleep};

use crate::formation::returning::unmerged;
use crate::merge::region_merge::RegionMerge;
use crate::recovery::recovery_state;
use crate::stores::Stores;
use crate::{ClusterFolder, ClusterNode};

/// First and longest interval at which a returned node repeats an unfinished merge.
const MERGE_RETRY_INTERVALS: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(10 * 60)];
/// Interval at which it looks for a confirmation, or for a missing account, in between.
const MERGE_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Missing accounts that it looks for.
const AWAITED_ACCOUNTS: usize = 100;
/// Lines of a report that are stored in the database. All are in [`REPORT_FILE`].
const PUBLISHED_LINES: usize = 2000;
/// File in the folder of the former state.
const REPORT_FILE: &str = "unmerged.txt";

#[boxed]
impl ClusterNode {
    /// Returns the unfinished merges of the cluster's nodes, as far as this node's replica of the directory has
    /// them. A node without a replica knows of none.
    pub async fn unfinished_merges(&self) -> Vec<UnfinishedMerge> {
        let Some(replica) = self.config_database().local_replica() else { return Vec::new() };
        let merges = MergeReports::new(read_replica(replica)).list().await;
        self.without_removed_nodes(merges.unwrap_or_default())
    }

    /// Leaves out the merges of nodes that were removed together with their former state.
    pub fn without_removed_nodes(&self, mut merges: Vec<UnfinishedMerge>) -> Vec<UnfinishedMerge> {
        let members = self.peers().current();
        merges.retain(|merge| !members.removed.contains(&NodeId(merge.node)));
        merges
    }
}

/// A former state whose report waits for the operator.
struct Waiting {
    data: PathBuf,
    former_node: u64,
    report: String,
    missing: Vec<Address>,
}

/// Merges this node's former states.
pub struct OwnPast {
    config: Config,
    stores: Stores,
    cluster: Arc<ClusterNode>,
    merge: RegionMerge,
    reports: MergeReports,
}

#[boxed]
impl OwnPast {
    /// Creates the task.
    pub fn new(config: &Config, stores: Stores, cluster: Arc<ClusterNode>, merge: RegionMerge) -> Self {
        let reports = MergeReports::new(stores.directory_db.clone());
        Self { config: config.clone(), stores, cluster, merge, reports }
    }

    /// Returns when no former state is left.
    pub async fn run(self) {
        let [mut interval, longest] = MERGE_RETRY_INTERVALS;
        loop {
            let outcome = match Box::pin(self.merge_all()).await {
                Ok(waiting) if waiting.is_empty() => return,
                Ok(waiting) => Box::pin(self.wait(&waiting, interval)).await,
                Err(error) => Err(error),
            };
            if let Err(error) = outcome {
                // Meaning: a returned node lacks an account or its old bucket.
                // Remedy: create the account that `error` names, or restore the bucket.
                tracing::warn!(
                    error = format!("{error:#}"),
                    "cannot merge all of this node's former mail, retrying"
                );
                sleep(interval).await;
            }
            interval = longest.min(2 * interval);
        }
    }

    async fn merge_all(&self) -> anyhow::Result<Vec<Waiting>> {
        let node = self.cluster.identity().node.0;
        let mut folders = Vec::new();
        for data in unmerged(&self.config.server.data)? {
            let credentials = ClusterFolder::below(&data).credentials()?;
            let credentials =
                credentials.with_context(|| format!("{} belongs to no node", data.display()))?;
            folders.push((credentials.facts.identity.node.0, data));
        }
        let mut published = self.cluster.unfinished_merges().await;
        published.retain(|merge| merge.node == node);
        for merge in &published {
            // An operator has deleted the folder.
            if folders.iter().all(|(former_node, _)| *former_node != merge.former_node) {
                self.reports.withdraw(merge.former_node).await?;
            }
        }
        let mut waiting = Vec::new();
        let mut failure = None;
        for (former_node, data) in folders {
            let merge = UnfinishedMerge { node, former_node, ..UnfinishedMerge::default() };
            if published.iter().all(|merge| merge.former_node != former_node) {
                self.reports.publish(&merge, &[]).await?;
            }
            match Box::pin(self.merge_folder(data, merge.clone())).await {
                Ok(left) => waiting.extend(left),
                Err(error) => {
                    let problem = Some(format!("{error:#}"));
                    self.reports.publish(&UnfinishedMerge { problem, ..merge }, &[]).await?;
                    failure = Some(error);
                }
            }
        }
        failure.map_or(Ok(waiting), Err)
    }

    async fn merge_folder(&self, data: PathBuf, merge: UnfinishedMerge) -> anyhow::Result<Option<Waiting>> {
        let former_node = merge.former_node;
        let mut config = self.config.clone();
        config.server.data.clone_from(&data);
        let states = recovery_state(&config).await?;
        let is_shortened = states.iter().any(|(group, _)| ReplicaFolder::of(group).is_shortened());
        if !is_shortened && states.iter().any(|(_, state)| state.voters.is_empty()) {
            return self.delete(&data, former_node).await.map(|()| None);
        }
        let merged = self.merge.run(&data, false, &|_| {}).await?;
        let mut lines = merged.lines();
        let report = MergeReports::id(ClusterFolder::below(&data).epoch()?, &lines);
        // Users read mail in every gap, and go on here. So flags neither need a confirmation nor outdate one.
        if lines.is_empty() && !merged.flags.is_empty() {
            // Meaning: both regions have changed the flags of some messages, which [have those of
            // both](docs/reference/rare-operations.md#merge-of-changes-by-users) now.
            tracing::info!(accounts = merged.flags.len(), "older messages have other flags than in the gap");
        }
        if lines.is_empty() || self.reports.is_confirmed(&report).await? {
            return self.delete(&data, former_node).await.map(|()| None);
        }
        lines.extend(merged.flags);
        let loses_mail = lines.iter().any(|line| line.is_mail);
        if lines.len() > PUBLISHED_LINES {
            let file = data.join(REPORT_FILE);
            let text: Vec<_> =
                lines.iter().map(|line| format!("{}: {}\n", line.object, line.change)).collect();
            tokio::fs::write(&file, text.concat()).await?;
            let more = format!("{} more lines", lines.len() - PUBLISHED_LINES);
            lines.truncate(PUBLISHED_LINES);
            lines.push(Unmerged::change(more, format!("see {} on that node", file.display())));
        }
        self.reports
            .publish(&UnfinishedMerge { report: Some(report.clone()), loses_mail, ..merge }, &lines)
            .await?;
        // Meaning: some changes of the former primary region are only in `report`.
        // Remedy: read [the report](docs/operate/failover.md#confirm-the-report).
        tracing::warn!(
            report,
            loses_mail,
            "this node's former state is not fully merged: see `sterna region merges`"
        );
        let mut missing = Vec::new();
        let with_mail = merged.missing.into_iter().map(|(address, _)| address);
        let awaited: Vec<Address> = with_mail.chain(merged.awaited).take(AWAITED_ACCOUNTS).collect();
        for address in awaited {
            // The address may still belong to an older account.
            if self.stores.directory.account_by_address(&address).await?.is_none() {
                missing.push(address);
            }
        }
        Ok(Some(Waiting { data, former_node, report, missing }))
    }

    /// Waits for `interval`, or until a missing account exists, or until a confirmed state is deleted.
    async fn wait(&self, waiting: &[Waiting], interval: Duration) -> anyhow::Result<()> {
        let deadline = Instant::now() + interval;
        while Instant::now() < deadline {
            sleep(MERGE_CHECK_INTERVAL).await;
            for state in waiting {
                if self.has_any(&state.missing).await? {
                    return Ok(());
                }
                if self.reports.is_confirmed(&state.report).await? {
                    return self.delete(&state.data, state.former_node).await;
                }
            }
        }
        Ok(())
    }

    async fn has_any(&self, accounts: &[Address]) -> Result<bool> {
        for address in accounts {
            if self.stores.directory.account_by_address(address).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn delete(&self, data: &Path, former_node: u64) -> anyhow::Result<()> {
        self.reports.withdraw(former_node).await?;
        durable_fs::remove_folder_async(data).await?;
        // Meaning: the regions [change their roles](docs/operate/failover.md#switch-the-primary-region).
        tracing::info!("this node's former state is merged and deleted");
        Ok(())
    }
}
