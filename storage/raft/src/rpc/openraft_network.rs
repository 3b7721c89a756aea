//! openraft's network traits over the transport.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{BoxStream, Stream, StreamExt};
use openraft::OptionalSend;
use openraft::alias::SnapshotOf;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential};
use openraft::raft::{
    AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
};
use tokio::sync::watch;

use super::client::{CALL_TIMEOUT, GroupClient, Target};
use super::commit_notices::{AwaitedCommits, merge_notices};
use super::message::{LeaderTransfer, Request, Response, unexpected_response};
use super::vote_guard::{REFUSAL, VoteGuard};
use crate::storage::entry_cache::octets_of;
use crate::storage::snapshot::payload::SnapshotPayload;
use crate::storage::snapshot::transfers::{SNAPSHOT_BACKOFF_MAX, SnapshotTransfers};
use crate::transport::{CallError, NodeId};
use crate::type_config::{
    AppendRequest, AppendResponse, MemberInfo, RaftVoteRequest, RaftVoteResponse, Types, Vote,
};

/// Timeout of an AppendEntries request, not counting the time allowed for transferring its entries. It is
/// longer than a usual disk stall. After the timeout, the entries are sent again.
const RAFT_APPEND_TIMEOUT: Duration = Duration::from_secs(2);
/// Lowest assumed bandwidth between voters, in octets per second. It determines the time allowed for
/// transferring entries.
///
/// Past the limit: a voter behind a slower link receives snapshots instead of the log.
const RAFT_MIN_OCTETS_PER_SECOND: u64 = 256 * 1024;
/// Delay before an unreachable voter is contacted again.
pub(crate) const RAFT_BACKOFF: Duration = Duration::from_millis(100);

/// Creates a [`Peer`] for each member.
pub(crate) struct PeerFactory {
    pub(crate) exchange: Arc<GroupClient>,
    pub(crate) sending: Arc<SnapshotTransfers>,
    pub(crate) awaited: Arc<AwaitedCommits>,
    pub(crate) vote_guard: Arc<VoteGuard>,
    pub(crate) notice_delay: Duration,
}

/// Connection to one member.
pub(crate) struct Peer {
    exchange: Arc<GroupClient>,
    sending: Arc<SnapshotTransfers>,
    to: Target,
    awaited: watch::Receiver<u64>,
    vote_guard: Arc<VoteGuard>,
    notice_delay: Duration,
}

/// The outcome of each request of a stream.
type AppendResults<'s> = BoxStream<'s, Result<AppendResult<Types>, RPCError<Types>>>;

impl RaftNetworkFactory<Types> for PeerFactory {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, voter: &MemberInfo) -> Peer {
        let exchange = self.exchange.clone();
        let sending = self.sending.clone();
        let to = Target { node: NodeId(target), incarnation: voter.incarnation };
        let awaited = self.awaited.subscribe(to.node);
        let vote_guard = self.vote_guard.clone();
        Peer { exchange, sending, to, awaited, vote_guard, notice_delay: self.notice_delay }
    }
}

impl Peer {
    /// Calls the member. An error that the member returns becomes `Unreachable`.
    pub(crate) async fn ask(&self, call: Request, timeouts: Duration) -> Result<Response, RPCError<Types>> {
        match self.call(call, timeouts).await? {
            Response::Failed(error) => Err(unreachable(error.to_string())),
            answer => Ok(answer),
        }
    }

    /// Calls the member. An error that the member returns is passed on as `Response::Failed`.
    pub(crate) async fn call(&self, call: Request, timeouts: Duration) -> Result<Response, RPCError<Types>> {
        match self.exchange.call(self.to, &call, timeouts).await {
            Ok(Response::Stranger(())) => {
                let text = format!("node {} rejected the request: incarnation mismatch", self.to.node);
                Err(unreachable(text))
            }
            Ok(answer) => Ok(answer),
            Err(CallError::NotSent(_, text)) => Err(unreachable(text)),
            Err(CallError::NoResponse(_, text)) => Err(RPCError::Network(NetworkError::from_string(text))),
        }
    }
}

