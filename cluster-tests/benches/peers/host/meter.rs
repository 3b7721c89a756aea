//! Measures how much CPU time went to other programs and other virtual machines during a measurement.

use std::fs;
use std::time::{Duration, Instant};

use super::process::{TICKS_PER_SECOND, cpu_seconds};
use crate::server::Server;

/// A running measurement.
pub(crate) struct Meter {
    roots: Vec<u32>,
    machine: Times,
    server_s: f64,
    client_s: f64,
}

/// CPU time that went neither to the server nor to the benchmark's client.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Load {
    /// Share of all CPU time that other programs and the kernel's threads used, from 0 to 1.
    pub(crate) others: f64,
    /// Share of all CPU time that the host gave to other virtual machines, from 0 to 1.
    pub(crate) stolen: f64,
}

impl Load {
    /// Returns the maximum of the two loads, field by field.
    pub(crate) fn worse(self, other: Self) -> Self {
        Self { others: self.others.max(other.others), stolen: self.stolen.max(other.stolen) }
    }
}

/// CPU time of all cores together since the machine started.
#[derive(Debug, Clone, Copy)]
struct Times {
    busy_s: f64,
    stolen_s: f64,
    all_s: f64,
}

impl Times {
    fn now() -> Self {
        let stat = fs::read_to_string("/proc/stat").unwrap_or_default();
        let line = stat.lines().next().unwrap_or_default();
        // The fields are user, nice, system, idle, iowait, irq, softirq and steal (proc(5)). Guest time is
        // included in user time.
        let ticks: Vec<f64> =
            line.split_whitespace().skip(1).take(8).filter_map(|field| field.parse().ok()).collect();
        let all: f64 = ticks.iter().sum();
        let idle: f64 = ticks.iter().skip(3).take(2).sum();
        let stolen = ticks.get(7).copied().unwrap_or_default();
        let seconds = |ticks: f64| ticks / TICKS_PER_SECOND;
        Self { busy_s: seconds(all - idle - stolen), stolen_s: seconds(stolen), all_s: seconds(all) }
    }
}

impl Meter {
    /// Starts a measurement.
    pub(crate) fn start(server: &dyn Server) -> Self {
        Self::of(server.roots())
    }

    /// Starts a measurement of the server that consists of these processes and their descendants.
    pub(crate) fn of(roots: Vec<u32>) -> Self {
        let server_s = cpu_seconds(&roots);
        let client_s = own_seconds();
        Self { machine: Times::now(), roots, server_s, client_s }
    }

    /// Returns the load since the start of the measurement.
    pub(crate) fn read(&self) -> Load {
        let now = Times::now();
        let server_s = cpu_seconds(&self.roots) - self.server_s;
        let ours = server_s + own_seconds() - self.client_s;
        let all = (now.all_s - self.machine.all_s).max(0.01);
        Load {
            others: ((now.busy_s - self.machine.busy_s - ours) / all).max(0.0),
            stolen: (now.stolen_s - self.machine.stolen_s) / all,
        }
    }
}

/// Returns the CPU seconds of this process. Its children are excluded, because the servers are among them.
fn own_seconds() -> f64 {
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let rest = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    let ticks = rest.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<u64>().ok());
    ticks.sum::<u64>() as f64 / TICKS_PER_SECOND
}

/// Waits until the server has used almost no CPU time for two seconds, but not longer than `longest`.
pub(crate) fn wait_until_quiet(roots: &[u32], longest: Duration) {
    wait_for_quiet_steps(roots, Duration::from_millis(500), longest);
}

/// As [`wait_until_quiet`], but 0.4 seconds are enough. Waits for at most a minute.
pub(crate) fn wait_for_lull(roots: &[u32]) {
    wait_for_quiet_steps(roots, Duration::from_millis(100), Duration::from_secs(60));
}

fn wait_for_quiet_steps(roots: &[u32], step: Duration, longest: Duration) {
    const QUIET_STEPS: u32 = 4;
    let deadline = Instant::now() + longest;
    // Each idle node of a cluster uses some CPU time for heartbeats. The clock has a resolution of 0.01 s.
    let idle_s = (0.02 * step.as_secs_f64() + 0.01) * roots.len() as f64;
    let mut quiet = 0;
    let mut before = cpu_seconds(roots);
    while quiet < QUIET_STEPS && Instant::now() < deadline {
        pause(step);
        let now = cpu_seconds(roots);
        let is_quiet = now - before <= idle_s;
        quiet = if is_quiet { quiet + 1 } else { 0 };
        before = now;
    }
}

/// Sleeps for `time`. Clippy disallows `std::thread::sleep` because tests should wait for a condition, but a
/// benchmark also needs fixed delays.
pub(crate) fn pause(time: Duration) {
    let deadline = Instant::now() + time;
    while let Some(left) = deadline.checked_duration_since(Instant::now()).filter(|left| !left.is_zero()) {
        std::thread::park_timeout(left);
    }
}
