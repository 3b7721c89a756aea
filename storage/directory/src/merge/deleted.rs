//! Applies the changes that a deletion hides from the comparison of records, so that an undelete gives back nothing
//! that the former primary region has taken away.

use bytes::Bytes;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::compare::{Change, unless_permanent};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, KeyRange};
use sterna_storage_types::{Address, Result};

use super::accounts::restrict_with_heirs;
use super::addresses::address_in;
use super::closed;
use super::facts::of_account;
use crate::addresses::former_places::{FormerGroup, FormerPlace};
use crate::groups::group::{AddressGroup, GroupRecord};
use crate::keys;
use crate::model::Account;
use crate::records::AccountRecord;
use crate::store::{Directory, next_batch};

/// Reads the next closed accounts; none at the end.
async fn next_closed(database: &Database, rest: &mut KeyRange) -> Result<Vec<Account>> {
    let pairs = next_batch(&mut database.begin(), rest).await?;
    pairs.iter().map(|(_, value)| AccountRecord::decode(value).map(Account::from)).collect()
}

/// The two directories of a merge.
pub(super) struct Deleted<'a> {
    pub(super) directory: &'a Directory,
    pub(super) former: &'a Database,
}

impl Deleted<'_> {
    /// Applies what the former region has taken from accounts before it closed them. Must precede the merge of
    /// these deletions, which removes the accounts from the baseline.
    pub(super) async fn restrict_accounts(&self, baseline: &Baseline) -> Result<()> {
        let mut rest = keys::all_restorable_accounts();
        loop {
            let accounts = next_closed(self.former, &mut rest).await?;
            if accounts.is_empty() {
                return Ok(());
            }
            for former in accounts {
                let change = Change::since(baseline, keys::account(former.id), &of_account(&former)).await?;
                if !change.is_creation() {
                    unless_permanent(
                        restrict_with_heirs(self.directory, self.former, &former, &change).await,
                    )?;
                }
            }
        }
    }

    /// Leaves each closed account only those of its places in groups and personal aliases that it also has in the
    /// former region.
    pub(super) async fn restrict_places(&self) -> Result<()> {
        let mut rest = keys::all_restorable_accounts();
        loop {
            let accounts = next_closed(&self.directory.shared.database, &mut rest).await?;
            if accounts.is_empty() {
                return Ok(());
            }
            for account in accounts {
                unless_permanent(self.restrict_places_of(&account).await)?;
            }
        }
    }

    async fn restrict_places_of(&self, account: &Account) -> Result<()> {
        let there = address_in(self.former, account.id).await?;
        if there.is_none() && !closed::is_in(self.former, account).await? {
            return Ok(());
        }
        let mut rest = keys::former_places(account.id);
        loop {
            let records = next_batch(&mut self.directory.shared.database.begin(), &mut rest).await?;
            if records.is_empty() {
                return Ok(());
            }
            for (key, value) in records {
                let place = FormerPlace::decode(&value)?;
                let other = match (&there, &place) {
                    (None, _) => self.read(&key).await?.map(|it| FormerPlace::decode(&it)).transpose()?,
                    (Some(there), FormerPlace::Group(group)) => {
                        Some(FormerPlace::Group(self.place_in(group, there).await?))
                    }
                    (Some(_), FormerPlace::Alias(alias, expires)) => {
                        let record = self.read(&keys::personal_alias(account.domain, alias)).await?;
                        record.map(|_| FormerPlace::Alias(alias.clone(), *expires))
                    }
                };
                let common = other.map(|other| place.shared_with(&other).encode());
                self.replace(&key, &value, common).await?;
            }
        }
    }

    /// Returns what an address is to a group in the former region. A group that is unknown there is unrestricted.
    async fn place_in(&self, here: &FormerGroup, there: &Address) -> Result<FormerGroup> {
        let mut place = here.clone();
        let Some(domain) = self.directory.domain(here.address.domain()).await? else { return Ok(place) };
        let Some(value) = self.read(&keys::group(domain.id, here.id)).await? else { return Ok(place) };
        let group = AddressGroup::from(GroupRecord::decode(&value)?);
        place.is_owner = group.is_owner(there);
        place.is_sender = group.is_named_sender(there);
        let mut is_member = false;
        for address in [there, here.member.as_ref().unwrap_or(there)] {
            is_member |=
                self.read(&keys::group_member(domain.id, here.id, &address.lookup_key())).await?.is_some();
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
