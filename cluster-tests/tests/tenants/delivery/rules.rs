//! A domain's rules and phishing checks treat another customer as an outsider.

use std::net::Ipv4Addr;

use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::server::{DOMAIN, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::worst_cases::delivery::{log_in, put_script};
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, EVE};
use crate::support::incoming::{flags, json};
use crate::support::mail;

const IMAGE: &str = "Subject: setup\r\nContent-Type: application/octet-stream; name=setup.dmg";

/// Waits until the quarantine has so many messages.
fn await_quarantined(customers: &Customers, count: usize, path: &str) {
    wait_for(&format!("the quarantine of {path}"), || {
        let listed = json(&customers.server, &["quarantine", "list"]);
        assert_eq!(mail::count(&customers.server, "ann"), 0, "{path}");
        (listed.as_array()?.len() == count).then_some(())
    });
}

#[test]
fn rules_hold_other_customer_on_every_path() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    let ann = address("ann");
    server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine attachment .dmg"]);
    server.cli(&["alias", "add", "alias@other.test", &ann]);
    server.cli(&["group", "add", "list@other.test", "--owner", EVE, "--member", &ann]);
    server.open_group("list@other.test");
    customers.add_group(&address("all"), std::slice::from_ref(&ann), &[]);
    put_script(server, EVE, &format!("redirect \"{ann}\";"));
    server.cli(&["spam", "block", &ann, EVE]);
    let mut count = 0;
    for to in [&ann, "alias@other.test", "list@other.test", &address("all"), EVE] {
        let reply = customers.submit_fields(EVE, &[to], &format!("From: {EVE}\r\n{IMAGE}"));
        assert!(reply.starts_with("250"), "{to}: {reply}");
        count += 1;
        await_quarantined(&customers, count, to);
    }

    let mut wire = log_in(server, EVE).expect("a login");
    wire.ask(&format!("MAIL FROM:<{EVE}> HOLDFOR=1"), "250");
    wire.ask(&format!("RCPT TO:<{ann}>"), "250");
    wire.ask("DATA", "354");
    wire.ask(&format!("From: {EVE}\r\n{IMAGE}\r\n\r\nHello.\r\n."), "250");
    await_quarantined(&customers, count + 1, "scheduled mail");

    let mut wire = mail::greet(server);
    wire.ask("MAIL FROM:<friend@away.test>", "250");
    wire.ask(&format!("RCPT TO:<{EVE}>"), "250");
    wire.ask("DATA", "354");
    wire.ask(&format!("From: friend@away.test\r\n{IMAGE}\r\n\r\nHello.\r\n."), "250");
    await_quarantined(&customers, count + 2, "redirected mail from outside");

    let bob = address("bob");
    customers.submit_fields(&bob, &[&ann], &format!("From: {bob}\r\n{IMAGE}"));
    mail::wait_for_messages(server, "ann", 1);
}

#[test]
fn rules_refuse_other_customer_unless_switched_off() {
    require!(needs::program("smtp-sink"));
    let mut customers = Customers::start(&["ann"], "");
    let ann = address("ann");
    let fields = format!("From: {EVE}\r\n{IMAGE}");
    let refusing = "refuse attachment .dmg";
    customers.server.cli(&["domain", "set", DOMAIN, "--rule", refusing]);
    let reply = customers.submit_fields(EVE, &[&ann], &fields);
    assert!(reply.starts_with("550 5.7.1") && reply.contains("attachment-rule-1"), "{reply}");

    let reply = customers.submit_fields(EVE, &[&ann, "friend@away.test"], &fields);
    assert!(reply.starts_with("250"), "{reply}");
    let sent = customers.sink.wait_for(1).concat();
    assert!(!sent.contains("X-Spam"), "{sent}");
    mail::wait_for_empty_queue(&customers.server);
    assert_eq!(flags(&customers.server, "ann", "Junk").len(), 1);
    assert_eq!(mail::count(&customers.server, "ann"), 0);

    let accepting = "accept sender other.test";
    customers.server.cli(&["domain", "set", DOMAIN, "--rule", accepting, "--rule", refusing]);
    customers.submit_fields(EVE, &[&ann], &fields);
    mail::wait_for_messages(&customers.server, "ann", 1);

    customers.server.cli(&["domain", "set", DOMAIN, "--rule", refusing]);
    customers.server.restart_with("[smtp]", "[policy]\nchecks_between_domains = false\n[smtp]");
    customers.submit_fields(EVE, &[&ann], &fields);
    mail::wait_for_messages(&customers.server, "ann", 2);
}

#[test]
fn changed_header_does_not_pass_rules() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann"], "");
    let server = &customers.server;
    server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine header Subject: casino"]);
    for (count, subject, expected) in [(1, "casino", "Subject: lunch"), (2, "dinner", "Subject: dinner")] {
        let edit =
            format!("require \"editheader\"; deleteheader \"Subject\"; addheader \"Subject\" \"{subject}\";");
        put_script(server, EVE, &format!("{edit} redirect \"{}\";", address("ann")));
        customers.submit_fields(EVE, &[EVE], &format!("From: {EVE}\r\nSubject: lunch"));
        let copies = mail::wait_for_messages(server, "ann", count);
        assert!(copies[count - 1].contains(expected), "{copies:?}");
    }
}

#[test]
fn other_customer_cannot_pose_as_colleague() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann"], "");
    let ann = address("ann");
    customers.server.cli(&["domain", "set", DOMAIN, "--phishing-checks"]);
    customers.submit_fields(EVE, &[&ann], &format!("From: \"{ann}\" <{EVE}>"));
    let copy = mail::wait_for_messages(&customers.server, "ann", 1).concat();
    assert!(copy.contains("colleague-name=3.5"), "{copy}");
    assert!(flags(&customers.server, "ann", "INBOX").concat().contains("$Phishing"));
}

#[test]
fn relayed_copies_have_their_domains_verdict() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann"], "");
    let server = &customers.server;
    let ann = address("ann");
    let port = free_port();
    let old_server = Sink::accepting(Ipv4Addr::LOCALHOST, port);
    let target = format!("127.0.0.1:{port}");
    server.cli(&["domain", "set", DOMAIN, "--relay-to", &target, "--rule", "junk attachment .dmg"]);
    server.cli(&["account", "set", &ann, "--on-old-server"]);
    server.cli(&[
        "group",
        "add",
        "list@other.test",
        "--list",
        "--owner",
        EVE,
        "--member",
        &format!("{ann},{EVE}"),
    ]);
    put_script(server, EVE, &format!("if address :is \"to\" \"{EVE}\" {{ redirect \"{ann}\"; }}"));
    for to in [&ann, "list@other.test", EVE] {
        let reply = customers.submit_fields(EVE, &[to], &format!("From: {EVE}\r\nTo: {to}\r\n{IMAGE}"));
        assert!(reply.starts_with("250"), "{to}: {reply}");
    }
    for copy in old_server.wait_for(3) {
        assert!(copy.contains("X-Spam-Status: Yes") && copy.contains("attachment-rule-1"), "{copy}");
    }
}
