//! Applies the directory's state of an account to its mail: closes it after a deletion, reopens it, or moves it
//! to another domain.

use sterna_storage_directory::{Account, Directory};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, Result, boxed};

use super::push::set_indexed;
use crate::mailstore::quota::move_domain_usage;
use crate::mailstore::records::mailbox::{MailAccountRecord, read_account};
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::{MailStore, keys};

/// Shares of each kind that one transaction ends. The list of each can have a thousand entries.
const ACLS_PER_STEP: usize = 20;

enum Progress {
    Settled,
    Unfinished,
    /// A node of an earlier release would ignore that the account is closed.
    AfterUpgrade,
}

#[boxed]
impl MailStore {
    /// Applies the directory's state of an account. Several nodes may do so at the same time.
    pub async fn settle_account(&self, directory: &Directory, account: AccountId) -> Result<()> {
        let mark = directory.unsettled_mark(account).await?;
        self.end_received_shares(directory, account).await?;
        loop {
            let step = async |tx: &mut Transaction| settle(tx, directory, account).await;
            match self.inner.db.run_idempotent(step).await {
                Ok(Progress::Settled) | Err(Error::NotFound(_)) => {
                    return directory.mark_settled(mark).await;
                }
                Ok(Progress::Unfinished) => {}
                Ok(Progress::AfterUpgrade) => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    /// Removes the rights that other accounts have granted to a deleted account, so that they do not return with it.
    async fn end_received_shares(&self, directory: &Directory, account: AccountId) -> Result<()> {
        let mut rest = Some(keys::account_grants(account));
        while let Some(range) = rest {
            let step =
                async |tx: &mut Transaction| end_some_shares(tx, directory, account, range.clone()).await;
            rest = self.inner.db.run_idempotent(step).await?;
        }
        Ok(())
    }

    /// Settles the accounts for which that is still due, for example after a crash.
    pub async fn settle_accounts(&self, directory: &Directory) -> Result<()> {
        let mut after = None;
        loop {
            let accounts = directory.unsettled_accounts(after).await?;
            let Some(last) = accounts.last() else { return Ok(()) };
            after = Some(*last);
            for account in accounts {
                self.settle_account(directory, account).await?;
            }
        }
    }

    /// Settles an account if the two stores disagree about it, because one of them has lost commits.
    pub async fn settle_after_loss(&self, directory: &Directory, account: &Account) -> Result<()> {
        let record = read_account(&mut self.inner.db.begin(), account.id).await?;
        if record.open_domain() == Some(account.domain) {
            return Ok(());
        }
        if record.domain != account.domain {
            directory.add_key_user(record.domain, account.domain).await?;
        }
        self.settle_account(directory, account.id).await
    }
}

/// Reads the directory after the account's record, and writes that record even if it is unchanged. So a
/// transaction that has seen an older state of the directory cannot commit after this one.
async fn settle(tx: &mut Transaction, directory: &Directory, account: AccountId) -> Result<Progress> {
    let mut record = read_account(tx, account).await?;
    let domain = directory.current_domain_of(account).await?;
    match domain {
        None if !tx.may_write(DataFormat::ACCOUNT_MOVES) => return Ok(Progress::AfterUpgrade),
        None => {
            tx.clear(keys::push_subscriptions(account));
            set_indexed(tx, account, false).await?;
        }
        Some(domain) => {
            if domain != record.domain && !end_domain_shares(tx, record.domain, account).await? {
                return Ok(Progress::Unfinished);
            }
        }
    }
    if domain != record.open_domain() {
        move_domain_usage(tx, account, record.open_domain(), domain).await?;
        // Sessions of other users then check their rights again.
        tx.add(keys::acl_revision(account), 1);
    }
    record.is_closed = domain.is_none();
    record.domain = domain.unwrap_or(record.domain);
    tx.set(keys::account(account), record.encode());
    Ok(Progress::Settled)
}

/// Ends the first shares in a range of [`keys::account_grants`], if the account is deleted or has yet to be reopened.
/// Returns the rest of the range.
async fn end_some_shares(
    tx: &mut Transaction,
    directory: &Directory,
    account: AccountId,
    range: KeyRange,
) -> Result<Option<KeyRange>> {
    let Some(record) = tx.get(&keys::account(account)).await? else { return Ok(None) };
    if !MailAccountRecord::decode(&record)?.is_closed && directory.current_domain_of(account).await?.is_some()
    {
        return Ok(None);
    }
    let options = RangeOptions { limit: Some(ACLS_PER_STEP), ..RangeOptions::default() };
    let grants = tx.range(range.clone(), options).collect().await?;
    for (key, _) in &grants {
        let mailbox = keys::granted_mailbox(key)?;
        if let Some(mut acl) = own_acl(tx, mailbox).await?
            && !acl.granted_to(account).is_empty()
            && let Some(owner) = tx.get(&keys::account(mailbox.account)).await?
        {
            acl.end_grant(account);
            write_acl(tx, MailAccountRecord::decode(&owner)?.domain, mailbox, Some(&acl)).await?;
        }
    }
    let last = grants.last().filter(|_| grants.len() == ACLS_PER_STEP);
    Ok(last.map(|(key, _)| KeyRange::new(KeyRange::key(key).end, range.end)))
}

/// Removes some of the account's shares with everyone in `domain`, which would otherwise open its mail to the
/// new domain, and with the groups of `domain`. Returns true once none is left.
async fn end_domain_shares(tx: &mut Transaction, domain: DomainId, account: AccountId) -> Result<bool> {
    let options = RangeOptions { limit: Some(ACLS_PER_STEP), ..RangeOptions::default() };
    let mut grants = tx.range(keys::domain_grants_of(domain, account), options).collect().await?;
    grants.extend(tx.range(keys::group_grants(domain, Some(account)), options).collect().await?);
    for (key, _) in &grants {
        let mailbox = keys::granted_mailbox(key)?;
        if let Some(mut acl) = own_acl(tx, mailbox).await? {
            acl.forget_domain();
            write_acl(tx, domain, mailbox, Some(&acl)).await?;
        }
        tx.clear(key.clone());
    }
    Ok(grants.len() < ACLS_PER_STEP)
}
