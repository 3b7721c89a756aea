//! Changes accounts and groups for the source that manages them. One transaction writes an object with its
//! aliases and its link, and many objects can share the transaction.

use bytes::Bytes;
use futures::future::try_join_all;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Pager, Transaction};
use sterna_storage_types::{AccountId, Address, Error, Result, Timestamp, boxed};

use super::change_log;
use super::linked::Linked;
use super::links;
use super::model::{Account, DetailsChange};
use super::records::{AccountRecord, AddressRecord};
use super::store::{Directory, encode_bounded};
use crate::accounts::account::{check, claim_address};
use crate::accounts::revocation;
use crate::addresses::alias_index::retarget;
use crate::addresses::personal_alias::disown;
use crate::domains::domain::domain_in;
use crate::groups::group;
use crate::groups::group_references::Spellings;
use crate::lifecycle::alias_removal::remove_alias;
use crate::lifecycle::rename::readdress;
use crate::model::{AddressGroup, Alias};
use crate::records::{CacheKey, GroupRecord, Link, PendingRename};
use crate::store::DIRECTORY_PAGE;
use crate::tables::{
    ACCOUNTS, BROWSER_SESSIONS, GROUPS, PENDING_RENAMES, address_of, canonical_address, former_address,
};

/// Renamed accounts for which their groups are read together.
const RENAME_BATCH: usize = 100;
/// Renamed accounts whose places in groups are updated at the same time.
const CONCURRENT_RENAMES: usize = 32;

/// A change of an account or group, and of its link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkEdit {
    /// The link that must be stored now.
    pub before: Option<Link>,
    /// The link to store.
    pub link: Link,
    /// Aliases to delete first. Each is deleted only if it still leads to the account or group beside it.
    pub freed: Vec<(Address, Linked)>,
    /// The new address. The old one becomes an alias.
    pub address: Option<Address>,
    /// The new name.
    pub name: Option<String>,
    /// Changes of its entry in the company's address book.
    pub details: DetailsChange,
    /// Enables the account, or disables it, revokes its sessions and credentials, and pauses its forwarding.
    pub enabled: Option<bool>,
    /// Whether disabling only ends the sessions, and leaves credentials and forwarding as they are.
    pub only_disables: bool,
    /// Aliases to create.
    pub aliases: Vec<Address>,
}

impl LinkEdit {
    /// Returns an edit that only replaces the link.
    pub fn new(before: Option<Link>, link: Link) -> Self {
        Self {
            before,
            link,
            freed: Vec::new(),
            address: None,
            name: None,
            details: DetailsChange::default(),
            enabled: None,
            only_disables: false,
            aliases: Vec::new(),
        }
    }
}

/// Returns an address that an account can have while another one takes its address. Unlike other old addresses,
/// it does not remain as an alias.
pub fn interim_address(account: AccountId, present: &Address) -> Address {
    Address::new(&format!("being-renamed.{}", account.0), present.domain().clone())
        .expect("a short local part of letters and digits")
}

#[boxed]
impl Directory {
    /// Makes all edits, or none. Fails with `Changed` if a link is not as expected. After edits that rename
    /// accounts, call [`Directory::finish_renames`], and after a change of domain `MailStore::settle_account`.
    pub async fn edit_links(&self, edits: &[LinkEdit]) -> Result<()> {
        let mut new = Vec::new();
        for edit in edits {
            for (alias, _) in &edit.freed {
                self.bypass_former_address(alias).await?;
            }
            if let (Linked::Account(_), Some(address)) = (edit.link.object, &edit.address)
                && !edit.freed.contains(&(address.clone(), edit.link.object))
                && let Some(domain) = self.domain(address.domain()).await?
            {
                new.push((domain.id, address));
            }
        }
        if !new.is_empty() {
            self.withdraw_leftover_rights(&new).await?;
        }
        self.change(async |tx| {
            let mut touched = Vec::new();
            for edit in edits {
                touched.extend(apply(tx, edit).await?);
            }
            change_log::append(tx, touched).await
        })
        .await
    }

    /// Deletes an alias if it leads only to `owner`. Other aliases that lead there through it keep doing so.
    pub async fn free_alias(&self, alias: &Address, owner: Linked) -> Result<()> {
        self.bypass_former_address(alias).await?;
        self.change(async |tx| {
            let touched = remove_alias(tx, alias, owner).await?;
            change_log::append(tx, touched).await
        })
        .await
    }

    /// Replaces the old addresses of the accounts that a source has renamed in all groups. Costs one read if
    /// there are none.
    pub async fn finish_renames(&self, source: &str) -> Result<()> {
        let mut pager = Pager::new(PENDING_RENAMES.of(source).range(), DIRECTORY_PAGE);
        while let Some(pairs) = pager.next(&self.shared.database).await? {
            for pairs in pairs.chunks(RENAME_BATCH) {
                Box::pin(self.update_groups(pairs)).await?;
                self.change(async |tx| {
                    let mut touched = Vec::new();
                    for (key, _) in pairs {
                        touched.extend(finish_rename(tx, key.clone()).await?);
                    }
                    change_log::append(tx, touched).await
                })
                .await?;
            }
        }
        Ok(())
    }

