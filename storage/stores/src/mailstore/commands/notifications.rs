//! Watches for changes of mailboxes that are not open.

use sterna_storage_kv::{Transaction, Watch};
use sterna_storage_types::{AccountId, DomainId, MailboxKey, Result};

use crate::mailstore::{MailStore, keys};

impl MailStore {
    /// Returns a future that completes when messages or flags of the mailbox change. It may complete
    /// spuriously.
    pub async fn watch_mailbox(&self, mailbox: MailboxKey) -> Result<Watch> {
        self.inner.db.begin().watch(&keys::counters(mailbox)).await
    }

    /// Returns a future that completes when names, subscriptions or annotations of the account's mailboxes
    /// change, or when another account's list begins to name it. It may complete spuriously.
    pub async fn watch_names(&self, account: AccountId) -> Result<Watch> {
        self.inner.db.begin().watch(&keys::names_revision(account)).await
    }

    /// Returns a future that completes when a mailbox is newly shared with the whole domain or with one of
    /// its groups. It may complete spuriously.
    pub async fn watch_grants(&self, domain: DomainId) -> Result<Watch> {
        self.inner.db.begin().watch(&keys::grants_revision(domain)).await
    }
}

/// Triggers the watches of [`MailStore::watch_names`]. Every transaction that changes names, subscriptions or
/// annotations of the account's mailboxes must call this.
pub(in crate::mailstore) fn names_changed(tx: &mut Transaction, account: AccountId) {
    tx.add(keys::names_revision(account), 1);
}
