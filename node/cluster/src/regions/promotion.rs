//! Promotes a standby region while its nodes run. Each node stops granting leases and receiving entries. The
//! coordinator then compares their logs and makes the plan, which the others fetch.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use sterna_node_config::body_storage;
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{Succession, Topology};
use sterna_storage_raft::membership::promotion::{GroupPromotion, Participant};
use sterna_storage_transfer::standby;
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::{sleep, timeout};

use super::agreement::{has_first_standby, is_quorum, next_coordinator};
use super::calls::{Call, Report};
use super::switch::future_voters;
use crate::copies::generation;
use crate::copies::standby::copy_bucket_owner;
use crate::node::ClusterNode;
use crate::pki::identity::Identity;
use crate::recovery;
use crate::region_files::{Plan, Promotion, Stage};
use crate::witness::protocol::{LEASE_WAIT, Operation};

/// Interval at which the nodes of a promotion ask each other.
const PROMOTION_INTERVAL: Duration = Duration::from_millis(500);
/// The coordinator continues without a node that has not answered for this long. A restart takes less.
const PARTICIPANT_TIMEOUT: Duration = Duration::from_secs(15);
/// How long the coordinator tries to mark the lost nodes in their bucket.
const FENCE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a node waits for the flush of its replica of the directory.
const PERSIST_TIMEOUT: Duration = Duration::from_secs(10);

const NO_QUORUM: &str =
    "too few standbys answer: start the others. If they are lost, stop this region's nodes and promote one";

/// Returns how many of so many standbys must refuse leases so that the others are no majority.
pub(super) fn blocking_minority(standbys: usize) -> usize {
    standbys.div_ceil(2)
}

#[boxed]
impl ClusterNode {
    /// Begins to promote this standby's region, at an operator's request. Does nothing if that is done or under
    /// way. Fails with `Invalid` if the primary region still runs, and with `Unavailable` without a quorum.
    pub async fn begin_promotion(&self) -> Result<()> {
        let refused = |text: String| Err(Error::Invalid(text.into()));
        let placement = &self.placement;
        if !placement.config.has_raft_region() {
            return refused(
                "this needs cluster.region and Raft. With FoundationDB, stop the server first".into(),
            );
        }
        if !self.is_backup() || placement.active_promotion().is_some() {
            return Ok(());
        }
        if !self.is_standby() || self.groups().iter().any(|group| !group.is_member()) {
            return refused(
                "only a standby (cluster.standby) with a copy of all metadata is promoted".into(),
            );
        }
        if self.votes_anywhere() {
            return refused("an unfinished switch has made this node a voter: stop the server first".into());
        }
        let topology = self.replicated_topology().await?;
        let primary = topology.current().filter(|node| node.site.region == topology.primary);
        let primary: Vec<_> =
            primary.filter(|node| !node.site.is_frontend).map(|node| node.address.clone()).collect();
        let running = recovery::running_among(&self.live.current(), &primary).await;
        let running = running.map_err(|error| Error::Invalid(format!("{error:#}").into()))?.join(", ");
        if !running.is_empty() {
            return refused(format!(
                "the primary region still runs at {running}: use `sterna region switch`, or stop those nodes"
            ));
        }
        let standbys = self.region_standbys(&topology);
        let reports = self.ask_nodes(standbys.clone(), Call::Look).await;
        let may_win_tie = placement.witness.is_some() || has_first_standby(&standbys, &reports);
        if !is_quorum(&standbys, &reports, may_win_tie) {
            return Err(Error::Unavailable(NO_QUORUM.into()));
        }
        let node = self.identity.node.0;
        let epoch = placement.epoch();
        let mut coordinator = node;
        if let Some(witness) = &placement.witness
            && let Some(standing) = witness.ask(epoch, Operation::TakeOver { node, successors: None }).await
        {
            let Some(successor) = standing.successor.filter(|_| standing.epoch == epoch + 1) else {
                let text =
                    "the primary region's lease at the witness has not run out: stop that region, and repeat";
                return Err(Error::Unavailable(text.into()));
            };
            coordinator = successor;
        }
        self.join_promotion(epoch + 1, coordinator, false);
        Ok(())
    }

    /// Does this node's part of a promotion until the next restart.
    pub(super) async fn drive_promotion(&self) {
        let mut changes = self.placement.promotion.subscribe();
        let _ = changes.wait_for(|it| it.as_ref().is_some_and(|promotion| !promotion.is_applied())).await;
        let Some(mut promotion) = self.placement.active_promotion() else { return };
        let mut heard = BTreeMap::new();
        loop {
            let step = match promotion.stage {
                Stage::Joined => self.freeze(&promotion).await.map(|()| true),
                _ => self.agree(&mut promotion, &mut heard).await,
            };
            match step {
                Ok(true) => return self.placement.request_restart("this region is being promoted"),
                Ok(false) => {}
                // Meaning: a node does not answer, or the standby cannot copy the last bodies.
                // Remedy: start all nodes of the region; check both buckets. If too many standbys are lost,
                // [promote a stopped one](docs/operate/failover.md#promote-a-stopped-standby).
                Err(error) => tracing::warn!(%error, "cannot continue the promotion, retrying"),
            }
            sleep(PROMOTION_INTERVAL).await;
        }
    }

