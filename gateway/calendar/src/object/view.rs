//! What others see of a private object, and the text that a search looks at.

use super::invalid::Invalid;
use super::read::{Object, new_calendar};
use crate::content::{Component, Property};

/// The properties that give the time, but no subject, place or attendee.
const VISIBLE: [&str; 15] = [
    "UID",
    "DTSTAMP",
    "SEQUENCE",
    "RECURRENCE-ID",
    "DTSTART",
    "DTEND",
    "DURATION",
    "DUE",
    "CREATED",
    "COMPLETED",
    "RRULE",
    "RDATE",
    "EXDATE",
    "STATUS",
    "TRANSP",
];

const SEARCHED: [&str; 8] =
    ["SUMMARY", "DESCRIPTION", "LOCATION", "COMMENT", "CATEGORIES", "CONTACT", "ORGANIZER", "ATTENDEE"];

/// The property of a `VCALENDAR` that Apple's programs use in place of `CLASS`.
pub(crate) const APPLE_ACCESS: &str = "X-CALENDARSERVER-ACCESS";

/// Returns whether a `CLASS` or [`APPLE_ACCESS`] is not public.
pub(crate) fn is_restriction(class: &Property) -> bool {
    let value = class.value.trim();
    !value.is_empty() && !value.eq_ignore_ascii_case("PUBLIC")
}

impl Object {
    /// Returns whether any part is not public. An unknown class counts as private (RFC 5545 §3.8.1.3).
    pub fn is_private(&self) -> bool {
        let classes = self.calendar().components.iter().flat_map(|component| component.all("CLASS"));
        classes.chain(self.calendar().all(APPLE_ACCESS)).any(is_restriction)
    }

    /// Returns the object with only its times and the title "Private". Filters and searches on behalf of others
    /// must run on this view. It fails only where [`Object::new`] has failed for the object itself.
    pub fn private_view(&self) -> Result<Self, Invalid> {
        let mut calendar = new_calendar();
        calendar.components.extend(self.calendar().children("VTIMEZONE").cloned());
        for component in self.components() {
            let mut view = Component::new(&component.name);
            for property in component.properties.iter().filter(|it| VISIBLE.iter().any(|name| it.is(name))) {
                let mut property = Property { group: None, ..property.clone() };
                property.parameters.retain(|it| it.is("TZID") || it.is("VALUE") || it.is("RANGE"));
                // The reader appends a line without a name to the value before it.
                if let Some(end) = property.value.find("\\n").filter(|_| !property.is("UID")) {
                    property.value.truncate(end);
                }
                view.push(property);
            }
            view.push(Property::new("CLASS", "PRIVATE"));
            calendar.components.push(view.with(Property::new("SUMMARY", "Private")));
        }
        Self::new(calendar)
    }

    /// Returns titles, descriptions, places, categories, names and addresses, each once, on lines of their own.
    pub fn searchable_text(&self) -> String {
        let mut texts = std::collections::BTreeSet::new();
        let properties = self.components().flat_map(|component| &component.properties);
        for property in properties.filter(|it| SEARCHED.iter().any(|name| it.is(name))) {
            let text = property.text();
            let scheme = text.get(..7).filter(|scheme| scheme.eq_ignore_ascii_case("mailto:"));
            texts.insert(text[scheme.map_or(0, str::len)..].to_owned());
            texts.extend(property.parameter("CN").map(str::to_owned));
        }
        Vec::from_iter(texts).join("\n")
    }
}
