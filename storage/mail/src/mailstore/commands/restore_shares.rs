//! Gives an account that a restore has created the shares of its predecessor. A right returns only if the backup has
//! it and the account still had it at its deletion. Denials always return (invariant I13).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sterna_storage_directory::{Account, Directory, PauseScope, Tenure, has_helpdesk_password_ended};
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, MailboxId, MailboxKey, Result, boxed};

use super::share_origins::lists_with_entry_of;
use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, WHOLE_ACCOUNT};
use crate::mailstore::sharing::acl::{Acl, AclChange, AclEntry, Grantee, LastAcl, RightsChange};
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::sharing::collection_id::CollectionId;
use crate::mailstore::sharing::last_acls::{applied, trusted_acl};
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::sharing::tables::LAST_ACLS;
use crate::mailstore::{MailStore, MailboxName};

/// What a list applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SharedPart {
    /// All mailboxes of its owner.
    Account,
    /// A mailbox.
    Mailbox(MailboxName),
    /// A calendar or an address book.
    Collection(CollectionId),
}

/// A share of the backup that has not returned with all its rights. The ids are those of the backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostShare {
    /// The owner.
    pub owner: AccountId,
    /// What it has shared.
    pub part: SharedPart,
    /// The user or users of the share.
    pub grantee: Grantee,
}

/// The restore of an account's shares. Its steps can be repeated.
pub struct ShareRestore<'a> {
    /// The installation's mailboxes.
    pub mail: &'a MailStore,
    /// Its directory.
    pub directory: &'a Directory,
    /// The mailboxes in the backup.
    pub backup: &'a MailStore,
    /// The directory in the backup.
    pub backup_directory: &'a Directory,
    /// The account in the backup.
    pub old: &'a Account,
    /// See [`Directory::predecessor_of`].
    pub predecessor: Option<AccountId>,
    /// The new account.
    pub account: &'a Account,
}

fn adding(grantee: Grantee, is_negative: bool, rights: Rights) -> AclChange {
    AclChange { grantee, is_negative, rights: RightsChange::Add(rights) }
}

#[boxed]
impl ShareRestore<'_> {
    /// Names the new account in the lists of others. Call this before it joins a group, so that denials come first.
    pub async fn receive(&self) -> Result<Vec<LostShare>> {
        let saved = lists_with_entry_of(&mut self.backup.inner.db.begin(), self.old.id).await?;
        let mut lists: BTreeSet<MailboxKey> = saved.into_iter().collect();
        if let Some(predecessor) = self.predecessor {
            let mut tx = self.mail.inner.db.begin();
            lists.extend(lists_with_entry_of(&mut tx, predecessor).await?);
            let mut remembered = tx.range(LAST_ACLS.of(predecessor).range(), RangeOptions::SNAPSHOT);
            while let Some((key, _)) = remembered.next().await? {
                lists.insert(LAST_ACLS.parse(&key)?.1);
            }
            lists.retain(|list| list.account != predecessor);
        }
        let mut lost = Vec::new();
        for list in lists {
            let saved = own_acl(&mut self.backup.inner.db.begin(), list).await?.unwrap_or_default();
            let granted = self.receive_one(list, &saved).await?;
            if !granted.contains(saved.granted_to(self.old.id)) {
                lost.push(self.lost(list, Grantee::Account(self.old.id)).await?);
            }
        }
        Ok(lost)
    }

    /// Gives the new account's mailboxes and collections their lists. `collections` has the id of each in the backup
    /// and here. Unless `may_share`, the shares are only listed as lost.
    pub async fn give(
        &self,
        collections: &[(CollectionId, CollectionId)],
        may_share: bool,
    ) -> Result<Vec<LostShare>> {
        let mut lost = Vec::new();
        if self.backup.list_ids(self.old.id).await?.is_empty() {
            return Ok(lost);
        }
        let saved = self.backup.mailboxes(self.old.id).await?;
        let ids: BTreeMap<MailboxName, MailboxId> = saved.into_iter().map(|one| (one.name, one.id)).collect();
        // For each list: its id in the backup, that of the list that it would inherit, and its id here.
        let mut lists: Vec<(MailboxId, Option<MailboxId>, Option<MailboxId>)> = Vec::new();
        for (old, new) in collections {
            lists.push((old.as_mailbox(), None, Some(new.as_mailbox())));
        }
        // Inferiors come first, so that none inherits too much in the meantime.
        for (name, old) in ids.iter().rev() {
            let new = match self.mail.mailbox_id(self.account.id, name).await {
                Err(Error::NotFound(_)) => None,
                found => Some(found?),
            };
            let mut superiors = std::iter::successors(name.parent(), MailboxName::parent);
            let superior = superiors.find_map(|superior| ids.get(&superior).copied());
            lists.push((*old, Some(superior.unwrap_or(WHOLE_ACCOUNT)), new));
        }
        lists.push((WHOLE_ACCOUNT, None, Some(WHOLE_ACCOUNT)));
        for (old, superior, new) in lists {
            let list = MailboxKey { account: self.old.id, mailbox: old };
            let saved = applied(&mut self.backup.inner.db.begin(), list).await?;
            let new = new.filter(|_| may_share);
            let mut acl = Acl::default();
            let mut inherited = Acl::default();
            if new.is_some() {
                acl = self.returning(old).await?;
                if let Some(superior) = superior {
                    inherited = self.returning(superior).await?;
                }
            }
            if saved.source != old && acl == inherited {
                continue;
            }
            if let Some(new) = new
                && (superior.is_some() || !acl.entries().is_empty())
                && !self.write_own(new, &acl).await?
            {
                acl = Acl::default();
            }
            for entry in saved.acl.entries() {
                if !entry.is_negative && !acl.listed(entry.grantee, false).contains(entry.rights) {
                    lost.push(self.lost(list, entry.grantee).await?);
                }
            }
        }
        Ok(lost)
    }
}

