//! Makes several learners the voters of their group, after the old voters are lost. The learners must have
//! stopped receiving entries. Those with the longest log append the same two entries as in `quorum_loss`, and
//! the others get the rest of that log from the leader that they elect.

use std::collections::{BTreeMap, BTreeSet};

use openraft::storage::{RaftLogReader, RaftLogStorage};
use serde::{Deserialize, Serialize};
use sterna_storage_types::{Result, boxed};

use super::offline_group::OfflineGroup;
use super::quorum_loss::Recovery;
use crate::config::GroupConfig;
use crate::storage::replica_folder::ReplicaFolder;

/// The end of a node's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    /// Incarnation of the folder.
    pub incarnation: u64,
    /// The highest term that the node has seen.
    pub term: u64,
    /// Term of the last entry.
    pub last_term: u64,
    /// Number of entries.
    pub entries: u64,
}

/// A node that takes part in a promotion.
#[derive(Debug, Clone, Copy)]
pub struct Participant {
    /// Node id.
    pub node: u64,
    /// Whether it is to become a voter.
    pub is_standby: bool,
    /// The end of its log.
    pub log: LogEnd,
}

/// How a group continues. All participants must apply the same value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupPromotion {
    /// Term of the last entry of the log that is kept.
    last_term: u64,
    /// Length of that log.
    entries: u64,
    /// Term of the entries that are appended.
    term: u64,
    voters: BTreeSet<u64>,
    /// The incarnation of each voter and learner.
    members: BTreeMap<u64, u64>,
}

/// Returns the end of this node's log. The group must be closed on this node.
#[boxed]
pub async fn log_end(config: &GroupConfig) -> Result<LogEnd> {
    let mut closed = OfflineGroup::open(config).await?;
    let end = closed.log_end().await;
    closed.ending.end().await;
    end
}

#[boxed]
impl GroupPromotion {
    /// Keeps the best log among the standbys. Returns `None` if none of them has an entry.
    pub fn plan(participants: &[Participant]) -> Option<Self> {
        let standbys = participants.iter().filter(|one| one.is_standby && one.log.entries > 0);
        let (last_term, entries) = standbys.clone().map(|one| (one.log.last_term, one.log.entries)).max()?;
        let members = participants.iter().filter(|one| one.is_standby || one.log.entries > 0);
        Some(Self {
            last_term,
            entries,
            term: participants.iter().map(|one| one.log.term).max()? + 1,
            voters: standbys.filter(|one| one.log.last_term == last_term).map(|one| one.node).collect(),
            members: members.map(|one| (one.node, one.log.incarnation)).collect(),
        })
    }

    /// Prepares this node's folder. May be repeated until the group is opened for the first time.
    pub async fn apply(&self, config: &GroupConfig) -> Result<()> {
        let folder = ReplicaFolder::of(config);
        folder.resume()?;
        let mut closed = OfflineGroup::open(config).await?;
        let is_usable = self.continue_log(&mut closed, config.node.0).await;
        closed.ending.end().await;
        if is_usable? { Ok(()) } else { folder.replace() }
    }

    /// Returns false if the log may contain entries that the kept log lacks. The node may have applied them, so
    /// it needs a new replica.
    async fn continue_log(&self, closed: &mut OfflineGroup, node: u64) -> Result<bool> {
        let own = closed.log_end().await?;
        let is_kept = own.last_term == self.last_term && own.entries == self.entries;
        if is_kept || own.last_term == self.term {
            let Self { entries, term, voters, members, .. } = self.clone();
            closed.append_recovery(node, Recovery { index: entries, term, voters, members }).await?;
            return Ok(true);
        }
        // One leader has written all entries of a term, so the shorter log is a prefix of the longer one.
        Ok(own.entries == 0 || (own.last_term == self.last_term && own.entries < self.entries))
    }
}

impl OfflineGroup {
    async fn log_end(&mut self) -> Result<LogEnd> {
        let last = self.log.get_log_state().await?.last_log_id;
        let last_term = last.map_or(0, |last| last.leader_id.term);
        let voted = self.log.read_vote().await?.map_or(0, |vote| vote.leader_id.term);
        let entries = last.map_or(0, |last| last.index + 1);
        Ok(LogEnd { incarnation: self.incarnation, term: voted.max(last_term), last_term, entries })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(node: u64, is_standby: bool, last_term: u64, entries: u64) -> Participant {
        let log = LogEnd { incarnation: 10 * node, term: last_term + node, last_term, entries };
        Participant { node, is_standby, log }
    }

    #[test]
    fn only_prefixes_of_best_log_vote() {
        let all = [at(1, true, 3, 50), at(2, true, 3, 48), at(3, true, 2, 60), at(4, false, 3, 55)];
        let plan = GroupPromotion::plan(&[&all[..], &[at(5, false, 0, 0), at(6, true, 0, 0)]].concat());
        let plan = plan.expect("a standby has a log");
        assert_eq!((plan.last_term, plan.entries, plan.term), (3, 50, 8));
        assert_eq!(plan.voters, [1, 2].into());
        assert_eq!(plan.members.into_keys().collect::<Vec<_>>(), [1, 2, 3, 4, 6]);
        assert_eq!(GroupPromotion::plan(&[at(1, true, 0, 0), at(2, false, 3, 9)]), None);
    }
}
