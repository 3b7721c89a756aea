//! The calls of calcard, for one component without its times. It gets typed values, never text to parse. Its
//! results are corrected where they differ from the draft or from what other programs accept.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use calcard::common::IanaParse;
use calcard::icalendar::{ICalendar, ICalendarComponent, ICalendarComponentType};
use calcard::jscalendar::JSCalendar;
use calcard::jscalendar::import::ConversionOptions;
use serde::Deserialize;
use serde_json::{Value, json};

use super::error::Error;
use super::lines::{self, is_converted};
use super::patch::{Json, entries_mut, members, text};
use super::schema::{has_reserved_id, is_extension, is_id, is_own};
use super::{masking, notes, typed};
use crate::content::{Component, Property, unescape};
use crate::library::cost::{self, CONVERSION_OCTETS};
use crate::library::extension::Extension;
use crate::library::text::printable;

/// calcard chooses the ids of an event's parts. This member of a part's JSON has the index of its component.
const PART_INDEX: &str = "partIndex";

/// Members of an event's parts. If calcard cannot convert one of them, its value is wrong.
const MEMBERS: [&str; 9] = [
    "participationStatus",
    "expectReply",
    "name",
    "roles",
    "kind",
    "action",
    "offset",
    "when",
    "acknowledged",
];

/// A line has one `ROLE`: the first of these (JSCalendar §3.4.6).
const ROLES: [&str; 5] = ["chair", "required", "optional", "informational", "owner"];

/// Gives each alarm an id, which it keeps when others are removed.
pub(super) fn name_alarms(event: &mut Component) {
    let taken: BTreeSet<String> = event.children("VALARM").filter_map(|alarm| alarm.text("JSID")).collect();
    let free = (1..).map(|number: usize| format!("k{number}")).filter(|id| !taken.contains(id));
    let unnamed = event.children_mut("VALARM").filter(|alarm| !alarm.value("JSID").is_some_and(is_id));
    unnamed.zip(free).for_each(|(alarm, id)| alarm.set(Property::new("JSID", id)));
}

/// Returns the lines of a component as calcard is to see them.
fn lines_for_calcard(component: &Component) -> Component {
    let mut view = Component::new(&component.name);
    for line in lines::converted(component) {
        let value = match line.name.as_str() {
            "ATTENDEE" | "ORGANIZER" | "CALENDAR-ADDRESS" => address(&line.value),
            _ => line.value.clone(),
        };
        let parameters = lines::parameters(line).cloned().collect();
        let mut line = Property { parameters, ..Property::new(lines::standard_name(line), value) };
        for name in lines::FILE_NAMES {
            let file_name = line.parameter(name).map(str::to_owned);
            line.remove_parameter(name);
            if let Some(file_name) = file_name
                && line.is("ATTACH")
                && line.parameter("FILENAME").is_none()
            {
                line.set_parameter("FILENAME", file_name);
            }
        }
        masking::mask_line(&mut line);
        view.push(line);
    }
    view
}

/// Returns the event and its parts as calcard's values, without their `JSPROP` lines.
fn for_calcard(view: &Component) -> Option<ICalendar> {
    let component = |lines: &Component| {
        let entries =
            lines.properties.iter().filter(|line| !line.is("JSPROP")).filter_map(typed::entry).collect();
        let component_type = ICalendarComponentType::parse(lines.name.as_bytes())?;
        Some(ICalendarComponent { component_type, entries, component_ids: Vec::new() })
    };
    let mut components = vec![component(view)?];
    for (index, lines) in (0_u32..).zip(&view.components) {
        let mark = Property::new("JSPROP", index.to_string()).with_parameter("JSPTR", PART_INDEX);
        let mut part = component(lines)?;
        part.entries.extend(typed::entry(&mark));
        components.push(part);
        components[0].component_ids.push(index + 1);
    }
    Some(ICalendar { components })
}

fn apply_extensions(component: &Component, object: &mut Value) {
    component.all("JSPROP").filter_map(Extension::read).for_each(|extension| extension.apply(object));
}

/// Returns a calendar address in the spelling by which it is compared.
pub(super) fn address(value: &str) -> String {
    let lower = value.trim().to_ascii_lowercase();
    if lower.starts_with("mailto:") { lower } else { value.trim().to_owned() }
}

/// Returns what a `VEVENT` is about, or `None` if calcard fails.
pub(super) fn to_json(component: &Component) -> Option<Json> {
    let mut view = lines_for_calcard(component);
    view.components.extend(lines::parts(component).map(lines_for_calcard));
    name_alarms(&mut view);
    // Apple writes "no alarm" as an alarm.
    view.components.retain(|part| match part.name.as_str() {
        "VALARM" => part.property("TRIGGER").is_some() && !part.has_value("ACTION", "NONE"),
        "PARTICIPANT" => part.property("CALENDAR-ADDRESS").is_some(),
        _ => true,
    });
    let converted = catch_unwind(|| {
        let options = ConversionOptions::default().include_ical_components(false);
        serde_json::to_value(for_calcard(&view)?.into_jscalendar_with_opt::<String, String>(options)).ok()
    });
    let mut event = converted.ok()??;
    for name in ["participants", "locations", "alerts"] {
        for (_, entry) in event.get_mut(name).and_then(Value::as_object_mut).into_iter().flatten() {
            if let Some(index) = entry.as_object_mut()?.remove(PART_INDEX) {
                apply_extensions(view.components.get(usize::try_from(index.as_u64()?).ok()?)?, entry);
            }
        }
    }
    apply_extensions(&view, &mut event);
    drop(view);
    let Value::Object(mut event) = event else { return None };
    let keywords: Json =
        lines::keywords(component).map(|it| (printable(unescape(it)), Value::Bool(true))).collect();
    if !keywords.is_empty() {
        event.insert("keywords".into(), keywords.into());
    }
    event.retain(|name, _| !is_own(name) && name != "iCalendar");
    for name in ["participants", "locations", "alerts"] {
        entries_mut(&mut event, name).for_each(|entry| drop(entry.remove("iCalendar")));
    }
    masking::unmask_json(&mut event);
    notes::read(component, &mut event);
    correct_addresses(&mut event);
    entries_mut(&mut event, "participants").for_each(correct_addresses);
    Some(event)
}

