//! A machine: its address, clocks and disk.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use sterna_simulator_wire::Disk;

use super::power_loss::Unsynced;

/// The wall clock at the start: 2027-01-01 12:00 UTC.
const START_OF_TIME_SECONDS: u64 = 1_798_804_800;
/// The monotonic clock at the start.
const UPTIME: Duration = Duration::from_secs(10 * 24 * 3600);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MachineId(pub(super) usize);

pub(crate) struct Machine {
    pub(crate) name: String,
    pub(crate) address: Ipv4Addr,
    /// Packets between machines of different sites take longer.
    pub(crate) site: usize,
    /// What its processes see as `/`.
    pub(crate) folder: PathBuf,
    pub(crate) has_power: bool,
    pub(crate) clock: Clock,
    /// When a process has last tried to remove each file that did not exist, by the path below `folder`.
    pub(crate) missed_removals: BTreeMap<String, Duration>,
    pub(super) disk: Disk,
    pub(super) unsynced: Unsynced,
}

/// The clocks of a machine, as a function of the simulation's time.
pub(crate) struct Clock {
    since: Duration,
    monotonic: Duration,
    rate: f64,
    /// Error of the wall clock, besides that which a wrong rate has caused.
    pub(crate) error_ms: i64,
}

impl Clock {
    pub(super) fn new() -> Self {
        Self { since: Duration::ZERO, monotonic: UPTIME, rate: 1.0, error_ms: 0 }
    }

    pub(super) fn monotonic(&self, now: Duration) -> Duration {
        self.monotonic + (now - self.since).mul_f64(self.rate)
    }

    /// Returns the first time at which the monotonic clock has reached a value.
    pub(super) fn time_of(&self, monotonic: Duration) -> Duration {
        self.since + monotonic.saturating_sub(self.monotonic).div_f64(self.rate) + Duration::from_nanos(2)
    }

    pub(super) fn wall_offset_ns(&self) -> u64 {
        let offset = Duration::from_secs(START_OF_TIME_SECONDS) - UPTIME;
        (offset.as_nanos() as u64).saturating_add_signed(self.error_ms * 1_000_000)
    }

    pub(crate) fn set_rate(&mut self, now: Duration, rate: f64) {
        *self = Self { since: now, monotonic: self.monotonic(now), rate, ..*self };
    }
}
