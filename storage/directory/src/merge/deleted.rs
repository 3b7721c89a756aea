//! Applies the changes that a deletion hides from the comparison of records, so that an undelete or a restore gives
//! back nothing that the former primary region has taken away.

use std::collections::HashMap;

use bytes::Bytes;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, unless_permanent};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, Pager};
use sterna_storage_types::{Address, DomainId, Result};

use super::accounts::restrict_with_heirs;
use super::addresses::address_in;
use crate::lifecycle::closed;
use crate::lifecycle::last_access;
use crate::model::{Account, AddressGroup};
use crate::records::{Fate, FormerGroup, FormerPlace, GroupRecord, LastAccess, LastPlace};
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::facts::of_account;
use crate::tables::{
    ACCOUNTS, FORMER_PLACES, GROUP_MEMBERSHIPS, GROUPS, LAST_ACCESSES, PERSONAL_ALIAS_OWNERS,
    RESTORABLE_ACCOUNTS,
};

/// The two directories of a merge.
pub(super) struct Deleted<'a> {
    pub(super) directory: &'a Directory,
    pub(super) former: &'a Database,
}

/// What the former region has of an account, or of one that stems from the same original by restores.
enum Counterpart {
    Open(Address),
    /// The places that it had at its deletion.
    Deleted(Vec<LastPlace>),
    Unknown,
}

