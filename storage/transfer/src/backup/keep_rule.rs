//! Which old backups are kept.

use std::collections::HashSet;
use std::time::Duration;

use sterna_storage_types::Timestamp;
use sterna_storage_types::calendar::Day;

/// How many backups are kept. Each field selects backups independently. A backup is kept if any field selects
/// it. The newest backup is always kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeepRule {
    /// Number of most recent backups to keep.
    pub last: usize,
    /// Number of days (UTC) for which the day's last backup is kept. Days without a backup are not counted.
    pub daily: usize,
    /// Like `daily`, for weeks that start on Monday.
    pub weekly: usize,
    /// Like `daily`, for months.
    pub monthly: usize,
}

/// Maps a day, counted from 1970, to the number of its period.
type Period = fn(i64) -> i64;

impl KeepRule {
    /// Returns how long a backup stays at most, as long as one is made at each `interval`.
    pub fn longest(&self, interval: Duration) -> Duration {
        let periods = [(self.last.max(1), 0), (self.daily, 1), (self.weekly, 7), (self.monthly, 31)];
        let kept = periods.map(|(count, days): (usize, u64)| {
            interval
                .max(Duration::from_hours(24 * days))
                .saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
        });
        kept.into_iter().max().unwrap_or_default().saturating_add(interval)
    }

    /// Returns the backups to keep. `times` are in the order in which the backups were made. If the last backup
    /// of a period is `inexact`, the last exact one of that period is kept too.
    pub(super) fn select(&self, times: &[Timestamp], inexact: &[Timestamp]) -> HashSet<Timestamp> {
        let mut kept: HashSet<_> = times.iter().rev().take(self.last.max(1)).copied().collect();
        let periods: [(usize, Period); 3] =
            [(self.daily, |day| day), (self.weekly, |day| (day + 3).div_euclid(7)), (self.monthly, month)];
        for (count, period) in periods {
            let mut seen = HashSet::new();
            let mut seen_exact = HashSet::new();
            for at in times.iter().rev() {
                let number = period(at.as_secs().div_euclid(24 * 60 * 60));
                let is_last = seen.insert(number);
                if seen.len() > count {
                    break;
                }
                let is_last_exact = !inexact.contains(at) && seen_exact.insert(number);
                if is_last || is_last_exact {
                    kept.insert(*at);
                }
            }
        }
        kept
    }
}

/// Maps a day to the number of its month. Days and months are counted from 1970.
fn month(day: i64) -> i64 {
    let Day { year, month, .. } = Day::from_epoch_days(day);
    i64::from(year - 1970) * 12 + i64::from(month) - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 60 * 60;

    fn selected(rule: KeepRule, hours: impl Iterator<Item = i64>) -> Vec<i64> {
        let times: Vec<_> = hours.map(|hour| Timestamp::from_secs(hour * HOUR)).collect();
        let mut kept: Vec<_> = rule.select(&times, &[]).into_iter().map(|at| at.as_secs() / HOUR).collect();
        kept.sort_unstable();
        kept
    }

    #[test]
    fn rule_keeps_last_backup_of_each_period() {
        let rule = KeepRule { last: 2, daily: 3, weekly: 0, monthly: 0 };
        assert_eq!(selected(rule, 0..100), [71, 95, 98, 99]);
        let rule = KeepRule { last: 0, daily: 0, weekly: 0, monthly: 0 };
        assert_eq!(selected(rule, 0..5), [4], "the newest backup always stays");
        // 1970-01-01 was a Thursday: the first week ends after four days.
        let rule = KeepRule { last: 1, daily: 0, weekly: 3, monthly: 0 };
        assert_eq!(selected(rule, (0..15).map(|day| day * 24)), [3 * 24, 10 * 24, 14 * 24]);
        let rule = KeepRule { last: 1, daily: 0, weekly: 0, monthly: 3 };
        assert_eq!(selected(rule, (0..70).map(|day| day * 24)), [30 * 24, 58 * 24, 69 * 24]);
    }

    #[test]
    fn months_follow_the_calendar() {
        // 1970-01-01, 1970-12-31, 1971-01-01, 2000-02-29, 2000-03-01, 2026-12-24.
        for (day, expected) in [(0, 0), (364, 11), (365, 12), (11_016, 361), (11_017, 362), (20_811, 683)] {
            assert_eq!(month(day), expected, "day {day}");
        }
    }
}
