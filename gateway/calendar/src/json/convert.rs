//! The calls of calcard, for one component without its times. It gets only lines that it converts, in limited
//! numbers, and its results are corrected where they differ from the draft or from what other programs accept.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::catch_unwind;

use calcard::icalendar::ICalendar;
use calcard::jscalendar::JSCalendar;
use calcard::jscalendar::import::ConversionOptions;
use serde_json::{Value, json};

use super::error::Error;
use super::masking;
use super::patch::{Json, entries_mut, members, text};
use super::schema::{MAX_JSON_ENTRIES, is_extension, is_id, is_own};
use crate::MAX_ATTENDEES;
use crate::content::{self, Component, Property};

/// The lines that have one text, and occur once.
const TEXTS: [&str; 5] = ["SUMMARY", "DESCRIPTION", "STYLED-DESCRIPTION", "LOCATION", "NAME"];

/// The other lines that are converted.
const LINES: [&str; 24] = [
    "ACKNOWLEDGED",
    "ACTION",
    "ATTACH",
    "ATTENDEE",
    "CALENDAR-ADDRESS",
    "CATEGORIES",
    "CLASS",
    "COLOR",
    "CONCEPT",
    "CONFERENCE",
    "COORDINATES",
    "CREATED",
    "GEO",
    "IMAGE",
    "JSID",
    "LINK",
    "LOCATION-TYPE",
    "ORGANIZER",
    "PRIORITY",
    "RELATED-TO",
    "STATUS",
    "TRANSP",
    "TRIGGER",
    "URL",
];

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

fn is_converted(line: &Property, is_in_event: bool) -> bool {
    match line.name.as_str() {
        "JSPROP" => {
            line.parameters.len() == 1
                && line.parameter("JSPTR").is_some_and(|it| is_extension(it, is_in_event))
        }
        // Snoozing refers to the UID of an alarm.
        "UID" => !is_in_event,
        name => TEXTS.contains(&name) || LINES.contains(&name),
    }
}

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
    let is_event = component.is("VEVENT");
    let mut counts = BTreeMap::new();
    for line in
        component.properties.iter().filter(|it| is_converted(it, is_event) && !it.value.trim().is_empty())
    {
        let count = counts.entry(&line.name).and_modify(|count| *count += 1).or_insert(1);
        let is_text = TEXTS.contains(&line.name.as_str());
        let most = if line.is("ATTENDEE") { MAX_ATTENDEES } else { MAX_JSON_ENTRIES };
        if *count > most || *count > 1 && (is_text || line.is("ORGANIZER")) || line.is("CATEGORIES") {
            continue;
        }
        let mut line = Property { group: None, ..line.clone() };
        line.parameters.retain(|it| {
            it.values.len() <= MAX_JSON_ENTRIES && !it.is("ALTREP") && !it.name.starts_with("X-")
        });
        line.parameters.retain(|it| !it.is("JSID") || it.values.iter().all(|id| is_id(id)));
        line.parameters.truncate(MAX_JSON_ENTRIES);
        match line.name.as_str() {
            _ if is_text => line.set_text(&line.text()),
            "ATTENDEE" | "ORGANIZER" | "CALENDAR-ADDRESS" => line.value = address(&line.value),
            "CONCEPT" | "LOCATION-TYPE" if line.value.matches(',').count() > MAX_JSON_ENTRIES => continue,
            _ => {}
        }
        masking::mask_line(&mut line);
        view.push(line);
    }
    let keywords = component.all("CATEGORIES").flat_map(|line| line.texts(',')).filter(|it| !it.is_empty());
    let keywords: Vec<String> = keywords.take(MAX_ATTENDEES + 1).collect();
    if !keywords.is_empty() {
        view.push(Property::from_texts("CATEGORIES", &keywords, ','));
    }
    view
}

/// Returns a calendar address in the spelling by which it is compared.
pub(super) fn address(value: &str) -> String {
    let lower = value.trim().to_ascii_lowercase();
    if lower.starts_with("mailto:") { lower } else { value.trim().to_owned() }
}

/// Returns what a `VEVENT` is about. If calcard fails, that is only its title.
pub(super) fn to_json(component: &Component) -> Json {
    let mut view = lines_for_calcard(component);
    for name in ["VALARM", "VLOCATION", "PARTICIPANT"] {
        view.components.extend(component.children(name).take(MAX_JSON_ENTRIES).map(lines_for_calcard));
    }
    name_alarms(&mut view);
    // Apple writes "no alarm" as an alarm.
    view.components.retain(|part| match part.name.as_str() {
        "VALARM" => part.property("TRIGGER").is_some() && !part.has_value("ACTION", "NONE"),
        "PARTICIPANT" => part.property("CALENDAR-ADDRESS").is_some(),
        _ => true,
    });
    let calendar = format!("BEGIN:VCALENDAR\r\n{view}END:VCALENDAR\r\n");
    let converted = catch_unwind(|| {
        let options = ConversionOptions::default().include_ical_components(false).return_first(true);
        serde_json::to_value(
            ICalendar::parse(&calendar).ok()?.into_jscalendar_with_opt::<String, String>(options),
        )
        .ok()
    });
    let Ok(Some(Value::Object(mut event))) = converted else {
        return Json::from_iter(component.text("SUMMARY").map(|title| ("title".to_owned(), title.into())));
    };
    event.retain(|name, _| !is_own(name) && name != "iCalendar");
    for name in ["participants", "locations", "alerts"] {
        entries_mut(&mut event, name).for_each(|entry| drop(entry.remove("iCalendar")));
    }
    masking::unmask_json(&mut event);
    correct_addresses(&mut event);
    entries_mut(&mut event, "participants").for_each(correct_addresses);
    event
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
        entries_mut(event, name).for_each(|entry| entry.retain(|_, value| !value.is_null()));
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
    prepare(&mut event);
    masking::mask_json(&mut event);
    event.insert("@type".into(), "Event".into());
    let group = json!({"@type": "Group", "entries": [event]}).to_string();
    let written = catch_unwind(|| {
        Some(JSCalendar::<String, String>::parse(&group).ok()?.into_icalendar()?.to_string())
    });
    let calendar = written.ok().flatten().and_then(|text| content::parse(text.as_bytes()).ok());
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
    Ok(Lines { component, wrong })
}
