//! Connects to another node: TCP, TLS, HTTP/2, and then the cluster's own handshake ([`Hello`]).

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::rt::Executor;
use hyper::{Request, Response, StatusCode, Uri, body::Incoming};
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use rustls::ClientConfig;
use sterna_gateway_net::RecordSocket;
use sterna_gateway_net::log_rate_limit::LogRateLimit;
use sterna_storage_raft::cluster::NodeAddress;
use sterna_storage_raft::{NodeId, SharedTask};
use sterna_storage_types::Timestamp;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::connected_nodes::DUPLICATE_WARNING_TTL;
use super::connection::{CALLS_IN_FLIGHT, HELLO_OCTETS};
use super::handshake::{self, Hello, error_chain};
use super::late_writer::LateWriter;
use super::reach::{CONNECT_TIMEOUT, connect_any};
use super::silence_limit::SilenceLimit;
use crate::node_table::NodeTable;
use crate::pki::certificate::CertificateInfo;
use crate::pki::credentials::CurrentCertificate;
use crate::pki::identity::Incarnation;
use crate::pki::tls;

/// HTTP/2 stream window in octets: enough for a fast link across a continent.
pub(crate) const CALL_WINDOW_OCTETS: u32 = 4 << 20;
/// HTTP/2 connection window in octets.
pub(crate) const CONNECTION_WINDOW_OCTETS: u32 = 16 << 20;
/// Largest HTTP/2 frame in octets. Each frame is written on its own, and a call of several frames is copied once
/// more. A ping waits for at most one frame.
pub(crate) const FRAME_OCTETS: u32 = 128 << 10;
/// Interval of HTTP/2 pings between nodes. The calling node sends them only while it has calls in flight.
pub(crate) const PING_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for the response to a ping. It is longer than a full socket buffer takes to drain on a slow link.
pub(crate) const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// HTTP/2 client of one connection.
pub(crate) type Sender = SendRequest<Full<Bytes>>;

/// Lets hyper run its futures in the task of their connection.
#[derive(Clone)]
pub(crate) struct TaskExecutor(pub(crate) SharedTask);

impl<F: Future + Send + 'static> Executor<F> for TaskExecutor {
    fn execute(&self, future: F) {
        self.0.add(future);
    }
}

/// Opens connections to other nodes.
#[derive(Debug, Clone)]
pub(crate) struct Dialer {
    pub(crate) live: CurrentCertificate,
    pub(crate) peers: NodeTable,
    pub(crate) incarnation: Incarnation,
    /// Address of this node, reported in the handshake.
    pub(crate) address: Option<NodeAddress>,
    /// Warning about another node with this node's identity.
    pub(crate) rival: Arc<DuplicateWarning>,
}

/// Warning about another node with this node's identity. It expires after `DUPLICATE_WARNING_TTL`.
#[derive(Debug)]
pub(crate) struct DuplicateWarning {
    last: Mutex<Option<(String, Instant)>>,
    said: LogRateLimit,
}

impl Default for DuplicateWarning {
    fn default() -> Self {
        Self { last: Mutex::default(), said: LogRateLimit::new(DUPLICATE_WARNING_TTL) }
    }
}

impl DuplicateWarning {
    /// Stores the warning, and logs it at intervals.
    pub(crate) fn is_told(&self, told: &str, now: Instant) {
        *self.last.lock() = Some((told.to_owned(), now));
        if self.said.allow(now).is_some() {
            // Meaning: the line begins with `two nodes run with the identity`: one node's data folder is a
            // copy of the other's.
            // Remedy: stop the node that runs on the copy,
            // [set its data folder aside](docs/operate/cluster.md#set-a-data-folder-aside), and join again.
            tracing::error!("{told}");
        }
    }

    /// Returns the warning unless it has expired.
    pub(crate) fn warning(&self, now: Instant) -> Option<String> {
        let last = self.last.lock();
        let fresh = |at: Instant| now.saturating_duration_since(at) < DUPLICATE_WARNING_TTL;
        last.as_ref().filter(|(_, at)| fresh(*at)).map(|(told, _)| told.clone())
    }
}

