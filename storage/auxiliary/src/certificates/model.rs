//! Issued certificates, failed orders and challenges.

use sterna_storage_types::{Secret, Timestamp};

/// Identifies a certificate by the set of names that it covers, regardless of their order and case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct CertificateId(pub(crate) [u8; 32]);

/// A certificate from the authority.
#[derive(Debug, Clone)]
pub struct IssuedCertificate {
    /// Host names and IP addresses in the certificate. A host name that starts with `*.` is a wildcard.
    pub names: Vec<String>,
    /// Certificate chain in PEM, leaf first.
    pub chain: String,
    /// Private key in PEM.
    pub key: Secret<Vec<u8>>,
    /// When the certificate expires, by the wall clock.
    pub expires: Timestamp,
}

/// A certificate order that failed and will be retried. Times are on the store clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FailedOrder {
    /// Failures since the last success.
    pub failures: u32,
    /// When the next attempt is due.
    pub retry_at: Timestamp,
    /// No request may be sent to the authority before this time, even if an operator asks for one.
    pub limited_until: Timestamp,
}

/// A challenge by which the authority checks control of a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Challenge<'a> {
    /// Request for a path that ends with this token (HTTP-01).
    Http(&'a str),
    /// TLS handshake for this server name (TLS-ALPN-01).
    Tls(&'a str),
}

/// The response to a challenge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChallengeAnswer {
    /// The host name or IP address that is checked.
    pub identifier: String,
    /// The key authorization, which proves control of the ACME account (RFC 8555 §8.1).
    pub key_authorization: String,
}

impl CertificateId {
    /// Returns the id of a certificate for these names.
    pub fn of(names: &[String]) -> Self {
        let mut names: Vec<String> = names.iter().map(|name| name.to_ascii_lowercase()).collect();
        names.sort();
        names.dedup();
        Self(*blake3::hash(names.join(",").as_bytes()).as_bytes())
    }
}

impl IssuedCertificate {
    /// Returns the certificate's id.
    pub fn id(&self) -> CertificateId {
        CertificateId::of(&self.names)
    }
}
