//! Planned S3 faults and request counts. Random faults are drawn from a seed, which a failed test prints.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use sterna_storage_bodies::RequestKind;

use super::distance::Link;

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// 503 with the code SlowDown; the request is not executed.
    SlowDown,
    /// 500 with the code InternalError; the request is not executed.
    InternalError,
    /// 404, as from a proxy while the service behind it starts; the request is not executed. Not in
    /// [`Self::ALL`], because the client cannot overcome it by retrying.
    NotThere,
    /// A response with this HTTP status and S3 error code; the request is not executed. Not in [`Self::ALL`].
    Refused(u16, &'static str),
    /// No response; the request is not executed.
    NoAnswer,
    /// The connection is reset; the request is not executed.
    Reset,
    /// The request is executed, but only half of the response is sent. A response without a body is lost
    /// completely.
    Truncated,
    /// The request is executed, and the response is delayed.
    Slow(Duration),
    /// The request is executed, and the connection is reset before the response.
    LostAnswer,
}

impl Fault {
    /// All faults that the client overcomes by retrying. The delay of [`Self::Slow`] is 100 ms.
    pub const ALL: [Self; 7] = [
        Self::SlowDown,
        Self::InternalError,
        Self::NoAnswer,
        Self::Reset,
        Self::Truncated,
        Self::Slow(Duration::from_millis(100)),
        Self::LostAnswer,
    ];

    /// Returns the faults of an overloaded service. Leaves out [`Self::NoAnswer`], because that fault makes a
    /// request wait for its whole timeout.
    pub fn common(slow: Duration) -> [Self; 6] {
        [
            Self::SlowDown,
            Self::InternalError,
            Self::Reset,
            Self::Truncated,
            Self::LostAnswer,
            Self::Slow(slow),
        ]
    }
}

/// The server's faults. They can be changed while the server runs.
#[derive(Debug, Default)]
pub struct S3Faults {
    state: Mutex<State>,
    link: Link,
}

#[derive(Debug, Default)]
struct State {
    is_away: bool,
    ignores_conditions: bool,
    demands_checksums: bool,
    next: VecDeque<(RequestKind, Fault)>,
    chance: Option<(StdRng, f64, Vec<Fault>)>,
    asked: BTreeMap<RequestKind, u64>,
    failed: u64,
    refused: u64,
}

impl S3Faults {
    /// Returns the link that delays and counts the requests.
    pub fn link(&self) -> &Link {
        &self.link
    }

    /// Queues a fault for requests of this kind. Each such request takes the next fault from the queue.
    pub fn next(&self, kind: RequestKind, fault: Fault) {
        self.state.lock().next.push_back((kind, fault));
    }

    /// Returns the number of planned faults that have not occurred yet.
    pub fn left(&self) -> usize {
        self.state.lock().next.len()
    }

    /// From now on, each request gets a fault with this `probability`. The fault is drawn from `faults`.
    pub fn chance(&self, seed: u64, probability: f64, faults: &[Fault]) {
        self.state.lock().chance = Some((StdRng::seed_from_u64(seed), probability, faults.to_vec()));
    }

    /// Removes all faults.
    pub fn clear(&self) {
        let mut state = self.state.lock();
        (state.is_away, state.chance) = (false, None);
        state.next.clear();
    }

    /// Makes the server unavailable, or available again. While it is unavailable, every connection is reset.
    pub fn set_away(&self, away: bool) {
        self.state.lock().is_away = away;
    }

    /// Returns whether the server is unavailable.
    pub fn is_away(&self) -> bool {
        self.state.lock().is_away
    }

    /// Returns the number of connections that the server has refused while it was unavailable.
    pub fn refused(&self) -> u64 {
        self.state.lock().refused
    }

    /// Returns whether a new connection must be refused, and then counts it.
    pub(super) fn refuses_connection(&self) -> bool {
        let mut state = self.state.lock();
        state.refused += u64::from(state.is_away);
        state.is_away
    }

    /// Makes create-only writes overwrite existing objects from now on, as they do on Garage.
    pub fn ignore_conditions(&self) {
        self.state.lock().ignores_conditions = true;
    }

    /// Refuses writes without a checksum from now on, as Amazon S3 does with Object Lock.
    pub fn demand_checksums(&self) {
        self.state.lock().demands_checksums = true;
    }

    pub(super) fn demands_checksums(&self) -> bool {
        self.state.lock().demands_checksums
    }

    pub(super) fn ignores_conditions(&self) -> bool {
        self.state.lock().ignores_conditions
    }

    /// Returns the number of requests of this kind. Failed requests are counted, except those that arrived
    /// while the server was unavailable.
    pub fn asked(&self, kind: RequestKind) -> u64 {
        self.state.lock().asked.get(&kind).copied().unwrap_or(0)
    }

    /// Returns the number of requests into which a fault was injected.
    pub fn failed(&self) -> u64 {
        self.state.lock().failed
    }

    /// Counts a request, and returns the fault to inject into it, if any.
    pub(super) fn meet(&self, kind: RequestKind) -> Option<Fault> {
        let mut state = self.state.lock();
        if state.is_away {
            return Some(Fault::Reset);
        }
        *state.asked.entry(kind).or_default() += 1;
        let fault = match state.next.iter().position(|(of, _)| *of == kind) {
            Some(at) => state.next.remove(at).map(|(_, fault)| fault),
            None => state.drawn(),
        };
        state.failed += u64::from(fault.is_some());
        fault
    }
}

impl State {
    /// Draws a random fault.
    fn drawn(&mut self) -> Option<Fault> {
        let (dice, probability, faults) = self.chance.as_mut()?;
        dice.random_bool(*probability).then(|| faults[dice.random_range(0..faults.len())])
    }
}
