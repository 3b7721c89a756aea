//! The records of the global settings, of the configuration and of the change log.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Timestamp};

use crate::model::{ConfigOrigin, Settings};

#[derive(Serialize, Deserialize)]
pub(crate) struct SettingsRecord {
    default_domain: Option<u64>,
    postmaster: Option<Address>,
}

impl Record for SettingsRecord {
    const VERSION: u8 = 1;
}

impl From<&Settings> for SettingsRecord {
    fn from(settings: &Settings) -> Self {
        Self {
            default_domain: settings.default_domain.map(|id| id.0),
            postmaster: settings.postmaster.clone(),
        }
    }
}

impl From<SettingsRecord> for Settings {
    fn from(record: SettingsRecord) -> Self {
        Self { default_domain: record.default_domain.map(DomainId), postmaster: record.postmaster }
    }
}

/// A revision of the cluster's configuration. Its key has its number.
#[derive(Serialize, Deserialize)]
pub(crate) struct ConfigRevisionRecord {
    pub(crate) id: u64,
    pub(crate) at: Timestamp,
    pub(crate) author: String,
    /// The text, encrypted with the cluster key.
    pub(crate) sealed: Vec<u8>,
    #[serde(default)]
    pub(crate) origin: ConfigOrigin,
}

impl Record for ConfigRevisionRecord {
    const VERSION: u8 = 1;
}

impl ConfigRevisionRecord {
    /// Returns the associated data for the encryption. It binds a text to its number.
    pub(crate) fn context(number: u64) -> Vec<u8> {
        [&b"configuration"[..], &number.to_be_bytes()].concat()
    }
}

/// Key of a cached lookup, also stored in the change log.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum CacheKey {
    /// What a domain name refers to.
    Name(DomainName),
    /// A domain's record.
    Domain(DomainId),
    /// An account's record.
    Account(AccountId),
    /// What a case-folded local part refers to.
    Address(DomainId, String),
    /// The accounts of a domain.
    Members(DomainId),
    /// The settings.
    Settings,
    /// The active mail filter script of an account. The log contains [`CacheKey::Account`] instead.
    Script(AccountId),
    /// The active mail filter scripts of a domain. The log contains [`CacheKey::Domain`] instead.
    DomainScripts(DomainId),
    /// The newest revision of the configuration. The log contains [`CacheKey::Settings`] instead.
    Configuration,
    /// The accounts that have left a case-folded local part. The log contains [`CacheKey::Address`] instead.
    LeftAddress(DomainId, String),
    /// Whether LDAP or SQL has ever served a domain. The log contains [`CacheKey::Settings`] instead.
    AnyExternalDomain,
    /// The roles of all accounts. The log contains [`CacheKey::Account`] instead.
    Roles,
}

impl CacheKey {
    /// Returns the length of the text in the key, in octets.
    pub(crate) fn text_octets(&self) -> u32 {
        match self {
            Self::Name(name) => name.as_str().len() as u32,
            Self::Address(_, local_part) | Self::LeftAddress(_, local_part) => local_part.len() as u32,
            Self::Domain(_)
            | Self::Account(_)
            | Self::Members(_)
            | Self::Settings
            | Self::Script(_)
            | Self::DomainScripts(_)
            | Self::Configuration
            | Self::AnyExternalDomain
            | Self::Roles => 0,
        }
    }
}

/// An entry of the change log.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Change {
    pub(crate) at: Timestamp,
    pub(crate) touched: Vec<CacheKey>,
}

impl Record for Change {
    const VERSION: u8 = 1;
}
