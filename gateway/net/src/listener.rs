//! Accepts connections: reads the PROXY header of load balancers, applies the connection limits, does the TLS
//! handshake, then runs the protocol's handler. Each connection has its own task.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use socket2::{SockRef, TcpKeepalive};
use sterna_storage_types::boxed;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::connection::canonical;
use super::{AddressMonitor, Connection, ConnectionLimits, Drain, ProxyProtocol, ServerTls};

/// Backlog of connections waiting for accept; the kernel may enforce a lower limit. Further connections are
/// delayed or rejected by the kernel.
const LISTEN_BACKLOG: u32 = 1024;
/// Backoff after accept failed for lack of file descriptors or memory.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// Idle time before the first TCP keepalive probe. It is shorter than the idle timeout of common NAT routers.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(240);
/// Interval between TCP keepalive probes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(60);

/// Serves one connection.
type Handler = Arc<dyn Fn(Connection) -> BoxFuture<'static, ()> + Send + Sync>;

/// Whether TLS starts as soon as the client connects.
#[derive(Debug, Clone)]
pub enum TlsMode {
    /// Plaintext; the handler may upgrade to TLS later.
    Plain,
    /// TLS from the start.
    ImplicitTls(ServerTls),
}

/// A bound port.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    admission: Admission,
}

/// Decides which connections of a port are served, and with which client address.
#[derive(Debug, Clone)]
struct Admission {
    permits: ConnectionLimits,
    mode: TlsMode,
    busy_reply: &'static [u8],
    proxies: Option<Arc<ProxyProtocol>>,
    monitor: Option<AddressMonitor>,
}

/// An accepted connection.
enum Accepted {
    /// A connection from a client.
    Client(Connection),
    /// A connection from a load balancer that has not sent its PROXY header yet. The future returns `None` if
    /// the connection is not served.
    Balancer(BoxFuture<'static, Option<Connection>>),
}

impl Listener {
    /// Binds the port. `busy_reply` is sent to plaintext clients that exceed the connection limit (`421 …`,
    /// `* BYE …`). It must include its line ending.
    pub fn bind(
        address: SocketAddr,
        mode: TlsMode,
        permits: ConnectionLimits,
        busy_reply: &'static [u8],
    ) -> io::Result<Self> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let socket = socket.listen(LISTEN_BACKLOG)?;
        let admission = Admission { permits, mode, busy_reply, proxies: None, monitor: None };
        Ok(Self { socket, admission })
    }

    /// Reads the client's address from the PROXY header of trusted load balancers.
    pub fn behind(mut self, proxies: Arc<ProxyProtocol>) -> Self {
        self.admission.proxies = Some(proxies);
        self
    }

    /// Reports the addresses of clients to `monitor`.
    pub fn monitored_by(mut self, monitor: AddressMonitor) -> Self {
        self.admission.monitor = Some(monitor);
        self
    }

    /// Returns the bound address, with the actual port if port 0 was requested.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Accepts connections until the shutdown starts, then closes the port. Each connection's handler runs as
    /// a task of `drain`.
    pub async fn serve<H, F>(self, drain: Drain, handler: H)
    where
        H: Fn(Connection) -> F + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        self.accept_all(drain, Arc::new(move |connection: Connection| handler(connection).boxed())).await;
    }

    #[boxed]
    async fn accept_all(self, drain: Drain, handler: Handler) {
        loop {
            let accepted = tokio::select! {
                biased;
                () = drain.started() => return,
                accepted = self.socket.accept() => accepted,
            };
            match accepted {
                Ok((socket, peer)) => {
                    if let Some(accepted) = self.admission.accept(socket, peer) {
                        self.start_handler(accepted, &drain, &handler);
                    }
                }
                Err(error) if is_of_the_connection(&error) => {}
                Err(error) => {
                    // Out of file descriptors or memory: back off until other connections close.
                    // Meaning: no free file descriptors or memory.
                    // Remedy: raise `LimitNOFILE`, or lower the limits of connections.
                    tracing::warn!(%error, "cannot accept connections, retrying");
                    tokio::time::sleep(ACCEPT_BACKOFF).await;
                }
            }
        }
    }

    fn start_handler(&self, accepted: Accepted, drain: &Drain, handler: &Handler) {
        let mode = self.admission.mode.clone();
        let handler = Arc::clone(handler);
        drain.spawn(async move {
            let mut connection = match accepted {
                Accepted::Client(connection) => connection,
                Accepted::Balancer(reading) => match reading.await {
                    Some(connection) => connection,
                    None => return,
                },
            };
            if let TlsMode::ImplicitTls(tls) = mode
                && let Err(error) = connection.handshake(&tls).await
            {
                tracing::debug!(peer = %connection.peer, %error, "TLS handshake failed");
                return;
            }
            handler(connection).await;
        });
    }
}

impl Admission {
    /// Decides, without waiting, whether to serve a new connection. Returns `None` if the connection is not
    /// served.
    fn accept(&self, mut socket: TcpStream, peer: SocketAddr) -> Option<Accepted> {
        let peer = canonical(peer);
        let proxies = self.proxies.as_ref().filter(|proxies| proxies.is_balancer(peer.ip()));
        let Some(proxies) = proxies.cloned() else {
            return self.admit(socket, peer).map(Accepted::Client);
        };
        let Some(waiting) = proxies.acquire(peer.ip()) else {
            self.refuse(&socket, peer);
            return None;
        };
        let admission = self.clone();
        Some(Accepted::Balancer(Box::pin(async move {
            let client = proxies.client_address(&mut socket, peer).await?;
            drop(waiting);
            admission.admit(socket, client)
        })))
    }

    /// Applies the connection limits to a client.
    fn admit(&self, socket: TcpStream, client: SocketAddr) -> Option<Connection> {
        let Some(permit) = self.permits.acquire(client.ip()) else {
            self.refuse(&socket, client);
            return None;
        };
        let connection =
            set_socket_options(&socket).and_then(|()| Connection::new(socket, client, Some(permit)));
        // An error means that the client has already disconnected.
        Some(connection.ok()?.monitored_by(self.monitor.clone()).with_busy_reply(self.busy_reply))
    }

    fn refuse(&self, socket: &TcpStream, peer: SocketAddr) {
        tracing::debug!(%peer, "connection limit reached, connection rejected");
        if matches!(self.mode, TlsMode::Plain) {
            // Best effort: the send buffer of a new socket is empty, so this never has to wait.
            let _ = socket.try_write(self.busy_reply);
        }
    }
}

/// Returns whether `accept` failed because of this one connection, and not because of the listener.
fn is_of_the_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

/// Disables Nagle's algorithm, and enables keepalive to detect dead peers.
fn set_socket_options(socket: &TcpStream) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new().with_time(KEEPALIVE_IDLE).with_interval(KEEPALIVE_INTERVAL);
    SockRef::from(socket).set_tcp_keepalive(&keepalive)
}
