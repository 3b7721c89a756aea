//! Membership: bootstraps the group, then changes its members through the leader, one change at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, InitializeError, RaftError};
use openraft::raft::ClientWriteResponse;
use openraft::{ChangeMembers, Instant as _, Raft};
use sterna_storage_types::{Error, Result, boxed};

use crate::group::Group;
use crate::rpc::client::{CALL_TIMEOUT, Target};
use crate::rpc::message::{AdminCommand, ReplicaInfo, Request, Response, unexpected_response};
use crate::storage::identity::has_replaced;
use crate::storage::state_machine::StateMachine;
use crate::transport::NodeId;
use crate::type_config::{MemberInfo, Types};

/// Timeout of a membership change.
///
/// Past the limit: `sterna cluster` commands fail: check `sterna cluster status`, then repeat.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a membership change waits for a new voter to catch up, or for a concurrent change to end. The
/// wait counts towards [`MEMBERSHIP_TIMEOUT`].
///
/// Past the limit: `sterna cluster add` reports that the node is still copying: repeat the command.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 3 } else { 20 });
/// Maximum entries that a learner may lag when it is promoted to a voter.
const PROMOTION_LAG_ENTRIES: u64 = 64;

/// How often the progress of a change is checked.
const STEP: Duration = Duration::from_millis(20);

pub(crate) type Changed = Result<ClientWriteResponse<Types>, RaftError<Types, ClientWriteError<Types>>>;

#[boxed]
impl Group {
    /// Creates the group with these nodes as voters. All of them must have opened the group with empty
    /// folders, and this node must be among them. Call this once per group, on one node. Fails with `Exists`
    /// if one of the nodes belongs to a group already.
    pub async fn bootstrap(&self, members: &[NodeId]) -> Result<()> {
        let mut voters = BTreeMap::new();
        for node in members {
            let ReplicaInfo { incarnation, is_new } = self.identify(*node).await?;
            if !is_new {
                return Err(Error::Exists(format!("group {} on node {node}", self.name()).into()));
            }
            voters.insert(node.0, MemberInfo { incarnation, era: 0 });
        }
        match self.raft.initialize(voters).await {
            Ok(()) => Ok(()),
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {
                Err(Error::Exists(format!("group {}", self.name()).into()))
            }
            Err(error) => Err(Error::Invalid(error.to_string().into())),
        }
    }

    /// Adds the node as a learner, which keeps a current replica and has no vote. The node must have opened
    /// the group with an empty folder, and no other folder may ever have used the node's id. Otherwise the
    /// call fails with `Exists`.
    pub async fn add_learner(&self, node: NodeId) -> Result<()> {
        self.run_on_leader(AdminCommand::AddLearner(node.0)).await
    }

    /// Makes the node a voter, after first adding it as a learner (see [`Group::add_learner`]). Fails with
    /// `Unavailable` if the node does not catch up in time. The node then keeps catching up as a learner, and
    /// a later call makes it a voter.
    ///
    /// If the node is already a member but has replaced its folder, it is first removed from the group.
    /// [`Group::add_learner`] does the same.
    pub async fn add_voter(&self, node: NodeId) -> Result<()> {
        self.run_on_leader(AdminCommand::AddVoter(node.0)).await
    }

    /// Removes the node from the group. Its id must not be used again.
    pub async fn remove(&self, node: NodeId) -> Result<()> {
        self.run_on_leader(AdminCommand::Remove(node.0)).await
    }

    /// Makes `new` a voter and removes the voter `old`. This is a single change, so no intermediate set of
    /// voters needs `old` for its majority. Fails with `Unavailable` if this member is not the leader, or
    /// while `new` is still catching up.
    pub async fn replace_voter(&self, old: NodeId, new: NodeId) -> Result<()> {
        let replaced = async {
            self.catch_up(new.0).await?;
            let change = vec![
                ChangeMembers::AddVoterIds(BTreeSet::from([new.0])),
                ChangeMembers::RemoveVoters(BTreeSet::from([old.0])),
            ];
            self.change_voters(ChangeMembers::Batch(change)).await
        };
        self.as_leader(replaced.await)
    }

