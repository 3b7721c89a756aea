//! The records of names, addresses, personal aliases and left addresses.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Timestamp};

use crate::model::Alias;

/// What a domain name refers to.
#[derive(Serialize, Deserialize)]
pub(crate) enum NameRecord {
    Domain(u64),
    AliasOf(u64),
}

impl Record for NameRecord {
    const VERSION: u8 = 1;
}

/// What a local part refers to.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum AddressRecord {
    Account(u64),
    /// The address as it was entered, the targets, and [`Alias::send_as`].
    Alias(Address, Vec<Address>, #[serde(deserialize_with = "read_appended")] Option<Vec<Address>>),
    /// A recipient with a mailbox on the server to which the domain relays.
    Relayed,
    /// The id of a group.
    Group(u64),
}

impl Record for AddressRecord {
    const VERSION: u8 = 1;
}

impl AddressRecord {
    pub(crate) fn into_alias(self) -> Option<Alias> {
        match self {
            Self::Alias(address, targets, send_as) => Some(Alias { address, targets, send_as }),
            Self::Account(_) | Self::Relayed | Self::Group(_) => None,
        }
    }
}

/// Reads a last field that earlier releases do not write. `#[serde(default)]` has no effect in a variant.
#[allow(clippy::unnecessary_wraps, reason = "serde needs this signature")]
fn read_appended<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<Vec<Address>>, D::Error> {
    Ok(Option::deserialize(from).unwrap_or(None))
}

impl From<&Alias> for AddressRecord {
    fn from(alias: &Alias) -> Self {
        Self::Alias(alias.address.clone(), alias.targets.clone(), alias.send_as.clone())
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PersonalAliasRecord {
    pub(crate) domain: DomainId,
    pub(crate) owner: AccountId,
    pub(crate) address: Address,
    /// Address of the owner when the alias was created.
    pub(crate) target: Address,
    /// When the alias expires, by the wall clock; for display.
    pub(crate) expires: Option<Timestamp>,
    /// When the alias expires, by the store clock.
    pub(crate) due: Option<Timestamp>,
}

impl Record for PersonalAliasRecord {
    const VERSION: u8 = 1;
}

/// An address that an account has left in a relay domain, by a rename or its deletion.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct LeftAddress {
    /// The account whose mailbox the old server has at the address; `None` once that is released.
    pub owner: Option<AccountId>,
    /// The accounts that have left it, oldest first, each with the time by the wall clock.
    pub holders: Vec<(AccountId, Timestamp)>,
}

impl LeftAddress {
    /// Returns the account that had the address at `time`, if it has left since.
    pub fn holder_at(&self, time: Timestamp) -> Option<AccountId> {
        self.holders.iter().find(|(_, left)| *left > time).map(|(account, _)| *account)
    }
}

impl Record for LeftAddress {
    const VERSION: u8 = 1;
}
