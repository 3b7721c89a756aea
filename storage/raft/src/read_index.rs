//! Confirms a read index with one call instead of a round of heartbeats, wherever the leader and one other
//! voter are a majority (`docs/develop/decisions.md#raft`).
//!
//! A voter stores a vote before it acts on it. So if a majority still has the leader's vote after a read
//! began, no later leader was elected before that read. Clocks only decide which voter is asked.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::{RaftState, ServerState};
use sterna_storage_types::Result;
use tokio::sync::oneshot;

use crate::group::Group;
use crate::remote::READ_TIMEOUT;
use crate::rpc::client::Target;
use crate::rpc::message::{Request, Response, StoredVote, unexpected_response};
use crate::rpc::router::Router;
use crate::transport::NodeId;
use crate::type_config::{StoredMembers, Types, Vote};

/// For this long, the leader asks only the voter that answered first. Then it asks all of them again.
const PARTNER_TIME: Duration = Duration::from_secs(1);

/// The state of a leader at one moment.
struct Leading {
    vote: Vote,
    /// One more than the index of the last committed entry.
    next: u64,
    members: Arc<StoredMembers>,
}

impl Leading {
    /// Returns `None` unless the node leads and has committed an entry of its own term. Before that, its
    /// commit index may lack entries of earlier terms.
    fn of(state: &RaftState<Types>) -> Option<Self> {
        let vote = *state.vote_ref();
        let committed = state.local_committed()?;
        if state.server_state != ServerState::Leader || committed.leader_id.term != vote.leader_id.term {
            return None;
        }
        Some(Self { vote, next: committed.index + 1, members: state.membership_state.effective().clone() })
    }

    /// Returns whether the leader and this node are a majority; during a change, of both the old and the new
    /// voters.
    fn has_majority_with(&self, node: u64) -> bool {
        let leader = self.vote.leader_id.voted_for;
        self.members.get_joint_config().iter().all(|voters| {
            let agreeing = voters.iter().filter(|voter| **voter == leader || **voter == node);
            2 * agreeing.count() > voters.len()
        })
    }

    /// Returns whether the leader is the only voter.
    fn is_majority(&self) -> bool {
        self.has_majority_with(self.vote.leader_id.voted_for)
    }

    fn is_confirmed_by(&self, stored: &StoredVote) -> bool {
        let member = self.members.get_node(&stored.node);
        stored.vote == self.vote
            && member.is_some_and(|member| member.incarnation == stored.incarnation)
            && self.has_majority_with(stored.node)
    }

    /// Returns the other voters that are each a majority together with the leader.
    fn partners(&self) -> Vec<Target> {
        let mut partners = Vec::new();
        for (node, member) in self.members.nodes() {
            if *node != self.vote.leader_id.voted_for && self.has_majority_with(*node) {
                partners.push(Target { node: NodeId(*node), incarnation: member.incarnation });
            }
        }
        partners
    }
}

/// Asks the leader for its read index plus one. The request carries the vote that this member has stored.
pub(crate) async fn ask_leader(group: Weak<Group>, route: Arc<Router>) -> Result<u64> {
    let stored = group.upgrade().and_then(|group| group.stored_vote());
    let request = stored.map_or(Request::ReadIndex(()), Request::ReadIndexWith);
    match route.call_leader(&request, READ_TIMEOUT).await? {
        Response::ReadIndex(next) => Ok(next),
        _ => Err(unexpected_response()),
    }
}

impl Group {
    /// Returns the vote in this folder, unless the member takes no part in the group, or has restarted and
    /// is still asking the other voters.
    pub(crate) fn stored_vote(&self) -> Option<StoredVote> {
        if self.vote_guard.is_asking() {
            return None;
        }
        let vote = self.log.held().vote.filter(|_| self.takes_part())?;
        Some(StoredVote { node: self.config.node.0, incarnation: self.identity.incarnation, vote })
    }

    /// Answers a request for the read index. `caller` must have been read after the caller's reads began.
    pub(crate) async fn answer_read_index(&self, caller: Option<StoredVote>) -> Response {
        let response = match self.confirm_by_votes(caller).await {
            Some(next) => Response::ReadIndex(next),
            None => self.read_index_local().await,
        };
        match (response, self.check_read_lease()) {
            (Response::ReadIndex(_), Err(error)) => Response::Failed(error),
            (response, _) => response,
        }
    }

    /// Returns the read index plus one, if the caller's vote or that of another voter confirms that this node
    /// leads.
    pub(crate) async fn confirm_by_votes(&self, caller: Option<StoredVote>) -> Option<u64> {
        self.check_running().ok()?;
        let (answer, answered) = oneshot::channel();
        let inspect = move |state: &RaftState<Types>| drop(answer.send(Leading::of(state)));
        self.raft.external_request(inspect).await.ok()?;
        let leading = answered.await.ok()??;
        let is_confirmed =
            leading.is_majority() || caller.is_some_and(|caller| leading.is_confirmed_by(&caller));
        (is_confirmed || self.ask_partner(&leading).await).then_some(leading.next)
    }

    /// Returns whether another voter confirms the leader.
    async fn ask_partner(&self, leading: &Leading) -> bool {
        let partner = *self.partner.lock();
        let partner = partner.filter(|(_, chosen)| chosen.elapsed() < PARTNER_TIME).map(|(node, _)| node);
        let request = Request::StoredVote(());
        let mut calls = FuturesUnordered::new();
        for target in leading.partners() {
            if partner.is_none_or(|node| node == target.node) {
                calls.push(self.route.exchange.call(target, &request, self.config.timing.heartbeat));
            }
        }
        while let Some(response) = calls.next().await {
            if let Ok(Response::StoredVote(Some(stored))) = response
                && leading.is_confirmed_by(&stored)
            {
                if partner.is_none() {
                    *self.partner.lock() = Some((NodeId(stored.node), Instant::now()));
                }
                return true;
            }
        }
        *self.partner.lock() = None;
        false
    }
}
