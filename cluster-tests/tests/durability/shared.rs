//! State shared by all clients: the servers, the current fault, the longest waits during faults, and the
//! number of steps that all clients have made. A step is one write or one read of a line by a client.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Condvar, Mutex};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};
use std::{fmt, io};

use sterna_cluster_tests::host::TIMEOUT;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Service, TestServer, address};
use sterna_cluster_tests::test_env::is_thorough;

use super::ledger::Ledger;
use super::message::ACCOUNTS;

/// Faults of the servers.
#[derive(Debug, Default)]
struct State {
    /// The current fault, if any. While there is no fault, clients expect a response to every command.
    ongoing: Option<&'static str>,
    /// The last fault, and when it ended.
    last: Option<(&'static str, Instant)>,
    faults: u64,
    /// When the current fault began, or last needed steps of the clients. `None` while the test waits for steps.
    waiting_since: Option<Instant>,
    /// The longest wait of a client for an acknowledgement, by kind of fault.
    waits: BTreeMap<&'static str, Duration>,
    /// Temporary rejections, by kind of fault.
    refusals: BTreeMap<&'static str, u64>,
}

/// What clients need to connect to a server.
#[derive(Debug)]
struct Node {
    ports: [(Service, u16); 3],
    authority: PathBuf,
}

/// The error for a temporary rejection by a server.
#[derive(Debug)]
pub(super) struct Refusal(pub(super) String);

impl fmt::Display for Refusal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "temporarily refused: {}", self.0)
    }
}

impl std::error::Error for Refusal {}

impl Refusal {
    /// Returns the error that ends a session after a temporary rejection.
    pub(super) fn error(said: &str) -> io::Error {
        io::Error::other(Self(said.to_owned()))
    }
}

/// How a client behaves during a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RetryMode {
    /// Tries the next server at once.
    Hasty,
    /// Waits until the fault has ended. This mode is for clients that must determine whether a command
    /// without a response was executed.
    Patient,
}

/// State shared by all clients.
pub(super) struct SharedState {
    pub(super) ledger: Ledger,
    pub(super) seed: u64,
    /// How long each client waits before its next message or edit.
    pub(super) pace: Duration,
    nodes: Vec<Node>,
    state: Mutex<State>,
    changed: Condvar,
    // Number of lines that all clients have sent and received. Faults are triggered by this count, not by
    // time, so that they hit the middle of commands.
    steps: AtomicU64,
    due: AtomicU64,
    reaper: Thread,
    ending: AtomicBool,
    failed: AtomicBool,
}

