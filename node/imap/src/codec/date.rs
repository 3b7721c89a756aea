//! Parses and writes `date` and `date-time` (RFC 9051 §9). Internal dates are stored as instants and written
//! in UTC.

use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::{DateTime, Day, MONTHS};

use super::cursor::{Cursor, Parse, SyntaxError};

impl Cursor<'_> {
    /// Parses a `date`, as in `1-Feb-1994`, quoted or not.
    pub fn date(&mut self) -> Parse<Day> {
        let quoted = self.take(b'"');
        let day = self.date_digits(1, 2)?;
        let date = self.month_and_year(day)?;
        if quoted {
            self.expect(b'"', "a date without its closing quote")?;
        }
        Ok(date)
    }

    /// Parses a `date-time`, as in `" 7-Feb-1994 22:43:04 -0800"`.
    pub fn date_time(&mut self) -> Parse<Timestamp> {
        const WRONG: &str = "a date and time expected, as \" 7-Feb-1994 22:43:04 -0800\"";
        self.expect(b'"', WRONG)?;
        let day = if self.take(b' ') { self.date_digits(1, 1)? } else { self.date_digits(1, 2)? };
        let date = self.month_and_year(day)?;
        self.expect(b' ', WRONG)?;
        let hours = self.date_digits(2, 2)?;
        self.expect(b':', WRONG)?;
        let minutes = self.date_digits(2, 2)?;
        self.expect(b':', WRONG)?;
        let seconds = self.date_digits(2, 2)?;
        self.expect(b' ', WRONG)?;
        let sign = if self.take(b'-') { -1 } else { self.expect(b'+', WRONG).map(|()| 1)? };
        let zone = self.date_digits(4, 4)?;
        self.expect(b'"', WRONG)?;
        if hours > 23 || minutes > 59 || seconds > 60 || zone % 100 > 59 {
            return Err(SyntaxError("no such time of day"));
        }
        let of_day = i64::from(hours) * 3_600 + i64::from(minutes) * 60 + i64::from(seconds);
        let offset = sign * (i64::from(zone / 100) * 3_600 + i64::from(zone % 100) * 60);
        Ok(Timestamp::from_secs(date.start().as_secs() + of_day - offset))
    }

    fn month_and_year(&mut self, day: u32) -> Parse<Day> {
        const WRONG: &str = "a date expected, as 1-Feb-1994";
        self.expect(b'-', WRONG)?;
        let month = (1..)
            .zip(MONTHS)
            .find_map(|(number, name)| self.take_word(name).then_some(number))
            .ok_or(SyntaxError(WRONG))?;
        self.expect(b'-', WRONG)?;
        let year = self.date_digits(4, 4)?;
        Day::new(year as i32, month, day as u8).ok_or(SyntaxError("no such day"))
    }

    fn date_digits(&mut self, least: usize, most: usize) -> Parse<u32> {
        let digits = self.take_while(|byte| byte.is_ascii_digit());
        if !(least..=most).contains(&digits.len()) {
            return Err(SyntaxError("malformed date or time"));
        }
        Ok(digits.iter().fold(0, |value, digit| value * 10 + u32::from(digit - b'0')))
    }
}

/// Appends a `date-time` with its quotes, as in `" 7-Feb-1994 22:43:04 +0000"`. IMAP cannot express years
/// outside 0 to 9999, so such years are clamped.
pub fn write_date_time(out: &mut Vec<u8>, instant: Timestamp) {
    const RANGE: (i64, i64) = (-62_167_219_200, 253_402_300_799);
    let instant = Timestamp::from_secs(instant.as_secs().clamp(RANGE.0, RANGE.1));
    let DateTime { day: date, hour, minute, second } = DateTime::from_timestamp(instant);
    let Day { year, day, .. } = date;
    // The fields are filled in one by one, because `write!` is slow for a FETCH of a whole mailbox.
    let start = out.len();
    out.extend_from_slice(b"\"dd-mmm-yyyy hh:mm:ss +0000\"");
    let text = &mut out[start..];
    text[4..7].copy_from_slice(date.month_name().as_bytes());
    let century = (year / 100) as u8;
    let year = (year % 100) as u8;
    for (at, value) in [(1, day), (8, century), (10, year), (13, hour), (16, minute), (19, second)] {
        text[at..at + 2].copy_from_slice(&[b'0' + value / 10, b'0' + value % 10]);
    }
    if day < 10 {
        text[1] = b' ';
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn rfc_example_date_parses_and_prints() {
        let instant = Cursor::new(b"\" 7-Feb-1994 22:43:04 -0800\"").date_time().expect("valid");
        assert_eq!(instant.as_secs(), 760_689_784);
        assert_eq!(Cursor::new(b"\"07-FEB-1994 22:43:04 -0800\"").date_time().expect("valid"), instant);
        let mut out = Vec::new();
        write_date_time(&mut out, instant);
        assert_eq!(out, b"\" 8-Feb-1994 06:43:04 +0000\"");
    }

    #[test]
    fn invalid_dates_are_rejected() {
        for bad in ["30-Feb-1994", "1-Foo-1994", "1-Feb-94", "\"1-Feb-1994", "0-Jan-2000", "29-Feb-1900"] {
            assert!(Cursor::new(bad.as_bytes()).date().is_err(), "{bad}");
        }
        assert!(Cursor::new(b"29-Feb-2000").date().is_ok());
        assert!(Cursor::new(b"\"31-Dec-2000 24:00:00 +0000\"").date_time().is_err());
    }

    proptest! {
        #[test]
        fn date_times_round_trip(seconds in -62_167_219_200i64..253_402_300_799) {
            let instant = Timestamp::from_secs(seconds);
            let mut out = Vec::new();
            write_date_time(&mut out, instant);
            prop_assert_eq!(Cursor::new(&out).date_time().expect("written dates parse"), instant);
        }
    }
}
