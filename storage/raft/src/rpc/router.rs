//! Routes a request to the leader or to any voter, and retries within a timeout. A commit is resent only if
//! the previous request had no effect.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_types::{Backoff, Error, Result, boxed};

use super::bundler::Bundler;
use super::client::{CALL_TIMEOUT, GroupClient};
use super::message::{Request, Response};
use crate::transport::{CallError, CallTimeouts, NodeId};

/// How long a voter keeps another node's watch request open before it responds that nothing changed.
pub(crate) const WATCH_POLL_TIMEOUT: Duration = Duration::from_secs(10);

/// For this long after a voter has failed, the router tries that voter last.
const FAILURE_REMEMBERED: Duration = Duration::from_secs(3);

/// This node's own replica, as the router uses it.
#[boxed]
pub(crate) trait LocalMember: Send + Sync {
    /// Returns the leader that this replica knows, or `None` if the replica is not serving.
    fn known_leader(&self) -> Option<NodeId>;

    /// Handles a request without the network.
    async fn answer(&self, call: Request) -> Response;
}

/// Routes requests to a group's voters.
pub(crate) struct Router {
    pub(crate) exchange: Arc<GroupClient>,
    bundler: Arc<Bundler>,
    /// This node's own replica, if it has one.
    local: OnceLock<Weak<dyn LocalMember>>,
    known: Mutex<RouterState>,
}

/// What the router has learned from earlier requests.
#[derive(Default)]
struct RouterState {
    voters: Vec<NodeId>,
    leader: Option<NodeId>,
    /// The voter that last responded to a request that did not need the leader.
    answered: Option<NodeId>,
    failed: HashMap<NodeId, Instant>,
}

impl RouterState {
    fn has_failed(&self, node: NodeId) -> bool {
        self.failed.get(&node).is_some_and(|at| at.elapsed() < FAILURE_REMEMBERED)
    }

    fn has_answered(&mut self, node: NodeId, aim: Aim) {
        self.failed.remove(&node);
        match aim {
            Aim::Leader => self.leader = Some(node),
            Aim::AnyVoter => self.answered = Some(node),
            Aim::LeaderFirst => {}
        }
    }

    fn mark_failed(&mut self, node: NodeId) {
        self.failed.insert(node, Instant::now());
        self.leader = self.leader.filter(|leader| *leader != node);
        self.answered = self.answered.filter(|answered| *answered != node);
    }

    /// Returns the next voter to try. Each voter is tried once per round, and voters that failed recently
    /// come last.
    fn next(&self, node: NodeId, asked: &mut Vec<NodeId>) -> Option<NodeId> {
        let voters = &self.voters;
        let begin = node.0 as usize % voters.len().max(1);
        let in_turn = || voters.iter().cycle().skip(begin).take(voters.len()).copied();
        if in_turn().all(|voter| asked.contains(&voter)) {
            asked.clear();
        }
        let left = in_turn().filter(|voter| !asked.contains(voter));
        left.min_by_key(|voter| self.has_failed(*voter))
    }
}

/// Which voter a request is meant for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Aim {
    Leader,
    /// Any voter can answer, but another one would have to ask the leader.
    LeaderFirst,
    AnyVoter,
}

/// Whether a request may be resent when its response is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Resend {
    Always,
    /// Only if the request was not sent.
    IfNotSent,
}

impl Router {
    /// Routes to these voters until `set_voters` replaces them.
    pub(crate) fn new(exchange: Arc<GroupClient>, voters: Vec<NodeId>) -> Self {
        let known = RouterState { voters, ..RouterState::default() };
        Self {
            bundler: Bundler::new(exchange.clone()),
            exchange,
            local: OnceLock::new(),
            known: Mutex::new(known),
        }
    }

    /// Sets this node's own replica. It can be set only once.
    pub(crate) fn set_local(&self, member: Weak<dyn LocalMember>) {
        self.local.get_or_init(|| member);
    }

    pub(crate) fn set_voters(&self, voters: Vec<NodeId>) {
        let mut known = self.known.lock();
        known.failed.retain(|node, _| voters.contains(node));
        known.voters = voters;
    }

    pub(crate) fn voters(&self) -> Vec<NodeId> {
        self.known.lock().voters.clone()
    }

    pub(crate) fn knows_voters(&self) -> bool {
        !self.known.lock().voters.is_empty()
    }

    /// Calls the leader.
    pub(crate) async fn call_leader(&self, call: &Request, timeouts: Duration) -> Result<Response> {
        self.call_with_retry(call, timeouts, self.likely_leader(), Aim::Leader).await
    }

    /// Calls the leader if it is known and responds, and otherwise any voter.
    pub(crate) async fn call_leader_first(&self, call: &Request, timeouts: Duration) -> Result<Response> {
        match self.likely_leader() {
            None => self.call_any(call, timeouts).await,
            leader => self.call_with_retry(call, timeouts, leader, Aim::LeaderFirst).await,
        }
    }

    /// Calls any voter; keeps using the same voter as long as it responds.
    pub(crate) async fn call_any(&self, call: &Request, timeouts: Duration) -> Result<Response> {
        let first = {
            let known = self.known.lock();
            known.answered.filter(|node| known.voters.contains(node) && !known.has_failed(*node))
        };
        self.call_with_retry(call, timeouts, first, Aim::AnyVoter).await
    }