impl ShareRestore<'_> {
    async fn lost(&self, list: MailboxKey, grantee: Grantee) -> Result<LostShare> {
        let part = match CollectionId::of_mailbox(list.mailbox) {
            Some(id) => SharedPart::Collection(id),
            None => self.backup.mailbox_name(list).await?.map_or(SharedPart::Account, SharedPart::Mailbox),
        };
        Ok(LostShare { owner: list.account, part, grantee })
    }

    /// Returns another account of the backup as it is now, unless it is deleted, was deleted meanwhile, or has lost
    /// what it held in another way.
    async fn undisturbed(&self, id: AccountId) -> Result<Option<Arc<Account>>> {
        let Some(then) = self.backup_directory.account(id).await? else { return Ok(None) };
        let now = self.directory.account(id).await?;
        Ok(now.filter(|now| now.created == then.created && Tenure::of(now) == Tenure::of(&then)))
    }

    /// Returns the rights that the new account has got in another's list.
    async fn receive_one(&self, list: MailboxKey, saved: &Acl) -> Result<Rights> {
        let mut wanted = Rights::NONE;
        if let Some(owner) = self.undisturbed(list.account).await?
            && self.account.enabled
            && self.mail.may_share(owner.domain, self.account.domain).await?
        {
            wanted = saved.granted_to(self.old.id);
        }
        // The ids of another installation mean nothing here.
        let then = self.backup_directory.account(list.account).await?.map(|owner| owner.created);
        let now = self.directory.account(list.account).await?.map(|owner| owner.created);
        let is_same_owner = self.predecessor.is_some() || (then.is_some() && then == now);
        let denied =
            if is_same_owner { saved.listed(Grantee::Account(self.old.id), true) } else { Rights::NONE };
        let write = async |tx: &mut Transaction| self.receive_in(tx, list, wanted, denied).await;
        match self.mail.inner.db.run_idempotent(write).await {
            // If the denial fails too, so does the whole step: the account must then join no group.
            Err(Error::TooLarge(_) | Error::Denied(_)) => {
                let deny = async |tx: &mut Transaction| self.receive_in(tx, list, Rights::NONE, denied).await;
                self.mail.inner.db.run_idempotent(deny).await
            }
            granted => granted,
        }
    }

    /// `wanted` and `denied` are from the backup.
    async fn receive_in(
        &self,
        tx: &mut Transaction,
        list: MailboxKey,
        wanted: Rights,
        mut denied: Rights,
    ) -> Result<Rights> {
        let new = Grantee::Account(self.account.id);
        let Some(owner) = MAIL_ACCOUNTS.at(list.account).get(tx).await? else { return Ok(Rights::NONE) };
        let Some(before) = own_acl(tx, list).await? else { return Ok(Rights::NONE) };
        if before.names(self.account.id) {
            return Ok(before.granted_to(self.account.id));
        }
        let mut acl = before.clone();
        if let Some(predecessor) = self.predecessor {
            let former = Grantee::Account(predecessor);
            if let Some(last) = LAST_ACLS.at(predecessor, list).get(tx).await?.map(LastAcl::into_acl) {
                denied = last.listed(former, true);
            }
            denied = denied.union(before.listed(former, true));
            let last = trusted_acl(tx, predecessor, list, owner.domain).await?;
            if !has_withdrawals(tx, list, &last, &before).await? {
                let rights = wanted.common(last.granted_to(predecessor));
                self.mail.change_entry(tx, owner.domain, &mut acl, adding(new, false, rights)).await?;
                acl.change_origin(new, |origin| origin.is_approved = last.is_approved(former));
            }
        }
        acl.change(adding(new, true, denied))?;
        if acl != before {
            write_acl(tx, owner.domain, list, Some(&acl)).await?;
        }
        Ok(acl.granted_to(self.account.id))
    }

    /// Returns the list that applied to something of the old account at its deletion. It is empty if that is unknown.
    async fn last_own(&self, list: MailboxKey, domain: DomainId) -> Result<Acl> {
        let mut tx = self.mail.inner.db.begin();
        if LAST_ACLS.at(list.account, list).exists(&mut tx).await? {
            return trusted_acl(&mut tx, list.account, list, domain).await;
        }
        match MAIL_ACCOUNTS.at(list.account).get(&mut tx).await? {
            Some(owner) if owner.domain == domain => Ok(applied(&mut tx, list).await?.acl),
            _ => Ok(Acl::default()),
        }
    }

    /// Returns the list that a mailbox or collection of the backup gets.
    async fn returning(&self, mailbox: MailboxId) -> Result<Acl> {
        // The mailboxes of an account that was restored before have other ids than those in the backup.
        if self.predecessor != Some(self.old.id) || !self.account.enabled {
            return Ok(Acl::default());
        }
        let list = MailboxKey { account: self.old.id, mailbox };
        let saved = applied(&mut self.backup.inner.db.begin(), list).await?.acl;
        let mut acl = self.last_own(list, self.account.domain).await?;
        if has_helpdesk_password_ended(self.old, self.account) {
            acl.pause(PauseScope::Unapproved);
        }
        let entries = acl.entries().to_vec();
        for AclEntry { grantee, is_negative, rights } in entries {
            let kept = match is_negative {
                true => self.keep_denial(&mut acl, grantee, rights).await?,
                false if self.may_give_to(grantee).await? => saved.listed(grantee, false),
                false => Rights::NONE,
            };
            acl.change(AclChange { grantee, is_negative, rights: RightsChange::Remove(rights.minus(kept)) })?;
        }
        Ok(acl)
    }

    async fn may_give_to(&self, grantee: Grantee) -> Result<bool> {
        match grantee {
            Grantee::Domain => Ok(true),
            Grantee::Group(id) => Ok(self.directory.group_by_id(self.account.domain, id).await?.is_some()),
            Grantee::Account(id) => match self.undisturbed(id).await? {
                Some(user) => self.mail.may_share(self.account.domain, user.domain).await,
                None => Ok(false),
            },
        }
    }

    /// Extends a denial to the account that a restore has made of its user. Returns the rights that stay denied to the
    /// user itself: none if it is purged.
    async fn keep_denial(&self, acl: &mut Acl, grantee: Grantee, rights: Rights) -> Result<Rights> {
        let Grantee::Account(id) = grantee else { return Ok(rights) };
        if let Some(user) = self.backup_directory.account(id).await?
            && let Some(successor) = self.directory.successor(&user).await?
        {
            acl.change(adding(Grantee::Account(successor.id), true, rights))?;
        }
        let exists = MAIL_ACCOUNTS.at(id).exists(&mut self.mail.inner.db.begin()).await?;
        Ok(if exists { rights } else { Rights::NONE })
    }

    /// Writes a list of the new account, unless it has that one already. Returns false if a limit has made it empty.
    async fn write_own(&self, mailbox: MailboxId, acl: &Acl) -> Result<bool> {
        match self.write_missing(mailbox, acl).await {
            Err(Error::TooLarge(_)) => self.write_missing(mailbox, &Acl::default()).await.map(|()| false),
            written => written.map(|()| true),
        }
    }

    async fn write_missing(&self, mailbox: MailboxId, acl: &Acl) -> Result<()> {
        let list = MailboxKey { account: self.account.id, mailbox };
        let write = async |tx: &mut Transaction| -> Result<()> {
            match own_acl(tx, list).await? {
                Some(_) => Ok(()),
                None => write_acl(tx, self.account.domain, list, Some(acl)).await,
            }
        };
        self.mail.inner.db.run_idempotent(write).await
    }
}

/// Returns whether a list has lost a right since `last`, except by the deletion of its user. Its owner may then have
/// meant to end all shares, and could not see that of the deleted account.
async fn has_withdrawals(tx: &mut Transaction, list: MailboxKey, last: &Acl, now: &Acl) -> Result<bool> {
    for entry in last.entries() {
        if entry.is_negative || now.listed(entry.grantee, false).contains(entry.rights) {
            continue;
        }
        let Grantee::Account(user) = entry.grantee else { return Ok(true) };
        if !LAST_ACLS.at(user, list).exists(tx).await? {
            return Ok(true);
        }
    }
    Ok(false)
}
