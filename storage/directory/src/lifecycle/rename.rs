//! Changes an account's address. The old address becomes an alias, so that mail sent to it still arrives.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Address, DomainId, Error, Result, Timestamp, boxed};

use super::domain_moves::change_domain;
use crate::access::role_changes::limit_to_domain;
use crate::accounts::account::{check, check_exists, claim_address};
use crate::addresses::alias_index::retarget;
use crate::addresses::personal_alias::disown;
use crate::change_log;
use crate::domains::domain::domain_in;
use crate::domains::left_addresses;
use crate::groups::group_references::Spellings;
use crate::model::{Account, Alias};
use crate::records::{AccountRecord, AddressRecord, AppPasswordRecord, CacheKey};
use crate::store::{DIRECTORY_PAGE, Directory, encode_bounded};
use crate::tables::{
    ACCOUNTS, APP_PASSWORD_HASHES, BROWSER_SESSIONS, FORMER_ADDRESSES, address_of, folded, former_address,
};

/// Value in `FORMER_ADDRESSES` until the old address has been replaced in all groups.
pub(crate) const UNFINISHED: Bytes = Bytes::from_static(&[1]);

#[boxed]
impl Directory {
    /// Renames an account, ends its sessions, and replaces its old address in all groups. The new address may
    /// be an alias that has this account as its only target. Fails with `Exists` if the new address is in use
    /// in any other way. If the call is interrupted, repeating it completes the rename. After a change of the
    /// domain, call `MailStore::settle_account`. Unless all domains belong to one organization, such a move ends
    /// the account's role and its places in groups, except in its new domain.
    pub async fn rename_account(&self, old: &Address, new: &Address) -> Result<Arc<Account>> {
        let missing = || Error::NotFound(format!("account {old}").into());
        let old = match self.account_by_address(old).await? {
            Some(account) => {
                if let Some(domain) = self.domain(new.domain()).await?
                    && !self.is_assigned(new).await?
                {
                    self.withdraw_leftover_rights(&[(domain.id, new)]).await?;
                }
                self.change_address(account.id, new).await?;
                account.address.clone()
            }
            None => {
                let alias = self.alias(old).await?;
                let is_left = |alias: &Alias| alias.targets == [new.clone()];
                alias.filter(is_left).ok_or_else(missing)?.address
            }
        };
        let account = self.account_by_address(new).await?.ok_or_else(missing)?;
        if old.lookup_key() == new.lookup_key() {
            return Ok(account);
        }
        // If the key `former` is missing, the old address is an ordinary alias and not the result of a
        // rename.
        let former = former_address(account.id, &old, new).key();
        let database = &self.shared.database;
        let progress = database.run(async |tx| tx.get(&former).await).await?;
        if progress.ok_or_else(missing)? == UNFINISHED {
            let domain = self.domain(old.domain()).await?.ok_or_else(missing)?;
            self.replace_in_groups(domain.id, &old, Some(new)).await?;
            self.extend_rules(&account, domain.id, &old).await?;
            if self.separates(domain.id, account.domain) {
                let mut places = self.places_in_groups(&Spellings::new(self, account.domain, new)).await?;
                places.retain(|place| place.domain != account.domain);
                self.replace_places(&places, None).await?;
            }
            let finish = database.run_idempotent(async |tx| {
                check_exists(tx, account.id).await?;
                tx.set(former.clone(), Bytes::new());
                Ok(())
            });
            finish.await?;
        }
        Ok(account)
    }

    /// Returns the addresses that an account had before its renames, in no particular order. After a move to another
    /// domain, an earlier rename within a domain gives an address in each of its domains.
    pub async fn former_addresses(&self, account: &Account) -> Result<Vec<Address>> {
        let range = FORMER_ADDRESSES.of(account.id).range();
        let pairs = self.shared.database.begin().page(&range, DIRECTORY_PAGE).await?.pairs;
        let mut found: Vec<Address> = Vec::new();
        let mut local_parts = Vec::new();
        for (_, name) in FORMER_ADDRESSES.keys(&pairs)? {
            match name.parse::<Address>() {
                Ok(address) => found.push(address),
                Err(_) => local_parts.push(name),
            }
        }
        let domains: BTreeSet<_> =
            found.iter().chain([&account.address]).map(|one| one.domain().clone()).collect();
        for domain in domains {
            found.extend(local_parts.iter().filter_map(|local| Address::new(local, domain.clone()).ok()));
        }
        Ok(found)
    }

