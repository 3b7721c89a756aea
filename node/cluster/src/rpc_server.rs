//! Server of the cluster port. It authenticates connections. Calls from nodes go to the request handler, and
//! join requests go to `JoinServer`. Only unauthenticated connections are limited in number.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::ServerConfig;
use rustls::server::Acceptor;
use sterna_gateway_net::{Connection, ConnectionLimits, Drain, Listener, RecordSocket, Stream, TlsMode};
use sterna_storage_raft::{NodeId, RequestHandler, SharedTask};
use sterna_storage_types::{Timestamp, boxed};
use tokio::sync::{mpsc, oneshot};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use crate::formation::server::{CLUSTER_HANDSHAKE, FormationServer};
use crate::formation::start::PENDING_CONNECTIONS;
use crate::join::admission::Registrar;
use crate::join::server::JoinServer;
use crate::node_table::NodeTable;
use crate::pki::certificate::CertificateInfo;
use crate::pki::credentials::CurrentCertificate;
use crate::pki::identity::Incarnation;
use crate::pki::tls;
use crate::rpc::connect::{
    CALL_WINDOW_OCTETS, CONNECTION_WINDOW_OCTETS, FRAME_OCTETS, PING_INTERVAL, PING_TIMEOUT, TaskExecutor,
};
use crate::rpc::connected_nodes::ConnectedNodes;
use crate::rpc::connection::{CALLS_IN_FLIGHT, NodeConnection};
use crate::rpc::handshake::error_chain;
use crate::rpc::pending::{PendingConnection, PendingConnections};
use crate::rpc::single_request::CALL_HEADER_OCTETS;

/// How long calls in flight may take when a connection on the cluster port is shut down.
pub(crate) const LAST_CALLS_TIMEOUT: Duration = Duration::from_secs(10);
/// How long another node may be disconnected before this node reports the loss to its own Raft groups.
const DISCONNECT_GRACE: Duration = Duration::from_millis(150);

/// Dependencies of the server.
pub struct ExchangeParts {
    /// Certificate of this node.
    pub live: CurrentCertificate,
    /// Known nodes.
    pub peers: NodeTable,
    /// Id of this process run.
    pub incarnation: Incarnation,
    /// Handles the calls of other nodes.
    pub answers: Arc<dyn RequestHandler>,
    /// Admits new nodes.
    pub registrar: Registrar,
    /// Answers nodes that know the cluster's secret; `None` without `cluster.secret_file`.
    pub(crate) formation: Option<Arc<FormationServer>>,
    /// How long a second process run of a node must keep trying to connect before it counts as a duplicate.
    pub duplicate_grace: Duration,
}

/// Server for all connections to the cluster port.
pub struct RpcServer {
    parts: ExchangeParts,
    nodes: Arc<ServerConfig>,
    strangers: Arc<ServerConfig>,
    lobby: Arc<PendingConnections>,
    door: Arc<JoinServer>,
    connected: ConnectedNodes,
    drain: Drain,
}

#[boxed]
impl RpcServer {
    /// Creates the server, without a listener. `drain` closes its connections. Requires a tokio runtime.
    pub fn new(parts: ExchangeParts, drain: Drain) -> Result<Arc<Self>, rustls::Error> {
        let nodes = Arc::new(tls::server_config(&parts.live, &parts.peers)?);
        let strangers = Arc::new(tls::join_server_config(&parts.live)?);
        let door = JoinServer::new(parts.registrar.clone());
        let (connected, disconnects) = ConnectedNodes::new(parts.duplicate_grace);
        tokio::spawn(report_disconnects(
            disconnects,
            connected.clone(),
            parts.answers.clone(),
            drain.clone(),
        ));
        let lobby = PendingConnections::new(PENDING_CONNECTIONS);
        Ok(Arc::new(Self { parts, nodes, strangers, lobby, door, connected, drain }))
    }

    /// Opens the cluster port. `drain` closes it.
    pub fn listen(self: &Arc<Self>, addresses: &[SocketAddr], drain: &Drain) -> anyhow::Result<()> {
        // The listener has no limits. The server limits unauthenticated connections itself, and does not
        // limit the connections of nodes.
        let permits = ConnectionLimits::new(usize::MAX, usize::MAX);
        for address in addresses {
            let listener = Listener::bind(*address, TlsMode::Plain, permits.clone(), b"");
            let listener = listener.with_context(|| format!("listening at {address} for the cluster"))?;
            tracing::info!(role = "cluster", address = %listener.local_address()?, "listening");
            let server = self.clone();
            let serving = listener.serve(drain.clone(), move |connection| server.clone().serve(connection));
            drain.spawn(serving);
        }
        Ok(())
    }

    /// Serves one accepted TCP connection.
    pub async fn serve(self: Arc<Self>, connection: Connection) {
        let peer = connection.peer;
        let guest = self.lobby.enter(peer.ip());
        let outcome = match self.accept(connection, guest).await {
            Ok(Some(stream)) => self.clone().serve_in_one_task(stream, peer).await,
            Ok(None) => Ok(()),
            Err(reason) => Err(reason),
        };
        if let Err(reason) = outcome {
            tracing::debug!(%peer, reason, "connection to the cluster port closed");
        }
    }

