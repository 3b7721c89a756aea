//! The records of links to the entries of outside sources.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId};

use crate::linked::Linked;

/// An entry of a source, and the account or group that follows it. The link of a deleted account lasts as long
/// as the account can be restored, so that no other entry can adopt the restored account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// Name of the source.
    pub source: String,
    /// The source's stable id of the entry.
    pub id: String,
    /// The account or group.
    pub object: Linked,
    /// The aliases that the source manages for it.
    pub aliases: Vec<Address>,
    /// Whether the entry exists and is enabled.
    pub is_active: bool,
    /// Whether the source no longer has the entry.
    pub is_gone: bool,
    /// Whether the source has disabled the account. Only then may it enable the account again.
    pub has_suspended: bool,
    /// What else the source stores about the entry.
    pub data: Vec<u8>,
    /// One bit for each setting of the company's address book that the entry has. Only those are removed when the
    /// entry loses them.
    #[serde(default)]
    pub given_details: u8,
}

impl Record for Link {
    const VERSION: u8 = 1;
}

/// A rename by a source, until groups have the new address.
#[derive(Serialize, Deserialize)]
pub(crate) struct PendingRename {
    pub(crate) account: AccountId,
    pub(crate) old: Address,
    pub(crate) old_domain: DomainId,
    pub(crate) new: Address,
}

impl Record for PendingRename {
    const VERSION: u8 = 1;
}