    /// Makes the voter a learner: it keeps a current replica and has no vote. Fails with `Unavailable` if
    /// this member is not the leader. If `node` is the leader itself, the call transfers the leadership but
    /// does not demote the node.
    pub async fn demote(&self, node: NodeId) -> Result<()> {
        if node == self.config.node {
            self.transfer_to_best().await;
            return Ok(());
        }
        let change = ChangeMembers::RemoveVoters(BTreeSet::from([node.0]));
        let demoted = self.change_members(move |raft| {
            let change = change.clone();
            async move { raft.change_membership(change, true).await }
        });
        self.as_leader(demoted.await)
    }

    /// Returns whether the group is in joint consensus, between the two steps of a change of voters. Until
    /// the second step, commits also need a majority of the old voters. The group stays in this state if the
    /// leader stops between the steps.
    pub fn has_unfinished_change(&self) -> bool {
        self.raft.metrics().borrow_watched().membership_config.membership().get_joint_config().len() > 1
    }

    /// Performs the second step of an unfinished change of voters. Fails with `Unavailable` if this member is
    /// not the leader.
    pub async fn finish_change(&self) -> Result<()> {
        let finished = self.change_members(|raft| async move {
            // An empty change moves the group to the new voters that the first step named.
            let change = ChangeMembers::<u64, MemberInfo>::AddVoterIds(BTreeSet::new());
            raft.change_membership(change, true).await
        });
        self.as_leader(finished.await)
    }

    fn as_leader(&self, changed: Result<(), ChangeError>) -> Result<()> {
        changed.map_err(|error| match error {
            ChangeError::NotLeader(_) => {
                Error::Unavailable(format!("this node does not lead the group {}", self.name()).into())
            }
            ChangeError::Error(error) => error,
        })
    }

    /// Transfers the leadership to the voter `to`.
    pub async fn transfer(&self, to: NodeId) -> Result<()> {
        self.run_on_leader(AdminCommand::Transfer(to.0)).await
    }

