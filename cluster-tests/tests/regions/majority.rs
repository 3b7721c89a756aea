//! A backup region of several nodes holds mail on a majority of them, so the loss of one disk loses nothing.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};

use sterna_cluster_tests::cluster::node;
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::s3::S3Server;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use tempfile::TempDir;

use super::backup_mx::{found, in_region, join, status};
use crate::bucket::server;
use crate::bucket::support::BUCKET;
use crate::disk::full::incompressible;
use crate::support::load::subjects;
use crate::support::mail::{self, send_text};

/// Starts a primary region of one node and a backup region. `adjust` changes the options of each node, and
/// gets the index of a backup node.
fn regions<const N: usize>(
    bodies: &TempDir,
    adjust: impl Fn(Option<usize>, &mut Options),
) -> (TestServer, [TestServer; N]) {
    let prepare = |region, place| {
        let mut options = in_region(region, bodies);
        adjust(place, &mut options);
        node(&options)
    };
    let mut primary = prepare("south", None);
    found(&mut primary);
    let mut backups = std::array::from_fn(|place| prepare("north", Some(place)));
    backups.iter_mut().for_each(|backup| join(backup, &primary));
    for backup in &backups {
        wait_until(backup, "region_nodes", N as u64);
    }
    (primary, backups)
}

/// Makes the first backup node a standby.
fn with_standby(place: Option<usize>, options: &mut Options) {
    if place == Some(0) {
        options.cluster += "standby = true\n";
    }
}

fn number(backup: &TestServer, field: &str) -> u64 {
    let state = &status(backup)["backup"];
    let value = if field == "held" { &state["messages"]["entries"] } else { &state[field] };
    value.as_u64().expect("a number")
}

fn wait_until(backup: &TestServer, field: &str, expected: u64) {
    wait_for(&format!("{field} to be {expected}"), || (number(backup, field) == expected).then_some(()));
}

fn send(backup: &TestServer, subject: &str) -> Result<String, String> {
    send_text(backup.port(Service::Mx), &address("ann"), subject, "Hello.")
}

fn destroy(node: &mut TestServer) {
    node.kill();
    fs::remove_dir_all(node.data()).expect("its folder");
}

/// Waits until the backup nodes have given up all mail. Then `ann` must have exactly these messages.
fn assert_arrived_once(primary: &TestServer, backups: &[&TestServer], expected: &[&str]) {
    for backup in backups {
        ["held", "copies"].into_iter().for_each(|field| wait_until(backup, field, 0));
    }
    mail::wait_for_empty_queue(primary);
    assert_eq!(subjects(primary), expected.iter().map(|subject| ((*subject).to_owned(), 1)).collect());
}

#[test]
fn held_mail_survives_loss_of_accepting_node() {
    let bodies = tempfile::tempdir().expect("a folder");
    let (mut primary, [mut one, mut two, mut three]) = regions(&bodies, |_, _| ());
    send(&one, "direct").expect("accepted");
    assert_arrived_once(&primary, &[&one, &two, &three], &["direct"]);

    primary.kill();
    send(&two, "of a survivor").expect("held");
    let cancelled = send(&one, "cancelled").expect("held");
    wait_until(&three, "copies", 2);
    assert_eq!([&one, &two, &three].map(|node| number(node, "held")), [1, 1, 0]);
    one.cli(&["region", "cancel", "--yes", &cancelled]);
    wait_until(&three, "copies", 1);
    wait_until(&two, "copies", 0);

    // The reply alone must prove that a second disk has the message.
    send(&one, "of the lost node").expect("held");
    [&mut two, &mut three].into_iter().for_each(TestServer::kill);
    destroy(&mut one);
    [&mut two, &mut three].into_iter().for_each(TestServer::run);
    send(&three, "after the loss").expect("two of three nodes hold it");
    let orphans = || number(&two, "orphaned_copies") + number(&three, "orphaned_copies");
    wait_for("the copies of the lost node", || (orphans() > 0).then_some(()));
    primary.run();
    let expected = ["direct", "of a survivor", "of the lost node", "after the loss"];
    assert_arrived_once(&primary, &[&two, &three], &expected);
}

