//! Server side of one connection from another node: the handshake, then its calls. Calls begin in the order
//! in which they were sent.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Instant;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Body, Incoming};
use hyper::{Request, Response, StatusCode};
use parking_lot::Mutex;
use sterna_storage_raft::{CALL_OCTETS, Channel, RequestHandler, SharedTask};
use tokio::sync::oneshot;

use super::connected_nodes::{ConnectedNodes, ConnectionGuard};
use super::handshake::{self, Hello};
use crate::node_table::NodeTable;
use crate::pki::certificate::CertificateInfo;
use crate::pki::identity::{Identity, Incarnation};
use crate::pki::tls;

/// Maximum calls in flight per node and channel. On the watch channel, this includes the calls that are
/// waiting for a change. Each call is an HTTP/2 stream that takes a few KiB. Calls beyond the limit are
/// queued in order. The receiving node rejects a call if the connection would then have more than twice this
/// number of calls in flight, or more than twice [`CALLS_IN_FLIGHT_OCTETS`].
pub(crate) const CALLS_IN_FLIGHT: usize = 4096;
/// Maximum total size of the requests in flight, in octets: two calls of maximum size.
pub(super) const CALLS_IN_FLIGHT_OCTETS: usize = 64 << 20;
/// Maximum size of the handshake message, in octets. If the message is longer, all calls on that connection
/// are rejected.
pub(super) const HELLO_OCTETS: usize = 4 * 1024;

/// HTTP response to a call.
pub(crate) type Answer = Response<Full<Bytes>>;

/// One connection from another node.
pub(crate) struct NodeConnection {
    pub(crate) from: Identity,
    pub(crate) certificate: CertificateInfo,
    pub(crate) peer: SocketAddr,
    pub(crate) incarnation: Incarnation,
    pub(crate) connected: ConnectedNodes,
    pub(crate) peers: NodeTable,
    pub(crate) answers: Arc<dyn RequestHandler>,
    /// The task that runs this connection.
    pub(crate) task: SharedTask,
    pub(crate) turns: CallOrder,
    pub(crate) in_hand: Arc<InFlight>,
    /// Marks the node as connected; set by the handshake.
    pub(crate) presence: OnceLock<ConnectionGuard>,
}

/// Status and reason of a rejected request. No part of the request was executed.
type Refused = (StatusCode, String);

fn answer(status: StatusCode, octets: impl Into<Bytes>) -> Answer {
    let mut answer = Response::new(Full::new(octets.into()));
    *answer.status_mut() = status;
    answer
}

impl NodeConnection {
    /// Handles one request.
    pub(crate) async fn answer(&self, request: Request<Incoming>, turn: OrderTicket) -> Answer {
        let answered = match request.uri().path() {
            handshake::HELLO => self.greet(request).await,
            path => match handshake::lane(path) {
                Some(lane) => self.call(lane, request, turn).await,
                None => Err((StatusCode::NOT_FOUND, "unknown path".into())),
            },
        };
        answered.unwrap_or_else(|(status, reason)| answer(status, reason))
    }

    async fn greet(&self, request: Request<Incoming>) -> Result<Answer, Refused> {
        let invalid = |reason: String| (StatusCode::BAD_REQUEST, reason);
        let octets = read(request, HELLO_OCTETS).await?;
        let theirs = Hello::read(&octets).map_err(invalid)?;
        theirs.check_version().map_err(|reason| {
            // Meaning: the two releases cannot run side by side. `reason` names both releases.
            // Remedy: [upgrade](docs/reference/rare-operations.md#releases-side-by-side) the older node.
            tracing::warn!(node = %self.from.node, peer = %self.peer, reason, "incompatible protocol version");
            // The calling node shows this text. `reason` is worded from the called node's point of view, so
            // the text says which node is speaking.
            (StatusCode::UPGRADE_REQUIRED, format!("incompatible releases; the called node says about node {}: {reason}", self.from.node))
        })?;
        self.peers.confirmations().heard(self.from.node, theirs.listed());
        let mut own = Hello::new(self.incarnation).listing(&self.peers.confirmable());
        own.update = (!theirs.outdated.is_empty()).then(|| self.peers.update_for(&theirs.outdated));
        if !tls::is_trusted(&self.certificate, &self.peers) || self.is_refused() {
            return Ok(answer(handshake::UNCONFIRMED, own.write()));
        }
        match self.connected.register(self.from.node, theirs.incarnation, self.peer.ip(), Instant::now()) {
            Ok(presence) => {
                self.presence
                    .set(presence)
                    .map_err(|_| invalid("second handshake on one connection".into()))?;
                let stated = self.peers.stated();
                stated.heard(self.from.node, theirs.data);
                if let Some(address) = theirs.address
                    && self.peers.report_address(self.from.node, address.clone())
                {
                    tracing::info!(node = %self.from.node, %address, "a node reports a new address");
                }
                let own = own.with_data(stated.statement_to(self.from.node));
                Ok(answer(StatusCode::OK, own.write()))
            }
            // A node that has restarted after a power loss needs its update too.
            Err(duplicate) if !duplicate.is_certain && own.update.is_some() => {
                Ok(answer(StatusCode::SERVICE_UNAVAILABLE, own.write()))
            }
            Err(duplicate) if !duplicate.is_certain => {
                let reason = format!("an earlier run of node {} is still connected", self.from.node);
                Err((StatusCode::SERVICE_UNAVAILABLE, reason))
            }
            Err(duplicate) => {
                let reason = handshake::rivalry(self.from, &duplicate.first.to_string());
                if duplicate.should_log {
                    // Meaning: the line begins with `two nodes run with the identity`, and this node has
                    // refused the second one.
                    // Remedy: stop the node that runs on the copied data folder.
                    tracing::error!(second = %self.peer, "{reason}");
                }
                Err((StatusCode::CONFLICT, reason))
            }
        }
    }

