//! The members of a group. JSContact names them by their UIDs, and vCard by URIs.
//!
//! Most programs write `UID:x` and `MEMBER:urn:uuid:x`, and some write the prefix in both. The UID of the group
//! shows which way its program has taken.

use serde_json::{Map, Value};
use sterna_gateway_calendar::content::Property;

use crate::card::Card;
use crate::convert::{MEMBER_3, UUID_PREFIX, Version};

/// Marks a member with a UID that does not follow the way of its group. Its value says whether the prefix
/// belongs to the UID.
const PREFIX_IN_UID: &str = "X-PREFIX-IN-UID";

pub(super) fn is_member(property: &Property) -> bool {
    property.is("MEMBER") || property.is(MEMBER_3)
}

fn has_prefix_in_uid(group: &Card) -> bool {
    group.uid().is_some_and(|uid| uid.starts_with(UUID_PREFIX))
}

fn uid_of(member: &Property, is_usual: bool) -> String {
    let uri = member.text();
    let uri = uri.trim();
    let is_in_uid = member.parameter(PREFIX_IN_UID).map_or(is_usual, |value| value == "TRUE");
    uri.strip_prefix(UUID_PREFIX).filter(|_| !is_in_uid).unwrap_or(uri).to_owned()
}

/// Returns the property `members`.
pub(super) fn read(group: &Card) -> Map<String, Value> {
    let is_usual = has_prefix_in_uid(group);
    let members = group.tree.properties.iter().filter(|property| is_member(property));
    let uids = members.map(|member| uid_of(member, is_usual)).filter(|uid| !uid.is_empty());
    uids.map(|uid| (uid, true.into())).collect()
}

/// Removes and adds lines until the group has these members.
pub(super) fn write(group: &mut Card, version: Version, members: &Map<String, Value>) {
    let is_usual = has_prefix_in_uid(group);
    let known = read(group);
    group.tree.properties.retain(|line| !is_member(line) || members.contains_key(&uid_of(line, is_usual)));
    let name = if version == Version::V3 { MEMBER_3 } else { "MEMBER" };
    for uid in members.keys().filter(|uid| !known.contains_key(*uid)) {
        let uri = if uid.contains(':') { uid.clone() } else { format!("{UUID_PREFIX}{uid}") };
        let mut member = Property::from_text(name, &uri);
        let is_in_uid = uid.starts_with(UUID_PREFIX);
        if uri.starts_with(UUID_PREFIX) && is_in_uid != is_usual {
            member.set_parameter(PREFIX_IN_UID, if is_in_uid { "TRUE" } else { "FALSE" });
        }
        group.tree.push(member);
    }
}
