//! Background tasks of a cluster node: the node list, certificates, members of the groups, readiness.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::{CommonFormat, DataFormat, Lease};
use sterna_storage_raft::cluster::frontends_lease;
use sterna_storage_raft::{Group, Role};
use sterna_storage_transfer::standby;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::copies::old_copies;
use crate::copies::standby::STANDBY_CHECK_INTERVAL;
use crate::formation::key_deposit::keep_deposited;
use crate::formation::voters::Voters;
use crate::groups::{CONFIG_GROUP, is_available};
use crate::membership::frontends::SilentFrontends;
use crate::membership::renewal::Renewal;
use crate::node::ClusterNode;
use crate::node_table::NodeList;
use crate::pki::certificate::certificate_lifetime;
use crate::readiness::{ClusterHealth, STORES_ANSWER_TIMEOUT, STORES_CHECK_INTERVAL};

/// How often the leader compares the current Raft voters with the setting `cluster.voters`.
const VOTERS_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often the leader looks for frontends that do not answer.
const FRONTENDS_CHECK_INTERVAL: Duration = Duration::from_secs(10);

impl ClusterNode {
    /// Starts the background tasks, which run until `stop` is cancelled.
    pub fn spawn_workers(self: &Arc<Self>, tasks: &TaskTracker, stop: &CancellationToken) {
        let roster = self.registrar.roster().clone();
        let folder = self.folder.clone();
        let lifetime = certificate_lifetime(self.site.is_frontend);
        let renewal = Renewal { roster, live: self.live.clone(), folder, lifetime };
        tasks.spawn(renewal.run(stop.clone()));
        // Subscribes before the node list sync starts, so that no change is missed.
        let membership = self.clone();
        let token = stop.clone();
        let changes = self.peers.subscribe();
        tasks.spawn(async move { token.run_until_cancelled(membership.watch_peers(changes)).await });
        tasks.spawn(self.follower().run(stop.clone()));
        let membership = self.clone();
        let token = stop.clone();
        tasks.spawn(async move { token.run_until_cancelled(membership.watch_groups()).await });
        if let Some(generation) = self.generation.clone() {
            let token = stop.clone();
            tasks.spawn(async move { generation.keep_raising(token).await });
        }
        let membership = self.clone();
        let token = stop.clone();
        tasks.spawn(async move { token.run_until_cancelled(membership.remove_lost_frontends()).await });
        for group in self.groups() {
            let token = stop.clone();
            let compress = compress_after_upgrade(group.clone(), self.mail_database().formats().clone());
            tasks.spawn(stop.clone().run_until_cancelled_owned(compress));
            tasks.spawn(async move { token.run_until_cancelled(old_copies::rejoin(&group)).await });
        }
        if let Some(standby) = self.standby() {
            let token = stop.clone();
            tasks.spawn(async move { token.run_until_cancelled(standby.run()).await });
        }
        if !self.site.is_frontend {
            let membership = self.clone();
            let token = stop.clone();
            tasks.spawn(async move { token.run_until_cancelled(membership.register_standby()).await });
        }
        if let Some(secret) = self.secret.clone().filter(|_| !self.engines.external.is_empty()) {
            let depositing =
                keep_deposited(self.config_database(), secret, self.registrar.cluster_key().clone());
            tasks.spawn(stop.clone().run_until_cancelled_owned(depositing));
        }
        if !self.voters.is_empty() {
            let membership = self.clone();
            let token = stop.clone();
            tasks.spawn(async move { token.run_until_cancelled(membership.keep_voters()).await });
        }
    }

    /// Tells the backup nodes whether they must keep their mail for this node.
    async fn register_standby(&self) {
        let metadata = self.mail_database();
        let node = self.identity.node.0;
        while let Err(error) = standby::register(&metadata, node, self.is_standby()).await {
            tracing::debug!(%error, "cannot record whether this node is a standby, trying again later");
            tokio::time::sleep(STANDBY_CHECK_INTERVAL).await;
        }
    }

