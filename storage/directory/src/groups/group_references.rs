//! Finds an account's address among the owners, named senders and members of all groups, and replaces or
//! removes it there. Groups know their accounts by id, so this only updates what is stored. But a group that
//! an earlier release has stored has no ids, and depends on it.

use std::collections::{BTreeSet, HashSet};

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Address, DomainId, Error, Result};

use super::group_members::GroupMember;
use crate::model::AddressGroup;
use crate::records::{GroupMemberRecord, GroupRecord};
use crate::referrers::Candidates;
use crate::revision::Precondition;
use crate::store::Directory;
use crate::tables::{GROUP_MEMBERSHIPS, GROUPS, folded};

/// Members of a group that cost as much to read as the search for one address among them.
const MEMBERS_PER_SEARCH: usize = 20;

/// The spellings of one address: in any case, in any alias domain, and with any `+detail`.
pub(crate) struct Spellings<'d> {
    directory: &'d Directory,
    domain: DomainId,
    local_part: String,
}

impl<'d> Spellings<'d> {
    pub(crate) fn new(directory: &'d Directory, domain: DomainId, address: &Address) -> Self {
        Self { directory, domain, local_part: folded(address.local_part()) }
    }

    /// Returns the domain and the case-folded local part.
    pub(crate) fn parts(&self) -> (DomainId, &str) {
        (self.domain, &self.local_part)
    }

    /// Returns the spellings among `addresses`.
    pub(crate) async fn among(&self, addresses: &[Address]) -> Result<Vec<Address>> {
        let lookup = self.directory.lookup();
        let mut found = Vec::new();
        for address in addresses {
            let local_part = folded(address.local_part());
            let is_exact = local_part == self.local_part;
            let has_detail = local_part.split_once('+').is_some_and(|(base, _)| base == self.local_part);
            if (is_exact || has_detail)
                && lookup.receiving_domain_id(address.domain()).await? == Some(self.domain)
                && (is_exact || lookup.address_record(self.domain, local_part).await?.is_none())
            {
                found.push(address.clone());
            }
        }
        Ok(found)
    }
}

/// Returns the members of a group whose local part is one of `local_parts`, with or without a `+detail`.
async fn similar_members(
    tx: &mut Transaction,
    group: &AddressGroup,
    local_parts: &HashSet<&str>,
) -> Result<Vec<Address>> {
    let mut ranges = Vec::new();
    if group.members as usize > MEMBERS_PER_SEARCH * local_parts.len() {
        for local_part in local_parts {
            for next in ['@', '+'] {
                ranges.push(
                    GROUP_MEMBERSHIPS.of(group.domain).and(group.id).starting(&format!("{local_part}{next}")),
                );
            }
        }
    } else if group.members > 0 {
        ranges.push(GROUP_MEMBERSHIPS.of(group.domain).and(group.id).range());
    }
    let mut similar = BTreeSet::new();
    for range in ranges {
        for (_, value) in tx.range(range, RangeOptions::SNAPSHOT).collect().await? {
            let address = GroupMember::from(GroupMemberRecord::decode(&value)?).address;
            let whole = folded(address.local_part());
            let base = whole.split_once('+').map_or(whole.as_str(), |(base, _)| base);
            if local_parts.contains(whole.as_str()) || local_parts.contains(base) {
                similar.insert(address);
            }
        }
    }
    Ok(similar.into_iter().collect())
}

/// The places at which a group names an address, each with the spellings that it uses.
pub(crate) struct GroupPlaces {
    pub(crate) group: Address,
    pub(crate) id: u64,
    /// Whether the group has no other owner.
    pub(crate) is_only_owner: bool,
    pub(crate) domain: DomainId,
    pub(crate) owners: Vec<Address>,
    pub(crate) senders: Vec<Address>,
    pub(crate) members: Vec<Address>,
}

impl Directory {
    /// Returns the groups of all domains that name an address, as they are stored.
    pub(crate) async fn places_in_groups(&self, spellings: &Spellings<'_>) -> Result<Vec<GroupPlaces>> {
        Ok(self.places_of_each(std::slice::from_ref(spellings)).await?.pop().unwrap_or_default())
    }

