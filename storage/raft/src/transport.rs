//! Traits for requests between the nodes of a cluster. They are implemented elsewhere, because this package
//! opens no sockets.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_types::boxed;

/// Node id, assigned when the node joins the cluster and never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct NodeId(pub u64);

sterna_storage_kv::key_part!(NodeId(u64));

impl std::fmt::Display for NodeId {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}", self.0)
    }
}

/// Kind of request. Each kind has its own connection, so that requests of one kind never wait behind those of
/// another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Channel {
    /// Votes and heartbeats: small and urgent.
    Votes,
    /// Log entries.
    Log,
    /// Snapshot parts.
    Snapshots,
    /// Transactions: reads and commits.
    Transactions,
    /// Long-poll requests that wait for a key to change.
    Watches,
    /// Long-poll requests that wait until a node has applied a directory change. Not used by groups.
    Changes,
    /// Copies of held mail between the nodes of a backup region. Not used by groups.
    Holding,
}

/// Why a request got no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The request was not sent: it had no effect.
    #[error("node {0} cannot be reached: {1}")]
    NotSent(NodeId, String),
    /// The request may have been executed.
    #[error("no response from node {0}: {1}")]
    NoResponse(NodeId, String),
}

/// Timeouts of one request, both counted from the call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallTimeouts {
    /// Timeout for sending the request. A request that has not been sent by then is never sent.
    pub sending: Duration,
    /// Timeout for the arrival of the response.
    pub answer: Duration,
}

impl From<Duration> for CallTimeouts {
    fn from(answer: Duration) -> Self {
        Self { sending: answer, answer }
    }
}

/// Sends requests to other nodes.
#[boxed]
pub trait Transport: Send + Sync + 'static {
    /// Returns the other node's response. Requests on one channel to one node are sent in the order of the
    /// calls; responses may arrive in any order. Requests and responses have at most
    /// `CALL_OCTETS` octets.
    async fn call(
        &self,
        to: NodeId,
        channel: Channel,
        request: Bytes,
        timeouts: CallTimeouts,
    ) -> Result<Bytes, CallError>;
}

/// Handles requests from other nodes.
#[boxed]
pub trait RequestHandler: Send + Sync + 'static {
    /// Returns the response, which also carries errors. The caller has verified `from` by the node's
    /// certificate.
    async fn handle(&self, from: NodeId, channel: Channel, request: Bytes) -> Bytes;

    /// Called when a node has lost its connection to this one and has not reconnected shortly after. The
    /// caller drops the future when the node reconnects.
    async fn peer_lost(&self, node: NodeId);
}
