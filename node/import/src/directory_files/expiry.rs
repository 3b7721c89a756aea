//! Parses the time at which an account expires, in the forms of databases and directories.

use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::Day;

/// Seconds from 1601, where Active Directory begins to count, to 1970.
const FILETIME_OFFSET_SECONDS: i64 = 11_644_473_600;

/// Returns whether this time has passed. Returns `None` if the text is no time, or if the answer depends on
/// the order of day and month.
pub(super) fn has_passed(text: &str, now: Timestamp) -> Option<bool> {
    let is_past = |day: Day| day.start().as_secs() <= now.as_secs();
    let numbers: Vec<&str> =
        text.split(|one: char| !one.is_ascii_digit()).filter(|part| !part.is_empty()).collect();
    let day = |year: &str, month: &str, day: &str| {
        Day::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?)
    };
    if text == "-1"
        || !numbers.is_empty() && numbers.iter().all(|number| number.bytes().all(|digit| digit == b'0'))
    {
        return Some(false);
    }
    let whole = text.parse::<i64>().ok();
    match (numbers.as_slice(), whole) {
        // `20270131`, or LDAP's `20270131140000Z`.
        ([first, ..], _) if [8, 14].contains(&first.len()) => {
            day(&first[..4], &first[4..6], &first[6..8]).map(is_past)
        }
        // Days since 1970, as in `/etc/shadow`.
        (_, Some(days @ 0..1_000_000)) => Some(days * 86_400 <= now.as_secs()),
        (_, Some(seconds @ 0..100_000_000_000)) => Some(seconds <= now.as_secs()),
        (_, Some(millis @ 0..1_000_000_000_000_000)) => Some(millis <= now.as_millis()),
        (_, Some(ticks)) => Some(ticks / 10_000_000 - FILETIME_OFFSET_SECONDS <= now.as_secs()),
        ([year, month, date, ..], _) if year.len() == 4 => day(year, month, date).map(is_past),
        ([one, other, year, ..], _) if year.len() == 4 => {
            match (day(year, one, other).map(is_past), day(year, other, one).map(is_past)) {
                (Some(one), Some(other)) => (one == other).then_some(one),
                (one, other) => one.or(other),
            }
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_all_systems_compare_with_now() {
        let now = Day::new(2026, 6, 15).expect("a day").start();
        for past in [
            "2020-01-31 00:00:00",
            "20200131140000Z",
            "1",
            "19700",
            "1600000000",
            "132000000000000000",
            "31.1.2026",
        ] {
            assert_eq!(has_passed(past, now), Some(true), "{past}");
        }
        for future in
            ["9999-12-31 00:00:00", "0000-00-00", "0", "-1", "99999", "9223372036854775807", "12/31/2026"]
        {
            assert_eq!(has_passed(future, now), Some(false), "{future}");
        }
        assert_eq!((has_passed("1/12/2026", now), has_passed("soon", now)), (None, None));
    }
}