    async fn run_on_leader(&self, manage: AdminCommand) -> Result<()> {
        match self.route.call_leader(&Request::Manage(manage), MEMBERSHIP_TIMEOUT).await {
            Ok(Response::Managed(())) => Ok(()),
            Ok(_) => Err(unexpected_response()),
            Err(Error::CommitUnknown) => Err(Error::Unavailable(
                "no response, the change may have been made: check the group's status".into(),
            )),
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn run_as_leader(&self, manage: AdminCommand) -> Response {
        if self.current_leader() != Some(self.config.node) {
            return Response::NotLeader(self.current_leader().map(|leader| leader.0));
        }
        let outcome = match manage {
            AdminCommand::AddLearner(node) => self.add_member(node).await,
            AdminCommand::AddVoter(node) => self.promote(node).await,
            AdminCommand::Remove(node) if node == self.config.node.0 => {
                // A leader does not remove itself. It transfers the leadership, and the next leader removes
                // this node.
                self.transfer_to_best().await;
                Err(ChangeError::NotLeader(self.current_leader().map(|leader| leader.0)))
            }
            AdminCommand::Remove(node) => self.remove_member(node).await,
            AdminCommand::Transfer(node) => self.transfer_to(node).await,
        };
        match outcome {
            Ok(()) => Response::Managed(()),
            Err(ChangeError::NotLeader(leader)) => Response::NotLeader(leader),
            Err(ChangeError::Error(error)) => Response::Failed(error),
        }
    }

    /// Asks a node for its incarnation and whether its folder is empty.
    async fn identify(&self, node: NodeId) -> Result<ReplicaInfo> {
        if node == self.config.node {
            return self.replica_info();
        }
        let asked =
            self.route.exchange.call(Target::any_folder(node), &Request::Introduce(()), CALL_TIMEOUT).await;
        match asked {
            Ok(Response::Introduced(introduced)) => Ok(introduced),
            Ok(Response::Failed(error)) => Err(error),
            Ok(_) => Err(unexpected_response()),
            Err(error) => Err(Error::Unavailable(error.to_string().into())),
        }
    }

    /// Returns this node's incarnation and whether its folder is empty. Fails with `Unavailable` if the group
    /// has stopped here.
    pub(crate) fn replica_info(&self) -> Result<ReplicaInfo> {
        self.check_running()?;
        Ok(ReplicaInfo { incarnation: self.identity.incarnation, is_new: self.is_new() })
    }

    /// Returns `Unavailable` with the reason if the group has stopped here.
    pub(crate) fn check_running(&self) -> Result<()> {
        let state = self.raft.metrics().borrow_watched().running_state.clone();
        state.map_err(|error| Error::Unavailable(format!("node {}: {error}", self.config.node).into()))
    }

    /// Returns whether the folder has no data of the group yet.
    pub(crate) fn is_new(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.last_log_index.is_none() && metrics.membership_config.nodes().next().is_none()
    }

    /// Removes `node` from the group if the node has replaced the folder with which it joined. The replaced
    /// folder was an old copy (it lacked data that the node had acknowledged) and will not vote again. The
    /// new folder takes no part in the group until the removal is committed.
    async fn remove_replaced_member(&self, node: u64) -> Result<(), ChangeError> {
        let members = self.raft.metrics().borrow_watched().membership_config.clone();
        let Some(member) = members.get_node(&node) else { return Ok(()) };
        // A member that does not answer stays in the group.
        let Ok(replica) = self.identify(NodeId(node)).await else { return Ok(()) };
        if has_replaced(member.incarnation, replica.incarnation) {
            // Meaning: the leader logs this for a node with an old copy of its data.
            // Remedy: nothing.
            tracing::warn!(
                node,
                group = self.name(),
                "member lost its state, removing it until it has a new replica"
            );
            self.remove_member(node).await?;
        }
        Ok(())
    }

    async fn add_member(&self, node: u64) -> Result<(), ChangeError> {
        self.remove_replaced_member(node).await?;
        if self.raft.metrics().borrow_watched().membership_config.get_node(&node).is_some() {
            return Ok(());
        }
        let ReplicaInfo { incarnation, is_new } = self.identify(NodeId(node)).await?;
        self.wait_caught_up().await?;
        let roster = self.roster();
        roster.check(node, incarnation)?;
        if !is_new && !roster.known.contains_key(&node) {
            let text = format!("another group with this name on node {node}");
            return Err(Error::Exists(text.into()).into());
        }
        let voter = MemberInfo { incarnation, era: roster.era() };
        self.change_members(move |raft| async move { raft.add_learner(node, voter, false).await }).await
    }

    /// Waits until this leader has applied everything that was committed before the call, so that its
    /// membership history is current.
    async fn wait_caught_up(&self) -> Result<(), ChangeError> {
        let next = match self.read_index_local().await {
            Response::ReadIndex(next) => next,
            Response::NotLeader(leader) => return Err(ChangeError::NotLeader(leader)),
            _ => return Err(unexpected_response().into()),
        };
        match self.wait_applied(|progress| progress.next >= next).await {
            Some(_) => Ok(()),
            None => Err(Error::Unavailable("this leader lags behind its group".into()).into()),
        }
    }

    async fn promote(&self, node: u64) -> Result<(), ChangeError> {
        self.remove_replaced_member(node).await?;
        let members = self.raft.metrics().borrow_watched().membership_config.clone();
        let configs = members.membership().get_joint_config();
        if configs.len() == 1 && configs[0].contains(&node) {
            return Ok(());
        }
        self.catch_up(node).await?;
        self.change_voters(ChangeMembers::AddVoterIds(BTreeSet::from([node]))).await
    }

    /// Makes the node a learner, and waits until it has nearly all entries.
    async fn catch_up(&self, node: u64) -> Result<(), ChangeError> {
        self.add_member(node).await?;
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        while self.lag_of(node).is_none_or(|lag| lag > PROMOTION_LAG_ENTRIES) {
            if Instant::now() > deadline {
                let text =
                    format!("node {node} is still copying the group {}: repeat the command", self.name());
                return Err(Error::Unavailable(text.into()).into());
            }
            if self.current_leader() != Some(self.config.node) {
                return Err(ChangeError::NotLeader(self.current_leader().map(|leader| leader.0)));
            }
            tokio::time::sleep(STEP).await;
        }
        Ok(())
    }

    async fn change_voters(&self, change: ChangeMembers<u64, MemberInfo>) -> Result<(), ChangeError> {
        self.change_members(move |raft| {
            let change = change.clone();
            async move { raft.change_membership(change, false).await }
        })
        .await
    }

    /// Changes the membership in a separate task, which finishes even if the caller stops waiting. The task
    /// must finish because a change of voters has two steps, and no other change may come between them. The
    /// task first waits for changes in progress, including changes that an earlier leader began.
    pub(crate) async fn change_members<C, F>(&self, change: C) -> Result<(), ChangeError>
    where
        C: Fn(Raft<Types, StateMachine>) -> F + Send + 'static,
        F: Future<Output = Changed> + Send + 'static,
    {
        let deadline = tokio::time::Instant::now() + CATCH_UP_TIMEOUT;
        let turn = tokio::time::timeout_at(deadline, self.membership_lock.clone().lock_owned()).await;
        let turn = turn.map_err(|_| {
            let text = format!(
                "another membership change of the group {} is in progress: repeat the command",
                self.name()
            );
            Error::Unavailable(text.into())
        })?;
        let raft = self.raft.clone();
        let changed = tokio::spawn(async move {
            let _turn = turn;
            loop {
                match change(raft.clone()).await {
                    Err(error) if is_under_way(&error) && tokio::time::Instant::now() < deadline => {
                        tokio::time::sleep(STEP).await;
                    }
                    changed => return changed,
                }
            }
        });
        match changed.await {
            Ok(changed) => Ok(changed.map(drop)?),
            Err(error) => Err(Error::Unavailable(error.to_string().into()).into()),
        }
    }

    /// Returns the number of entries in the leader's log that the node has not confirmed.
    pub(crate) fn lag_of(&self, node: u64) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let last = metrics.last_log_index?;
        if node == self.config.node.0 {
            return Some(0);
        }
        let matching = metrics.replication.as_ref()?.get(&node)?.as_ref()?;
        Some(last.saturating_sub(matching.index))
    }

    async fn remove_member(&self, node: u64) -> Result<(), ChangeError> {
        let members = self.raft.metrics().borrow_watched().membership_config.clone();
        if members.get_node(&node).is_none() {
            return Ok(());
        }
        let is_voter = members.voter_ids().any(|voter| voter == node);
        let nodes = BTreeSet::from([node]);
        let change =
            if is_voter { ChangeMembers::RemoveVoters(nodes) } else { ChangeMembers::RemoveNodes(nodes) };
        self.change_voters(change).await
    }

    async fn transfer_to(&self, to: u64) -> Result<(), ChangeError> {
        if to == self.config.node.0 {
            return Ok(());
        }
        if !self.raft.metrics().borrow_watched().membership_config.voter_ids().any(|voter| voter == to) {
            return Err(Error::NotFound(format!("voter {to}").into()).into());
        }
        let begin = Instant::now();
        let silence = self.config.timing.election_max * 2;
        let mut attempt = begin;
        while self.current_leader() != Some(NodeId(to)) {
            // If the node's connections were interrupted just before the call, it may still answer the next
            // heartbeat. So wait before treating it as silent.
            let is_silent = begin.elapsed() > silence && !self.has_answered(to, silence);
            if is_silent || begin.elapsed() > silence * 2 {
                let text = format!("leadership transfer to node {to} timed out");
                return Err(Error::Unavailable(text.into()).into());
            }
            if Instant::now() >= attempt && self.current_leader() == Some(self.config.node) {
                let handed = self.raft.trigger().transfer_leader(to).await;
                handed.map_err(|error| Error::Unavailable(error.to_string().into()))?;
                attempt = Instant::now() + self.config.timing.election_max;
            }
            tokio::time::sleep(STEP).await;
        }
        Ok(())
    }

    /// Returns whether `node` has confirmed a heartbeat of this leader less than `within` ago. Also returns
    /// true if this node is not the leader, or if `node` has not responded at all yet.
    fn has_answered(&self, node: u64, within: Duration) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let Some(heartbeats) = &metrics.heartbeat else { return true };
        let confirmed = heartbeats.get(&node).copied().flatten();
        confirmed.is_none_or(|at| at.elapsed() < within)
    }

