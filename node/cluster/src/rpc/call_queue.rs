//! The queue of calls to one node on one channel. A task sends the calls in order over one connection, and
//! reconnects when needed. Queued calls and calls in flight each have a count limit and a size limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::client::conn::TrySendError;
use hyper::{Request, Response, StatusCode, body::Incoming};
use sterna_storage_raft::cluster::NodeAddress;
use sterna_storage_raft::{CALL_OCTETS, CallError, CallTimeouts, Channel, NodeId, SharedTask};
use sterna_storage_types::Backoff;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::connect::{self, Dialer, Sender, read_response};
use super::connection::{CALLS_IN_FLIGHT, CALLS_IN_FLIGHT_OCTETS};
use super::handshake::{self, error_chain};

/// Maximum number of calls that wait behind the calls in flight. A further call fails at once, with an error
/// that says that it was not sent.
const CALLS_WAITING: usize = 16 * 1024;
/// Maximum total size of the queued requests, in octets.
const CALLS_WAITING_OCTETS: usize = 128 << 20;
/// Initial backoff after a failed connection. It doubles with each failure.
pub(crate) const CONNECT_BACKOFF_MIN: Duration = Duration::from_millis(50);
/// Maximum backoff between attempts to connect to another node.
const CONNECT_BACKOFF_MAX: Duration = Duration::from_secs(2);

/// Octets per permit of the semaphore that limits the total size of calls in flight.
const UNIT_OCTETS: usize = 1024;

/// Queue of calls to one node on one channel.
#[derive(Debug)]
pub(crate) struct CallQueue {
    calls: mpsc::UnboundedSender<QueuedCall>,
    waiting: Arc<QueueUsage>,
}

/// The caller's handle to a queued call.
#[derive(Debug)]
pub(crate) struct PendingCall {
    stage: Arc<CallState>,
    answer: oneshot::Receiver<Result<Bytes, CallError>>,
}

#[derive(Debug)]
struct QueuedCall {
    request: Bytes,
    stage: Arc<CallState>,
    reply: oneshot::Sender<Result<Bytes, CallError>>,
    place: QueueSlot,
}

/// State of a call: either the caller cancels it, or it is sent. The first transition wins.
#[derive(Debug, Default)]
struct CallState(AtomicU8);

const GIVEN_UP: u8 = 1;
const SENT: u8 = 2;

impl CallState {
    fn enter(&self, stage: u8) -> bool {
        self.0.compare_exchange(0, stage, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }
}

/// Number of queued calls, and their total size in octets.
#[derive(Debug, Default)]
struct QueueUsage {
    calls: AtomicUsize,
    octets: AtomicUsize,
}

/// Place of one call in the queue, released when dropped.
#[derive(Debug)]
struct QueueSlot {
    waiting: Arc<QueueUsage>,
    octets: usize,
}

impl QueueSlot {
    fn take(waiting: &Arc<QueueUsage>, octets: usize) -> Option<Self> {
        let calls = waiting.calls.fetch_add(1, Ordering::Relaxed);
        let before = waiting.octets.fetch_add(octets, Ordering::Relaxed);
        let place = Self { waiting: waiting.clone(), octets };
        (calls < CALLS_WAITING && before + octets <= CALLS_WAITING_OCTETS).then_some(place)
    }
}

impl Drop for QueueSlot {
    fn drop(&mut self) {
        self.waiting.calls.fetch_sub(1, Ordering::Relaxed);
        self.waiting.octets.fetch_sub(self.octets, Ordering::Relaxed);
    }
}

impl CallQueue {
    /// Starts the queue with its task. Dropping the queue ends the task.
    pub(crate) fn start(dialer: Dialer, to: NodeId, lane: Channel) -> Self {
        let (calls, receiver) = mpsc::unbounded_channel();
        let task = SharedTask::spawn();
        task.add(CallSender::new(dialer, to, lane, task.clone()).run(receiver));
        Self { calls, waiting: Arc::default() }
    }

