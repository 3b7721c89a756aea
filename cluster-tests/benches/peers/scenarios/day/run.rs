//! One run of the day: offers the jobs at a fixed rate, and checks that the mail has arrived.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use parking_lot::Mutex;

use super::clients::{Clients, HELPERS, each};
use super::cost::{BACKGROUND, Cost, CostMeter};
use super::figures::{DayFigure, Recorder};
use super::internet::Internet;
use super::office::Office;
use super::options::Form;
use super::plan::{Job, MIX, Operation, plan};
use crate::host::meter::{Load, Meter, pause, wait_for_lull};
use crate::metrics::Goal;
use crate::results::percentile;

/// Most jobs at once. Later ones wait, and that time counts.
const WORKERS: usize = 48;
/// A job fails if it cannot begin within this time.
const LATEST_START: Duration = Duration::from_secs(60);
/// Time for which logins must stay cached beyond the planned end of a run.
const OVERRUN: Duration = Duration::from_secs(10);
/// Number of recipients in which arrivals are counted.
const CHECKED_RECIPIENTS: usize = 40;

/// What to offer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Offer {
    pub(super) seconds: f64,
    pub(super) pace: f64,
    pub(super) has_jmap: bool,
    /// Servers that get the same number get the same jobs.
    pub(super) seed: u64,
}

/// The result of a run.
pub(super) struct Outcome {
    seconds: f64,
    /// The operation of each job, with the milliseconds from its planned start to its end.
    times: Vec<(Operation, Result<f64>)>,
    cost: Cost,
    load: Load,
    /// Whether all mail has arrived.
    arrival: Result<()>,
}

/// Runs the day once.
pub(super) fn run(office: &Office<'_>, internet: &Internet, offer: Offer) -> Result<Outcome> {
    let clients = &office.clients;
    let jobs = plan(clients.company, offer.seconds * offer.pace, offer.has_jmap, offer.seed);
    let time = Duration::from_secs_f64(offer.seconds);
    let recipients = || jobs.iter().flat_map(|job| &job.recipients);
    let checked = recipients().filter(|user| **user < clients.company.actives()).take(CHECKED_RECIPIENTS);
    let checked: BTreeSet<usize> = checked.copied().collect();
    let arrived_before = arrivals(clients, &checked)?;
    let sent_before = internet.sink.messages()?;
    log_in_ahead(clients, &jobs, if office.site.is_sterna() { time + OVERRUN } else { Duration::ZERO })?;
    wait_for_lull(&office.site.roots());
    rustix::fs::sync();

    let cost = CostMeter::start(office.site.roots());
    let meter = Meter::of(office.site.roots());
    let times = perform_in_time(clients, &jobs, time)?;
    let load = meter.read();
    let cost = cost.finish();

    let check = || {
        let due = jobs.iter().filter(|job| job.is_outgoing()).count() as u64;
        let sent = internet.sink.messages()? - sent_before;
        ensure!(sent == due, "{sent} of {due} messages have reached other servers");
        let due = recipients().filter(|user| checked.contains(user)).count() as u64;
        let arrived = arrivals(clients, &checked)? - arrived_before;
        // A filter that learns from the moves may take a few for junk.
        ensure!(arrived * 10 >= due * 9, "{arrived} of {due} messages have reached INBOX");
        Ok(())
    };
    Ok(Outcome { seconds: offer.seconds, times, cost, load, arrival: check() })
}

/// Returns a number that grows by one with each message that reaches the INBOX of one of these users.
fn arrivals(clients: &Clients<'_>, users: &BTreeSet<usize>) -> Result<u64> {
    users.iter().map(|user| clients.at_desk(*user, |imap| imap.status("INBOX", "UIDNEXT"))).sum()
}

/// Has the server cache the logins of the jobs for `time`, and opens their JMAP sessions.
fn log_in_ahead(clients: &Clients<'_>, jobs: &[Job], time: Duration) -> Result<()> {
    let users: BTreeSet<usize> = jobs.iter().filter(|job| job.logs_in()).map(|job| job.user).collect();
    clients.cache_logins(&Vec::from_iter(users), time)?;
    each(jobs.len(), HELPERS, |at| match jobs[at].operation {
        Operation::Web(_) => clients.in_browser(jobs[at].user, |_| Ok(())),
        _ => Ok(()),
    })
}

