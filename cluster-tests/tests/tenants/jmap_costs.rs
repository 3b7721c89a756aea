//! What a user can cost the server through JMAP.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use serde_json::{Map, Value, json};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::{JmapClient, reference, request_text};
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::worst_cases::case::SENDER;
use sterna_cluster_tests::worst_cases::jmap::CASES;

use crate::support::mail;

/// Resident memory that the server may reach for one request.
const PEAK_OCTETS: u64 = 400 << 20;

/// Sends each case whose name begins with `prefix`, and compares the outcomes.
fn check_cases(prefix: &str, expected: &[&str]) {
    let mut server = TestServer::start(&[SENDER]);
    let mut outcomes = Vec::new();
    for case in CASES.iter().filter(|case| case.name.starts_with(prefix)) {
        (case.prepare)(&server);
        let process = Process(server.pid());
        process.reset_peak().expect("a running server");
        let measure = || ((case.send)(&server), process.peak_octets());
        let outcome = match catch_unwind(AssertUnwindSafe(measure)) {
            Ok((outcome, peak)) if peak < PEAK_OCTETS => {
                outcomes.push(outcome);
                continue;
            }
            Ok((outcome, peak)) => format!("{}: {outcome} with {} MiB", case.name, peak >> 20),
            Err(_) => format!("{}: no answer", case.name),
        };
        outcomes.push(outcome);
        server.kill();
        server.run();
    }
    assert_eq!(outcomes, expected);
}

#[test]
fn references_count_towards_response_limit() {
    check_cases("JMAP references", &["requestTooLarge", "requestTooLarge"]);
}

#[test]
fn json_values_are_counted_before_parsing() {
    check_cases("JMAP request", &["400 maxSizeRequest", "400 notJSON", "OK", "OK", "400 notJSON"]);
}

#[test]
fn properties_are_limited_and_charged() {
    let too_large = "requestTooLarge";
    check_cases("JMAP properties", &["OK", "invalidArguments", too_large, too_large, too_large]);
}

#[test]
fn many_encoded_parts_are_measured() {
    check_cases("JMAP sizes", &["OK"]);
}

#[test]
fn draft_counts_each_use_of_its_content() {
    check_cases("JMAP draft", &["tooLarge", "tooLarge", "invalidProperties"]);
}

#[test]
fn blob_ids_and_sources_are_limited() {
    check_cases("JMAP blob", &["notFound", "OK", "invalidProperties"]);
}

#[test]
fn filters_and_sorts_are_limited() {
    check_cases("JMAP query", &["unsupportedFilter", "OK", "unsupportedSort", "unsupportedFilter", "OK"]);
}

#[test]
fn patch_with_too_many_keywords_is_refused() {
    check_cases("JMAP patch", &["tooManyKeywords"]);
}

/// Returns the processor time of the server, in ticks of 10 ms.
fn ticks(server: &TestServer) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", server.pid())).expect("a running server");
    let (_, fields) = stat.rsplit_once(") ").expect("the name of the process");
    fields.split(' ').skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("a number")).sum()
}

#[test]
fn costly_request_does_not_delay_noop() {
    let options = Options { environment: vec![("TOKIO_WORKER_THREADS", "2")], ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    let ann = JmapClient::log_in(&server, "ann").expect("a session");
    let part = format!("--b\r\n{}\r\nx\r\n", "a:\r\n".repeat(9_000)).repeat(20);
    let message = format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n{part}--b--\r\n");
    // Each property is looked for in each field of each part, three times over.
    let arguments = json!({
        "accountId": ann.account,
        "blobIds": [ann.upload(message.as_bytes()).expect("stored")],
        "properties": ["bodyStructure", "textBody", "htmlBody"],
        "bodyProperties": (0..256).map(|number| format!("header:{number}")).collect::<Vec<_>>(),
    });
    let mut bob = mail::log_in(&server, "bob");
    let before = ticks(&server);
    let text = request_text(&[("Email/parse", arguments)]);
    let requests: Vec<_> = (0..4).map(|_| ann.begin(&text)).collect();
    wait_for("the requests to run", || (ticks(&server) > before + 50).then_some(()));
    for _ in 0..20 {
        mail::command(&mut bob, "NOOP");
    }
    assert!(!requests.iter().any(|request| request.has_response()), "NOOP has waited for a request");
}

#[test]
fn unread_responses_count_towards_account() {
    const REQUESTS: usize = 12;
    // The account's share is less than a quarter of this, and each response has 8 MiB.
    let options =
        Options { settings: "[limits]\nsession_octets = 134217728\n".to_owned(), ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    let ann = JmapClient::log_in(&server, "ann").expect("a session");
    let copies: Map<String, Value> =
        (0..64).map(|at| (format!("#{at}"), reference(0, "Core/echo", "/a"))).collect();
    let text =
        request_text(&[("Core/echo", json!({"a": "x".repeat(128 << 10)})), ("Core/echo", copies.into())]);
    let unread: Vec<_> = (0..REQUESTS).map(|_| ann.begin(&text)).collect();
    let answered = || unread.iter().filter(|request| request.has_response()).count();
    let mut last = (Instant::now(), 0);
    wait_for("the server to be idle", || {
        if ticks(&server) > last.1 + 5 || answered() == 0 {
            last = (Instant::now(), ticks(&server));
        }
        (last.0.elapsed() > Duration::from_secs(1)).then_some(())
    });
    assert!(answered() < REQUESTS / 2, "the server holds {} responses", answered());
    let bob = JmapClient::log_in(&server, "bob").expect("a session");
    let responses = bob.request(&text).expect("memory for another account");
    assert!(responses[1]["63"].is_string());
}