fn unreachable(text: String) -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::from_string(text))
}

fn unexpected() -> RPCError<Types> {
    RPCError::Network(NetworkError::from_string(unexpected_response()))
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = SnapshotPayload;

    async fn append_entries(
        &mut self,
        request: AppendRequest,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        // The response comes only after the entries are transferred and synced, so the timeout must allow for
        // both the transfer and the sync.
        let octets: u64 = request.entries.iter().map(|entry| octets_of(entry) as u64).sum();
        let on_their_way = Duration::from_secs(octets / RAFT_MIN_OCTETS_PER_SECOND);
        let timeouts = match request.entries.is_empty() {
            true => option.hard_ttl(),
            false => RAFT_APPEND_TIMEOUT + on_their_way,
        };
        let previous = request.prev_log_id;
        let last = request.entries.last().map(|last| last.log_id).or(previous);
        let Response::Appended(appended) = self.ask(Request::Append(request), timeouts).await? else {
            return Err(unexpected());
        };
        Ok(match appended {
            AppendResponse::Success => Ok(last),
            AppendResponse::PartialSuccess(matching) => Ok(matching),
            AppendResponse::Conflict => {
                Err(AppendError::Conflict { log_id: previous.ok_or_else(unexpected)?, hint: None })
            }
            AppendResponse::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<AppendResults<'s>, RPCError<Types>>>
    where
        S: Stream<Item = AppendRequest> + OptionalSend + Unpin + 'static,
    {
        let requests = merge_notices(input.boxed(), self.awaited.clone(), self.notice_delay);
        stream_append_sequential::<Types, Self, _>(self, requests, option)
    }

    async fn vote(
        &mut self,
        request: RaftVoteRequest,
        option: RPCOption,
    ) -> Result<RaftVoteResponse, RPCError<Types>> {
        if !self.vote_guard.allows(&request) {
            return Err(unreachable(REFUSAL.to_owned()));
        }
        match self.ask(Request::Vote(request), option.hard_ttl()).await? {
            Response::Balloted(balloted) => Ok(balloted),
            _ => Err(unexpected()),
        }
    }

    async fn pre_vote(
        &mut self,
        request: RaftVoteRequest,
        option: RPCOption,
    ) -> Result<RaftVoteResponse, RPCError<Types>> {
        if !self.vote_guard.allows(&request) {
            return Err(unreachable(REFUSAL.to_owned()));
        }
        match self.ask(Request::PreVote(request), option.hard_ttl()).await? {
            Response::Balloted(balloted) => Ok(balloted),
            _ => Err(unexpected()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<Types, SnapshotPayload>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let SnapshotPayload::Outgoing(outgoing) = snapshot.snapshot else {
            return Err(NetworkError::from_string("the snapshot has no data to send").into());
        };
        let last = snapshot.meta.last_log_id.map_or(0, |last| last.index);
        let cancel = pin!(cancel);
        let send = async {
            if let Err(error) = self.ask(Request::Introduce(()), CALL_TIMEOUT).await {
                // An open snapshot blocks the deletion of log files, so drop the snapshot before waiting for
                // the receiver to become reachable again.
                drop(outgoing);
                tokio::time::sleep(SNAPSHOT_BACKOFF_MAX).await;
                return Err(error.into());
            }
            let transfer = self.sending.begin(self.to.node.0, last);
            let sent = self.send_all(vote, outgoing, transfer).await;
            if sent.is_err() {
                tokio::time::sleep(self.sending.retry_delay(self.to.node.0)).await;
            }
            sent
        };
        tokio::select! {
            reason = cancel => Err(reason.into()),
            sent = send => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let succession = LeaderTransfer::new(&request);
        match self.ask(Request::Lead(succession.clone()), option.hard_ttl()).await? {
            Response::Led(true) => Ok(Ok(())),
            Response::Led(false) => Ok(Err(succession.refusal())),
            _ => Err(unexpected()),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        // The interval is constant, so that a voter that comes back is noticed soon. Retries to an
        // unreachable voter cost little.
        Some(Backoff::new(std::iter::repeat(RAFT_BACKOFF)))
    }
}
