//! Exponential backoff: how long to wait before each retry.

use std::time::Duration;

/// Delays between retries. Each delay is twice the previous delay, up to a maximum.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    // Lower bound of the random factor; 1 without jitter.
    min_factor: f64,
    failures: u32,
}

impl Backoff {
    /// Starts with `first`, and doubles up to `max`.
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max, min_factor: 1.0, failures: 0 }
    }

    /// Multiplies each delay by a random factor between `min_factor` and 1, so that clients that failed
    /// together do not retry together. `min_factor` must be between 0 and 1.
    #[must_use]
    pub const fn with_jitter(self, min_factor: f64) -> Self {
        Self { min_factor, ..self }
    }

    /// Sets the number of failures so far, for callers that count failures themselves.
    #[must_use]
    pub const fn after(self, failures: u32) -> Self {
        Self { failures, ..self }
    }

    /// Returns the delay before the next retry, and doubles the following delay.
    pub fn next_delay(&mut self) -> Duration {
        let longest = self.longest_delay();
        self.failures = self.failures.saturating_add(1);
        if self.min_factor < 1.0 {
            longest.mul_f64(rand::random_range(self.min_factor..1.0))
        } else {
            longest
        }
    }

    /// Returns the next delay without jitter, and changes nothing.
    pub fn longest_delay(&self) -> Duration {
        self.first.saturating_mul(2u32.saturating_pow(self.failures)).min(self.max)
    }

    /// Returns whether the delays have reached their maximum.
    pub fn is_at_max(&self) -> bool {
        self.longest_delay() >= self.max
    }

    /// Starts again with the first delay, after a success.
    pub const fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Duration = Duration::from_millis(100);
    const MAX: Duration = Duration::from_millis(500);

    #[test]
    fn delays_double_up_to_maximum() {
        let mut backoff = Backoff::new(FIRST, MAX);
        let delays = [(); 5].map(|()| backoff.next_delay().as_millis());
        assert_eq!(delays, [100, 200, 400, 500, 500]);
        assert!(backoff.is_at_max());
    }

    #[test]
    fn reset_restarts_with_first_delay() {
        let mut backoff = Backoff::new(FIRST, MAX).after(2);
        assert_eq!(backoff.next_delay(), FIRST * 4);
        backoff.reset();
        assert_eq!(backoff.next_delay(), FIRST);
    }

    #[test]
    fn jitter_only_shortens_delays() {
        for failures in 0..100 {
            let mut backoff = Backoff::new(FIRST, MAX).with_jitter(0.5).after(failures);
            let longest = backoff.longest_delay();
            let delay = backoff.next_delay();
            assert!(delay >= longest / 2 && delay <= longest, "{delay:?} of {longest:?}");
        }
    }

    #[test]
    fn many_failures_do_not_overflow() {
        let mut backoff = Backoff::new(FIRST, Duration::MAX).after(u32::MAX);
        assert!(backoff.next_delay() > Duration::from_secs(1 << 28));
        assert!(backoff.next_delay() > Duration::from_secs(1 << 28));
    }
}
