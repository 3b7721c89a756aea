//! Recovery after the permanent loss of a majority of voters: one survivor continues alone. Any commit that
//! the survivor never received is lost, even if the other voters acknowledged it. So an operator must confirm
//! the recovery.

use std::collections::{BTreeMap, BTreeSet};

use openraft::EntryPayload;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt, StorageHelper};
use sterna_storage_kv::lsm::write_batch::{WriteBatch, WriteBatchBuilder};
use sterna_storage_kv::{Version, data_loss};
use sterna_storage_types::{Error, Result, boxed};

use super::offline_group::OfflineGroup;
use crate::config::GroupConfig;
use crate::storage::member_history::era_of;
use crate::transport::NodeId;
use crate::type_config::{GroupMembership, LogEntry, MemberInfo, Proposal, Vote, log_id};

/// Versions (of 2^56) that a group skips when it continues with a single surviving node. None of the lost
/// nodes can have been this many versions ahead of that node.
pub(crate) const SKIPPED_VERSIONS: u64 = 1 << 40;

/// Returns a number that rises with each data loss before this version.
pub fn era_of_version(version: u64) -> u64 {
    version / SKIPPED_VERSIONS
}

/// The state that the survivor holds. A recovery loses all commits after this state, even if a majority
/// acknowledged them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurvivorState {
    /// Number of entries in the survivor's log. A recovery keeps even the entries that were never
    /// acknowledged.
    pub log_entries: u64,
    /// Term of the last entry.
    pub last_term: u64,
    /// Latest version that the tree's files contain. Later log entries are applied at the next start.
    pub version: Version,
    /// Voters of the group.
    pub voters: Vec<NodeId>,
}

/// The entries with which a group continues.
pub(super) struct Recovery {
    /// Index of the first one.
    pub(super) index: u64,
    /// A term in which no remaining node has an entry.
    pub(super) term: u64,
    pub(super) voters: BTreeSet<u64>,
    /// The incarnation of each voter and learner.
    pub(super) members: BTreeMap<u64, u64>,
}

/// Returns the state that this node holds. The group must be closed on this node.
#[boxed]
pub async fn inspect(config: &GroupConfig) -> Result<SurvivorState> {
    let mut closed = OfflineGroup::open(config).await?;
    let remains = closed.remains().await;
    closed.ending.end().await;
    remains
}

/// Makes this node the only voter. `accepted` must be the unchanged result of `inspect`, as proof that the
/// caller has seen what may be lost. The other voters must never start again with their existing folders,
/// since they would form a second group. All other voters and learners are removed; they can rejoin only with
/// an empty folder under a new id. The group must be closed on this node.
#[boxed]
pub async fn force_single_voter(config: &GroupConfig, accepted: &SurvivorState) -> Result<()> {
    let mut closed = OfflineGroup::open(config).await?;
    let kept = closed.force_single_voter(config.node, accepted).await;
    closed.ending.end().await;
    kept
}

impl OfflineGroup {
    async fn remains(&mut self) -> Result<SurvivorState> {
        let last = self.log.get_log_state().await?.last_log_id;
        let members = self.members().await?;
        Ok(SurvivorState {
            log_entries: last.map_or(0, |last| last.index + 1),
            last_term: last.map_or(0, |last| last.leader_id.term),
            version: Version(self.state.store().latest_version()),
            voters: members.voter_ids().map(NodeId).collect(),
        })
    }

    async fn force_single_voter(&mut self, node: NodeId, accepted: &SurvivorState) -> Result<()> {
        if self.remains().await? != *accepted {
            return Err(Error::Invalid(
                "the survivor's state has changed since it was inspected: inspect it again".into(),
            ));
        }
        let voted = self.log.read_vote().await?.map_or(0, |vote| vote.leader_id.term);
        let recovery = Recovery {
            index: accepted.log_entries,
            term: voted.max(accepted.last_term) + 1,
            voters: BTreeSet::from([node.0]),
            members: BTreeMap::from([(node.0, self.incarnation)]),
        };
        self.append_recovery(node.0, recovery).await
    }

    async fn members(&mut self) -> Result<GroupMembership> {
        let mut helper = StorageHelper::new(&mut self.log, &mut self.machine);
        let members = helper.get_membership().await;
        let members = members.map_err(|error| Error::Corrupt(error.to_string().into()))?;
        Ok(members.effective().membership().clone())
    }

    /// Appends two entries in a new term, unless the log has them: a record of the data loss, then the new
    /// membership. They depend only on `recovery` and the log before them.
    ///
    /// If a crash leaves only the first entry, the recovery must be repeated before any other voter starts.
    /// After such a crash, this node's log has the highest term. The node could therefore win an election
    /// among the old voters, although it may lack entries that they acknowledged.
    pub(super) async fn append_recovery(&mut self, node: u64, recovery: Recovery) -> Result<()> {
        let Recovery { index, term, voters, members } = recovery;
        let next = self.log.get_log_state().await?.last_log_id.map_or(0, |last| last.index + 1);
        if next > index + 1 {
            return Ok(());
        }
        if next <= index {
            self.folder.add_version_at_loss(self.last_version()?)?;
        }
        let era = era_of(&self.members().await?) + 1;
        let members = members.into_iter().map(|(node, incarnation)| (node, MemberInfo { incarnation, era }));
        let members = GroupMembership::new(vec![voters], members.collect::<BTreeMap<_, _>>());
        let members = members.map_err(|error| Error::Invalid(error.to_string().into()))?;
        let payloads = [EntryPayload::Normal(self.noted_loss(term)?), EntryPayload::Membership(members)];
        let entries = (index..).zip(payloads).filter(|(index, _)| *index >= next);
        let entries = entries.map(|(index, payload)| LogEntry { log_id: log_id(term, index), payload });
        self.log.save_vote(&Vote::new(term, node)).await?;
        let appended = self.log.blocking_append(entries.collect::<Vec<_>>()).await;
        appended.map_err(|error| Error::Unavailable(error.to_string().into()))?;
        self.folder.accept_lost_end()
    }

    /// Returns a proposal that records the data loss, at a version that no client has seen.
    fn noted_loss(&self, term: u64) -> Result<Proposal> {
        let version = Version(self.last_version()? + SKIPPED_VERSIONS);
        let mut builder = WriteBatchBuilder::new(&Proposal::head(term), version);
        builder.push(&[data_loss::data_loss_mutation()], version, false);
        Ok(Proposal(builder.finish()))
    }

    /// Returns the version of the last transaction in the log, or the tree's version if the tree's files
    /// contain all transactions.
    fn last_version(&self) -> Result<u64> {
        let store = self.state.store();
        let end = self.log.last().map_or(0, |last| last.index + 1);
        for index in (store.applied().index..end).rev() {
            for LogEntry { log_id, payload } in self.log.read(index, index + 1, 1)? {
                let EntryPayload::Normal(proposal) = payload else { continue };
                let (term, batch) = proposal.parts()?;
                if term == log_id.leader_id.term {
                    return Ok(WriteBatch::decode(&batch)?.last().0.max(store.latest_version()));
                }
            }
        }
        Ok(store.latest_version())
    }
}