    /// Like [`Self::places_in_groups`], for each of several addresses. Reads each group once.
    pub(crate) async fn places_of_each(&self, addresses: &[Spellings<'_>]) -> Result<Vec<Vec<GroupPlaces>>> {
        let mut local_parts = HashSet::new();
        let mut parts = Vec::new();
        let mut found = Vec::new();
        for spellings in addresses {
            parts.push(spellings.parts());
            local_parts.insert(spellings.local_part.as_str());
            found.push(Vec::new());
        }
        let mut groups = self.groups_naming(&parts).await?;
        while let Some(values) = groups.next(&self.shared.database).await? {
            for value in values {
                let group = AddressGroup::from(GroupRecord::decode(&value)?);
                let similar =
                    similar_members(&mut self.shared.database.begin(), &group, &local_parts).await?;
                for (spellings, places) in addresses.iter().zip(&mut found) {
                    let owners = spellings.among(&group.owners).await?;
                    let senders = spellings.among(&group.named_senders).await?;
                    let members = spellings.among(&similar).await?;
                    if !(owners.is_empty() && senders.is_empty() && members.is_empty()) {
                        places.push(GroupPlaces {
                            group: group.address.clone(),
                            id: group.id,
                            is_only_owner: owners.len() == group.owners.len(),
                            domain: group.domain,
                            owners,
                            senders,
                            members,
                        });
                    }
                }
            }
        }
        Ok(found)
    }

    /// Returns the groups that may have one of these local parts as an owner, a named sender or a member.
    async fn groups_naming(&self, addresses: &[(DomainId, &str)]) -> Result<Candidates> {
        let tables = [GROUPS.all(), GROUP_MEMBERSHIPS.all()];
        let mut groups = BTreeSet::new();
        for candidates in self.referrers(addresses, &tables, usize::MAX).await? {
            // Without the index, the first result has all groups.
            let Candidates::Indexed(keys) = candidates else { return Ok(candidates) };
            for key in keys {
                groups.insert(match GROUP_MEMBERSHIPS.parse(&key) {
                    Ok((domain, group, _)) => GROUPS.key(domain, group),
                    Err(_) => key,
                });
            }
        }
        Ok(Candidates::Indexed(groups))
    }

    /// Replaces an address of `domain` in the groups of all domains, or removes it if `new` is `None`.
    pub(crate) async fn replace_in_groups(
        &self,
        domain: DomainId,
        old: &Address,
        new: Option<&Address>,
    ) -> Result<()> {
        let found = self.places_in_groups(&Spellings::new(self, domain, old)).await?;
        self.replace_places(&found, new).await
    }

    /// Puts `new` in these places, or vacates them if it is `None`.
    pub(crate) async fn replace_places(&self, found: &[GroupPlaces], new: Option<&Address>) -> Result<()> {
        for places in found {
            let named = [&places.owners[..], &places.senders].concat();
            self.replace_named(&places.group, &named, new).await?;
            for member in &places.members {
                let Some(group) = self.group(&places.group).await? else { break };
                ignore_deleted(match new {
                    Some(new) => self.replace_group_member(&group, member, new).await,
                    None => self
                        .remove_group_members(&group.address, std::slice::from_ref(member))
                        .await
                        .map(drop),
                })?;
            }
        }
        Ok(())
    }

    /// Removes addresses that are about to become accounts from the owners and named senders of groups, where
    /// they may be left over from a deleted account. An address stays only in a group of its own domain that
    /// knows its accounts by id, since such a group has named the address ahead of the account.
    pub(crate) async fn withdraw_leftover_rights(&self, addresses: &[(DomainId, &Address)]) -> Result<()> {
        let new: HashSet<_> =
            addresses.iter().map(|(domain, address)| (*domain, folded(address.local_part()))).collect();
        let local_parts: HashSet<&String> = new.iter().map(|(_, local_part)| local_part).collect();
        let lookup = self.lookup();
        let parts: Vec<_> =
            addresses.iter().map(|(domain, address)| (*domain, address.local_part())).collect();
        let mut groups = self.groups_naming(&parts).await?;
        while let Some(values) = groups.next(&self.shared.database).await? {
            for value in values {
                let group = AddressGroup::from(GroupRecord::decode(&value)?);
                let mut left = Vec::new();
                for address in group.owners.iter().chain(&group.named_senders) {
                    let local_part = folded(address.local_part());
                    if local_parts.contains(&local_part)
                        && let Some(domain) = lookup.domain_id(address.domain()).await?
                        && new.contains(&(domain, local_part))
                        && (domain != group.domain || group.accounts.is_none())
                    {
                        left.push(address.clone());
                    }
                }
                self.replace_named(&group.address, &left, None).await?;
            }
        }
        Ok(())
    }

    /// Replaces owners and named senders of a group, or removes them if `new` is `None`.
    async fn replace_named(&self, group: &Address, old: &[Address], new: Option<&Address>) -> Result<()> {
        if old.is_empty() {
            return Ok(());
        }
        let replace = |group: &mut AddressGroup| old.iter().for_each(|old| group.replace_named(old, new));
        let directory = self.only_if(Precondition::default());
        ignore_deleted(directory.update_group(group, replace).await.map(drop))
    }
}

/// Treats the change of a group that has just been deleted as done.
fn ignore_deleted(result: Result<()>) -> Result<()> {
    match result {
        Err(Error::NotFound(_)) => Ok(()),
        result => result,
    }
}
