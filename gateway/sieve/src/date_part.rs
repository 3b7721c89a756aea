//! The parts of a date that scripts compare (RFC 5260 §4.2).

use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::{DateTime, Day};

/// Days from 1858-11-17, the start of the Modified Julian Day, to 1970-01-01.
const JULIAN_EPOCH: i64 = 40_587;

/// Parses `+hhmm` or `-hhmm` to minutes east of UTC.
pub(super) fn parse_zone(zone: &str) -> Option<i32> {
    let (sign, digits) = match zone.split_at_checked(1)? {
        ("+", digits) => (1, digits),
        ("-", digits) => (-1, digits),
        _ => return None,
    };
    let is_valid = digits.len() == 4 && digits.bytes().all(|octet| octet.is_ascii_digit());
    let number: i32 = digits.parse().ok().filter(|_| is_valid)?;
    Some(sign * (number / 100 * 60 + number % 100))
}

/// Returns one date part of `time` in the time zone `zone` (minutes east of UTC), or `None` if `part` is not
/// the name of a date part.
pub(super) fn date_part(time: Timestamp, zone: i32, part: &str) -> Option<String> {
    let local = Timestamp::from_secs(time.as_secs() + i64::from(zone) * 60);
    let DateTime { day, hour, minute, second } = DateTime::from_timestamp(local);
    let Day { year, month, day: day_of_month } = day;
    let date = || format!("{year:04}-{month:02}-{day_of_month:02}");
    let clock = || format!("{hour:02}:{minute:02}:{second:02}");
    let sign = if zone < 0 { '-' } else { '+' };
    let minutes = zone.abs();
    let offset = |separator: &str| format!("{sign}{:02}{separator}{:02}", minutes / 60, minutes % 60);
    Some(match part.to_ascii_lowercase().as_str() {
        "year" => format!("{year:04}"),
        "month" => format!("{month:02}"),
        "day" => format!("{day_of_month:02}"),
        "date" => date(),
        "julian" => (day.to_epoch_days() + JULIAN_EPOCH).to_string(),
        "hour" => format!("{hour:02}"),
        "minute" => format!("{minute:02}"),
        "second" => format!("{second:02}"),
        "time" => clock(),
        "iso8601" if zone == 0 => format!("{}T{}Z", date(), clock()),
        "iso8601" => format!("{}T{}{}", date(), clock(), offset(":")),
        "std11" => {
            let weekday = day.weekday_name();
            let month = day.month_name();
            format!("{weekday}, {day_of_month:02} {month} {year:04} {} {}", clock(), offset(""))
        }
        "zone" => offset(""),
        "weekday" => (day.to_epoch_days() + 4).rem_euclid(7).to_string(),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn date_parts_follow_rfc_5260() {
        // 2007-02-26 14:00:00 UTC, a Monday.
        let time = Timestamp::from_secs(1_172_498_400);
        let part =
            |zone: &str, name: &str| date_part(time, parse_zone(zone).expect("valid"), name).expect("known");
        assert_eq!(part("-0500", "iso8601"), "2007-02-26T09:00:00-05:00");
        assert_eq!(part("+0000", "ISO8601"), "2007-02-26T14:00:00Z");
        assert_eq!(part("+1030", "std11"), "Tue, 27 Feb 2007 00:30:00 +1030");
        assert_eq!((part("+0000", "weekday"), part("+1030", "weekday")), ("1".into(), "2".into()));
        assert_eq!((part("+0000", "julian"), part("-0030", "zone")), ("54157".into(), "-0030".into()));
        assert_eq!(date_part(time, 0, "week"), None);
        assert_eq!((parse_zone("UTC"), parse_zone("+1"), parse_zone("")), (None, None, None));
    }
}
