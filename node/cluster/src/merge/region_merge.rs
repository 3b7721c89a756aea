//! Merges mail from the former primary region into this installation. The former primary region may have kept
//! accepting mail after this region was promoted, and that mail is missing here.

use std::path::Path;
use std::sync::Arc;

use sterna_gateway_delivery::backup_mx::{MergedQueue, merge_mail};
use sterna_node_config::{Config, LiveConfig, body_storage};
use sterna_storage_bodies::objects::ExpectedOwner;
use sterna_storage_groupware::MergeRules;
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_transfer::standby::{
    FormerPrimary, MergedMailbox, NewAccountsMerge, Refill, merge_groupware, refill,
};
use sterna_storage_types::{Address, Error, Result, boxed};
use tokio::sync::Mutex;

use crate::merge::merge_changes::ChangesMerge;
use crate::stores::Stores;
use crate::{ClusterNode, FormerNode};

/// Number of deleted accounts that the cleanup processes in one batch.
pub const CLEANUP_BATCH: usize = 100;

/// Merges regions; cheap to clone.
#[derive(Clone)]
pub struct RegionMerge(Arc<Inner>);

struct Inner {
    config: Config,
    live: LiveConfig,
    stores: Stores,
    cluster: Arc<ClusterNode>,
    meetings: Box<dyn MergeRules>,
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
    /// Accounts that only the former primary region has created, also those without mail. Their settings wait for them.
    /// A dry run does not look for them.
    pub awaited: Vec<Address>,
    /// What the merge found in the queue of the former primary region.
    pub queue: MergedQueue,
    /// Objects of older messages that the standby had not copied. A dry run does not look for them.
    pub objects: Refill,
    /// The accounts in which older messages have other flags than in the former primary region. These need no operator.
    pub flags: Vec<Unmerged>,
    /// Everything else that stays in the former primary region.
    pub unmerged: Vec<Unmerged>,
}

impl MergeReport {
    /// Returns everything that stays in the former primary region except for flags, mail first.
    pub fn lines(&self) -> Vec<Unmerged> {
        let mut lines = self.unmerged.clone();
        for (account, messages) in &self.missing {
            let text = format!("does not exist here: {messages} messages wait. Create the account");
            lines.push(Unmerged::mail(account, text));
        }
        let of_mailboxes = self
            .mailboxes
            .iter()
            .map(|(account, mailbox)| (format!("{} of {account}", mailbox.name), mailbox.failed));
        let others = [
            ("queue".to_owned(), self.queue.failed),
            ("bodies of older mail".to_owned(), self.objects.failed),
        ];
        for (object, failed) in of_mailboxes.chain(others).filter(|(_, failed)| *failed > 0) {
            lines.push(Unmerged::mail(object, format!("{failed} could not be added: the log says why")));
        }
        lines.sort_by(|one, other| other.is_mail.cmp(&one.is_mail).then_with(|| one.cmp(other)));
        lines.dedup();
        lines
    }
}

#[boxed]
impl RegionMerge {
    /// Creates the service that merges mail into these stores.
    pub fn new(
        live: LiveConfig,
        stores: Stores,
        cluster: Arc<ClusterNode>,
        meetings: Box<dyn MergeRules>,
    ) -> Self {
        let config = Config::clone(&live.current());
        Self(Arc::new(Inner { config, live, stores, cluster, meetings, running: Mutex::default() }))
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
        let Inner { config, live, stores, cluster, running, .. } = &*self.0;
        let Ok(_running) = running.try_lock() else {
            return Err(Error::Overloaded("a region merge is already running on this node".into()));
        };
        let node = FormerNode::open(config, cluster, data).await;
        let node = node.map_err(|error| Error::Invalid(format!("{error:#}").into()))?;
        let merge = async {
            // Revocations come first. Like the changes of older messages, they need no bucket.
            let changes = ChangesMerge { live, cluster, stores, is_dry_run };
            let left = Box::pin(changes.run(&node, data)).await?;
            let mut report = Box::pin(self.merge(&node, data, is_dry_run, progress)).await?;
            report.unmerged.extend(left.changes);
            report.flags = left.flags;
            if node.is_shortened {
                let change = "has lost its end, so mail may be missing. Merge another voter's folder too";
                report.unmerged.push(Unmerged::mail("the node's log", change));
            }
            Ok(report)
        };
        let outcome = merge.await;
        node.close().await;
        outcome
    }

    async fn merge(
        &self,
        node: &FormerNode,
        data: &Path,
        is_dry_run: bool,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<MergeReport> {
        let Inner { config, stores, meetings, .. } = &*self.0;
        let owner =
            ExpectedOwner::known(&mut node.databases.mail.begin()).await?.map(|owner| owner.cluster.0);
        let bucket = body_storage::open_former(config, data, owner).await?;
        let key = crate::keys::key_file::for_reading(data, &stores.cluster_key);
        let former = FormerPrimary::open(node.databases.clone(), bucket, key, &stores.mail).await?;
        let groupware =
            merge_groupware(&former, &stores.groupware(), &stores.directory, &**meetings, is_dry_run).await;
        let mut report = MergeReport::default();
        if !is_dry_run {
            let Stores { mail, directory, spam, .. } = stores;
            let new_accounts = NewAccountsMerge { former: &former, mail, directory, spam };
            let left = new_accounts.run().await?;
            report.awaited = left.awaited;
            report.unmerged = left.unmerged;
            report.objects = Box::pin(refill(&former, &stores.mail_db, &stores.bodies)).await?;
        }
        let mail = Box::pin(merge_mail(&former, &stores.for_hand_over(), is_dry_run, progress)).await?;
        // Mail does not wait for calendars. But after their error there is no report that could be confirmed.
        report.unmerged.extend(groupware?);
        report.mailboxes = mail.mailboxes;
        report.missing = mail.missing;
        report.queue = mail.queue;
        report.unmerged.extend(mail.unmerged);
        if !is_dry_run {
            let messages: u64 = report.mailboxes.iter().map(|(_, mailbox)| mailbox.new).sum();
            let (queued, objects) = (report.queue.new, report.objects.copied);
            // Meaning: the regions [change their roles](docs/operate/failover.md#switch-the-primary-region).
            tracing::info!(messages, queued, objects, "mail of the former primary region merged");
        }
        Ok(report)
    }
}