impl Deleted<'_> {
    /// Applies what the former region has taken from accounts before it closed them. Must precede the merge of
    /// these deletions, which removes the accounts from the baseline.
    pub(super) async fn restrict_accounts(&self, baseline: &Baseline) -> Result<()> {
        let mut pager = Pager::new(RESTORABLE_ACCOUNTS.all(), DIRECTORY_PAGE);
        while let Some(page) = pager.next(self.former).await? {
            for record in RESTORABLE_ACCOUNTS.values(&page)? {
                let former = Account::from(record);
                let change = Change::since(baseline, ACCOUNTS.key(former.id), &of_account(&former)).await?;
                if !change.is_creation() {
                    unless_permanent(
                        restrict_with_heirs(self.directory, self.former, &former, &change).await,
                    )?;
                }
            }
        }
        Ok(())
    }

    /// Leaves each deleted account only those of its places in groups and personal aliases that it also has in the
    /// former region.
    pub(super) async fn restrict_places(&self) -> Result<()> {
        let mut pager = Pager::new(RESTORABLE_ACCOUNTS.all(), DIRECTORY_PAGE);
        while let Some(page) = pager.next(&self.directory.shared.database).await? {
            for record in RESTORABLE_ACCOUNTS.values(&page)? {
                unless_permanent(self.restrict_places_of(&record.into()).await)?;
            }
        }
        // These come last, because a purge moves the places of a closed account here.
        let domains = self.domains_of_groups().await?;
        let mut pager = Pager::new(LAST_ACCESSES.all(), DIRECTORY_PAGE);
        while let Some(page) = pager.next(&self.directory.shared.database).await? {
            for (key, value) in page {
                unless_permanent(self.restrict_last_places(&key, &value, &domains).await)?;
            }
        }
        Ok(())
    }

    /// Returns the domain of each group in the former region.
    async fn domains_of_groups(&self) -> Result<HashMap<u64, DomainId>> {
        let mut domains = HashMap::new();
        let mut pager = Pager::new(GROUPS.all(), DIRECTORY_PAGE);
        while let Some(page) = pager.next(self.former).await? {
            for (key, _) in page {
                let (domain, group) = GROUPS.parse(&key)?;
                domains.insert(group, domain);
            }
        }
        Ok(domains)
    }

    /// Finds the account that has this key of a [`LastAccess`] in the former region.
    async fn counterpart(&self, key: &Bytes) -> Result<Counterpart> {
        let mut tx = self.former.begin();
        let last = last_access::read(&mut tx, key).await?;
        let (original, _) = LAST_ACCESSES.parse(key)?;
        let id = last.as_ref().map_or(original, |last| last.account);
        if let Some(account) = ACCOUNTS.at(id).get_snapshot(&mut tx).await?.map(Account::from)
            && last_access::key_of(&mut tx, &account).await? == *key
        {
            return Ok(Counterpart::Open(account.address));
        }
        Ok(match last {
            Some(last) if matches!(last.fate, Fate::Closed(_)) => {
                Counterpart::Deleted(last_access::last_places(&mut tx, id).await?)
            }
            Some(last) => Counterpart::Deleted(last.groups),
            None => Counterpart::Unknown,
        })
    }

    /// Restricts the places that the restore of a purged account gives back.
    async fn restrict_last_places(
        &self,
        key: &Bytes,
        value: &Bytes,
        domains: &HashMap<u64, DomainId>,
    ) -> Result<()> {
        let last = LastAccess::decode(value)?;
        if last.groups.is_empty() {
            return Ok(());
        }
        let counterpart = self.counterpart(key).await?;
        let mut groups = Vec::new();
        for &place in &last.groups {
            let other = match (&counterpart, domains.get(&place.group)) {
                (Counterpart::Unknown, _) | (_, None) => Some(place),
                (Counterpart::Open(there), Some(&domain)) => {
                    self.rights_in(domain, place.group, there, there).await?
                }
                (Counterpart::Deleted(places), Some(_)) => {
                    places.iter().find(|other| other.group == place.group).copied()
                }
            };
            groups.extend(other.map(|other| place.shared_with(other)));
        }
        if groups == last.groups {
            return Ok(());
        }
        self.replace(key, value, Some(LastAccess { groups, ..last }.encode())).await
    }

    async fn restrict_places_of(&self, account: &Account) -> Result<()> {
        let mut there = address_in(self.former, account.id).await?;
        if there.is_none() && !closed::is_in(self.former, account).await? {
            // A restore may have created the account here.
            let key = last_access::key_of(&mut self.directory.shared.database.begin(), account).await?;
            let Counterpart::Open(address) = self.counterpart(&key).await? else { return Ok(()) };
            there = Some(address);
        }
        let mut pager = Pager::new(FORMER_PLACES.of(account.id).range(), DIRECTORY_PAGE);
        while let Some(records) = pager.next(&self.directory.shared.database).await? {
            for (key, value) in records {
                let place = FormerPlace::decode(&value)?;
                let other = match (&there, &place) {
                    (None, _) => self.read(&key).await?.map(|it| FormerPlace::decode(&it)).transpose()?,
                    (Some(there), FormerPlace::Group(group)) => {
                        Some(FormerPlace::Group(self.place_in(group, there).await?))
                    }
                    (Some(_), FormerPlace::Alias(alias, expires)) => {
                        let record = self.read(&PERSONAL_ALIAS_OWNERS.key(account.domain, alias)).await?;
                        record.map(|_| FormerPlace::Alias(alias.clone(), *expires))
                    }
                };
                let common = other.map(|other| place.shared_with(&other).encode());
                self.replace(&key, &value, common).await?;
            }
        }
        Ok(())
    }

    /// Returns what an address is to a group in the former region. A group that is unknown there is unrestricted.
    async fn place_in(&self, here: &FormerGroup, there: &Address) -> Result<FormerGroup> {
        let mut place = here.clone();
        let Some(domain) = self.directory.domain(here.address.domain()).await? else { return Ok(place) };
        let member = here.member.as_ref().unwrap_or(there);
        let Some(rights) = self.rights_in(domain.id, here.id, there, member).await? else { return Ok(place) };
        place.is_owner = rights.is_owner;
        place.is_sender = rights.is_sender;
        place.member = place.member.filter(|_| rights.is_member);
        Ok(place)
    }

    /// Returns what an address is to a group in the former region, if that has the group. `member` is another
    /// spelling under which it may be a member.
    async fn rights_in(
        &self,
        domain: DomainId,
        id: u64,
        there: &Address,
        member: &Address,
    ) -> Result<Option<LastPlace>> {
        let Some(value) = self.read(&GROUPS.key(domain, id)).await? else { return Ok(None) };
        let group = AddressGroup::from(GroupRecord::decode(&value)?);
        let mut is_member = false;
        for address in [there, member] {
            is_member |=
                self.read(&GROUP_MEMBERSHIPS.key(domain, id, &address.lookup_key())).await?.is_some();
        }
        let is_owner = group.is_owner(there);
        let is_only_owner = is_owner && group.owners.len() == 1;
        Ok(Some(LastPlace {
            group: id,
            is_owner,
            is_only_owner,
            is_sender: group.is_named_sender(there),
            is_member,
        }))
    }

    async fn read(&self, key: &Bytes) -> Result<Option<Bytes>> {
        self.former.begin().get_snapshot(key).await
    }

    /// Replaces or deletes a value here, unless an undelete has taken it meanwhile.
    async fn replace(&self, key: &Bytes, old: &Bytes, new: Option<Bytes>) -> Result<()> {
        if new.as_ref() == Some(old) {
            return Ok(());
        }
        let write = self.directory.shared.database.run_idempotent(async |tx| {
            if tx.get(key).await?.as_ref() == Some(old) {
                match &new {
                    Some(new) => tx.set(key.clone(), new.clone()),
                    None => tx.clear(key.clone()),
                }
            }
            Ok(())
        });
        write.await
    }
}
