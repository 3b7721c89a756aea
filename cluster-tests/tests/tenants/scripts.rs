//! What mail filter scripts cost the other users, and what they may put into mail.

use std::fs;

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::{Options, TestServer, address};
use sterna_cluster_tests::worst_cases::case::SENDER;
use sterna_cluster_tests::worst_cases::scripts::{CASES, SLOW_SEARCH};

use crate::support::mail;

/// Memory that the server may gain by one worst case.
const GROWTH_OCTETS: u64 = 64 << 20;

/// Sends each case once. A case is given by a part of its name, its outcome, and the error that it logs.
fn assert_outcomes(expected: &[(&str, &str, Option<&str>)]) {
    let server = TestServer::start(&[SENDER]);
    let process = Process(server.pid());
    let failures = || {
        let log = server.log();
        log.lines().filter(|line| line.contains("script failed")).map(String::from).collect::<Vec<_>>()
    };
    for (name, outcome, error) in expected {
        let case = CASES.iter().find(|case| case.name.contains(name)).expect("a case");
        (case.prepare)(&server);
        process.reset_peak().expect("a running server");
        let before = process.resident_octets();
        let failed = failures().len();
        let answer = (case.send)(&server);
        let growth = process.peak_octets().saturating_sub(before);
        assert!(growth < GROWTH_OCTETS, "{name}: {growth} octets");
        assert!(answer.contains(outcome), "{name}: {answer}");
        let logged = wait_for("the log", || {
            let logged = failures().split_off(failed);
            (error.is_none() || !logged.is_empty()).then_some(logged)
        });
        assert!(
            logged.iter().all(|line| error.is_some_and(|error| line.contains(error))),
            "{name}: {logged:?}"
        );
    }
}

#[test]
fn script_memory_is_limited() {
    assert_outcomes(&[
        ("as flags", "250", Some("octets of flags")),
        ("named 10,000 times", "250", Some("too much memory")),
        ("256 full variables", "250", Some("too much memory")),
    ]);
}

#[test]
fn scripts_at_stated_limits_run() {
    assert_outcomes(&[
        ("32 nested blocks", "250", None),
        ("32 copies", "250", None),
        ("addresses in :list", "250", None),
        ("10,000 parts", "250", None),
        ("largest regular expressions", "250", None),
        ("script of 60 KB", "OK", None),
    ]);
}

#[test]
fn script_time_is_limited() {
    assert_outcomes(&[
        ("3,000 regular expressions", "too large together", None),
        ("3,000 classes", "too large together", None),
        ("from variables", "250", Some("takes too long")),
        ("64 lookups", "250", Some("takes too long")),
        ("4 MB of text", "250", Some("takes too long")),
    ]);
}

/// Returns the processor time that a process has used, in hundredths of a second.
fn processor_ticks(pid: u32) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/stat")).expect("a running process");
    let fields = status.rsplit_once(')').expect("a name").1.split_whitespace();
    fields.skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("a number")).sum()
}

#[test]
fn costly_script_does_not_delay_other_delivery() {
    let options = Options { environment: vec![("TOKIO_WORKER_THREADS", "1")], ..Options::default() };
    let server = TestServer::start_with(&[SENDER, "bob"], &options);
    (SLOW_SEARCH.prepare)(&server);
    let before = processor_ticks(server.pid());
    std::thread::scope(|scope| {
        let costly = scope.spawn(|| (SLOW_SEARCH.send)(&server));
        // Receiving the message takes a small part of this time.
        wait_for("the script to run", || {
            (processor_ticks(server.pid()) > before + 30 || costly.is_finished()).then_some(())
        });
        mail::deliver(&server, "bob", "meanwhile");
        assert!(!server.log().contains("filtered"), "the other delivery has waited for the script");
        assert_eq!(costly.join().expect("no panic"), "250");
    });
    wait_for("the script's result", || server.log().contains("filtered").then_some(()));
}

#[test]
fn vacation_mime_keeps_only_content_fields() {
    let server = TestServer::start(&["ann", "bob"]);
    let script = "require \"vacation\"; vacation :mime text:\r\nFrom: boss@other.test\r\n\
                  Content-Type: text/html\r\nReply-To: thief@other.test\r\nContent-Language: en\r\n\r\n\
                  <p>Away</p>\r\n.\r\n;";
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(&file, script).expect("written");
    server.cli(&[
        "sieve",
        "put",
        &address("ann"),
        "main",
        file.path().to_str().expect("UTF-8"),
        "--activate",
    ]);
    mail::submit(&server, "bob", &[&address("ann")], &format!("To: {}\r\n\r\nHello.\r\n", address("ann")));
    let reply = mail::wait_for_messages(&server, "bob", 1).remove(0);
    assert!(!reply.contains("other.test"), "{reply}");
    assert!(
        reply.ends_with("Content-Type: text/html\r\nContent-Language: en\r\n\r\n<p>Away</p>\r\n"),
        "{reply}"
    );
}