    fn is_answering(&self, node: u64) -> bool {
        self.has_answered(node, self.config.timing.election_max)
    }

    /// Completes once this node is a leader that has lost its quorum. Its proposals cannot finish in that
    /// state.
    pub(crate) async fn wait_majority_lost(&self) {
        loop {
            let voters: Vec<u64> =
                self.raft.metrics().borrow_watched().membership_config.voter_ids().collect();
            let others = voters.iter().filter(|voter| **voter != self.config.node.0);
            let answering = 1 + others.filter(|voter| self.is_answering(**voter)).count();
            if self.current_leader() == Some(self.config.node) && 2 * answering <= voters.len() {
                return;
            }
            tokio::time::sleep(STEP).await;
        }
    }

    /// If this node leads, transfers the leadership to the responsive voter with the smallest lag. If several
    /// voters have the same lag, picks the one with the next higher id after this node's id, wrapping around
    /// from the highest id to the lowest.
    pub(crate) async fn transfer_to_best(&self) {
        if self.current_leader() != Some(self.config.node) {
            return;
        }
        let voters: Vec<u64> = self.raft.metrics().borrow_watched().membership_config.voter_ids().collect();
        let is_other = |voter: &u64| *voter != self.config.node.0 && self.is_answering(*voter);
        let others = voters.into_iter().filter(is_other);
        let is_behind = |voter: u64| voter < self.config.node.0;
        let next = others.filter_map(|voter| Some((self.lag_of(voter)?, is_behind(voter), voter))).min();
        if let Some((_, _, next)) = next
            && let Err(ChangeError::Error(error)) = self.transfer_to(next).await
        {
            tracing::info!(%error, group = self.name(), "leadership transfer failed");
        }
    }
}

/// Returns whether an earlier change, or the first entry of a new leader, is not committed yet.
fn is_under_way(error: &RaftError<Types, ClientWriteError<Types>>) -> bool {
    matches!(
        error,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_)
        ))
    )
}

/// Why a membership change failed.
pub(crate) enum ChangeError {
    NotLeader(Option<u64>),
    Error(Error),
}

impl From<Error> for ChangeError {
    fn from(error: Error) -> Self {
        Self::Error(error)
    }
}

impl From<RaftError<Types, ClientWriteError<Types>>> for ChangeError {
    fn from(error: RaftError<Types, ClientWriteError<Types>>) -> Self {
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
                Self::NotLeader(forward.leader_id)
            }
            RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => Error::CommitUnknown.into(),
            RaftError::APIError(error) => Error::Unavailable(error.to_string().into()).into(),
            RaftError::Fatal(_) => Self::NotLeader(None),
        }
    }
}
