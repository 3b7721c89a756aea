//! Decides whether a damaged replica may be replaced, and begins that (`docs/develop/decisions/0049`).
//!
//! The replica withdraws from its group, and the node restarts. On the way it moves the folder aside, and the next
//! process treats that as an old copy.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::checked_file;
use sterna_storage_raft::{Group, NodeId, Role, Status};
use sterna_storage_types::{Error, Result, Timestamp, spawn_blocking};
use tokio::time::Instant;

use crate::copies::old_copies;
use crate::node::ClusterNode;
use crate::replica_health::{self, ReplicaHealth, has_sound_majority};

/// Shortest time between two rebuilds of one replica, so that a failing disk does not restart its node in a loop.
///
/// Past the limit: the replica keeps its damaged files and its vote until the time is over.
/// Test: `damaged_voters_are_rebuilt_in_turn`.
const REBUILD_INTERVAL: Duration = Duration::from_secs(3600);
/// Pause after a withdrawal or a transfer of the leadership has failed. Each attempt can delay commits.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Rebuilds the replicas of a node.
pub(super) struct Rebuild {
    pub(super) node: Arc<ClusterNode>,
    /// When this process has found the damage of each group.
    found: BTreeMap<String, Instant>,
    not_before: Instant,
}

impl Rebuild {
    pub(super) fn new(node: Arc<ClusterNode>) -> Self {
        Self { node, found: BTreeMap::new(), not_before: Instant::now() }
    }

    /// Notes that a group has no damage.
    pub(super) fn forget(&mut self, group: &Group) {
        self.found.remove(group.name());
    }

    /// Gives up the leadership of a damaged group. Returns why its replica must be kept for now, if it must.
    pub(super) async fn prepare(&mut self, group: &Group) -> Option<String> {
        let age = self.found.entry(group.name().to_owned()).or_insert_with(Instant::now).elapsed();
        let status = group.status();
        let voters: Vec<NodeId> = status.members.iter().filter(|it| it.is_voter).map(|it| it.node).collect();
        let others: Vec<NodeId> = voters.iter().copied().filter(|voter| *voter != status.node).collect();
        let others = replica_health::ask(&*self.node.caller, &others, group.name(), Some(age)).await;
        if status.role == Role::Leader {
            self.hand_over(group, &status, &others).await;
        }
        if let Some(obstacle) = self.own_obstacle(group).await {
            return Some(obstacle.to_owned());
        }
        let is_leader = group.status().role == Role::Leader;
        group_obstacle(status.node, &voters, &others)
            .or_else(|| is_leader.then(|| "it still leads".to_owned()))
    }

    async fn hand_over(&mut self, group: &Group, status: &Status, others: &[(NodeId, ReplicaHealth)]) {
        let is_fit = |node: NodeId| {
            others.contains(&(node, ReplicaHealth::Sound))
                || others.contains(&(node, ReplicaHealth::Checking))
        };
        let fit = status.members.iter().filter(|member| is_fit(member.node));
        let best = fit.filter_map(|member| Some((member.lag_entries?, member.node))).min();
        let Some((_, next)) = best.filter(|_| Instant::now() >= self.not_before) else { return };
        tracing::info!(group = group.name(), to = %next, "replica damaged, transferring the leadership");
        if let Err(error) = group.transfer(next).await {
            self.not_before = Instant::now() + RETRY_PAUSE;
            tracing::debug!(%error, "cannot transfer the leadership of a damaged replica");
        }
    }

