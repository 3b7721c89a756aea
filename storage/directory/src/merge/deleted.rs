//! Applies the changes that a deletion hides from the comparison of records, so that an undelete gives back nothing
//! that the former primary region has taken away.

use bytes::Bytes;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, unless_permanent};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, Pager};
use sterna_storage_types::{Address, Result};

use super::accounts::restrict_with_heirs;
use super::addresses::address_in;
use super::closed;
use crate::model::{Account, AddressGroup};
use crate::records::{FormerGroup, FormerPlace, GroupRecord};
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::facts::of_account;
use crate::tables::{
    ACCOUNTS, FORMER_PLACES, GROUP_MEMBERSHIPS, GROUPS, PERSONAL_ALIAS_OWNERS, RESTORABLE_ACCOUNTS,
};

/// The two directories of a merge.
pub(super) struct Deleted<'a> {
    pub(super) directory: &'a Directory,
    pub(super) former: &'a Database,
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

    /// Leaves each closed account only those of its places in groups and personal aliases that it also has in the
    /// former region.
    pub(super) async fn restrict_places(&self) -> Result<()> {
        let mut pager = Pager::new(RESTORABLE_ACCOUNTS.all(), DIRECTORY_PAGE);
        while let Some(page) = pager.next(&self.directory.shared.database).await? {
            for record in RESTORABLE_ACCOUNTS.values(&page)? {
                unless_permanent(self.restrict_places_of(&record.into()).await)?;
            }
        }
        Ok(())
    }

    async fn restrict_places_of(&self, account: &Account) -> Result<()> {
        let there = address_in(self.former, account.id).await?;
        if there.is_none() && !closed::is_in(self.former, account).await? {
            return Ok(());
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
        let Some(value) = self.read(&GROUPS.key(domain.id, here.id)).await? else { return Ok(place) };
        let group = AddressGroup::from(GroupRecord::decode(&value)?);
        place.is_owner = group.is_owner(there);
        place.is_sender = group.is_named_sender(there);
        let mut is_member = false;
        for address in [there, here.member.as_ref().unwrap_or(there)] {
            is_member |=
                self.read(&GROUP_MEMBERSHIPS.key(domain.id, here.id, &address.lookup_key())).await?.is_some();
        }
        place.member = place.member.filter(|_| is_member);
        Ok(place)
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
