//! Server side of requests: finds the group, checks the incarnations, and handles the request.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use openraft::ReadPolicy;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::raft::AppendError;
use parking_lot::RwLock;
use sterna_storage_kv::engine::{
    Call, CommitRequest, Engine, RANGE_CHUNK_OCTETS, READ_BATCH_OCTETS, Read, Version,
};
use sterna_storage_kv::leader_call::REPLY_OCTETS;
use sterna_storage_kv::lsm::commit_queue::{CommitError, PendingCommit};
use sterna_storage_kv::validation::check_key;
use sterna_storage_types::{Error, Result, boxed};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::transport::{Channel, NodeId, RequestHandler};
use crate::config::COMMIT_TIMEOUT;
use crate::group::Group;
use crate::rpc::client::CALL_OCTETS;
use crate::rpc::message::{Get, GetRange, GroupRequest, ReadBatch, Request, Response, ScanRequest, ScanStep};
use crate::rpc::router::{LocalMember, WATCH_POLL_TIMEOUT};
use crate::rpc::vote_guard::REFUSAL;
use crate::storage::identity::has_replaced;
use crate::storage::member_history::MemberHistory;
use crate::storage::snapshot::message::{PartReply, SnapshotPart};
use crate::type_config::{AppendResponse, RaftVoteRequest, Vote};

/// Maximum concurrent reads and commits handled for other nodes.
///
/// Past the limit: `452 4.3.1`, `NO [UNAVAILABLE]`.
const CONCURRENT_CALLS: usize = 4096;
/// Maximum total octets held for concurrent requests from other nodes. This counts requests longer than
/// 4 KiB, and the responses to range reads and batches.
///
/// Past the limit: `452 4.3.1`, `NO [UNAVAILABLE]`.
const CONCURRENT_CALLS_OCTETS: usize = 256 << 20;
/// Maximum concurrent watches held for other nodes.
const CONCURRENT_WATCHES: usize = 65_536;
const _: () = assert!(CONCURRENT_CALLS_OCTETS >= CALL_OCTETS);

/// This node's groups by name. Handles the requests of other nodes.
pub struct GroupRegistry {
    groups: RwLock<HashMap<String, Arc<Group>>>,
    calls: Semaphore,
    // Memory for long requests and for range responses.
    octets: Semaphore,
    watches: Semaphore,
}

/// Requests up to this size are exempt from the memory limit. They still count towards the limit on the
/// number of requests.
const SHORT_OCTETS: usize = 4096;

impl Default for GroupRegistry {
    fn default() -> Self {
        Self {
            groups: RwLock::default(),
            calls: Semaphore::new(CONCURRENT_CALLS),
            octets: Semaphore::new(CONCURRENT_CALLS_OCTETS),
            watches: Semaphore::new(CONCURRENT_WATCHES),
        }
    }
}

impl GroupRegistry {
    /// Adds a group: it receives requests from now on.
    pub fn add(&self, group: Arc<Group>) {
        self.groups.write().insert(group.name().to_owned(), group);
    }

    /// Returns the groups that have stopped on this node, by name, each with the reason.
    pub fn stopped(&self) -> BTreeMap<String, String> {
        let groups: Vec<_> = self.groups.read().values().map(|group| group.status()).collect();
        groups.into_iter().filter_map(|status| Some((status.group, status.stopped_reason?))).collect()
    }

    /// Returns the open groups.
    pub fn all(&self) -> Vec<Arc<Group>> {
        self.groups.read().values().cloned().collect()
    }

    /// Removes a group: it receives no more requests.
    pub fn remove(&self, name: &str) -> Option<Arc<Group>> {
        self.groups.write().remove(name)
    }

