//! Sends each worst case of submission and groups once.

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::worst_cases::case::{SENDER, WorstCase};
use sterna_cluster_tests::worst_cases::delivery::{CASES, EDITED_COPIES, LARGEST_LIST};

use crate::support::mail;

/// Memory that a server may need for one message, in addition to what it needs without it.
const EXTRA_OCTETS: u64 = 128 << 20;

fn assert_is_accepted_in_little_memory(case: &WorstCase) {
    let smtp = "recipients_per_hour = 1000000000\n".to_owned();
    let server = TestServer::start_with(&[SENDER], &Options { smtp, ..Options::default() });
    (case.prepare)(&server);
    let process = Process(server.pid());
    let name = case.name;
    let before = process.peak_octets();
    assert_eq!((case.send)(&server), "250", "{name}");
    if name.contains("group") || name.contains("list") {
        wait_for("the distribution", || server.log().contains("distributed to group members").then_some(()));
    }
    if name == EDITED_COPIES {
        let is_copy = |line: &&str| line.contains("delivered") && line.contains("member");
        wait_for("the copies", || (server.log().lines().filter(is_copy).count() >= 16).then_some(()));
    }
    mail::deliver(&server, SENDER, "afterwards");
    let extra = process.peak_octets() - before;
    assert!(extra < EXTRA_OCTETS, "{name}: {extra} octets");
}

/// The largest list takes minutes in a debug build, so only the benchmark `neighbour` sends to it.
#[test]
fn worst_deliveries_need_little_memory() {
    CASES.iter().filter(|case| case.name != LARGEST_LIST).for_each(assert_is_accepted_in_little_memory);
}
