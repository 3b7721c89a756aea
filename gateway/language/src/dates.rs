//! Writes dates by the patterns of a catalogue.

use serde::Deserialize;
use time::OffsetDateTime;

use crate::placeholders::fill;

/// The field `dates` of a catalogue. The placeholders are named after the symbols of CLDR.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Dates {
    /// The pattern of a day; empty for that of ISO 8601.
    day: String,
    /// The pattern of a day with a time; empty for the day, followed by hours and minutes.
    moment: String,
    /// Begins with January.
    months: Vec<String>,
    /// Begins with Monday.
    weekdays: Vec<String>,
}

impl Dates {
    pub(crate) fn day(&self, seconds: i64) -> String {
        self.write(if self.day.is_empty() { "{y}-{MM}-{dd}" } else { &self.day }, seconds)
    }

    pub(crate) fn moment(&self, seconds: i64) -> String {
        match self.moment.is_empty() {
            true => format!("{} {}", self.day(seconds), self.write("{HH}:{mm}", seconds)),
            false => self.write(&self.moment, seconds),
        }
    }

    fn write(&self, pattern: &str, seconds: i64) -> String {
        let time = OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
        let month = u8::from(time.month());
        let month_name = self.months.get(usize::from(month - 1)).cloned();
        let weekday = self.weekdays.get(usize::from(time.weekday().number_days_from_monday())).cloned();
        let values = [
            ("y", format!("{:04}", time.year())),
            ("M", month.to_string()),
            ("MM", format!("{month:02}")),
            ("MMMM", month_name.unwrap_or_else(|| time.month().to_string())),
            ("d", time.day().to_string()),
            ("dd", format!("{:02}", time.day())),
            ("EEEE", weekday.unwrap_or_else(|| time.weekday().to_string())),
            ("HH", format!("{:02}", time.hour())),
            ("mm", format!("{:02}", time.minute())),
        ];
        let values: Vec<(&str, &str)> = values.iter().map(|(name, value)| (*name, value.as_str())).collect();
        fill(pattern, &values)
    }
}
