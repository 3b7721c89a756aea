//! Finds domain names, aliases, groups and deleted accounts by their beginning.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Read};
use sterna_storage_types::{Address, DomainId, DomainName, Result, boxed};

use crate::model::Account;
use crate::records::{AccountRecord, AddressRecord, NameRecord};
use crate::store::Directory;
use crate::tables::{ADDRESSES, DOMAIN_NAMES, RESTORABLE_ACCOUNTS, folded};

/// Number of a domain's addresses with the searched beginning that are read. Accounts are among them.
const SEARCHED_ADDRESSES: usize = 100;

/// What an address is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressKind {
    /// An account.
    Account,
    /// An alias.
    Alias,
    /// A group.
    Group,
    /// A deleted account that can be restored.
    DeletedAccount,
}

/// The result of [`Directory::addresses_starting`].
#[derive(Debug, Default)]
pub struct FoundAddresses {
    /// The addresses, with their local parts in lower case.
    pub addresses: Vec<(AddressKind, Address)>,
    /// Whether further addresses may have this beginning.
    pub has_more: bool,
}

#[boxed]
impl Directory {
    /// Returns the first names of domains and domain aliases that begin with `start`, each with its domain.
    pub async fn names_starting(&self, start: &str, limit: usize) -> Result<Vec<(DomainName, DomainId)>> {
        let options = RangeOptions { limit: Some(limit), ..RangeOptions::SNAPSHOT };
        let names = self
            .shared
            .database
            .begin()
            .range(DOMAIN_NAMES.prefix().starting(start), options)
            .collect()
            .await?;
        let mut found = Vec::new();
        for (key, value) in names {
            let (NameRecord::Domain(domain) | NameRecord::AliasOf(domain)) = NameRecord::decode(&value)?;
            found.push((DOMAIN_NAMES.parse(&key)?, DomainId(domain)));
        }
        Ok(found)
    }

    /// Returns up to `limit` addresses of each kind in these domains whose local parts begin with `start`, or with
    /// `is_whole` equal it.
    pub async fn addresses_starting(
        &self,
        domains: &[(DomainName, DomainId)],
        start: &str,
        is_whole: bool,
        limit: usize,
    ) -> Result<FoundAddresses> {
        let start = folded(start);
        let mut tx = self.shared.database.begin();
        let ranges_in = |id: DomainId| match is_whole {
            true => [ADDRESSES.of(id).and(&start).range(), RESTORABLE_ACCOUNTS.of(id).and(&start).range()],
            false => [ADDRESSES.of(id).starting(&start), RESTORABLE_ACCOUNTS.of(id).starting(&start)],
        };
        let ranges: Vec<_> = domains.iter().map(|(_, id)| ranges_in(*id)).collect();
        tx.read_ahead(|| ranges.iter().flatten().map(|range| Read::first(range.clone(), SEARCHED_ADDRESSES)));
        let options = RangeOptions { limit: Some(SEARCHED_ADDRESSES), ..RangeOptions::SNAPSHOT };
        let mut found = FoundAddresses::default();
        for ((name, _), [assigned, deleted]) in domains.iter().zip(ranges) {
            let assigned = tx.range(assigned, options).collect().await?;
            found.has_more |= assigned.len() == SEARCHED_ADDRESSES;
            for (key, value) in assigned {
                let kind = match AddressRecord::decode(&value)? {
                    AddressRecord::Account(_) => AddressKind::Account,
                    AddressRecord::Alias(..) => AddressKind::Alias,
                    AddressRecord::Group(_) => AddressKind::Group,
                    AddressRecord::Relayed => continue,
                };
                if let Ok(address) = Address::new(&ADDRESSES.parse(&key)?.1, name.clone()) {
                    found.add(kind, address, limit);
                }
            }
            for (_, value) in tx.range(deleted, options).collect().await? {
                let account = Account::from(AccountRecord::decode(&value)?);
                found.add(AddressKind::DeletedAccount, account.address, limit);
            }
        }
        Ok(found)
    }
}

impl FoundAddresses {
    fn add(&mut self, kind: AddressKind, address: Address, limit: usize) {
        let found = (kind, address);
        if self.addresses.iter().filter(|(other, _)| *other == kind).count() >= limit {
            self.has_more = true;
        } else if !self.addresses.contains(&found) {
            self.addresses.push(found);
        }
    }
}
