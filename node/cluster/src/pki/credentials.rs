//! The node's certificate and key for TLS handshakes. They can be replaced while connections are open.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls::RootCertStore;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, UnixTime};
use sterna_gateway_net::crypto_provider;
use sterna_storage_types::Secret;

use super::certificate::{CertificateError, CertificateInfo};

/// A node certificate with its private key and the CA certificate.
#[derive(Clone)]
pub struct NodeCertificate {
    /// Content of the certificate.
    pub facts: CertificateInfo,
    /// The CA certificate.
    pub authority: CertificateDer<'static>,
    /// The node certificate.
    pub certificate: CertificateDer<'static>,
    /// The private key, PKCS #8.
    pub key: Secret<Vec<u8>>,
    shown: Arc<CertifiedKey>,
}

impl NodeCertificate {
    /// Checks that the key matches the certificate and that the CA signed the certificate. Accepts an expired
    /// certificate, with which a member still reaches the others.
    pub fn new(
        certificate: CertificateDer<'static>,
        key: Secret<Vec<u8>>,
        authority: CertificateDer<'static>,
    ) -> Result<Self, CertificateError> {
        let facts = CertificateInfo::read(&certificate)?;
        let began = facts.first_valid_time();
        verify(&certificate, &authority, began).map_err(|error| CertificateError::new(error.to_string()))?;
        let private = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.expose().clone()));
        let shown =
            CertifiedKey::from_der(vec![certificate.clone(), authority.clone()], private, &crypto_provider());
        let shown = shown.map_err(|error| CertificateError::new(format!("the node's key: {error}")))?;
        Ok(Self { facts, authority, certificate, key, shown: Arc::new(shown) })
    }

    /// Creates the node certificate from a key pair that was generated on this node.
    pub fn of_key(
        certificate: CertificateDer<'static>,
        key: &KeyPair,
        authority: CertificateDer<'static>,
    ) -> Result<Self, CertificateError> {
        Self::new(certificate, Secret::new(key.serialize_der()), authority)
    }

    /// Returns the key pair. Renewal requests a new certificate for the same key.
    pub fn key_pair(&self) -> Result<KeyPair, CertificateError> {
        let key = PrivatePkcs8KeyDer::from(self.key.expose().as_slice());
        Ok(KeyPair::from_pkcs8_der_and_sign_algo(&key, &PKCS_ECDSA_P256_SHA256)?)
    }
}

/// Verifies that the CA signed the certificate and that it is valid at `now`.
pub(crate) fn verify(
    certificate: &CertificateDer<'_>,
    authority: &CertificateDer<'_>,
    now: UnixTime,
) -> Result<(), rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add(authority.clone().into_owned())?;
    let parsed = ParsedCertificate::try_from(certificate)?;
    let algorithms = crypto_provider().signature_verification_algorithms.all;
    verify_server_cert_signed_by_trust_anchor(&parsed, &roots, &[], now, algorithms)
}

impl fmt::Debug for NodeCertificate {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Credentials({})", self.facts.identity)
    }
}

/// The certificate in use. Clones share it: after a replacement, all of them use the new one from the next
/// handshake on.
#[derive(Debug, Clone)]
pub struct CurrentCertificate(Arc<ArcSwap<NodeCertificate>>);

impl CurrentCertificate {
    /// Creates the shared handle with an initial certificate.
    pub fn new(credentials: NodeCertificate) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(credentials)))
    }

    /// Returns the current certificate.
    pub fn current(&self) -> Arc<NodeCertificate> {
        self.0.load_full()
    }

    /// Replaces the certificate.
    pub fn replace(&self, credentials: NodeCertificate) {
        self.0.store(Arc::new(credentials));
    }
}

impl ResolvesServerCert for CurrentCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current().shown.clone())
    }
}

impl ResolvesClientCert for CurrentCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.current().shown.clone())
    }

    fn has_certs(&self) -> bool {
        true
    }
}
