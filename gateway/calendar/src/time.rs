//! Dates, times, durations and ranges (RFC 5545 §3.3). A time is a number of seconds since 1970: either in UTC,
//! or "local", which is what a clock on the wall shows, counted as if it were UTC.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, NaiveTime, Timelike};

use crate::content::Property;

/// Seconds in a day.
pub const DAY: i64 = 86_400;

/// The years 1 to 9999, which the format can express.
pub(crate) const CALENDAR: Range = Range { start: -62_135_596_800, end: 253_402_300_800 };

/// Octets of a `TZID`. It is looked up for each date of a list.
const MAX_ZONE_NAME_OCTETS: usize = 255;

/// A value of the type DATE or DATE-TIME.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Time {
    /// Local seconds. For a date, its midnight.
    pub local: i64,
    /// How to read them.
    pub form: Form,
}

/// What a [`Time`] refers to.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Form {
    /// A whole day, wherever the user is.
    Date,
    /// A time, wherever the user is.
    Floating,
    /// UTC.
    Utc,
    /// The zone with this `TZID`.
    Zoned(Arc<str>),
}

impl Time {
    /// Returns a time in UTC.
    pub fn utc(seconds: i64) -> Self {
        Self { local: seconds, form: Form::Utc }
    }

    /// Reads `20270104`, `20270104T090000` or `20270104T090000Z`, also with hyphens and colons.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let bare = text.strip_suffix(['Z', 'z']);
        // The text can have any length, and no memory is reserved for a copy. A time has at most 15 characters.
        let digits: String =
            bare.unwrap_or(text).chars().filter(|c| !matches!(c, '-' | ':')).take(16).collect();
        let (date, time) = digits.split_once(['T', 't']).unwrap_or((&digits, ""));
        if date.len() != 8 || ![0, 4, 6].contains(&time.len()) {
            return None;
        }
        let date = number(date)?;
        let clock = number(&format!("{time:0<6}"))?;
        let date = NaiveDate::from_ymd_opt((date / 10_000) as i32, date / 100 % 100, date % 100)?;
        let second = if clock % 100 == 60 { 59 } else { clock % 100 };
        let local = date.and_hms_opt(clock / 10_000, clock / 100 % 100, second)?.and_utc().timestamp();
        let form = match (time, bare) {
            ("", _) => Form::Date,
            (_, Some(_)) => Form::Utc,
            (_, None) => Form::Floating,
        };
        CALENDAR.contains(local).then_some(Self { local, form })
    }

    /// Reads the value of a property such as `DTSTART`, with its `TZID`.
    pub fn of(property: &Property) -> Option<Self> {
        Self::reader(property)(&property.value)
    }

    /// Reads the values of a property such as `EXDATE`, and skips what is no time.
    pub fn list(property: &Property) -> impl Iterator<Item = Self> {
        property.value.split(',').filter_map(Self::reader(property))
    }

    /// Returns a function that reads a value with the parameters of `property`.
    pub(crate) fn reader(property: &Property) -> impl Fn(&str) -> Option<Self> + use<> {
        let is_date = property.has_parameter("VALUE", "DATE");
        let zone = property
            .parameter("TZID")
            .map(|name| (name.len() <= MAX_ZONE_NAME_OCTETS).then(|| Arc::<str>::from(name)));
        move |text| {
            let time = Self::parse(text)?;
            match (&time.form, &zone) {
                _ if is_date => Some(Self { local: midnight(time.local), form: Form::Date }),
                (Form::Floating, Some(zone)) => Some(Self { form: Form::Zoned(zone.clone()?), ..time }),
                _ => Some(time),
            }
        }
    }

    /// Returns a property with this value, and with `VALUE` or `TZID` as needed.
    pub fn to_property(&self, name: &str) -> Property {
        let property = Property::new(name, self.to_string());
        match &self.form {
            Form::Date => property.with_parameter("VALUE", "DATE"),
            Form::Zoned(zone) => property.with_parameter("TZID", &**zone),
            Form::Floating | Form::Utc => property,
        }
    }

    /// Returns whether this is a whole day.
    pub fn is_date(&self) -> bool {
        self.form == Form::Date
    }

    /// Returns the local time `local` in the same form. A date drops the time of day.
    #[must_use]
    pub fn at(&self, local: i64) -> Self {
        Self { local: if self.is_date() { midnight(local) } else { local }, form: self.form.clone() }
    }

    /// Returns what the calendar and the clock show.
    pub fn civil(&self) -> NaiveDateTime {
        civil(self.local)
    }
}

