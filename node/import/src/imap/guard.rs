//! Restricts an import that a node runs for a user. The source may be a hostile server.

use std::fmt;
use std::net::SocketAddr;

use sterna_storage_types::boxed;

/// Decides where an import connects, and how much memory the responses may take. Errors are texts for the user.
#[boxed]
pub trait Guard: Send + Sync {
    /// Returns the addresses of the server that may be used.
    async fn addresses(&self, host: &str, port: u16) -> Result<Vec<SocketAddr>, String>;

    /// Begins to list or read further messages. Only the results of this step and the last one are kept.
    fn begin_step(&self);

    /// Reserves further memory for the responses of this step.
    async fn reserve(&self, octets: usize) -> Result<(), String>;

    /// Releases the memory of a response that was dropped.
    fn release(&self, octets: usize);
}

impl fmt::Debug for dyn Guard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Guard")
    }
}
