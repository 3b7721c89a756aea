//! Admits new nodes: checks their token, assigns a number, issues a certificate, and returns everything that
//! the new node needs in order to start.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use sterna_storage_auxiliary::webhooks::Ownership;
use sterna_storage_kv::DataFormat;
use sterna_storage_kv::key_arrival::wait_for_rotation;
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{
    Fingerprint, JoinSecret, NewNode, NodeAddress, Roster, TokenRecord, TrustedNode,
};
use sterna_storage_types::{AccountId, ClusterKey, Error, Timestamp, boxed};
use zeroize::Zeroize;

use crate::key_announcement::announced_rotations;
use crate::node_table::NodeList;
use crate::pki::certificate::{
    Authority, CertificateError, CertificateRequest, certificate_lifetime, certified_until,
    public_key_fingerprint,
};
use crate::rpc::handshake::Hello;

/// Join request, as JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct JoinRequest {
    pub(crate) hello: Hello,
    pub(crate) token: String,
    /// Certificate request: PKCS #10, base64.
    pub(crate) request: String,
    /// Address at which other nodes will reach the new one.
    pub(crate) address: NodeAddress,
    /// Hash of the newest cluster key that the new node already has, if any.
    pub(crate) known_key: Option<String>,
}

/// Join request of a node that authenticates with the cluster's secret, as JSON. The fields mean the same as
/// in [`JoinRequest`].
#[derive(Serialize, Deserialize)]
pub(crate) struct NewMember {
    pub(crate) request: String,
    pub(crate) address: NodeAddress,
    pub(crate) known_key: Option<String>,
    /// Whether the node is a frontend.
    pub(crate) frontend: bool,
}

/// Response to a join request, as JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct JoinResponse {
    pub(crate) node: u64,
    /// Certificate of the new node: DER, base64.
    pub(crate) certificate: String,
    /// Certificate of the CA: DER, base64.
    pub(crate) authority: String,
    /// Cluster key: base64.
    pub(crate) cluster_key: String,
    /// Addresses of all nodes.
    pub(crate) addresses: BTreeMap<u64, NodeAddress>,
    /// Fingerprints of the nodes' public keys.
    pub(crate) keys: BTreeMap<u64, String>,
    /// Removed nodes.
    pub(crate) removed: BTreeSet<u64>,
}

impl Drop for JoinResponse {
    fn drop(&mut self) {
        self.cluster_key.zeroize();
    }
}

impl Drop for JoinRequest {
    fn drop(&mut self) {
        self.token.zeroize();
    }
}

/// The account that has created a join token, which ends with its right (invariant I13). This struct is stored as JSON.
#[derive(Serialize, Deserialize)]
pub struct TokenOwner {
    /// The account.
    pub account: AccountId,
    /// The rights with which it has created the token.
    pub ownership: Ownership,
    /// When it did, by the wall clock.
    pub created: Timestamp,
}

/// Returns whether the owner of a join token may still add nodes.
pub type OwnerCheck = Box<dyn Fn(TokenOwner) -> BoxFuture<'static, Result<bool, Error>> + Send + Sync>;

/// Admits new nodes. Any node can do this, because everything needed is in the cluster's database.
#[derive(Clone)]
pub struct Registrar {
    roster: Roster,
    cluster_key: ClusterKey,
    owner_check: Arc<OnceLock<OwnerCheck>>,
}

/// A join token, with what the new node needs to verify the cluster.
pub struct JoinToken {
    /// The secret token.
    pub token: JoinSecret,
    /// Fingerprint of the CA's public key.
    pub authority: Fingerprint,
}

#[boxed]
impl Registrar {
    /// Creates the registrar. New nodes receive `cluster_key`.
    pub fn new(roster: Roster, cluster_key: impl Into<ClusterKey>) -> Self {
        Self { roster, cluster_key: cluster_key.into(), owner_check: Arc::default() }
    }

    /// Sets the check of tokens that have an owner. Until then they admit no node.
    pub fn check_owners_with(&self, check: OwnerCheck) {
        self.owner_check.get_or_init(|| check);
    }

    /// Returns the stored node list.
    pub fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Returns the cluster key, which encrypts the keys of message bodies.
    pub fn cluster_key(&self) -> &ClusterKey {
        &self.cluster_key
    }

    /// Creates a token for `uses` new nodes, valid until `expires`. Those of the admin token have no `owner`.
    pub async fn invite(
        &self,
        uses: u32,
        expires: Timestamp,
        owner: Option<TokenOwner>,
    ) -> Result<JoinToken, Error> {
        let authority = self.roster.cluster().await?.ca_certificate.into();
        let authority = public_key_fingerprint(&authority).map_err(corrupt)?;
        let token = JoinSecret::random();
        let owner =
            owner.map(|owner| serde_json::to_vec(&owner).expect("a struct without maps always encodes"));
        self.roster.create_token(&token, &TokenRecord { uses, expires, owner }, Timestamp::now()).await?;
        Ok(JoinToken { token, authority })
    }

    /// Admits a node. `Error::Invalid` means a bad request; any other error is a failure in this cluster.
    pub(crate) async fn admit(&self, asking: &JoinRequest, now: Timestamp) -> Result<JoinResponse, Error> {
        let invalid = |reason: String| Error::Invalid(reason.into());
        asking.hello.check_version().map_err(invalid)?;
        // The cluster key is checked before the token, so that a request with the wrong cluster key does not
        // consume a use of the token.
        self.check_known_key(asking.known_key.as_deref())?;
        let token: JoinSecret = asking.token.parse()?;
        let request = STANDARD.decode(&asking.request).map_err(|error| invalid(error.to_string()))?;
        // The token is checked before the request's signature, because verifying a signature costs more.
        let claimed = CertificateRequest::claimed_fingerprint(&request).map_err(unreadable)?;
        if let Some(owner) = self.roster.check_token(&token, &claimed, now).await? {
            self.check_owner(&owner).await?;
        }
        let request = CertificateRequest::read(&request).map_err(unreadable)?;
        let admission = NewNode {
            token,
            address: asking.address.clone(),
            key: request.fingerprint(),
            certified_until: certified_until(now, certificate_lifetime(false)),
            data_format: asking.hello.data_format,
        };
        let node = self.roster.add_node(&admission, now).await?;
        self.certify(node, &request, now, certificate_lifetime(false)).await
    }

