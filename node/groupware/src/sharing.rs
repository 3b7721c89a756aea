//! Shares of single collections, and proxies, which have rights on all calendars of an account.

use std::sync::Arc;

use sterna_gateway_net::budget::committing;
use sterna_storage_directory::Account;
use sterna_storage_groupware::{CollectionId, CollectionKind, Edit, Home};
use sterna_storage_kv::Transaction;
use sterna_storage_mail::mailstore::{ACL_ENTRIES, AclChange, Grantee, MailStore, Rights, RightsChange};
use sterna_storage_types::{AccountId, Address, Error as StorageError, boxed};

use crate::collections::CollectionChange;
use crate::error::{Error, Result, optional, outcome};
use crate::model::{CollectionKey, property};
use crate::rights::{Action, Level};
use crate::service::{Grants, Groupware};

/// An entry of a collection's list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Share {
    /// The user or users.
    pub grantee: Grantee,
    /// Their rights; usually those of a [`Level`]. None ends the share.
    pub rights: Rights,
}

#[boxed]
impl Groupware {
    /// Returns the shares of a collection, without those of deleted accounts and groups. Needs [`Action::Share`].
    pub async fn shares(&self, user: AccountId, key: CollectionKey) -> Result<Vec<Share>> {
        let mut tx = self.store.begin();
        let (mut home, grants) = self.open(&mut tx, user, key.owner).await?;
        grants.check(key.id, Action::Share)?;
        let mut shares = Vec::new();
        for share in entries(&mut home, key.id).await? {
            let exists = match share.grantee {
                Grantee::Account(id) => self.directory.account(id).await?.is_some(),
                Grantee::Group(id) => self.directory.group_by_id(grants.owner.domain, id).await?.is_some(),
                Grantee::Domain => true,
            };
            shares.extend(exists.then_some(share));
        }
        Ok(shares)
    }

    /// Replaces the rights of some grantees, all or none. Needs [`Action::Share`], and grants no right that the user
    /// lacks. An account whose rights change sees the collection again if it has hidden it.
    pub async fn share(&self, user: AccountId, key: CollectionKey, shares: &[Share]) -> Result<()> {
        if shares.len() > 2 * ACL_ENTRIES {
            return Err(StorageError::TooLarge(format!("more than {ACL_ENTRIES} entries").into()).into());
        }
        let (_, grants) = self.open(&mut self.store.begin(), user, key.owner).await?;
        grants.check(key.id, Action::Share)?;
        for share in shares.iter().filter(|share| !share.rights.is_empty()) {
            self.check_grantee(&grants.owner, *share).await?;
        }
        let edit = self.store.edit();
        let write = async |tx: &mut Transaction| {
            outcome(self.share_in(edit, tx, Sharing { user, key, shares }).await)
        };
        let granted = committing(edit.run(write)).await??;
        let show =
            CollectionChange { properties: vec![(property::HIDDEN.to_owned(), None)], ..Default::default() };
        for grantee in granted {
            if let Grantee::Account(sharee) = grantee {
                optional(self.change_collection(sharee, key, &show).await)?;
            }
        }
        Ok(())
    }

    /// Returns the grantees that an address stands for in the lists of `owner`: an account, a group, or those behind an
    /// alias. Fails with `NotFound`, or with `Denied` for another domain, whether the address exists there or not.
    pub async fn grantees_at(&self, owner: AccountId, address: &Address) -> Result<Vec<Grantee>> {
        let owner = self.account(owner).await?;
        let grantees = Grantee::behind(&self.directory, &owner, address).await?;
        if !grantees.is_empty() {
            return Ok(grantees);
        }
        let is_own = self.directory.domain(address.domain()).await?.is_some_and(|one| one.id == owner.domain);
        if !is_own && !self.store.mail().shares_across_domains() {
            return Err(Error::denied(MailStore::WITHIN_DOMAIN));
        }
        let account = self.directory.account_by_address(address).await?;
        Ok(vec![Grantee::Account(account.ok_or_else(|| Error::not_found("account"))?.id)])
    }

