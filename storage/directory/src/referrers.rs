//! Indexes the records that name an address: aliases, open and closed accounts that forward, scripts, domains, groups
//! and their members. The index gives only candidates, which the reader checks. A backup is read unconverted, so all
//! its records are candidates.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::shards::Conversion;
use sterna_storage_kv::{Database, KeyRange, Pager, RangeOptions, Read, Transaction};
use sterna_storage_types::{Address, DomainId, DomainName, Result, boxed};

use crate::mail_rule::MailRule;
use crate::model::{Account, Domain};
use crate::records::{
    AccountRecord, AddressRecord, DomainRecord, GroupMemberRecord, GroupRecord, ScriptRecord,
};
use crate::script_commands::targets_in;
use crate::store::{DIRECTORY_PAGE, DIRECTORY_PAGE_ITEMS, Directory};
use crate::tables::{
    ACCOUNTS, ADDRESSES, DOMAINS, GROUP_MEMBERSHIPS, GROUPS, REFERRERS, RESTORABLE_ACCOUNTS,
    SCRIPTS_OF_ACCOUNTS, SCRIPTS_OF_DOMAINS, referrer, referrers_of,
};

/// Differs from the name in Sterna 1.1, which indexes fewer records.
pub(crate) const CONVERSION: &str = "all_referrers";
/// Ranges of the index, or records, that one transaction reads. A record can have 64 KiB.
const READ_BATCH: usize = 64;

/// Writes a record, or deletes it for `None`, and updates the index.
pub(crate) async fn write(tx: &mut Transaction, key: Bytes, value: Option<Bytes>) -> Result<()> {
    // A damaged record can still be replaced.
    let old = tx.get(&key).await?.and_then(|old| addresses_in(&key, &old).ok());
    let new = value.as_deref().map(|value| addresses_in(&key, value)).transpose()?;
    reindex(tx, &key, &old.unwrap_or_default(), &new.unwrap_or_default());
    match value {
        Some(value) => tx.set(key, value),
        None => tx.clear(key),
    }
    Ok(())
}

/// Deletes a short range of records with their entries in the index.
pub(crate) async fn clear_range(tx: &mut Transaction, range: KeyRange) -> Result<()> {
    for (key, value) in tx.range(range, RangeOptions::default()).collect().await? {
        delete_record(tx, &key, &value)?;
    }
    Ok(())
}

/// Records that the record under `key` now names the addresses `new` instead of `old`.
pub(crate) fn reindex(tx: &mut Transaction, key: &[u8], old: &[Address], new: &[Address]) {
    let entries = |addresses: &[Address]| -> BTreeSet<Bytes> {
        addresses.iter().map(|address| referrer(address, key).key()).collect()
    };
    let old = entries(old);
    let new = entries(new);
    old.difference(&new).for_each(|entry| tx.clear(entry.clone()));
    new.difference(&old).for_each(|entry| tx.set(entry.clone(), Bytes::new()));
}

/// Returns the addresses that a stored record names.
pub(crate) fn addresses_in(key: &[u8], value: &[u8]) -> Result<Vec<Address>> {
    Ok(if ACCOUNTS.has(key) || RESTORABLE_ACCOUNTS.has(key) {
        Account::from(AccountRecord::decode(value)?).targets()
    } else if SCRIPTS_OF_ACCOUNTS.has(key) || SCRIPTS_OF_DOMAINS.has(key) {
        targets_in(&ScriptRecord::decode(value)?.text)
    } else if DOMAINS.has(key) {
        let mut domain = Domain::from(DomainRecord::decode(value)?);
        let mut named: Vec<Address> = domain.targets_mut().map(|target| target.clone()).collect();
        named.extend(domain.rules.iter_mut().flat_map(MailRule::own_addresses));
        named
    } else if GROUPS.has(key) {
        let GroupRecord { owners, named_senders, .. } = GroupRecord::decode(value)?;
        [owners, named_senders].concat()
    } else if GROUP_MEMBERSHIPS.has(key) {
        vec![GroupMemberRecord::decode(value)?.address]
    } else if let AddressRecord::Alias(_, targets, _) = AddressRecord::decode(value)? {
        targets
    } else {
        Vec::new()
    })
}

fn index_record(tx: &mut Transaction, key: &[u8], value: &[u8]) -> Result<usize> {
    let addresses = Conversion::skip_damaged(key, addresses_in(key, value))?;
    reindex(tx, key, &[], &addresses);
    Ok(addresses.len())
}

fn delete_record(tx: &mut Transaction, key: &[u8], value: &[u8]) -> Result<usize> {
    let addresses = addresses_in(key, value).unwrap_or_default();
    reindex(tx, key, &addresses, &[]);
    tx.clear(Bytes::copy_from_slice(key));
    Ok(addresses.len() + 1)
}

/// The records of one range that may name an address.
pub(crate) enum Candidates {
    /// The keys that the index has.
    Indexed(BTreeSet<Bytes>),
    /// The whole range.
    All(Pager),
}

impl Candidates {
    /// Returns the values of the next records, in the order of their keys, or `None` at the end.
    pub(crate) async fn next(&mut self, database: &Database) -> Result<Option<Vec<Bytes>>> {
        let pairs = self.next_pairs(database).await?;
        Ok(pairs.map(|pairs| pairs.into_iter().map(|(_, value)| value).collect()))
    }

