//! Changes of a group's members. They are collected without reading the present members.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::document::{field, items};
use crate::error::{ScimError, ScimResult};
use crate::schema::MEMBERS;

/// The sum of the changes in a request. No id is both added and removed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemberChanges {
    /// Whether all members are removed, except those in `added`.
    pub replaces: bool,
    /// Ids of users that are members afterwards.
    pub added: BTreeSet<String>,
    /// Ids of users that are no members afterwards.
    pub removed: BTreeSet<String>,
}

impl MemberChanges {
    /// Reads the members in the body of a POST or PUT. Without the attribute they stay as they are, because
    /// authentik leaves it out when it renames a group.
    pub fn read(body: &Value) -> ScimResult<Self> {
        let mut changes = Self::default();
        let members = field(body, MEMBERS);
        if !members.is_null() {
            changes.clear();
            changes.add(ids(members)?);
        }
        Ok(changes)
    }

    pub(crate) fn clear(&mut self) {
        *self = Self { replaces: true, ..Self::default() };
    }

    pub(crate) fn add(&mut self, ids: Vec<&str>) {
        for id in ids {
            self.removed.remove(id);
            self.added.insert(id.to_owned());
        }
    }

    pub(crate) fn remove(&mut self, ids: Vec<&str>) {
        for id in ids {
            self.added.remove(id);
            self.removed.insert(id.to_owned());
        }
    }
}

/// Returns the ids in a list of members.
pub(crate) fn ids(members: &Value) -> ScimResult<Vec<&str>> {
    let ids: Option<Vec<&str>> =
        items(members).iter().map(|member| field(member, "value").as_str()).collect();
    ids.ok_or_else(|| ScimError::invalid_value("each member needs the id of a user as its value"))
}
