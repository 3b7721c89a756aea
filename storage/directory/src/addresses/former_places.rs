//! Remembers the places in groups and the personal aliases that an account loses at its deletion, and gives them
//! back when the account is restored.

use std::collections::BTreeSet;

use sterna_storage_kv::Pager;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, Error, Result, Timestamp, boxed};

use super::personal_alias::PersonalAlias;
use super::resolve::is_role;
use crate::groups::group::contains;
use crate::groups::group_references::{GroupPlaces, Spellings};
use crate::model::{Account, AddressGroup};
use crate::records::{FormerGroup, FormerPlace};
use crate::store::{DIRECTORY_PAGE, DIRECTORY_PAGE_ITEMS, Directory};
use crate::tables::{FORMER_PLACES, canonical_address};

impl FormerGroup {
    fn new(places: &GroupPlaces) -> Self {
        Self {
            address: places.group.clone(),
            id: places.id,
            is_owner: !places.owners.is_empty(),
            is_only_owner: places.is_only_owner,
            is_sender: !places.senders.is_empty(),
            member: places.members.last().cloned(),
        }
    }

    /// Makes the account an owner and a named sender again, if it was one.
    fn name_again(&self, group: &mut AddressGroup, account: &Address) {
        if self.is_only_owner && matches!(&group.owners[..], [owner] if is_role(owner.local_part())) {
            group.owners.clear();
        }
        for (was_named, list) in
            [(self.is_owner, &mut group.owners), (self.is_sender, &mut group.named_senders)]
        {
            if was_named && !contains(list, account) {
                list.push(account.clone());
            }
        }
    }
}

#[boxed]
impl Directory {
    /// Stores these places and the account's personal aliases.
    pub(crate) async fn remember_places(&self, account: AccountId, groups: &[GroupPlaces]) -> Result<()> {
        let database = &self.shared.database;
        database.clear_range_in_batches(FORMER_PLACES.of(account).range()).await?;
        let mut records = Vec::new();
        for places in groups {
            let place = FormerPlace::Group(FormerGroup::new(places));
            records.push((FORMER_PLACES.key(account, &canonical_address(&places.group)), place.encode()));
        }
        for PersonalAlias { address, expires } in self.personal_aliases(account).await? {
            records.push((
                FORMER_PLACES.key(account, &canonical_address(&address)),
                FormerPlace::Alias(address, expires).encode(),
            ));
        }
        for batch in records.chunks(DIRECTORY_PAGE_ITEMS) {
            let write = database.run_idempotent(async |tx| {
                batch.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
                Ok(())
            });
            write.await?;
        }
        Ok(())
    }

    /// Gives a restored account its personal aliases, and its places in the groups of `domains`, or of all
    /// domains for `None`. Skips what is no longer possible, for example because a group is full.
    pub async fn restore_places(
        &self,
        account: &Account,
        domains: Option<&BTreeSet<DomainId>>,
    ) -> Result<()> {
        let database = &self.shared.database;
        let mut pager = Pager::new(FORMER_PLACES.of(account.id).range(), DIRECTORY_PAGE);
        while let Some(records) = pager.next(database).await? {
            for (_, value) in records {
                let restored = match FormerPlace::decode(&value)? {
                    FormerPlace::Group(former) => self.rejoin(&account.address, &former, domains).await,
                    FormerPlace::Alias(_, Some(expires)) if expires <= Timestamp::now() => Ok(()),
                    FormerPlace::Alias(address, expires) => {
                        self.create_personal_alias(account.id, &PersonalAlias { address, expires }).await
                    }
                };
                match restored {
                    Ok(()) | Err(Error::NotFound(_)) => {}
                    Err(error) if error.is_temporary() => return Err(error),
                    Err(error) => {
                        // Meaning: the account is restored without it.
                        // Remedy: add it again.
                        tracing::warn!(account = %account.address, %error, "cannot restore an alias or a place in a group");
                    }
                }
            }
        }
        database.clear_range_in_batches(FORMER_PLACES.of(account.id).range()).await
    }

    /// Gives an account that a restore has created the places in groups that `old` has in `backup` and still had at
    /// its deletion. A suspended account gets none. Returns the groups in which it lacks a place.
    pub async fn restore_groups(
        &self,
        backup: &Self,
        old: &Account,
        account: &Account,
    ) -> Result<Vec<Address>> {
        let last = self.last_access(old).await?.filter(|_| account.enabled);
        let last = last.map(|last| last.groups).unwrap_or_default();
        let mut lost = Vec::new();
        let saved = backup.places_in_groups(&Spellings::new(backup, old.domain, &old.address)).await?;
        for places in saved {
            let mut former = FormerGroup::new(&places);
            let group = self.group(&former.address).await?.filter(|group| group.id == former.id);
            let Some(place) = group.and_then(|group| last.iter().find(|place| place.group == group.id))
            else {
                lost.push(places.group);
                continue;
            };
            let saved = [former.is_owner, former.is_sender, former.member.is_some()];
            former.is_owner &= place.is_owner;
            former.is_only_owner = former.is_owner && place.is_only_owner;
            former.is_sender &= place.is_sender;
            former.member.take_if(|_| !place.is_member);
            let is_complete = match self.rejoin(&account.address, &former, None).await {
                Err(error) if error.is_temporary() => return Err(error),
                joined => {
                    joined.is_ok() && saved == [former.is_owner, former.is_sender, former.member.is_some()]
                }
            };
            if !is_complete {
                lost.push(places.group);
            }
        }
        Ok(lost)
    }

    async fn rejoin(
        &self,
        account: &Address,
        former: &FormerGroup,
        domains: Option<&BTreeSet<DomainId>>,
    ) -> Result<()> {
        let group = self.existing_group(&former.address).await?;
        if group.id != former.id || domains.is_some_and(|domains| !domains.contains(&group.domain)) {
            return Ok(());
        }
        if former.is_owner || former.is_sender {
            self.update_group(&group.address, |group| former.name_again(group, account)).await?;
        }
        self.add_group_members(&group.address, former.member.as_slice()).await.map(drop)
    }
}