    /// Updates the groups for the [`PendingRename`] in each pair's value.
    async fn update_groups(&self, pairs: &[(Bytes, Bytes)]) -> Result<()> {
        let mut old = Vec::new();
        let mut new = Vec::new();
        for (_, value) in pairs {
            let rename = PendingRename::decode(value)?;
            if let Some(account) = self.account(rename.account).await? {
                if rename.old == interim_address(account.id, &rename.old) {
                    self.bypass_interim_address(&account, &rename.old).await?;
                }
                self.extend_rules(&account, rename.old_domain, &rename.old).await?;
                old.push(Spellings::new(self, rename.old_domain, &rename.old));
                new.push(account.address.clone());
            }
        }
        let found: Vec<_> = self.places_of_each(&old).await?.into_iter().zip(new).collect();
        for renames in found.chunks(CONCURRENT_RENAMES) {
            let mut updates = Vec::new();
            for (places, address) in renames {
                updates.push(Box::pin(self.replace_places(places, Some(address))));
            }
            try_join_all(updates).await?;
        }
        Ok(())
    }
}

async fn finish_rename(tx: &mut Transaction, key: Bytes) -> Result<Vec<CacheKey>> {
    let Some(value) = tx.get(&key).await? else { return Ok(Vec::new()) };
    let PendingRename { account, old, new, .. } = PendingRename::decode(&value)?;
    tx.clear(key);
    let former = former_address(account, &old, &new).key();
    if tx.get(&former).await?.is_none() {
        return Ok(Vec::new());
    }
    tx.set(former, Bytes::new());
    match old == interim_address(account, &old) {
        true => remove_alias(tx, &old, Linked::Account(account)).await,
        false => Ok(Vec::new()),
    }
}

async fn apply(tx: &mut Transaction, edit: &LinkEdit) -> Result<Vec<CacheKey>> {
    links::replace(tx, edit.before.as_ref(), &edit.link).await?;
    let mut touched = Vec::new();
    for (alias, owner) in &edit.freed {
        touched.extend(remove_alias(tx, alias, *owner).await?);
    }
    let address = match edit.link.object {
        Linked::Account(id) => edit_account(tx, id, edit, &mut touched).await?,
        Linked::Group(domain, id) => edit_group(tx, GROUPS.key(domain, id), edit, &mut touched).await?,
    };
    for alias in &edit.aliases {
        touched.extend(add_alias(tx, alias, &address).await?);
    }
    Ok(touched)
}

async fn add_alias(tx: &mut Transaction, alias: &Address, target: &Address) -> Result<Vec<CacheKey>> {
    let domain = domain_in(tx, alias.domain()).await?;
    let record = AddressRecord::from(&Alias::new(alias.clone(), vec![target.clone()]));
    let mut touched = vec![claim_address(tx, domain, alias, &record).await?];
    disown(tx, domain, alias).await?;
    touched.extend(retarget(tx, domain, alias, &[], std::slice::from_ref(target)).await?);
    Ok(touched)
}

/// Changes an account, and returns its address.
async fn edit_account(
    tx: &mut Transaction,
    id: AccountId,
    edit: &LinkEdit,
    touched: &mut Vec<CacheKey>,
) -> Result<Address> {
    let value = tx.get(&ACCOUNTS.key(id)).await?;
    let value = value.ok_or_else(|| Error::NotFound(format!("account {id}").into()))?;
    let mut account = Account::from(AccountRecord::decode(&value)?);
    if let Some(new) = &edit.address {
        let old = account.address.clone();
        let rename = PendingRename { account: id, old, old_domain: account.domain, new: new.clone() };
        touched.extend(readdress(tx, &mut account, new).await?);
        if rename.old.lookup_key() != new.lookup_key() {
            PENDING_RENAMES.at(&edit.link.source, id, &canonical_address(&rename.old)).set(tx, &rename);
        }
    }
    if let Some(name) = &edit.name {
        account.name.clone_from(name);
    }
    edit.details.apply(&mut account);
    if edit.link.is_active && edit.link.source.starts_with(links::SCIM_SOURCE) {
        account.user_confirmed = Some(Timestamp::now());
    }
    if let Some(enabled) = edit.enabled {
        if enabled || account.has_left || !edit.only_disables {
            account.enabled = enabled;
            account.set_left(!enabled);
        } else {
            account.suspend();
        }
        account.session_epoch += 1;
        account.revocations += 1;
        tx.clear_range(BROWSER_SESSIONS.of(id).range());
        if !enabled && !edit.only_disables {
            revocation::clear_credentials(tx, id);
            revocation::withdraw(&mut account);
        }
    }
    check(&account)?;
    tx.set(ACCOUNTS.key(id), encode_bounded(&AccountRecord::from(&account))?);
    touched.push(CacheKey::Account(id));
    Ok(account.address)
}

/// Changes the group that is stored under `key`, and returns its address.
async fn edit_group(
    tx: &mut Transaction,
    key: Bytes,
    edit: &LinkEdit,
    touched: &mut Vec<CacheKey>,
) -> Result<Address> {
    let value = tx.get(&key).await?.ok_or_else(|| Error::NotFound("group".into()))?;
    let mut group = AddressGroup::from(GroupRecord::decode(&value)?);
    if let Some(new) = &edit.address {
        if domain_in(tx, new.domain()).await? != group.domain {
            return Err(Error::Invalid("a group cannot move to another domain".into()));
        }
        let old = std::mem::replace(&mut group.address, new.clone());
        touched.push(claim_address(tx, group.domain, new, &AddressRecord::Group(group.id)).await?);
        address_of(group.domain, &old).clear(tx);
        touched.extend(add_alias(tx, &old, new).await?);
    }
    if let Some(name) = &edit.name {
        group.name.clone_from(name);
    }
    group.hidden = edit.details.hidden.unwrap_or(group.hidden);
    group::check(&group)?;
    tx.set(key, encode_bounded(&GroupRecord::from(&group))?);
    Ok(group.address)
}
