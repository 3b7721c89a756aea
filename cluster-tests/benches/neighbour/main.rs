//! Measures what the costliest inputs of one account cost another user (invariant I9). For each worst case,
//! one account sends the input on all its connections at once, while a neighbour sends NOOP and receives
//! mail and invitations.
//!
//! `cargo bench --bench neighbour [-- PART_OF_A_NAME…]`; `docs/develop/performance.md#running-the-benchmarks` has
//! the method.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod memory_cap;
mod neighbour;

use std::collections::BTreeMap;
use std::panic::catch_unwind;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use sterna_cluster_tests::process::{Process, raise_descriptors};
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::test_env::setting;
use sterna_cluster_tests::worst_cases::case::{SENDER, WorstCase};
use sterna_cluster_tests::worst_cases::stage::{FeatureCase, Stage};
use sterna_cluster_tests::worst_cases::{
    api, dav, delivery, features, groupware, imap, jmap, jobs, scripts, sources, with_programs, workbook,
};

use crate::neighbour::{COLLEAGUE, NEIGHBOUR, Neighbour};

/// The connections that one account may have on a listener.
const CONNECTIONS: u64 = 100;
/// The server is killed if it needs more memory, together with its child processes.
const MEMORY_CAP_OCTETS: u64 = 1 << 30;
/// The neighbour must wait less than this for each answer, in milliseconds.
const LONGEST_WAIT_MS: u64 = 500;
/// Time for which the neighbour goes on after the last reply, because the queue and the indexer work
/// afterwards.
const AFTERMATH: Duration = Duration::from_secs(2);

fn main() -> ExitCode {
    raise_descriptors();
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.first().is_some_and(|first| first == neighbour::ARGUMENT) {
        neighbour::run(&arguments[1..]);
        return ExitCode::SUCCESS;
    }
    let wanted: Vec<&String> = arguments.iter().filter(|argument| !argument.starts_with("--")).collect();
    let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|part| name.contains(*part));
    let connections = setting("STERNA_BENCH_CONNECTIONS").unwrap_or(CONNECTIONS);
    println!(
        "| input on {connections} connections | NOOP | delivery | 3 MB | invitation | memory | time | outcomes |"
    );
    println!("| --- | --- | --- | --- | --- | --- | --- | --- |");
    let idle = WorstCase { name: "none", prepare: |_| {}, send: |_| "idle".to_owned() };
    let cases = [scripts::CASES, jmap::CASES, dav::CASES, imap::CASES, api::CASES, delivery::CASES].concat();
    let mut failed = Vec::new();
    for case in [&idle].into_iter().chain(cases.iter().filter(|case| is_wanted(case.name))) {
        let has_passed = catch_unwind(|| run_plain(case, connections)).unwrap_or(false);
        failed.extend((!has_passed).then_some(case.name));
    }
    let staged = [
        jobs::CASES,
        features::CASES,
        groupware::CASES,
        &[workbook::CASE],
        with_programs::CASES,
        sources::CASES,
    ]
    .concat();
    for case in staged.iter().filter(|case| is_wanted(case.name)) {
        let has_passed = catch_unwind(|| run_staged(case, connections)).unwrap_or(false);
        failed.extend((!has_passed).then_some(case.name));
    }
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!(
        "unanswered, above the memory cap, or {LONGEST_WAIT_MS} ms for the neighbour: {}",
        failed.join("; ")
    );
    ExitCode::FAILURE
}

fn run_plain(case: &WorstCase, connections: u64) -> bool {
    let smtp = "recipients_per_hour = 1000000000\n".to_owned();
    let options = Options { smtp, log_filter: Some("warn".to_owned()), ..Options::default() };
    let server = TestServer::start_with(&[SENDER, NEIGHBOUR, COLLEAGUE], &options);
    (case.prepare)(&server);
    measure(case.name, &server, &|| (case.send)(&server), connections)
}

fn run_staged(case: &FeatureCase, connections: u64) -> bool {
    let divisor = setting("STERNA_BENCH_DIVISOR").unwrap_or(1);
    let mut stage = Stage::start(&[NEIGHBOUR, COLLEAGUE], divisor as usize);
    (case.prepare)(&mut stage);
    measure(case.name, &stage.server, &|| (case.send)(&stage), connections)
}

/// Runs one case on a prepared server and prints its row. Returns whether every client got its answer, within
/// the limits for memory and for the neighbour's waits.
fn measure(name: &str, server: &TestServer, input: &(dyn Fn() -> String + Sync), connections: u64) -> bool {
    let neighbour = Neighbour::start(server);
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let memory = scope.spawn(|| memory_cap::enforce(Process(server.pid()), MEMORY_CAP_OCTETS, &is_over));
        let started = Instant::now();
        let senders: Vec<_> = (0..connections).map(|_| scope.spawn(|| send(input))).collect();
        let outcomes: Vec<Option<String>> = senders.into_iter().map(|sender| sender.join().ok()).collect();
        let seconds = started.elapsed().as_secs_f32();
        thread::park_timeout(AFTERMATH);
        let waits = neighbour.finish();
        is_over.store(true, Ordering::Relaxed);

        let failed = || ["FAILED"; 4].map(str::to_owned);
        let cells = waits.map_or_else(failed, |waits| waits.map(|wait| format!("{wait} ms"))).join(" | ");
        let peak = memory.join().expect("no panic");
        let summary = summarize(&outcomes);
        println!("| {name} | {cells} | {} MiB | {seconds:.0} s | {summary} |", peak >> 20);
        let is_prompt = waits.is_some_and(|waits| waits.iter().all(|wait| *wait < LONGEST_WAIT_MS));
        peak <= MEMORY_CAP_OCTETS && is_prompt && outcomes.iter().all(Option::is_some)
    })
}

/// Sends the input from a thread of the lowest priority. Real clients do not use the server's processors.
fn send(input: &dyn Fn() -> String) -> String {
    // On Linux, this changes only the calling thread.
    rustix::process::nice(19).expect("a thread may lower its priority");
    input()
}

/// Counts equal outcomes: `96 × OK, 4 × NO [LIMIT]`.
fn summarize(outcomes: &[Option<String>]) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for outcome in outcomes {
        *counts.entry(outcome.as_deref().unwrap_or("NO ANSWER")).or_default() += 1;
    }
    counts.iter().map(|(outcome, count)| format!("{count} × {outcome}")).collect::<Vec<_>>().join(", ")
}
