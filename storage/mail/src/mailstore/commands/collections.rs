//! What calendars and address books have in common with mailboxes: the account's state and quota, and the access
//! control lists. Their lists are stored among those of the mailboxes, so they end in the same way (invariant I13).

use std::collections::BTreeSet;
use std::time::Duration;

use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, MailboxKey, Result, boxed};

use crate::account_objects::account_changed;
use crate::mailstore::quota::{QuotaHeadroom, USED_OCTETS, add_usage};
use crate::mailstore::records::hold;
use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, WHOLE_ACCOUNT, read_account};
use crate::mailstore::sharing::acl::{Acl, AclChange};
use crate::mailstore::sharing::acl_edit::{own_acl, write_acl};
use crate::mailstore::sharing::collection_id::CollectionId;
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::sharing::tables::ACLS;
use crate::mailstore::{MailStore, Quota};

/// An account as one transaction sees it. The commit conflicts with its deletion and with a change of its domain.
#[derive(Debug, Clone, Copy)]
pub struct AccountState {
    /// The account.
    pub id: AccountId,
    /// Its domain.
    pub domain: DomainId,
    /// Whether it is deleted, and can still be undeleted.
    pub is_closed: bool,
}

#[boxed]
impl AccountState {
    /// Reads the state. Fails with `NotFound` if the account is purged.
    pub async fn read(tx: &mut Transaction, id: AccountId) -> Result<Self> {
        let record = read_account(tx, id).await?;
        Ok(Self { id, domain: record.domain, is_closed: record.is_closed })
    }

    /// Adds to the usage of the account and its domain. Fails with `OverQuota` if a growth exceeds a limit.
    pub async fn add_usage(self, tx: &mut Transaction, octets: i64, limits: Quota) -> Result<()> {
        if octets > 0 {
            QuotaHeadroom::read(tx, self.id, self.domain, limits).await?.reserve(octets.unsigned_abs())?;
        }
        match self.is_closed {
            true => USED_OCTETS.at(self.id).add(tx, octets),
            false => add_usage(tx, self.id, self.domain, octets, 0),
        }
        Ok(())
    }

    /// Returns whether the account has a legal hold. The commit conflicts with the beginning of one.
    pub async fn is_held(self, tx: &mut Transaction) -> Result<bool> {
        hold::is_held(tx, self.id).await
    }

    /// Completes the watches of [`MailStore::watch_account`] at the commit.
    pub fn announce_change(self, tx: &mut Transaction) {
        account_changed(tx, self.id);
    }
}

/// One user's rights on the collections of another account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CollectionRights {
    /// What the list of the whole account grants.
    pub whole_account: Rights,
    /// What their own lists grant, sorted by id. Collections without any right are left out.
    pub collections: Vec<(CollectionId, Rights)>,
}

impl CollectionRights {
    /// Returns what the collection's own list grants.
    pub fn on(&self, id: CollectionId) -> Rights {
        let found = self.collections.iter().find(|(other, _)| *other == id);
        found.map_or(Rights::NONE, |(_, rights)| *rights)
    }
}

fn list_of(account: AccountId, id: CollectionId) -> MailboxKey {
    MailboxKey { account, mailbox: id.as_mailbox() }
}

#[boxed]
impl MailStore {
    /// Returns how long expunged messages are kept.
    pub fn restore_window(&self) -> Duration {
        self.inner.config.restore_window
    }

    /// Returns the list of a collection.
    pub async fn collection_acl(
        &self,
        tx: &mut Transaction,
        account: AccountId,
        id: CollectionId,
    ) -> Result<Acl> {
        Ok(own_acl(tx, list_of(account, id)).await?.unwrap_or_default())
    }

    /// Changes entries in the list of a collection, which must exist. Fails like [`Self::change_acl`].
    pub async fn change_collection_acl(
        &self,
        tx: &mut Transaction,
        account: AccountState,
        id: CollectionId,
        changes: &[AclChange],
    ) -> Result<()> {
        self.check_requester(tx, account.id).await?;
        let mut acl = self.collection_acl(tx, account.id, id).await?;
        for change in changes {
            self.change_entry(tx, account.domain, &mut acl, *change).await?;
        }
        write_acl(tx, account.domain, list_of(account.id, id), Some(&acl)).await
    }

    /// Ends all shares of a collection.
    pub async fn remove_collection_acl(
        &self,
        tx: &mut Transaction,
        account: AccountState,
        id: CollectionId,
    ) -> Result<()> {
        write_acl(tx, account.domain, list_of(account.id, id), None).await
    }

    /// Returns the user's rights on the collections of `owner`: none if either account is deleted. The commit
    /// conflicts with a change of the lists.
    pub async fn collection_rights(
        &self,
        tx: &mut Transaction,
        user: AccountId,
        owner: AccountId,
    ) -> Result<CollectionRights> {
        let lists = ACLS.of(owner).since(CollectionId::new(0).as_mailbox());
        tx.read_ahead(|| [MAIL_ACCOUNTS.key(owner), ACLS.key(owner, WHOLE_ACCOUNT)]);
        tx.read_ahead(|| [Read::range(lists.clone())]);
        let user = match self.user(tx, user, owner).await {
            Err(Error::NotFound(_)) => return Ok(CollectionRights::default()),
            user => user?,
        };
        let whole = own_acl(tx, MailboxKey { account: owner, mailbox: WHOLE_ACCOUNT }).await?;
        let pairs = tx.range(lists, RangeOptions::default()).collect().await?;
        let granted = ACLS.entries(&pairs)?.into_iter().filter_map(|((_, mailbox), record)| {
            let rights = Acl::from(record).rights_of(&user);
            CollectionId::of_mailbox(mailbox).filter(|_| !rights.is_empty()).map(|id| (id, rights))
        });
        Ok(CollectionRights {
            whole_account: whole.unwrap_or_default().rights_of(&user),
            collections: granted.collect(),
        })
    }

    /// Returns the other accounts that share mailboxes or collections with the user.
    pub async fn accounts_granting_rights(&self, user: AccountId) -> Result<Vec<AccountId>> {
        let lists = self.lists_naming(user).await?;
        Ok(lists.iter().map(|list| list.account).collect::<BTreeSet<_>>().into_iter().collect())
    }

    /// Returns the other accounts in which the list of a collection, or that of the whole account, names the user,
    /// one of its groups or its domain.
    pub async fn accounts_sharing_collections(&self, user: AccountId) -> Result<Vec<AccountId>> {
        let mut lists = self.lists_naming(user).await?;
        lists
            .retain(|list| list.mailbox == WHOLE_ACCOUNT || CollectionId::of_mailbox(list.mailbox).is_some());
        Ok(lists.iter().map(|list| list.account).collect::<BTreeSet<_>>().into_iter().collect())
    }
}
