//! The Gregorian calendar in UTC, for all date formats: header fields, IMAP, output of the command line. The
//! crate `time` knows only the years up to 9999, and a `Timestamp` has many more. The calendar repeats every 400
//! years, so each day is computed in an early cycle.

use time::{Date, Month};

use super::time::Timestamp;

const SECONDS_PER_DAY: i64 = 86_400;
/// Length of the calendar's cycle.
const CYCLE_YEARS: i32 = 400;
const CYCLE_DAYS: i64 = 146_097;
/// The Julian day of 1970-01-01.
const EPOCH_JULIAN_DAY: i32 = 2_440_588;
const WEEKDAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];

/// English month names in three letters, as RFC 5322 and RFC 9051 write them.
pub const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// A calendar day. Ordered by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Day {
    /// The full year, such as 2024.
    pub year: i32,
    /// 1 to 12.
    pub month: u8,
    /// 1 to 31.
    pub day: u8,
}

impl Day {
    /// Returns the day, or `None` if it does not exist.
    pub fn new(year: i32, month: u8, day: u8) -> Option<Self> {
        Some(Self { year, month, day }).filter(|day| day.in_first_cycle().is_some())
    }

    /// Converts a number of days since 1970-01-01.
    pub fn from_epoch_days(days: i64) -> Self {
        let date = Date::from_julian_day(EPOCH_JULIAN_DAY + days.rem_euclid(CYCLE_DAYS) as i32);
        let (year, month, day) = date.expect("a day before 2370").to_calendar_date();
        let year = i64::from(year) + days.div_euclid(CYCLE_DAYS) * i64::from(CYCLE_YEARS);
        Self { year: year as i32, month: month.into(), day }
    }

    /// Returns the number of days since 1970-01-01.
    pub fn to_epoch_days(self) -> i64 {
        let days = self.in_first_cycle().expect("the day exists").to_julian_day() - EPOCH_JULIAN_DAY;
        i64::from(days) + i64::from(self.year.div_euclid(CYCLE_YEARS)) * CYCLE_DAYS
    }

    fn in_first_cycle(self) -> Option<Date> {
        let month = Month::try_from(self.month).ok()?;
        Date::from_calendar_date(self.year.rem_euclid(CYCLE_YEARS), month, self.day).ok()
    }

    /// Returns the day on which a timestamp falls.
    pub fn from_timestamp(time: Timestamp) -> Self {
        Self::from_epoch_days(time.as_secs().div_euclid(SECONDS_PER_DAY))
    }

    /// Returns the time at which the day begins.
    pub fn start(self) -> Timestamp {
        Timestamp::from_secs(self.to_epoch_days() * SECONDS_PER_DAY)
    }

    /// Returns the month's name, as in [`MONTHS`].
    pub fn month_name(self) -> &'static str {
        MONTHS[usize::from(self.month) - 1]
    }

    /// Returns the English name of the weekday in three letters.
    pub fn weekday_name(self) -> &'static str {
        WEEKDAYS[self.to_epoch_days().rem_euclid(7) as usize]
    }
}

/// A day and a time of day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DateTime {
    /// The day.
    pub day: Day,
    /// 0 to 23.
    pub hour: u8,
    /// 0 to 59.
    pub minute: u8,
    /// 0 to 59.
    pub second: u8,
}

impl DateTime {
    /// Returns the day and time of day, without fractions of a second.
    pub fn from_timestamp(time: Timestamp) -> Self {
        let second = time.as_secs().rem_euclid(SECONDS_PER_DAY);
        let hour = (second / 3600) as u8;
        let minute = (second / 60 % 60) as u8;
        let second = (second % 60) as u8;
        Self { day: Day::from_timestamp(time), hour, minute, second }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn days_that_do_not_exist_are_rejected() {
        for (year, month, day) in [(1994, 2, 30), (1900, 2, 29), (2000, 1, 0), (2000, 13, 1), (2000, 0, 1)] {
            assert_eq!(Day::new(year, month, day), None, "{year}-{month}-{day}");
        }
        assert_eq!(Day::new(2000, 2, 29).map(Day::start), Some(Timestamp::from_secs(951_782_400)));
    }

    #[test]
    fn every_timestamp_has_a_day() {
        for (millis, year, month, day) in [
            (i64::MIN, -292_275_055, 5, 16),
            (-62_167_219_200_001, -1, 12, 31),
            (-1, 1969, 12, 31),
            (253_402_300_800_000, 10_000, 1, 1),
            (i64::MAX, 292_278_994, 8, 17),
        ] {
            let found = Day::from_timestamp(Timestamp::from_millis(millis));
            assert_eq!(Some(found), Day::new(year, month, day));
            assert_eq!(found.to_epoch_days(), millis.div_euclid(86_400_000));
        }
    }

    proptest! {
        #[test]
        fn days_round_trip_in_order(days in -800_000i64..3_000_000) {
            let day = Day::from_epoch_days(days);
            prop_assert_eq!(day.to_epoch_days(), days);
            prop_assert_eq!(Day::new(day.year, day.month, day.day), Some(day));
            prop_assert!(day < Day::from_epoch_days(days + 1));
        }
    }
}
