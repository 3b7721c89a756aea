//! The stored forms of certificates and their orders.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::Timestamp;

use super::model::FailedOrder;

/// Associated data for the encryption of a certificate's private key.
pub(super) const KEY_CONTEXT: &[u8] = b"sterna certificate key";
/// The same for the credentials of an ACME account.
pub(super) const ACCOUNT_CONTEXT: &[u8] = b"sterna certificate account";

#[derive(Serialize, Deserialize)]
pub(crate) struct CertificateRecord {
    pub(super) names: Vec<String>,
    pub(super) chain: String,
    pub(super) sealed_key: Vec<u8>,
    pub(super) expires: Timestamp,
}

impl Record for CertificateRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct AccountRecord {
    /// The account's credentials, in the ACME client's format, encrypted.
    pub(super) sealed_credentials: Vec<u8>,
}

impl Record for AccountRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct FailedOrderRecord {
    pub(super) failures: u32,
    pub(super) retry_at: Timestamp,
    pub(super) limited_until: Timestamp,
}

impl Record for FailedOrderRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ChallengeRecord {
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
