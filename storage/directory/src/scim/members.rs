//! The members of SCIM groups. Each has its own keys, so a change does not read the others.

use bytes::Bytes;
use sterna_storage_kv::RangeOptions;
use sterna_storage_types::{Error, Result, boxed};

use super::store::{ScimStore, at_most, check_writable, ids, leave};
use crate::groups::group_members::{GROUP_MEMBERS, GROUP_MEMBERS_BATCH};
use crate::records::{ScimId, ScimKind};
use crate::tables::{SCIM_IDS, SCIM_MEMBERS, SCIM_MEMBERSHIPS};

#[boxed]
impl ScimStore {
    /// Returns the members of a group. Fails with `TooLarge` if a mail group could not have so many.
    pub async fn members(&self, group: ScimId) -> Result<Vec<ScimId>> {
        let members = ids(
            &mut self.database.begin(),
            SCIM_MEMBERS.of(self.domain).and(group).range(),
            at_most(GROUP_MEMBERS + 1),
        )
        .await?;
        match members.len() > GROUP_MEMBERS {
            true => Err(Error::TooLarge(
                format!("the group {group} has more than {GROUP_MEMBERS} members").into(),
            )),
            false => Ok(members),
        }
    }

    /// Returns the groups of a user.
    pub async fn groups_of(&self, user: ScimId) -> Result<Vec<ScimId>> {
        ids(
            &mut self.database.begin(),
            SCIM_MEMBERSHIPS.of(self.domain).and(user).range(),
            RangeOptions::default(),
        )
        .await
    }

    /// Adds members. Skips users that do not exist, and does nothing if the group does not. Returns whether
    /// one of the users was no member before.
    pub async fn add_members(&self, group: ScimId, users: &[ScimId]) -> Result<bool> {
        let domain = self.domain;
        let mut has_new = false;
        for batch in users.chunks(GROUP_MEMBERS_BATCH) {
            let keys: Vec<Bytes> =
                batch.iter().map(|user| SCIM_IDS.key(domain, ScimKind::User, *user)).collect();
            let members: Vec<Bytes> =
                batch.iter().map(|user| SCIM_MEMBERS.key(domain, group, *user)).collect();
            has_new = has_new || self.database.begin().get_many(&members, true).await?.contains(&None);
            let add = self.database.run_idempotent(async |tx| {
                check_writable(tx, domain).await?;
                if !SCIM_IDS.at(domain, ScimKind::Group, group).exists(tx).await? {
                    return Ok(());
                }
                let found = tx.get_many(&keys, false).await?;
                for (user, found) in batch.iter().zip(found) {
                    if found.is_some() {
                        SCIM_MEMBERS.at(domain, group, *user).set(tx, &());
                        SCIM_MEMBERSHIPS.at(domain, *user, group).set(tx, &());
                    }
                }
                Ok(())
            });
            add.await?;
        }
        Ok(has_new)
    }

    /// Removes members.
    pub async fn remove_members(&self, group: ScimId, users: &[ScimId]) -> Result<()> {
        let domain = self.domain;
        for batch in users.chunks(GROUP_MEMBERS_BATCH) {
            let remove = self.database.run_idempotent(async |tx| {
                batch.iter().for_each(|user| leave(tx, domain, group, *user));
                Ok(())
            });
            remove.await?;
        }
        Ok(())
    }
}
