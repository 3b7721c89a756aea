//! The members of SCIM groups. Each has its own keys, so a change does not read the others.

use bytes::Bytes;
use sterna_storage_types::{Error, Result, boxed};

use super::layout::with_id;
use super::model::{ScimId, ScimKind};
use super::store::{ScimStore, check_writable, ids};
use crate::groups::group_members::{GROUP_MEMBERS, GROUP_MEMBERS_BATCH};

#[boxed]
impl ScimStore {
    /// Returns the members of a group. Fails with `TooLarge` if a mail group could not have so many.
    pub async fn members(&self, group: ScimId) -> Result<Vec<ScimId>> {
        let members =
            ids(&mut self.database.begin(), self.layout.members(group), Some(GROUP_MEMBERS + 1)).await?;
        match members.len() > GROUP_MEMBERS {
            true => Err(Error::TooLarge(
                format!("the group {group} has more than {GROUP_MEMBERS} members").into(),
            )),
            false => Ok(members),
        }
    }

    /// Returns the groups of a user.
    pub async fn groups_of(&self, user: ScimId) -> Result<Vec<ScimId>> {
        ids(&mut self.database.begin(), self.layout.memberships(user), None).await
    }

    /// Adds members. Skips users that do not exist, and does nothing if the group does not. Returns whether
    /// one of the users was no member before.
    pub async fn add_members(&self, group: ScimId, users: &[ScimId]) -> Result<bool> {
        let layout = self.layout;
        let mut has_new = false;
        for batch in users.chunks(GROUP_MEMBERS_BATCH) {
            let keys: Vec<Bytes> = batch.iter().map(|user| layout.order(ScimKind::User, *user)).collect();
            let members: Vec<Bytes> =
                batch.iter().map(|user| with_id(layout.members(group), *user)).collect();
            has_new = has_new || self.database.begin().get_many(&members, true).await?.contains(&None);
            let add = self.database.run_idempotent(async |tx| {
                check_writable(tx, layout).await?;
                if tx.get(&layout.order(ScimKind::Group, group)).await?.is_none() {
                    return Ok(());
                }
                let found = tx.get_many(&keys, false).await?;
                for (user, found) in batch.iter().zip(found) {
                    if found.is_some() {
                        tx.set(with_id(layout.members(group), *user), Bytes::new());
                        tx.set(with_id(layout.memberships(*user), group), Bytes::new());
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
        let layout = self.layout;
        for batch in users.chunks(GROUP_MEMBERS_BATCH) {
            let remove = self.database.run_idempotent(async |tx| {
                for user in batch {
                    tx.clear(with_id(layout.members(group), *user));
                    tx.clear(with_id(layout.memberships(*user), group));
                }
                Ok(())
            });
            remove.await?;
        }
        Ok(())
    }
}