impl SharedState {
    /// Creates the state for servers that are ready. The calling thread is the one that injects faults.
    pub(super) fn new<'s>(servers: impl IntoIterator<Item = &'s TestServer>, seed: u64) -> Self {
        let services = [Service::Mx, Service::Submissions, Service::Imap];
        let servers: Vec<&TestServer> = servers.into_iter().collect();
        // The clients send more than the hourly limit allows by default.
        for account in ACCOUNTS {
            servers[0].cli(&["account", "set", &address(account), "--recipients-per-day", "1000000000"]);
        }
        let node = |server: &TestServer| Node {
            ports: services.map(|service| (service, server.port(service))),
            authority: server.authority().to_owned(),
        };
        Self {
            ledger: Ledger::default(),
            seed,
            pace: Duration::ZERO,
            nodes: servers.into_iter().map(node).collect(),
            state: Mutex::default(),
            changed: Condvar::new(),
            steps: AtomicU64::new(0),
            due: AtomicU64::new(u64::MAX),
            reaper: thread::current(),
            ending: AtomicBool::new(false),
            failed: AtomicBool::new(false),
        }
    }

    /// Whether clients must finish their current work and stop.
    pub(super) fn is_ending(&self) -> bool {
        self.ending.load(Ordering::SeqCst)
    }

    /// Signals that no more faults will follow. The clients then finish their current work and stop.
    pub(super) fn stop_faults(&self) {
        self.ending.store(true, Ordering::SeqCst);
    }

    /// Returns the number of steps of all clients so far.
    pub(super) fn steps(&self) -> u64 {
        self.steps.load(Ordering::SeqCst)
    }

    /// Waits until the clients have begun `count` more steps. The last of these steps may still be in
    /// progress when this method returns.
    pub(super) fn after_steps(&self, count: u64) {
        let due = self.steps() + count;
        self.due.store(due, Ordering::SeqCst);
        self.lock().waiting_since = None;
        self.changed.notify_all();
        let mut seen = 0;
        let mut moved = Instant::now();
        loop {
            self.check();
            let steps = self.steps();
            if steps >= due {
                let mut state = self.lock();
                state.waiting_since = state.ongoing.map(|_| Instant::now());
                return;
            }
            if steps > seen {
                (seen, moved) = (steps, Instant::now());
            }
            assert!(moved.elapsed() < TIMEOUT, "the clients made no progress after {steps} steps");
            thread::park_timeout(TIMEOUT);
        }
    }

    /// Pauses between two messages or edits of a client.
    pub(super) fn breathe(&self) {
        if !self.pace.is_zero() && !self.is_ending() {
            #[expect(clippy::disallowed_methods, reason = "the sleep limits the load of a long run")]
            thread::sleep(self.pace);
            if !is_thorough() {
                self.slow_down();
            }
        }
    }

    /// Extends a client's pause to half the time that the fault has lasted. Such a fault waits for a timer, and
    /// would otherwise pile up thousands of messages for the audit.
    fn slow_down(&self) {
        let state = self.lock();
        let Some(since) = state.waiting_since else { return };
        let more = (since.elapsed() / 2).min(SLOWEST_PACE).saturating_sub(self.pace);
        let goes_on = |state: &mut State| state.waiting_since == Some(since);
        drop(self.changed.wait_timeout_while(state, more, goes_on).expect(POISONED));
    }

    /// Records the start of a fault. From now on responses may be missing.
    pub(super) fn fault_started(&self, fault: &'static str) {
        let mut state = self.lock();
        state.faults += 1;
        state.ongoing = Some(fault);
        state.waiting_since = Some(Instant::now());
    }

    /// Records that the servers are ready again.
    pub(super) fn recovered(&self) {
        let mut state = self.lock();
        state.waiting_since = None;
        state.last = state.ongoing.take().map(|fault| (fault, Instant::now()));
        self.changed.notify_all();
    }

    /// Records that a client got an acknowledgement for which it has waited since `since`.
    pub(super) fn record_wait(&self, since: Instant) {
        let mut state = self.lock();
        let last = state.last.filter(|(_, end)| *end >= since).map(|(fault, _)| fault);
        let fault = state.ongoing.or(last).unwrap_or(NOTHING);
        let wait = state.waits.entry(fault).or_default();
        *wait = since.elapsed().max(*wait);
    }

    /// Returns the longest waits and the numbers of temporary rejections, by kind of fault.
    pub(super) fn waits_and_refusals(
        &self,
    ) -> (BTreeMap<&'static str, Duration>, BTreeMap<&'static str, u64>) {
        let state = self.lock();
        (state.waits.clone(), state.refusals.clone())
    }

    /// Runs a session with one of the servers, beginning with `first`. Retries if a fault ended the
    /// session. With several servers, also retries after a temporary rejection. Other errors fail the test.
    pub(super) fn retry(
        &self,
        service: Service,
        first: usize,
        manner: RetryMode,
        mut talk: impl FnMut(&mut Line<'_>) -> io::Result<()>,
    ) {
        let mut at = first;
        loop {
            let (was_wrong, since) = self.look_around(manner);
            let conversation =
                self.connect(service, at).and_then(|wire| talk(&mut Line { wire, world: self }));
            let Err(error) = conversation else { return };
            at += 1;
            if self.nodes.len() > 1 && error.get_ref().is_some_and(|error| error.is::<Refusal>()) {
                let mut state = self.lock();
                let fault = state.ongoing.unwrap_or(NOTHING);
                *state.refusals.entry(fault).or_default() += 1;
            } else {
                let is_owed = !was_wrong && self.lock().faults == since;
                assert!(!is_owed, "{service:?} failed although no fault was injected: {error}");
            }
            if at % self.nodes.len() == first % self.nodes.len() {
                thread::park_timeout(BREATH);
            }
        }
    }

    fn connect(&self, service: Service, at: usize) -> io::Result<LineClient> {
        let node = &self.nodes[at % self.nodes.len()];
        let port = node.ports.iter().find(|(known, _)| *known == service).expect("a service of this test").1;
        let wire = LineClient::try_connect(port)?;
        wire.set_timeout(LONGEST)?;
        if service == Service::Submissions { wire.try_start_tls(&node.authority) } else { Ok(wire) }
    }

    /// Returns whether there is a fault, and the number of faults so far. With [`RetryMode::Patient`] or a
    /// single server, first waits until the current fault has ended.
    fn look_around(&self, manner: RetryMode) -> (bool, u64) {
        let waits = manner == RetryMode::Patient || self.nodes.len() == 1;
        let wrong =
            |state: &mut State| waits && state.ongoing.is_some() && !self.failed.load(Ordering::SeqCst);
        let state = self.changed.wait_while(self.lock(), wrong).expect(POISONED);
        self.check();
        (state.ongoing.is_some(), state.faults)
    }

    fn check(&self) {
        assert!(!self.failed.load(Ordering::SeqCst), "stopping because another client failed");
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().expect(POISONED)
    }

    fn step(&self) {
        if self.steps.fetch_add(1, Ordering::SeqCst) + 1 == self.due.load(Ordering::SeqCst) {
            self.reaper.unpark();
        }
    }
}

