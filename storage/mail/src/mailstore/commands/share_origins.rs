//! Keeps a share from outlasting what has allowed it (invariant I13).

use sterna_storage_directory::{Directory, PauseScope};
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, MailboxId, MailboxKey, Result, boxed};

use crate::account_objects::StoredIdentity;
use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, find_id, read_account};
use crate::mailstore::sharing::acl::{AclChange, Domains, Grantee, RightsChange};
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::sharing::collection_id::CollectionId;
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::sharing::tables::ACCOUNT_GRANTS;
use crate::mailstore::{MailStore, MailboxName};

/// A share that a pause has put out of force.
#[derive(Debug, Clone, Copy)]
pub struct UnconfirmedShare {
    /// Its list. That of the whole account has the id 0.
    pub list: MailboxKey,
    /// The calendar or address book, if the list is not one of mailboxes.
    pub collection: Option<CollectionId>,
    /// The user or users.
    pub grantee: Grantee,
    /// The rights that they had.
    pub rights: Rights,
}

#[boxed]
impl MailStore {
    /// Records that an administrator has granted the present rights of these grantees on a mailbox, or with `None` on
    /// all mailboxes. They then outlast a given password of the owner.
    pub async fn approve_shares(
        &self,
        account: AccountId,
        name: Option<&MailboxName>,
        grantees: &[Grantee],
    ) -> Result<()> {
        let lists: Vec<MailboxId> = match name {
            Some(name) => find_id(&mut self.inner.db.begin(), account, name).await?.into_iter().collect(),
            None => self.acl_mailboxes(account).await?,
        };
        for mailbox in lists {
            self.approve_entries(MailboxKey { account, mailbox }, grantees).await?;
        }
        Ok(())
    }

    /// Like [`Self::approve_shares`], for a calendar or an address book.
    pub async fn approve_collection_shares(
        &self,
        account: AccountId,
        id: CollectionId,
        grantees: &[Grantee],
    ) -> Result<()> {
        self.approve_entries(MailboxKey { account, mailbox: id.as_mailbox() }, grantees).await
    }

    async fn approve_entries(&self, list: MailboxKey, grantees: &[Grantee]) -> Result<()> {
        let approve = async |tx: &mut Transaction| {
            let domain = read_account(tx, list.account).await?.domain;
            let Some(mut acl) = own_acl(tx, list).await? else { return Ok(()) };
            for grantee in grantees {
                acl.change_origin(*grantee, |origin| origin.is_approved = true);
            }
            write_acl(tx, domain, list, Some(&acl)).await
        };
        self.inner.db.run_idempotent(approve).await
    }

    /// Checks the request for which `tx` changes a share or an identity of `owner`. If a password is replaced after
    /// this check, [`Self::apply_pause`] either finds the change, or makes its commit conflict.
    pub(super) async fn check_requester(&self, tx: &mut Transaction, owner: AccountId) -> Result<()> {
        let Some(directory) = self.inner.directory.get() else { return Ok(()) };
        MAIL_ACCOUNTS.at(owner).get(tx).await?;
        directory.check_requester().await
    }

    /// Applies the directory's pause of an account to its shares, to the members that it has added to groups, and to
    /// the addresses by which its identities lead mail to others.
    pub(super) async fn apply_pause(&self, directory: &Directory, account: AccountId) -> Result<()> {
        let Some(scope) = directory.pending_pause(account).await? else { return Ok(()) };
        // Changes that have passed `check_requester` and are not committed yet must start again.
        let fence = async |tx: &mut Transaction| -> Result<()> {
            let Some(record) = MAIL_ACCOUNTS.at(account).get(tx).await? else { return Ok(()) };
            MAIL_ACCOUNTS.at(account).set(tx, &record);
            Ok(())
        };
        self.inner.db.run_idempotent(fence).await?;
        if scope >= PauseScope::Unapproved {
            directory.pause_added_members(account).await?;
        }
        for mailbox in self.list_ids(account).await? {
            let list = MailboxKey { account, mailbox };
            let pause = async |tx: &mut Transaction| {
                let Some(owner) = MAIL_ACCOUNTS.at(account).get(tx).await? else { return Ok(()) };
                let Some(before) = own_acl(tx, list).await? else { return Ok(()) };
                let mut acl = before.clone();
                acl.pause(scope);
                // Another node may have finished, and the user may have shared something since.
                if acl == before || directory.pending_pause(account).await?.is_none() {
                    return Ok(());
                }
                write_acl(tx, owner.domain, list, Some(&acl)).await
            };
            self.inner.db.run_idempotent(pause).await?;
        }
        for (id, identity) in self.identities(account).await? {
            if scope.reaches(identity.maker) && directory.pending_pause(account).await?.is_some() {
                self.change_identity(account, id, |stored| Ok(stored.map(StoredIdentity::paused))).await?;
            }
        }
        directory.finish_pause(account, scope).await
    }

