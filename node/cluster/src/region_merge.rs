//! Merges mail from the former primary region into this installation. The former primary region may have kept
//! accepting mail after this region was promoted, and that mail is missing here.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_delivery::backup_mx::{MergedQueue, Primary, merge_queue};
use sterna_gateway_delivery::trace::Trace;
use sterna_node_config::{Config, body_storage};
use sterna_storage_stores::bodies::objects::ExpectedOwner;
use sterna_storage_stores::directory::Account;
use sterna_storage_stores::merge::Unmerged;
use sterna_storage_transfer::standby::{
    AccountMerge, FormerPrimary, MergedMailbox, Refill, Standbys, refill,
};
use sterna_storage_types::{Address, Error, Result};
use tokio::sync::Mutex;

use super::stores::Stores;
use crate::formation::returning::unmerged;
use crate::recovery::recovery_state;
use crate::{ClusterFolder, ClusterNode, FormerNode};

/// Number of deleted accounts that the cleanup processes in one batch.
pub const CLEANUP_BATCH: usize = 100;

/// First and longest pause before a returned node repeats an incomplete merge.
const MERGE_RETRY_INTERVALS: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(10 * 60)];

/// Merges regions; cheap to clone.
#[derive(Clone)]
pub struct RegionMerge(Arc<Inner>);

struct Inner {
    config: Config,
    stores: Stores,
    cluster: Arc<ClusterNode>,
    trace: Trace,
    running: Mutex<()>,
}

/// The mail that a merge has added, or that it would add in a dry run.
#[derive(Default)]
pub struct MergeReport {
    /// Each mailbox with messages that only the former primary region received, and the address of the
    /// mailbox's account.
    pub mailboxes: Vec<(Address, MergedMailbox)>,
    /// Accounts that do not exist in this installation, each with the number of messages that only the former
    /// primary region received. These messages are not merged.
    pub missing: Vec<(Address, u64)>,
    /// What the merge found in the queue of the former primary region.
    pub queue: MergedQueue,
    /// Objects of older messages that the standby had not copied. A dry run does not look for them.
    pub objects: Refill,
    /// Everything else that stays in the former primary region.
    pub unmerged: Vec<Unmerged>,
}

impl RegionMerge {
    /// Creates the service that merges mail into these stores.
    pub fn new(config: &Config, stores: Stores, cluster: Arc<ClusterNode>, trace: Trace) -> Self {
        let config = config.clone();
        Self(Arc::new(Inner { config, stores, cluster, trace, running: Mutex::default() }))
    }

    /// Merges the mail from `data`, the data folder of a stopped node. Safe to repeat. Fails with `Invalid`
    /// if that node is not from a former primary region. With `is_dry_run` the messages are only counted.
    /// `progress` receives the number of messages compared.
    pub async fn run(
        &self,
        data: &Path,
        is_dry_run: bool,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<MergeReport> {
        let Inner { config, cluster, running, .. } = &*self.0;
        let Ok(_running) = running.try_lock() else {
            return Err(Error::Overloaded("a region merge is already running on this node".into()));
        };
        let node = FormerNode::open(config, cluster, data).await;
        let node = node.map_err(|error| Error::Invalid(format!("{error:#}").into()))?;
        let outcome = self.merge(&node, data, is_dry_run, progress).await;
        node.close().await;
        outcome
    }

    /// Merges the mail that this node had before a promotion removed it, and then deletes that state. Retries
    /// until nothing is left.
    pub async fn merge_own_past(self) {
        let [mut pause, longest] = MERGE_RETRY_INTERVALS;
        while let Err(error) = Box::pin(self.merge_unmerged()).await {
            tracing::warn!(
                error = format!("{error:#}"),
                "cannot merge all of this node's former mail, retrying"
            );
            tokio::time::sleep(pause).await;
            pause = longest.min(2 * pause);
        }
    }

    async fn merge_unmerged(&self) -> anyhow::Result<()> {
        let mut config = self.0.config.clone();
        for data in unmerged(&self.0.config.server.data)? {
            config.server.data.clone_from(&data);
            if recovery_state(&config).await?.iter().all(|(_, state)| !state.voters.is_empty()) {
                let MergeReport { mailboxes, missing, queue, objects, .. } =
                    self.run(&data, false, &|_| {}).await?;
                let failed = queue.failed
                    + objects.failed
                    + mailboxes.iter().map(|(_, mailbox)| mailbox.failed).sum::<u64>();
                anyhow::ensure!(failed == 0, "{failed} messages in {} were not added", data.display());
                if let Some((address, _)) = missing.first() {
                    anyhow::bail!(
                        "{} accounts do not exist here, such as {address}: create them",
                        missing.len()
                    );
                }
            }
            ClusterFolder::below(&data).delete_returning()?;
            tokio::fs::remove_dir_all(&data).await?;
            tracing::info!("this node's former state is merged and deleted");
        }
        Ok(())
    }

    async fn merge(
        &self,
        node: &FormerNode,
        data: &Path,
        is_dry_run: bool,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<MergeReport> {
        let Inner { config, stores, trace, .. } = &*self.0;
        let owner =
            ExpectedOwner::known(&mut node.databases.mail.begin()).await?.map(|owner| owner.cluster.0);
        let bucket = body_storage::open_former(config, data, owner).await?;
        let key = crate::key_file::for_reading(data, &stores.cluster_key);
        let former = FormerPrimary::open(node.databases.clone(), bucket, key, &stores.mail).await?;
        let database = &stores.mail_db;
        let mail = &stores.mail;
        let bodies = &stores.bodies;
        let merge = AccountMerge { former: &former, database, mail, bodies, is_dry_run, progress };
        let mut report = MergeReport::default();
        if !is_dry_run {
            report.objects = Box::pin(refill(&former, database, bodies)).await?;
        }
        let mut last = None;
        loop {
            let accounts = former.directory.accounts_by_id(last, CLEANUP_BATCH).await?;
            let Some(account) = accounts.last() else { break };
            last = Some(account.id);
            for account in &accounts {
                self.merge_account(&merge, account, &mut report).await?;
            }
        }
        let here = Primary::new(trace.clone(), Standbys::default());
        here.opened(stores.for_hand_over());
        report.queue = merge_queue(&former, &here, &stores.queue, is_dry_run).await?;
        if !is_dry_run {
            let messages: u64 = report.mailboxes.iter().map(|(_, mailbox)| mailbox.new).sum();
            let (queued, objects) = (report.queue.new, report.objects.copied);
            tracing::info!(messages, queued, objects, "mail of the former primary region merged");
        }
        Ok(report)
    }

    async fn merge_account(
        &self,
        merge: &AccountMerge<'_>,
        old: &Account,
        report: &mut MergeReport,
    ) -> Result<()> {
        let received = match merge.count(old.id).await {
            // The account was being created or deleted when the node of the former primary region stopped.
            Err(Error::NotFound(_)) => 0,
            received => received?,
        };
        if received == 0 {
            return Ok(());
        }
        let directory = &self.0.stores.directory;
        let account = match directory.account(old.id).await? {
            Some(account) => Some(account),
            None => directory.account_by_address(&old.address).await?,
        };
        match account {
            Some(account) => {
                let merged = merge.run(old.id, &account).await?.into_iter();
                report.mailboxes.extend(merged.map(|mailbox| (account.address.clone(), mailbox)));
            }
            None => report.missing.push((old.address.clone(), received)),
        }
        Ok(())
    }
}
