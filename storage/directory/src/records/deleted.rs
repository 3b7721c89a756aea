//! The records of what deleted accounts had.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Timestamp};

pub(crate) type Digest = [u8; 16];

/// The purge of an account, from which the deadline of its erasure counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PurgedAccount {
    /// The id that the account had.
    pub id: AccountId,
    /// The domain of its address.
    pub domain: DomainId,
    /// Its last address, which may now belong to another account.
    pub address: Address,
    /// What `Directory::original_of` returns for it, and for each account of a backup that it stems from.
    pub original: (AccountId, Timestamp),
    /// When it was purged, by the store clock.
    pub purged: Timestamp,
    /// The same by the wall clock, for people and for the comparison with backups.
    pub date: Timestamp,
}

impl Record for PurgedAccount {
    const VERSION: u8 = 1;
}

/// What has become of the account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Fate {
    /// It is closed, and can be undeleted until this time of the store clock.
    Closed(Timestamp),
    Purged,
    /// A restore has created it. The rest of the record describes its predecessor.
    Restored,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct FactorState {
    /// Identifies the secret.
    pub(crate) created: Timestamp,
    pub(crate) last_step: u64,
    pub(crate) recovery_codes: Vec<Digest>,
}

/// The access that an account had when it was deleted.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LastAccess {
    pub(crate) account: AccountId,
    pub(crate) fate: Fate,
    pub(crate) enabled: bool,
    pub(crate) has_left: bool,
    pub(crate) is_forward_paused: bool,
    pub(crate) shared: bool,
    pub(crate) recipients_per_day: Option<u32>,
    pub(crate) login_networks: Vec<String>,
    pub(crate) password: Option<Digest>,
    pub(crate) identity: Option<Digest>,
    pub(crate) factor: Option<FactorState>,
    pub(crate) forward: Vec<Digest>,
    pub(crate) scripts: Digest,
    /// `None` if an earlier release has deleted the account.
    pub(crate) aliases: Option<Vec<Digest>>,
    #[serde(default)]
    pub(crate) hidden: bool,
    /// The encrypted forms of `password`.
    #[serde(default)]
    pub(crate) password_forms: Vec<u8>,
    /// Its places in groups, from its purge or its restore on.
    #[serde(default)]
    pub(crate) groups: Vec<LastPlace>,
    /// When its user last called a password a given one, or zero if never. `None` if that is unknown.
    #[serde(default)]
    pub(crate) given_password_ended: Option<Timestamp>,
}

/// A [`FormerGroup`] without addresses. This struct is stored inside a record, so its fields must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LastPlace {
    pub(crate) group: u64,
    pub(crate) is_owner: bool,
    pub(crate) is_only_owner: bool,
    pub(crate) is_sender: bool,
    pub(crate) is_member: bool,
}

impl LastPlace {
    /// Returns this place without the rights that `other`, a place in the same group, lacks.
    pub(crate) fn shared_with(self, other: Self) -> Self {
        Self {
            group: self.group,
            is_owner: self.is_owner && other.is_owner,
            is_only_owner: self.is_only_owner && other.is_owner,
            is_sender: self.is_sender && other.is_sender,
            is_member: self.is_member && other.is_member,
        }
    }
}

impl Record for LastAccess {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
pub(crate) enum FormerPlace {
    Group(FormerGroup),
    /// A personal alias, and its expiry by the wall clock.
    Alias(Address, Option<Timestamp>),
}

impl Record for FormerPlace {
    const VERSION: u8 = 1;
}

impl FormerPlace {
    /// Returns this place without the rights that `other`, a place at the same address, lacks.
    pub(crate) fn shared_with(mut self, other: &Self) -> Self {
        if let (Self::Group(own), Self::Group(other)) = (&mut self, other) {
            own.is_owner &= other.is_owner;
            own.is_only_owner &= other.is_owner;
            own.is_sender &= other.is_sender;
            own.member.take_if(|_| other.member.is_none());
        }
        self
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FormerGroup {
    pub(crate) address: Address,
    pub(crate) id: u64,
    pub(crate) is_owner: bool,
    /// If so, the postmaster has taken the account's place.
    pub(crate) is_only_owner: bool,
    pub(crate) is_sender: bool,
    /// The address under which the account was a member, which may have a detail.
    pub(crate) member: Option<Address>,
}
