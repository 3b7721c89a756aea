//! Node certificates after a long stop, and with a wrong clock.

use std::fs;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{INTERVALS, Options, TestServer};
use sterna_cluster_tests::{needs, require};
use tempfile::TempDir;

use crate::support::mail;

const DAY: i64 = 24 * 60 * 60;

/// Starts three voters with these clocks, and delivers one message.
fn start(bodies: &TempDir, clocks: [&FakeClock; 3]) -> TestCluster {
    let cluster = TestCluster::start_each(&["ann"], |place| Options {
        settings: format!("[bodies]\nfolder = {:?}\n", bodies.path()),
        environment: [clocks[place].environment(), vec![(INTERVALS, "node_certificate=1")]].concat(),
        ..Options::default()
    });
    mail::deliver(&cluster.nodes[0], "ann", "before");
    cluster
}

fn certificate(node: &TestServer) -> String {
    fs::read_to_string(node.data().join("cluster/node.pem")).expect("a certificate")
}

/// Returns the node's saved list, once it has all three nodes.
fn await_saved_list(node: &TestServer) -> String {
    wait_for("a saved list of all nodes", || {
        let saved = fs::read_to_string(node.data().join("cluster/peers.json")).ok()?;
        saved.contains("\"3\":").then_some(saved)
    })
}

fn await_renewals(node: &TestServer, count: usize) {
    wait_for("a renewal", || (node.log().matches("node certificate renewed").count() >= count).then_some(()));
}

#[test]
fn cluster_starts_after_all_certificates_expired() {
    require!(needs::faketime());
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let clock = FakeClock::default();
    let mut cluster = start(&bodies, [&clock; 3]);
    let [members @ .., removed] = &mut cluster.nodes;
    removed.stop();
    members[0].cli(&["cluster", "remove", "--yes", "3"]);
    members.iter_mut().for_each(TestServer::stop);

    clock.set(91 * DAY);
    members.iter_mut().for_each(TestServer::launch);
    for member in members.iter_mut() {
        member.await_ready();
        await_renewals(member, 1);
    }
    mail::deliver(&members[0], "ann", "after");
    mail::wait_for_messages(&members[1], "ann", 2);

    let expired = certificate(removed);
    removed.launch();
    assert!(!removed.wait().success());
    assert!(removed.log().contains("was removed from the cluster"));
    assert_eq!(certificate(removed), expired);
}

/// Neither of two voters can tell whether the other one was removed while it was off itself.
#[test]
fn expired_certificate_needs_confirmation_by_third_voter() {
    require!(needs::faketime());
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let clock = FakeClock::default();
    let mut cluster = start(&bodies, [&clock; 3]);
    for node in &cluster.nodes {
        await_saved_list(node);
    }
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    clock.set(91 * DAY);
    cluster.nodes[..2].iter_mut().for_each(TestServer::launch);
    wait_for("the refusal", || {
        assert!(!cluster.nodes[0].is_ready(), "an expired certificate was accepted");
        cluster.nodes.iter().any(|node| node.log().contains("too few voters have confirmed")).then_some(())
    });
    cluster.nodes[2].launch();
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
}

#[test]
fn logged_removal_counts_without_saved_list() {
    require!(needs::faketime());
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let clock = FakeClock::default();
    // By its own clock, the removed node accepts the voter's certificate.
    let behind = FakeClock::default();
    let mut cluster = start(&bodies, [&clock, &clock, &behind]);
    let [voter, other, removed] = &mut cluster.nodes;
    let outdated = await_saved_list(voter);
    removed.stop();
    voter.cli(&["cluster", "remove", "--yes", "3"]);
    voter.kill();
    other.kill();
    // As if the voter had crashed before it saved the new list.
    fs::write(voter.data().join("cluster/peers.json"), outdated).expect("written");

    clock.set(91 * DAY);
    voter.launch();
    removed.launch();
    wait_for("the refusal", || removed.log().contains("too few voters have confirmed to it").then_some(()));
}

#[test]
fn wrong_clock_locks_no_node_out() {
    require!(needs::faketime());
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let right = FakeClock::default();
    let wrong = FakeClock::default();
    let mut cluster = start(&bodies, [&right, &right, &wrong]);
    let node = &mut cluster.nodes[2];
    let good = certificate(node);
    for (renewals, days) in [(1, -365), (2, -200)] {
        wrong.set(days * DAY);
        await_renewals(node, renewals);
        assert!(certificate(node) == good, "the good certificate was overwritten");
    }
    node.stop();
    wrong.set(0);
    node.run();

    // Two leaps leave no saved certificate that is valid at the true time.
    for (renewals, days) in [(3, 365), (4, 730)] {
        wrong.set(days * DAY);
        await_renewals(node, renewals);
    }
    node.stop();
    wrong.set(0);
    node.run();
    await_renewals(node, 5);
    mail::wait_for_messages(node, "ann", 1);
}
