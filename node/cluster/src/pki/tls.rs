//! TLS configurations of the cluster port. Only TLS 1.3 is used, and both sides present certificates from the
//! cluster's CA. Session resumption is off, because a resumed session skips the certificate check and would
//! let removed nodes connect again.

use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{ClientConfig, Resumption};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{NoServerSessionStorage, ServerConfig, WebPkiClientVerifier};
use rustls::{CertificateError, DistinguishedName, Error, OtherError, RootCertStore};
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use sterna_gateway_net::{SignatureCheck, crypto_provider, signature_methods};
use sterna_storage_raft::NodeId;
use sterna_storage_raft::cluster::{ClusterId, Fingerprint};
use sterna_storage_types::Timestamp;

use super::certificate::{self, CertificateInfo};
use super::credentials::{self, CurrentCertificate};
use crate::node_table::{Exclusion, NodeTable};

/// ALPN protocol (RFC 7301) of calls between nodes.
pub(crate) const CALLS: &[u8] = b"sterna-calls";
/// ALPN protocol of join requests.
pub(crate) const JOINING: &[u8] = b"sterna-join";

/// ALPN protocol of nodes that authenticate by the cluster's secret.
pub(crate) const SECRET: &[u8] = b"sterna-secret";

/// Name of the TLS alert that a removed node receives when it connects. It appears in the text of that node's
/// error.
pub(crate) const REMOVED: &str = "CertificateRevoked";

/// Returns the client configuration for calls to the node `expected`. The client sends this node's
/// certificate, and accepts only the certificate of `expected`.
pub(crate) fn client_config(
    live: &CurrentCertificate,
    peers: &NodeTable,
    expected: NodeId,
) -> Result<ClientConfig, Error> {
    let current = live.current();
    let cluster = current.facts.identity.cluster;
    let authority = current.authority.clone();
    let judge = IdentityCheck { cluster, peers: peers.clone(), expected: Some(expected) };
    let verifier = ServerVerifier { trust: Trust::Authority(authority), judge: Some(judge) };
    let mut config = ClientConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(Arc::new(live.clone()));
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    config.alpn_protocols = vec![CALLS.to_vec()];
    Ok(config)
}

/// Returns the client configuration for join requests. The client sends no certificate. It accepts any node
/// that was certified by a CA with the key fingerprint `authority`.
pub(crate) fn join_client_config(authority: Fingerprint) -> Result<ClientConfig, Error> {
    client_without_certificate(Trust::Hash(authority), JOINING)
}

/// Returns the client configuration for connections on which both sides prove that they know the cluster's
/// secret. Certificates are not verified on these connections.
pub(crate) fn secret_client_config() -> Result<ClientConfig, Error> {
    client_without_certificate(Trust::Secret, SECRET)
}

fn client_without_certificate(trust: Trust, protocol: &[u8]) -> Result<ClientConfig, Error> {
    let verifier = ServerVerifier { trust, judge: None };
    let mut config = ClientConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    config.alpn_protocols = vec![protocol.to_vec()];
    Ok(config)
}

/// Returns the server configuration for nodes, which requires a client certificate.
pub(crate) fn server_config(live: &CurrentCertificate, peers: &NodeTable) -> Result<ServerConfig, Error> {
    let current = live.current();
    let mut roots = RootCertStore::empty();
    roots.add(current.authority.clone())?;
    let inner = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), crypto_provider())
        .build()
        .map_err(|error| Error::General(error.to_string()))?;
    let judge =
        IdentityCheck { cluster: current.facts.identity.cluster, peers: peers.clone(), expected: None };
    let builder = ServerConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(Arc::new(ClientVerifier { inner, judge }));
    Ok(without_resumption(builder.with_cert_resolver(Arc::new(live.clone())), CALLS))
}

/// Returns the server configuration for join requests, without client certificates.
pub(crate) fn join_server_config(live: &CurrentCertificate) -> Result<ServerConfig, Error> {
    let builder = ServerConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_no_client_auth();
    Ok(without_resumption(builder.with_cert_resolver(Arc::new(live.clone())), JOINING))
}

/// Returns the server side of [`secret_client_config`]. It uses a newly generated certificate, which reveals
/// nothing about this node.
pub(crate) fn secret_server_config() -> Result<ServerConfig, Error> {
    let general = |error: rcgen::Error| Error::General(error.to_string());
    let made = rcgen::generate_simple_self_signed([NO_NAME.to_owned()]).map_err(general)?;
    let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
    let config = ServerConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key.into())?;
    Ok(without_resumption(config, SECRET))
}

fn without_resumption(mut config: ServerConfig, protocol: &[u8]) -> ServerConfig {
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config.alpn_protocols = vec![protocol.to_vec()];
    config
}

const NO_NAME: &str = "node.cluster.invalid";

/// Returns a placeholder for the server name. The name is never checked, because certificates contain node
/// identities instead of host names.
pub(crate) fn any_name() -> ServerName<'static> {
    ServerName::try_from(NO_NAME).expect("a domain name")
}