    /// Queues a call without waiting. Fails if the queue is full.
    pub(crate) fn push(&self, request: Bytes) -> Result<PendingCall, String> {
        let place =
            QueueSlot::take(&self.waiting, request.len()).ok_or("too many calls are queued for it")?;
        let (reply, answer) = oneshot::channel();
        let stage = Arc::<CallState>::default();
        let call = QueuedCall { request, stage: stage.clone(), reply, place };
        self.calls.send(call).map_err(|_| "this node is shutting down")?;
        Ok(PendingCall { stage, answer })
    }
}

impl PendingCall {
    /// Waits for the response, up to the timeouts. The error states whether the call was sent.
    pub(crate) async fn within(mut self, to: NodeId, timeouts: CallTimeouts) -> Result<Bytes, CallError> {
        let CallTimeouts { sending, answer: whole } = timeouts;
        let ended = |_| Err(CallError::NoResponse(to, "this node is shutting down".into()));
        let begun = Instant::now();
        if let Ok(answer) = tokio::time::timeout_at(begun + sending.min(whole), &mut self.answer).await {
            return answer.unwrap_or_else(ended);
        }
        if self.stage.enter(GIVEN_UP) {
            return Err(CallError::NotSent(to, format!("it could not be sent within {sending:?}")));
        }
        match tokio::time::timeout_at(begun + whole, self.answer).await {
            Ok(answer) => answer.unwrap_or_else(ended),
            Err(_) => Err(CallError::NoResponse(to, format!("no answer within {whole:?}"))),
        }
    }
}

/// Sends the calls of a queue.
struct CallSender {
    /// Runs this sender, its connection and its calls in flight.
    task: SharedTask,
    dialer: Dialer,
    to: NodeId,
    lane: Channel,
    link: Option<(NodeAddress, Sender)>,
    failure: Option<ConnectFailure>,
    calls: Arc<Semaphore>,
    octets: Arc<Semaphore>,
}

/// Delays between connection attempts to a node.
const BACKOFF: Backoff = Backoff::new(CONNECT_BACKOFF_MIN, CONNECT_BACKOFF_MAX).with_jitter(0.5);

/// The last failed connection attempt, with its backoff.
struct ConnectFailure {
    address: NodeAddress,
    reason: String,
    backoff: Backoff,
    until: Instant,
    /// The next connection attempt. It runs in the background, so no call waits for it.
    dialing: Option<AbortOnDropHandle<Result<Sender, String>>>,
}

/// Permits of a call in flight: one permit for the call itself, and further permits for its size.
type InFlightPermit = (OwnedSemaphorePermit, OwnedSemaphorePermit);

impl CallSender {
    fn new(dialer: Dialer, to: NodeId, lane: Channel, task: SharedTask) -> Self {
        let calls = Arc::new(Semaphore::new(CALLS_IN_FLIGHT));
        let octets = Arc::new(Semaphore::new(CALLS_IN_FLIGHT_OCTETS / UNIT_OCTETS));
        Self { task, dialer, to, lane, link: None, failure: None, calls, octets }
    }

    async fn run(mut self, mut receiver: mpsc::UnboundedReceiver<QueuedCall>) {
        while let Some(call) = receiver.recv().await {
            if call.reply.is_closed() {
                continue;
            }
            let Some(room) = self.room(call.request.len()).await else { return };
            match self.connected().await {
                Ok(sender) => self.send(sender, call, room),
                // An error means that the caller has given up.
                Err(reason) => drop(call.reply.send(Err(CallError::NotSent(self.to, reason)))),
            }
        }
    }

    /// Waits until a call of this size may be in flight. The semaphores are never closed, so this never
    /// returns `None`.
    async fn room(&self, octets: usize) -> Option<InFlightPermit> {
        let units = octets.div_ceil(UNIT_OCTETS).max(1);
        let call = self.calls.clone().acquire_owned().await.ok()?;
        Some((call, self.octets.clone().acquire_many_owned(units as u32).await.ok()?))
    }

