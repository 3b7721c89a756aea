//! Detects that another node has stopped. A running node keeps changing a value in the store, so a value that
//! stays the same shows that the node has stopped. Uses only the observer's monotonic clock.

use std::time::Duration;

use tokio::time::Instant;

/// The last value that was read, and the time at which that value was first seen.
pub struct LastSeen<T> {
    value: T,
    since: Instant,
}

impl<T: PartialEq> LastSeen<T> {
    /// Records the first value. `after_read` is a time just after the read finished.
    pub fn new(value: T, after_read: Instant) -> Self {
        Self { value, since: after_read }
    }

    /// Returns the last value.
    pub fn value(&self) -> &T {
        &self.value
    }

    /// Records the value of another read. Returns whether it has changed.
    pub fn update(&mut self, value: T, after_read: Instant) -> bool {
        let changed = self.value != value;
        if changed {
            *self = Self::new(value, after_read);
        }
        changed
    }

    /// Returns how long the value has been unchanged. `before_read` is the start time of a read that returned
    /// the same value. The exact moment of a read is unknown, so the result is a lower bound: the time from
    /// the end of the first read that returned this value to the start of the last such read.
    pub fn unchanged_for(&self, before_read: Instant) -> Duration {
        before_read.saturating_duration_since(self.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_time_between_reads_counts() {
        let start = Instant::now();
        let at = |secs| start + Duration::from_secs(secs);
        let mut seen = LastSeen::new(1, at(2));
        assert_eq!(seen.unchanged_for(at(1)), Duration::ZERO);
        assert!(!seen.update(1, at(9)));
        assert_eq!(seen.unchanged_for(at(7)), Duration::from_secs(5));
        assert!(seen.update(2, at(9)));
        assert_eq!((*seen.value(), seen.unchanged_for(at(10))), (2, Duration::from_secs(1)));
    }
}
