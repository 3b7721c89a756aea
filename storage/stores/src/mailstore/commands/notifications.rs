//! Watches for changes of mailboxes that are not open.

use sterna_storage_kv::{Transaction, Watch};
use sterna_storage_types::{AccountId, MailboxKey, Result};

use crate::mailstore::{MailStore, keys};

impl MailStore {
    /// Returns a future that completes when messages or flags of the mailbox change. It may complete
    /// spuriously.
    pub async fn watch_mailbox(&self, mailbox: MailboxKey) -> Result<Watch> {
        self.inner.db.begin().watch(&keys::counters(mailbox)).await
    }

    /// Returns a future that completes when names, subscriptions or annotations of the account's mailboxes
    /// change. It may complete spuriously.
    pub async fn watch_names(&self, account: AccountId) -> Result<Watch> {
        self.inner.db.begin().watch(&keys::names_revision(account)).await
    }
}

/// Triggers the watches of [`MailStore::watch_names`]. Every transaction that changes names, subscriptions or
/// annotations of the account's mailboxes must call this.
pub(in crate::mailstore) fn names_changed(tx: &mut Transaction, account: AccountId) {
    tx.add(keys::names_revision(account), 1);
}
