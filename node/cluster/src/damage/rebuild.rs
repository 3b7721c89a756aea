//! Decides whether a damaged replica may be replaced, and begins that (`docs/develop/decisions.md#damaged-replicas`).
//!
//! The replica withdraws from its group, and the node restarts. On the way it moves the folder aside, and the next
//! process treats that as an old copy.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use sterna_storage_kv::test_limits::lowered;
use sterna_storage_kv::{Engine, checked_file};
use sterna_storage_raft::{Group, NodeId, Role};
use sterna_storage_types::{Backoff, Error, Result, Timestamp, spawn_blocking};
use tokio::time::Instant;

use super::scrub::DEVICE_OUTAGE;
use crate::copies::old_copies;
use crate::node::ClusterNode;
use crate::replica_health::{self, Demands, ReplicaHealth, has_sound_majority};

/// Shortest time between two rebuilds of one replica, so that a failing disk does not restart its node in a loop.
///
/// Past the limit: the replica keeps its damaged files and its vote until the time is over.
const REBUILD_INTERVAL: Duration = Duration::from_secs(3600);
/// First and longest pause after a withdrawal or a transfer of the leadership has failed. Each attempt can delay
/// commits.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_secs(10), Duration::from_secs(600)];
/// The voters check their files anew if the rebuild has been impossible for this long.
const CHECK_VALIDITY: Duration = Duration::from_secs(600);
/// Maximum entries that a voter may lag when it is given the leadership. Commits wait until it has them.
const SUCCESSOR_LAG_ENTRIES: u64 = 64;

/// Rebuilds the replicas of a node.
pub(super) struct Rebuild {
    pub(super) node: Arc<ClusterNode>,
    damaged: BTreeMap<String, Preparation>,
    backoff: Backoff,
    not_before: Instant,
}

/// What the earlier rounds have left for a damaged group.
#[derive(Default)]
struct Preparation {
    /// The group's version in the previous round. A voter that lacks it lags.
    version: u64,
    /// When the voters were first and last asked to check their files.
    asked: Option<(Instant, Instant)>,
}

impl Rebuild {
    pub(super) fn new(node: Arc<ClusterNode>) -> Self {
        let backoff = Backoff::new(RETRY_PAUSES[0], RETRY_PAUSES[1]).with_jitter(0.5);
        Self { node, damaged: BTreeMap::new(), backoff, not_before: Instant::now() }
    }

    /// Notes that a group has no damage.
    pub(super) fn forget(&mut self, group: &Group) {
        self.damaged.remove(group.name());
        if self.damaged.is_empty() {
            self.backoff.reset();
        }
    }

    /// Gives up the leadership of a damaged group. Returns why its replica must be kept for now, if it must.
    pub(super) async fn prepare(&mut self, group: &Group) -> Option<String> {
        let latest = group.read_version().await.ok().map(|version| version.0);
        let preparation = self.damaged.entry(group.name().to_owned()).or_default();
        let version = preparation.version;
        preparation.version = latest.unwrap_or(version);
        let (others, obstacle) = self.ask_voters(group, Demands { version, ..Demands::default() }).await;
        self.hand_over(group, &others).await;
        if let Some(obstacle) = self.own_obstacle(group).await.map(str::to_owned).or(obstacle) {
            return Some(obstacle);
        }
        // Only a rebuild that nothing else prevents is worth a read of all files on each voter. The voters also
        // compare their content, or the copy of a wrong leader would make it a majority.
        let now = Instant::now();
        let asked = &mut self.damaged.entry(group.name().to_owned()).or_default().asked;
        let first = asked.filter(|(_, last)| now < *last + CHECK_VALIDITY).map_or(now, |(first, _)| first);
        *asked = Some((first, now));
        let (_, obstacle) = self
            .ask_voters(group, Demands { version, checked_within: Some(now - first), ..Demands::default() })
            .await;
        obstacle.or_else(|| (group.status().role == Role::Leader).then(|| "it still leads".to_owned()))
    }

    /// Returns the answers of the other voters, and why these cannot do without this replica.
    async fn ask_voters(
        &self,
        group: &Group,
        demands: Demands,
    ) -> (Vec<(NodeId, ReplicaHealth)>, Option<String>) {
        let status = group.status();
        let voters: Vec<NodeId> = status.members.iter().filter(|it| it.is_voter).map(|it| it.node).collect();
        let others: Vec<NodeId> = voters.iter().copied().filter(|voter| *voter != status.node).collect();
        let others = replica_health::ask(&*self.node.caller, &others, group.name(), demands).await;
        let obstacle = group_obstacle(status.node, status.leader, &voters, &others);
        (others, obstacle)
    }

