//! The answers to the costliest commands, and the memory that they take.

use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::TestServer;
use sterna_cluster_tests::worst_cases::case::SENDER;
use sterna_cluster_tests::worst_cases::imap::CASES;

/// The most that one command may add to the server's memory. CATENATE may hold a message of 50 MiB, and copy
/// it once while it grows.
const COMMAND_OCTETS: u64 = 128 << 20;

/// The cases that are refused, by a part of their name.
const REFUSALS: [(&str, &str); 4] = [
    ("5,000 times", "BAD"),
    ("CATENATE", "NO [TOOBIG]"),
    ("64 patterns", "NO [LIMIT]"),
    ("NOTIFY", "NO [NOTIFICATIONOVERFLOW]"),
];

#[test]
fn imap_worst_cases_are_answered_within_memory() {
    let server = TestServer::start(&[SENDER]);
    let process = Process(server.pid());
    for case in CASES {
        (case.prepare)(&server);
        process.reset_peak().expect("a running server");
        let before = process.resident_octets();
        let refusal = REFUSALS.iter().find(|(name, _)| case.name.contains(name));
        assert_eq!((case.send)(&server), refusal.map_or("OK", |(_, outcome)| outcome), "{}", case.name);
        let added = process.peak_octets().saturating_sub(before);
        assert!(added <= COMMAND_OCTETS, "{}: {} MiB", case.name, added >> 20);
    }
}
