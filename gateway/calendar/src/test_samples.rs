//! Short ways to write calendars in tests. A `|` ends a line.

use crate::object::{Context, Object};
use crate::time::{Range, Time};

/// Central Europe's rules, as Outlook writes them.
pub(crate) const OWN_ZONE: &str = "BEGIN:VTIMEZONE|TZID:Own|\
    BEGIN:STANDARD|DTSTART:16010101T030000|TZOFFSETFROM:+0200|TZOFFSETTO:+0100|\
    RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=10|END:STANDARD|\
    BEGIN:DAYLIGHT|DTSTART:16010101T020000|TZOFFSETFROM:+0100|TZOFFSETTO:+0200|\
    RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=3|END:DAYLIGHT|END:VTIMEZONE";

pub(crate) fn calendar(lines: &str) -> String {
    format!("BEGIN:VCALENDAR|VERSION:2.0|{lines}|END:VCALENDAR|").replace('|', "\r\n")
}

/// Returns an object with components of one name and UID. A `||` begins the next component.
pub(crate) fn object(name: &str, lines: &str) -> Object {
    let parts: Vec<_> =
        lines.split("||").map(|part| format!("BEGIN:{name}|UID:a|{part}|END:{name}")).collect();
    Object::parse(calendar(&format!("{OWN_ZONE}|{}", parts.join("|"))).as_bytes()).unwrap()
}

pub(crate) fn event(lines: &str) -> Object {
    object("VEVENT", lines)
}

pub(crate) fn time(text: &str) -> Time {
    Time::parse(text).unwrap()
}

/// Reads `start/end`, of which one can be empty.
pub(crate) fn range(text: &str) -> Range {
    let (start, end) = text.split_once('/').unwrap();
    Range::parse(Some(start).filter(|it| !it.is_empty()), Some(end).filter(|it| !it.is_empty())).unwrap()
}

/// Returns the month, day, hour and minute in UTC of each occurrence.
pub(crate) fn starts(object: &Object, within: &str) -> String {
    let occurrences = object.occurrences(range(within), &mut Context::default()).unwrap();
    let starts: Vec<_> =
        occurrences.iter().map(|it| Time::utc(it.range.start).to_string()[4..13].to_owned()).collect();
    starts.join(" ")
}
