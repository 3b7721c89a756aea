//! Makes wall clocks jump while servers run. The queue must neither give up on a message nor postpone its
//! retries, and no accepted mail may be lost.

use std::time::Duration;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require, store_clock};

use crate::support::mail;

const DAY: i64 = 24 * 60 * 60;
/// A clock jump, in seconds. It is longer than the period for which the queue retries a message.
const LEAP: i64 = 6 * DAY;

/// Returns the number of attempts for the only message in the queue.
fn attempts(server: &TestServer) -> u64 {
    let listed = server.cli(&["queue", "list", "--json"]).stdout;
    let entries: serde_json::Value = serde_json::from_str(&listed).expect("JSON");
    let entries = entries.as_array().or_else(|| entries["entries"].as_array()).expect("a list").clone();
    assert_eq!(entries.len(), 1, "the message is gone: {listed}");
    entries[0]["recipients"][0]["attempts"].as_u64().expect("a number")
}

/// Checks that the message is still being retried: it is neither postponed nor given up.
#[track_caller]
fn is_tried_on(server: &TestServer, when: &str) {
    // Wait for two more attempts, because the first of them may have begun before this call.
    let before = attempts(server);
    wait_for(&format!("attempts {when}"), || (attempts(server) >= before + 2).then_some(()));
}

/// Returns the options of a server that sends to `later.test`, where no server listens yet.
fn options(names: &NameServer, port: u16, clock: &FakeClock, settings: &str) -> Options {
    Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        settings: format!("[queue]\nfirst_retry_seconds = 1\nlongest_retry_seconds = 1\n{settings}"),
        environment: clock.environment(),
        ..Options::default()
    }
}

#[test]
fn queue_survives_wall_clock_jumps() {
    require!(needs::program("smtp-sink"), needs::faketime());
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_mx("later.test", 10, "mx.later.test");
    names.add_address("mx.later.test", remote);
    let clock = FakeClock::default();
    let mut server = TestServer::start_with(&["ann", "bob"], &options(&names, port, &clock, ""));
    mail::submit(&server, "ann", &["friend@later.test"], "Subject: later\r\n\r\nHello.\r\n");
    is_tried_on(&server, "with a correct clock");
    for (leap, when) in [
        (LEAP, "six days ahead"),
        (0, "after the forward jump is corrected"),
        (-LEAP, "six days back"),
        (0, "after the backward jump is corrected"),
    ] {
        clock.set(leap);
        is_tried_on(&server, when);
        mail::deliver(&server, "bob", when);
    }
    clock.set(LEAP);
    server.kill();
    server.run();
    is_tried_on(&server, "after a restart six days ahead");
    clock.set(0);
    is_tried_on(&server, "after the clock is corrected");
    let sink = Sink::accepting(remote, port);
    assert!(sink.wait_for(1)[0].contains("Subject: later"));
    wait_for("an empty queue", || mail::queue(&server).is_empty().then_some(()));
    assert_eq!(mail::count(&server, "ann"), 0, "the sender must get no report");
    assert_eq!(mail::count(&server, "bob"), 4, "all accepted messages are in the mailbox");
}

#[test]
fn queue_survives_clock_jumps_of_one_node() {
    require!(needs::program("smtp-sink"), needs::faketime());
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_mx("later.test", 10, "mx.later.test");
    names.add_address("mx.later.test", remote);
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let settings = format!("[bodies]\nfolder = {:?}\n", bodies.path());
    let clocks: [FakeClock; 3] = Default::default();
    let trio = TestCluster::start_each(&["ann"], |place| options(&names, port, &clocks[place], &settings));
    mail::submit(&trio.nodes[0], "ann", &["friend@later.test"], "Subject: later\r\n\r\nHello.\r\n");
    is_tried_on(&trio.nodes[0], "with correct clocks");
    for clock in &clocks {
        clock.set(LEAP);
        is_tried_on(&trio.nodes[0], "while one clock is ahead");
        clock.set(0);
        is_tried_on(&trio.nodes[0], "after all clocks are corrected");
    }
    let sink = Sink::accepting(remote, port);
    assert!(sink.wait_for(1)[0].contains("Subject: later"));
    wait_for("an empty queue", || mail::queue(&trio.nodes[1]).is_empty().then_some(()));
    assert_eq!(mail::count(&trio.nodes[2], "ann"), 0, "the sender must get no report");
}

#[test]
fn mail_saved_a_year_behind_expires_on_time() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let settings = "[metadata]\nengine = \"local\"\n".to_owned();
    let options = Options { settings, environment: clock.environment(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    // The message in Trash becomes 31 days old, and the one in Junk 29.
    for (folder, days) in [("Trash", 2), ("Junk", 29)] {
        let mut wire = mail::log_in(&server, "ann");
        clock.set(-365 * DAY);
        mail::command(&mut wire, &format!("APPEND {folder} {{16+}}\r\nSubject: x\r\n\r\nHi"));
        clock.set(0);
        drop(wire);
        server.stop();
        store_clock::advance(&server, Duration::from_hours(24 * days));
        server.run();
    }
    server.stop();
    server.shorten_intervals("upkeep=1");
    server.run();
    wait_for("the daily upkeep", || server.log().contains("with an age limit deleted").then_some(()));
    let mut wire = mail::log_in(&server, "ann");
    for (folder, left) in [("Trash", 0), ("Junk", 1)] {
        let status = mail::command(&mut wire, &format!("STATUS {folder} (MESSAGES)"));
        assert!(status[0].ends_with(&format!("(MESSAGES {left})")), "{status:?}");
    }
}