    /// Returns the shares of an account that wait for its confirmation, at most `limit`.
    pub async fn unconfirmed_shares(
        &self,
        account: AccountId,
        limit: usize,
    ) -> Result<Vec<UnconfirmedShare>> {
        let mut shares = Vec::new();
        for mailbox in self.list_ids(account).await? {
            let list = MailboxKey { account, mailbox };
            let acl = own_acl(&mut self.inner.db.begin(), list).await?.unwrap_or_default();
            let collection = CollectionId::of_mailbox(mailbox);
            for &(grantee, rights) in acl.unconfirmed() {
                if shares.len() == limit {
                    return Ok(shares);
                }
                shares.push(UnconfirmedShare { list, collection, grantee, rights });
            }
        }
        Ok(shares)
    }

    /// Puts such a share in force again, or deletes it. May fail like [`Self::change_acl`].
    pub async fn decide_share(&self, share: UnconfirmedShare, is_confirmed: bool) -> Result<()> {
        let UnconfirmedShare { list, grantee, rights, .. } = share;
        let decide = async |tx: &mut Transaction| -> Result<()> {
            let domain = read_account(tx, list.account).await?.domain;
            self.check_requester(tx, list.account).await?;
            let acl = own_acl(tx, list).await?;
            let Some(mut acl) = acl.filter(|acl| acl.unconfirmed().contains(&(grantee, rights))) else {
                return Ok(());
            };
            let rights = RightsChange::Add(if is_confirmed { rights } else { Rights::NONE });
            self.change_entry(tx, domain, &mut acl, AclChange { grantee, is_negative: false, rights })
                .await?;
            write_acl(tx, domain, list, Some(&acl)).await
        };
        self.inner.db.run_idempotent(decide).await
    }

    /// If an account is about to move, records the present domains in the shares that it has given and received. They
    /// then pause with the move. While shares may cross domains, they go with the account instead.
    pub(super) async fn prepare_shares_for_move(
        &self,
        directory: &Directory,
        account: AccountId,
    ) -> Result<()> {
        let record = MAIL_ACCOUNTS.at(account).get_snapshot(&mut self.inner.db.begin()).await?;
        let target = directory.current_domain_of(account).await?;
        if record.zip(target).is_none_or(|(record, target)| record.domain == target) {
            return Ok(());
        }
        let mut lists = lists_with_entry_of(&mut self.inner.db.begin(), account).await?;
        let own = self.list_ids(account).await?;
        lists.extend(own.into_iter().map(|mailbox| MailboxKey { account, mailbox }));
        for list in lists {
            let step = async |tx: &mut Transaction| self.record_domains(tx, list, account).await;
            self.inner.db.run_idempotent(step).await?;
        }
        Ok(())
    }

    async fn record_domains(&self, tx: &mut Transaction, list: MailboxKey, moving: AccountId) -> Result<()> {
        let Some(before) = own_acl(tx, list).await? else { return Ok(()) };
        let Some(owner) = MAIL_ACCOUNTS.at(list.account).get(tx).await? else { return Ok(()) };
        let mut users = Vec::new();
        for entry in before.entries() {
            if let Grantee::Account(user) = entry.grantee
                && (list.account == moving || user == moving)
            {
                tx.read_ahead(|| [MAIL_ACCOUNTS.key(user)]);
                users.push(user);
            }
        }
        let mut acl = before.clone();
        for user in users {
            let record = MAIL_ACCOUNTS.at(user).get(tx).await?;
            let present = record.map(|record| Domains { owner: owner.domain, user: record.domain });
            acl.change_origin(Grantee::Account(user), |origin| {
                origin.domains = origin.domains.or(present).filter(|_| !self.shares_across_domains());
            });
        }
        if acl == before { Ok(()) } else { write_acl(tx, owner.domain, list, Some(&acl)).await }
    }
}

/// Returns the lists that name an account, sorted by their owner.
pub(super) async fn lists_with_entry_of(tx: &mut Transaction, user: AccountId) -> Result<Vec<MailboxKey>> {
    let pairs = tx.range(ACCOUNT_GRANTS.of(user).range(), RangeOptions::SNAPSHOT).collect().await?;
    Ok(ACCOUNT_GRANTS.keys(&pairs)?.into_iter().map(|(_, list)| list).collect())
}