    /// Returns the connection. Reconnects if it was closed, the node's address has changed, or another node
    /// reports its removal. In that last case only the handshake is repeated.
    async fn connected(&mut self) -> Result<Sender, String> {
        let Some(address) = self.dialer.peers.address(self.to) else {
            self.link = None;
            return Err("it is not a node of this cluster".into());
        };
        if let Some((at, sender)) = &self.link
            && *at == address
            && !sender.is_closed()
            && !self.dialer.peers.updates().is_removed(self.to)
        {
            return Ok(sender.clone());
        }
        self.link = None;
        let (before, dialed) = match self.failure.take().filter(|failure| failure.address == address) {
            None => (None, self.dialer.dial(self.to, &address, &self.task).await),
            Some(mut failure) => match self.poll_reconnect(&mut failure).await {
                Some(dialed) => (Some(failure), dialed),
                None => return Err(self.failure.insert(failure).reason.clone()),
            },
        };
        match dialed {
            Ok(sender) => {
                tracing::debug!(node = %self.to, %address, lane = ?self.lane, "connected");
                self.link = Some((address, sender.clone()));
                Ok(sender)
            }
            Err(reason) => Err(self.failed(address, before, &reason)),
        }
    }

    /// Polls the reconnect that runs in the background, or starts one if the backoff has passed. Returns
    /// `None` while there is no result.
    async fn poll_reconnect(&self, failure: &mut ConnectFailure) -> Option<Result<Sender, String>> {
        match failure.dialing.take() {
            Some(dialing) if dialing.is_finished() => {
                return Some(dialing.await.unwrap_or_else(|error| Err(error.to_string())));
            }
            Some(dialing) => failure.dialing = Some(dialing),
            None if Instant::now() >= failure.until => {
                let dialer = self.dialer.clone();
                let to = self.to;
                let address = failure.address.clone();
                let task = self.task.clone();
                let dialing = tokio::spawn(async move { dialer.dial(to, &address, &task).await });
                failure.dialing = Some(AbortOnDropHandle::new(dialing));
            }
            None => {}
        }
        None
    }

    /// Stores a failed connection attempt with its backoff. Logs the failure unless the previous attempt
    /// failed for the same reason.
    fn failed(&mut self, address: NodeAddress, before: Option<ConnectFailure>, reason: &str) -> String {
        let reason = format!("{address}: {reason}");
        if before.as_ref().is_none_or(|before| before.reason != reason) {
            // Meaning: `reason` says why; logged once per reason.
            // Remedy: check that node, the network, and its address.
            tracing::warn!(node = %self.to, lane = ?self.lane, reason, "cannot connect to another node");
        }
        let mut backoff = before.map_or(BACKOFF, |before| before.backoff);
        let until = Instant::now() + backoff.next_delay();
        self.failure =
            Some(ConnectFailure { address, reason: reason.clone(), backoff, until, dialing: None });
        reason
    }

    /// Sends the call on the connection, so that it precedes all later calls. A separate future waits for the
    /// response.
    fn send(&self, mut sender: Sender, call: QueuedCall, room: InFlightPermit) {
        let QueuedCall { request, stage, mut reply, place } = call;
        if !stage.enter(SENT) {
            return;
        }
        drop(place);
        let answer = sender.try_send_request(connect::request(handshake::path(self.lane), request));
        let to = self.to;
        let dialer = self.dialer.clone();
        self.task.add(async move {
            tokio::select! {
                outcome = received(answer, to, &dialer) => drop(reply.send(outcome)),
                // The caller has given up. Dropping the response future resets the HTTP/2 stream.
                () = reply.closed() => {}
            }
            drop(room);
        });
    }
}

async fn received(
    answer: impl Future<Output = Result<Response<Incoming>, TrySendError<Request<Full<Bytes>>>>>,
    to: NodeId,
    dialer: &Dialer,
) -> Result<Bytes, CallError> {
    let response = match answer.await {
        Ok(response) => response,
        Err(mut error) => {
            let was_kept = error.take_message().is_some();
            let reason = error_chain(&error.into_error());
            return Err(if was_kept {
                CallError::NotSent(to, reason)
            } else {
                CallError::NoResponse(to, reason)
            });
        }
    };
    if let Some(other) = response.headers().get(handshake::RIVAL).and_then(|value| value.to_str().ok()) {
        let told = handshake::rivalry(dialer.live.current().facts.identity, other);
        dialer.rival.is_told(&told, std::time::Instant::now());
    }
    let (status, octets) =
        read_response(response, CALL_OCTETS).await.map_err(|reason| CallError::NoResponse(to, reason))?;
    if status == StatusCode::OK {
        return Ok(octets);
    }
    let told = handshake::sanitize(&octets);
    Err(if handshake::is_refusal(status) {
        CallError::NotSent(to, told)
    } else {
        CallError::NoResponse(to, told)
    })
}
