//! The stored forms of SCIM resources.

use std::collections::BTreeSet;
use std::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Value;
use sterna_storage_types::{DomainId, Error, Result, Timestamp};

/// The id of a user or group. It is random, so it is not reused after a loss of data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ScimId(pub(crate) [u8; 16]);

impl ScimId {
    /// Returns a new id.
    pub fn random() -> Self {
        Self(rand::random())
    }

    /// Parses the text that `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        let id = Self(u128::from_str_radix(text, 16).ok()?.to_be_bytes());
        (id.to_string() == text).then_some(id)
    }
}

impl fmt::Display for ScimId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// The type of a resource. The numbers are part of keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScimKind {
    /// A user.
    User = 0,
    /// A group of users.
    Group = 1,
}

/// A user or a group, without the members. This type is stored, so add new fields only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScimResource {
    /// Its id.
    pub id: ScimId,
    /// Its attributes, as JSON.
    pub attributes: String,
    /// The texts by which it is found. No two resources of a kind have the same first term.
    pub terms: Vec<String>,
    /// The id of a user's account. The user is deleted when that account is deleted for good.
    pub account: Option<u64>,
    /// When it was created, by the wall clock.
    pub created: Timestamp,
    /// When it was last changed, by the wall clock.
    pub modified: Timestamp,
    /// How often it has been stored.
    pub(crate) revision: u64,
    /// Whether the provider has last set a group's members by POST or PUT, and not by PATCH.
    #[serde(default)]
    pub lists_members: bool,
}

impl ScimResource {
    /// Returns a resource that is not stored yet.
    pub fn new(id: ScimId) -> Self {
        let created = Timestamp::now();
        let attributes = "{}".to_owned();
        Self {
            id,
            attributes,
            terms: Vec::new(),
            account: None,
            created,
            modified: created,
            revision: 0,
            lists_members: false,
        }
    }

    /// Returns whether it has never been stored.
    pub fn is_new(&self) -> bool {
        self.revision == 0
    }

    /// Sets the time of the last change, unless the resource is new (RFC 7643 §3.1).
    pub fn mark_modified(&mut self) {
        if !self.is_new() {
            self.modified = Timestamp::now();
        }
    }

    pub(crate) fn next_revision(self) -> Self {
        Self { revision: self.revision + 1, ..self }
    }
}

impl Record for ScimResource {
    const VERSION: u8 = 1;
}

/// What is stored about the provider of a domain.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Endpoint {
    /// The other domains in which the provider has had addresses.
    pub(crate) domains: BTreeSet<u64>,
    /// When the period began in which suspensions are counted, by the store clock.
    pub(crate) period_start: Option<Timestamp>,
    /// Suspensions in that period.
    pub(crate) suspended: u64,
    /// The serial number of the last suspension that was held back.
    pub(crate) held: u64,
    /// Held suspensions up to this serial number are approved.
    pub(crate) approved: u64,
    /// Suspensions by tokens without `mail_access` in the period. They are not part of `suspended`.
    #[serde(default)]
    pub(crate) suspended_by_limited: u64,
    /// Whether all suspensions that wait come from such tokens.
    #[serde(default)]
    pub(crate) holds_only_limited: bool,
    /// With what the provider sends its requests. `None` until its first request to Sterna 2.0 or later.
    #[serde(default)]
    pub(crate) credential: Option<ScimCredential>,
}

/// With what a provider is logged in. This enum is stored, so add new variants only at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScimCredential {
    /// The admin token, which never expires.
    AdminToken,
    /// The id of an account, and that of its API token.
    Token(u64, [u8; 16]),
}

impl Record for Endpoint {
    const VERSION: u8 = 1;
}

/// Names a user among those of all domains.
pub(crate) struct ScimUser {
    pub(crate) domain: DomainId,
    pub(crate) id: ScimId,
}

impl Value for ScimUser {
    fn to_value(&self) -> Bytes {
        self.domain.0.to_be_bytes().into_iter().chain(self.id.0).collect()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        let parts = value.first_chunk().zip(value.last_chunk());
        let (domain, id) = parts.ok_or_else(|| Error::Corrupt("malformed SCIM index".into()))?;
        Ok(Self { domain: DomainId(u64::from_be_bytes(*domain)), id: ScimId(*id) })
    }
}