/// Starts the jobs at equal intervals within `time`, however long they take.
fn perform_in_time(
    clients: &Clients<'_>,
    jobs: &[Job],
    time: Duration,
) -> Result<Vec<(Operation, Result<f64>)>> {
    let times = Mutex::new(Vec::new());
    // The threads need a moment to start.
    let start = Instant::now() + Duration::from_millis(50);
    each(jobs.len(), WORKERS, |at| {
        let planned = start + time.mul_f64(at as f64 / jobs.len() as f64);
        pause(planned.saturating_duration_since(Instant::now()));
        let result = match planned.elapsed() < LATEST_START {
            true => clients.perform(&jobs[at]),
            false => Err(anyhow!("not begun within {LATEST_START:?}")),
        };
        let took_ms = planned.elapsed().as_secs_f64() * 1_000.0;
        times.lock().push((jobs[at].operation, result.map(|()| took_ms)));
        Ok(())
    })?;
    Ok(times.into_inner())
}

impl Outcome {
    /// Returns the CPU time of all processes for each job.
    pub(super) fn cpu_ms(&self) -> f64 {
        self.cost.each_ms(self.times.len())
    }

    /// Records the figures and the failures.
    pub(super) fn record(&self, recorder: Recorder<'_>) {
        let beside_peers = |times| match recorder.form == Form::Plain.name() {
            true => Goal::AtMostTimesPeer(times),
            false => Goal::Stated,
        };
        recorder.record_with(
            DayFigure("cpu", "CPU per operation", "ms", beside_peers(0.33)),
            self.cpu_ms(),
            Some(self.load),
        );
        let cores = |key: &str, title: &str, seconds: &[f64]| {
            recorder.record(
                DayFigure(key, title, "cores", Goal::Stated),
                seconds.iter().sum::<f64>() / self.seconds,
            );
        };
        let seconds = &self.cost.seconds;
        cores("cores", "CPU of all nodes", seconds);
        if recorder.form == Form::Voters.name() {
            cores("cores-voters", "CPU of the three voters", &seconds[..3]);
        }
        if recorder.form != Form::Plain.name() && seconds.len() > 1 {
            for node in 1..=seconds.len() {
                cores(&format!("cores-{node}"), &format!("CPU of node {node}"), &seconds[node - 1..node]);
            }
        }
        let failed = self.times.iter().filter(|(_, result)| result.is_err()).count();
        recorder.record(DayFigure("failed", "failed", "operations", Goal::AtMost(0.0)), failed as f64);
        let operations = MIX.map(|(operation, name, _)| (Some(operation), name));
        for (wanted, name) in [(None, "all")].into_iter().chain(operations) {
            let jobs =
                self.times.iter().filter(|(operation, _)| wanted.is_none_or(|wanted| wanted == *operation));
            let mut times: Vec<f64> = jobs.filter_map(|(_, result)| result.as_ref().ok().copied()).collect();
            for (label, part, goal) in [("p50", 0.5, Goal::Stated), ("p99", 0.99, beside_peers(1.0))] {
                if let Some(value) = percentile(&mut times, part) {
                    recorder.record(
                        DayFigure(&format!("{name}-{label}"), &format!("{name}, {label}"), "ms", goal),
                        value,
                    );
                }
            }
        }
        if let Err(error) = self.verdict() {
            recorder.fail("day", &format!("{error:#}"));
        }
    }

    /// Returns an error if anything went wrong in the run.
    pub(super) fn verdict(&self) -> Result<()> {
        let mut errors =
            self.times.iter().filter_map(|(operation, result)| Some((operation, result.as_ref().err()?)));
        if let Some((operation, error)) = errors.next() {
            return Err(anyhow!("{} operations failed, first {operation:?}: {error:#}", errors.count() + 1));
        }
        ensure!(
            self.cost.is_complete,
            "still busy {BACKGROUND:?} after the load, so the CPU time is too low"
        );
        self.arrival.as_ref().copied().map_err(|error| anyhow!("{error:#}"))
    }
}
