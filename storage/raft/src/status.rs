//! Status of a group for operators.

use std::sync::atomic::Ordering;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use sterna_storage_kv::local::REOPEN_FREE_SEGMENTS;
use sterna_storage_kv::lsm::commit_queue::Maintenance;
use sterna_storage_kv::{Version, durable_fs};
use sterna_storage_types::{Error, Result, boxed, spawn_blocking};

use super::group::Group;
use super::storage::state_machine;
use crate::transport::NodeId;

/// Status of a group as one node sees it.
#[derive(Debug, Clone)]
pub struct Status {
    /// The group's name.
    pub group: String,
    /// The node that reports this status.
    pub node: NodeId,
    /// Role of the node in the group.
    pub role: Role,
    /// Current term. Each election raises it.
    pub term: u64,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// Number of entries in the node's log, including purged ones.
    pub log_entries: u64,
    /// Number of applied entries.
    pub applied_entries: u64,
    /// Number of log entries whose writes have been flushed to the files of the LSM tree.
    pub persisted_entries: u64,
    /// Number of purged entries. A voter that needs one of them receives a snapshot.
    pub purged_entries: u64,
    /// Latest readable version.
    pub version: Version,
    /// Members by ascending id.
    pub members: Vec<MemberStatus>,
    /// Why the group has stopped on this node; `None` while it runs.
    pub stopped_reason: Option<String>,
}

/// A member as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    /// Node id.
    pub node: NodeId,
    /// Whether it is a voter; otherwise it is a learner.
    pub is_voter: bool,
    /// Number of entries in the leader's log that the member has not confirmed. Only the leader knows this
    /// number, and only after the member's first response.
    pub lag_entries: Option<u64>,
}

/// Role of a node in a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Not a member yet.
    New,
    /// Has a replica and no vote.
    Learner,
    /// Votes and follows the leader.
    Follower,
    /// Has started an election.
    Candidate,
    /// Leads the group.
    Leader,
    /// Has stopped: see [`Status::stopped_reason`].
    Stopped,
}

#[boxed]
impl Group {
    /// Returns true if the group stopped because the disk was full, and there is now enough free space to
    /// reopen it. A stopped group does not resume by itself.
    pub fn can_reopen(&self) -> bool {
        let is_full = |error: Option<Error>| matches!(error, Some(Error::DiskFull(_)));
        let has_stopped = self.raft.metrics().borrow_watched().running_state.is_err();
        let was_full = is_full(self.log.failure()) || is_full(self.state.apply_error.lock().clone());
        // Flush and compaction continue in a stopped group, so their errors show whether the disk is still
        // full.
        let is_tidy = self.state.store().write_stall().is_none()
            && [Maintenance::Flush, Maintenance::Compaction]
                .iter()
                .all(|chore| self.state.inbox.trouble(*chore).is_none());
        has_stopped
            && was_full
            && is_tidy
            && durable_fs::has_free_space(
                &self.config.path,
                self.config.log_segment_octets * REOPEN_FREE_SEGMENTS,
            )
    }

    /// Returns the status of the group on this node.
    pub fn status(&self) -> Status {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched().clone();
        let trouble = self.stopped_reason(&metrics.running_state.err().map(|error| error.to_string()));
        let role = match metrics.state {
            _ if trouble.is_some() => Role::Stopped,
            ServerState::Leader => Role::Leader,
            ServerState::Candidate => Role::Candidate,
            ServerState::Follower => Role::Follower,
            _ if self.is_new() => Role::New,
            _ => Role::Learner,
        };
        let voters: Vec<u64> = metrics.membership_config.voter_ids().collect();
        let member = |(node, _): (&u64, _)| MemberStatus {
            node: NodeId(*node),
            is_voter: voters.contains(node),
            lag_entries: if role == Role::Leader { self.lag_of(*node) } else { None },
        };
        let progress = *self.state.progress.borrow();
        Status {
            group: self.name().to_owned(),
            node: self.config.node,
            role,
            term: metrics.current_term,
            leader: metrics.current_leader.map(NodeId),
            log_entries: metrics.last_log_index.map_or(0, |index| index + 1),
            applied_entries: progress.next,
            persisted_entries: self.state.store().persisted().0,
            purged_entries: metrics.purged.map_or(0, |purged| purged.index + 1),
            version: Version(progress.version),
            members: metrics.membership_config.nodes().map(member).collect(),
            stopped_reason: trouble,
        }
    }

    fn stopped_reason(&self, failure: &Option<String>) -> Option<String> {
        if self.is_superseded.load(Ordering::Acquire) {
            let text = "this node's id is registered in the group with a different data folder: \
                        put the registered folder back, or replace the node if the others have a quorum";
            return Some(text.into());
        }
        failure.clone()
    }

    /// Hashes the whole state and returns the hash with the version that was read. Members with the same
    /// state return the same hash.
    pub async fn hash(&self) -> Result<(Version, [u8; 32])> {
        let store = self.state.store();
        let hashed = spawn_blocking(move || state_machine::hash(&store)).await;
        hashed.unwrap_or(Err(sterna_storage_types::Error::Closed))
    }
}
