//! The start and the length of one component.

use serde_json::Value;

use super::clocks::{Clocks, local_text, parse_local, parse_utc, zone_name, zone_named};
use super::error::Error;
use super::patch::{Json, text};
use crate::content::{Component, Property};
use crate::time::{DAY, Duration, Form, Range, Time};
use crate::zone::{Zone, Zones};

const SHOW_WITHOUT_TIME: &str = "SHOW-WITHOUT-TIME";

pub(super) fn time_of(component: &Component, name: &str) -> Option<Time> {
    Time::of(component.property(name)?)
}

pub(super) fn start_of(component: &Component) -> Option<Time> {
    time_of(component, "DTSTART").or_else(|| time_of(component, "RECURRENCE-ID"))
}

/// Returns the length from `start` to `end`. In a zone it has no days, because those can have 23 or 25 hours.
pub(super) fn length(start: &Time, end: &Time, zones: &Zones) -> Duration {
    match zones.zone(start) {
        Some(zone) => {
            Duration { days: 0, seconds: (zones.to_utc(end, &zone) - zone.to_utc(start.local)).max(0) }
        }
        None => {
            let seconds = (end.local - start.local).max(0);
            Duration { days: seconds / DAY, seconds: seconds % DAY }
        }
    }
}

/// Returns a component with only the times, stamps and `SEQUENCE` of another, which is cheap to copy.
pub(super) fn alone(component: &Component) -> Component {
    let mut times = Component::new(&component.name);
    for name in ["DTSTART", "DTEND", "RECURRENCE-ID", "DTSTAMP", "LAST-MODIFIED", "CREATED"] {
        times.properties.extend(time_of(component, name).map(|time| time.to_property(name)));
    }
    let values = [
        ("DURATION", component.value("DURATION").and_then(Duration::parse).map(|it| it.to_string())),
        (
            "SEQUENCE",
            component.value("SEQUENCE").and_then(|it| it.parse::<u32>().ok()).map(|it| it.to_string()),
        ),
        (SHOW_WITHOUT_TIME, component.has_value(SHOW_WITHOUT_TIME, "TRUE").then(|| "TRUE".to_owned())),
    ];
    times.properties.extend(values.into_iter().filter_map(|(name, value)| Some(Property::new(name, value?))));
    times
}

/// Adds the times of a component to `event`.
pub(super) fn read(component: &Component, clocks: &Clocks, event: &mut Json) {
    let Some(start) = start_of(component) else { return };
    let shown = clocks.show(&start);
    let end = time_of(component, "DTEND");
    let given = || Duration::parse(component.value("DURATION")?).filter(|it| it.total_seconds() > 0);
    let mut duration =
        end.as_ref().map(|end| length(&start, end, &clocks.zones)).or_else(given).unwrap_or_default();
    if start.is_date() && duration == Duration::default() {
        duration.days = 1;
    }
    event.insert("start".into(), local_text(shown.local).into());
    event.insert("duration".into(), duration.to_string().into());
    if let Some(zone) = zone_name(&shown) {
        event.insert("timeZone".into(), zone.into());
        let end = end.map(|end| clocks.show(&end));
        if let Some(other) = end.as_ref().and_then(zone_name).filter(|other| *other != zone) {
            event.insert("endTimeZone".into(), other.into());
        }
    }
    if start.is_date() || component.has_value(SHOW_WITHOUT_TIME, "TRUE") {
        event.insert("showWithoutTime".into(), true.into());
    }
}

/// Reads a property that names a zone.
pub(super) fn form_of(event: &Json, name: &str) -> Result<Option<Form>, Error> {
    let Some(value) = event.get(name) else { return Ok(None) };
    match value.as_str().filter(|zone| zone_named(zone).is_some()) {
        Some("Etc/UTC") => Ok(Some(Form::Utc)),
        Some(zone) => Ok(Some(Form::Zoned(zone.into()))),
        None => Err(Error::Property(name.to_owned(), "is not the name of a zone in the IANA database")),
    }
}

/// Returns the start, as it is shown, and the length.
fn parse(event: &Json) -> Result<(Time, Duration), Error> {
    let local = text(event, "start").and_then(parse_local).ok_or_else(|| Error::invalid("start"))?;
    let duration = event.get("duration").map_or(Some(Duration::default()), |value| {
        value.as_str().filter(|text| text.starts_with('P') && text.len() > 2).and_then(Duration::parse)
    });
    let duration = duration.ok_or_else(|| Error::invalid("duration"))?;
    let is_without_time = event.get("showWithoutTime").map_or(Some(false), Value::as_bool);
    let is_without_time = is_without_time.ok_or_else(|| Error::invalid("showWithoutTime"))?;
    let is_date = is_without_time && local % DAY == 0 && duration.seconds % DAY == 0;
    let form = form_of(event, "timeZone")?.unwrap_or(if is_date { Form::Date } else { Form::Floating });
    Ok((Time { local, form }, duration))
}