    async fn own_obstacle(&self, group: &Group) -> Option<&'static str> {
        let node = &self.node;
        let is_switching = node.placement.topology().is_some_and(|it| it.regions.switch.is_some());
        let is_changing = is_switching || node.placement.active_promotion().is_some();
        Some(match () {
            () if node.is_standby() => "a standby cannot take over while it is rebuilt, so replace this node",
            () if node.engines.moving.is_some() => "metadata.move_to is set",
            () if is_changing => "the regions are changing their roles",
            () if node.groups().iter().any(|group| old_copies::is_replaced(group)) => {
                "an earlier rebuild of this node is unfinished"
            }
            () if !group.is_member() || group.has_unfinished_change() => {
                "the members of the group are changing"
            }
            () if !group.has_room_for_copy() => "the disk has no room for a second copy",
            () if self.was_just_rebuilt(group).await => {
                "it was rebuilt less than an hour ago, so check the disk"
            }
            () => return None,
        })
    }

    async fn was_just_rebuilt(&self, group: &Group) -> bool {
        let path = time_file(group);
        let saved = spawn_blocking(move || checked_file::read(&path).ok().flatten()).await.ok().flatten();
        let Some(millis) = saved.and_then(|octets| octets.first_chunk().copied()) else { return false };
        let last = Timestamp::from_millis(i64::from_le_bytes(millis));
        let Ok(now) = self.node.mail_database().now().await else { return true };
        last.minus(REBUILD_INTERVAL) < now && now < last.plus(REBUILD_INTERVAL)
    }

    /// Withdraws the replica and requests the restart. After a failure the replica takes part as before.
    pub(super) async fn begin(&mut self, group: &Group) -> Result<()> {
        if Instant::now() < self.not_before {
            return Ok(());
        }
        let begun = self.withdraw(group).await;
        self.not_before = Instant::now() + RETRY_PAUSE;
        begun
    }

    async fn withdraw(&self, group: &Group) -> Result<()> {
        let now = self.node.mail_database().now().await?;
        let withdrawal = group.withdraw().await?;
        let path = time_file(group);
        let saved = spawn_blocking(move || checked_file::write(&path, &now.as_millis().to_le_bytes())).await;
        saved.unwrap_or(Err(Error::Closed))?;
        withdrawal.confirm();
        self.node.placement.request_restart("a damaged replica is rebuilt");
        Ok(())
    }
}

/// Returns the file beside a group's folder that has the time of its last rebuild, by the store clock.
fn time_file(group: &Group) -> PathBuf {
    group.config().path.with_file_name(format!("{}-rebuilt", group.name()))
}

/// Returns why the other voters cannot do without the replica of the node `own`, if they cannot.
fn group_obstacle(own: NodeId, voters: &[NodeId], others: &[(NodeId, ReplicaHealth)]) -> Option<String> {
    let is_voter = voters.contains(&own);
    if is_voter && voters.len() < 3 {
        return Some("the group has no quorum without it".to_owned());
    }
    let goes_first = |(node, health): &(NodeId, ReplicaHealth)| match health {
        ReplicaHealth::Rebuilding => true,
        ReplicaHealth::Damaged => is_voter && *node < own,
        _ => false,
    };
    if has_sound_majority(others, voters.len()) && !others.iter().any(goes_first) {
        return None;
    }
    let unsound = others.iter().filter(|(_, health)| *health != ReplicaHealth::Sound);
    let reasons: Vec<_> =
        unsound.map(|(node, health)| format!("node {node} {}", health.predicate())).collect();
    Some(reasons.join("; "))
}

#[cfg(test)]
mod tests {
    use super::ReplicaHealth::{Checking, Damaged, NotVoting, Rebuilding, Sound, Unknown};
    use super::*;

    /// Decides for the node `own` in a group whose voters have the numbers from 1 on.
    fn may_rebuild(own: u64, voters: &[ReplicaHealth]) -> bool {
        let all: Vec<_> = (1..).map(NodeId).zip(voters.iter().copied()).collect();
        let numbers: Vec<_> = all.iter().map(|(node, _)| *node).collect();
        let others: Vec<_> = all.into_iter().filter(|(node, _)| node.0 != own).collect();
        group_obstacle(NodeId(own), &numbers, &others).is_none()
    }

    #[test]
    fn rebuild_needs_sound_majority_of_others() {
        assert!(may_rebuild(1, &[Damaged, Sound, Sound]));
        assert!(!may_rebuild(1, &[Damaged]) && !may_rebuild(1, &[Damaged, Sound]));
        for other in [Checking, Damaged, Rebuilding, NotVoting, Unknown] {
            assert!(!may_rebuild(1, &[Damaged, Sound, other]), "{other:?}");
        }
        let five = [Damaged, Damaged, Sound, Sound, Sound];
        assert!(may_rebuild(1, &five) && !may_rebuild(2, &five));
        assert!(!may_rebuild(2, &[Rebuilding, Damaged, Sound, Sound, Sound]));
        assert!(may_rebuild(9, &[Sound]) && !may_rebuild(9, &[Damaged]), "a learner");
    }
}