    async fn remove_lost_frontends(&self) {
        let mut frontends = SilentFrontends::new(self.registrar.roster().clone());
        let mut lease =
            Lease::new(self.config_database(), frontends_lease(), Some(self.identity.node.0), false);
        loop {
            tokio::time::sleep(FRONTENDS_CHECK_INTERVAL).await;
            if let Err(error) = self.check_frontends(&mut frontends, &mut lease).await {
                tracing::debug!(%error, "cannot check the frontends, trying again later");
            }
        }
    }

    async fn check_frontends(
        &self,
        frontends: &mut SilentFrontends,
        lease: &mut Lease,
    ) -> sterna_storage_types::Result<()> {
        let is_responsible = match self.config_group() {
            Some(group) => group.status().role == Role::Leader,
            None => !self.is_backup() && lease.acquire(Instant::now).await?,
        };
        if !is_responsible {
            frontends.clear();
        } else if frontends.exist().await? {
            let silent = self.unreachable_nodes(STORES_ANSWER_TIMEOUT).await;
            frontends.observe(&silent).await?;
        }
        Ok(())
    }

    /// Keeps the voters of the groups in line with `cluster.voters`.
    async fn keep_voters(&self) {
        let Some(groups) = &self.raft else { return };
        let mut voters = Voters {
            listed: self.voters.clone(),
            peers: self.peers.clone(),
            roster: self.registrar.roster().clone(),
            groups: groups.both(),
        };
        while !self.groups().is_empty() {
            tokio::time::sleep(VOTERS_CHECK_INTERVAL).await;
            if self.placement.config.has_raft_region() {
                let Some(topology) = self.placement.topology() else { continue };
                voters.listed = topology.wanted_voters(&self.voters).to_vec();
            }
            let Some(nodes) = voters.unsettled() else { continue };
            let silent = self.unreachable_nodes(STORES_ANSWER_TIMEOUT).await;
            voters.advance(&nodes, &silent.into_iter().collect()).await;
        }
    }

    /// Updates the seed nodes of the groups. If this node is not a member of a group, it sends requests for
    /// that group to any seed node.
    async fn watch_peers(&self, mut changes: watch::Receiver<Arc<NodeList>>) {
        loop {
            self.point_groups_at_peers();
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Updates the node's readiness: whether the node was removed, whether its groups can be read, and
    /// whether its disk works.
    async fn watch_groups(&self) {
        let mut stopped = BTreeSet::new();
        loop {
            for (group, reason) in self.answers.stopped() {
                if stopped.insert(group.clone()) {
                    tracing::error!(group, reason, "Raft group stopped on this node");
                }
            }
            let mut health = ClusterHealth {
                is_removed: self.peers.has_left(self.identity.node),
                old_copy: self.old_copy(),
                lacks_lease: self.lacks_lease(),
                ..ClusterHealth::default()
            };
            for group in self.serving_groups() {
                health.disk_silence = health.disk_silence.max(group.disk_silence());
                if !is_available(&group).await {
                    if group.name() == CONFIG_GROUP {
                        self.peers.mark_incomplete();
                    }
                    // A node in a backup region stays ready, because it accepts mail without a quorum.
                    if !self.is_backup() {
                        health.group_without_quorum.get_or_insert_with(|| group.name().to_owned());
                    }
                }
            }
            self.readiness.set_cluster_health(health);
            tokio::time::sleep(STORES_CHECK_INTERVAL).await;
        }
    }
}

/// Allows compressed tables once no node can go back to a release that cannot read them.
async fn compress_after_upgrade(group: Arc<Group>, formats: CommonFormat) {
    while !formats.includes(DataFormat::COMPRESSED_TABLES) {
        tokio::time::sleep(STORES_CHECK_INTERVAL).await;
    }
    if let Err(error) = group.allow_compression().await {
        tracing::warn!(%error, group = group.name(), "cannot switch on the compression of the metadata");
    }
}
