//! Lists the addresses from which an account may send, so that mail programs can offer them.

use std::collections::HashSet;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{Address, DomainId, Result, boxed};

use crate::groups::group_references::Spellings;
use crate::model::{Account, AddressGroup, Alias, SendAs};
use crate::records::{AddressRecord, GroupRecord};
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::{ADDRESSES, GROUPS, address_of, folded};

/// Levels of aliases that are followed: an alias of the account, an alias of that alias, and so on.
const ALIAS_LEVELS: usize = 4;
/// Number of aliases that are read at once. Each may have a thousand targets.
const ALIASES_BATCH: usize = 32;

/// Selects the targets of an alias that count.
type Followed = fn(&Alias) -> &[Address];

#[boxed]
impl Directory {
    /// Returns at most `limit` addresses that deliver to the account: its own, also in the alias domains of its
    /// domain, and then its aliases in any domain.
    pub async fn addresses_of(&self, account: &Account, limit: usize) -> Result<Vec<Address>> {
        self.addresses_through(account, limit, |alias| &alias.targets).await
    }

    /// Like [`Self::addresses_of`], without the aliases that the account may not send as.
    pub async fn sender_addresses_of(&self, account: &Account, limit: usize) -> Result<Vec<Address>> {
        self.addresses_through(account, limit, Alias::senders).await
    }

    async fn addresses_through(
        &self,
        account: &Account,
        limit: usize,
        next: Followed,
    ) -> Result<Vec<Address>> {
        let mut found = self.in_all_names(account.domain, &account.address).await?;
        let mut spellings = found.clone();
        let mut level = vec![(account.domain, account.address.clone())];
        let mut seen = HashSet::from([address_of(account.domain, &account.address).key()]);
        for _ in 0..ALIAS_LEVELS {
            let left = limit.saturating_sub(found.len());
            let mut candidates = self.alias_candidates(&spellings, account.domain, left).await?;
            candidates.retain(|key| seen.insert(key.clone()));
            candidates.truncate(left);
            level = self.aliases_among(&candidates, &level, next).await?;
            if level.is_empty() {
                break;
            }
            spellings = level.iter().map(|(_, alias)| alias.clone()).collect();
            found.extend(spellings.iter().cloned());
        }
        found.truncate(limit);
        Ok(found)
    }

    /// Returns the groups of a domain that allow sending from their address. Reads only the first
    /// thousand groups.
    pub async fn groups_with_senders(&self, domain: DomainId) -> Result<Vec<AddressGroup>> {
        let pairs =
            self.shared.database.begin().page(&GROUPS.of(domain).range(), DIRECTORY_PAGE).await?.pairs;
        let groups = pairs.iter().map(|(_, value)| GroupRecord::decode(value).map(AddressGroup::from));
        let mut groups = groups.collect::<Result<Vec<_>>>()?;
        groups.retain(|group| group.send_as != SendAs::None);
        Ok(groups)
    }

    /// Returns the address, and the same local part in each alias domain.
    async fn in_all_names(&self, domain: DomainId, address: &Address) -> Result<Vec<Address>> {
        let names = self.alias_domains_of(domain).await?.into_iter();
        let others = names.filter_map(|name| Address::new(address.local_part(), name).ok());
        Ok([address.clone()].into_iter().chain(others).collect())
    }

    /// Returns the aliases under these keys that have one of `wanted` as a target, each with its domain.
    async fn aliases_among(
        &self,
        candidates: &[Bytes],
        wanted: &[(DomainId, Address)],
        next: Followed,
    ) -> Result<Vec<(DomainId, Address)>> {
        let base = |address: &Address| folded(address.local_part().split('+').next().unwrap_or_default());
        let wanted: Vec<(String, Spellings<'_>)> = wanted
            .iter()
            .map(|(domain, address)| (base(address), Spellings::new(self, *domain, address)))
            .collect();
        let mut found = Vec::new();
        for batch in candidates.chunks(ALIASES_BATCH) {
            let values = self.shared.database.begin().get_many(batch, true).await?;
            for (key, value) in batch.iter().zip(values) {
                let record = value.map(|value| AddressRecord::decode(&value)).transpose()?;
                let Some(alias) = record.and_then(AddressRecord::into_alias) else { continue };
                let domain = ADDRESSES.parse(key)?.0;
                if self.lookup().domain_by_id(domain).await?.is_some_and(|domain| domain.deletion.is_some()) {
                    continue;
                }
                let targets = next(&alias);
                let bases: HashSet<String> = targets.iter().map(base).collect();
                for (base, spellings) in &wanted {
                    if bases.contains(base) && !spellings.among(targets).await?.is_empty() {
                        found.push((domain, alias.address.clone()));
                        break;
                    }
                }
            }
        }
        Ok(found)
    }
}