/// Returns the end of an all-day series with an `UNTIL` in UTC. Programs write the first or the last second of the last
/// day in the user's zone, which they do not name. Offsets are quarters of an hour, up to 13 hours east.
pub(crate) fn end_of_days(until: i64) -> i64 {
    let day = |utc: i64| midnight(utc + 13 * 3600);
    match until.rem_euclid(900) {
        0 => day(until) + DAY,
        899 => day(until + 1),
        _ => until + 1,
    }
}

/// Writes the value, without its zone.
impl Display for Time {
    fn fmt(&self, output: &mut Formatter<'_>) -> fmt::Result {
        let time = self.civil();
        write!(output, "{:04}{:02}{:02}", time.year(), time.month(), time.day())?;
        if !self.is_date() {
            write!(output, "T{:02}{:02}{:02}", time.hour(), time.minute(), time.second())?;
        }
        output.write_str(if self.form == Form::Utc { "Z" } else { "" })
    }
}

/// A value of the type DURATION. Both parts have the same sign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Duration {
    /// Days on the calendar, which have 23 or 25 hours when the clocks change.
    pub days: i64,
    /// Exact seconds.
    pub seconds: i64,
}

impl Duration {
    /// Reads for example `-P1DT12H`. Refuses more than the 10,000 years that dates can span.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let sign = if text.starts_with('-') { -1 } else { 1 };
        let parts = text.trim_start_matches(['+', '-']).strip_prefix(['P', 'p'])?;
        let (days, clock) = parts.split_once(['T', 't']).unwrap_or((parts, ""));
        let sum = |text: &str, units: &[(char, i64)]| {
            text.split_inclusive(char::is_alphabetic).try_fold(0_i64, |sum, part| {
                let (digits, unit) = units.iter().find_map(|(letter, unit)| {
                    Some((part.strip_suffix([*letter, letter.to_ascii_lowercase()])?, unit))
                })?;
                Some(sum + i64::from(number(digits)?) * unit)
                    .filter(|sum| *sum < CALENDAR.end - CALENDAR.start)
            })
        };
        let days = sum(days, &[('W', 7 * DAY), ('D', DAY)])? / DAY;
        Some(Self { days: sign * days, seconds: sign * sum(clock, &[('H', 3600), ('M', 60), ('S', 1)])? })
    }

    /// Returns the seconds, with 24 hours for a day.
    pub fn total_seconds(self) -> i64 {
        self.days * DAY + self.seconds
    }
}

impl Display for Duration {
    fn fmt(&self, output: &mut Formatter<'_>) -> fmt::Result {
        output.write_str(if self.total_seconds() < 0 { "-P" } else { "P" })?;
        if self.days != 0 {
            write!(output, "{}D", self.days.abs())?;
        }
        let seconds = self.seconds.abs();
        match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
            (0, 0, 0) if self.days != 0 => Ok(()),
            (0, 0, seconds) => write!(output, "T{seconds}S"),
            (0, minutes, 0) => write!(output, "T{minutes}M"),
            (hours, 0, 0) => write!(output, "T{hours}H"),
            (hours, minutes, 0) => write!(output, "T{hours}H{minutes}M"),
            (hours, minutes, seconds) => write!(output, "T{hours}H{minutes}M{seconds}S"),
        }
    }
}

