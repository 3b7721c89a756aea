//! What an HTTP handler knows about the connection of a request.

use std::net::SocketAddr;

use super::Eviction;

/// The connection on which a request has arrived.
#[derive(Debug, Clone)]
pub struct Client {
    /// Address of the client.
    pub peer: SocketAddr,
    /// Ranks the connection for eviction.
    pub eviction: Eviction,
}
