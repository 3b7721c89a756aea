//! Looks up the rights of users, and changes the access control lists that grant them.

use std::collections::{BTreeSet, HashSet};

use sterna_storage_directory::{Account, Directory, Requester};
use sterna_storage_kv::{RangeOptions, Read, Transaction, Watch};
use sterna_storage_types::{AccountId, DomainId, Error, FlagMask, MailboxId, MailboxKey, Result, boxed};

use super::acts::note_shares;
use crate::mailstore::records::mailbox::{
    MAIL_ACCOUNTS, MAILBOX_NAMES, MAILBOXES, WHOLE_ACCOUNT, all_mailboxes, find, find_id, read_account,
};
use crate::mailstore::sharing::acl::{Acl, AclChange, AclEntry, Domains, Grantee, RightsChange, User};
use crate::mailstore::sharing::acl_edit::{effective_acl, own_acl, write_acl};
use crate::mailstore::sharing::collection_id::CollectionId;
use crate::mailstore::sharing::grantees::group_grants_to;
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::sharing::tables::{ACL_REVISIONS, ACLS, GROUP_GRANTS};
use crate::mailstore::{MailStore, MailboxName};

/// An access control list and what it applies to: one mailbox or the whole account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailboxAcl {
    /// Name of the mailbox; `None` for the list of the whole account.
    pub mailbox: Option<MailboxName>,
    /// The access control list.
    pub acl: Acl,
}

/// Changes of the list of one mailbox.
#[derive(Clone, Copy)]
pub(super) struct AclEdit<'a> {
    pub(super) changed_by: Option<AccountId>,
    pub(super) account: AccountId,
    pub(super) name: &'a MailboxName,
    pub(super) changes: &'a [AclChange],
}