/// The name under which the report lists waits and rejections that occurred without a fault.
const NOTHING: &str = "nothing";
/// Timeout for a response. It is long because a server may be paused for a minute.
const LONGEST: Duration = Duration::from_secs(150);
/// Pause before a client retries, after it has failed at every server.
const BREATH: Duration = Duration::from_millis(50);
/// The pause to which a client slows down during a long fault.
const SLOWEST_PACE: Duration = Duration::from_secs(5);
const POISONED: &str = "no thread panics while holding the state";

/// A guard that stops all clients if the thread that holds it panics.
pub(super) struct StopOnPanic<'w>(pub(super) &'w SharedState);

impl Drop for StopOnPanic<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.failed.store(true, Ordering::SeqCst);
            self.0.stop_faults();
            self.0.changed.notify_all();
            self.0.reaper.unpark();
        }
    }
}

/// A connection that counts its steps.
pub(super) struct Line<'w> {
    wire: LineClient,
    pub(super) world: &'w SharedState,
}

impl Line<'_> {
    /// Sends octets unchanged.
    pub(super) fn send(&mut self, octets: &[u8]) -> io::Result<()> {
        self.world.step();
        self.wire.try_send(octets)
    }

    /// Reads the next line.
    pub(super) fn line(&mut self) -> io::Result<String> {
        let line = self.wire.try_line()?;
        self.world.step();
        Ok(line)
    }

    /// Reads the next line, if it arrives within `timeout`.
    pub(super) fn line_within(&mut self, timeout: Duration) -> io::Result<Option<String>> {
        self.wire.set_timeout(timeout)?;
        let line = match self.wire.try_line() {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => None,
            line => Some(line?),
        };
        self.wire.set_timeout(LONGEST)?;
        self.world.step();
        Ok(line)
    }

    /// Reads this many octets.
    pub(super) fn octets(&mut self, count: usize) -> io::Result<Vec<u8>> {
        self.wire.try_octets(count)
    }
}
