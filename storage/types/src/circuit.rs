//! The state of a circuit breaker: after consecutive failures, callers skip a service, except for one probe in
//! each interval.

use std::time::{Duration, Instant};

/// What a caller may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permit {
    /// Use the service, because the circuit is closed.
    Pass,
    /// Test whether the service has recovered.
    Probe,
    /// Do without the service.
    Skip,
}

/// The circuit of one service.
#[derive(Debug)]
pub struct Circuit {
    threshold: u32,
    probe_interval: Duration,
    /// Number of failures since the last success.
    failures: u32,
    next_probe: Option<Instant>,
}

impl Circuit {
    /// Creates a closed circuit, which `threshold` consecutive failures open.
    pub const fn new(threshold: u32, probe_interval: Duration) -> Self {
        Self { threshold, probe_interval, failures: 0, next_probe: None }
    }

    /// Returns the time of the next probe, or `None` while the circuit is closed.
    pub fn next_probe(&self) -> Option<Instant> {
        self.next_probe
    }

    /// Returns what to do now. One caller in each interval gets [`Permit::Probe`].
    pub fn permit(&mut self, now: Instant) -> Permit {
        match self.next_probe {
            None => Permit::Pass,
            Some(next_probe) if now < next_probe => Permit::Skip,
            Some(_) => {
                self.next_probe = Some(now + self.probe_interval);
                Permit::Probe
            }
        }
    }

    /// Closes the circuit. Returns whether it was open.
    pub fn succeeded(&mut self) -> bool {
        self.failures = 0;
        self.next_probe.take().is_some()
    }

    /// Counts a failure. Returns whether this failure opens the circuit.
    pub fn failed(&mut self, now: Instant) -> bool {
        self.failures = self.failures.saturating_add(1);
        self.failures >= self.threshold && self.next_probe.replace(now + self.probe_interval).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_consecutive_failures_open_circuit() {
        let interval = Duration::from_secs(5);
        let mut circuit = Circuit::new(2, interval);
        let now = Instant::now();
        assert_eq!([circuit.failed(now), circuit.succeeded(), circuit.failed(now)], [false; 3]);
        assert_eq!(circuit.permit(now), Permit::Pass);
        assert_eq!([circuit.failed(now), circuit.failed(now + interval)], [true, false]);
        assert_eq!(circuit.permit(now + interval), Permit::Skip, "a further failure delays the probe");
        assert_eq!(circuit.permit(now + 2 * interval), Permit::Probe);
        assert!(circuit.succeeded() && circuit.next_probe().is_none());
    }
}
