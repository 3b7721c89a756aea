//! The stored notifications that tell a user about changes of its rights (RFC 9670 §3).

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Timestamp};

use super::rights::Rights;

/// A change of the user's rights on a mailbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareNotification {
    /// Time of the change, by the wall clock.
    pub created: Timestamp,
    /// The user that made the change; `None` for an administrator.
    pub changed_by: Option<AccountId>,
    /// The owner of the mailbox.
    pub account: AccountId,
    /// UIDVALIDITY of the mailbox.
    pub uid_validity: u32,
    /// The last level of the mailbox's name at that time.
    pub name: String,
    /// The rights before the change.
    pub old_rights: Rights,
    /// The rights after the change.
    pub new_rights: Rights,
}

impl Record for ShareNotification {
    const VERSION: u8 = 1;
}
