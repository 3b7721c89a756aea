//! Sends one request for a group and returns its response.

use std::sync::Arc;

use super::message::{GroupRequest, Request, Response};
use super::transport::{CallError, CallTimeouts, NodeId, Transport};
use crate::limits;

/// Sends requests of one group from this node.
pub(in crate::raft) struct GroupClient {
    pub(in crate::raft) transport: Arc<dyn Transport>,
    pub(in crate::raft) group: String,
    pub(in crate::raft) node: NodeId,
    /// Incarnation of this node's folder; 0 if the node has no folder.
    pub(in crate::raft) incarnation: u64,
}

/// Receiver of a request.
#[derive(Debug, Clone, Copy)]
pub(in crate::raft) struct Target {
    pub(in crate::raft) node: NodeId,
    /// Incarnation that the receiver's folder must have; 0 accepts any incarnation.
    pub(in crate::raft) incarnation: u64,
}

impl Target {
    /// Returns a target that accepts any folder on `node`.
    pub(in crate::raft) fn any_folder(node: NodeId) -> Self {
        Self { node, incarnation: 0 }
    }
}

impl GroupClient {
    /// Calls a node.
    pub(in crate::raft) async fn call(
        &self,
        target: Target,
        call: &Request,
        patience: impl Into<CallTimeouts>,
    ) -> Result<Response, CallError> {
        let Target { node: to, incarnation } = target;
        let envelope = GroupRequest {
            group: self.group.clone(),
            to: incarnation,
            from: self.incarnation,
            call: call.clone(),
        };
        let request = envelope.encode();
        if request.len() > limits::CALL_OCTETS {
            return Err(CallError::NotSent(to, format!("request too large: {} octets", request.len())));
        }
        let answer = self.transport.call(to, call.lane(), request, patience.into()).await?;
        Response::decode(&answer).map_err(|error| CallError::NoResponse(to, error.to_string()))
    }
}