impl Dialer {
    /// Connects to the node at `address` and completes the handshake, or returns why that failed. The
    /// connection runs in `task`.
    pub(crate) async fn dial(
        &self,
        to: NodeId,
        address: &NodeAddress,
        task: &SharedTask,
    ) -> Result<Sender, String> {
        let dialing = async {
            let config =
                tls::client_config(&self.live, &self.peers, to).map_err(|error| error_chain(&error))?;
            let stream = connect_tls(address, config).await?;
            let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
            let facts = CertificateInfo::read(certificate.ok_or_else(|| "no certificate".to_owned())?)
                .map_err(|error| error.to_string())?;
            if !tls::is_trusted(&facts, &self.peers) {
                // Its list may confirm other nodes. Nothing else that it says counts, not even a removal.
                let _ = self.exchange_hellos(to, stream, task).await;
                return Err(
                    "its certificate has expired or is not valid yet, and too few voters have confirmed \
                            that it is still a member: check the clocks, and start all voters"
                        .to_owned(),
                );
            }
            let greeted = self.greet(to, stream, task).await;
            // A TLS alert about this node's removal is trusted only here, after the TLS handshake has
            // authenticated the peer. Before the handshake is complete, anyone could send such an alert.
            if greeted.as_ref().is_err_and(|reason| reason.contains(tls::REMOVED))
                && !self.peers.updates().is_removed(to)
            {
                self.peers.report_removal(to);
            }
            greeted.map_err(|reason| self.with_certificate_problem(reason))
        };
        let nobody = |_| Err(format!("no answer within {} s", CONNECT_TIMEOUT.as_secs()));
        tokio::time::timeout(CONNECT_TIMEOUT, dialing).await.unwrap_or_else(nobody)
    }

    /// Adds to a peer's refusal that this node's certificate is not valid now, if that is so.
    fn with_certificate_problem(&self, reason: String) -> String {
        let facts = self.live.current().facts;
        let now = Timestamp::now();
        if facts.until < now {
            format!(
                "{reason} (this node's own certificate has expired, and is renewed once it reaches a quorum: \
                 keep its data folder, check the clocks, and start all nodes)"
            )
        } else if facts.from > now {
            format!("{reason} (this node's own certificate is not valid yet: is its clock behind?)")
        } else {
            reason
        }
    }

    /// Starts HTTP/2 on a TLS connection to the node `to`, and completes the [`Hello`] handshake.
    async fn greet(
        &self,
        to: NodeId,
        stream: TlsStream<RecordSocket<TcpStream>>,
        task: &SharedTask,
    ) -> Result<Sender, String> {
        let (sender, status, octets) = self.exchange_hellos(to, stream, task).await?;
        let theirs = Hello::read(&octets);
        if let Ok(Hello { update: Some(update), .. }) = &theirs {
            self.peers.report_update(to, update.clone());
        }
        if self.peers.updates().is_removed(to) {
            return Err("another node reports that it was removed from the cluster".to_owned());
        }
        if status == StatusCode::SERVICE_UNAVAILABLE && theirs.is_ok() {
            return Err("an earlier run of this node is still connected to it".to_owned());
        }
        if status == handshake::UNCONFIRMED {
            return Err("too few voters have confirmed to it that this node is still a member".to_owned());
        }
        if status != StatusCode::OK {
            let told = handshake::sanitize(&octets);
            if status == StatusCode::CONFLICT {
                self.rival.is_told(&told, Instant::now());
            } else if status == StatusCode::UPGRADE_REQUIRED {
                self.peers.report_other_release(to);
            }
            return Err(told);
        }
        let theirs = theirs?;
        theirs.check_version().inspect_err(|_| self.peers.report_other_release(to))?;
        self.peers.stated().heard(to, theirs.data);
        Ok(sender)
    }

