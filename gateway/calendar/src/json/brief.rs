//! The short form of an event that is too costly to convert or to return: its title and times, and what decides
//! how a calendar shows it.

use serde_json::Value;

use super::convert::address;
use super::patch::Json;
use super::schema::{IS_SHORTENED, is_own};
use crate::content::{Component, unescape};
use crate::library::cost::kept_octets;
use crate::library::text::printable;

/// Longest text of the short form.
const TEXT_OCTETS: usize = 1_024;
/// Most memory of a rule or of overrides that [`shorten`] keeps.
const RECURRENCE_OCTETS: usize = 8 << 10;

const KEPT: [&str; 5] = ["title", "organizerCalendarAddress", "status", "freeBusyStatus", "privacy"];

fn start_of(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_OCTETS)]
}

/// Returns what a `VEVENT` is about, without calcard.
pub(super) fn to_json(component: &Component) -> Json {
    let text = |name: &str| component.value(name).map(|value| printable(unescape(start_of(value))));
    let values = [
        text("SUMMARY"),
        text("ORGANIZER").as_deref().map(address),
        ["confirmed", "cancelled", "tentative"]
            .into_iter()
            .find(|it| component.has_value("STATUS", it))
            .map(str::to_owned),
        component.has_value("TRANSP", "TRANSPARENT").then(|| "free".to_owned()),
        component.has_value("CLASS", "CONFIDENTIAL").then(|| "secret".to_owned()),
    ];
    KEPT.into_iter()
        .zip(values)
        .filter_map(|(name, value)| Some((name.to_owned(), Value::String(value?))))
        .chain([(IS_SHORTENED.to_owned(), Value::Bool(true))])
        .collect()
}

/// Reduces a converted event to the short form, and to the properties in `also_kept`.
pub fn shorten(event: &mut Json, also_kept: &[&str]) {
    event.retain(|name, value| {
        if let Value::String(text) = value {
            *text = start_of(text).to_owned();
        }
        (is_own(name) || KEPT.contains(&name.as_str()) || also_kept.contains(&name.as_str()))
            && value.as_object().is_none_or(|object| kept_octets(object) <= RECURRENCE_OCTETS)
    });
    event.insert(IS_SHORTENED.into(), true.into());
}
