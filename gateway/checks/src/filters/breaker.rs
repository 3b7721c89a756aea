//! Circuit breaker of a filter. After several consecutive failures the filter is skipped, until it has
//! scanned a test message successfully. For a milter, one real message serves as the test. The breaker closes
//! if the milter makes any decision on that message.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_types::circuit::{Circuit, Permit};

/// Number of consecutive failures of a filter after which mail no longer waits for that filter.
pub(super) const FILTER_FAILURES: u32 = 3;
/// While a filter is unavailable, one message per interval is sent to it to test whether it has recovered.
pub(super) const FILTER_TEST_INTERVAL: Duration = Duration::from_secs(30);

/// Tracks the consecutive failures of one filter.
#[derive(Debug)]
pub(super) struct CircuitBreaker(Mutex<Circuit>);

impl Default for CircuitBreaker {
    fn default() -> Self {
        Self(Mutex::new(Circuit::new(FILTER_FAILURES, FILTER_TEST_INTERVAL)))
    }
}

impl CircuitBreaker {
    pub(super) fn permit(&self, now: Instant) -> Permit {
        self.0.lock().permit(now)
    }

    pub(super) fn succeeded(&self) {
        self.0.lock().succeeded();
    }

    /// Counts a failure. Returns `true` if this failure opens the breaker.
    pub(super) fn failed(&self, now: Instant) -> bool {
        self.0.lock().failed(now)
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
        assert_eq!((breaker.permit(later), breaker.permit(later)), (Permit::Probe, Permit::Skip));
        breaker.succeeded();
        assert_eq!(breaker.permit(later), Permit::Pass);
    }
}
