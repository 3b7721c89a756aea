//! The other nodes of a backup region, and the calls with which nodes keep copies of each other's held mail.

use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use futures::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_transfer::standby::Original;
use sterna_storage_types::{BodyId, Error, QueueId, Result, boxed};

/// Longest part of a message in one call, in octets. A copy of any size needs memory for one part only.
pub(super) const COPY_PART_OCTETS: u64 = 256 << 10;
/// Timeout of a call that carries at most one part.
pub(super) const PEER_CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The reason with which a node without a holding store refuses each request.
pub const NO_HOLDING_STORE: &str = "its holding store is not open";

/// Reaches the other nodes of this node's region.
pub trait Peers: Send + Sync + 'static {
    /// Returns whether this is still a backup region. After a promotion its nodes make no new copies.
    fn is_backup(&self) -> bool;

    /// Returns the ids of the other nodes. Works while the primary region is unavailable.
    fn nodes(&self) -> BoxFuture<'_, Result<Vec<u64>>>;

    /// Sends a request to a node, and returns its response.
    fn call(&self, node: u64, request: Bytes, timeout: Duration) -> BoxFuture<'_, Result<Bytes, PeerError>>;
}

/// Another node has not answered a call, or could not carry out the request.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct PeerError(pub String);

impl From<Error> for PeerError {
    fn from(error: Error) -> Self {
        Self(error.to_string())
    }
}

impl From<PeerError> for Error {
    fn from(error: PeerError) -> Self {
        Self::Unavailable(error.to_string().into())
    }
}

/// A request. The type of each response is named with the request.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Stores a copy durably; `()`. The request's data is the encoded envelope, then any first octets of the
    /// message. The called node reads the rest from the caller.
    Store { original: Original, envelope_octets: usize },
    /// Reads one part of a held message, or of its copy; `()`, with the part as data.
    Read { body: BodyId, offset: u64 },
    /// Asks for which of these originals the called node has no sound copy; `Vec<BodyId>`.
    Missing(Vec<BodyId>),
    /// Asks the accepting node about its messages; `Vec<OriginalState>`, in the same order.
    States(Vec<(QueueId, BodyId)>),
    /// Asks whether the called node keeps mail that it cannot hand over; `bool`. Sterna 1.1 refuses this request.
    Stuck,
}

/// What the accepting node says about a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum OriginalState {
    /// The node holds the message, and hands it over itself.
    Held,
    /// The node cannot hand the message over, perhaps because it is damaged there.
    SetAside,
    /// The message must not be delivered: an operator has deleted it, or its sender got no `250`.
    Withdrawn,
    /// The node does not have the message. It may have released it, or lost it.
    Gone,
}

#[derive(Serialize, Deserialize)]
struct Head<T> {
    content: T,
}

impl<T: Serialize + DeserializeOwned> Record for Head<T> {
    const VERSION: u8 = 1;
}

/// Encodes a request or a response: the length of its head in four octets, the head, then the data.
pub(super) fn encode<T: Serialize + DeserializeOwned>(content: T, data: &[&[u8]]) -> Bytes {
    let head = Head { content }.encode();
    let mut out = BytesMut::with_capacity(4 + head.len() + data.iter().map(|part| part.len()).sum::<usize>());
    out.put_u32(head.len() as u32);
    out.put_slice(&head);
    data.iter().for_each(|part| out.put_slice(part));
    out.freeze()
}

/// Returns the content and the data of a request or a response.
pub(super) fn decode<T: Serialize + DeserializeOwned>(octets: &Bytes) -> Result<(T, Bytes)> {
    let head = octets
        .split_first_chunk()
        .and_then(|(length, rest)| rest.get(..u32::from_be_bytes(*length) as usize));
    let head = head.ok_or_else(|| Error::Invalid("incomplete call about held mail".into()))?;
    Ok((Head::decode(head)?.content, octets.slice(4 + head.len()..)))
}

/// The head of a response: the result, or the reason of a failure.
pub(super) type Response<T> = Result<T, String>;

/// Sends an encoded request. Returns the content and the data of the response.
pub(super) async fn call<T: Serialize + DeserializeOwned>(
    peers: &dyn Peers,
    node: u64,
    request: Bytes,
    timeout: Duration,
) -> Result<(T, Bytes), PeerError> {
    let (response, data) = decode::<Response<T>>(&peers.call(node, request, timeout).await?)?;
    let content = response.map_err(|reason| PeerError(format!("node {node}: {reason}")))?;
    Ok((content, data))
}

/// Sends a request without data, and returns the content of the response.
pub(super) async fn ask<T: Serialize + DeserializeOwned>(
    peers: &dyn Peers,
    node: u64,
    request: Request,
) -> Result<T, PeerError> {
    Ok(call(peers, node, encode(request, &[]), PEER_CALL_TIMEOUT).await?.0)
}

/// Asks a node of any region whether it keeps mail that it cannot hand over. Returns `None` if it does not say.
#[boxed]
pub async fn ask_for_stuck_mail(peers: &dyn Peers, node: u64) -> Option<bool> {
    let response = peers.call(node, encode(Request::Stuck, &[]), PEER_CALL_TIMEOUT).await.ok()?;
    match decode::<Response<bool>>(&response).ok()?.0 {
        Ok(is_stuck) => Some(is_stuck),
        Err(reason) => (reason == NO_HOLDING_STORE).then_some(false),
    }
}
