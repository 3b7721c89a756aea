//! Joins an existing cluster and creates the files of the new node.

use std::path::Path;

use anyhow::{Context, bail};
use hyper::StatusCode;
use sterna_storage_raft::cluster::{Fingerprint, JoinSecret, NodeAddress};
use sterna_storage_types::boxed;
use zeroize::Zeroizing;

use super::admission::{JoinRequest, JoinResponse, NewMember};
use super::candidate::Candidate;
use crate::pki::credentials::NodeCertificate;
use crate::pki::identity::Incarnation;
use crate::pki::tls;
use crate::rpc::connect::{connect, read_response, send_request};
use crate::rpc::handshake::{self, Hello};
use crate::rpc::single_request::JOIN_TIMEOUT;

/// Maximum size of a join response, in octets: enough for the addresses and keys of a thousand nodes.
pub(crate) const JOIN_OCTETS: usize = 512 * 1024;

/// Options of `sterna cluster join`.
#[derive(Debug)]
pub struct JoinOptions<'a> {
    /// Address of any node of the cluster.
    pub at: &'a NodeAddress,
    /// Join token.
    pub token: &'a JoinSecret,
    /// Fingerprint of the cluster's CA key.
    pub authority: Fingerprint,
    /// Address at which other nodes reach this one.
    pub address: &'a NodeAddress,
}

/// Joins a cluster and creates the node's files. Can be repeated after a failure.
#[boxed]
pub async fn join(data: &Path, joining: &JoinOptions<'_>) -> anyhow::Result<NodeCertificate> {
    let candidate = Candidate::prepare(data)?;
    let granted = request_join(joining, candidate.describe(joining.address)?).await?;
    candidate.enter(&granted, Some(joining.authority))
}

async fn request_join(joining: &JoinOptions<'_>, new: NewMember) -> anyhow::Result<JoinResponse> {
    let JoinOptions { at, token, authority, address: _ } = joining;
    let NewMember { request, address, known_key, frontend: _ } = new;
    let hello = Hello::new(Incarnation::random());
    let asking = JoinRequest { hello, token: token.expose().to_string(), request, address, known_key };
    let asking = serde_json::to_vec(&asking)?;
    let answered = async {
        let mut sender =
            connect(at, tls::join_client_config(*authority).map_err(|error| error.to_string())?).await?;
        read_response(send_request(&mut sender, handshake::JOIN, asking.into()).await?, JOIN_OCTETS).await
    };
    let answered = tokio::time::timeout(JOIN_TIMEOUT, answered).await;
    let answered = answered.map_err(|_| anyhow::anyhow!("no response from {at}"))?;
    let (status, octets) =
        answered.map_err(anyhow::Error::msg).with_context(|| format!("sending the join request to {at}"))?;
    let octets = Zeroizing::new(octets.to_vec());
    match status {
        StatusCode::OK => serde_json::from_slice(&octets).map_err(|error| {
            anyhow::anyhow!("invalid response from {at}: {}", handshake::where_wrong(&error))
        }),
        _ => bail!("{at} rejected the request: {}", handshake::sanitize(&octets)),
    }
}
