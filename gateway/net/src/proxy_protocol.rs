//! Connections from load balancers that announce the client's address in a PROXY header.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use sterna_storage_types::Live;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use super::ip_network::Network;
use super::proxy_header::{self, ProxyHeader, ProxyHeaderError};
use super::{ConnectionLimits, ConnectionPermit};
use crate::log_rate_limit::LogRateLimit;
use crate::proxy_header::PROXY_HEADER_OCTETS;

/// Timeout for a PROXY header. Load balancers send the header as soon as they have connected, so the timeout
/// only has to allow for two lost packets.
///
/// Past the limit: the connection is closed, and a warning is logged.
const PROXY_HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of connections that wait for their PROXY header, across all listeners. Each needs a buffer
/// of `PROXY_HEADER_OCTETS`.
///
/// Past the limit: the same reply as beyond `smtp.connections`.
const PROXY_HEADERS_WAITING: usize = 1_000;
/// Minimum interval between two warnings about load balancers that send no PROXY header.
const PROXY_WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The trusted load balancers. Only their PROXY headers are read. A PROXY header from any other peer is
/// treated as ordinary protocol input.
#[derive(Debug)]
pub struct ProxyProtocol {
    balancers: Live<Vec<Network>>,
    waiting: ConnectionLimits,
    warnings: LogRateLimit,
    is_optional: bool,
}

/// Why a connection of a balancer has no usable header.
#[derive(Debug, thiserror::Error)]
enum HeaderFailure {
    /// The balancer closed the connection. Health checks that only test whether the port is open do this.
    #[error("connection closed")]
    Closed,
    #[error("timed out after {PROXY_HEADER_TIMEOUT:?}: the peer may be waiting for the server's greeting")]
    Timeout,
    #[error(transparent)]
    Invalid(#[from] ProxyHeaderError),
}

impl ProxyProtocol {
    /// Trusts PROXY headers from the networks in `balancers`. A connection that has not sent its header yet
    /// counts towards the total limit of `clients`.
    pub fn new(balancers: Live<Vec<Network>>, clients: &ConnectionLimits) -> Self {
        let waiting = ConnectionLimits::new(PROXY_HEADERS_WAITING, usize::MAX).with_shared_total(clients);
        Self { balancers, waiting, warnings: LogRateLimit::new(PROXY_WARNING_INTERVAL), is_optional: false }
    }

    /// Also serves balancers that send no header. Only for protocols in which the client speaks first, and for
    /// ports that grant nothing by address: a client behind such a balancer can forge a header.
    pub fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// Returns whether connections from this address must begin with a header.
    pub(super) fn is_balancer(&self, peer: IpAddr) -> bool {
        self.balancers.load().iter().any(|network| network.contains(peer))
    }

    /// Returns a permit for a connection that has not sent its header yet, or `None` if too many connections
    /// are already waiting.
    pub(super) fn acquire(&self, balancer: IpAddr) -> Option<ConnectionPermit> {
        self.waiting.acquire(balancer)
    }

    /// Reads the header and returns the client's address, or the balancer's address if it connects on its own
    /// behalf. Returns `None` if the connection must be closed.
    pub(super) async fn client_address(
        &self,
        socket: &mut TcpStream,
        balancer: SocketAddr,
    ) -> Option<SocketAddr> {
        if self.is_optional && !begins_with_header(socket).await {
            return Some(balancer);
        }
        let reading = tokio::time::timeout(PROXY_HEADER_TIMEOUT, read_header(socket));
        match reading.await.unwrap_or(Err(HeaderFailure::Timeout)) {
            Ok(header) => Some(header.client.unwrap_or(balancer)),
            Err(HeaderFailure::Closed) => {
                tracing::debug!(
                    %balancer,
                    "load balancer closed a connection before sending a complete PROXY header"
                );
                None
            }
            Err(reason) => {
                if let Some(suppressed) = self.warnings.allow(Instant::now()) {
                    // Meaning: a peer (`balancer`) has an address in `proxy_protocol.networks`, but sends no
                    // valid header. The line is logged at most once a minute, and `suppressed` counts the
                    // connections that were not logged.
                    // Remedy: enable the header [on the load
                    // balancer](docs/operate/cluster.md#load-balancing), or remove the address from the
                    // setting.
                    tracing::warn!(
                        %balancer, %reason, suppressed,
                        "closed a connection without a valid PROXY header: enable the header on the load \
                         balancer, or remove its address from proxy_protocol.networks"
                    );
                }
                None
            }
        }
    }
}

/// Returns whether the first octets that arrive can be those of a header. Consumes nothing.
async fn begins_with_header(socket: &TcpStream) -> bool {
    let mut start = [0; 8];
    match tokio::time::timeout(PROXY_HEADER_TIMEOUT, socket.peek(&mut start)).await {
        Ok(Ok(arrived)) => proxy_header::parse(&start[..arrived]) != Err(ProxyHeaderError::Missing),
        _ => false,
    }
}

/// Reads exactly the header, so that the rest is left to the protocol or to the TLS handshake.
async fn read_header(socket: &mut TcpStream) -> Result<ProxyHeader, HeaderFailure> {
    let closed = |_| HeaderFailure::Closed;
    let (mut octets, mut length) = (vec![0; PROXY_HEADER_OCTETS], 0);
    loop {
        let arrived = socket.peek(&mut octets[length..]).await.map_err(closed)?;
        if arrived == 0 {
            return Err(HeaderFailure::Closed);
        }
        let header = proxy_header::parse(&octets[..length + arrived])?;
        // If the header is still incomplete, everything that has arrived belongs to it.
        let end = header.map_or(length + arrived, |header| header.length);
        socket.read_exact(&mut octets[length..end]).await.map_err(closed)?;
        length = end;
        if let Some(header) = header {
            return Ok(header);
        }
    }
}
