//! Measures the CPU time of a load, with the background work that it causes.

use std::time::{Duration, Instant};

use super::site::PACKING_SECONDS;
use crate::host::meter::pause;
use crate::host::process::cpu_seconds;

/// Share of a core below which a process counts as idle.
const IDLE_CORES: f64 = 0.045;
/// Longest wait for background work.
pub(super) const BACKGROUND: Duration = Duration::from_secs(60);

/// A running measurement.
pub(super) struct CostMeter {
    roots: Vec<u32>,
    before: Vec<f64>,
}

/// The result of a measurement.
pub(super) struct Cost {
    /// CPU seconds of each process with its descendants.
    pub(super) seconds: Vec<f64>,
    /// Whether the background work ended within [`BACKGROUND`]. If not, its rest is missing.
    pub(super) is_complete: bool,
}

impl CostMeter {
    pub(super) fn start(roots: Vec<u32>) -> Self {
        Self { before: roots.iter().map(|root| cpu_seconds(&[*root])).collect(), roots }
    }

    /// Waits until the server has been idle for a second. What it would have used during the wait without any
    /// load, as measured in that second, does not count.
    pub(super) fn finish(self) -> Cost {
        let ended = Instant::now();
        let at_end = self.used();
        let mut last = at_end.clone();
        while ended.elapsed() < BACKGROUND {
            pause(Duration::from_secs(1));
            let now = self.used();
            let idle: Vec<f64> = now.iter().zip(&last).map(|(now, last)| now - last).collect();
            let waited = ended.elapsed();
            if waited.as_secs() > PACKING_SECONDS
                && idle.iter().sum::<f64>() <= IDLE_CORES * idle.len() as f64
            {
                let seconds =
                    (0..now.len()).map(|at| (now[at] - idle[at] * waited.as_secs_f64()).max(at_end[at]));
                return Cost { seconds: seconds.collect(), is_complete: true };
            }
            last = now;
        }
        Cost { seconds: last, is_complete: false }
    }

    fn used(&self) -> Vec<f64> {
        self.roots.iter().zip(&self.before).map(|(root, before)| cpu_seconds(&[*root]) - before).collect()
    }
}

impl Cost {
    /// Returns the milliseconds of all processes for each of `count` things.
    pub(super) fn each_ms(&self, count: usize) -> f64 {
        self.seconds.iter().sum::<f64>() * 1_000.0 / count as f64
    }
}