    /// Completes the TLS handshake and returns the connection of a node. For a join request, serves the
    /// request and returns `None`.
    async fn accept(
        &self,
        connection: Connection,
        mut guest: PendingConnection,
    ) -> Result<Option<TlsStream<RecordSocket<Stream>>>, String> {
        let peer = connection.peer;
        let received = async {
            let shaking = Box::pin(self.handshake(connection.stream));
            let shaken = tokio::time::timeout(CLUSTER_HANDSHAKE, shaking).await;
            let stream = shaken.map_err(|_| "the TLS handshake timed out")??;
            match (stream.get_ref().1.alpn_protocol(), &self.parts.formation) {
                (Some(tls::JOINING), _) => self.door.serve(stream, peer).await.map(|()| None),
                (Some(tls::SECRET), Some(formation)) => formation.serve(stream, peer).await.map(|()| None),
                _ => Ok(Some(stream)),
            }
        };
        tokio::select! {
            biased;
            received = received => received,
            () = guest.evicted() => Err("evicted: too many unauthenticated connections".into()),
        }
    }

    /// Selects the TLS configuration by the client's ALPN protocol. There is one protocol each for calls,
    /// for join requests, and for nodes that authenticate with the cluster's secret.
    async fn handshake(&self, stream: Stream) -> Result<TlsStream<RecordSocket<Stream>>, String> {
        let hello = LazyConfigAcceptor::new(Acceptor::default(), RecordSocket::new(stream))
            .await
            .map_err(|error| error_chain(&error))?;
        let offers = |protocol: &[u8]| {
            hello.client_hello().alpn().is_some_and(|mut offered| offered.any(|name| name == protocol))
        };
        let config = match &self.parts.formation {
            _ if offers(tls::JOINING) => &self.strangers,
            Some(formation) if offers(tls::SECRET) => formation.tls(),
            _ => &self.nodes,
        };
        hello.into_stream(config.clone()).await.map_err(|error| error_chain(&error))
    }

    /// Runs a node's connection in one task with its streams. So the header and the body of a response take one
    /// write. Dropping the future closes the connection.
    async fn serve_in_one_task(
        self: Arc<Self>,
        stream: TlsStream<RecordSocket<Stream>>,
        peer: SocketAddr,
    ) -> Result<(), String> {
        let task = SharedTask::spawn();
        let (mut ended, outcome) = oneshot::channel();
        task.clone().add(async move {
            let served = tokio::select! {
                served = self.serve_node(stream, peer, task) => served,
                () = ended.closed() => return,
            };
            drop(ended.send(served));
        });
        outcome.await.unwrap_or(Ok(()))
    }

    /// Serves a node's calls. Ends when the node disconnects or the node list no longer admits it, when its
    /// certificate expires, or when the shutdown starts.
    async fn serve_node(
        &self,
        stream: TlsStream<RecordSocket<Stream>>,
        peer: SocketAddr,
        task: SharedTask,
    ) -> Result<(), String> {
        let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let facts =
            CertificateInfo::read(certificate.ok_or("no certificate")?).map_err(|error| error.to_string())?;
        // The handshake decides about a certificate that has expired already.
        let valid_for = facts.until.since(Timestamp::now());
        let conversation = Arc::new(NodeConnection {
            from: facts.identity,
            certificate: facts,
            peer,
            incarnation: self.parts.incarnation,
            connected: self.connected.clone(),
            peers: self.parts.peers.clone(),
            answers: self.parts.answers.clone(),
            task: task.clone(),
            turns: Default::default(),
            in_hand: Arc::default(),
            presence: Default::default(),
        });
        let service = service_fn(move |request| {
            let (conversation, turn) = (conversation.clone(), conversation.turns.next());
            async move { Ok::<_, std::convert::Infallible>(conversation.answer(request, turn).await) }
        });
        let connection = builder(task).serve_connection(TokioIo::new(stream), service);
        let mut connection = std::pin::pin!(connection);
        tokio::select! {
            ended = connection.as_mut() => return ended.map_err(|error| error_chain(&error)),
            () = self.drain.started() => {}
            exclusion = self.parts.peers.wait_for_exclusion(facts.identity.node, &facts.key) => {
                tracing::info!(%peer, %exclusion, "connection closed: not a node of this cluster");
                return Ok(());
            }
            () = tokio::time::sleep(valid_for), if !valid_for.is_zero() => {}
        }
        connection.as_mut().graceful_shutdown();
        let ended = tokio::time::timeout(LAST_CALLS_TIMEOUT, connection).await;
        ended.unwrap_or(Ok(())).map_err(|error| error_chain(&error))
    }
}

