//! The Gregorian calendar in UTC, for all date formats: header fields, IMAP, output of the command line.

use super::time::Timestamp;

const SECONDS_PER_DAY: i64 = 86_400;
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
        ((1..=12).contains(&month) && (1..=days_in_month(year, month)).contains(&day)).then_some(Self {
            year,
            month,
            day,
        })
    }

    /// Converts a number of days since 1970-01-01 (Howard Hinnant's `civil_from_days`).
    pub fn from_epoch_days(days: i64) -> Self {
        let shifted = days + 719_468;
        let era = shifted.div_euclid(146_097);
        let day_of_era = shifted.rem_euclid(146_097);
        let year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
        let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
        let shifted_month = (5 * day_of_year + 2) / 153;
        let day = (day_of_year - (153 * shifted_month + 2) / 5 + 1) as u8;
        let month = if shifted_month < 10 { shifted_month + 3 } else { shifted_month - 9 } as u8;
        let year = (year_of_era + era * 400 + i64::from(month <= 2)) as i32;
        Self { year, month, day }
    }

    /// Returns the number of days since 1970-01-01.
    pub fn to_epoch_days(self) -> i64 {
        // Years start in March, so that a leap day is the last day of its year.
        let year = i64::from(self.year);
        let month = i64::from(self.month);
        let shifted = if month <= 2 { year - 1 } else { year };
        let era = shifted.div_euclid(400);
        let year_of_era = shifted.rem_euclid(400);
        let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + i64::from(self.day) - 1;
        let day_of_era = year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year;
        era * 146_097 + day_of_era - 719_468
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

fn days_in_month(year: i32, month: u8) -> u8 {
    let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    match month {
        2 if is_leap => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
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
