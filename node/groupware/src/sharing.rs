//! Shares of single collections, and proxies, which have rights on all calendars of an account.

use std::sync::Arc;

use sterna_gateway_net::budget::committing;
use sterna_storage_directory::{Account, Act};
use sterna_storage_groupware::{CollectionId, CollectionKind, Edit, Home, HomeEdit};
use sterna_storage_kv::Transaction;
use sterna_storage_mail::mailstore::{ACL_ENTRIES, Acl, AclChange, Grantee, MailStore, Rights, RightsChange};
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

impl Share {
    /// Returns the positive entries of a list.
    pub(crate) fn all_in(acl: &Acl) -> Vec<Self> {
        let positive = acl.entries().iter().filter(|entry| !entry.is_negative);
        positive.map(|entry| Self { grantee: entry.grantee, rights: entry.rights }).collect()
    }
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
            let exists = self.name_of_grantee(&grants.owner, share.grantee).await?.is_some();
            shares.extend(exists.then_some(share));
        }
        Ok(shares)
    }

    /// Replaces the rights of some grantees, all or none. Needs [`Action::Share`], and grants no right that the user
    /// lacks. An account whose rights change sees the collection again if it has hidden it.
    pub async fn share(&self, user: AccountId, key: CollectionKey, shares: &[Share]) -> Result<()> {
        self.change_shares(Sharing { user, key, shares, ends_proxies: false }).await
    }

    /// Like [`Self::share`], for clients that have no list of proxies. A grantee that has more rights on this calendar
    /// as a proxy ceases to be one.
    pub async fn set_access(&self, user: AccountId, key: CollectionKey, shares: &[Share]) -> Result<()> {
        self.change_shares(Sharing { user, key, shares, ends_proxies: true }).await
    }

    #[boxed]
    async fn change_shares(&self, sharing: Sharing<'_>) -> Result<()> {
        let Sharing { user, key, shares, .. } = sharing;
        if shares.len() > 2 * ACL_ENTRIES {
            return Err(StorageError::TooLarge(format!("more than {ACL_ENTRIES} entries").into()).into());
        }
        let (_, grants) = self.open(&mut self.store.begin(), user, key.owner).await?;
        let kind = grants.check(key.id, Action::Share)?;
        for share in shares.iter().filter(|share| !share.rights.is_empty()) {
            self.check_grantee(&grants.owner, *share).await?;
        }
        let edit = self.store.edit();
        let write = async |tx: &mut Transaction| outcome(self.share_in(edit, tx, sharing).await);
        let Changed { granted, ended_proxies } = committing(edit.run(write)).await??;
        let mut changed = shares.to_vec();
        changed.retain(|share| granted.contains(&share.grantee));
        note(
            if kind == CollectionKind::Inbox { Act::ChangeDelegates } else { Act::ChangeShare },
            key,
            &changed,
        );
        note(Act::ChangeDelegates, key, &ended_proxies);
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
    /// alias. Fails with `NotFound`, or with `Denied` for another company, whether the address exists there or not.
    pub async fn grantees_at(&self, owner: AccountId, address: &Address) -> Result<Vec<Grantee>> {
        let owner = self.account(owner).await?;
        let grantees = Grantee::behind(&self.directory, &owner, address).await?;
        if !grantees.is_empty() {
            return Ok(grantees);
        }
        if self.colleague_domain(&owner, address).await?.is_none()
            && !self.store.mail().shares_across_domains()
        {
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

    /// Returns the address of a grantee in the lists of `owner`, or `anyone`. Returns `None` if it is deleted.
    pub async fn name_of_grantee(&self, owner: &Account, grantee: Grantee) -> Result<Option<String>> {
        Ok(match grantee {
            Grantee::Account(id) => self.directory.account(id).await?.map(|one| one.address.to_string()),
            Grantee::Group(id) => {
                self.directory.group_by_id(owner.domain, id).await?.map(|one| one.address.to_string())
            }
            Grantee::Domain => Some("anyone".to_owned()),
        })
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
            Grantee::Group(id) if self.directory.group_by_id(owner.domain, id).await?.is_none() => {
                Err(Error::invalid("there is no such account or group"))
            }
            grantee => match self.principal(owner.id, grantee).await? {
                Some(_) => Ok(()),
                None => Err(Error::invalid("there is no such account or group")),
            },
        }
    }

    #[boxed]
    async fn share_in(&self, edit: Edit<'_>, tx: &mut Transaction, sharing: Sharing<'_>) -> Result<Changed> {
        let Sharing { user, key, shares, ends_proxies } = sharing;
        let mut home = edit.open(tx, key.owner).await?;
        let grants = self.grants(&mut home, user).await?;
        let mut ended_proxies = Vec::new();
        if grants.check(key.id, Action::Share)? == CollectionKind::Calendar && ends_proxies {
            ended_proxies = end_wider_proxies(&mut home, &grants, shares).await?;
        }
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
        Ok(Changed { granted: changes.iter().map(|change| change.grantee).collect(), ended_proxies })
    }
}

#[derive(Clone, Copy)]
struct Sharing<'a> {
    user: AccountId,
    key: CollectionKey,
    shares: &'a [Share],
    ends_proxies: bool,
}

/// What a [`Sharing`] has done.
struct Changed {
    /// The grantees whose entries have changed.
    granted: Vec<Grantee>,
    ended_proxies: Vec<Share>,
}

/// Notes changed shares for the audit log.
fn note(act: Act, key: CollectionKey, shares: &[Share]) {
    let detail = |share: &Share| {
        let level = match Level::of(share.rights) {
            None => "none",
            Some(Level::FreeBusy) => "free_busy",
            Some(Level::Read) => "read",
            Some(Level::Write) => "write",
            Some(Level::Delegate) => "delegate",
        };
        share.grantee.act_detail("with", level)
    };
    let collection = (act == Act::ChangeShare).then(|| ("collection", None, key.id.get().to_string()));
    act.note(key.owner, shares.len(), &|| {
        collection.iter().cloned().chain(shares.iter().map(detail)).collect()
    });
}

/// Ends and returns the proxies that have more rights than their new shares are to give them.
#[boxed]
async fn end_wider_proxies(home: &mut HomeEdit<'_>, grants: &Grants, shares: &[Share]) -> Result<Vec<Share>> {
    let Some(inbox) = grants.inbox() else { return Ok(Vec::new()) };
    let mut ended = Vec::new();
    for proxy in entries(home, inbox).await? {
        if shares.iter().any(|share| share.grantee == proxy.grantee && !share.rights.contains(proxy.rights)) {
            ended.push(Share { rights: Rights::NONE, ..proxy });
        }
    }
    if ended.is_empty() {
        return Ok(ended);
    }
    if !grants.access(inbox).may(Action::Share) {
        return Err(Error::denied("the share does not allow this"));
    }
    let rights = RightsChange::Replace(Rights::NONE);
    let changes: Vec<AclChange> =
        ended.iter().map(|proxy| AclChange { grantee: proxy.grantee, is_negative: false, rights }).collect();
    home.change_acl(inbox, &changes).await?;
    Ok(ended)
}

async fn entries(home: &mut Home<'_>, id: CollectionId) -> Result<Vec<Share>> {
    Ok(Share::all_in(&home.acl(id).await?))
}
