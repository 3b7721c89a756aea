//! Keys and records of certificates and their orders.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, KeyWriter};
use sterna_storage_types::Timestamp;

use super::model::{CertificateId, Challenge, FailedOrder};

const CERTIFICATE: u8 = 1;
const CHANGED: u8 = 2;
const ACCOUNT: u8 = 3;
const FAILED_ORDER: u8 = 4;
const CHALLENGE: u8 = 5;
const LEASE: u8 = 6;

const HTTP: u8 = 1;
const TLS: u8 = 2;

#[derive(Serialize, Deserialize)]
pub(super) struct CertificateRecord {
    pub(super) names: Vec<String>,
    pub(super) chain: String,
    pub(super) sealed_key: Vec<u8>,
    pub(super) expires: Timestamp,
}

impl Record for CertificateRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(super) struct AccountRecord {
    /// The account's credentials, in the ACME client's format, encrypted.
    pub(super) sealed_credentials: Vec<u8>,
}

impl Record for AccountRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(super) struct FailedOrderRecord {
    pub(super) failures: u32,
    pub(super) retry_at: Timestamp,
    pub(super) limited_until: Timestamp,
}

impl Record for FailedOrderRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(super) struct ChallengeRecord {
    pub(super) identifier: String,
    pub(super) key_authorization: String,
}

impl Record for ChallengeRecord {
    const VERSION: u8 = 1;
}

impl From<FailedOrder> for FailedOrderRecord {
    fn from(FailedOrder { failures, retry_at, limited_until }: FailedOrder) -> Self {
        Self { failures, retry_at, limited_until }
    }
}

impl From<FailedOrderRecord> for FailedOrder {
    fn from(FailedOrderRecord { failures, retry_at, limited_until }: FailedOrderRecord) -> Self {
        Self { failures, retry_at, limited_until }
    }
}

fn below(kind: u8) -> KeyWriter {
    KeyWriter::new(subspace::CERTIFICATE).u8(kind)
}

pub(super) fn certificate_key(id: CertificateId) -> Bytes {
    below(CERTIFICATE).fixed(&id.0).finish()
}

pub(super) fn certificates() -> KeyRange {
    KeyRange::prefix(&below(CERTIFICATE).finish())
}

/// Key of a counter that is incremented whenever a certificate changes, so that nodes can watch it.
pub(super) fn changed_key() -> Bytes {
    below(CHANGED).finish()
}

/// Returns the key of an ACME account. The URL of the ACME directory is hashed, since it may exceed the
/// length limit of keys.
pub(super) fn account_key(directory: &str) -> Bytes {
    below(ACCOUNT).fixed(blake3::hash(directory.as_bytes()).as_bytes()).finish()
}

pub(super) fn accounts() -> KeyRange {
    KeyRange::prefix(&below(ACCOUNT).finish())
}

pub(super) fn failed_order_key(id: CertificateId) -> Bytes {
    below(FAILED_ORDER).fixed(&id.0).finish()
}

pub(super) fn challenge_key(challenge: Challenge<'_>) -> Bytes {
    match challenge {
        Challenge::Http(token) => below(CHALLENGE).u8(HTTP).text(token).finish(),
        Challenge::Tls(name) => below(CHALLENGE).u8(TLS).text(name).finish(),
    }
}

pub(super) fn challenges() -> KeyRange {
    KeyRange::prefix(&below(CHALLENGE).finish())
}

/// Lease of the node that orders certificates.
pub(super) fn lease_key() -> Bytes {
    below(LEASE).finish()
}