    /// Waits until no lease of this node is valid, and makes the next start freeze the groups.
    async fn freeze(&self, promotion: &Promotion) -> Result<()> {
        // Meaning: a [failover](docs/operate/failover.md) or a promotion.
        // Remedy: let the old region [return](docs/operate/failover.md#return-of-the-old-primary-region).
        tracing::warn!(epoch = promotion.epoch, coordinator = promotion.coordinator, "promoting this region");
        // The next start reads the topology from the tree's files.
        if let Some(group) = self.config_group()
            && timeout(PERSIST_TIMEOUT, group.persist_replica_and_wait()).await.is_err()
        {
            // Meaning: the promotion goes on.
            // Remedy: join such nodes again.
            tracing::warn!(
                "cannot flush the directory: the promotion may leave out nodes that have just joined"
            );
        }
        if promotion.coordinator == self.identity.node.0 {
            // The others would otherwise begin only after this node's restart.
            self.ask_region(&self.replicated_topology().await?, promotion).await;
        }
        if self.placement.witness.is_some() {
            let idle = self.placement.granted.lock().elapsed();
            sleep(LEASE_WAIT.saturating_sub(idle)).await;
        }
        Ok(self.folder.save_promotion(promotion)?)
    }

    pub(super) fn region_nodes(&self, topology: &Topology) -> Vec<u64> {
        let here = topology.current().filter(|node| node.site.region == self.site.region);
        let others = here.filter(|node| !node.site.is_frontend && node.id != self.identity.node);
        others.map(|node| node.id.0).chain([self.identity.node.0]).collect()
    }

    /// Returns the nodes that count for the quorum of a plan: all of the region if no standby is recorded yet.
    fn region_standbys(&self, topology: &Topology) -> BTreeSet<u64> {
        let here = topology.standbys().filter(|node| node.site.region == self.site.region);
        let standbys: BTreeSet<u64> = here.map(|node| node.id.0).collect();
        if standbys.is_empty() { self.region_nodes(topology).into_iter().collect() } else { standbys }
    }

    /// Returns whether the witness has given the epoch to this coordinator. It may have been away when an operator
    /// began the promotion.
    async fn is_named_by_witness(&self, own: &Promotion) -> bool {
        if own.is_automatic {
            return true;
        }
        let Some(witness) = &self.placement.witness else { return false };
        let node = self.identity.node.0;
        let operation = Operation::TakeOver { node, successors: None };
        let standing = witness.ask(own.epoch.saturating_sub(1), operation).await;
        standing.is_some_and(|it| it.epoch == own.epoch && it.successor == Some(node))
    }

    /// Asks the region's nodes to take part, and returns the reports of those that do.
    async fn ask_region(&self, topology: &Topology, own: &Promotion) -> BTreeMap<u64, (Report, Promotion)> {
        let Promotion { epoch, coordinator, is_automatic, .. } = *own;
        let reports =
            self.ask_nodes(self.region_nodes(topology), Call::Join { epoch, coordinator, is_automatic });
        let taking_part = reports.await.into_iter().filter_map(|(node, report)| {
            let promotion = report.promotion.clone().filter(|promotion| promotion.epoch == epoch)?;
            Some((node, (report, promotion)))
        });
        taking_part.collect()
    }

    /// Tries to fetch or make the plan. Returns whether it is saved. `heard` has each node's last answer.
    async fn agree(&self, own: &mut Promotion, heard: &mut BTreeMap<u64, Instant>) -> Result<bool> {
        let node = self.identity.node.0;
        let topology = self.replicated_topology().await?;
        let answers = self.ask_region(&topology, own).await;
        let coordinator =
            next_coordinator(node, own.coordinator, answers.iter().map(|(id, it)| (*id, &it.1)));
        let mut next = Promotion { coordinator, ..own.clone() };
        let mut plan = answers.values().find_map(|(_, theirs)| theirs.plan().cloned());
        if plan.is_none() && coordinator == node {
            heard.extend(answers.keys().map(|other| (*other, Instant::now())));
            let is_frozen = |it: &Promotion| it.coordinator == node && matches!(it.stage, Stage::Frozen(_));
            let mut nodes = self.region_nodes(&topology);
            nodes.retain(|other| match answers.get(other) {
                Some((_, theirs)) => !is_frozen(theirs),
                None => heard.entry(*other).or_insert_with(Instant::now).elapsed() < PARTICIPANT_TIMEOUT,
            });
            if nodes.is_empty() {
                plan = Some(self.make_plan(&topology, own, &answers).await?);
            }
        }
        // A node that is not in the plan learns from the others that it was removed.
        if let Some(plan) = plan.filter(|plan| plan.members.contains(&node)) {
            next.stage = Stage::Decided(plan);
        } else if coordinator == own.coordinator {
            return Ok(false);
        }
        self.folder.save_promotion(&next)?;
        self.placement.promotion.send_replace(Some(next.clone()));
        *own = next;
        Ok(own.plan().is_some())
    }

