//! Measures how far the store clock is behind the wall clock, so that scheduled mail is not put off by downtime. A
//! wall clock that jumps, or that is wrong on one node of several, must not bring such mail forward
//! (`docs/develop/decisions.md#store-clock`).

use std::collections::VecDeque;
use std::time::Duration;

use sterna_storage_types::Timestamp;
use tokio::time::Instant;

/// Time for which the wall clock must show a lag before it is confirmed.
const LAG_CONFIRMATION: Duration = Duration::from_secs(10 * 60);
/// Longest downtime that is made up for before the lag is confirmed. A clock that is set to the wrong time zone is
/// off by more.
const UNCONFIRMED_DOWNTIME: Duration = Duration::from_secs(25 * 60);
/// Change of the lag that is worth moving due times for, in milliseconds.
const NOTABLE_LAG_MS: i64 = 1000;
/// Distance from the other nodes from which a wall clock counts as behind. Their lags differ by seconds anyway.
const WALL_CLOCK_TOLERANCE: Duration = Duration::from_secs(60);

/// The least by which the store clock has lately been behind the wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockLag {
    /// Negative if the store clock is ahead.
    pub millis: i64,
    /// Whether the wall clock has been watched for `LAG_CONFIRMATION`.
    pub is_confirmed: bool,
}

impl ClockLag {
    /// Returns when something is due by the store clock that was set for `at` by the wall clock, and for `due` by
    /// the store clock. The result is never later than `due`.
    pub fn due(self, due: Timestamp, at: Timestamp) -> Timestamp {
        let by_wall_clock = Timestamp::from_millis(at.as_millis().saturating_sub(self.millis));
        let is_believed = self.is_confirmed || due.since(by_wall_clock) <= UNCONFIRMED_DOWNTIME;
        if is_believed { due.min(by_wall_clock) } else { due }
    }

    /// Returns whether due times can differ notably from those by `other`.
    pub fn differs_from(self, other: Self) -> bool {
        self.is_confirmed != other.is_confirmed
            || self.millis.saturating_sub(other.millis).saturating_abs() >= NOTABLE_LAG_MS
    }

    /// Returns the lag on which two nodes agree.
    fn agreed(self, other: Self) -> Self {
        Self { millis: self.millis.min(other.millis), is_confirmed: self.is_confirmed || other.is_confirmed }
    }
}

/// What a process has seen of the lag.
#[derive(Default)]
pub(super) struct LagHistory {
    /// Oldest first. Only the first can be as old as `LAG_CONFIRMATION`.
    readings: VecDeque<(Instant, i64)>,
    /// The reading of the wall clock that gives the earliest time when the monotonic clock continues it.
    earliest: Option<(Instant, Timestamp)>,
    /// Whether another node has been seen running.
    pub(super) has_seen_others: bool,
    /// The median of the running nodes' lags, or the greater one of two.
    median_millis: Option<i64>,
    /// The lag on which all running nodes agree.
    pub(super) agreed: Option<ClockLag>,
}

impl LagHistory {
    /// Reads the wall clock. `now` is from the store clock.
    pub(super) fn measure(&mut self, now: Timestamp) {
        self.record(Instant::now(), Timestamp::now(), now);
    }

    /// A jump forward while the process runs is no downtime, and does not count.
    fn record(&mut self, monotonic: Instant, wall_clock: Timestamp, now: Timestamp) {
        let continued = self.earliest.map(|(at, date)| date.plus(monotonic.duration_since(at)));
        if continued.is_none_or(|continued| wall_clock < continued) {
            self.earliest = Some((monotonic, wall_clock));
        }
        let date = continued.map_or(wall_clock, |continued| continued.min(wall_clock));
        self.readings.push_back((monotonic, date.as_millis().saturating_sub(now.as_millis())));
        while self.readings.get(1).is_some_and(|(at, _)| monotonic.duration_since(*at) >= LAG_CONFIRMATION) {
            self.readings.pop_front();
        }
    }

    /// Returns the lag by this node's wall clock; `None` before the first reading.
    pub(super) fn own(&self) -> Option<ClockLag> {
        let watched = self.readings.back()?.0.duration_since(self.readings.front()?.0);
        let millis = self.readings.iter().map(|(_, millis)| *millis).min()?;
        Some(ClockLag { millis, is_confirmed: watched >= LAG_CONFIRMATION })
    }

