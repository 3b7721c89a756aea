//! A common command on a frontend takes one call to the leader, and one round of replication at most.

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::counts::{SyncCounter, packets};
use sterna_cluster_tests::server::{DOMAIN, TestServer};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// Heartbeats and background work add to the counts of many commands, the more so on a busy machine. So it
/// is enough that `WITHIN_LIMITS` of `TRIES` commands keep the limits.
const TRIES: usize = 100;
const WITHIN_LIMITS: usize = 10;

const MESSAGE: &str = "From: ann@example.test\r\nSubject: Note\r\n\r\nText\r\n";

#[test]
fn common_commands_need_few_packets_and_syncs() {
    require!(needs::program("ss"), needs::program("cc"));
    let syncs = SyncCounter::compile();
    let mut cluster = TestCluster::of_voters();
    let mut frontend = cluster.frontend();
    for node in cluster.nodes.iter_mut().chain([&mut frontend]) {
        syncs.watch(node);
        node.launch();
    }
    cluster.nodes.iter_mut().chain([&mut frontend]).for_each(TestServer::await_ready);
    cluster.nodes[0].cli(&["domain", "add", DOMAIN]);
    frontend.add_account("ann");
    let literal = format!(" {{{}+}}\r\n{MESSAGE}", MESSAGE.len());
    let mut wire = mail::log_in(&frontend, "ann");
    for command in ["CREATE Done", &format!("APPEND INBOX{}", literal.repeat(TRIES)), "SELECT INBOX"] {
        mail::command(&mut wire, command);
    }

    let nodes = || cluster.nodes.iter().chain([&frontend]);
    let append = format!("APPEND INBOX{literal}");
    let mut missed = Vec::new();
    // A read takes a call, and the leader's question to one voter. A write takes a call, an exchange with each
    // follower, and a sync on each voter. A quorum has synced before the answer. No other entry follows soon
    // enough here to carry the notice of the commit, so that takes a second exchange with each follower.
    for (command, least, most) in [
        ("SELECT INBOX", (2, 0), (4, 0)),
        ("STORE # +FLAGS (\\Flagged)", (4, 2), (10, 3)),
        ("MOVE 1 Done", (4, 2), (10, 3)),
        (append.as_str(), (4, 2), (10, 3)),
    ] {
        let is_within = |count: &&(u64, u64)| count.0 <= most.0 && count.1 <= most.1;
        let mut counts = Vec::new();
        let mut before = (packets(nodes()), syncs.total(nodes()));
        while counts.len() < TRIES && counts.iter().filter(is_within).count() < WITHIN_LIMITS {
            mail::command(&mut wire, &command.replace('#', &(counts.len() + 1).to_string()));
            // Each count begins where the last one ended, so that late packets are not left out.
            let after = (packets(nodes()), syncs.total(nodes()));
            // The count of a connection ends with it.
            let count = (after.0.checked_sub(before.0).unwrap_or(u64::MAX), after.1 - before.1);
            assert!(count.1 >= least.1, "{command}: {} syncs before the answer", count.1);
            counts.push(count);
            before = after;
        }
        counts.sort_unstable();
        assert!(counts[counts.len() / 2].0 >= least.0, "{command}: packets were not counted: {counts:?}");
        if counts.iter().filter(is_within).count() < WITHIN_LIMITS {
            missed.push(format!("{command:?} may take {most:?} packets and syncs, and took {counts:?}"));
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}