    /// Returns the user's proxies. Those with [`Level::Read`] or [`Level::Delegate`] are the members of
    /// `calendar-proxy-read` and `calendar-proxy-write`.
    pub async fn proxies(&self, user: AccountId) -> Result<Vec<Share>> {
        self.shares(user, self.proxy_list(user).await?).await
    }

    /// Replaces the user's proxies of one level. They have it on all its calendars, also on later ones.
    pub async fn set_proxies(&self, user: AccountId, level: Level, grantees: &[Grantee]) -> Result<()> {
        let key = self.proxy_list(user).await?;
        let mut shares = self.shares(user, key).await?;
        shares.retain(|share| Level::of(share.rights) == Some(level) && !grantees.contains(&share.grantee));
        shares.iter_mut().for_each(|share| share.rights = Rights::NONE);
        shares.extend(grantees.iter().map(|grantee| Share { grantee: *grantee, rights: level.rights() }));
        self.share(user, key, &shares).await
    }

    /// Returns the accounts for which the user is a proxy.
    pub async fn proxy_for(&self, user: AccountId) -> Result<Vec<(Arc<Account>, Level)>> {
        let with_level = |grants: Grants| Level::of(grants.as_proxy()).map(|level| (grants.owner, level));
        Ok(self.grants_of_others(user).await?.into_iter().filter_map(with_level).collect())
    }

    async fn proxy_list(&self, user: AccountId) -> Result<CollectionKey> {
        let inbox = self.collections(user, user, CollectionKind::Inbox).await?.pop();
        Ok(inbox.ok_or_else(|| Error::not_found("collection"))?.key)
    }

    async fn check_grantee(&self, owner: &Account, share: Share) -> Result<()> {
        match share.grantee {
            Grantee::Account(id) if id == owner.id => Err(Error::invalid("the owner always has all rights")),
            Grantee::Domain if share.rights.contains(Rights::POST) => {
                Err(Error::invalid("not everyone in the domain can be a delegate"))
            }
            Grantee::Domain => Ok(()),
            grantee => match self.principal(owner.id, grantee).await? {
                Some(_) => Ok(()),
                None => Err(Error::invalid("there is no such account or group")),
            },
        }
    }

    /// Returns the grantees whose entries have changed.
    #[boxed]
    async fn share_in(
        &self,
        edit: Edit<'_>,
        tx: &mut Transaction,
        sharing: Sharing<'_>,
    ) -> Result<Vec<Grantee>> {
        let Sharing { user, key, shares } = sharing;
        let mut home = edit.open(tx, key.owner).await?;
        let grants = self.grants(&mut home, user).await?;
        grants.check(key.id, Action::Share)?;
        let before = entries(&mut home, key.id).await?;
        let mut changes = Vec::new();
        for share in shares.iter().filter(|share| !before.contains(share)) {
            let known = before.iter().find(|other| other.grantee == share.grantee);
            let gained = share.rights.minus(known.map_or(Rights::NONE, |known| known.rights));
            if !grants.access(key.id).rights.contains(gained) {
                return Err(Error::denied("a user cannot grant a right that it lacks"));
            }
            let rights = RightsChange::Replace(share.rights);
            changes.push(AclChange { grantee: share.grantee, is_negative: false, rights });
        }
        if !changes.is_empty() {
            home.change_acl(key.id, &changes).await?;
        }
        Ok(changes.iter().map(|change| change.grantee).collect())
    }
}

#[derive(Clone, Copy)]
struct Sharing<'a> {
    user: AccountId,
    key: CollectionKey,
    shares: &'a [Share],
}

async fn entries(home: &mut Home<'_>, id: CollectionId) -> Result<Vec<Share>> {
    let acl = home.acl(id).await?;
    let positive = acl.entries().iter().filter(|entry| !entry.is_negative);
    Ok(positive.map(|entry| Share { grantee: entry.grantee, rights: entry.rights }).collect())
}
