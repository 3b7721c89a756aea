//! Selects what JSON shows of a component. It copies nothing, so the cost of a conversion is counted on the same
//! lines that are then converted.

use std::collections::BTreeMap;

use super::schema::{MAX_JSON_ENTRIES, is_extension, is_id};
use crate::MAX_ATTENDEES;
use crate::content::{Component, Parameter, Property, split};
use crate::library::extension;

/// The lines that have one text, and occur once.
pub(super) const TEXTS: [&str; 5] = ["SUMMARY", "DESCRIPTION", "STYLED-DESCRIPTION", "LOCATION", "NAME"];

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

/// The lines in which Google Meet, Teams and Skype for Business name an online meeting. They count as `CONFERENCE`.
const CONFERENCES: [&str; 3] =
    ["X-GOOGLE-CONFERENCE", "X-MICROSOFT-SKYPETEAMSMEETINGURL", "X-MICROSOFT-ONLINEMEETINGEXTERNALLINK"];

/// The parameters in which Outlook, Apple and KDE name an attached file. They count as `FILENAME`.
pub(super) const FILE_NAMES: [&str; 3] = ["X-FILENAME", "X-APPLE-FILENAME", "X-LABEL"];

/// Returns the name of the standard line that a line counts as.
pub(super) fn standard_name(line: &Property) -> &str {
    if CONFERENCES.contains(&line.name.as_str()) { "CONFERENCE" } else { &line.name }
}

pub(super) fn is_converted(line: &Property, is_in_event: bool) -> bool {
    match standard_name(line) {
        "JSPROP" => extension::pointer(line).is_some_and(|path| is_extension(&path, is_in_event)),
        // Snoozing refers to the UID of an alarm.
        "UID" => !is_in_event,
        name => TEXTS.contains(&name) || LINES.contains(&name),
    }
}

/// Returns the alarms, locations and participants of an event.
pub(super) fn parts(event: &Component) -> impl Iterator<Item = &Component> {
    let names = ["VALARM", "VLOCATION", "PARTICIPANT"].into_iter();
    names.flat_map(move |name| event.children(name).take(MAX_JSON_ENTRIES))
}

/// Returns the lines of an event or of one of its parts, except for the keywords.
pub(super) fn converted(component: &Component) -> impl Iterator<Item = &Property> {
    let is_event = component.is("VEVENT");
    let is_alarm = component.is("VALARM");
    let mut counts = BTreeMap::new();
    component.properties.iter().filter(move |&line| {
        if !is_converted(line, is_event) || line.value.trim().is_empty() {
            return false;
        }
        let most = match line.name.as_str() {
            "CATEGORIES" => 0,
            "LOCATION-TYPE" if line.value.matches(',').count() > MAX_JSON_ENTRIES => 0,
            // Each line that refers to an alarm gets a copy of its id.
            "JSID" if is_alarm && !is_id(&line.value) => 0,
            "ATTENDEE" => MAX_ATTENDEES,
            name if name == "ORGANIZER" || TEXTS.contains(&name) => 1,
            _ => MAX_JSON_ENTRIES,
        };
        let count: &mut usize = counts.entry(standard_name(line)).or_default();
        *count += 1;
        *count <= most
    })
}

/// Returns the parameters of one of those lines.
pub(super) fn parameters(line: &Property) -> impl Iterator<Item = &Parameter> {
    let is_shown = |it: &&Parameter| {
        it.values.len() <= MAX_JSON_ENTRIES
            && !it.is("ALTREP")
            && (!it.name.starts_with("X-") || FILE_NAMES.contains(&it.name.as_str()))
            && (!it.is("JSID") || it.values.iter().all(|id| is_id(id)))
    };
    line.parameters.iter().filter(is_shown).take(MAX_JSON_ENTRIES)
}

/// Returns the keywords of an event, still escaped.
pub(super) fn keywords(event: &Component) -> impl Iterator<Item = &str> {
    let all = event.all("CATEGORIES").flat_map(|line| split(&line.value, ',')).map(str::trim);
    all.filter(|keyword| !keyword.is_empty()).take(MAX_ATTENDEES + 1)
}