/// Reports disconnected nodes to the handler, unless they reconnect within `DISCONNECT_GRACE`. Ends
/// when the shutdown starts.
async fn report_disconnects(
    mut disconnects: mpsc::UnboundedReceiver<NodeId>,
    connected: ConnectedNodes,
    answers: Arc<dyn RequestHandler>,
    drain: Drain,
) {
    loop {
        let node = tokio::select! {
            node = disconnects.recv() => node,
            () = drain.started() => None,
        };
        let Some(node) = node else { return };
        let connected = connected.clone();
        let answers = answers.clone();
        tokio::spawn(async move {
            let is_missed = async {
                tokio::time::sleep(DISCONNECT_GRACE).await;
                answers.peer_lost(node).await;
            };
            tokio::select! {
                () = connected.wait_for(node) => {}
                () = is_missed => {}
            }
        });
    }
}

fn builder(task: SharedTask) -> Builder<TaskExecutor> {
    let mut builder = Builder::new(TaskExecutor(task));
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(CALLS_IN_FLIGHT as u32)
        .max_pending_accept_reset_streams(CALLS_IN_FLIGHT)
        .max_local_error_reset_streams(None)
        .initial_stream_window_size(CALL_WINDOW_OCTETS)
        .initial_connection_window_size(CONNECTION_WINDOW_OCTETS)
        .max_header_list_size(CALL_HEADER_OCTETS)
        .max_frame_size(FRAME_OCTETS)
        .max_send_buf_size(CALL_WINDOW_OCTETS as usize)
        .auto_date_header(false);
    builder
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use bytes::Bytes;
    use http_body_util::{BodyExt, Full};
    use hyper::body::Incoming;
    use hyper::{Request, Response};
    use hyper_util::rt::TokioExecutor;
    use tokio_util::io::InspectWriter;

    use super::*;
    use crate::rpc::connect::{read_response, send_request, start_http};

    /// Answers with the number of frames in the request's body.
    async fn count_frames(mut request: Request<Incoming>) -> Result<Response<Full<Bytes>>, hyper::Error> {
        let mut frames = 0;
        while let Some(frame) = request.body_mut().frame().await {
            frames += u8::from(frame?.data_ref().is_some_and(|data| !data.is_empty()));
        }
        Ok(Response::new(Full::new(Bytes::from(vec![frames]))))
    }

    #[tokio::test]
    async fn call_with_message_body_is_one_frame() {
        let (client, server) = tokio::io::duplex(1 << 20);
        let task = SharedTask::spawn();
        task.add(builder(task.clone()).serve_connection(TokioIo::new(server), service_fn(count_frames)));
        let connecting = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(client));
        let (mut sender, connection) = connecting.await.expect("connects");
        tokio::spawn(connection);
        // The client knows the server's settings after the first call.
        for octets in [1, 100_000] {
            let response =
                send_request(&mut sender, "/log", vec![0_u8; octets].into()).await.expect("answers");
            let (_, frames) = read_response(response, 1).await.expect("reads");
            assert_eq!(frames[..], [1], "{octets} octets");
        }
    }

    #[tokio::test]
    async fn short_call_and_response_take_one_write_each() {
        let (client, server) = tokio::io::duplex(1 << 20);
        let writes = Arc::new(AtomicUsize::new(0));
        let [client, server] = [client, server].map(|stream| {
            let counter = writes.clone();
            InspectWriter::new(stream, move |_: &[u8]| {
                counter.fetch_add(1, Ordering::Relaxed);
            })
        });
        let task = SharedTask::spawn();
        task.add(builder(task.clone()).serve_connection(TokioIo::new(server), service_fn(count_frames)));
        let mut sender = start_http(client, &SharedTask::spawn()).await.expect("connects");
        for call in 0..10 {
            let before = writes.load(Ordering::Relaxed);
            let response = send_request(&mut sender, "/log", vec![0_u8; 100].into()).await.expect("answers");
            read_response(response, 1).await.expect("reads");
            // The first calls overlap with the exchange of settings.
            if call >= 2 {
                assert_eq!(writes.load(Ordering::Relaxed) - before, 2, "call {call}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connection_needs_pings_of_one_side() {
        const PINGS: u32 = 30;
        let (client, server) = tokio::io::duplex(1 << 20);
        let writes = Arc::new(AtomicUsize::new(0));
        let counter = writes.clone();
        let client = InspectWriter::new(client, move |_: &[u8]| {
            counter.fetch_add(1, Ordering::Relaxed);
        });
        let mut serving = Box::pin(
            builder(SharedTask::spawn()).serve_connection(TokioIo::new(server), service_fn(count_frames)),
        );
        let sender = start_http(client, &SharedTask::spawn()).await.expect("connects");
        let served = tokio::time::timeout(PING_INTERVAL * PINGS + PING_INTERVAL / 4, &mut serving).await;
        assert!(served.is_err() && !sender.is_closed());
        // The preface, the settings, and the answers to the server's pings.
        let written = writes.load(Ordering::Relaxed) as u32;
        assert!((PINGS..PINGS + 8).contains(&written), "{written} writes");
        // The server's end stays open, but is no longer polled.
        tokio::time::sleep(PING_INTERVAL + PING_TIMEOUT).await;
        assert!(sender.is_closed());
    }
}