    fn is_refused(&self) -> bool {
        self.peers.refuses(self.from.node, &self.certificate.key)
    }

    async fn call(
        &self,
        lane: Channel,
        request: Request<Incoming>,
        mut turn: OrderTicket,
    ) -> Result<Answer, Refused> {
        let Some(presence) = self.presence.get() else {
            return Err((StatusCode::FORBIDDEN, "the handshake must come first".into()));
        };
        // An update of the list may have arrived since the handshake.
        if self.is_refused() {
            return Err((StatusCode::FORBIDDEN, "the calling node is not a member".into()));
        }
        // A caller that is not in the node list may have joined while this node was down. Its Raft calls are
        // accepted, because a quorum may need its vote. But the caller must not read or change stored data
        // until it is in the list.
        if matches!(lane, Channel::Transactions | Channel::Watches | Channel::Holding)
            && !self.peers.knows(self.from.node)
        {
            return Err((StatusCode::FORBIDDEN, "the calling node is not in the node list yet".into()));
        }
        let announced = request.body().size_hint().exact().and_then(|octets| usize::try_from(octets).ok());
        let octets =
            announced.ok_or((StatusCode::LENGTH_REQUIRED, "the call has no Content-Length".to_owned()))?;
        let held = Held::take(&self.in_hand, octets)?;
        let request = read(request, CALL_OCTETS).await?;
        turn.comes().await;
        let answers = self.answers.clone();
        let from = self.from.node;
        let (done, answered) = oneshot::channel();
        // A call that has begun is finished even if the caller disconnects.
        let run = async move {
            let mut answering = answers.handle(from, lane, request);
            let first = futures::poll!(&mut answering);
            drop(turn);
            let octets = match first {
                Poll::Ready(octets) => octets,
                Poll::Pending => answering.await,
            };
            drop(held);
            drop(done.send(octets));
        };
        match lane {
            // Entries are only handed to the group's loop. Other calls may read the disk or compute for long.
            Channel::Log => self.task.add(run),
            _ => drop(tokio::spawn(run)),
        }
        let Ok(octets) = answered.await else {
            return Ok(answer(StatusCode::INTERNAL_SERVER_ERROR, "the handler failed"));
        };
        if octets.len() > CALL_OCTETS {
            // Meaning: a bug.
            // Remedy: report the log.
            tracing::error!(octets = octets.len(), ?lane, "response to another node is too long");
            return Ok(answer(StatusCode::INTERNAL_SERVER_ERROR, "the response is too long"));
        }
        let mut answer = answer(StatusCode::OK, octets);
        if let Some(address) =
            presence.duplicate_address(Instant::now()).and_then(|address| address.to_string().try_into().ok())
        {
            answer.headers_mut().insert(handshake::RIVAL, address);
        }
        Ok(answer)
    }
}

async fn read(request: Request<Incoming>, most: usize) -> Result<Bytes, Refused> {
    let body = Limited::new(request.into_body(), most).collect().await;
    body.map(|body| body.to_bytes()).map_err(|_| {
        (StatusCode::PAYLOAD_TOO_LARGE, format!("the request is incomplete or longer than {most} octets"))
    })
}

