//! Names the account or group that follows an entry of an outside source.

use serde::{Deserialize, Serialize};
use sterna_storage_types::{AccountId, DomainId};

/// Whether a link leads to an account or to a group. The numbers are part of keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LinkKind {
    /// An account.
    Account = 0,
    /// A group.
    Group = 1,
}

/// The account or group at the end of a link. This enum is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Linked {
    /// An account.
    Account(AccountId),
    /// A group of a domain.
    Group(DomainId, u64),
}

impl Linked {
    /// Returns whether it is an account or a group.
    pub fn kind(self) -> LinkKind {
        match self {
            Self::Account(_) => LinkKind::Account,
            Self::Group(..) => LinkKind::Group,
        }
    }
}