    async fn answer_envelope(&self, from: NodeId, envelope: GroupRequest) -> Response {
        let group = self.groups.read().get(&envelope.group).cloned();
        let Some(group) = group else {
            return Response::Failed(Error::Unavailable(
                format!("group {} is not open on this node", envelope.group).into(),
            ));
        };
        let permits = match &envelope.call {
            Request::Watch(_) | Request::Changes(_) | Request::ChangesOf(_) => &self.watches,
            Request::ReadVersion(())
            | Request::Get(_)
            | Request::Range(_)
            | Request::Read(_)
            | Request::Scan(_)
            | Request::Digest(_)
            | Request::Call(_)
            | Request::Commit(_) => &self.calls,
            Request::Bundle(bundle) => {
                return self.answer_bundle(from, &group, bundle).await.unwrap_or_else(Response::Failed);
            }
            _ => return group.answer_member(from, envelope).await,
        };
        match (permits.try_acquire(), self.room(response_octets(&envelope.call))) {
            (Ok(_permit), Ok(_room)) => group.answer_remote(from, envelope.call).await,
            _ => Response::Failed(overloaded()),
        }
    }

    /// Fails only before any request has run: the caller then sends each of them again.
    async fn answer_bundle(&self, from: NodeId, group: &Group, bundle: &[Bytes]) -> Result<Response> {
        let calls = Request::unbundle(bundle)?;
        let _permits = self.calls.try_acquire_many(calls.len() as u32).map_err(|_| overloaded())?;
        let _room = self.room(calls.iter().map(response_octets).sum())?;
        let mut running = Vec::with_capacity(calls.len());
        for call in calls {
            running.push(group.answer_remote(from, call));
        }
        let responses = futures::future::join_all(running).await;
        Ok(Response::Bundle(responses.iter().map(Response::encode).collect()))
    }

    fn room(&self, octets: usize) -> Result<SemaphorePermit<'_>> {
        let octets = u32::try_from(octets).map_err(|_| overloaded())?;
        self.octets.try_acquire_many(octets).map_err(|_| overloaded())
    }

    async fn answer_octets(&self, from: NodeId, channel: Channel, request: &Bytes) -> Result<Response> {
        // The other channels need no memory limit, because their senders send one request at a time.
        let is_long = channel == Channel::Transactions && request.len() > SHORT_OCTETS;
        let _room = self.room(if is_long { request.len() } else { 0 })?;
        let invalid = |error: Error| Error::Invalid(format!("request from node {from}: {error}").into());
        let envelope = GroupRequest::decode(request).map_err(invalid)?;
        if envelope.call.channel() != channel {
            return Err(Error::Invalid(format!("request from node {from} on the wrong channel").into()));
        }
        Ok(self.answer_envelope(from, envelope).await)
    }
}

/// Returns the memory that is reserved for the response.
fn response_octets(call: &Request) -> usize {
    match call {
        Request::Range(_) | Request::Scan(_) => RANGE_CHUNK_OCTETS,
        Request::Call(_) => REPLY_OCTETS,
        Request::Read(batch) => {
            batch.reads.iter().map(usual_answer_octets).sum::<usize>().min(READ_BATCH_OCTETS)
        }
        _ => 0,
    }
}

fn usual_answer_octets(read: &Read) -> usize {
    match read {
        Read::Key(_) => SHORT_OCTETS,
        Read::Range(..) => RANGE_CHUNK_OCTETS,
    }
}

fn overloaded() -> Error {
    Error::Overloaded("too many requests from other nodes".into())
}

#[boxed]
impl RequestHandler for GroupRegistry {
    async fn handle(&self, from: NodeId, channel: Channel, request: Bytes) -> Bytes {
        self.answer_octets(from, channel, &request).await.unwrap_or_else(Response::Failed).encode()
    }

    async fn peer_lost(&self, node: NodeId) {
        let groups: Vec<_> = self.groups.read().values().cloned().collect();
        futures::future::join_all(groups.iter().map(|group| group.misses(node))).await;
    }
}

#[boxed]
impl LocalMember for Group {
    fn known_leader(&self) -> Option<NodeId> {
        if self.takes_part() { self.current_leader() } else { None }
    }

    async fn answer(&self, call: Request) -> Response {
        self.answer_local(call).await
    }
}