    pub(crate) async fn change_address(&self, id: AccountId, new: &Address) -> Result<()> {
        let missing = || Error::NotFound(format!("account {id}").into());
        self.change(async |tx| {
            let mut account: Account = ACCOUNTS.at(id).get(tx).await?.ok_or_else(missing)?.into();
            self.precondition.check("the account", &account)?;
            let old_domain = account.domain;
            let touched = readdress(tx, &mut account, new).await?;
            if self.separates(old_domain, account.domain) {
                limit_to_domain(tx, id, account.domain).await?;
            }
            check(&account)?;
            tx.set(ACCOUNTS.key(id), encode_bounded(&AccountRecord::from(&account))?);
            change_log::append(tx, touched).await
        })
        .await
    }
}

/// Gives an account a new address and ends its sessions. Returns the affected cache keys. The caller writes the
/// account's record.
pub(crate) async fn readdress(
    tx: &mut Transaction,
    account: &mut Account,
    new: &Address,
) -> Result<Vec<CacheKey>> {
    let id = account.id;
    let old_domain = account.domain;
    let domain = domain_in(tx, new.domain()).await?;
    let old = std::mem::replace(&mut account.address, new.clone());
    let mut touched = vec![CacheKey::Account(id)];
    if domain != old_domain {
        touched.extend(change_domain(tx, account, domain)?);
    }
    if old.lookup_key() != new.lookup_key() {
        touched.extend(move_address(tx, account, old_domain, &old).await?);
        left_addresses::record(tx, old_domain, &old, id).await?;
        drop_scram_keys(tx, account).await?;
        account.session_epoch += 1;
        account.revocations += 1;
        account.address_since = Some(Timestamp::now());
        tx.clear_range(BROWSER_SESSIONS.of(id).range());
    }
    Ok(touched)
}

/// Assigns the new address to an account, and makes the old address an alias. Returns the affected cache
/// keys.
async fn move_address(
    tx: &mut Transaction,
    account: &Account,
    old_domain: DomainId,
    old: &Address,
) -> Result<[CacheKey; 2]> {
    let domain = account.domain;
    let new = &account.address;
    let known = address_of(domain, new).get(tx).await?;
    if let Some(AddressRecord::Alias(_, targets, _)) = known
        && targets.iter().all(|target| target.lookup_key() == old.lookup_key())
    {
        address_of(domain, new).clear(tx);
        disown(tx, domain, new).await?;
        retarget(tx, domain, new, &targets, &[]).await?;
    }
    let claimed = claim_address(tx, domain, new, &AddressRecord::Account(account.id.0)).await?;
    let alias = Alias::new(old.clone(), vec![new.clone()]);
    tx.set(address_of(old_domain, old).key(), encode_bounded(&AddressRecord::from(&alias))?);
    retarget(tx, old_domain, old, &[], &alias.targets).await?;
    tx.set(former_address(account.id, old, new).key(), UNFINISHED);
    former_address(account.id, new, old).clear(tx);
    Ok([claimed, CacheKey::Address(old_domain, folded(old.local_part()))])
}

/// Removes the SCRAM keys of all passwords, because their salt depends on the address.
async fn drop_scram_keys(tx: &mut Transaction, account: &mut Account) -> Result<()> {
    account.scram.clear();
    for (key, value) in
        tx.range(APP_PASSWORD_HASHES.of(account.id).range(), RangeOptions::default()).collect().await?
    {
        let mut record = AppPasswordRecord::decode(&value)?;
        *record.scram_keys() = None;
        tx.set(key, encode_bounded(&record)?);
    }
    Ok(())
}
