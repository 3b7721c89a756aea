//! Cache of idle connections to other servers, reused for later messages.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::connection::ClientConnection;
use super::route_rules::RouteRule;
use super::sender_key::SenderKey;

/// Maximum number of cached connections to other servers. Each takes about 40 KiB with TLS.
pub const OUTBOUND_IDLE_CONNECTIONS: usize = 400;

/// Idle connections of all deliveries.
pub(super) struct ConnectionCache {
    idle: Mutex<Idle>,
    max_idle: Duration,
}

#[derive(Default)]
struct Idle {
    /// The idle connections, oldest first. Removing a connection from the middle moves its neighbours, so the
    /// connections are boxed to make these moves cheap.
    connections: VecDeque<Box<ClientConnection>>,
    /// Set at shutdown: further connections are not cached.
    is_closed: bool,
}

impl ConnectionCache {
    /// Creates a cache that keeps each connection for `max_idle`.
    pub(super) fn new(max_idle: Duration) -> Self {
        Self { idle: Mutex::default(), max_idle }
    }

    /// Returns how long an idle connection is kept.
    pub(super) fn max_idle(&self) -> Duration {
        self.max_idle
    }

    /// Removes and returns the most recently used idle connection that belongs to this route and leads to
    /// this address. The connection's `first_source` must be the source address that this sender would try
    /// first. If the route verifies certificates, the connection must also have verified the certificate for
    /// this host name.
    pub(super) fn take_idle(
        &self,
        rule: &RouteRule,
        host: &str,
        address: SocketAddr,
        sender: SenderKey,
    ) -> Option<ClientConnection> {
        let now = Instant::now();
        let first_source = rule.sources_for(address, sender).next().map(|source| source.address);
        let connections = &mut self.idle.lock().connections;
        let is_any_host = !rule.config.tls.verifies_hosts();
        let fits = |connection: &ClientConnection| {
            connection.address == address
                && connection.route_id == rule.id
                && connection.first_source == first_source
                && (is_any_host || connection.host == host)
        };
        let fresh = |connection: &ClientConnection| now.duration_since(connection.idle_since) < self.max_idle;
        let position = connections.iter().rposition(|connection| fits(connection) && fresh(connection))?;
        connections.remove(position).map(|connection| *connection)
    }

    /// Caches a connection for the next delivery. Returns the connection that the caller must close, if any:
    /// the oldest one if the cache is full, or `connection` itself after [`Self::close`].
    pub(super) fn keep_idle(&self, mut connection: ClientConnection) -> Option<ClientConnection> {
        connection.idle_since = Instant::now();
        let mut idle = self.idle.lock();
        if idle.is_closed {
            return Some(connection);
        }
        idle.connections.push_back(Box::new(connection));
        if idle.connections.len() <= OUTBOUND_IDLE_CONNECTIONS {
            return None;
        }
        idle.connections.pop_front().map(|connection| *connection)
    }

    /// Removes and returns the connections that have been idle for `max_idle`.
    pub(super) fn expired(&self) -> Vec<ClientConnection> {
        let now = Instant::now();
        let connections = &mut self.idle.lock().connections;
        let old = connections
            .iter()
            .take_while(|connection| now.duration_since(connection.idle_since) >= self.max_idle);
        let count = old.count();
        connections.drain(..count).map(|connection| *connection).collect()
    }

    /// Closes the cache: returns all connections, and accepts no further ones.
    pub(super) fn close(&self) -> Vec<ClientConnection> {
        let mut idle = self.idle.lock();
        idle.is_closed = true;
        idle.connections.drain(..).map(|connection| *connection).collect()
    }
}