impl Group {
    /// Handles a member's request. Consensus requests must name the expected incarnations of the sender's and
    /// the receiver's folders.
    async fn answer_member(&self, from: NodeId, envelope: GroupRequest) -> Response {
        if is_consensus(&envelope.call) && !self.check_incarnations(from, &envelope) {
            return Response::Stranger(());
        }
        if matches!(envelope.call, Request::Append(_) | Request::Part(_)) {
            self.leader_heard.send_replace(tokio::time::Instant::now());
        }
        self.answer_remote(from, envelope.call).await
    }

    /// Handles another node's request. If the node then needs entries on a follower, their commit is reported
    /// to that follower without delay.
    async fn answer_remote(&self, from: NodeId, call: Request) -> Response {
        let applied = || self.state.progress.borrow().next;
        let commits = call.commits();
        if commits {
            // The notice then leaves while the leader applies the entry.
            self.awaited.raise(Some(from), applied() + 1);
        }
        let takes_version = matches!(
            &call,
            Request::Call(_) | Request::ReadVersion(()) | Request::Read(ReadBatch { at: None, .. })
        );
        let response = self.answer_local(call).await;
        match &response {
            Response::ReadIndex(next) => self.awaited.raise(Some(from), *next),
            Response::Called(_) if commits => self.awaited.raise(Some(from), applied()),
            Response::Committed(_) => self.awaited.raise(Some(from), applied()),
            _ if takes_version => self.awaited.raise(None, applied()),
            _ => {}
        }
        response
    }

    fn check_incarnations(&self, from: NodeId, envelope: &GroupRequest) -> bool {
        let roster = self.roster();
        if roster.check(from.0, envelope.from).is_err() {
            // Meaning: a node uses an existing node number with a new folder, or with the folder of another
            // node.
            // Remedy: [replace it](docs/operate/cluster.md#replace-a-node).
            tracing::warn!(node = %from, "request rejected: the node's folder is not the group member's");
            return false;
        }
        if envelope.to == self.identity.incarnation {
            return true;
        }
        if has_replaced(envelope.to, self.identity.incarnation) {
            // The sender does not know yet that this folder has replaced an old copy.
            return false;
        }
        // The sender claims that the group expects a different folder on this node. Trust that claim only if
        // the sender is a member. A new folder knows no members yet and trusts every node.
        let is_told = roster.known.is_empty() || roster.known.contains_key(&from.0);
        if is_told && !self.is_superseded.swap(true, Ordering::AcqRel) {
            // Meaning: a node uses an existing node number with a new folder, or with the folder of another
            // node.
            // Remedy: [replace it](docs/operate/cluster.md#replace-a-node).
            tracing::error!(
                group = self.name(),
                "this node's id is registered in the group with a different data folder, so this folder \
                 cannot be used: put the registered folder back, or replace the node if the others have a quorum"
            );
        }
        false
    }

    /// Returns the membership history as this node knows it. After a recovery from quorum loss, the history
    /// reflects the recovery even before its log entry is applied. This makes the surviving node reject the
    /// other nodes' folders from the start.
    pub(crate) fn roster(&self) -> MemberHistory {
        let mut roster = self.state.roster();
        roster.invalidate_others(self.raft.metrics().borrow_watched().membership_config.membership());
        roster
    }