    async fn make_plan(
        &self,
        topology: &Topology,
        own: &Promotion,
        answers: &BTreeMap<u64, (Report, Promotion)>,
    ) -> Result<Plan> {
        let unavailable = |text: &'static str| Error::Unavailable(text.into());
        let successors = topology.successors();
        let present = successors.iter().filter(|node| answers.contains_key(node)).count();
        if own.is_automatic && present < blocking_minority(successors.len()) {
            return Err(unavailable("too few standbys answer: the others may still grant leases"));
        }
        // The nodes that do not answer may be making a plan of their own.
        let standbys = self.region_standbys(topology);
        let wins_tie = if self.placement.witness.is_some() {
            !is_quorum(&standbys, answers, false) && self.is_named_by_witness(own).await
        } else {
            has_first_standby(&standbys, answers)
        };
        if !is_quorum(&standbys, answers, wins_tie) {
            return Err(unavailable(NO_QUORUM));
        }
        let plan_group = |place: usize| {
            let participants = answers.iter().filter_map(|(node, (report, theirs))| match theirs.stage {
                Stage::Frozen(logs) => {
                    Some(Participant { node: *node, is_standby: report.is_standby, log: logs[place] })
                }
                _ => None,
            });
            GroupPromotion::plan(&participants.collect::<Vec<_>>())
        };
        let groups = (0..2).map(plan_group).collect::<Option<_>>();
        let groups = groups.ok_or_else(|| unavailable("no node has a copy of the metadata"))?;
        let region = self.site.region.clone().ok_or_else(|| unavailable("this node has no region"))?;
        let config = &self.placement.config;
        if !own.is_automatic {
            let lost = topology.current().filter(|node| !answers.contains_key(&node.id.0));
            let lost: Vec<_> = lost.map(|node| Identity { node: node.id, ..self.identity }).collect();
            let fence = async { generation::give_up(&body_storage::open(config, false).await?, &lost).await };
            if !matches!(timeout(FENCE_TIMEOUT, fence).await, Ok(Ok(()))) {
                // Meaning: the former primary region could start again as a second one.
                // Remedy: keep its nodes off until they
                // [return](docs/operate/failover.md#return-of-the-old-primary-region).
                tracing::warn!("cannot mark the lost nodes in their bucket: keep them switched off");
            }
        }
        let to = Succession {
            voters: future_voters(topology, &region),
            former_voters: self.voter_addresses(topology),
            bucket: copy_bucket_owner(config, self.identity, &topology.regions),
            region,
        };
        Ok(Plan { to, members: answers.keys().copied().collect(), groups })
    }

    /// Returns the nodes that remain after the promotion that this start completes.
    pub(crate) fn promoted_members(&self) -> Option<Vec<NodeId>> {
        Some(self.placement.active_promotion()?.plan()?.members.iter().copied().map(NodeId).collect())
    }

    /// Records a promotion in the metadata. Each of its nodes does so before it opens its stores.
    pub(super) async fn finish_promotion(&self) -> Result<()> {
        let Some(promotion) = self.placement.active_promotion() else { return Ok(()) };
        // The node has just joined a promotion, and restarts for it.
        let Stage::Applied(plan) = promotion.stage.clone() else { return std::future::pending().await };
        let old_bucket = self.expected_owner().await?;
        let finish = |now: &mut Topology| {
            if now.regions.epoch < promotion.epoch {
                now.regions.epoch = promotion.epoch;
                now.regions.turn += u64::from(now.regions.switch.is_some());
                // The old bucket is not this region's, even if its votes have been moved here before.
                let is_new = now.primary.as_ref() != Some(&plan.to.region);
                now.succeed(&plan.to, old_bucket.filter(|_| is_new));
            }
            Ok(())
        };
        self.registrar.roster().change_regions(finish).await?;
        if let Some(owner) = plan.to.bucket {
            standby::take_over(&self.mail_database(), owner).await?;
        }
        let finished = Promotion { stage: Stage::Finished(plan), ..promotion };
        // An observation from before the change must not be applied after it.
        let _observing = self.placement.observing.lock().await;
        self.folder.save_promotion(&finished)?;
        // Meaning: a [failover](docs/operate/failover.md) or a promotion.
        // Remedy: let the old region [return](docs/operate/failover.md#return-of-the-old-primary-region).
        tracing::warn!(epoch = finished.epoch, "this region is the primary one now");
        self.placement.promotion.send_replace(Some(finished));
        Ok(())
    }
}