/// Sets the value of a line, and keeps its other parameters. A line that already has the value stays as it is.
pub(super) fn put(component: &mut Component, name: &str, time: &Time) {
    let mut line = time.to_property(name);
    if let Some(old) = component.property(name) {
        if Time::of(old).as_ref() == Some(time) {
            return;
        }
        line.parameters.extend(old.parameters.iter().filter(|it| !it.is("TZID") && !it.is("VALUE")).cloned());
    }
    component.set(line);
}

/// Gives a component the times of `event`.
pub(super) fn write(component: &mut Component, event: &Json, clocks: &Clocks) -> Result<(), Error> {
    let (shown, duration) = parse(event)?;
    let old = start_of(component);
    let start = clocks.store(shown, old.as_ref());
    if old.is_some_and(|old| old.is_date() != start.is_date()) {
        component.remove("X-MICROSOFT-CDO-ALLDAYEVENT");
    }
    put(component, "DTSTART", &start);
    component.remove(SHOW_WITHOUT_TIME);
    if event.get("showWithoutTime") == Some(&Value::Bool(true)) && !start.is_date() {
        component.push(Property::new(SHOW_WITHOUT_TIME, "TRUE").with_parameter("VALUE", "BOOLEAN"));
    }
    let end = match (clocks.zones.zone(&start), form_of(event, "endTimeZone")?) {
        (None, Some(_)) => return Err(Error::Property("endTimeZone".into(), "needs a timeZone")),
        (None, None) => Some(start.at(start.local + duration.total_seconds())),
        (Some(zone), other) => {
            let old_end = time_of(component, "DTEND");
            let like = other.map(|form| clocks.store(Time { local: start.local, form }, old_end.as_ref()));
            let utc = zone.to_utc(start.local + duration.days * DAY) + duration.seconds;
            let end = clocks.zones.convert(&Time::utc(utc), like.as_ref().unwrap_or(&start));
            // `DTEND` can express neither days on the calendar, nor the second of two equal local times.
            (like.is_some() || duration.days == 0 && end.form == start.form).then_some(end)
        }
    };
    let keeps_duration = component.property("DURATION").is_some() && !event.contains_key("endTimeZone");
    match end.filter(|_| !keeps_duration && duration != Duration::default()) {
        Some(end) => {
            component.remove("DURATION");
            put(component, "DTEND", &end);
        }
        None => {
            component.remove("DTEND");
            if component.value("DURATION").and_then(Duration::parse).unwrap_or_default() != duration {
                component.set(Property::new("DURATION", duration.to_string()));
            }
        }
    }
    Ok(())
}

/// Returns the start and the end of an event in UTC. An event without a zone is in `floating`.
pub fn range(event: &Json, floating: &Zone) -> Option<Range> {
    let (start, duration) = parse(event).ok()?;
    let zone = Zones::default().zone(&start).unwrap_or_else(|| floating.clone());
    let end = zone.to_utc(start.local + duration.days * DAY) + duration.seconds;
    Some(Range { start: zone.to_utc(start.local), end })
}

/// Replaces JMAP's `utcStart` and `utcEnd` with `start` and `duration`. An event without a zone is in the IANA zone
/// `default`, and `utcStart` gives it that zone.
pub fn resolve_utc(event: &mut Json, default: &str) -> Result<(), Error> {
    let take = |event: &mut Json, name: &str| {
        let given = event.remove(name);
        given.map(|value| value.as_str().and_then(parse_utc).ok_or_else(|| Error::invalid(name))).transpose()
    };
    let zone = |event: &Json| {
        zone_named(text(event, "timeZone").unwrap_or(default)).ok_or_else(|| Error::invalid("timeZone"))
    };
    if let Some(start) = take(event, "utcStart")? {
        event.entry("timeZone").or_insert_with(|| default.into());
        let local = zone(event)?.to_local(start);
        event.insert("start".into(), local_text(local).into());
    }
    if let Some(end) = take(event, "utcEnd")? {
        let seconds = range(event, &zone(event)?).map(|range| end - range.start).filter(|it| *it >= 0);
        let seconds = seconds.ok_or_else(|| Error::invalid("utcEnd"))?;
        event.insert("duration".into(), Duration { days: 0, seconds }.to_string().into());
    }
    Ok(())
}
