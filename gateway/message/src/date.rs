//! Formats dates for Received and Date fields (RFC 5322 §3.3), and parses dates for SEARCH keys such as
//! SENTON.

use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::{DateTime, Day};

/// Formats a time in UTC: `Sun, 22 Nov 2026 02:38:00 +0000`.
pub fn rfc5322(time: Timestamp) -> String {
    let DateTime { day, hour, minute, second } = DateTime::from_timestamp(time);
    let weekday = day.weekday_name();
    let month = day.month_name();
    format!("{weekday}, {} {month} {:04} {hour:02}:{minute:02}:{second:02} +0000", day.day, day.year)
}

/// Returns the day of a Date field as written, ignoring the time zone, or `None` if the field is invalid.
/// SENTBEFORE, SENTON and SENTSINCE compare this day (RFC 9051 §6.4.4).
pub fn day(value: &[u8]) -> Option<Day> {
    let date = read(value)?;
    Day::new(date.year.into(), date.month, date.day)
}

/// Returns the time of a Date field, or `None` if it is invalid.
pub fn timestamp(value: &[u8]) -> Option<Timestamp> {
    read(value).map(|date| Timestamp::from_secs(date.to_timestamp()))
}

/// Returns the time of a Date field and its zone, in minutes east of UTC, or `None` if it is invalid.
pub fn with_zone(value: &[u8]) -> Option<(Timestamp, i32)> {
    let date = read(value)?;
    Day::new(date.year.into(), date.month, date.day)?;
    let minutes = i32::from(date.tz_hour) * 60 + i32::from(date.tz_minute);
    let zone = if date.tz_before_gmt { -minutes } else { minutes };
    Some((Timestamp::from_secs(date.to_timestamp()), zone))
}

/// Parses a date. A date without a time zone is taken as UTC.
fn read(value: &[u8]) -> Option<mail_parser::DateTime> {
    let text = String::from_utf8_lossy(value);
    let parse = |text: &str| {
        let parse = mail_parser::DateTime::parse_rfc822;
        parse(text).or_else(|| parse(&format!("{} +0000", text.trim_end())))
    };
    let date = parse(&text).or_else(|| parse(&with_short_names(&text)))?;
    ((1..=12).contains(&date.month) && (1..=31).contains(&date.day)).then_some(date)
}

/// Shortens names of months and weekdays, which some programs write in full.
fn with_short_names(text: &str) -> String {
    let short = |word: &str| {
        let letters = word.bytes().take_while(u8::is_ascii_alphabetic).count();
        format!("{}{}", &word[..letters.min(3)], &word[letters..])
    };
    text.split_whitespace().map(short).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn rfc_5322_dates_print_and_parse() {
        assert_eq!(rfc5322(Timestamp::from_secs(0)), "Thu, 1 Jan 1970 00:00:00 +0000");
        assert_eq!(rfc5322(Timestamp::from_secs(951_782_400)), "Tue, 29 Feb 2000 00:00:00 +0000");
        assert_eq!(day(b"Sat, 20 Nov 2021 23:59:00 -0800"), Some(Day { year: 2021, month: 11, day: 20 }));
        assert_eq!(timestamp(b"Sat, 20 Nov 2021 23:59:00 -0800"), Some(Timestamp::from_secs(1_637_481_540)));
        assert_eq!(day(b"no date"), None);
        let june = Some(Day { year: 2020, month: 6, day: 12 });
        assert_eq!(day(b"Fri, 12 June 2020 10:00:00 +0000"), june);
        assert_eq!(day(b"Friday, 12 June 2020 10:00:00"), june);
        let november = Some(Day { year: 2003, month: 11, day: 6 });
        assert_eq!(day(b"Thu, 6 Nov 2003 11:31:38"), november);
        assert_eq!(day(b"Thu, 6 Nov 2003 11:31:38 +0100 (Westeurop\xe4ische Normalzeit)"), november);
    }

    proptest! {
        #[test]
        fn printed_dates_round_trip(seconds in 0i64..4_000_000_000) {
            let time = Timestamp::from_secs(seconds);
            let text = rfc5322(time);
            prop_assert_eq!(timestamp(text.as_bytes()), Some(time));
            prop_assert_eq!(day(text.as_bytes()), Some(Day::from_timestamp(time)));
        }

        #[test]
        fn arbitrary_date_octets_never_panic(value in proptest::collection::vec(any::<u8>(), 0..60)) {
            let _ = (day(&value), timestamp(&value));
        }
    }
}
