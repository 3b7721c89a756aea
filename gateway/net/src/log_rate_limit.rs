//! Rate limit for log lines that could repeat quickly.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Allows one log line per interval, and counts the lines that were suppressed.
#[derive(Debug)]
pub struct LogRateLimit {
    every: Duration,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    said: Option<Instant>,
    unsaid: u64,
}

impl LogRateLimit {
    /// Creates a limit of one line per interval `every`.
    pub fn new(every: Duration) -> Self {
        Self { every, state: Mutex::default() }
    }

    /// If a line may be logged now, returns the number of lines that were suppressed since the last logged
    /// line. Otherwise returns `None`.
    pub fn allow(&self, now: Instant) -> Option<u64> {
        let mut state = self.state.lock();
        if state.said.is_some_and(|said| now.saturating_duration_since(said) < self.every) {
            state.unsaid += 1;
            return None;
        }
        state.said = Some(now);
        Some(std::mem::take(&mut state.unsaid))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suppressed_log_lines_are_counted() {
        let occasion = LogRateLimit::new(Duration::from_secs(60));
        let now = Instant::now();
        let after = |seconds| now + Duration::from_secs(seconds);
        assert_eq!(occasion.allow(now), Some(0));
        assert_eq!((occasion.allow(after(1)), occasion.allow(after(59))), (None, None));
        assert_eq!(occasion.allow(after(60)), Some(2));
        assert_eq!((occasion.allow(after(119)), occasion.allow(after(120))), (None, Some(1)));
    }
}
