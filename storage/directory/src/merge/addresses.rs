//! Applies what the former primary region has removed from aliases and groups.

use sterna_storage_kv::Database;
use sterna_storage_kv::merge::compare::Change;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, Result};

use crate::groups::group::contains;
use crate::groups::group_members::GroupMember;
use crate::model::{AddressGroup, Alias, SendersOrigin};
use crate::records::{AddressRecord, GroupMemberRecord, GroupRecord};
use crate::store::Directory;
use crate::tables::facts::{HIDDEN, NAMED_SENDERS, OWNERS, SEND_AS, SENDERS, TARGETS};
use crate::tables::{ACCOUNTS, GROUP_MEMBERSHIPS};

/// Returns the address of an account in one region's directory.
pub(super) async fn address_in(database: &Database, id: AccountId) -> Result<Option<Address>> {
    Ok(ACCOUNTS.at(id).get_snapshot(&mut database.begin()).await?.map(|record| record.address))
}

/// The two directories of a merge.
pub(super) struct Addresses<'a> {
    pub(super) directory: &'a Directory,
    pub(super) former: &'a Database,
}

impl Addresses<'_> {
    /// Returns the addresses of `here` that the former region has removed from its list. An account stays the
    /// same if either region has renamed it.
    async fn removed(
        &self,
        change: &Change,
        name: &str,
        here: &[Address],
        former: &[Address],
    ) -> Result<Vec<Address>> {
        let mut removed = Vec::new();
        for address in here {
            let account = self.directory.account_by_address(address).await?.map(|account| account.id);
            let renamed = match account {
                Some(account) => address_in(self.former, account).await?,
                None => None,
            };
            let there = renamed.as_ref().unwrap_or(address);
            let is_removed = change.removes(name, address)
                || change.removes(name, there)
                || account.is_some_and(|account| change.removes(name, account.0));
            if is_removed && !contains(former, there) {
                removed.push(address.clone());
            }
        }
        Ok(removed)
    }

    pub(super) async fn apply_alias(&self, change: &Change) -> Result<()> {
        let here = change.here.as_deref().map(AddressRecord::decode).transpose()?;
        let Some(mut alias) = here.and_then(AddressRecord::into_alias) else { return Ok(()) };
        let former = match change.former.as_deref().map(AddressRecord::decode).transpose()? {
            None => Alias::new(alias.address.clone(), Vec::new()),
            Some(record) => match record.into_alias() {
                Some(former) => former,
                // The address has become an account or a group, which is not merged. Its mail must not be refused.
                None => return Ok(()),
            },
        };
        let before = alias.clone();
        let removed = self.removed(change, TARGETS, &alias.targets, &former.targets).await?;
        let mut senders = alias.senders().to_vec();
        let ended = self.removed(change, SEND_AS, &senders, former.senders()).await?;
        let is_first_list = alias.send_as.is_none() && change.adds(SEND_AS, true);
        senders.retain(|one| !ended.contains(one) && (!is_first_list || contains(former.senders(), one)));
        if senders != alias.senders() {
            alias.send_as = Some(senders);
        }
        let mut targets = alias.targets.clone();
        targets.retain(|target| !removed.contains(target));
        alias.set_targets(if targets.is_empty() { former.targets } else { targets });
        if alias.targets.is_empty() {
            self.directory.delete_alias(&alias.address).await?;
        } else if alias != before {
            self.directory.update_alias(&alias.address, &|stored| stored.clone_from(&alias)).await?;
        }
        Ok(())
    }

    pub(super) async fn apply_group(&self, change: &Change) -> Result<()> {
        let Some(here) = &change.here else { return Ok(()) };
        let here = AddressGroup::from(GroupRecord::decode(here)?);
        if change.is_deletion() {
            return self.directory.delete_group(&here.address).await;
        }
        let former = AddressGroup::from(GroupRecord::decode(change.value())?);
        let owners = self.removed(change, OWNERS, &here.owners, &former.owners).await?;
        let senders = self.removed(change, NAMED_SENDERS, &here.named_senders, &former.named_senders).await?;
        let restrict = |group: &mut AddressGroup| {
            group.owners.retain(|owner| !owners.contains(owner));
            if group.owners.is_empty() {
                group.owners.clone_from(&former.owners);
            }
            group.hidden |= change.adds(HIDDEN, true);
            let before = (group.senders, group.named_senders.len());
            group.named_senders.retain(|sender| !senders.contains(sender));
            // `GroupSenders` begins with the widest choice, and `SendAs` ends with it.
            if change.removes(SENDERS, group.senders) && (former.senders as u8) > (group.senders as u8) {
                group.senders = former.senders;
            }
            // The next sync must not undo an administrator's restriction. Without one, the group follows its source.
            let is_narrowed = before != (group.senders, group.named_senders.len());
            if is_narrowed && former.senders_origin == SendersOrigin::Administrator {
                group.senders_origin = SendersOrigin::Administrator;
            }
            if change.removes(SEND_AS, group.send_as) && (former.send_as as u8) < (group.send_as as u8) {
                group.send_as = former.send_as;
            }
        };
        self.directory.update_group(&here.address, restrict).await.map(drop)
    }

    /// Returns whether the former region has the member under another address, because either region has renamed it.
    pub(super) async fn is_renamed_member(&self, change: &Change) -> Result<bool> {
        let Some(account) = GroupMemberRecord::decode(change.value())?.account else { return Ok(false) };
        let Some(address) = address_in(self.former, AccountId(account)).await? else { return Ok(false) };
        let (domain, group, _) = GROUP_MEMBERSHIPS.parse(&change.key)?;
        let member = GROUP_MEMBERSHIPS.key(domain, group, &address.lookup_key());
        Ok(member != change.key && self.former.begin().get_snapshot(&member).await?.is_some())
    }

    pub(super) async fn apply_member(&self, change: &Change) -> Result<()> {
        if change.here.is_none() || !change.is_deletion() || self.is_renamed_member(change).await? {
            return Ok(());
        }
        let (domain, id, _) = GROUP_MEMBERSHIPS.parse(&change.key)?;
        let Some(group) = self.directory.group_by_id(domain, id).await? else { return Ok(()) };
        let member = GroupMember::from(GroupMemberRecord::decode(change.value())?);
        self.directory.remove_group_members(&group.address, &[member.address]).await.map(drop)
    }
}
