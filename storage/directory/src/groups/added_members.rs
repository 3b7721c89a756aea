//! Pauses the outsiders that an account has added to groups. A paused member is suspended without having bounced, so
//! adding it again confirms it.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Pager, RangeOptions};
use sterna_storage_types::{AccountId, Address, Result, boxed};

use super::group_members::GROUP_MEMBERS_BATCH;
use crate::model::AddressGroup;
use crate::records::GroupMemberRecord;
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::{FILLED_GROUPS, GROUP_MEMBERSHIPS};

#[boxed]
impl Directory {
    /// Returns the members that the account has added and that are paused, or else those that are active.
    pub async fn added_members(
        &self,
        id: AccountId,
        is_paused: bool,
    ) -> Result<Vec<(AddressGroup, Vec<Address>)>> {
        let database = &self.shared.database;
        let filled =
            database.begin().range(FILLED_GROUPS.of(id).range(), RangeOptions::SNAPSHOT).collect().await?;
        let mut found = Vec::new();
        for (_, domain, group) in FILLED_GROUPS.keys(&filled)? {
            let Some(group) = self.group_by_id(domain, group).await? else { continue };
            let mut members = Vec::new();
            let mut pager = Pager::new(GROUP_MEMBERSHIPS.of(domain).and(group.id).range(), DIRECTORY_PAGE);
            while let Some(pairs) = pager.next(database).await? {
                for (_, value) in pairs {
                    let record = GroupMemberRecord::decode(&value)?;
                    let is_wanted = if is_paused { record.is_paused() } else { !record.is_suspended };
                    if is_wanted && record.added_by == Some(id) {
                        members.push(record.address);
                    }
                }
            }
            found.push((group, members));
        }
        Ok(found)
    }

    /// Pauses the members that the account has added, unless they are in their group's company.
    pub async fn pause_added_members(&self, id: AccountId) -> Result<()> {
        for (group, members) in self.added_members(id, false).await? {
            let mut outside = Vec::new();
            for member in members {
                match self.receiving_domain(member.domain()).await? {
                    Some(domain) if self.are_colleagues(group.domain, domain.id).await? => {}
                    _ => outside.push(member.lookup_key()),
                }
            }
            for batch in outside.chunks(GROUP_MEMBERS_BATCH) {
                let pause = self.shared.database.run_idempotent(async |tx| {
                    for member in batch {
                        let row = || GROUP_MEMBERSHIPS.at(group.domain, group.id, member.as_str());
                        if let Some(record) = row().get(tx).await? {
                            row().set(tx, &GroupMemberRecord { is_suspended: true, ..record });
                        }
                    }
                    Ok(())
                });
                pause.await?;
            }
        }
        Ok(())
    }
}
