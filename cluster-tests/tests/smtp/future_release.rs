//! FUTURERELEASE (RFC 4865) in SMTP submission.

use std::time::{Duration, Instant};

use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::server::{Options, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// Submits a message to bob with these parameters of MAIL. Returns the reply.
fn schedule(server: &TestServer, account: &str, from: &str, parameters: &str) -> String {
    let mut wire = mail::log_in_to_submit(server, account);
    wire.ask(&format!("MAIL FROM:<{}> {parameters}", address(account)), "250");
    wire.ask(&format!("RCPT TO:<{}>", address("bob")), "250");
    wire.ask("DATA", "354");
    wire.ask(&format!("From: {}\r\nSubject: from {account}\r\n\r\nHello.\r\n.", address(from)), "250")
        .remove(0)
}

#[test]
fn held_mail_waits_and_survives_kill() {
    let mut server = TestServer::start(&["ann", "bob"]);
    let extensions = mail::log_in_to_submit(&server, "ann").ask("EHLO client.example", "250");
    assert!(extensions.iter().any(|line| line[4..].starts_with("FUTURERELEASE 2592000 2")), "{extensions:?}");
    mail::greet(&server).ask("MAIL FROM:<a@elsewhere.test> HOLDFOR=5", "555");
    let begun = Instant::now();
    schedule(&server, "ann", "ann", "HOLDFOR=3");
    server.kill();
    server.run();
    server.cli(&["queue", "retry", "--all"]);
    mail::wait_for_messages(&server, "bob", 1);
    assert!(begun.elapsed() >= Duration::from_secs(3));
    schedule(&server, "ann", "ann", "HOLDUNTIL=2001-01-01T00:00:00Z");
    mail::wait_for_messages(&server, "bob", 2);
}

#[test]
fn downtime_does_not_delay_held_mail() {
    require!(needs::faketime());
    let clock = FakeClock::default();
    let options = Options { environment: clock.environment(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann", "bob"], &options);
    schedule(&server, "ann", "ann", "HOLDFOR=600");
    schedule(&server, "ann", "ann", "HOLDFOR=86400");
    server.kill();
    clock.set(598);
    server.run();
    mail::wait_for_messages(&server, "bob", 1);

    // A clock that is days ahead after a start may be wrong.
    server.kill();
    clock.set(3 * 86_400);
    server.run();
    server.cli(&["queue", "retry", "--all"]);
    schedule(&server, "bob", "bob", "HOLDFOR=2");
    assert!(mail::wait_for_messages(&server, "bob", 2)[1].contains("Subject: from bob"));
    mail::wait_for_queue(&server, 1);
}

#[test]
fn release_checks_rights_of_sender_again() {
    let server = TestServer::start(&["ann", "bob", "carl", "dora"]);
    let team = address("team");
    server.cli(&["account", "add", &team, "--shared"]);
    server.cli(&["account", "share", &team, "--with", &address("ann")]);
    // A hold of an administrator keeps each message until its sender has changed.
    let mut ids = Vec::new();
    for (account, from) in [("ann", "team"), ("carl", "carl"), ("dora", "dora")] {
        let reply = schedule(&server, account, from, "HOLDFOR=8");
        ids.push(reply.rsplit(' ').next().expect("a queue id").to_owned());
        server.cli(&["queue", "hold", &ids[ids.len() - 1]]);
    }
    server.cli(&["account", "share", &team, "--with", &address("ann"), "--remove"]);
    server.cli(&["account", "set", &address("carl"), "--disable"]);
    server.cli(&["account", "delete", &address("dora"), "--yes"]);
    server.add_account("dora");
    ids.iter().for_each(|id| drop(server.cli(&["queue", "release", id])));

    let report = &mail::wait_for_messages(&server, "ann", 1)[0];
    assert!(report.contains("Future-Release-Request: for;8") && report.contains("Status: 5.7.1"), "{report}");
    mail::wait_for_empty_queue(&server);
    assert_eq!(["bob", "dora"].map(|name| mail::count(&server, name)), [0, 0]);
}

#[test]
fn account_holds_at_most_hundred_messages() {
    let server = TestServer::start(&["ann", "bob"]);
    let mut wire = mail::log_in_to_submit(&server, "ann");
    let command = format!("MAIL FROM:<{}> HOLDFOR=3600", address("ann"));
    for _ in 0..100 {
        wire.ask(&command, "250");
        wire.ask(&format!("RCPT TO:<{}>", address("bob")), "250");
        wire.ask("DATA", "354");
        wire.ask(&format!("From: {}\r\n\r\nHello.\r\n.", address("ann")), "250");
    }
    assert!(wire.ask(&command, "552")[0].contains("5.7.16"));
    schedule(&server, "bob", "bob", "HOLDFOR=3600");
    server.cli(&["queue", "cancel", "--yes", &mail::queue(&server)[0]]);
    wire.ask(&command, "250");
    assert_eq!(mail::count(&server, "bob"), 0);
}