#[test]
fn one_of_three_nodes_needs_primary_region() {
    let bodies = tempfile::tempdir().expect("a folder");
    let (mut primary, [one, mut two, mut three]) = regions(&bodies, |_, _| ());
    [&mut two, &mut three].into_iter().for_each(TestServer::kill);
    send(&one, "handed over").expect("the primary region is the second place");
    wait_until(&one, "held", 0);
    primary.kill();
    let refusal = send(&one, "refused").expect_err("there is no second place");
    assert!(refusal.starts_with("451"), "{refusal}");
    assert!(one.log().contains("only 1 of the region's 3 nodes can hold mail"), "{}", one.log());
    assert_eq!(number(&one, "held"), 0);

    let is_open = || TcpStream::connect((Ipv4Addr::LOCALHOST, one.port(Service::Mx))).is_ok();
    wait_for("port 25 to close", || (!is_open()).then_some(()));
    two.run();
    wait_for("port 25 to open", || is_open().then_some(()));
    send(&one, "held").expect("two of three nodes hold it");
    primary.run();
    assert_arrived_once(&primary, &[&one, &two], &["handed over", "held"]);
}

#[test]
fn copies_are_kept_until_standby_has_them() {
    let bodies = tempfile::tempdir().expect("a folder");
    let (mut primary, [mut standby, mut two, three]) = regions(&bodies, with_standby);
    wait_for("the standby's replica", || status(&standby)["backup"]["copy_age_seconds"].as_u64());
    standby.kill();
    send(&two, "handed over").expect("accepted");
    mail::wait_for_messages(&primary, "ann", 1);
    primary.kill();
    send(&two, "held").expect("held");
    destroy(&mut two);
    primary.run();
    mail::wait_for_messages(&primary, "ann", 2);
    wait_until(&three, "orphaned_copies", 0);
    assert_eq!(number(&three, "copies"), 2, "the standby has neither message");
    standby.run();
    assert_arrived_once(&primary, &[&three], &["handed over", "held"]);
}

#[test]
fn promoted_node_delivers_copies_of_lost_node() {
    let bodies = tempfile::tempdir().expect("a folder");
    let (mut primary, [mut standby, mut two]) = regions(&bodies, with_standby);
    send(&two, "confirmed").expect("accepted");
    assert_arrived_once(&primary, &[&standby, &two], &["confirmed"]);
    standby.stop();
    send(&two, "lost with the primary").expect("accepted");
    mail::wait_for_messages(&primary, "ann", 2);
    destroy(&mut primary);
    send(&two, "held alone").expect("one of two nodes accepts mail alone");

    // The standby gets the copies that it has missed.
    standby.run();
    wait_until(&standby, "copies", 2);
    destroy(&mut two);
    standby.stop();
    standby.cli(&["region", "promote", "--accept-loss"]);
    standby.run();
    wait_for("an empty holding store", || (!standby.data().join("holding").exists()).then_some(()));
    assert_arrived_once(&standby, &[], &["confirmed", "lost with the primary", "held alone"]);
}

#[test]
fn message_of_50_mb_survives_accepting_node() {
    let bodies = tempfile::tempdir().expect("a folder");
    let s3 = S3Server::start(&[BUCKET]);
    let (primary, [mut one, two, three]) = regions(&bodies, |_, options| {
        let on_bucket = server::options(&s3, "[search]\nindex = false\n");
        options.settings = on_bucket.settings;
        options.environment = on_bucket.environment;
    });
    primary.pause();
    s3.plan().set_away(true);
    let text = incompressible(50_000_000);
    send_text(one.port(Service::Mx), &address("ann"), "long", &text).expect("held");
    destroy(&mut one);
    s3.plan().set_away(false);
    primary.resume();
    let is_empty = |node| number(node, "copies") == 0;
    wait_within(3 * TIMEOUT, "the hand-over", || (is_empty(&two) && is_empty(&three)).then_some(()));
    mail::wait_for_empty_queue(&primary);
    let arrived = mail::messages(&primary, "ann");
    assert_eq!(arrived.len(), 1);
    assert!(arrived[0].ends_with(&format!("Subject: long\r\n\r\n{text}\r\n")), "the message has changed");
}
