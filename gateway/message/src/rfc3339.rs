//! Reads and writes dates in the form of RFC 3339, which JMAP and FUTURERELEASE use.

use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::{DateTime, Day};

/// Writes a time in UTC, in whole seconds.
pub fn utc(time: Timestamp) -> String {
    format!("{}Z", local(time))
}

/// Writes a time in the time zone that is `minutes` east of UTC.
pub fn with_zone(time: Timestamp, minutes: i32) -> String {
    if minutes == 0 {
        return utc(time);
    }
    let (sign, distance) = if minutes < 0 { ('-', -minutes) } else { ('+', minutes) };
    let there = Timestamp::from_secs(time.as_secs() + 60 * i64::from(minutes));
    format!("{}{sign}{:02}:{:02}", local(there), distance / 60, distance % 60)
}

fn local(time: Timestamp) -> String {
    let DateTime { day, hour, minute, second } = DateTime::from_timestamp(time);
    format!("{:04}-{:02}-{:02}T{hour:02}:{minute:02}:{second:02}", day.year, day.month, day.day)
}

/// Reads a time in any zone. Returns `None` if it is invalid. Unlike the parser of the crate `time`, it accepts
/// numbers of any width and a 60th second in any minute, and demands a `T` between day and time.
pub fn parse(text: &str) -> Option<Timestamp> {
    let (day, time) = text.split_once(['T', 't'])?;
    let number = |text: &str| {
        text.bytes().all(|digit| digit.is_ascii_digit()).then(|| text.parse::<i64>().ok()).flatten()
    };
    let mut day = day.splitn(3, '-').map(number);
    let year = day.next()??;
    let month = day.next()??;
    let day = day.next()??;
    if !(0..=9999).contains(&year) {
        return None;
    }
    let day = Day::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?)?;
    let zone = time.find(['Z', 'z', '+', '-'])?;
    let (time, zone) = time.split_at(zone);
    let (time, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let mut time = time.splitn(3, ':').map(number);
    let hour = time.next()??;
    let minute = time.next()??;
    let second = time.next()??;
    if hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    let millis = number(format!("{fraction:0<3}").get(..3)?)?;
    let east = match zone {
        "Z" | "z" => 0,
        zone => {
            let (hours, minutes) = zone.strip_prefix(['+', '-'])?.split_once(':')?;
            let two_digits =
                |text: &str, max: i64| number(text).filter(|value| text.len() == 2 && *value <= max);
            let minutes = two_digits(hours, 23)? * 60 + two_digits(minutes, 59)?;
            if zone.starts_with('-') { -minutes } else { minutes }
        }
    };
    let seconds = day.start().as_secs() + hour * 3600 + (minute - east) * 60 + second;
    Some(Timestamp::from_millis(seconds * 1000 + millis))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_round_trip_with_zone() {
        let time = Timestamp::from_secs(1_414_649_520);
        assert_eq!(utc(time), "2014-10-30T06:12:00Z");
        assert_eq!(with_zone(time, 480), "2014-10-30T14:12:00+08:00");
        for text in ["2014-10-30T06:12:00Z", "2014-10-30T14:12:00+08:00", "2014-10-30T01:42:00.0-04:30"] {
            assert_eq!(parse(text), Some(time), "{text}");
        }
        for wrong in [
            "",
            "2014-10-30",
            "2014-13-30T06:12:00Z",
            "2014-10-30T25:12:00Z",
            "2014-10-30T06:12:00",
            "T:Z",
            "+-+T+:+Z",
            "2014-10-30T06:12:00.éZ",
        ] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn lenient_forms_are_accepted() {
        for text in ["2014-10-30t6:12:0z", "02014-10-30T06:11:60Z", "2014-10-30T06:12:00.Z"] {
            assert_eq!(parse(text), Some(Timestamp::from_secs(1_414_649_520)), "{text}");
        }
        assert_eq!(parse("2014-10-30 06:12:00Z"), None);
        let last = parse("9999-12-31T23:59:60-00:01");
        assert_eq!(last.map(utc).as_deref(), Some("10000-01-01T00:01:00Z"));
    }

    #[test]
    fn invalid_zone_offsets_are_refused() {
        let with = |zone: &str| parse(&format!("2014-10-30T06:12:00{zone}"));
        assert!(with("-23:59").is_some());
        for zone in ["+999999999999999999:00", "+24:00", "-00:60", "+1:000", "Z08:00"] {
            assert_eq!(with(zone), None, "{zone}");
        }
    }
}
