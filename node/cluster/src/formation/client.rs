//! Asks another node which cluster it belongs to, or asks to join that cluster.

use std::time::Duration;

use hyper::StatusCode;
use sterna_storage_raft::SharedTask;
use sterna_storage_raft::cluster::{ClusterId, NodeAddress};
use zeroize::Zeroizing;

use super::protocol::{self, Answer, Question};
use super::secret::{ClusterSecret, ConnectionId, Side};
use crate::join::admission::{JoinResponse, NewMember};
use crate::join::client::JOIN_OCTETS;
use crate::pki::identity::Incarnation;
use crate::pki::tls;
use crate::rpc::connect::{connect_tls, read_response, send_request, start_http};
use crate::rpc::handshake::{self, Hello, error_chain};
use crate::rpc::single_request::JOIN_TIMEOUT;

/// Timeout for asking another node which cluster it belongs to.
const FORMATION_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a request to another node failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AskError {
    /// The node cannot be reached, or is not able to answer now.
    #[error("{0}")]
    Unavailable(String),
    /// The node rejects the request.
    #[error("{0}")]
    Rejected(String),
    /// The other node does not have the same cluster secret as this node.
    #[error("it has another secret: cluster.secret_file must be the same on all nodes")]
    OtherSecret,
}

/// Returns the cluster of the node at `address`, or `None` if it has none yet.
pub(crate) async fn cluster_of(
    address: &NodeAddress,
    secret: &ClusterSecret,
) -> Result<Option<ClusterId>, AskError> {
    Ok(epoch_of(address, secret).await?.map(|(cluster, _)| cluster))
}

/// Like [`cluster_of`], with the epoch of that node's data.
pub(crate) async fn epoch_of(
    address: &NodeAddress,
    secret: &ClusterSecret,
) -> Result<Option<(ClusterId, u64)>, AskError> {
    let asked = tokio::time::timeout(FORMATION_TIMEOUT, ask(address, secret, None)).await;
    let answer = asked.unwrap_or_else(|_| Err(AskError::Unavailable("no response".into())))?;
    Ok(answer.cluster().map_err(AskError::Unavailable)?.map(|cluster| (cluster, answer.epoch)))
}

/// Asks the node at `address` to take a new node into its cluster.
pub(crate) async fn join_at(
    address: &NodeAddress,
    secret: &ClusterSecret,
    new: NewMember,
) -> Result<JoinResponse, AskError> {
    let asked = tokio::time::timeout(JOIN_TIMEOUT, ask(address, secret, Some(new))).await;
    let answer = asked.unwrap_or_else(|_| Err(AskError::Unavailable("no response".into())))?;
    answer.joined.ok_or_else(|| AskError::Unavailable("it no longer belongs to a cluster".into()))
}

async fn ask(
    address: &NodeAddress,
    secret: &ClusterSecret,
    join: Option<NewMember>,
) -> Result<Answer, AskError> {
    let question = |proof| Question { hello: Hello::new(Incarnation::random()), proof, join };
    let (octets, connection) = exchange(address, secret, protocol::PATH, question).await?;
    let answer: Answer = serde_json::from_slice(&octets)
        .map_err(|error| AskError::Unavailable(handshake::where_wrong(&error)))?;
    match secret.verify(Side::Server, &connection, &answer.proof) {
        true => Ok(answer),
        false => Err(AskError::OtherSecret),
    }
}

/// Sends one question on a new connection. `question` gets this side's proof of the secret. The caller must check
/// the other side's proof in the returned answer.
pub(crate) async fn exchange<Q: serde::Serialize>(
    address: &NodeAddress,
    secret: &ClusterSecret,
    path: &str,
    question: impl FnOnce(String) -> Q,
) -> Result<(Zeroizing<Vec<u8>>, ConnectionId), AskError> {
    let unavailable = AskError::Unavailable;
    let config = tls::secret_client_config().map_err(|error| unavailable(error_chain(&error)))?;
    let stream = connect_tls(address, config).await.map_err(unavailable)?;
    let connection = ConnectionId::of_client(stream.get_ref().1);
    let connection = connection.map_err(|error| unavailable(error_chain(&error)))?;
    let question = serde_json::to_vec(&question(secret.prove(Side::Client, &connection)));
    let question = question.map_err(|error| unavailable(error.to_string()))?;
    let mut sender = start_http(stream, &SharedTask::spawn()).await.map_err(unavailable)?;
    let response = send_request(&mut sender, path, question.into()).await.map_err(unavailable)?;
    let (status, octets) = read_response(response, JOIN_OCTETS).await.map_err(unavailable)?;
    let octets = Zeroizing::new(octets.to_vec());
    match status {
        StatusCode::OK => Ok((octets, connection)),
        StatusCode::UNAUTHORIZED => Err(AskError::OtherSecret),
        StatusCode::FORBIDDEN => Err(AskError::Rejected(handshake::sanitize(&octets))),
        _ => Err(unavailable(handshake::sanitize(&octets))),
    }
}
