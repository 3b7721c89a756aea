//! Indexes the aliases by their targets, so that the addresses of an account are found without a search of the
//! directory. It gives only candidates: each alias is checked when it is read.

use std::collections::HashSet;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::Conversion;
use sterna_storage_kv::{KeyRange, RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, Address, DomainId, Result};

use crate::records::{AddressRecord, CacheKey, NameRecord};
use crate::referrers;
use crate::store::Directory;
use crate::tables::{
    ADDRESSES, ALIASES_INDEXED, DOMAIN_NAMES, address_of, alias_by_target, aliases_of_target,
};

/// Number of targets that are notified of a changed alias in one step.
const NOTIFIED_TARGETS: usize = 32;

/// Replaces the targets `old` of an alias by `new` in the index. Returns the cache keys of the accounts that gain or
/// lose the alias, so that their sessions learn of the change.
pub(crate) async fn retarget(
    tx: &mut Transaction,
    domain: DomainId,
    alias: &Address,
    old: &[Address],
    new: &[Address],
) -> Result<Vec<CacheKey>> {
    old.iter().for_each(|target| alias_by_target(target, domain, alias).clear(tx));
    index(tx, domain, alias, new);
    referrers::reindex(tx, &address_of(domain, alias).key(), old, new);
    let old: HashSet<&Address> = old.iter().collect();
    let new: HashSet<&Address> = new.iter().collect();
    let changed: Vec<&Address> = old.symmetric_difference(&new).take(NOTIFIED_TARGETS).copied().collect();
    let mut touched = Vec::new();
    for target in changed {
        touched.extend(account_at(tx, target).await?.map(CacheKey::Account));
    }
    Ok(touched)
}

fn index(tx: &mut Transaction, domain: DomainId, alias: &Address, targets: &[Address]) {
    for target in targets {
        tx.set(alias_by_target(target, domain, alias).key(), address_of(domain, alias).key());
    }
}

fn index_record(tx: &mut Transaction, key: &[u8], value: &[u8]) -> Result<usize> {
    let AddressRecord::Alias(alias, targets, _) = AddressRecord::decode(value)? else { return Ok(0) };
    index(tx, ADDRESSES.parse(key)?.0, &alias, &targets);
    Ok(targets.len())
}

fn unindex_record(tx: &mut Transaction, key: &[u8], value: &[u8]) -> Result<usize> {
    let AddressRecord::Alias(alias, targets, _) = AddressRecord::decode(value)? else { return Ok(0) };
    let domain = ADDRESSES.parse(key)?.0;
    targets.iter().for_each(|target| alias_by_target(target, domain, &alias).clear(tx));
    Ok(targets.len())
}

async fn account_at(tx: &mut Transaction, address: &Address) -> Result<Option<AccountId>> {
    let Some(name) = DOMAIN_NAMES.at(address.domain()).get_snapshot(tx).await? else { return Ok(None) };
    let (NameRecord::Domain(domain) | NameRecord::AliasOf(domain)) = name;
    Ok(match address_of(DomainId(domain), address).get_snapshot(tx).await? {
        Some(AddressRecord::Account(account)) => Some(AccountId(account)),
        _ => None,
    })
}

impl Directory {
    /// Returns the conversion that indexes the aliases of data formats before 9.
    pub fn alias_index_conversion(&self) -> Conversion {
        let database = self.shared.database.clone();
        Conversion::new("alias_index", database, self.clone(), |directory, cursor| {
            Box::pin(directory.index_aliases(cursor))
        })
    }

    /// Indexes a batch of aliases. The end has a key of its own, which backups keep and Sterna 1.1 reads.
    async fn index_aliases(&self, cursor: Bytes) -> Result<Option<Bytes>> {
        let database = &self.shared.database;
        if database.begin().get_snapshot(&ALIASES_INDEXED.key()).await?.is_some() {
            return Ok(None);
        }
        let all = ADDRESSES.all();
        let unread = KeyRange::new(all.begin.max(cursor), all.end);
        let next = self
            .for_some_records(unread, |tx, key, value| {
                Conversion::skip_damaged(key, index_record(tx, key, value))
            })
            .await?;
        if next.is_none() {
            let finish = async |tx: &mut Transaction| {
                ALIASES_INDEXED.at().set(tx, &());
                Ok(())
            };
            database.run_idempotent(finish).await?;
        }
        Ok(next)
    }

    /// Removes the aliases of a deleted domain from the index.
    pub(crate) async fn unindex_aliases_of(&self, domain: DomainId) -> Result<()> {
        self.for_all_records(ADDRESSES.of(domain).range(), unindex_record).await
    }

    /// Returns the keys of at most about `limit` aliases that may have one of these targets. The aliases of `home`
    /// come first, so that other domains cannot displace them.
    pub(crate) async fn alias_candidates(
        &self,
        targets: &[Address],
        home: DomainId,
        limit: usize,
    ) -> Result<Vec<Bytes>> {
        let of = |domain: Option<DomainId>| {
            targets.iter().map(move |target| {
                let aliases = aliases_of_target(target.local_part(), target.domain());
                match domain {
                    Some(domain) => aliases.and(domain).range(),
                    None => aliases.range(),
                }
            })
        };
        let ranges: Vec<KeyRange> = of(Some(home)).chain(of(None)).collect();
        let mut tx = self.shared.database.begin();
        tx.read_ahead(|| ranges.iter().cloned().map(Read::range));
        let mut seen = HashSet::new();
        let mut found = Vec::new();
        for range in ranges {
            let mut reader = tx.range(range, RangeOptions::SNAPSHOT);
            while found.len() < limit
                && let Some((_, alias)) = reader.next().await?
            {
                if seen.insert(alias.clone()) {
                    found.push(alias);
                }
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;
    use crate::{Alias, NewAccount, NewDomain};

    #[tokio::test]
    async fn aliases_of_earlier_release_get_indexed() {
        let database = Database::new(MemoryEngine::new());
        let directory = Directory::open(database.clone()).await.expect("opens");
        let address = |text: &str| text.parse::<Address>().expect("valid");
        let ann = address("ann@a.example");
        let mut aliases = Vec::new();
        for alias in ["info@a.example", "sales@b.example"].map(address) {
            let domain =
                directory.create_domain(NewDomain::named(alias.domain().clone())).await.expect("created");
            directory.create_alias(&Alias::new(alias.clone(), vec![ann.clone()])).await.expect("created");
            aliases.push((alias_by_target(&ann, domain.id, &alias).key(), alias));
        }
        let account = directory
            .create_account(NewAccount::at(ann.clone()), |_, _| async { Ok(()) })
            .await
            .expect("created");
        let mut tx = database.begin();
        aliases.iter().for_each(|(key, _)| tx.clear(key.clone()));
        tx.commit().await.expect("commits");
        let listed = async || directory.addresses_of(&account, 10).await.expect("reads");
        assert_eq!(listed().await, std::slice::from_ref(&ann));
        while directory.alias_index_conversion().advance().await.expect("indexed") {}
        assert_eq!(listed().await, [ann.clone(), aliases[0].1.clone(), aliases[1].1.clone()]);
        directory.delete_domain(aliases[1].1.domain()).await.expect("deleted");
        assert_eq!(database.begin().get(&aliases[1].0).await.expect("reads"), None);
    }
}
