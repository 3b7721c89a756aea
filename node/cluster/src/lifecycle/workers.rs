//! Background tasks of a cluster node: the node list, certificates, members of the groups, readiness.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use sterna_storage_kv::Lease;
use sterna_storage_kv::shards::{FailureLog, Outcome, Worker};
use sterna_storage_raft::cluster::FRONTENDS_LEASE;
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
use crate::readiness::{ClusterHealth, STORES_ANSWER_TIMEOUT};

/// How often the leader compares the current Raft voters with the setting `cluster.voters`.
const VOTERS_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often the leader looks for frontends that do not answer.
const FRONTENDS_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The readiness check reads a group only if nothing else has for this long. The directory is read each second, so
/// that read serves both.
const CONFIRMATION_TTL: Duration = Duration::from_millis(1100);

impl ClusterNode {
    /// Returns the workers for the node's certificate, the generation of its data, and the node list.
    pub fn workers(self: &Arc<Self>) -> Vec<Worker> {
        let roster = self.registrar.roster().clone();
        let folder = self.folder.clone();
        let lifetime = certificate_lifetime(self.site.is_frontend);
        let renewal = Renewal { roster, live: self.live.clone(), folder, lifetime };
        let mut workers = vec![renewal.worker(), self.frontends_worker()];
        workers.extend(self.generation.clone().map(|generation| generation.worker(self.groups())));
        workers.extend((!self.site.is_frontend).then(|| self.standby_registration()));
        workers
    }

    /// Starts the tasks that follow the Raft groups and the other nodes. They run until `stop` is cancelled.
    pub fn spawn_tasks(self: &Arc<Self>, tasks: &TaskTracker, stop: &CancellationToken) {
        // Subscribes before the node list sync starts, so that no change is missed.
        let membership = self.clone();
        let token = stop.clone();
        let changes = self.peers.subscribe();
        tasks.spawn(async move { token.run_until_cancelled(membership.watch_peers(changes)).await });
        tasks.spawn(self.follower().run(stop.clone()));
        let membership = self.clone();
        let token = stop.clone();
        tasks.spawn(async move { token.run_until_cancelled(membership.watch_groups()).await });
        for group in self.groups() {
            let token = stop.clone();
            tasks.spawn(async move { token.run_until_cancelled(old_copies::rejoin(&group)).await });
        }
        if let Some(standby) = self.standby() {
            let token = stop.clone();
            tasks.spawn(async move { token.run_until_cancelled(standby.run()).await });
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

    /// Returns the worker that tells the backup nodes, once, whether they must keep their mail for this node.
    fn standby_registration(self: &Arc<Self>) -> Worker {
        Worker::calling("standby_registration", STANDBY_CHECK_INTERVAL, self.clone(), |node, _| {
            Box::pin(async move {
                standby::register(&node.mail_database(), node.identity.node.0, node.is_standby()).await?;
                Ok(Outcome::ENDED)
            })
        })
        .on_failure(FailureLog::Debug("cannot record whether this node is a standby, trying again later"))
    }

    /// Returns the worker that removes lost frontends from the node list.
    fn frontends_worker(self: &Arc<Self>) -> Worker {
        let frontends = SilentFrontends::new(self.registrar.roster().clone());
        let lease =
            Lease::new(self.config_database(), FRONTENDS_LEASE.key(), Some(self.identity.node.0), false);
        let state = (self.clone(), frontends, lease);
        Worker::calling("lost_frontends", FRONTENDS_CHECK_INTERVAL, state, |(node, frontends, lease), _| {
            Box::pin(async move {
                node.check_frontends(frontends, lease).await?;
                Ok(Outcome::CAUGHT_UP)
            })
        })
        .waiting_first()
        .on_failure(FailureLog::Debug("cannot check the frontends, trying again later"))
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
                    // Meaning: the node no longer votes; `reason` says why.
                    // Remedy: [free space](docs/operate/troubleshooting.md#the-disk-fills-up), or restart the
                    // node.
                    tracing::error!(group, reason, "Raft group stopped on this node");
                }
            }
            let mut health = ClusterHealth {
                is_removed: self.peers.has_left(self.identity.node),
                old_copy: self.old_copy(),
                lacks_lease: self.lacks_lease(),
                ..ClusterHealth::default()
            };
            let groups = self.serving_groups();
            let checks: Vec<_> = groups.iter().map(check_group).collect();
            let answers = join_all(checks).await;
            let mut next_check = Instant::now() + CONFIRMATION_TTL;
            for (group, available_until) in groups.into_iter().zip(answers) {
                health.disk_silence = health.disk_silence.max(group.disk_silence());
                if let Some(until) = available_until {
                    next_check = next_check.min(until);
                } else {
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
            tokio::time::sleep_until(next_check).await;
        }
    }
}

/// Returns the time until which the group counts as available, or `None` if it cannot be read.
async fn check_group(group: &Arc<Group>) -> Option<Instant> {
    match group.confirmed_at().map(|at| at + CONFIRMATION_TTL) {
        Some(until) if until > Instant::now() => Some(until),
        _ => is_available(group).await.then(|| Instant::now() + CONFIRMATION_TTL),
    }
}