    /// Sends this node's [`Hello`], and records the node list in the response. Returns its status and body.
    async fn exchange_hellos(
        &self,
        to: NodeId,
        stream: TlsStream<RecordSocket<TcpStream>>,
        task: &SharedTask,
    ) -> Result<(Sender, StatusCode, Bytes), String> {
        let mut sender = start_http(stream, task).await?;
        let data = self.peers.stated().statement_to(to);
        let own = Hello::new(self.incarnation).at(self.address.clone()).with_data(data);
        let greeting =
            own.listing(&self.peers.confirmable()).with_outdated(&self.peers.outdated_nodes()).write();
        let response = send_request(&mut sender, handshake::HELLO, greeting.into()).await?;
        let (status, octets) = read_response(response, HELLO_OCTETS).await?;
        if let Ok(theirs) = Hello::read(&octets) {
            self.peers.confirmations().heard(to, theirs.listed());
        }
        Ok((sender, status, octets))
    }
}

/// Opens an HTTP/2 connection over TLS, without the [`Hello`] handshake.
pub(crate) async fn connect(address: &NodeAddress, config: ClientConfig) -> Result<Sender, String> {
    let stream = connect_tls(address, config).await?;
    start_http(stream, &SharedTask::spawn()).await
}

/// Opens a TLS connection.
pub(crate) async fn connect_tls(
    address: &NodeAddress,
    config: ClientConfig,
) -> Result<TlsStream<RecordSocket<TcpStream>>, String> {
    let socket = connect_any(address).await?;
    socket.set_nodelay(true).map_err(|error| error.to_string())?;
    let connector = TlsConnector::from(Arc::new(config));
    connector.connect(tls::any_name(), RecordSocket::new(socket)).await.map_err(|error| error_chain(&error))
}

/// Starts HTTP/2 on a TLS connection, which then runs in `task`.
pub(crate) async fn start_http<S>(stream: S, task: &SharedTask) -> Result<Sender, String>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let stream = LateWriter::new(SilenceLimit::new(stream, PING_TIMEOUT, PING_INTERVAL), task.clone());
    let mut builder = Builder::new(TaskExecutor(task.clone()));
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        // Many calls may be cancelled at once, and their responses arrive afterwards. These late responses
        // must not close the connection.
        .max_concurrent_reset_streams(CALLS_IN_FLIGHT)
        .max_local_error_reset_streams(None)
        .initial_stream_window_size(CALL_WINDOW_OCTETS)
        .initial_connection_window_size(CONNECTION_WINDOW_OCTETS)
        .max_frame_size(FRAME_OCTETS)
        .max_send_buf_size(CALL_WINDOW_OCTETS as usize);
    let (sender, connection) =
        builder.handshake(TokioIo::new(stream)).await.map_err(|error| error_chain(&error))?;
    task.add(async move {
        if let Err(error) = connection.await {
            tracing::debug!(error = error_chain(&error), "connection to another node closed");
        }
    });
    Ok(sender)
}

/// Sends one request outside the call queues: a handshake or a join request.
pub(crate) async fn send_request(
    sender: &mut Sender,
    path: &str,
    octets: Bytes,
) -> Result<Response<Incoming>, String> {
    let answer = sender.send_request(request(path, octets));
    answer.await.map_err(|error| error_chain(&error))
}

pub(crate) fn request(path: &str, octets: Bytes) -> Request<Full<Bytes>> {
    let uri = Uri::builder().scheme("https").authority("node").path_and_query(path);
    let uri = uri.build().expect("internal paths are valid");
    let mut request = Request::new(Full::new(octets));
    (*request.method_mut(), *request.uri_mut()) = (hyper::Method::POST, uri);
    request
}

/// Reads a response of at most `most` octets, and returns its status and body.
pub(crate) async fn read_response(
    response: Response<Incoming>,
    most: usize,
) -> Result<(StatusCode, Bytes), String> {
    let status = response.status();
    let body = Limited::new(response.into_body(), most).collect().await;
    Ok((status, body.map_err(|error| error_chain(error.as_ref()))?.to_bytes()))
}
