//! Deletes an alias of an account or group so that the address can get another owner. Aliases that reach the old
//! owner through it, such as `info@` after a rename, keep reaching the old owner.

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
    let Some(AddressRecord::Alias(_, targets)) = address_record(tx, domain, alias).await? else {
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
    let Some(AddressRecord::Alias(alias, old)) = record else { return Ok(Vec::new()) };
    let mut new = Vec::with_capacity(old.len());
    for target in &old {
        let replaced =
            if target.domain() == name { redirected(tx, target, redirection).await? } else { None };
        let target = replaced.unwrap_or_else(|| target.clone());
        if !new.contains(&target) {
            new.push(target);
        }
    }
    if new == old {
        return Ok(Vec::new());
    }
    // The key that marks a former address depends on the domain of the alias's target.
    if let (Linked::Account(id), [old], [new]) = (redirection.owner, &old[..], &new[..])
        && let Some(mark) = tx.get(&former_address(id, &alias, old).key()).await?
    {
        former_address(id, &alias, old).clear(tx);
        tx.set(former_address(id, &alias, new).key(), mark);
    }
    let domain = ADDRESSES.parse(&key)?.0;
    follow_target(tx, domain, &alias, &old, &new).await?;
    let mut touched = retarget(tx, domain, &alias, &old, &new).await?;
    touched.push(CacheKey::Address(domain, folded(alias.local_part())));
    tx.set(key, encode_bounded(&AddressRecord::Alias(alias, new))?);
    Ok(touched)
}

/// Returns the new target, with the `+detail` of `target`, if `target` is a spelling of the old one. An address with
/// a detail is no such spelling if it has a record of its own.
async fn redirected(
    tx: &mut Transaction,
    target: &Address,
    redirection: &Redirection<'_>,
) -> Result<Option<Address>> {
    let Redirection { domain, from, to, .. } = *redirection;
    let old = folded(from.local_part());
    if folded(target.local_part()) == old {
        return Ok(Some(to.clone()));
    }
    let Some((base, detail)) = target.local_part().split_once('+') else { return Ok(None) };
    if folded(base) != old || address_record(tx, domain, target).await?.is_some() {
        return Ok(None);
    }
    let detailed = Address::new(&format!("{}+{detail}", to.local_part()), to.domain().clone());
    Ok(Some(detailed.unwrap_or_else(|_| to.clone())))
}
