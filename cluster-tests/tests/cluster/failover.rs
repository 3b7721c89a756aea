//! A cluster of three keeps all mail when any node stops, and notices when it has no quorum.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::time::Instant;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::s3::S3Server;
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::test_env::print_uncaptured;
use sterna_cluster_tests::{needs, programs, require};

use super::support::{assert_has, deliver};
use crate::bucket::{server, support};
use crate::support::mail;

#[test]
fn killed_node_leaves_its_delivery_to_another() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_address("far.test", remote);
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        settings: format!("[bodies]\nfolder = {:?}\n", bodies.path()),
        ..Options::default()
    };
    let mut cluster = TestCluster::start_with(&["ann"], &options);
    // The test acts as the remote server for three deliveries. In the first it sends no greeting. In the
    // second it receives the message, but sends no final reply. It completes only the third delivery.
    let listener = TcpListener::bind((remote, port)).expect("a free port");
    listener.set_nonblocking(true).expect("a socket");
    let begin = |subject: &str| {
        mail::submit(
            &cluster.nodes[0],
            "ann",
            &["friend@far.test"],
            &format!("Subject: {subject}\r\n\r\nHello.\r\n"),
        );
        let (delivery, _) = wait_for("a delivery", || listener.accept().ok());
        delivery.set_nonblocking(false).expect("a socket");
        delivery
    };
    let mut delivery = begin("once");
    let unanswered = begin("250 lost");
    receive_without_last_reply(&unanswered);
    let mut answered = begin("250 sent");
    receive_without_last_reply(&answered);
    answered.write_all(b"250 taken\r\n").expect("connected");
    wait_for("the delivery to finish", || (mail::queue(&cluster.nodes[1]).len() == 2).then_some(()));
    cluster.nodes[0].kill();
    let killed = Instant::now();
    assert_eq!(delivery.read(&mut [0]).expect("the connection is closed"), 0);
    drop((delivery, unanswered, answered, listener));
    let sink = Sink::accepting(remote, port);
    sink.wait_for(2);
    print_uncaptured(&format!("delivered by another node {:.1?} after the kill", killed.elapsed()));
    wait_for("an empty queue", || mail::queue(&cluster.nodes[1]).is_empty().then_some(()));
    // The sink gets only the two unfinished deliveries. The message "250 lost" had already reached
    // `listener`, but its final 250 reply was never sent. It is the only message that has arrived twice.
    let messages = sink.messages();
    let count = |subject: &str| messages.iter().filter(|message| message.contains(subject)).count();
    assert_eq!(["Subject: once", "Subject: 250 lost", "Subject: 250 sent"].map(count), [1, 1, 0]);
}

/// Replies as a mail server does, until a message has arrived with its final dot.
fn receive_without_last_reply(mut delivery: &TcpStream) {
    let mut lines = BufReader::new(delivery).lines().map(|line| line.expect("connected"));
    for reply in ["220 far.test", "250 far.test", "250 sender", "250 recipient", "354 go on"] {
        delivery.write_all(format!("{reply}\r\n").as_bytes()).expect("connected");
        lines.next().expect("a line");
    }
    assert!(lines.any(|line| line == "."));
}

#[test]
fn node_without_quorum_is_not_ready() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes[1].kill();
    cluster.nodes[2].kill();
    wait_for("a node without a quorum to become not ready", || (!cluster.nodes[0].is_ready()).then_some(()));
    let status = cluster.status(0);
    assert!(status["warning"].as_str().is_some_and(|told| told.contains("does not answer")), "{status}");
    cluster.nodes[1].launch();
    cluster.nodes[1].await_ready();
    wait_for("a node with a quorum to become ready", || cluster.nodes[0].is_ready().then_some(()));
    deliver(&cluster.nodes[0], "ann", "two are enough");
    assert_has(&cluster.nodes[1], "ann", &["two are enough".into()]);
}

#[test]
fn sigterm_stops_start_without_quorum() {
    let mut cluster = TestCluster::start(&["ann"]);
    cluster.nodes.iter_mut().for_each(TestServer::kill);
    let begun = |node: &TestServer| node.log().matches("a node of a cluster").count();
    let before = begun(&cluster.nodes[0]);
    cluster.nodes[0].launch();
    wait_for("the node to start", || (begun(&cluster.nodes[0]) > before).then_some(()));
    cluster.nodes[0].terminate();
    assert_eq!(cluster.nodes[0].wait().code(), Some(0), "{}", cluster.nodes[0].log());
}

#[test]
fn stopping_leader_transfers_leadership() {
    let mut cluster = TestCluster::start(&["ann"]);
    let leader = cluster.leader("mail", 0);
    let one = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.nodes[leader].terminate();
    assert_eq!(cluster.nodes[leader].wait().code(), Some(0));
    assert_ne!(cluster.leader("mail", one), leader);
    assert!(
        !cluster.nodes[leader].log().contains("leadership transfer failed"),
        "{}",
        cluster.nodes[leader].log()
    );
    deliver(&cluster.nodes[one], "ann", "at once");
    assert_has(&cluster.nodes[other], "ann", &["at once".into()]);
}

#[test]
fn cluster_nodes_read_bodies_from_shared_bucket() {
    let s3 = S3Server::start(&[support::BUCKET]);
    let mut cluster = TestCluster::start_with(&["ann"], &server::options(&s3, ""));
    let subjects: Vec<String> = (0..20).map(|number| format!("number {number}")).collect();
    for (number, subject) in subjects.iter().enumerate() {
        deliver(&cluster.nodes[number % 3], "ann", subject);
    }
    wait_for("packing", || {
        let status = programs::run(&mut cluster.nodes[2].command(&["bodies", "status", "--json"]));
        let status: serde_json::Value = serde_json::from_str(&status.stdout).ok()?;
        (status["staged"] == 0).then_some(())
    });
    cluster.nodes.iter().for_each(|node| assert_has(node, "ann", &subjects));
    let leader = cluster.leader("mail", 0);
    cluster.nodes[leader].kill();
    assert_has(&cluster.nodes[(leader + 1) % 3], "ann", &subjects);
    wait_for("`bodies verify` to succeed", || {
        let verified =
            programs::run(&mut cluster.nodes[(leader + 2) % 3].command(&["bodies", "verify", "--read"]));
        verified.status.success().then_some(())
    });
}