    /// Like [`Self::next`], with the keys.
    pub(crate) async fn next_pairs(&mut self, database: &Database) -> Result<Option<Vec<(Bytes, Bytes)>>> {
        match self {
            Self::Indexed(keys) if keys.is_empty() => Ok(None),
            Self::Indexed(keys) => {
                let batch: Vec<Bytes> = (0..READ_BATCH).filter_map(|_| keys.pop_first()).collect();
                let values = database.begin().get_many(&batch, true).await?;
                Ok(Some(
                    batch.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect(),
                ))
            }
            Self::All(pager) => pager.next(database).await,
        }
    }
}

impl Directory {
    /// Returns, for each range of records, those that may name one of these local parts under any name of its
    /// domain. Takes at most `limit` of each range from the index.
    pub(crate) async fn referrers(
        &self,
        addresses: &[(DomainId, &str)],
        records: &[KeyRange],
        limit: usize,
    ) -> Result<Vec<Candidates>> {
        let database = &self.shared.database;
        if !self.referrers_conversion().is_done().await? {
            let all = |range: &KeyRange| Candidates::All(Pager::new(range.clone(), DIRECTORY_PAGE));
            return Ok(records.iter().map(all).collect());
        }
        let mut found = vec![BTreeSet::new(); records.len()];
        let ranges = self.index_ranges(addresses).await?;
        for batch in ranges.chunks(READ_BATCH) {
            let mut tx = database.begin();
            tx.read_ahead(|| batch.iter().cloned().map(Read::range));
            for range in batch {
                let mut pager = Pager::new(range.clone(), DIRECTORY_PAGE);
                while !pager.rest.is_empty()
                    && let Some(page) = pager.next_in(&mut tx).await?
                {
                    for (_, _, key) in REFERRERS.keys(&page)? {
                        if let Some(at) = records.iter().position(|range| range.contains(&key))
                            && found[at].len() < limit
                        {
                            found[at].insert(key);
                        }
                    }
                    // A long range must not use up the time of one transaction.
                    if !pager.rest.is_empty() {
                        tx = database.begin();
                    }
                }
            }
        }
        Ok(found.into_iter().map(Candidates::Indexed).collect())
    }

    /// Returns the ranges of the index that have these local parts, under all names of their domains.
    async fn index_ranges(&self, addresses: &[(DomainId, &str)]) -> Result<Vec<KeyRange>> {
        let mut domains: HashMap<DomainId, Vec<DomainName>> = HashMap::new();
        let mut ranges = Vec::new();
        for &(id, local_part) in addresses {
            let Some(domain) = self.domain_by_id(id).await? else { continue };
            let aliases = match domains.entry(id) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(self.alias_domains_of(id).await?),
            };
            ranges.push(referrers_of(local_part, &domain.name, domain.subdomains));
            ranges.extend(aliases.iter().map(|name| referrers_of(local_part, name, domain.subdomains)));
        }
        Ok(ranges)
    }

    /// Deletes a range of records with their entries in the index, in batches.
    pub(crate) async fn delete_referrers(&self, range: KeyRange) -> Result<()> {
        self.for_all_records(range, delete_record).await
    }

    /// Returns the conversion that indexes the records of earlier releases.
    pub fn referrers_conversion(&self) -> Conversion {
        let database = self.shared.database.clone();
        Conversion::new(CONVERSION, database, self.clone(), |directory, cursor| {
            Box::pin(directory.index_referrers(cursor))
        })
    }

    /// Indexes the records that a node of Sterna 1.1 writes without all their entries. It may have done so after the
    /// conversion, and leaves no sign of that. A complete index is only read.
    #[boxed]
    pub async fn complete_referrers(&self) -> Result<()> {
        let database = &self.shared.database;
        for table in
            [DOMAINS.all(), RESTORABLE_ACCOUNTS.all(), SCRIPTS_OF_DOMAINS.all(), SCRIPTS_OF_ACCOUNTS.all()]
        {
            let mut pager = Pager::new(table, DIRECTORY_PAGE);
            while let Some(pairs) = pager.next(database).await? {
                let mut entries = Vec::new();
                let mut records = Vec::new();
                for (key, value) in pairs {
                    for address in addresses_in(&key, &value).unwrap_or_default() {
                        entries.push(referrer(&address, &key).key());
                        records.push(key.clone());
                    }
                }
                let mut incomplete = BTreeSet::new();
                for (entries, records) in
                    entries.chunks(DIRECTORY_PAGE_ITEMS).zip(records.chunks(DIRECTORY_PAGE_ITEMS))
                {
                    let found = database.begin().get_many(entries, true).await?;
                    incomplete.extend(
                        records.iter().zip(found).filter(|one| one.1.is_none()).map(|one| one.0.clone()),
                    );
                }
                for key in incomplete {
                    self.for_all_records(KeyRange::key(&key), index_record).await?;
                }
            }
        }
        Ok(())
    }

    /// Indexes a batch of records.
    async fn index_referrers(&self, cursor: Bytes) -> Result<Option<Bytes>> {
        // In the order of their keys.
        for table in [
            ACCOUNTS.all(),
            DOMAINS.all(),
            GROUP_MEMBERSHIPS.all(),
            RESTORABLE_ACCOUNTS.all(),
            ADDRESSES.all(),
            SCRIPTS_OF_DOMAINS.all(),
            SCRIPTS_OF_ACCOUNTS.all(),
            GROUPS.all(),
        ] {
            let rest = KeyRange::new(table.begin.max(cursor.clone()), table.end);
            if !rest.is_empty()
                && let Some(next) = self.for_some_records(rest, index_record).await?
            {
                return Ok(Some(next));
            }
        }
        Ok(None)
    }
}