    /// Takes note of the lags of the other running nodes; `None` for one that states none. `is_shared` means that
    /// there can be other nodes.
    pub(super) fn compare(&mut self, others: &[Option<ClockLag>], is_shared: bool) {
        let Some(own) = self.own() else { return };
        let mut stated: Vec<i64> = others.iter().flatten().map(|lag| lag.millis).collect();
        stated.push(own.millis);
        stated.sort_unstable();
        self.median_millis = stated.get(stated.len() / 2).copied();
        self.agreed = if !others.is_empty() {
            others.iter().try_fold(own, |agreed, other| other.map(|other| agreed.agreed(other)))
        } else if self.has_seen_others {
            self.agreed.map(|agreed| agreed.agreed(own))
        } else {
            // Nodes that start together need a moment to see each other.
            (!is_shared || self.readings.len() > 1).then_some(own)
        };
    }

    /// Returns `wall_clock`, or the time of the other nodes if it is clearly behind them. `now` is from the store
    /// clock.
    pub(super) fn not_behind(&self, wall_clock: Timestamp, now: Timestamp) -> Timestamp {
        let usual = self.median_millis.map(|lag| Timestamp::from_millis(now.as_millis().saturating_add(lag)));
        usual.filter(|usual| usual.since(wall_clock) > WALL_CLOCK_TOLERANCE).unwrap_or(wall_clock)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 24 * 60 * 60 * 1000;

    #[test]
    fn long_downtime_counts_once_confirmed() {
        let at = Timestamp::from_secs;
        // The message was scheduled at a lag of 500 seconds.
        let due = |seconds: i64, is_confirmed| {
            ClockLag { millis: seconds * 1000, is_confirmed }.due(at(10_000), at(10_500)).as_secs()
        };
        assert_eq!([due(500, false), due(510, false), due(0, true)], [10_000, 9_990, 10_000]);
        assert_eq!([due(4_100, false), due(4_100, true)], [10_000, 6_400]);
    }

    /// Returns the history of a process that has measured these lags, one each minute.
    fn history(lags: &[i64]) -> LagHistory {
        let start = Instant::now();
        let mut history = LagHistory::default();
        for (minute, lag) in (0_u32..).zip(lags) {
            let now = Timestamp::from_secs(60 * i64::from(minute));
            let wall_clock = Timestamp::from_millis(now.as_millis() + lag);
            history.record(start + Duration::from_secs(60) * minute, wall_clock, now);
        }
        history
    }

    fn lag(millis: i64, is_confirmed: bool) -> ClockLag {
        ClockLag { millis, is_confirmed }
    }

    #[test]
    fn jump_of_wall_clock_is_no_downtime() {
        assert_eq!(history(&[DAY_MS]).own(), Some(lag(DAY_MS, false)));
        assert_eq!(history(&[DAY_MS; 11]).own(), Some(lag(DAY_MS, true)));
        let mut lags = [DAY_MS; 30];
        lags[1] = 5;
        assert_eq!(history(&lags).own(), Some(lag(5, true)));
    }

    #[test]
    fn one_node_of_several_never_decides() {
        let mut ahead = history(&[DAY_MS; 11]);
        ahead.has_seen_others = true;
        ahead.compare(&[None], true);
        assert_eq!(ahead.agreed, None, "beside a node that states no lag");
        ahead.compare(&[Some(lag(7, false))], true);
        assert_eq!(ahead.agreed, Some(lag(7, true)));
        ahead.compare(&[], true);
        assert_eq!(ahead.agreed, Some(lag(7, true)), "after the other has stopped");

        let mut started = history(&[5]);
        started.compare(&[], true);
        assert_eq!(started.agreed, None);
        started.compare(&[], false);
        assert_eq!(started.agreed, Some(lag(5, false)));
    }

    #[test]
    fn node_that_is_behind_takes_date_of_others() {
        let at = Timestamp::from_millis;
        let mut behind = history(&[0]);
        behind.compare(&[Some(lag(DAY_MS, true))], true);
        assert_eq!(behind.not_behind(at(9), at(9)), at(DAY_MS + 9));
        behind.compare(&[Some(lag(DAY_MS, true)), Some(lag(2000, true))], true);
        assert_eq!(behind.not_behind(at(9), at(9)), at(9));
    }
}