    /// Returns the leader according to this node's replica, and falls back to the router's cached leader.
    /// Skips a leader that failed recently.
    fn likely_leader(&self) -> Option<NodeId> {
        let here = self.local.get().and_then(Weak::upgrade).and_then(|member| member.known_leader());
        let known = self.known.lock();
        here.into_iter().chain(known.leader).find(|node| !known.has_failed(*node))
    }

    async fn call_with_retry(
        &self,
        call: &Request,
        timeouts: Duration,
        first: Option<NodeId>,
        aim: Aim,
    ) -> Result<Response> {
        let has_effect = call.commits() || matches!(call, Request::Manage(_));
        let repeat = if has_effect { Resend::IfNotSent } else { Resend::Always };
        let deadline = Instant::now() + timeouts;
        let mut next = first;
        let mut asked = Vec::new();
        let mut trouble = String::from("no voter is known");
        for turn in 0.. {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                break;
            }
            let Some(to) = next.take().or_else(|| self.voter(turn, &mut asked, aim == Aim::Leader)) else {
                tokio::time::sleep(left.min(backoff(turn))).await;
                continue;
            };
            asked.push(to);
            match self.ask(to, call, call_timeouts(call, repeat, left)).await {
                Ok(Response::NotLeader(hint)) => {
                    trouble = format!("node {to} is not the leader");
                    next = self.follow_hint(to, hint.map(NodeId));
                    if next.is_some() && turn % 4 != 3 {
                        continue;
                    }
                }
                // Even a commit can be retried, because `Unavailable` means that the node has not proposed
                // the commit. A membership change is not retried, because it may have begun.
                Ok(Response::Failed(Error::Unavailable(text))) if !matches!(call, Request::Manage(_)) => {
                    trouble = text.into_owned();
                    self.known.lock().mark_failed(to);
                }
                Ok(Response::Failed(error)) => return Err(error),
                Ok(Response::Stranger(())) => {
                    trouble = format!("node {to} is not a member");
                    self.known.lock().mark_failed(to);
                }
                Ok(answer) => {
                    self.known.lock().has_answered(to, aim);
                    return Ok(answer);
                }
                Err(error) => {
                    self.known.lock().mark_failed(to);
                    if repeat == Resend::IfNotSent && matches!(error, CallError::NoResponse(..)) {
                        return Err(Error::CommitUnknown);
                    }
                    trouble = error.to_string();
                }
            }
            let left = deadline.saturating_duration_since(Instant::now());
            tokio::time::sleep(left.min(backoff(turn))).await;
        }
        Err(Error::Unavailable(format!("group {}: {trouble}", self.exchange.group).into()))
    }

    /// Records and returns the leader that a follower names; `None` if that leader failed recently.
    fn follow_hint(&self, from: NodeId, hint: Option<NodeId>) -> Option<NodeId> {
        let mut known = self.known.lock();
        known.failed.remove(&from);
        known.leader = hint.filter(|hint| *hint != from && !known.has_failed(*hint));
        known.leader
    }

    async fn ask(&self, to: NodeId, call: &Request, timeouts: CallTimeouts) -> Result<Response, CallError> {
        let here = self.local.get().and_then(Weak::upgrade).filter(|_| to == self.exchange.node);
        match here {
            Some(member) => {
                let answered = tokio::time::timeout(timeouts.answer, member.answer(call.clone())).await;
                answered.map_err(|_| CallError::NoResponse(to, "timeout".into()))
            }
            None => self.bundler.call(to, call, timeouts).await,
        }
    }

    /// Returns the next voter to call. The cached leader may be stale, so only one attempt in two uses it.
    fn voter(&self, turn: usize, asked: &mut Vec<NodeId>, is_leader_meant: bool) -> Option<NodeId> {
        let leader = self.likely_leader().filter(|_| is_leader_meant && turn.is_multiple_of(2));
        leader.or_else(|| self.known.lock().next(self.exchange.node, asked))
    }
}

/// Returns the timeouts for a call to one node. For a request that must not be resent, `CALL_TIMEOUT` applies
/// only to sending it. If such a request is still unsent after `CALL_TIMEOUT`, another node is tried. Once it
/// is sent, the response may take all of the remaining time (`left`).
fn call_timeouts(call: &Request, repeat: Resend, left: Duration) -> CallTimeouts {
    match (repeat, call) {
        (Resend::IfNotSent, _) => CallTimeouts { sending: left.min(CALL_TIMEOUT), answer: left },
        (Resend::Always, Request::Watch(_) | Request::Changes(_) | Request::ChangesOf(_)) => {
            left.min(WATCH_POLL_TIMEOUT + CALL_TIMEOUT).into()
        }
        (Resend::Always, _) => left.min(CALL_TIMEOUT).into(),
    }
}

/// Returns the backoff before the next attempt, with jitter, so that clients do not retry all at once.
fn backoff(turn: usize) -> Duration {
    let first = Duration::from_millis(10);
    let max = Duration::from_millis(160);
    Backoff::new(first, max).with_jitter(0.5).after(turn as u32).next_delay()
}