fn correct_addresses(object: &mut Json) {
    if let Some(sender) = text(object, "sentBy").map(address) {
        object.insert("sentBy".into(), sender.trim_start_matches("mailto:").into());
    }
    for name in ["delegatedTo", "delegatedFrom"] {
        if let Some(other) = text(object, name).map(address) {
            object.insert(name.into(), json!({other: true}));
        }
    }
}

/// Reverses [`correct_addresses`].
fn restore_addresses(object: &mut Json) {
    if let Some(sender) = text(object, "sentBy").map(|sender| format!("mailto:{sender}")) {
        object.insert("sentBy".into(), sender.into());
    }
    for name in ["delegatedTo", "delegatedFrom"] {
        let first = members(object, name).next().map(|(other, _)| other.clone());
        if let Some(other) = first {
            object.insert(name.into(), other.into());
        }
    }
}

/// Brings properties into the form for which calcard writes valid lines.
fn prepare(event: &mut Json) {
    event.retain(|name, value| {
        let is_default = name == "descriptionContentType" && value == "text/plain";
        !is_default && (is_extension(name, true) || value.as_object().is_none_or(|map| !map.is_empty()))
    });
    for name in ["participants", "locations", "virtualLocations", "links", "alerts"] {
        // With calcard's own member, a client could write any line.
        entries_mut(event, name)
            .for_each(|entry| entry.retain(|name, value| name != "iCalendar" && !value.is_null()));
    }
    restore_addresses(event);
    if let Some(organizer) = text(event, "organizerCalendarAddress").map(address) {
        event.insert("organizerCalendarAddress".into(), organizer.into());
    }
    for participant in entries_mut(event, "participants") {
        restore_addresses(participant);
        let own = address(text(participant, "calendarAddress").unwrap_or_default());
        participant.insert("calendarAddress".into(), own.into());
        if let Some(roles) = participant.get_mut("roles").and_then(Value::as_object_mut) {
            let first = ROLES.into_iter().find(|role| roles.get(*role) == Some(&Value::Bool(true)));
            roles.retain(|role, _| Some(role.as_str()) == first);
        }
    }
    for alert in entries_mut(event, "alerts") {
        alert.entry("action").or_insert_with(|| "display".into());
    }
    // Most programs show only `LOCATION`, which is written for the main location.
    let main = text(event, "mainLocationId");
    let named = members(event, "locations").filter(|(_, location)| location["name"].is_string());
    if let Some(id) = named.map(|(id, _)| id).min_by_key(|id| Some(id.as_str()) != main).cloned() {
        event.insert("mainLocationId".into(), id.into());
    }
}

/// The lines for some properties of an event.
pub(super) struct Lines {
    pub(super) component: Component,
    /// The values that calcard could not convert: each with the property that has it.
    pub(super) wrong: BTreeMap<Property, String>,
}

/// Converts properties that [`to_json`] can return.
pub(super) fn to_lines(mut event: Json) -> Result<Lines, Error> {
    let first = event.keys().next().cloned().unwrap_or_default();
    let octets =
        cost::of_json(&mut event.iter()).filter(|it| *it <= CONVERSION_OCTETS).ok_or(Error::TooLarge)?;
    if let Some((name, _)) = event.iter().find(|(name, value)| has_reserved_id(name, value)) {
        return Err(Error::Property(name.clone(), "has an entry with a reserved id"));
    }
    let own_lines = notes::take_lines(&mut event);
    prepare(&mut event);
    masking::mask_json(&mut event);
    event.insert("@type".into(), "Event".into());
    let mut group = json!({"@type": "Group"});
    group["entries"] = Value::Array(vec![Value::Object(event)]);
    let written = catch_unwind(AssertUnwindSafe(|| {
        Some(
            JSCalendar::<String, String>(Deserialize::deserialize(group).ok()?).into_icalendar()?.to_string(),
        )
    }));
    let calendar = written.ok().flatten().and_then(|text| cost::read_written(&text, octets));
    let mut component =
        calendar.and_then(|mut it| it.components.pop()).ok_or_else(|| Error::invalid(&first))?;
    masking::unmask_lines(&mut component);
    let mut wrong = BTreeMap::new();
    let mut sift = |part: &mut Component, parent: Option<&str>| {
        for line in part.properties.extract_if(.., |line| !is_converted(line, parent.is_none())) {
            let Some(path) = line.parameter("JSPTR") else { continue };
            let name = parent.or(path.split('/').next()).unwrap_or_default().to_owned();
            if name == path || path.rsplit('/').next().is_some_and(|last| MEMBERS.contains(&last)) {
                wrong.insert(line, name);
            }
        }
    };
    sift(&mut component, None);
    for part in &mut component.components {
        let parent = if part.is("VALARM") { "alerts" } else { "locations" };
        sift(part, Some(parent));
    }
    component.properties.extend(own_lines);
    Ok(Lines { component, wrong })
}
