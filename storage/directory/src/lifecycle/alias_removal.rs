//! Deletes an alias of an account or group so that the address can get another owner. Aliases that reach the old
//! owner through it, such as `info@` after a rename, keep reaching the old owner.

use std::collections::{HashMap, HashSet};

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Address, DomainId, DomainName, Error, Result};

use super::rename::UNFINISHED;
use crate::addresses::alias_index::retarget;
use crate::addresses::occupants::{address_record, only_recipient};
use crate::addresses::personal_alias::{disown, follow_target};
use crate::domains::domain::domain_in;
use crate::linked::Linked;
use crate::records::{AddressRecord, CacheKey};
use crate::store::encode_bounded;
use crate::tables::{ADDRESSES, ALIAS_DOMAIN_NAMES, address_of, aliases_of_target, folded, former_address};

/// Deletes an alias if `owner` is its only recipient, and returns the affected cache keys. Fails with `Changed`
/// while groups may still name the owner by this address.
pub(crate) async fn remove_alias(
    tx: &mut Transaction,
    alias: &Address,
    owner: Linked,
) -> Result<Vec<CacheKey>> {
    let domain = domain_in(tx, alias.domain()).await?;
    let Some(AddressRecord::Alias(_, targets, _)) = address_record(tx, domain, alias).await? else {
        return Ok(Vec::new());
    };
    if only_recipient(tx, targets.clone()).await? != Some(owner) {
        return Ok(Vec::new());
    }
    let target = &targets[0];
    if let Linked::Account(id) = owner {
        let former = former_address(id, alias, target).key();
        if tx.get(&former).await? == Some(UNFINISHED) {
            return Err(Error::Changed(format!("{alias}, whose rename is unfinished,").into()));
        }
        tx.clear(former);
    }
    let mut touched = redirect(tx, &Redirection { domain, from: alias, to: target, owner }).await?;
    disown(tx, domain, alias).await?;
    address_of(domain, alias).clear(tx);
    touched.push(CacheKey::Address(domain, folded(alias.local_part())));
    touched.extend(retarget(tx, domain, alias, &targets, &[]).await?);
    Ok(touched)
}

/// The replacement of the address `from` of `domain` by `to`. Both lead to `owner`.
struct Redirection<'a> {
    domain: DomainId,
    from: &'a Address,
    to: &'a Address,
    owner: Linked,
}

/// Replaces the target in all aliases, under each name of its domain.
async fn redirect(tx: &mut Transaction, redirection: &Redirection<'_>) -> Result<Vec<CacheKey>> {
    let Redirection { domain, from, .. } = *redirection;
    let mut names = vec![from.domain().clone()];
    for (key, _) in tx.range(ALIAS_DOMAIN_NAMES.of(domain).range(), RangeOptions::default()).collect().await?
    {
        names.push(ALIAS_DOMAIN_NAMES.parse(&key)?.1);
    }
    let mut touched = Vec::new();
    for name in &names {
        let index = aliases_of_target(from.local_part(), name).range();
        for (_, key) in tx.range(index, RangeOptions::default()).collect().await? {
            touched.extend(redirect_alias(tx, key, name, redirection).await?);
        }
    }
    Ok(touched)
}

/// Replaces the targets with the domain name `name` in the alias that is stored under `key`.
async fn redirect_alias(
    tx: &mut Transaction,
    key: bytes::Bytes,
    name: &DomainName,
    redirection: &Redirection<'_>,
) -> Result<Vec<CacheKey>> {
    let record = tx.get(&key).await?.map(|value| AddressRecord::decode(&value)).transpose()?;
    let Some(alias) = record.and_then(AddressRecord::into_alias) else { return Ok(Vec::new()) };
    let mut replacement = Replacement::default();
    for target in alias.targets.iter().filter(|target| target.domain() == name) {
        if is_spelling(tx, target, redirection).await? {
            replacement.add(target, redirection.from, redirection.to);
        }
    }
    replace_in_alias(tx, key, &replacement, redirection.owner).await
}

/// Replaces targets in the alias that is stored under `key`. The old and the new ones belong to `owner`.
pub(super) async fn replace_in_alias(
    tx: &mut Transaction,
    key: bytes::Bytes,
    replacement: &Replacement,
    owner: Linked,
) -> Result<Vec<CacheKey>> {
    let record = tx.get(&key).await?.map(|value| AddressRecord::decode(&value)).transpose()?;
    let Some(AddressRecord::Alias(alias, old, send_as)) = record else { return Ok(Vec::new()) };
    let new = replacement.in_list(&old);
    if new == old {
        return Ok(Vec::new());
    }
    // The key that marks a former address depends on the domain of the alias's target.
    if let (Linked::Account(id), [old], [new]) = (owner, &old[..], &new[..])
        && let Some(mark) = tx.get(&former_address(id, &alias, old).key()).await?
    {
        former_address(id, &alias, old).clear(tx);
        tx.set(former_address(id, &alias, new).key(), mark);
    }
    let domain = ADDRESSES.parse(&key)?.0;
    follow_target(tx, domain, &alias, &old, &new).await?;
    let mut touched = retarget(tx, domain, &alias, &old, &new).await?;
    touched.push(CacheKey::Address(domain, folded(alias.local_part())));
    let send_as = send_as.map(|named| replacement.in_list(&named));
    tx.set(key, encode_bounded(&AddressRecord::Alias(alias, new, send_as))?);
    Ok(touched)
}

/// Returns whether `target` is a spelling of the old address. One with a detail is not if it has a record of its own.
async fn is_spelling(tx: &mut Transaction, target: &Address, redirection: &Redirection<'_>) -> Result<bool> {
    let old = folded(redirection.from.local_part());
    let local_part = folded(target.local_part());
    Ok(local_part == old
        || (local_part.split_once('+').is_some_and(|(base, _)| base == old)
            && address_record(tx, redirection.domain, target).await?.is_none()))
}

/// The new address for each spelling of an old one, by its lookup key.
#[derive(Default)]
pub(super) struct Replacement(HashMap<String, Address>);

impl Replacement {
    /// Adds a spelling of `from`. Its `+detail` stays, if it fits.
    pub(super) fn add(&mut self, spelling: &Address, from: &Address, to: &Address) {
        let detail = spelling.local_part().split_once('+');
        let detail = detail.filter(|_| folded(spelling.local_part()) != folded(from.local_part()));
        let new = detail.and_then(|(_, detail)| {
            Address::new(&format!("{}+{detail}", to.local_part()), to.domain().clone()).ok()
        });
        self.0.insert(spelling.lookup_key(), new.unwrap_or_else(|| to.clone()));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn of(&self, address: &Address) -> Address {
        self.0.get(&address.lookup_key()).unwrap_or(address).clone()
    }

    pub(super) fn in_list(&self, old: &[Address]) -> Vec<Address> {
        let mut seen = HashSet::new();
        old.iter().map(|address| self.of(address)).filter(|address| seen.insert(address.clone())).collect()
    }
}
