//! Deletes an alias of an account or group so that the address can get another owner. Aliases that reach the old
//! owner through it, such as `info@` after a rename, keep reaching the old owner.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Address, Error, Result};

use super::alias_index::retarget;
use super::change_log::CacheKey;
use super::domain::domain_in;
use super::keys;
use super::linked::Linked;
use super::occupants::{address_record, only_recipient};
use super::personal_alias::{disown, follow_target};
use super::records::AddressRecord;
use super::rename::UNFINISHED;
use super::store::encode_bounded;

/// Deletes an alias if `owner` is its only recipient, and returns the affected cache keys. Fails with `Changed`
/// while groups may still name the owner by this address.
pub(super) async fn remove_alias(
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
        let former = keys::former_address(id, alias, target);
        if tx.get(&former).await? == Some(UNFINISHED) {
            return Err(Error::Changed(format!("{alias}, whose rename is unfinished,").into()));
        }
        tx.clear(former);
    }
    let mut touched = redirect(tx, alias, target).await?;
    disown(tx, domain, alias).await?;
    tx.clear(keys::address_of(domain, alias));
    touched.push(CacheKey::Address(domain, keys::folded(alias.local_part())));
    touched.extend(retarget(tx, domain, alias, &targets, &[]).await?);
    Ok(touched)
}

/// Replaces the target `from` by `to` in all aliases.
async fn redirect(tx: &mut Transaction, from: &Address, to: &Address) -> Result<Vec<CacheKey>> {
    let mut touched = Vec::new();
    let index = keys::aliases_by_target(from.local_part(), from.domain(), None);
    for (_, key) in tx.range(index, RangeOptions::default()).collect().await? {
        let record = tx.get(&key).await?.map(|value| AddressRecord::decode(&value)).transpose()?;
        let Some(AddressRecord::Alias(alias, old)) = record else { continue };
        let mut new = Vec::with_capacity(old.len());
        for target in &old {
            let target = redirected(target, from, to);
            if !new.contains(&target) {
                new.push(target);
            }
        }
        if new == old {
            continue;
        }
        let domain = keys::read_address_domain(&key)?;
        follow_target(tx, domain, &alias, &old, &new).await?;
        touched.extend(retarget(tx, domain, &alias, &old, &new).await?);
        touched.push(CacheKey::Address(domain, keys::folded(alias.local_part())));
        tx.set(key, encode_bounded(&AddressRecord::Alias(alias, new))?);
    }
    Ok(touched)
}

/// Returns `to`, with the `+detail` of `target`, if `target` is a spelling of `from`. Otherwise returns `target`.
fn redirected(target: &Address, from: &Address, to: &Address) -> Address {
    if target.lookup_key() == from.lookup_key() {
        return to.clone();
    }
    match target.local_part().split_once('+') {
        Some((base, detail))
            if target.domain() == from.domain() && keys::folded(base) == keys::folded(from.local_part()) =>
        {
            Address::new(&format!("{}+{detail}", to.local_part()), to.domain().clone())
                .unwrap_or_else(|_| to.clone())
        }
        _ => target.clone(),
    }
}
