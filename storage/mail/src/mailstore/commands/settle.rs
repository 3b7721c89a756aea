//! Applies the directory's state of an account to its mail: closes it after a deletion, reopens it, moves it
//! to another domain, or pauses its shares.

use bytes::Bytes;
use sterna_storage_directory::{Account, Directory};
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_kv::{KeyRange, Page, PageOptions, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, Result, boxed};

use super::push::{PUSH_SUBSCRIPTIONS, set_indexed};
use super::share_origins::lists_with_entry_of;
use crate::mailstore::MailStore;
use crate::mailstore::quota::move_domain_usage;
use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, read_account};
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::sharing::last_acls::{forget_last_acls, remember_acl};
use crate::mailstore::sharing::tables::{ACCOUNT_GRANTS, ACL_REVISIONS, DOMAIN_GRANTS, GROUP_GRANTS};

/// Shares of each kind that one transaction ends. The list of each can have a thousand entries.
const ACLS_PER_STEP: usize = 20;

enum Progress {
    Settled,
    Unfinished,
}

#[boxed]
impl MailStore {
    /// Applies the directory's state of an account. Several nodes may do so at the same time.
    pub async fn settle_account(&self, directory: &Directory, account: AccountId) -> Result<()> {
        let mark = directory.unsettled_mark(account).await?;
        self.end_received_shares(directory, account).await?;
        self.apply_pause(directory, account).await?;
        self.prepare_shares_for_move(directory, account).await?;
        loop {
            let step = async |tx: &mut Transaction| settle(tx, directory, account).await;
            match self.inner.db.run_idempotent(step).await {
                Ok(Progress::Settled) | Err(Error::NotFound(_)) => {
                    return directory.mark_settled(mark).await;
                }
                Ok(Progress::Unfinished) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Removes the rights that other accounts have granted to a deleted account, so that they do not return with it.
    async fn end_received_shares(&self, directory: &Directory, account: AccountId) -> Result<()> {
        let mut rest = ACCOUNT_GRANTS.of(account).range();
        while !rest.is_empty() {
            let step = async |tx: &mut Transaction| end_some_shares(tx, directory, account, &rest).await;
            rest = self.inner.db.run_idempotent(step).await?;
        }
        Ok(())
    }

    /// Settles the accounts of these shards for which that is still due, for example after a crash.
    pub async fn settle_accounts(&self, directory: &Directory, shards: ShardSet) -> Result<()> {
        if shards.is_empty() {
            return Ok(());
        }
        let mut after = None;
        loop {
            let accounts = directory.unsettled_accounts(after).await?;
            let Some(last) = accounts.last() else { return Ok(()) };
            after = Some(*last);
            for account in accounts {
                if shards.has_account(account) {
                    match directory.settle_targets(account).await {
                        Err(error) if error.is_temporary() => return Err(error),
                        Err(error) => {
                            // Meaning: aliases or forwardings may still name the address of a deleted account, or the
                            // placeholder of an undeleted one.
                            // Remedy: run `sterna check --directory`, and correct them.
                            tracing::warn!(%account, %error, "cannot update the targets that name an account");
                        }
                        Ok(()) => {}
                    }
                    self.settle_account(directory, account).await?;
                }
            }
        }
    }

    /// Returns the domain of an account, also of a closed one. Returns `None` once its mail is being removed.
    pub async fn last_domain_of(
        &self,
        directory: &Directory,
        account: AccountId,
    ) -> Result<Option<DomainId>> {
        if let Some(domain) = directory.current_domain_of(account).await? {
            return Ok(Some(domain));
        }
        match read_account(&mut self.inner.db.begin(), account).await {
            Err(Error::NotFound(_)) => Ok(None),
            record => Ok(Some(record?.domain)),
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
        None => {
            tx.clear(PUSH_SUBSCRIPTIONS.key(account));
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
        tx.add(ACL_REVISIONS.key(account), 1);
    }
    if domain.is_some_and(|domain| domain != record.domain) {
        // The shares that the account has received may pause or resume.
        let mut lists = lists_with_entry_of(tx, account).await?;
        lists.dedup_by_key(|list| list.account);
        for list in lists {
            tx.add(ACL_REVISIONS.key(list.account), 1);
        }
    }
    if record.is_closed && domain.is_some() {
        forget_last_acls(tx, account);
    }
    record.is_closed = domain.is_none();
    record.domain = domain.unwrap_or(record.domain);
    MAIL_ACCOUNTS.at(account).set(tx, &record);
    Ok(Progress::Settled)
}

/// Ends the first shares in a range of [`ACCOUNT_GRANTS`], if the account is deleted or has yet to be reopened.
/// Returns the rest of the range.
async fn end_some_shares(
    tx: &mut Transaction,
    directory: &Directory,
    account: AccountId,
    range: &KeyRange,
) -> Result<KeyRange> {
    let nothing = KeyRange::new(Bytes::new(), Bytes::new());
    let Some(record) = MAIL_ACCOUNTS.at(account).get(tx).await? else { return Ok(nothing) };
    if !record.is_closed && directory.current_domain_of(account).await?.is_some() {
        return Ok(nothing);
    }
    let Page { pairs, rest } = tx.page(range, PageOptions::pairs(ACLS_PER_STEP).conflicting()).await?;
    for (_, mailbox) in ACCOUNT_GRANTS.keys(&pairs)? {
        if let Some(mut acl) = own_acl(tx, mailbox).await?
            && !acl.granted_to(account).is_empty()
            && let Some(owner) = MAIL_ACCOUNTS.at(mailbox.account).get(tx).await?
        {
            remember_acl(tx, account, mailbox, mailbox.mailbox).await?;
            acl.end_grant(account);
            write_acl(tx, owner.domain, mailbox, Some(&acl)).await?;
        }
    }
    Ok(rest)
}

/// Removes some of the account's shares with everyone in `domain`, which would otherwise open its mail to the
/// new domain, and with the groups of `domain`. Returns true once none is left.
async fn end_domain_shares(tx: &mut Transaction, domain: DomainId, account: AccountId) -> Result<bool> {
    let options = RangeOptions { limit: Some(ACLS_PER_STEP), ..RangeOptions::default() };
    let mut grants = Vec::new();
    for (key, _) in tx.range(DOMAIN_GRANTS.of(domain).starting(account), options).collect().await? {
        grants.push((DOMAIN_GRANTS.parse(&key)?.1, key));
    }
    for (key, _) in tx.range(GROUP_GRANTS.of(domain).starting(account), options).collect().await? {
        grants.push((GROUP_GRANTS.parse(&key)?.1, key));
    }
    for &(mailbox, ref key) in &grants {
        if let Some(mut acl) = own_acl(tx, mailbox).await? {
            acl.forget_domain();
            write_acl(tx, domain, mailbox, Some(&acl)).await?;
        }
        tx.clear(key.clone());
    }
    Ok(grants.len() < ACLS_PER_STEP)
}
