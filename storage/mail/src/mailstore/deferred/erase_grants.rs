//! Removes the grants of a deleted account: those that it gave to other accounts, and those that it received.

use sterna_storage_kv::Transaction;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, MailboxKey, Result};

use super::purge::step;
use super::worker::DEFERRED_ITEMS;
use crate::mailstore::records::mailbox::MailAccountRecord;
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::{MailStore, keys};

impl MailStore {
    pub(super) async fn erase_grants(&self, account: AccountId) -> Result<()> {
        while !self.erase_own_acls(account).await? {}
        while !self.withdraw_grants(account).await? {}
        let of_account = [keys::all_of_account(subspace::ACL, account), keys::all_unsubscribed(account)];
        for range in of_account {
            self.inner.db.clear_range_in_batches(range).await?;
        }
        Ok(())
    }

    /// Removes a few access control lists of the account. Returns true once no list is left.
    async fn erase_own_acls(&self, account: AccountId) -> Result<bool> {
        let erase = async |tx: &mut Transaction| {
            let Some(record) = tx.get(&keys::account(account)).await? else { return Ok(true) };
            let domain = MailAccountRecord::decode(&record)?.domain;
            let lists = tx.range(keys::acls(account), step(ACLS_PER_STEP)).collect().await?;
            for (key, _) in &lists {
                let mailbox = MailboxKey { account, mailbox: keys::acl_mailbox(key)? };
                write_acl(tx, domain, mailbox, None).await?;
            }
            Ok(lists.len() < ACLS_PER_STEP)
        };
        self.inner.db.run_idempotent(erase).await
    }

    /// Removes the account from a few access control lists of other accounts. Returns true if no list names
    /// it any more.
    async fn withdraw_grants(&self, account: AccountId) -> Result<bool> {
        let withdraw = async |tx: &mut Transaction| {
            let grants = tx.range(keys::account_grants(account), step(ACLS_PER_STEP)).collect().await?;
            for (key, _) in &grants {
                let mailbox = keys::granted_mailbox(key)?;
                if let Some(mut acl) = own_acl(tx, mailbox).await?
                    && let Some(owner) = tx.get(&keys::account(mailbox.account)).await?
                {
                    acl.forget(account);
                    let domain = MailAccountRecord::decode(&owner)?.domain;
                    write_acl(tx, domain, mailbox, Some(&acl)).await?;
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
