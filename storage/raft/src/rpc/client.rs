//! Sends one request for a group and returns its response.

use std::sync::Arc;
use std::time::Duration;

use super::message::{GroupRequest, Request, Response};
use crate::transport::{CallError, CallTimeouts, NodeId, Transport};

/// Timeout of a call to one node when another node could also answer it.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Longest request or response between nodes, in octets. A longer request is not sent and fails with
/// `Unavailable`.
pub const CALL_OCTETS: usize = 32 << 20;

/// Sends requests of one group from this node.
pub(crate) struct GroupClient {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) group: String,
    pub(crate) node: NodeId,
    /// Incarnation of this node's folder; 0 if the node has no folder.
    pub(crate) incarnation: u64,
}

/// Receiver of a request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Target {
    pub(crate) node: NodeId,
    /// Incarnation that the receiver's folder must have; 0 accepts any incarnation.
    pub(crate) incarnation: u64,
}

impl Target {
    /// Returns a target that accepts any folder on `node`.
    pub(crate) fn any_folder(node: NodeId) -> Self {
        Self { node, incarnation: 0 }
    }
}

impl GroupClient {
    /// Calls a node.
    pub(crate) async fn call(
        &self,
        target: Target,
        call: &Request,
        timeouts: impl Into<CallTimeouts>,
    ) -> Result<Response, CallError> {
        let Target { node: to, incarnation } = target;
        let envelope = GroupRequest {
            group: self.group.clone(),
            to: incarnation,
            from: self.incarnation,
            call: call.clone(),
        };
        let request = envelope.encode();
        if request.len() > CALL_OCTETS {
            return Err(CallError::NotSent(to, format!("request too large: {} octets", request.len())));
        }
        let answer = self.transport.call(to, call.channel(), request, timeouts.into()).await?;
        Response::decode(&answer).map_err(|error| CallError::NoResponse(to, error.to_string()))
    }
}
