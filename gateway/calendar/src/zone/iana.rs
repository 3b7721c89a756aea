//! The IANA database, and the names that lead to it.

use chrono::{Offset, TimeZone};
use chrono_tz::Tz;

use crate::time::{civil, weekday, year_of, year_start};

/// The last year for which chrono-tz lists changes of the clocks.
pub(super) const LAST_YEAR: i64 = 2099;

/// Returns the IANA name for a `TZID`: an IANA name, also after a prefix, or a name that Windows uses.
pub fn iana_name(name: &str) -> Option<&'static str> {
    find(name).map(Tz::name)
}

/// Returns whether the name means the same everywhere, so that the database is better than a definition that
/// comes with it, which may be outdated or cut short. Names such as `EST` are given to different zones.
pub(crate) fn is_global(name: &str) -> bool {
    (name.contains('/') || name == "UTC") && by_suffix(name).is_some()
}

pub(super) fn find(name: &str) -> Option<Tz> {
    by_suffix(name).or_else(|| match name.parse() {
        Ok(calcard::common::timezone::Tz::Tz(zone)) => Some(zone),
        _ => None,
    })
}

/// Finds `Europe/Berlin` also in `/mozilla.org/20050126_1/Europe/Berlin`.
fn by_suffix(name: &str) -> Option<Tz> {
    let name = name.trim();
    let starts = name.rmatch_indices('/').take(3).map(|(slash, _)| slash + 1);
    name.parse().ok().or_else(|| starts.filter_map(|start| name[start..].parse().ok()).last())
}

/// Returns the seconds east of UTC. After the last year, the rules of that year go on.
pub(super) fn offset(zone: Tz, mut utc: i64) -> i64 {
    let year = year_of(utc);
    if year > LAST_YEAR {
        let same = (0..28).map(|back| LAST_YEAR - back).find(|other| year_type(*other) == year_type(year));
        utc -= year_start(year) - year_start(same.unwrap_or(LAST_YEAR));
    }
    zone.offset_from_utc_datetime(&civil(utc)).fix().local_minus_utc().into()
}

/// Returns a number below 14 that is the same for years with the same calendar.
pub(super) fn year_type(year: i64) -> usize {
    let start = year_start(year);
    weekday(start) as usize + 7 * usize::from(civil(start).date().leap_year())
}