#[boxed]
impl MailStore {
    /// Returns the user's rights on the mailbox with that name. The owner has all rights. If the mailbox does
    /// not exist, returns the rights that it would inherit.
    pub async fn rights(&self, user: AccountId, account: AccountId, name: &MailboxName) -> Result<Rights> {
        if user == account {
            return Ok(Rights::ALL);
        }
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [MAILBOX_NAMES.key(account, name)]);
        let user = match self.user(&mut tx, user, account).await {
            Err(Error::NotFound(_)) => return Ok(Rights::NONE),
            user => user?,
        };
        Ok(effective_acl(&mut tx, account, name).await?.acl.rights_of(&user))
    }

    /// Returns the flags that a user may change in a mailbox of the account on which it has these rights.
    pub async fn flag_mask(&self, user: AccountId, account: AccountId, rights: Rights) -> Result<FlagMask> {
        if !rights.contains(Rights::WRITE) {
            return Ok(rights.flags(Rights::NONE));
        }
        Ok(rights.flags(self.rights(user, account, &MailboxName::inbox()).await?))
    }

    /// Returns the user's rights on a mailbox, whatever its name is now. Returns no rights if the mailbox was
    /// deleted.
    pub async fn rights_on(&self, user: AccountId, mailbox: MailboxKey) -> Result<Rights> {
        let record = MAILBOXES.at(mailbox).get_snapshot(&mut self.inner.db.begin()).await?;
        match record.filter(|record| record.deleted.is_none()) {
            Some(record) => self.rights(user, mailbox.account, &record.name).await,
            None => Ok(Rights::NONE),
        }
    }

    /// Returns the rights that the user would have on a new top-level mailbox of another account.
    pub async fn top_level_rights(&self, user: AccountId, account: AccountId) -> Result<Rights> {
        let user = self.user(&mut self.inner.db.begin(), user, account).await?;
        Ok(self.acl(account, None).await?.rights_of(&user))
    }

    /// Returns a number that changes whenever an access control list of the account changes, or the members
    /// of a group.
    pub async fn acl_revision(&self, account: AccountId) -> Result<u64> {
        let lists = self.lists_revision(account).await?;
        Ok(lists.wrapping_add(self.inner.directory.get().map_or(0, Directory::version)))
    }

    /// Returns a number that changes whenever an access control list of the account changes. Unlike
    /// [`Self::acl_revision`], it is the same on all nodes.
    pub async fn lists_revision(&self, account: AccountId) -> Result<u64> {
        Ok(ACL_REVISIONS.at(account).get_snapshot(&mut self.inner.db.begin()).await?.unwrap_or_default().0)
    }

    /// Returns a watch that completes once an access control list of the account may have changed.
    pub async fn watch_acls(&self, account: AccountId) -> Result<Watch> {
        self.inner.db.begin().watch(&ACL_REVISIONS.key(account)).await
    }

    /// Returns the access control list that applies to the named mailbox. If `name` is `None`, returns the
    /// list of the whole account. Fails with `NotFound` if the mailbox does not exist.
    pub async fn acl(&self, account: AccountId, name: Option<&MailboxName>) -> Result<Acl> {
        let mut tx = self.inner.db.begin();
        match name {
            Some(name) => {
                find_id(&mut tx, account, name).await?.ok_or_else(not_found)?;
                Ok(effective_acl(&mut tx, account, name).await?.acl)
            }
            None => {
                let whole = MailboxKey { account, mailbox: WHOLE_ACCOUNT };
                Ok(own_acl(&mut tx, whole).await?.unwrap_or_default())
            }
        }
    }

    /// Returns the list that a mailbox, or with `None` the account, has of its own.
    pub async fn acl_of(&self, account: AccountId, mailbox: Option<MailboxId>) -> Result<Option<Acl>> {
        let list = MailboxKey { account, mailbox: mailbox.unwrap_or(WHOLE_ACCOUNT) };
        own_acl(&mut self.inner.db.begin(), list).await
    }

    /// Changes one entry of a mailbox's access control list. A mailbox without a list of its own first gets a
    /// copy of the list that it inherits. What it loses, its inferiors lose too. May fail with `NotFound` or `TooLarge`, or with `Denied` if the
    /// change would grant rights to an account of another domain.
    pub async fn change_acl(&self, account: AccountId, name: &MailboxName, change: AclChange) -> Result<()> {
        self.change_acl_entries(None, account, name, &[change]).await
    }

    /// Like [`Self::change_acl`], for several entries: all or none are changed. The notifications name the
    /// user `changed_by`.
    pub async fn change_acl_entries(
        &self,
        changed_by: Option<AccountId>,
        account: AccountId,
        name: &MailboxName,
        changes: &[AclChange],
    ) -> Result<()> {
        let edit = AclEdit { changed_by, account, name, changes };
        let change = async |tx: &mut Transaction| self.change_acl_of_tree(tx, edit).await;
        self.inner.db.run_idempotent(change).await?;
        note_shares(account, &("mailbox", None, name.to_string()), changes);
        Ok(())
    }

    pub(super) async fn change_acl_in(&self, tx: &mut Transaction, edit: AclEdit<'_>) -> Result<()> {
        let AclEdit { changed_by, account, name, changes } = edit;
        let domain = read_account(tx, account).await?.domain;
        let (mailbox, _) = find(tx, account, name).await?.ok_or_else(not_found)?;
        let before = effective_acl(tx, account, name).await?.acl;
        self.check_requester(tx, account).await?;
        // The share by which another user administers the mailbox may have ended since the caller's check.
        if let Some(user) = changed_by.filter(|user| *user != account) {
            let user = self.user(tx, user, account).await?;
            if before.rights_of(&user).is_empty() {
                return Err(not_found());
            }
        }
        let mut acl = before.clone();
        for change in changes {
            self.change_entry(tx, domain, &mut acl, *change).await?;
        }
        self.notify_grantees(tx, changed_by, mailbox, [&before, &acl]).await?;
        write_acl(tx, domain, mailbox, Some(&acl)).await
    }

    /// Gives a mailbox, or with `None` the account, a list with exactly these entries. Does nothing if it has a list
    /// of its own. The grants count as an administrator's. May fail like [`Self::change_acl`].
    pub async fn add_acl(
        &self,
        account: AccountId,
        name: Option<&MailboxName>,
        entries: &[AclEntry],
    ) -> Result<()> {
        let add = async |tx: &mut Transaction| -> Result<()> {
            let domain = read_account(tx, account).await?.domain;
            let mailbox = match name {
                Some(name) => find_id(tx, account, name).await?.ok_or_else(not_found)?,
                None => WHOLE_ACCOUNT,
            };
            let list = MailboxKey { account, mailbox };
            if own_acl(tx, list).await?.is_some() {
                return Ok(());
            }
            let mut acl = Acl::default();
            for &AclEntry { grantee, is_negative, rights } in entries {
                let change = AclChange { grantee, is_negative, rights: RightsChange::Add(rights) };
                self.change_entry(tx, domain, &mut acl, change).await?;
                acl.change_origin(grantee, |origin| origin.is_approved = true);
            }
            write_acl(tx, domain, list, Some(&acl)).await
        };
        self.inner.db.run_idempotent(add).await
    }

    /// Changes an entry in the list of the whole account and in the lists of all its mailboxes. May fail like
    /// [`Self::change_acl`]. The call can be repeated after an error.
    pub async fn change_all_acls(&self, account: AccountId, change: AclChange) -> Result<()> {
        let mut lists = vec![WHOLE_ACCOUNT];
        let others = self.acl_mailboxes(account).await?;
        lists.extend(others.into_iter().filter(|mailbox| *mailbox != WHOLE_ACCOUNT));
        for mailbox in lists {
            let mailbox = MailboxKey { account, mailbox };
            let change = async |tx: &mut Transaction| {
                let domain = read_account(tx, account).await?.domain;
                self.check_requester(tx, account).await?;
                let known = own_acl(tx, mailbox).await?;
                if known.is_none() && mailbox.mailbox != WHOLE_ACCOUNT {
                    // The mailbox was deleted meanwhile.
                    return Ok(());
                }
                let before = known.unwrap_or_default();
                let mut acl = before.clone();
                self.change_entry(tx, domain, &mut acl, change).await?;
                // INBOX stands for the mailboxes that have the list of the whole account.
                let named = match find(tx, account, &MailboxName::inbox()).await? {
                    Some((inbox, _)) if mailbox.mailbox == WHOLE_ACCOUNT => {
                        own_acl(tx, inbox).await?.is_none().then_some(inbox)
                    }
                    _ => Some(mailbox),
                };
                if let Some(named) = named {
                    self.notify_grantees(tx, None, named, [&before, &acl]).await?;
                }
                write_acl(tx, domain, mailbox, Some(&acl)).await
            };
            self.inner.db.run_idempotent(change).await?;
        }
        Ok(())
    }

    /// Why a share with an account of another domain is denied.
    pub const WITHIN_DOMAIN: &str =
        "mailboxes can be shared only within their domain or company, unless sharing.across_domains is set";

    /// Whether rights can be granted to accounts of all domains.
    pub fn shares_across_domains(&self) -> bool {
        self.inner.config.shares_across_domains
    }

    /// Returns [`Directory::are_colleagues`](sterna_storage_directory::Directory::are_colleagues).
    pub async fn are_colleagues(&self, one: DomainId, other: DomainId) -> Result<bool> {
        match self.inner.directory.get() {
            Some(directory) if one != other => directory.are_colleagues(one, other).await,
            _ => Ok(one == other),
        }
    }

    /// Returns whether an outbox in one domain changes the calendars of another, so that its mail must not.
    pub async fn invites_directly(&self, sender: DomainId, recipient: DomainId) -> Result<bool> {
        match self.inner.directory.get() {
            Some(directory) if sender != recipient => directory.are_colleagues(sender, recipient).await,
            _ => Ok(sender == recipient),
        }
    }

    /// Returns whether the accounts of one domain can grant rights to those of another.
    pub async fn may_share(&self, one: DomainId, other: DomainId) -> Result<bool> {
        Ok(one == other || self.shares_across_domains() || self.are_colleagues(one, other).await?)
    }

    /// Changes an entry of a list whose owner is in `domain`. Unless shares may cross domains, an account that
    /// is no colleague can only lose rights, and cannot be added to the list.
    pub(super) async fn change_entry(
        &self,
        tx: &mut Transaction,
        domain: DomainId,
        acl: &mut Acl,
        change: AclChange,
    ) -> Result<()> {
        let before = acl.clone();
        acl.change(change)?;
        if !before.listed(change.grantee, false).contains(acl.listed(change.grantee, false)) {
            acl.set_maker(change.grantee, Requester::maker());
        }
        if matches!(change.grantee, Grantee::Group(_)) && *acl != before && change.is_negative {
            return Err(Error::Invalid(
                "rights cannot be denied to a group, since members can leave it".into(),
            ));
        }
        let Grantee::Account(user) = change.grantee else { return Ok(()) };
        if self.shares_across_domains() {
            acl.change_origin(change.grantee, |origin| origin.domains = None);
            return Ok(());
        }
        let gains = !before.granted_to(user).contains(acl.granted_to(user));
        if gains || acl.names(user) && !before.names(user) {
            let of_user = self.domain(tx, user).await?;
            if !self.are_colleagues(domain, of_user).await? {
                return Err(Error::Denied(Self::WITHIN_DOMAIN.into()));
            }
            // Also for another domain of the company, so that the share pauses if one of them leaves.
            let domains = Domains { owner: domain, user: domain };
            acl.change_origin(change.grantee, |origin| origin.domains = Some(domains));
        }
        Ok(())
    }

    /// Returns whether the user's entry in a list of `owner` is paused, because one of them has moved to another
    /// domain, or its domain has left their company.
    pub async fn is_share_paused(&self, acl: &Acl, owner: &Account, user: &Account) -> Result<bool> {
        Ok(acl.is_paused(user.id, self.separated(Domains { owner: owner.domain, user: user.domain }).await?))
    }

    /// Returns the domains if no new share could be made between them.
    async fn separated(&self, domains: Domains) -> Result<Option<Domains>> {
        Ok((!self.may_share(domains.owner, domains.user).await?).then_some(domains))
    }

    /// Returns all access control lists of the account, starting with the list of the whole account. May fail
    /// with `NotFound`.
    pub async fn acls(&self, account: AccountId) -> Result<Vec<MailboxAcl>> {
        let mut tx = self.inner.db.begin();
        read_account(&mut tx, account).await?;
        let mut lists = Vec::new();
        if let Some(acl) = own_acl(&mut tx, MailboxKey { account, mailbox: WHOLE_ACCOUNT }).await? {
            lists.push(MailboxAcl { mailbox: None, acl });
        }
        let mut mailboxes = all_mailboxes(&mut tx, account).await?;
        mailboxes.sort_unstable_by(|(_, one), (_, other)| one.name.cmp(&other.name));
        for (mailbox, record) in mailboxes {
            if let Some(acl) = own_acl(&mut tx, MailboxKey { account, mailbox }).await? {
                lists.push(MailboxAcl { mailbox: Some(record.name), acl });
            }
        }
        Ok(lists)
    }

    /// Removes the entries of deleted accounts from all access control lists of the account, and rebuilds the
    /// index of those lists. Returns how many entries were removed. Can be repeated after an error.
    pub async fn repair_acls(&self, account: AccountId, deleted: &HashSet<AccountId>) -> Result<usize> {
        let mut removed = 0;
        for mailbox in self.list_ids(account).await? {
            let mailbox = MailboxKey { account, mailbox };
            let repair = async |tx: &mut Transaction| {
                let domain = read_account(tx, account).await?.domain;
                let Some(mut acl) = own_acl(tx, mailbox).await? else { return Ok(0) };
                let before = acl.entries().len();
                deleted.iter().for_each(|grantee| acl.forget(*grantee));
                // The list is removed first, so that the second `write_acl` rewrites all index entries of the
                // list.
                write_acl(tx, domain, mailbox, None).await?;
                write_acl(tx, domain, mailbox, Some(&acl)).await?;
                Ok(before - acl.entries().len())
            };
            removed += self.inner.db.run_idempotent(repair).await?;
        }
        Ok(removed)
    }

    /// Returns the mailboxes that have a list of their own. The list of the whole account has the id 0.
    pub async fn acl_mailboxes(&self, account: AccountId) -> Result<Vec<MailboxId>> {
        let mut ids = self.list_ids(account).await?;
        ids.retain(|id| CollectionId::of_mailbox(*id).is_none());
        Ok(ids)
    }

    /// Like [`Self::acl_mailboxes`], with the collections.
    pub(in crate::mailstore) async fn list_ids(&self, account: AccountId) -> Result<Vec<MailboxId>> {
        let mut tx = self.inner.db.begin();
        let mut lists = tx.range(ACLS.of(account).range(), RangeOptions::SNAPSHOT);
        let mut mailboxes = Vec::new();
        while let Some((key, _)) = lists.next().await? {
            mailboxes.push(ACLS.parse(&key)?.1);
        }
        Ok(mailboxes)
    }

    /// Returns `user` as the access control lists of `account` see it.
    pub(in crate::mailstore) async fn user(
        &self,
        tx: &mut Transaction,
        user: AccountId,
        account: AccountId,
    ) -> Result<User> {
        tx.read_ahead(|| [MAIL_ACCOUNTS.key(user)]);
        let likely = self.inner.domains.get(&account);
        tx.read_ahead(|| likely.map(|domain| Read::range(GROUP_GRANTS.of(domain).starting(account))));
        let domain = self.domain(tx, account).await?;
        let domains = Domains { owner: domain, user: self.domain(tx, user).await? };
        let is_in_domain = domains.user == domain;
        let mut groups = BTreeSet::new();
        if is_in_domain {
            let range = GROUP_GRANTS.of(domain).starting(account);
            let grants = group_grants_to(tx, self.inner.directory.get(), user, range).await?;
            groups.extend(grants.into_iter().map(|(_, group)| group));
        }
        let separated = if is_in_domain { None } else { self.separated(domains).await? };
        Ok(User { account: user, is_in_domain, groups, separated })
    }
}

fn not_found() -> Error {
    Error::NotFound("mailbox".into())
}
