//! The transaction interface on a node without a replica: each read and commit is a request to a voter.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::engine::{
    Answers, Call, CallReply, Chunk, ChunkLimit, CommitRequest, Committed, Distance, Engine, PairScan, Read,
    Version, WATCHED_KEYS, Watch,
};
use sterna_storage_kv::range::KeyRange;
use sterna_storage_types::{Error, Result, boxed};

use super::rpc::client::GroupClient;
use super::rpc::coalescer::Coalescer;
use super::rpc::message::{Get, GetRange, ReadBatch, Request, Response, unexpected_response};
use super::rpc::router::Router;
use crate::change_feed::ChangeFeed;
use crate::config::COMMIT_TIMEOUT;
use crate::remote_scan;
use crate::transport::{NodeId, Transport};

/// How long a read waits for a leader or another voter.
///
/// Past the limit: `451 4.3.0`, `NO [UNAVAILABLE]`, `-ERR [SYS/TEMP]`.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// After a voter has not understood a call, commands use only general requests for this long.
const CALL_PAUSE: Duration = Duration::from_secs(2);

/// Engine of a node that is not a member of the group.
pub struct RemoteEngine {
    route: Arc<Router>,
    feed: Arc<ChangeFeed>,
    reads: Arc<Coalescer<Version>>,
    watched: Arc<AtomicUsize>,
    life: Duration,
    /// When a voter last did not understand a call: it runs Sterna 1.1, or is starting.
    call_refused: Mutex<Option<Instant>>,
    is_closed: AtomicBool,
}

impl RemoteEngine {
    /// Creates the engine from the group's name, this node's id and the group's voters.
    pub fn new(
        group: impl Into<String>,
        node: NodeId,
        voters: Vec<NodeId>,
        transport: Arc<dyn Transport>,
        transaction_life: Duration,
    ) -> Self {
        let exchange = GroupClient { transport, group: group.into(), node, incarnation: 0 };
        let remote = Self::over(Arc::new(exchange), transaction_life);
        remote.set_voters(voters);
        remote
    }

    pub(super) fn over(exchange: Arc<GroupClient>, life: Duration) -> Self {
        let route = Arc::new(Router::new(exchange, Vec::new()));
        Self {
            feed: ChangeFeed::new(route.clone()),
            route,
            reads: Arc::default(),
            watched: Arc::default(),
            life,
            call_refused: Mutex::default(),
            is_closed: AtomicBool::new(false),
        }
    }

    /// Replaces the list of voters.
    pub fn set_voters(&self, voters: Vec<NodeId>) {
        self.route.set_voters(voters);
    }

    /// Returns whether any voter is known.
    pub(super) fn knows_voters(&self) -> bool {
        self.route.knows_voters()
    }

    /// Implements [`Engine::call_leader`]. Any voter can answer a call that only reads.
    pub(super) async fn call_through(&self, route: &Router, call: Call) -> Result<Option<CallReply>> {
        let call = Request::Call(call);
        let response = match call.commits() {
            true => route.call_leader(&call, COMMIT_TIMEOUT).await,
            false => route.call_leader_first(&call, READ_TIMEOUT).await,
        };
        match response {
            Ok(Response::Called(reply)) => Ok(Some(reply)),
            Ok(_) => Err(unexpected_response()),
            Err(Error::Invalid(_)) => {
                *self.call_refused.lock() = Some(Instant::now());
                Ok(None)
            }
            // General requests need less of the voter's memory.
            Err(Error::Overloaded(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn check_open(&self) -> Result<()> {
        if self.is_closed.load(Ordering::Acquire) { Err(Error::Closed) } else { Ok(()) }
    }
}

/// Guard that keeps a watch in the count of active watches until the guard is dropped.
struct Watching(Arc<AtomicUsize>);

impl Drop for Watching {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

#[boxed]
impl Engine for RemoteEngine {
    async fn read_version(&self) -> Result<Version> {
        self.check_open()?;
        let route = self.route.clone();
        let round = move || {
            let route = route.clone();
            async move {
                match route.call_leader_first(&Request::ReadVersion(()), READ_TIMEOUT).await? {
                    Response::Version(version) => Ok(version),
                    _ => Err(unexpected_response()),
                }
            }
        };
        self.reads.call(round).await
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.check_open()?;
        let call = Request::Get(Get { at, key: Bytes::copy_from_slice(key) });
        match self.route.call_any(&call, READ_TIMEOUT).await? {
            Response::Value(value) => Ok(value),
            _ => Err(unexpected_response()),
        }
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.check_open()?;
        let call = Request::Range(GetRange { at, range, limit });
        match self.route.call_any(&call, READ_TIMEOUT).await? {
            Response::Chunk(chunk) => Ok(chunk),
            _ => Err(unexpected_response()),
        }
    }

    async fn read(&self, at: Option<Version>, reads: &[Read]) -> Result<Answers> {
        self.check_open()?;
        let call = Request::Read(ReadBatch { at, reads: reads.to_vec() });
        let response = match at {
            None => self.route.call_leader_first(&call, READ_TIMEOUT).await?,
            Some(_) => self.route.call_any(&call, READ_TIMEOUT).await?,
        };
        match response {
            Response::Answers(answers) => Ok(answers),
            _ => Err(unexpected_response()),
        }
    }

    fn distance(&self) -> Distance {
        Distance::Remote
    }

    fn has_change_feed(&self) -> bool {
        true
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.check_open()?;
        match self.route.call_leader(&Request::Commit(commit), COMMIT_TIMEOUT).await? {
            Response::Committed(committed) => Ok(committed),
            _ => Err(unexpected_response()),
        }
    }

    fn takes_calls(&self) -> bool {
        self.call_refused.lock().is_none_or(|at| at.elapsed() > CALL_PAUSE)
    }

    async fn call_leader(&self, call: Call) -> Result<Option<CallReply>> {
        self.check_open()?;
        self.call_through(&self.route, call).await
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        let watching = Watching(self.watched.clone());
        let count = self.watched.fetch_add(1, Ordering::AcqRel);
        let feed = self.feed.clone();
        Box::pin(async move {
            let _watching = watching;
            if count >= WATCHED_KEYS {
                return Err(Error::Overloaded(
                    format!("limit of {} watched keys reached", WATCHED_KEYS).into(),
                ));
            }
            feed.changed(key, at).await;
            Ok(())
        })
    }

    fn watch_table(&self, prefix: Bytes) -> Option<Watch> {
        Some(self.watch(prefix, self.feed.position()?))
    }

    fn transaction_lifetime(&self) -> Duration {
        self.life
    }

    async fn full_scan(&self) -> Result<Option<PairScan>> {
        self.check_open()?;
        Ok(remote_scan::begin(&self.route).await)
    }

    async fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.feed.end_watches();
    }
}
