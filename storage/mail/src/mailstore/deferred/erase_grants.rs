//! Removes the grants of a deleted account: those that it gave to other accounts, and those that it received.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, MailboxKey, Result};

use super::purge::step;
use super::worker::DEFERRED_ITEMS;
use crate::mailstore::MailStore;
use crate::mailstore::records::mailbox::MAIL_ACCOUNTS;
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::sharing::last_acls::{inherited_lists, remember_acl};
use crate::mailstore::sharing::tables::{ACCOUNT_GRANTS, ACLS};

impl MailStore {
    pub(super) async fn erase_grants(&self, account: AccountId) -> Result<()> {
        self.remember_own_acls(account).await?;
        while !self.erase_own_acls(account).await? {}
        while !self.withdraw_grants(account).await? {}
        self.inner.db.clear_range_in_batches(ACLS.prefix().sharing(account)).await
    }

    /// Remembers the rights on all that the account has. No list is erased before that is complete, and the first
    /// record of each stays, so this can be repeated.
    async fn remember_own_acls(&self, account: AccountId) -> Result<()> {
        let mut lists: Vec<_> = self.list_ids(account).await?.into_iter().map(|id| (id, id)).collect();
        if lists.is_empty() {
            return Ok(());
        }
        lists.extend(inherited_lists(&mut self.inner.db.begin(), account).await?);
        for batch in lists.chunks(ACLS_PER_STEP) {
            let remember = async |tx: &mut Transaction| -> Result<()> {
                for &(mailbox, source) in batch {
                    remember_acl(tx, account, MailboxKey { account, mailbox }, source).await?;
                }
                Ok(())
            };
            self.inner.db.run_idempotent(remember).await?;
        }
        Ok(())
    }

    /// Removes a few access control lists of the account. Returns true once no list is left.
    async fn erase_own_acls(&self, account: AccountId) -> Result<bool> {
        let erase = async |tx: &mut Transaction| {
            let Some(record) = MAIL_ACCOUNTS.at(account).get(tx).await? else { return Ok(true) };
            let lists = tx.range(ACLS.of(account).range(), step(ACLS_PER_STEP)).collect().await?;
            for (key, _) in &lists {
                let mailbox = MailboxKey { account, mailbox: ACLS.parse(key)?.1 };
                write_acl(tx, record.domain, mailbox, None).await?;
            }
            Ok(lists.len() < ACLS_PER_STEP)
        };
        self.inner.db.run_idempotent(erase).await
    }

    /// Removes the account from a few access control lists of other accounts. Returns true if no list names
    /// it any more.
    async fn withdraw_grants(&self, account: AccountId) -> Result<bool> {
        let withdraw = async |tx: &mut Transaction| {
            let grants = tx.range(ACCOUNT_GRANTS.of(account).range(), step(ACLS_PER_STEP)).collect().await?;
            for (key, _) in &grants {
                let mailbox = ACCOUNT_GRANTS.parse(key)?.1;
                if let Some(mut acl) = own_acl(tx, mailbox).await?
                    && let Some(owner) = MAIL_ACCOUNTS.at(mailbox.account).get(tx).await?
                {
                    remember_acl(tx, account, mailbox, mailbox.mailbox).await?;
                    acl.forget(account);
                    write_acl(tx, owner.domain, mailbox, Some(&acl)).await?;
                }
                tx.clear(key.clone());
            }
            Ok(grants.len() < ACLS_PER_STEP)
        };
        self.inner.db.run_idempotent(withdraw).await
    }
}

/// Maximum number of access control lists that one transaction changes. It is low because each list can have
/// a thousand entries.
const ACLS_PER_STEP: usize = DEFERRED_ITEMS / 10;