/// Reason to reject a certificate that the CA signed.
#[derive(thiserror::Error)]
enum IdentityError {
    #[error("{0}")]
    Unreadable(#[from] certificate::CertificateError),
    #[error("its certificate belongs to another cluster, {0}")]
    OtherCluster(ClusterId),
    #[error("node {1} is expected at this address, but the certificate belongs to node {0}")]
    OtherNode(NodeId, NodeId),
    #[error("{0}")]
    Excluded(#[from] Exclusion),
}

/// rustls uses `Debug` for the message of custom errors.
impl fmt::Debug for IdentityError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{self}")
    }
}

impl From<IdentityError> for Error {
    fn from(refusal: IdentityError) -> Self {
        Self::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(refusal))))
    }
}

/// Checks the identity in a certificate whose signature and validity are already verified.
#[derive(Debug)]
struct IdentityCheck {
    cluster: ClusterId,
    peers: NodeTable,
    expected: Option<NodeId>,
}

/// Returns whether a certificate passes TLS whatever its dates are, because the node list has its key. A renewal
/// needs a quorum, so members must reach each other after a long stop or a wrong clock. A frontend has no data,
/// and joins anew instead.
fn is_exempt_from_dates(facts: &CertificateInfo, peers: &NodeTable) -> bool {
    !facts.is_frontend() && peers.has_key(facts.identity.node, &facts.key)
}

/// Returns whether the holder of a certificate that has passed TLS may exchange more than node lists. Outside the
/// certificate's dates, a saved list does not suffice: the holder may have been removed while this node was off.
pub(crate) fn is_trusted(facts: &CertificateInfo, peers: &NodeTable) -> bool {
    let is_confirmed = || peers.is_confirmed(facts.identity.node, Instant::now());
    facts.is_valid(Timestamp::now()) || (is_exempt_from_dates(facts, peers) && is_confirmed())
}

impl IdentityCheck {
    /// Returns the time at which an unverified certificate must be valid. [`Self::judge`] rejects a removed node
    /// in any case, and that node must learn of its removal, not of its dates.
    fn time_for(&self, certificate: &CertificateDer<'_>, now: UnixTime) -> UnixTime {
        let Ok(facts) = CertificateInfo::read(certificate) else { return now };
        let is_known =
            is_exempt_from_dates(&facts, &self.peers) || self.peers.is_removed(facts.identity.node);
        if is_known { facts.first_valid_time() } else { now }
    }

    fn judge(&self, certificate: &CertificateDer<'_>) -> Result<(), IdentityError> {
        let CertificateInfo { identity, key, .. } = CertificateInfo::read(certificate)?;
        if identity.cluster != self.cluster {
            return Err(IdentityError::OtherCluster(identity.cluster));
        }
        match self.expected {
            Some(expected) if identity.node != expected => {
                Err(IdentityError::OtherNode(identity.node, expected))
            }
            _ => Ok(self.peers.check(identity.node, &key)?),
        }
    }
}

#[derive(Debug)]
enum Trust {
    Authority(CertificateDer<'static>),
    /// The CA certificate comes with the handshake, and is verified by the hash of its public key.
    Hash(Fingerprint),
    /// The peer is authenticated after the handshake, by the cluster's secret.
    Secret,
}

struct ServerVerifier {
    trust: Trust,
    judge: Option<IdentityCheck>,
}

impl fmt::Debug for ServerVerifier {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "ServerVerifier({:?})", self.trust)
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let authority = match &self.trust {
            Trust::Authority(authority) => authority,
            Trust::Hash(hash) => others
                .iter()
                .find(|other| certificate::public_key_fingerprint(other).is_ok_and(|found| found == *hash))
                .ok_or(Error::InvalidCertificate(CertificateError::UnknownIssuer))?,
            Trust::Secret => return Ok(ServerCertVerified::assertion()),
        };
        let time = self.judge.as_ref().map_or(now, |judge| judge.time_for(certificate, now));
        credentials::verify(certificate, authority, time)?;
        if let Some(judge) = &self.judge {
            judge.judge(certificate)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    signature_methods!(SignatureCheck::ValidTls13);
}

#[derive(Debug)]
struct ClientVerifier {
    inner: Arc<dyn ClientCertVerifier>,
    judge: IdentityCheck,
}

impl ClientCertVerifier for ClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let time = self.judge.time_for(certificate, now);
        let verified = self.inner.verify_client_cert(certificate, others, time)?;
        match self.judge.judge(certificate) {
            // This error sends a TLS alert to the peer. A node that was removed while it was down learns of
            // its removal from this alert.
            Err(IdentityError::Excluded(Exclusion::Removed(_))) => {
                Err(Error::InvalidCertificate(CertificateError::Revoked))
            }
            judged => Ok(judged.map(|()| verified)?),
        }
    }

    signature_methods!(SignatureCheck::ValidTls13);
}