    /// Handles a request for this group on this node.
    pub(crate) async fn answer_local(&self, call: Request) -> Response {
        if matches!(call, Request::Append(_) | Request::Part(_)) && !self.vote_guard.wait_for_answers().await
        {
            return unavailable("this replica has restarted, and is still asking the other voters");
        }
        // A stopped openraft logs an error for each call.
        if is_consensus(&call)
            && let Err(error) = self.check_running()
        {
            return Response::Failed(error);
        }
        if self.is_absent() && (is_consensus(&call) || call.commits()) {
            return unavailable("this replica has withdrawn from the group");
        }
        match call {
            Request::Append(request) => match self.raft.append_entries(request).await {
                Ok(appended) => Response::Appended(match appended {
                    Ok(_) => AppendResponse::Success,
                    Err(AppendError::Conflict { .. }) => AppendResponse::Conflict,
                    Err(AppendError::HigherVote(vote)) => AppendResponse::HigherVote(vote),
                }),
                Err(error) => unavailable(error),
            },
            Request::Vote(request) if !self.vote_guard.allows(&request) => unavailable(REFUSAL),
            Request::Vote(request) => match self.raft.vote(self.with_transfer_source(request)).await {
                Ok(balloted) => Response::Balloted(balloted),
                Err(error) => unavailable(error),
            },
            Request::PreVote(request) => match self.raft.pre_vote(request.clone()).await {
                // A refusal must still say where this log ends, because other restarted voters ask for that.
                Ok(mut balloted) => {
                    balloted.vote_granted = balloted.vote_granted && self.vote_guard.allows(&request);
                    Response::Balloted(balloted)
                }
                Err(error) => unavailable(error),
            },
            Request::Lead(succession) => match self.raft.handle_transfer_leader(succession.request()).await {
                Ok(accepted) => Response::Led(accepted.is_ok()),
                Err(error) => unavailable(error),
            },
            Request::Part(part) => answer(self.receive(part).await, Response::Received),
            Request::Introduce(()) => answer(self.replica_info(), Response::Introduced),
            Request::ReadIndex(()) => self.answer_read_index(None).await,
            Request::ReadIndexWith(stored) => self.answer_read_index(Some(stored)).await,
            Request::StoredVote(()) => Response::StoredVote(self.stored_vote()),
            Request::Digest(request) => answer(self.answer_digest(request).await, Response::Digest),
            Request::Manage(manage) => self.run_as_leader(manage).await,
            Request::Commit(commit) => self.commit_local(commit).await,
            Request::Call(call) => self.answer_call(call).await,
            Request::Bundle(_) => Response::Failed(Error::Invalid("unexpected bundle".into())),
            Request::ReadVersion(())
            | Request::Get(_)
            | Request::Range(_)
            | Request::Read(_)
            | Request::Scan(_)
            | Request::Changes(_)
            | Request::ChangesOf(_)
            | Request::Watch(_)
                if !self.is_serving() || self.is_closed.load(Ordering::Acquire) =>
            {
                Response::Failed(Error::Unavailable("this replica is not serving requests".into()))
            }
            Request::ReadVersion(()) => answer(here(self.read_version_local().await), Response::Version),
            Request::Get(Get { key, .. }) | Request::Watch(Get { key, .. }) if check_key(&key).is_err() => {
                Response::Failed(Error::Invalid("key is empty, reserved or too long".into()))
            }
            Request::Get(Get { at, key }) => answer(here(self.get_local(at, &key).await), Response::Value),
            Request::Range(GetRange { at, range, limit }) => {
                let limit = limit.bounded();
                answer(here(self.range_local(at, &range, limit).await), Response::Chunk)
            }
            Request::Read(batch) => {
                answer(here(self.read_local(batch.at, &batch.reads).await), Response::Answers)
            }
            Request::Scan(request) => self.answer_scan(request).await.unwrap_or_else(Response::Failed),
            Request::Changes(after) => self.answer_changes(after, None).await,
            Request::ChangesOf(of) => self.answer_changes(of.after, Some(&of.watched)).await,
            Request::Watch(Get { at, key }) => {
                match tokio::time::timeout(WATCH_POLL_TIMEOUT, self.watch(key, at)).await {
                    Ok(outcome) => answer(outcome, |()| Response::Watched(true)),
                    Err(_) => Response::Watched(false),
                }
            }
        }
    }

    async fn answer_changes(&self, after: Version, watched: Option<&BTreeSet<u32>>) -> Response {
        here(self.changes_local(after, watched).await).unwrap_or_else(Response::Failed)
    }

    async fn answer_call(&self, call: Call) -> Response {
        if call.commits && self.current_leader() != Some(self.config.node) {
            return Response::NotLeader(self.current_leader().map(|leader| leader.0));
        }
        if !self.is_serving() || self.is_closed.load(Ordering::Acquire) {
            return unavailable("this replica is not serving requests");
        }
        // A member that lags would send each read on to another one.
        let handler = self.call_handler.lock().clone().filter(|_| !self.lags());
        match handler {
            Some(handler) => answer(handler.answer(call.request).await, Response::Called),
            None => Response::Failed(Error::Invalid("this node takes no calls at present".into())),
        }
    }

