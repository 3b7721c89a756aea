//! The records of what opens an account.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, ClusterKey, DomainId, Login, Timestamp};

use super::role::StoredRole;
use crate::model::ScramKeys;

/// A login at an identity provider, or by a login link. This struct is stored inside a record, so fields must
/// not be added, removed or reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SingleSignOn {
    /// Id of the provider; `None` for a login link.
    pub provider: Option<String>,
    /// When the user last proved their identity, by the wall clock, if that is known.
    pub authenticated: Option<Timestamp>,
    /// Whether the provider has not named the user's groups, so that the session lacks their role.
    pub lacks_groups: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct WebSessionRecord {
    pub(crate) id: [u8; 16],
    pub(crate) created: Timestamp,
    pub(crate) expires: Timestamp,
    pub(crate) password_mark: [u8; 16],
    #[serde(default)]
    pub(crate) source: Option<IpAddr>,
    #[serde(default)]
    pub(crate) client: String,
    #[serde(default)]
    pub(crate) login: Option<Login>,
    #[serde(default)]
    pub(crate) single_sign_on: Option<SingleSignOn>,
    #[serde(default)]
    pub(crate) confirmed: Option<Timestamp>,
    /// `created` by the store clock.
    #[serde(default)]
    pub(crate) created_in_store: Option<Timestamp>,
    /// `confirmed` by the store clock.
    #[serde(default)]
    pub(crate) confirmed_in_store: Option<Timestamp>,
    #[serde(default)]
    pub(crate) has_code: bool,
}

impl Record for WebSessionRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct AppPasswordRecord {
    pub(crate) id: [u8; 16],
    pub(crate) name: String,
    pub(crate) created: Timestamp,
    pub(crate) last_used: Option<Timestamp>,
    #[serde(default)]
    pub(crate) scram: Option<ScramKeys>,
    #[serde(default)]
    pub(crate) protocols: Vec<String>,
    #[serde(default)]
    pub(crate) expires: Option<Timestamp>,
    /// Used instead of `scram` if the password has restrictions.
    #[serde(default)]
    pub(crate) restricted_scram: Option<ScramKeys>,
    /// Whether the account's sessions were ended after this password expired.
    #[serde(default)]
    pub(crate) sessions_ended: bool,
    /// Whether it was made with a password that an administrator had chosen.
    #[serde(default)]
    pub(crate) ends_with_password: bool,
}

impl Record for AppPasswordRecord {
    const VERSION: u8 = 1;
}

impl AppPasswordRecord {
    /// Returns the field that holds this password's SCRAM keys.
    pub(crate) fn scram_keys(&mut self) -> &mut Option<ScramKeys> {
        let is_restricted = !self.protocols.is_empty() || self.expires.is_some();
        if is_restricted { &mut self.restricted_scram } else { &mut self.scram }
    }
}

/// A token, without its secret. This type is stored, so add new fields only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiToken {
    /// Hash of the secret.
    pub id: [u8; 16],
    /// Name that the token's owner has chosen.
    pub name: String,
    /// When it was created, by the wall clock.
    pub created: Timestamp,
    /// When it expires, by the wall clock.
    pub expires: Timestamp,
    /// Whether the token is limited to requests that change nothing.
    pub is_read_only: bool,
    /// Restricts the token to these domains. With `None`, it covers all domains that the account administers.
    pub domains: Option<BTreeSet<DomainId>>,
    /// Whether the token lacks `AdminRole::mail_access`, even if its account has that right. Tokens that
    /// earlier releases created lack this field, and so keep the right.
    #[serde(default)]
    pub lacks_mail_access: bool,
    /// Id of the identity provider whose session has created the token. It gets no role from other providers.
    #[serde(default)]
    pub provider: Option<String>,
    /// The role that the token never exceeds: the one at its creation, less all that the account has lost since. A
    /// token of an earlier release gets its limit with the first change of the role.
    #[serde(default)]
    pub limit: Option<StoredRole>,
    /// Whether it was made with a password that an administrator had chosen. The directory sets this field.
    #[serde(default)]
    pub ends_with_password: bool,
}

impl Record for ApiToken {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ExternalDomainRecord {
    /// When a node found that LDAP or SQL no longer serves the domain, by the wall clock.
    pub(crate) ended: Option<Timestamp>,
}

impl Record for ExternalDomainRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PasswordLinkRecord {
    /// Hash of the secret, and of the state of the account on which the link depends.
    pub(crate) fingerprint: [u8; 32],
    /// When the link expires, by the store clock.
    pub(crate) due: Timestamp,
    /// The account that has created the link. The admin token and earlier releases store none.
    #[serde(default)]
    pub(crate) creator: Option<LinkCreator>,
    /// Id of the creator's API token, if it has used one.
    #[serde(default)]
    pub(crate) token: Option<[u8; 16]>,
}

/// The account that has created a link, as it was then. This struct is stored inside a record, so it must not change.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct LinkCreator {
    pub(crate) account: u64,
    /// The start of its tenure.
    pub(crate) tenure: Timestamp,
    /// The term of its role.
    pub(crate) term: u64,
}

impl Record for PasswordLinkRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct RecoveryRecord {
    pub(crate) address: Address,
    pub(crate) is_confirmed: bool,
    /// Digest of where the address led in this installation when it was entered.
    pub(crate) destination: [u8; 32],
    /// The account's `withdrawn` when the address was entered. The record counts only while that stays the same.
    pub(crate) withdrawn: Option<Timestamp>,
    /// The secret that was last sent to the address, as in [`PasswordLinkRecord`]: the code that confirms the
    /// address, or else a link that resets the password.
    pub(crate) sent: Option<([u8; 32], Timestamp)>,
    /// Number of links that were sent in a row and not used.
    pub(crate) unused_links: u32,
}

impl Record for RecoveryRecord {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SecondFactorRecord {
    pub(crate) secret: Vec<u8>,
    pub(crate) is_confirmed: bool,
    pub(crate) last_step: u64,
    pub(crate) recovery_codes: Vec<[u8; 16]>,
    pub(crate) created: Timestamp,
    /// Number of consecutive wrong codes. `last_failure` is when the last of them was entered, by the store
    /// clock.
    pub(crate) failures: u32,
    pub(crate) last_failure: Timestamp,
    /// Whether it leaves the account's `second_factor` off, so that mail programs keep the password.
    #[serde(default)]
    pub(crate) is_for_role: bool,
}

impl Record for SecondFactorRecord {
    const VERSION: u8 = 1;
}

/// Prefix of the encrypted secret of a second factor.
pub(crate) const FACTOR_MARK: &[u8; 8] = b"sternaT1";

impl SecondFactorRecord {
    /// Encrypts the secret with the newest cluster key. Returns whether it changed.
    pub(crate) fn reseal(&mut self, cluster_key: &ClusterKey, account: AccountId) -> bool {
        let Some(mut sealed) = self.secret.strip_prefix(FACTOR_MARK).map(<[u8]>::to_vec) else {
            return false;
        };
        let is_changed = cluster_key.reseal(&factor_context(account), &mut sealed);
        self.secret = [&FACTOR_MARK[..], &sealed].concat();
        is_changed
    }
}

/// Returns the associated data for the encryption. It binds a secret to its account, so that the secret
/// cannot be moved to another account.
pub(crate) fn factor_context(account: AccountId) -> Vec<u8> {
    [&FACTOR_MARK[..], &account.0.to_be_bytes()].concat()
}
