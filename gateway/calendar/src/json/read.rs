//! Derives the JSON of an object, and of its occurrences.

use std::sync::OnceLock;

use serde_json::{Value, json};

use super::clocks::{Clocks, local_text, utc_text, zone_name};
use super::patch::{self, Json};
use super::schema::{OF_SERIES, group_of, is_own};
use super::times::{self, start_of, time_of};
use super::{convert, rule};
use crate::content::{self, Component};
use crate::time::{Duration, Time};
use crate::{Object, Occurrence};

/// Unknown properties of a series times its exceptions. Each override may need an entry to remove each of
/// them.
///
/// Past the limit: JMAP shows the exceptions as inheriting these properties.
/// Test: `unknown_properties_do_not_multiply_with_exceptions`.
const MAX_JSON_REMOVALS: usize = 1_000;

/// Returns how much memory to reserve for the tree of `octets` and for its JSON.
pub fn memory_octets(octets: &[u8]) -> usize {
    // The JSON in a `JSPROP` line has its commas escaped.
    let nested = octets.iter().filter(|octet| b"\\[{".contains(octet)).count();
    3 * content::memory_octets(octets) + 256 * nested
}

/// An object of the kind [`Event`](crate::Kind::Event), as JSON shows it.
///
/// An object can have only exceptions, if its owner is invited to single occurrences. One of them is shown with its
/// `recurrenceId`. Several are shown as the overrides of an event without a rule, so that the object has one id.
pub struct View<'o> {
    pub(super) object: &'o Object,
    pub(super) clocks: Clocks,
    is_private: bool,
    /// What the series is about. All its occurrences share one conversion.
    series: OnceLock<Json>,
}

impl<'o> View<'o> {
    /// Prepares the conversions of one object.
    pub fn of(object: &'o Object) -> Self {
        Self { object, clocks: Clocks::of(object), is_private: object.is_private(), series: OnceLock::new() }
    }

    /// Returns the component that the top level of the JSON stands for.
    pub(super) fn base(&self) -> Option<&'o Component> {
        self.object.series().or_else(|| self.object.components().next().filter(|_| self.is_single()))
    }

    /// Returns whether the object is one occurrence without its series.
    pub(super) fn is_single(&self) -> bool {
        self.object.series().is_none() && self.object.components().nth(1).is_none()
    }

    /// Returns the stored time in the form of which the keys of overrides are.
    pub(super) fn anchor(&self) -> Option<Time> {
        let first = self.object.components().next()?;
        time_of(first, "RECURRENCE-ID").or_else(|| start_of(first))
    }

    /// Returns the event without `recurrenceOverrides`.
    pub fn without_overrides(&self) -> Json {
        let Some(first) = self.object.components().next() else { return Json::new() };
        let mut event = self.component(first, first);
        match (self.anchor(), first.value("RRULE").filter(|rule| !rule.is_empty())) {
            _ if self.is_single() => self.add_id(first, &mut event),
            (Some(anchor), _) if self.object.series().is_none() => {
                let shown = self.clocks.show(&anchor);
                event.insert("start".into(), local_text(shown.local).into());
                event.remove("timeZone");
                event.extend(zone_name(&shown).map(|zone| ("timeZone".to_owned(), zone.into())));
            }
            (Some(start), Some(rule)) => {
                event.insert("recurrenceRule".into(), rule::read(rule, &start, &self.clocks));
            }
            _ => {}
        }
        event
    }

    /// Returns the whole event.
    pub fn event(&self) -> Json {
        let mut event = self.without_overrides();
        let Some(anchor) = self.anchor().filter(|_| !self.is_single()) else { return event };
        let mut overrides =
            self.object.series().map(|series| self.dates(series, &anchor)).unwrap_or_default();
        let mut inherited = overridable(event.clone());
        let is_known = |name: &str| is_own(name) || group_of(name).is_some();
        let unknown = inherited.keys().filter(|name| !is_known(name)).count();
        if unknown * self.object.components().count() > MAX_JSON_REMOVALS {
            inherited.retain(|name, _| is_known(name));
        }
        for component in self.object.components() {
            let Some(id) = time_of(component, "RECURRENCE-ID") else { continue };
            let key = self.clocks.key(&id, &anchor);
            inherited.insert("start".into(), key.clone().into());
            overrides.insert(
                key,
                patch::between(&inherited, &overridable(self.component(component, component))).into(),
            );
        }
        if !overrides.is_empty() {
            event.insert("recurrenceOverrides".into(), overrides.into());
        }
        event
    }

    /// Returns one occurrence, as an event of its own.
    pub fn occurrence(&self, occurrence: &Occurrence<'_>) -> Json {
        let instance = self.object.instance(occurrence);
        let mut event = self.component(occurrence.component, &instance);
        self.add_id(&instance, &mut event);
        event
    }

    fn add_id(&self, component: &Component, event: &mut Json) {
        let Some(id) = time_of(component, "RECURRENCE-ID").map(|id| self.clocks.show(&id)) else { return };
        event.insert("recurrenceId".into(), local_text(id.local).into());
        event.extend(zone_name(&id).map(|zone| ("recurrenceIdTimeZone".to_owned(), zone.into())));
    }

    /// Returns the overrides for `RDATE` and `EXDATE`.
    fn dates(&self, series: &Component, start: &Time) -> Json {
        let mut overrides = Json::new();
        for line in series.all("RDATE") {
            let read = Time::reader(line);
            for value in line.value.split(',') {
                let (id, end) = value.split_once('/').unwrap_or((value, ""));
                let Some(id) = read(id) else { continue };
                let length = read(end).map(|end| times::length(&id, &end, &self.clocks.zones));
                let length = length.or_else(|| Duration::parse(end));
                let patch =
                    length.map_or_else(|| json!({}), |length| json!({"duration": length.to_string()}));
                overrides.insert(self.clocks.key(&id, start), patch);
            }
        }
        let excluded = series.all("EXDATE").flat_map(Time::list);
        overrides.extend(excluded.map(|id| (self.clocks.key(&id, start), json!({"excluded": true}))));
        overrides
    }

    /// Converts `component`, which is `stored` or a copy of it with other times.
    fn component(&self, stored: &Component, component: &Component) -> Json {
        let mut event = match self.object.series() {
            Some(series) if self.object.is_recurring() && std::ptr::eq(series, stored) => {
                self.series.get_or_init(|| convert::to_json(series)).clone()
            }
            _ => convert::to_json(stored),
        };
        times::read(component, &self.clocks, &mut event);
        let stamps =
            ["DTSTAMP", "LAST-MODIFIED", "CREATED"].map(|name| time_of(component, name).map(|it| it.local));
        let own: [(&str, Value); 5] = [
            ("@type", "Event".into()),
            ("version", "2.0".into()),
            ("uid", self.object.uid().into()),
            ("updated", utc_text(stamps.into_iter().flatten().max().unwrap_or(0)).into()),
            ("sequence", sequence_of(component).into()),
        ];
        event.extend(own.map(|(name, value)| (name.to_owned(), value)));
        // One private occurrence hides all of them.
        if self.is_private && patch::text(&event, "privacy") != Some("secret") {
            event.insert("privacy".into(), "private".into());
        }
        event
    }
}

pub(super) fn sequence_of(component: &Component) -> u32 {
    component.value("SEQUENCE").and_then(|number| number.parse().ok()).unwrap_or(0)
}

/// Keeps what an override shows. Programs stamp each exception at another time, which is no difference for users.
pub(super) fn overridable(mut event: Json) -> Json {
    event.retain(|name, _| !OF_SERIES.contains(&name.as_str()) && name != "updated" && name != "created");
    event
}