    /// Transfers the leadership to a sound voter that has nearly all entries. Only a leader knows of such a voter.
    async fn hand_over(&mut self, group: &Group, others: &[(NodeId, ReplicaHealth)]) {
        let members = group.status().members;
        let sound = members.iter().filter(|member| others.contains(&(member.node, ReplicaHealth::Sound)));
        let best = sound.filter_map(|member| Some((member.lag_entries?, member.node))).min();
        let best = best.filter(|(lag, _)| *lag <= SUCCESSOR_LAG_ENTRIES && Instant::now() >= self.not_before);
        let Some((_, next)) = best else { return };
        tracing::info!(group = group.name(), to = %next, "replica damaged, transferring the leadership");
        if let Err(error) = group.transfer(next).await {
            self.not_before = Instant::now() + self.backoff.next_delay();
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
            () if group.health().may_be_outage(DEVICE_OUTAGE) => {
                "the disk has refused reads for less than a minute"
            }
            () if !group.has_room_for_copy() => "the disk has no room for a second copy",
            () if self.was_just_rebuilt(group).await => {
                "it was rebuilt less than an hour ago, so check the disk"
            }
            () => return None,
        })
    }

    async fn was_just_rebuilt(&self, group: &Group) -> bool {
        let last = last_rebuild(group).await.filter(|last| !last.is_first_attempt_on(group));
        let Some(last) = last.map(|last| last.time) else { return false };
        let Ok(now) = self.node.mail_database().now().await else { return true };
        let interval = Duration::from_secs(lowered("rebuild_seconds", REBUILD_INTERVAL.as_secs()));
        last.minus(interval) < now && now < last.plus(interval)
    }

    /// Withdraws the replica and requests the restart. After a failure the replica takes part as before.
    pub(super) async fn begin(&mut self, group: &Group) -> Result<()> {
        if Instant::now() < self.not_before {
            return Ok(());
        }
        let begun = self.withdraw(group).await;
        self.not_before = Instant::now() + self.backoff.next_delay();
        begun
    }

    async fn withdraw(&self, group: &Group) -> Result<()> {
        let now = self.node.mail_database().now().await?;
        let withdrawal = group.withdraw().await?;
        // Another node may have decided at the same time, perhaps for the other group. At least one sees the other.
        // If both give way, the jitter of their pauses decides.
        if let (_, Some(obstacle)) = self.ask_voters(group, Demands::default()).await {
            return Err(Error::Unavailable(obstacle.into()));
        }
        let is_repeated =
            last_rebuild(group).await.is_some_and(|last| last.incarnation == group.incarnation());
        let content = [
            &now.as_millis().to_le_bytes()[..],
            &group.incarnation().to_le_bytes(),
            &[u8::from(is_repeated)],
        ]
        .concat();
        let path = time_file(group);
        let saved = spawn_blocking(move || checked_file::write(&path, &content)).await;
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

/// The content of that file.
struct LastRebuild {
    time: Timestamp,
    /// The incarnation of the folder that has withdrawn.
    incarnation: u64,
    /// Whether that folder had withdrawn before.
    is_repeated: bool,
}

impl LastRebuild {
    /// Returns whether a crash may have kept the folder in its place, which earns another attempt at once. A folder
    /// that cannot be moved earns no more.
    fn is_first_attempt_on(&self, group: &Group) -> bool {
        self.incarnation == group.incarnation() && !self.is_repeated
    }
}

async fn last_rebuild(group: &Group) -> Option<LastRebuild> {
    let path = time_file(group);
    let saved = spawn_blocking(move || checked_file::read(&path).ok().flatten()).await.ok().flatten()?;
    let (millis, rest) = saved.split_first_chunk()?;
    Some(LastRebuild {
        time: Timestamp::from_millis(i64::from_le_bytes(*millis)),
        incarnation: rest.first_chunk().map_or(0, |octets| u64::from_le_bytes(*octets)),
        is_repeated: rest.get(8) == Some(&1),
    })
}

/// Returns why the other voters cannot do without the replica of the node `own`, if they cannot.
fn group_obstacle(
    own: NodeId,
    leader: Option<NodeId>,
    voters: &[NodeId],
    others: &[(NodeId, ReplicaHealth)],
) -> Option<String> {
    if voters.contains(&own) && voters.len() < 3 {
        return Some("the group has no quorum without it".to_owned());
    }
    // The copy comes from the leader.
    let must_wait = others.iter().any(|(node, health)| {
        *health == ReplicaHealth::Rebuilding || (Some(*node) == leader && *health != ReplicaHealth::Sound)
    });
    if has_sound_majority(others, voters.len()) && !must_wait {
        return None;
    }
    let unsound = others.iter().filter(|(_, health)| *health != ReplicaHealth::Sound);
    let reasons: Vec<_> =
        unsound.map(|(node, health)| format!("node {node} {}", health.predicate())).collect();
    Some(reasons.join("; "))
}

#[cfg(test)]
mod tests {
    use super::ReplicaHealth::{Checking, Damaged, Disputed, Lagging, NotVoting, Rebuilding, Sound, Unknown};
    use super::*;

    /// Decides for the node `own` in a group whose voters have the numbers from 1 on. The last one leads.
    fn may_rebuild(own: u64, voters: &[ReplicaHealth]) -> bool {
        let all: Vec<_> = (1..).map(NodeId).zip(voters.iter().copied()).collect();
        let numbers: Vec<_> = all.iter().map(|(node, _)| *node).collect();
        let others: Vec<_> = all.into_iter().filter(|(node, _)| node.0 != own).collect();
        group_obstacle(NodeId(own), numbers.last().copied(), &numbers, &others).is_none()
    }

    #[test]
    fn rebuild_needs_sound_majority_of_others() {
        assert!(may_rebuild(1, &[Damaged, Sound, Sound]));
        assert!(!may_rebuild(1, &[Damaged]) && !may_rebuild(1, &[Damaged, Sound]));
        for other in [Checking, Lagging, Damaged, Disputed, Rebuilding, NotVoting, Unknown] {
            assert!(!may_rebuild(1, &[Damaged, Sound, other]), "{other:?}");
        }
        let five = [Damaged, Damaged, Sound, Sound, Sound];
        assert!(may_rebuild(1, &five) && may_rebuild(2, &five), "the first may be blocked for good");
        assert!(!may_rebuild(1, &[Damaged, Sound, Sound, Sound, Checking]));
        assert!(!may_rebuild(2, &[Rebuilding, Damaged, Sound, Sound, Sound]));
        assert!(may_rebuild(9, &[Sound]) && !may_rebuild(9, &[Damaged]), "a learner");
    }
}
