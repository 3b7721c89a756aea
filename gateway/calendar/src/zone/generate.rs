//! Writes a `VTIMEZONE` for a zone of the IANA database.

use chrono::{Datelike, TimeZone};
use chrono_tz::{OffsetComponents, OffsetName, Tz};

use super::iana::{self, LAST_YEAR};
use super::resolve::{definitions, used_names};
use crate::content::{Component, Property};
use crate::rule::WEEKDAYS;
use crate::time::{DAY, Form, Time, civil, weekday, year_of, year_start};

/// Zones that one object uses. Writing the definition of one takes thousands of look-ups.
///
/// Past the limit: an event with more time zones is refused.
/// Test: `each_refusal_names_its_precondition`.
pub const MAX_ZONES: usize = 64;

/// Seconds between two look-ups. The clocks of no zone change twice within this time.
const PROBE_SECONDS: i64 = 5 * DAY;

/// Changes between the same offsets that one yearly rule describes.
struct Run {
    from: i64,
    to: i64,
    /// Local times, before the change.
    first: i64,
    last: i64,
    /// The least and the greatest day of the month.
    days: (u32, u32),
}

/// Returns the definition of a known zone under the `TZID` `name`, valid from the time `since` on.
pub fn definition(name: &str, since: i64) -> Option<Component> {
    let zone = iana::find(name)?;
    let start = year_start((year_of(since) - 1).clamp(1900, LAST_YEAR - 30));
    let mut runs = runs(zone, start);
    if runs.first().is_none_or(|run| run.first - run.from > since) {
        let offset = iana::offset(zone, start);
        runs.insert(0, Run { from: offset, to: offset, first: start, last: start, days: (1, 1) });
    }
    let components = runs.iter().map(|run| run.to_observance(zone)).collect();
    Some(Component { components, ..Component::new("VTIMEZONE").with(Property::from_text("TZID", name)) })
}

/// Adds the definitions that `calendar` lacks for the known zones that it uses.
pub fn add_definitions(calendar: &mut Component) {
    let defined = definitions(calendar);
    let properties = calendar.components.iter().flat_map(|component| &component.properties);
    let times = properties.filter(|property| property.parameter("TZID").is_some()).flat_map(Time::list);
    let since = times.map(|time| time.local - DAY).min().unwrap_or(0);
    let missing = used_names(calendar).into_iter().filter(|name| !defined.contains_key(*name));
    let added: Vec<_> = missing.filter_map(|name| definition(name, since)).take(MAX_ZONES).collect();
    calendar.components.splice(0..0, added);
}

fn runs(zone: Tz, mut time: i64) -> Vec<Run> {
    let mut runs: Vec<Run> = Vec::new();
    let mut from = iana::offset(zone, time);
    let end = year_start(LAST_YEAR + 1) - PROBE_SECONDS;
    while time < end {
        let mut before = time;
        time += PROBE_SECONDS;
        if iana::offset(zone, time) == from {
            continue;
        }
        while time - before > 1 {
            let middle = before.midpoint(time);
            *(if iana::offset(zone, middle) == from { &mut before } else { &mut time }) = middle;
        }
        let to = iana::offset(zone, time);
        let local = time + from;
        if !runs.iter_mut().any(|run| (run.from, run.to) == (from, to) && run.extend(local)) {
            let day = civil(local).day();
            runs.push(Run { from, to, first: local, last: local, days: (day, day) });
        }
        from = to;
    }
    runs
}

impl Run {
    /// Adds a change if it is in the next year, at the same time of the week, and in the same seven days.
    fn extend(&mut self, local: i64) -> bool {
        let date = civil(local);
        let days = (self.days.0.min(date.day()), self.days.1.max(date.day()));
        let fits = (local - self.last) % (7 * DAY) == 0
            && year_of(local) == year_of(self.last) + 1
            && date.month() == civil(self.last).month()
            && days.1 - days.0 < 7;
        if fits {
            self.last = local;
            self.days = days;
        }
        fits
    }

    fn to_observance(&self, zone: Tz) -> Component {
        let offset = zone.offset_from_utc_datetime(&civil(self.first - self.from));
        let name = if offset.dst_offset().num_seconds() > 0 { "DAYLIGHT" } else { "STANDARD" };
        let mut observance = Component::new(name)
            .with(Time { local: self.first, form: Form::Floating }.to_property("DTSTART"))
            .with(Property::new("TZOFFSETFROM", format_offset(self.from)))
            .with(Property::new("TZOFFSETTO", format_offset(self.to)));
        observance.properties.extend(offset.abbreviation().map(|name| Property::from_text("TZNAME", name)));
        if self.first < self.last {
            observance.push(Property::new("RRULE", self.rule()));
        }
        observance
    }

    fn rule(&self) -> String {
        let date = civil(self.first).date();
        let day = WEEKDAYS[weekday(self.first) as usize];
        let (least, greatest) = self.days;
        let length = u32::from(date.num_days_in_month());
        let days = if date.month() != 2 && least + 7 > length {
            format!("-1{day}")
        } else if least.div_ceil(7) == greatest.div_ceil(7) {
            format!("{}{day}", least.div_ceil(7))
        } else {
            let days: Vec<String> = (least..=greatest).map(|day| day.to_string()).collect();
            format!("{day};BYMONTHDAY={}", days.join(","))
        };
        let rule = format!("FREQ=YEARLY;BYMONTH={};BYDAY={days}", date.month());
        if year_of(self.last) == LAST_YEAR {
            rule
        } else {
            format!("{rule};UNTIL={}", Time::utc(self.last - self.from))
        }
    }
}

fn format_offset(offset: i64) -> String {
    let seconds = offset.abs();
    let text = format!("{}{:02}{:02}", if offset < 0 { '-' } else { '+' }, seconds / 3600, seconds / 60 % 60);
    if seconds % 60 == 0 { text } else { format!("{text}{:02}", seconds % 60) }
}
