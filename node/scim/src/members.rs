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
    /// Reads the members in the body of a POST or PUT. Without the attribute, a group `is_listed` loses its
    /// members, and any other keeps them (RFC 7644 §3.5.1 allows both). keycloak-scim lists the members in each PUT,
    /// and leaves the attribute out if there are none. authentik sets members by PATCH, and always leaves it out.
    pub fn read(body: &Value, is_listed: bool) -> ScimResult<Self> {
        let mut changes = Self::default();
        let members = field(body, MEMBERS);
        if is_listed || !members.is_null() {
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