/// The seconds from `start` up to, but without, `end`. In UTC, unless a function says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Range {
    /// `i64::MIN` if there is no start.
    pub start: i64,
    /// `i64::MAX` if there is no end.
    pub end: i64,
}

impl Range {
    /// All of time.
    pub const ALL: Self = Self { start: i64::MIN, end: i64::MAX };

    /// Reads the attributes of a `time-range` (RFC 4791 §9.9). Returns `None` if both are missing, if one is no
    /// time, or if the end is not after the start.
    pub fn parse(start: Option<&str>, end: Option<&str>) -> Option<Self> {
        start.or(end)?;
        let read = |text: Option<&str>, open| text.map_or(Some(open), |text| Some(Time::parse(text)?.local));
        let range = Self { start: read(start, i64::MIN)?, end: read(end, i64::MAX)? };
        (range.start < range.end).then_some(range)
    }

    /// Returns whether `second` is in the range.
    pub fn contains(self, second: i64) -> bool {
        self.start <= second && second < self.end
    }

    /// Returns whether each range starts before the other ends.
    pub fn overlaps(self, other: Self) -> bool {
        self.start < other.end && other.start < self.end
    }

    /// Returns the part that is also in `other`. Without one, its end is not after its start.
    #[must_use]
    pub fn within(self, other: Self) -> Self {
        Self { start: self.start.max(other.start), end: self.end.min(other.end) }
    }

    /// Returns the range with `seconds` more at each end.
    #[must_use]
    pub fn widened(self, seconds: i64) -> Self {
        Self { start: self.start.saturating_sub(seconds), end: self.end.saturating_add(seconds) }
    }
}

/// Reads digits, without a sign.
pub(crate) fn number(text: &str) -> Option<u32> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

pub(crate) fn midnight(seconds: i64) -> i64 {
    seconds - seconds.rem_euclid(DAY)
}

/// Returns the date and time, or the nearest that the format can express.
pub(crate) fn civil(seconds: i64) -> NaiveDateTime {
    DateTime::from_timestamp(seconds.clamp(CALENDAR.start, CALENDAR.end - 1), 0)
        .unwrap_or_default()
        .naive_utc()
}

/// Returns the first second of a month. Months count from January of the year 0.
pub(crate) fn month_start(month: i64) -> i64 {
    let month = month.clamp(0, 12 * 10_001);
    let date = NaiveDate::from_ymd_opt((month / 12) as i32, (month % 12) as u32 + 1, 1);
    date.unwrap_or_default().and_time(NaiveTime::MIN).and_utc().timestamp()
}

pub(crate) fn year_of(seconds: i64) -> i64 {
    civil(seconds).year().into()
}

pub(crate) fn year_start(year: i64) -> i64 {
    month_start(12 * year)
}

/// Returns 0 for a Monday, and 6 for a Sunday.
pub(crate) fn weekday(seconds: i64) -> i64 {
    (seconds.div_euclid(DAY) + 3).rem_euclid(7)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_and_written() {
        for text in ["00010101", "20240229T235959", "99991231T235959Z"] {
            assert_eq!(Time::parse(text).unwrap().to_string(), text);
        }
        assert_eq!(Time::parse("1970-01-01T00:01Z"), Some(Time::utc(60)));
        for text in ["", "20230229", "00000101", "20270104T240000", "+0270104", "202701é"] {
            assert_eq!(Time::parse(text), None, "{text}");
        }
        for text in ["P15DT5H0M20S", "-PT15M", "PT0S", "P1D"] {
            assert_eq!(Duration::parse(text).unwrap().to_string(), text);
        }
        assert_eq!(Duration::parse("+P2W"), Some(Duration { days: 14, seconds: 0 }));
        for text in ["P1M", "PT1", "1D", "P4000000000W"] {
            assert_eq!(Duration::parse(text), None, "{text}");
        }
    }
}