/// Calls in flight on one connection, and the octets of their requests.
#[derive(Default)]
pub(crate) struct InFlight {
    calls: AtomicUsize,
    octets: AtomicUsize,
}

/// One call's share of the limits on calls in flight. Released when dropped.
struct Held {
    in_hand: Arc<InFlight>,
    octets: usize,
}

impl Held {
    /// Counts one call towards the connection's limits on calls and octets in flight. The limits here are
    /// twice as high as the client's own limits.
    fn take(in_hand: &Arc<InFlight>, octets: usize) -> Result<Self, Refused> {
        let calls = 1 + in_hand.calls.fetch_add(1, Ordering::Relaxed);
        let all = octets.saturating_add(in_hand.octets.fetch_add(octets, Ordering::Relaxed));
        let held = Self { in_hand: in_hand.clone(), octets };
        if calls > 2 * CALLS_IN_FLIGHT || all > 2 * CALLS_IN_FLIGHT_OCTETS {
            return Err((
                StatusCode::TOO_MANY_REQUESTS,
                "too many calls in flight on this connection".into(),
            ));
        }
        Ok(held)
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.in_hand.calls.fetch_sub(1, Ordering::Relaxed);
        self.in_hand.octets.fetch_sub(self.octets, Ordering::Relaxed);
    }
}

/// Keeps the calls of a connection in order. Each call gets a ticket, and waits until all earlier tickets are
/// dropped.
#[derive(Default)]
pub(crate) struct CallOrder(Mutex<Option<Before>>);

/// Position of one call in the order. Dropping the ticket lets the next call begin. If this ticket was still
/// waiting for earlier calls, the next call waits for them first.
pub(crate) struct OrderTicket {
    before: Option<Before>,
    after: Option<oneshot::Sender<Option<Before>>>,
}

/// A link to the previous ticket, which resolves when that ticket is dropped. If the previous ticket was
/// itself still waiting, the link yields that ticket's own `Before`, which must be awaited next.
struct Before(oneshot::Receiver<Option<Before>>);

impl CallOrder {
    pub(crate) fn next(&self) -> OrderTicket {
        let (after, next) = oneshot::channel();
        OrderTicket { before: self.0.lock().replace(Before(next)), after: Some(after) }
    }
}

impl OrderTicket {
    /// Waits until all earlier tickets are dropped.
    async fn comes(&mut self) {
        while let Some(Before(before)) = &mut self.before {
            let next = before.await.ok().flatten();
            self.before = next;
        }
    }
}

impl Drop for OrderTicket {
    fn drop(&mut self) {
        // Skips cancelled predecessors, so that the next call waits directly for one that is still active.
        while let Some(Before(before)) = &mut self.before
            && let Ok(next) = before.try_recv()
        {
            self.before = next;
        }
        if let Some(after) = self.after.take() {
            // An error means that no call follows.
            let _ = after.send(self.before.take());
        }
    }
}

impl Before {
    /// Closes the channel and returns the predecessor that was sent through it, if any.
    fn end(&mut self) -> Option<Self> {
        self.0.close();
        self.0.try_recv().ok().flatten()
    }
}

/// Drops a chain of `Before` links in a loop, because recursion would overflow the stack on a long chain.
impl Drop for Before {
    fn drop(&mut self) {
        let mut next = self.end();
        while let Some(mut before) = next {
            next = before.end();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn cancelled_call_keeps_call_order() {
        let turns = CallOrder::default();
        let first = turns.next();
        let given_up = turns.next();
        let mut last = turns.next();
        drop(given_up);
        let mut waiting = Box::pin(last.comes());
        assert!(futures::poll!(&mut waiting).is_pending(), "the first call has not begun");
        drop(first);
        waiting.await;
    }

    #[tokio::test]
    async fn cancelled_calls_leave_no_chain() {
        const LINKS: usize = 100_000;
        let turns = CallOrder::default();
        let first = turns.next();
        (0..LINKS).for_each(|_| drop(turns.next()));
        let mut last = turns.next();
        let Some(Before(before)) = &mut last.before else { panic!("expected a predecessor") };
        let reason = before.try_recv().expect("the previous ticket was cancelled");
        assert!(
            reason.is_some_and(|mut reason| reason.0.try_recv().is_err()),
            "the first ticket is awaited next"
        );
        drop((first, last));
        // Dropped in reverse: each ticket passes its predecessor to a successor that no longer exists.
        let mut given_up: Vec<OrderTicket> = (0..LINKS).map(|_| turns.next()).collect();
        while let Some(turn) = given_up.pop() {
            drop(turn);
        }
        drop(turns);
    }
}
