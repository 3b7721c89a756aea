//! Writes, lists and removes the notifications about changes of a user's rights.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, MailboxKey, Result, Timestamp, boxed};

use super::notifications::names_changed;
use crate::mailstore::records::mailbox::MailboxRecord;
use crate::mailstore::sharing::notifications::ShareNotification;
use crate::mailstore::{Acl, Grantee, MailStore, Rights, keys};

/// Maximum users that one change of a list notifies. Each takes a few reads.
const NOTIFIED_USERS: usize = 100;

#[boxed]
impl MailStore {
    /// Returns the user's notifications with their numbers, oldest first. A number is never used again.
    pub async fn share_notifications(&self, user: AccountId) -> Result<Vec<(u64, ShareNotification)>> {
        let mut tx = self.inner.db.begin();
        let pairs = tx.range(keys::share_notifications(user), RangeOptions::SNAPSHOT).collect().await?;
        let mut list = Vec::with_capacity(pairs.len());
        for (key, value) in &pairs {
            list.push((keys::share_notification_number(key)?, ShareNotification::decode(value)?));
        }
        Ok(list)
    }

    /// Removes those of the notifications that exist.
    pub async fn remove_share_notifications(&self, user: AccountId, numbers: &[u64]) -> Result<()> {
        let remove = async |tx: &mut Transaction| {
            numbers.iter().for_each(|number| tx.clear(keys::share_notification(user, *number)));
            names_changed(tx, user);
            Ok(())
        };
        self.inner.db.run_idempotent(remove).await
    }

    /// Notifies the users whose own entries differ between the two lists of a mailbox, except the user that
    /// made the change. Members of groups get no notification.
    pub(super) async fn notify_grantees(
        &self,
        tx: &mut Transaction,
        changed_by: Option<AccountId>,
        mailbox: MailboxKey,
        [before, after]: [&Acl; 2],
    ) -> Result<()> {
        let mut users = Vec::new();
        for (one, other) in [(before, after), (after, before)] {
            for entry in one.entries().iter().filter(|entry| !other.entries().contains(entry)) {
                if let Grantee::Account(user) = entry.grantee
                    && Some(user) != changed_by
                    && !users.contains(&user)
                {
                    users.push(user);
                }
            }
        }
        users.truncate(NOTIFIED_USERS);
        let Some(record) = tx.get(&keys::mailbox(mailbox)).await? else { return Ok(()) };
        let record = MailboxRecord::decode(&record)?;
        for id in &users {
            tx.read_ahead(|| [keys::account(*id), keys::last_share_notification(*id)]);
        }
        for id in users {
            let user = match self.user(tx, id, mailbox.account).await {
                Err(Error::NotFound(_)) => continue,
                user => user?,
            };
            let old_rights = before.rights_of(&user);
            let new_rights = after.rights_of(&user);
            // Without `l`, the user must not learn the name.
            if old_rights == new_rights || !old_rights.union(new_rights).contains(Rights::LOOKUP) {
                continue;
            }
            let notification = ShareNotification {
                created: Timestamp::now(),
                changed_by,
                account: mailbox.account,
                uid_validity: record.uid_validity,
                name: record.name.levels().next_back().unwrap_or_default().to_owned(),
                old_rights,
                new_rights,
            };
            notification.add(tx, id).await?;
            names_changed(tx, id);
        }
        Ok(())
    }
}
