//! Tests of runs: their schedule, their history and acceptances.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_node_api::Text;
use sterna_node_api::finding::ADDRESS;
use sterna_node_config::Config;
use sterna_storage_auxiliary::doctor::{Acceptance, DoctorStore};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{DomainName, Error, Result, Timestamp, boxed};
use tokio::sync::watch;

use super::schedule::Schedule;
use super::{CheckSettings, Checker, Doctor, Finding, Installation, ProblemChanges, State, Tally};

const HOST: &str = "mx.a.example";

/// A fake installation that returns the findings that a test has set. Each subject other than [`HOST`] is a
/// domain.
#[derive(Default)]
struct Scripted {
    findings: Mutex<Vec<Finding>>,
    runs: AtomicU32,
}

impl Scripted {
    fn about(&self, subject: &str) -> Vec<Finding> {
        self.findings.lock().iter().filter(|one| one.subject == subject).cloned().collect()
    }
}

#[boxed]
impl Installation for Scripted {
    async fn check_server(&self, _: &Checker) -> Result<(Vec<Finding>, HashSet<String>)> {
        self.runs.fetch_add(1, Ordering::Relaxed);
        tokio::task::yield_now().await;
        Ok((self.about(HOST), HashSet::new()))
    }

    async fn domain_names(&self) -> Result<Vec<DomainName>> {
        let findings = self.findings.lock();
        Ok(findings
            .iter()
            .filter(|one| one.subject != HOST)
            .filter_map(|one| one.subject.parse().ok())
            .collect())
    }

    async fn check_domain(&self, _: &Checker, name: DomainName) -> Vec<Finding> {
        self.about(name.as_str())
    }

    async fn report(&self, _: &[ProblemChanges]) -> Result<()> {
        Ok(())
    }
}

/// Returns the doctor of a node. Its resolver is never used.
fn node(database: &Database, number: u64) -> Arc<Doctor> {
    let mut settings = CheckSettings::of(&Config::default());
    settings.dns.servers = vec![([127, 0, 0, 1], 9).into()];
    Doctor::new(DoctorStore::new(database.clone()), settings, Some(number), false)
}

async fn run(doctor: &Doctor, findings: &[&Finding]) -> Tally {
    let findings = Mutex::new(findings.iter().copied().cloned().collect());
    let last = doctor.store().last_run().await.expect("read");
    let installation = Scripted { findings, ..Scripted::default() };
    doctor.run(&installation, last, Timestamp::now(), watch::Sender::new(0)).await.expect("runs");
    doctor.tally().await.expect("counted")
}

fn finding(subject: &str, check: &str, state: State, text: &str) -> Finding {
    Finding::new(subject, &Text::verbatim(check), state, Text::verbatim(text))
}

async fn accept(doctor: &Doctor, finding: &Finding) {
    let Finding { id, subject, check, .. } = finding.clone();
    doctor.store().accept(&Acceptance { id, subject, check, note: String::new() }).await.expect("stored");
}

#[tokio::test]
async fn start_with_clock_ahead_delays_no_checks() {
    let doctor = node(&Database::new(MemoryEngine::new()), 1);
    let installation = Scripted::default();
    let day = |number: i64| Timestamp::from_secs(number * 86_400);
    let schedule = Schedule { hour: 2, since: day(20_365) };
    schedule.run_if_due(&doctor, &installation, day(20_000)).await.expect("runs");
    assert_eq!(installation.runs.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn one_node_runs_checks_once_a_day() {
    let database = Database::new(MemoryEngine::new());
    let nodes = [1, 2, 3].map(|number| node(&database, number));
    let installation = Scripted::default();
    let at = |day: i64, minutes: i64| Timestamp::from_secs((20_000 + day) * 86_400 + minutes * 60);
    let schedule = Schedule { hour: 2, since: at(0, 600) };
    let runs_by = async |now: Timestamp| {
        let attempts = nodes.iter().map(|doctor| schedule.run_if_due(doctor, &installation, now));
        for outcome in futures::future::join_all(attempts).await {
            assert!(matches!(outcome, Ok(()) | Err(Error::Overloaded(_))), "{outcome:?}");
        }
        installation.runs.load(Ordering::Relaxed)
    };
    // The run on day 4 is late, because no node checked at 02:00 whether a run was due. The last row
    // simulates a wrong clock.
    for (day, minutes, expected) in [
        (0, 601, 0),
        (1, 119, 0),
        (1, 120, 1),
        (1, 121, 1),
        (2, 119, 1),
        (2, 120, 2),
        (4, 900, 3),
        (400, 0, 4),
    ] {
        assert_eq!(runs_by(at(day, minutes)).await, expected, "day {day}, minute {minutes}");
    }
    assert_eq!(runs_by(at(5, 120)).await, 4);
    database.advance_clock(Duration::from_secs(26 * 3600)).await.expect("set");
    assert_eq!(runs_by(at(6, 120)).await, 5);
}

#[tokio::test]
async fn alert_needs_three_equal_results_and_survives_timeouts() {
    let doctor = node(&Database::new(MemoryEngine::new()), 1);
    let name = |state, text: &str| finding(HOST, "name of 192.0.2.1", state, text);
    let none = name(State::Problem, "no name");
    let wrong = name(State::Problem, "a wrong name");
    let good = name(State::Ok, HOST);
    let timeout = name(State::Unknown, "timeout");
    let no_address = finding(HOST, ADDRESS, State::Unknown, "timeout");
    let steps = [
        (&none, 0),
        (&none, 0),
        (&good, 0),
        (&none, 0),
        (&wrong, 0),
        (&wrong, 0),
        (&timeout, 0),
        (&wrong, 1),
        (&timeout, 1),
        (&no_address, 1),
        (&none, 1),
        (&good, 0),
        (&timeout, 0),
        (&timeout, 0),
        (&timeout, 1),
    ];
    for (step, (finding, alerts)) in steps.into_iter().enumerate() {
        assert_eq!(run(&doctor, &[finding]).await.alerts, alerts, "step {step}");
    }
}

#[tokio::test]
async fn accepted_finding_returns_when_value_changes() {
    let doctor = node(&Database::new(MemoryEngine::new()), 1);
    let key = |value: &str| finding("a.example", "DKIM", State::Problem, "another key").with_values([value]);
    let timeout = finding("a.example", "DKIM", State::Unknown, "timeout");
    accept(&doctor, &key("one")).await;
    for finding in [&key("one"), &key("one"), &timeout, &key("one")] {
        let Tally { problems, accepted, alerts, .. } = run(&doctor, &[finding]).await;
        assert_eq!((problems, accepted, alerts), (0, 1, 0));
    }
    assert_eq!(run(&doctor, &[&key("two")]).await.problems, 1);
    assert_eq!(run(&doctor, &[&key("one")]).await.problems, 1, "the acceptance has ended");

    accept(&doctor, &key("one")).await;
    assert_eq!(doctor.tally().await.expect("counted").accepted, 1, "counted without another run");
    assert_eq!(run(&doctor, &[]).await, Tally::default(), "the domain is deleted");
    assert!(doctor.accepted_ids().await.expect("read").is_empty());
}
