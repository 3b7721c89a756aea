//! All nodes of both regions judge by what one of them has learned.

use sterna_cluster_tests::cluster::{TestCluster, node};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{Options, TestServer, address};

use super::backup_mx::{in_region, join};
use crate::support::mail;
use crate::support::spam::{CHECKED, OFFERS, OFFICE, STRANGER, await_reason, body, fill, send};

#[test]
fn three_nodes_and_backup_mx_share_lessons() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let names = NameServer::start();
    let options = |region| {
        let usual = in_region(region, &bodies);
        Options {
            name_server: Some(names.address()),
            settings: format!("{}{CHECKED}", usual.settings),
            ..usual
        }
    };
    let mut cluster = TestCluster::start_with(&["ann"], &options("south"));
    let mut backup = node(&options("north"));
    join(&mut backup, &cluster.nodes[0]);
    let first = &cluster.nodes[0];
    wait_for("the data format of the new node", || {
        let block = first.command(&["spam", "block", &address("ann"), "bore.test"]).output();
        block.expect("runs").status.success().then_some(())
    });
    fill(first, "ann", "INBOX", OFFERS, 50);
    fill(first, "ann", "INBOX", OFFICE, 200);
    let offer = body(OFFERS);
    for node in cluster.nodes.iter().chain([&backup]) {
        assert!(!send(node, STRANGER, &["ann"], &offer).filed(first, "ann").is_junk);
    }

    let mut wire = mail::log_in(first, "ann");
    mail::command(&mut wire, "SELECT INBOX");
    mail::command(&mut wire, "MOVE 1:50 Junk");
    let verdicts =
        cluster.nodes.each_ref().map(|node| await_reason(node, STRANGER, "ann", &offer, "classifier"));
    let at_backup = wait_for("the backup MX to learn", || {
        Some(send(&backup, STRANGER, &["ann"], &offer).filed(first, "ann")).filter(|filed| filed.is_junk)
    });
    assert!(verdicts.iter().all(|verdict| *verdict == at_backup), "{verdicts:?} {at_backup:?}");

    // After a restart the backup node has no cache, and only its replica to read.
    backup.stop();
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    backup.run();
    let held = [(STRANGER, &offer), (STRANGER, &body(OFFICE)), ("x@bore.test", &body(OFFICE))]
        .map(|(from, rest)| send(&backup, from, &["ann"], rest));
    cluster.nodes.iter_mut().for_each(TestServer::launch);
    cluster.nodes.iter_mut().for_each(TestServer::await_ready);
    let [offer, office, blocked] = held.map(|sent| sent.filed(&cluster.nodes[1], "ann"));
    assert_eq!(offer, at_backup);
    assert!(!office.is_junk && blocked.is_junk, "{office:?} {blocked:?}");
}
