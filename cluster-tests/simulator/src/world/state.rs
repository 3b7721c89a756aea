//! The state of the whole simulation.

use std::hash::Hash;
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::StdRng;

use super::machine::MachineId;
use super::network::Network;
use super::process::Process;
use super::record::{Detail, Entry, Finding, Record};
use super::watchdog::{PATIENCE, Watchdog};

/// The properties that all machines of a run share.
#[derive(Debug, Clone)]
pub(crate) struct Physics {
    /// The delay of a packet between two sites.
    pub(crate) distance: Duration,
    /// A process gets at most one turn in this time, as on a busy machine. Longer ticks save real time.
    pub(crate) tick: Duration,
    /// The longest time of a sync on a sound disk.
    pub(crate) sync_time: Duration,
    pub(crate) processors: u8,
    /// The probabilities that a thread gives way, or stalls, after a system call.
    pub(crate) preemption: f64,
    pub(crate) stalls: f64,
}

/// Answers a datagram at once, or drops it.
pub(super) type Responder = Box<dyn FnMut(&[u8]) -> Option<Vec<u8>>>;

pub(super) struct State {
    pub(super) physics: Physics,
    pub(super) network: Network,
    pub(super) processes: Vec<Process>,
    /// The only UDP service, and its machine.
    pub(super) responder: Option<(MachineId, Responder)>,
    pub(super) random: StdRng,
    pub(super) record: Record,
    pub(super) watchdog: Watchdog,
}

impl State {
    pub(super) fn new(seed: u64, physics: Physics) -> Self {
        Self {
            network: Network::new(!seed, physics.distance),
            physics,
            processes: Vec::new(),
            responder: None,
            random: StdRng::seed_from_u64(seed),
            record: Record::default(),
            watchdog: Watchdog::start(PATIENCE),
        }
    }

    pub(super) fn now(&self) -> Duration {
        self.network.events.now
    }

    pub(super) fn note(&mut self, detail: Detail, source: &str, text: String) {
        let at = self.now();
        (at, &text).hash(&mut self.record.hash);
        self.record.timeline.push(Entry { at, detail, source: source.into(), text });
    }

    /// Ends the run with a finding, unless it has one.
    pub(super) fn fail(&mut self, rule: &str, subject: &str, evidence: String) {
        if self.record.finding.is_none() {
            self.note(Detail::Story, "auditor", format!("{rule}: {evidence}"));
            self.record.finding = Some(Finding { rule: rule.into(), subject: subject.into(), evidence });
        }
    }
}
