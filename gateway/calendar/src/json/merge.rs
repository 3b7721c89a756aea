//! Carries an edit over to the stored tree. The JSON before and after the edit is converted to lines, and only what
//! differs between those is changed: a line, or one of its parameters.

use std::collections::{BTreeMap, BTreeSet};

use super::convert::address;
use super::lines::standard_name;
use crate::content::{Component, Property};

/// Lines of other programs that repeat a standard line, and would contradict its new value.
const DEPENDENT: [(&str, &str); 5] = [
    ("DESCRIPTION", "X-ALT-DESC"),
    ("LOCATION", "X-APPLE-STRUCTURED-LOCATION"),
    ("LOCATION", "X-MICROSOFT-LOCATIONS"),
    ("TRANSP", "X-MICROSOFT-CDO-BUSYSTATUS"),
    ("STYLED-DESCRIPTION", "X-ALT-DESC"),
];

/// The name of a line or component, and what distinguishes it from others of this name.
type Identity = (String, String);

fn line_identity(line: &Property) -> Identity {
    match standard_name(line) {
        "ATTENDEE" => (line.name.clone(), address(&line.text())),
        "ATTACH" | "IMAGE" | "LINK" | "URL" => {
            let uri = line.text();
            let inline = uri.split_once(";base64,").filter(|_| uri.starts_with("data:"));
            ("LINK".into(), inline.map_or(&*uri, |(_, content)| content).trim().to_owned())
        }
        name @ ("CONFERENCE" | "CONCEPT" | "RELATED-TO") => (name.to_owned(), line.text().trim().to_owned()),
        _ => (line.name.clone(), line.parameter("JSPTR").unwrap_or_default().to_owned()),
    }
}

fn part_identity(part: &Component) -> Identity {
    let id =
        ["JSID", "CALENDAR-ADDRESS", "NAME", "COORDINATES", "GEO"].iter().find_map(|name| part.text(name));
    (part.name.clone(), address(&id.unwrap_or_default()))
}

/// Applies the differences between `before` and `after` to `stored`.
pub(super) fn carry(stored: &mut Component, before: &Component, after: &Component) {
    for (name, dependent) in DEPENDENT {
        if before.value(name) != after.value(name) {
            stored.remove(dependent);
        }
    }
    carry_list(
        &mut stored.properties,
        [&before.properties, &after.properties],
        line_identity,
        |line, old, new| {
            carry_line(line.get_or_insert_with(|| new.clone()), old, new);
        },
    );
    carry_list(
        &mut stored.components,
        [&before.components, &after.components],
        part_identity,
        |part, old, new| match (part, old) {
            (Some(part), Some(old)) => carry(part, old, new),
            (part, _) => *part = Some(completed(new.clone())),
        },
    );
}

/// Removes what `after` lacks, and calls `change` for what it has added or changed, with the stored item if there is
/// one. Of several stored items with one changed identity, the first remains.
fn carry_list<T: PartialEq>(
    stored: &mut Vec<T>,
    [before, after]: [&[T]; 2],
    identity: fn(&T) -> Identity,
    change: impl Fn(&mut Option<T>, Option<&T>, &T),
) {
    let before: BTreeMap<Identity, &T> = before.iter().map(|item| (identity(item), item)).collect();
    let by_identity: BTreeMap<Identity, &T> = after.iter().map(|item| (identity(item), item)).collect();
    let mut done = BTreeSet::new();
    let present = std::mem::take(stored).into_iter().map(|item| (identity(&item), Some(item)));
    for (id, mut item) in present.chain(after.iter().map(|item| (identity(item), None))) {
        let old = before.get(&id).copied();
        match by_identity.get(&id).copied() {
            new if new == old => {}
            Some(new) if done.insert(id) => change(&mut item, old, new),
            _ => item = None,
        }
        stored.extend(item);
    }
}

fn carry_line(line: &mut Property, before: Option<&Property>, after: &Property) {
    line.name.clone_from(&after.name);
    let has_new_value = before.map_or(!line.is("ATTENDEE"), |before| before.value != after.value);
    if has_new_value {
        line.value.clone_from(&after.value);
        // It has the old text in another form.
        line.remove_parameter("ALTREP");
    }
    let values =
        |line: &Property, name: &str| line.parameter_values(name).map(str::to_owned).collect::<Vec<_>>();
    for parameter in before.into_iter().chain([after]).flat_map(|line| &line.parameters) {
        let new = values(after, &parameter.name);
        if before.is_none_or(|before| values(before, &parameter.name) != new) {
            line.set_parameter_values(&parameter.name, new);
        }
    }
}

/// Adds the lines that a new component must have (RFC 5545 §3.6.6, RFC 9073 §7).
fn completed(mut part: Component) -> Component {
    let (_, id) = part_identity(&part);
    let required: &[(&str, &str)] = match part.name.as_str() {
        "VALARM" if part.has_value("ACTION", "EMAIL") => {
            &[("DESCRIPTION", "Reminder"), ("SUMMARY", "Reminder")]
        }
        "VALARM" => &[("DESCRIPTION", "Reminder")],
        "PARTICIPANT" => &[("UID", &id), ("PARTICIPANT-TYPE", "ACTIVE")],
        _ => &[("UID", &id)],
    };
    required.iter().for_each(|(name, text)| part.set(Property::from_text(name, text)));
    part
}
