//! Checks the age of the rules of time zones (`docs/start/installation.md#time-zones`).

use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::text;
use sterna_storage_types::Timestamp;

/// The average year, in seconds.
const YEAR_SECONDS: i64 = 31_556_952;
/// Months after the end of its year from which a version counts as old. Most years have had a release by then.
const OLD_AFTER_MONTHS: i64 = 6;

/// Reports the `version` in use, which was released in `year`. `fault` says why the system's file is not used.
pub fn check_time_zones(version: &str, year: i64, fault: Option<&str>) -> Finding {
    judge(version, year, fault, Timestamp::now())
}

fn judge(version: &str, year: i64, fault: Option<&str>, now: Timestamp) -> Finding {
    // A version names only its year.
    let months = ((now.as_secs() - (year + 1 - 1970) * YEAR_SECONDS) * 12 / YEAR_SECONDS).max(0);
    let age = match months {
        0 => text!("version {version}, of {year}", version, year),
        _ => text!("version {version}, at least {months} months old", version, months),
    };
    let finding =
        |state, text| Finding::new(SERVER, &text!("time zones"), state, text).with_values([version]);
    let found = match fault {
        Some(fault) => finding(State::Problem, age.then(text!("tzdata.zi is not used: {fault}", fault))),
        None if months < OLD_AFTER_MONTHS => return finding(State::Ok, age),
        None => {
            finding(State::Optional, age.then(text!("events have wrong times where the rules have changed")))
        }
    };
    found.with_cure(text!("install the newest package tzdata, or see docs/start/installation.md#time-zones"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_and_damaged_zones_are_reported() {
        // 2 January 2027.
        let now = Timestamp::from_secs(1_798_848_000);
        assert_eq!(judge("2026f", 2026, None, now).state, State::Ok);
        assert_eq!(judge("2026f", 2026, Some("it is incomplete"), now).state, State::Problem);
        let old = judge("2025b", 2025, None, now);
        assert_eq!(old.state, State::Optional);
        assert!(old.text.starts_with("version 2025b, at least 12 months old"), "{}", old.text);
    }
}
