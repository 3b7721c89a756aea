//! Circuit breaker of a filter. After several consecutive failures the filter is skipped, until it has
//! scanned a test message successfully. For a milter, one real message serves as the test. The breaker closes
//! if the milter makes any decision on that message.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Number of consecutive failures of a filter after which mail no longer waits for that filter.
pub(super) const FILTER_FAILURES: u32 = 3;
/// While a filter is unavailable, one message per interval is sent to it to test whether it has recovered.
pub(super) const FILTER_TEST_INTERVAL: Duration = Duration::from_secs(30);

/// Tracks the consecutive failures of one filter.
#[derive(Debug, Default)]
pub(super) struct CircuitBreaker {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Number of failures since the last success.
    failures: u32,
    /// When the next test message may be sent; `None` while the breaker is closed.
    test_at: Option<Instant>,
}

/// What to do with a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Permit {
    /// Scan the message.
    Scan,
    /// Scan a test message first.
    Test,
    /// Skip the filter, because it is unavailable.
    Skip,
}

impl CircuitBreaker {
    /// Returns what to do now. Only one caller at a time gets [`Permit::Test`].
    pub(super) fn permit(&self, now: Instant) -> Permit {
        let mut state = self.state.lock();
        match state.test_at {
            None => Permit::Scan,
            Some(test_at) if now < test_at => Permit::Skip,
            Some(_) => {
                state.test_at = Some(now + FILTER_TEST_INTERVAL);
                Permit::Test
            }
        }
    }

    pub(super) fn succeeded(&self) {
        *self.state.lock() = State::default();
    }

    /// Counts a failure. Returns `true` if this failure opens the breaker.
    pub(super) fn failed(&self, now: Instant) -> bool {
        let mut state = self.state.lock();
        state.failures += 1;
        let opens = state.failures >= FILTER_FAILURES && state.test_at.is_none();
        if state.failures >= FILTER_FAILURES {
            state.test_at = Some(now + FILTER_TEST_INTERVAL);
        }
        opens
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn breaker_closes_after_test_message() {
        let breaker = CircuitBreaker::default();
        let start = Instant::now();
        let failures: Vec<bool> = (0..FILTER_FAILURES + 1).map(|_| breaker.failed(start)).collect();
        assert_eq!(failures.iter().filter(|opens| **opens).count(), 1);
        assert_eq!(breaker.permit(start), Permit::Skip);
        let later = start + FILTER_TEST_INTERVAL;
        assert_eq!((breaker.permit(later), breaker.permit(later)), (Permit::Test, Permit::Skip));
        breaker.succeeded();
        assert_eq!(breaker.permit(later), Permit::Scan);
    }
}
