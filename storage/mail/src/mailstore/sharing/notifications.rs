//! The stored notifications that tell a user about changes of its rights (RFC 9670 §3).

use serde::{Deserialize, Serialize};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Result, Timestamp};

use super::rights::Rights;
use crate::mailstore::keys;

/// Number of its newest notifications that a user keeps.
pub(crate) const SHARE_NOTIFICATIONS: u64 = 100;

/// `L acct 3 number`: a change of the user's rights on a mailbox.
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

impl ShareNotification {
    /// Stores the notification under the user's next number, and removes the oldest one beyond the limit.
    pub(in crate::mailstore) async fn add(&self, tx: &mut Transaction, user: AccountId) -> Result<()> {
        let key = keys::last_share_notification(user);
        let last = tx.get(&key).await?.and_then(|value| value.first_chunk().copied());
        let number = last.map_or(0, u64::from_le_bytes) + 1;
        tx.set(key, number.to_le_bytes().to_vec());
        tx.set(keys::share_notification(user, number), self.encode());
        if let Some(oldest) = number.checked_sub(SHARE_NOTIFICATIONS) {
            tx.clear(keys::share_notification(user, oldest));
        }
        Ok(())
    }
}
