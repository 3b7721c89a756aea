//! Lets periodic work run together. Reads that begin at the same moment share a read version and packets, commits
//! share a log entry and its sync, and the threads wake once.
//!
//! The wall clock only chooses the moment within an interval. Whatever it shows, a pause is at most a tenth
//! shorter than its interval, and at most [`EARLY`] longer.

use std::time::Duration;

use sterna_storage_types::Timestamp;

/// Time between two ticks.
const TICK: Duration = Duration::from_secs(1);
/// Work with this or a longer interval is too rare to be worth moving.
const RARE: Duration = Duration::from_secs(60);
/// A pause that would end this shortly before a tick is extended to it.
const EARLY: Duration = Duration::from_millis(10);

/// Returns the next pause of work that repeats at `interval`. After about ten seconds of short rounds, the pauses
/// end at whole seconds.
pub fn until_tick(interval: Duration) -> Duration {
    pause_towards(TICK, interval, Timestamp::now())
}

/// Like [`until_tick`], for a renewal that all nodes commit. After ten rounds, the pauses of all nodes end at the
/// same multiples of `interval`.
pub fn until_common_tick(interval: Duration) -> Duration {
    pause_towards(interval, interval, Timestamp::now())
}

/// Returns a pause from `now` that moves the next round towards a multiple of `grid`.
fn pause_towards(grid: Duration, interval: Duration, now: Timestamp) -> Duration {
    if !(TICK..RARE).contains(&interval) {
        return interval;
    }
    let longest = interval + EARLY;
    let past_tick_ms = now.plus(longest).as_millis().rem_euclid(grid.as_millis() as i64);
    (longest - Duration::from_millis(past_tick_ms.unsigned_abs())).max(interval - interval / 10)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const ROUND: Duration = Duration::from_millis(7);

    /// Returns the times at which the twelfth rounds begin, of workers that started at any moment of 15 seconds.
    fn later_rounds(grid: Duration, interval: Duration) -> BTreeSet<i64> {
        let next = |begun: Timestamp, _| {
            let ended = begun.plus(ROUND);
            let pause = pause_towards(grid, interval, ended);
            assert!((interval * 9 / 10..=interval + EARLY).contains(&pause), "{pause:?} for {interval:?}");
            ended.plus(pause)
        };
        (0..15_000).map(|start| (0..12).fold(Timestamp::from_millis(start), next).as_millis()).collect()
    }

    #[test]
    fn rounds_meet_and_keep_their_intervals() {
        for interval in [1, 2, 3, 5, 30].map(Duration::from_secs) {
            for grid in [TICK, interval] {
                let times = later_rounds(grid, interval);
                assert!(times.iter().all(|time| time % grid.as_millis() as i64 == 0), "{times:?}");
            }
        }
    }

    #[test]
    fn short_and_long_intervals_stay_exact() {
        for interval in [Duration::ZERO, Duration::from_millis(500), RARE, Duration::MAX] {
            assert_eq!([until_tick(interval), until_common_tick(interval)], [interval; 2]);
        }
    }
}