    /// Admits a node that has proved that it knows the cluster's secret. `data_format` is the highest data
    /// format that the node can read. Errors are the same as for [`Registrar::admit`].
    pub(crate) async fn admit_trusted(
        &self,
        new: &NewMember,
        data_format: DataFormat,
        now: Timestamp,
    ) -> Result<JoinResponse, Error> {
        self.check_known_key(new.known_key.as_deref())?;
        let request =
            STANDARD.decode(&new.request).map_err(|error| Error::Invalid(error.to_string().into()))?;
        let request = CertificateRequest::read(&request).map_err(unreadable)?;
        let life = certificate_lifetime(new.frontend);
        let admission = TrustedNode {
            address: new.address.clone(),
            key: request.fingerprint(),
            certified_until: certified_until(now, life),
            data_format,
            is_frontend: new.frontend,
        };
        let node = self.roster.add_trusted_node(&admission, now).await?;
        self.certify(node, &request, now, life).await
    }

    /// Fails unless the stored [`TokenOwner`] may still add nodes.
    async fn check_owner(&self, stored: &[u8]) -> Result<(), Error> {
        let owner = serde_json::from_slice(stored).map_err(|_| Error::Corrupt("a join token".into()))?;
        let check =
            self.owner_check.get().ok_or_else(|| Error::Unavailable("the node is starting".into()))?;
        match check(owner).await? {
            true => Ok(()),
            false => {
                Err(Error::Invalid("the token's creator may no longer add nodes: create a new token".into()))
            }
        }
    }

    /// Fails if the new node has a cluster key that this cluster has never had.
    fn check_known_key(&self, known: Option<&str>) -> Result<(), Error> {
        let own_keys = self.cluster_key.all();
        let is_own =
            |known: &str| own_keys.iter().any(|key| Fingerprint::of(key.expose()).to_string() == known);
        if known.is_some_and(|known| !is_own(known)) {
            return Err(Error::Invalid(
                "the data folder contains another cluster's cluster.key: move it away".into(),
            ));
        }
        Ok(())
    }

    /// Issues the certificate of an added node, and collects everything that the node needs.
    async fn certify(
        &self,
        node: NodeId,
        request: &CertificateRequest,
        now: Timestamp,
        life: Duration,
    ) -> Result<JoinResponse, Error> {
        let members = NodeList::of(&self.roster.nodes().await?, None);
        // A repeated join request may arrive long after the first request, by which time the node may have
        // been removed.
        let Some(address) = members.addresses.get(&node).filter(|_| !members.removed.contains(&node)) else {
            return Err(Error::Invalid(format!("node {node} was removed from the cluster").into()));
        };
        // A rotation from before the node was added is not announced to it, so the response must have that key.
        let rotations = self.roster.database().run(async |tx| announced_rotations(tx).await).await?;
        wait_for_rotation(&self.cluster_key, rotations).await?;
        let authority = Authority::of(&self.roster.cluster().await?).map_err(corrupt)?;
        let certificate = authority.issue(node, request, now, life).map_err(corrupt)?;
        tracing::info!(%node, %address, "new node joined");
        Ok(JoinResponse {
            node: node.0,
            certificate: STANDARD.encode(&certificate),
            authority: STANDARD.encode(authority.certificate()),
            cluster_key: STANDARD.encode(self.cluster_key.to_octets().expose()),
            addresses: members.addresses.into_iter().map(|(node, address)| (node.0, address)).collect(),
            keys: members.keys.into_iter().map(|(node, key)| (node.0, key.to_string())).collect(),
            removed: members.removed.into_iter().map(|node| node.0).collect(),
        })
    }
}

fn unreadable(error: CertificateError) -> Error {
    Error::Invalid(error.to_string().into())
}

/// Converts an error about the stored CA certificate or key into `Error::Corrupt`.
fn corrupt(error: CertificateError) -> Error {
    Error::Corrupt(format!("the cluster's CA: {error}").into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn arbitrary_join_messages_never_panic(octets in proptest::collection::vec(any::<u8>(), 0..300)) {
            let _ = serde_json::from_slice::<JoinRequest>(&octets);
            let _ = serde_json::from_slice::<JoinResponse>(&octets);
        }

        #[test]
        fn join_request_cannot_inject_log_text(release in "\\PC{0,80}|\\s{0,80}", address in "\\PC{0,40}") {
            let incarnation = vec![0; 16];
            let hello = serde_json::json!({
                "wire_lowest": 8, "wire_highest": 9, "release": release, "incarnation": incarnation,
            });
            let asking = serde_json::json!({
                "hello": hello, "token": "", "request": "", "address": address,
            });
            match serde_json::from_value::<JoinRequest>(asking) {
                Ok(asking) => {
                    let told = asking.hello.check_version().expect_err("no common version");
                    prop_assert!(told.is_ascii() && told.len() < 250, "{}", told);
                    prop_assert_eq!(asking.address.to_string(), address);
                }
                Err(_) => prop_assert!(address.parse::<NodeAddress>().is_err()),
            }
        }
    }
}