    async fn answer_scan(&self, ScanRequest { id, step }: ScanRequest) -> Result<Response> {
        match step {
            ScanStep::Begin(()) => {
                let scan = here(self.scan_local().await)?;
                let trees = &self.state.trees;
                self.scans.hold(id, scan, trees.folder.clone(), trees.reserve_octets).map(Response::Version)
            }
            ScanStep::Read(range) => self.scans.read(id, range).await.map(Response::Chunk),
            ScanStep::End(()) => {
                self.scans.end(id);
                Ok(Response::Managed(()))
            }
        }
    }

    /// Stores a snapshot part, unless the group has stopped and therefore could not install the snapshot.
    async fn receive(&self, part: SnapshotPart) -> Result<PartReply> {
        self.check_running()?;
        self.reception.receive(part).await
    }

    /// Names the leader that has handed over to the candidate: that of the term before. Only its lease is overridden.
    fn with_transfer_source(&self, request: RaftVoteRequest) -> RaftVoteRequest {
        let is_before = |own: &Vote| request.vote.leader_id.term.checked_sub(1) == Some(own.leader_id.term);
        let own = self.log.held().vote.filter(is_before);
        RaftVoteRequest { leadership_transfer_from: request.leadership_transfer_from.and(own), ..request }
    }

    /// Confirms by a round of heartbeats that this node leads, and returns the read index plus one. A member
    /// must have applied all entries below the returned index before it reads.
    pub(crate) async fn read_index_local(&self) -> Response {
        if self.check_running().is_err() {
            return Response::NotLeader(None);
        }
        match self.raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(linearizer) => Response::ReadIndex(linearizer.read_log_id().index() + 1),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
                Response::NotLeader(forward.leader_id)
            }
            Err(_) => Response::NotLeader(None),
        }
    }

    async fn commit_local(&self, commit: CommitRequest) -> Response {
        if self.raft.server_metrics().borrow_watched().current_leader != Some(self.config.node.0) {
            return Response::NotLeader(self.current_leader().map(|leader| leader.0));
        }
        answer(self.resolve(commit).await, |committed| {
            committed.map_or(Response::NotLeader(None), Response::Committed)
        })
    }

    /// Submits a transaction to the proposer. Returns `None` if this node is not the leader.
    async fn resolve(&self, commit: CommitRequest) -> Result<Option<sterna_storage_kv::Committed>> {
        commit.check()?;
        self.check_lease()?;
        self.state.store().check_clears(&commit)?;
        let (pending, outcome) = PendingCommit::new(commit);
        self.state.inbox.push(pending)?;
        match tokio::time::timeout(COMMIT_TIMEOUT, outcome).await {
            // Another region may have taken over while the commit was under way.
            Ok(Ok(Ok(_))) if self.check_lease().is_err() => Err(Error::CommitUnknown),
            Ok(Ok(Ok(committed))) => Ok(Some(committed)),
            Ok(Ok(Err(CommitError::NotLeader))) => Ok(None),
            Ok(Ok(Err(CommitError::Error(error)))) => Err(error),
            Ok(Err(_)) | Err(_) => Err(Error::CommitUnknown),
        }
    }
}

/// Converts `None` (this voter lags, or its copy is damaged) into `Unavailable`, so that the caller tries another voter.
fn here<T>(outcome: Result<Option<T>>) -> Result<T> {
    outcome?
        .ok_or_else(|| Error::Unavailable("this voter lags behind the group, or has a damaged file".into()))
}

fn answer<T>(outcome: Result<T>, good: impl FnOnce(T) -> Response) -> Response {
    outcome.map_or_else(Response::Failed, good)
}

fn is_consensus(call: &Request) -> bool {
    matches!(
        call,
        Request::Append(_)
            | Request::Vote(_)
            | Request::PreVote(_)
            | Request::Lead(_)
            | Request::Part(_)
            | Request::StoredVote(())
    )
}

fn unavailable(error: impl std::fmt::Display) -> Response {
    Response::Failed(Error::Unavailable(error.to_string().into()))
}
