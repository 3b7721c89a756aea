//! Forwarding ends with a suspension or a ban, and administrators see it.

use std::fs;
use std::net::TcpListener;

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};
use sterna_cluster_tests::{binary, needs, require};

use super::customers::{Customers, EVE};
use crate::support::incoming::json;
use crate::support::mail;

const PRIVATE: &str = "private@away.test";
const FORWARDS: &str = r#"require "enotify"; notify "mailto:pager@away.test"; redirect "private@away.test";"#;

fn activate(customers: &Customers, account: &str, name: &str, script: &str) {
    let file = customers.server.data().join("script");
    fs::write(&file, script).expect("a writable folder");
    customers.server.cli(&[
        "sieve",
        "put",
        &address(account),
        name,
        file.to_str().expect("a path"),
        "--activate",
    ]);
}

fn set(customers: &Customers, account: &str, flags: &[&str]) {
    customers.server.cli(&[&["account", "set", &address(account)], flags].concat());
}

/// Sends a message to a local address. Returns how many recipients at `away.test` get mail because of it.
/// Notifications may be missing: a node queues them in the background, perhaps after the queue has become empty.
fn leaving(customers: &Customers, local: &str) -> usize {
    let before = customers.reached();
    customers.deliver("friend@far.test", &address(local), "secret");
    customers.reached() - before
}

/// As [`leaving`], but also waits for the notifications among the `count` expected recipients.
#[track_caller]
fn assert_leaving(customers: &Customers, local: &str, count: usize) {
    let total = customers.reached() + count;
    leaving(customers, local);
    wait_for("the notifications", || (customers.reached() >= total).then_some(()));
    customers.settle();
    assert_eq!(customers.reached(), total);
}

/// Schedules a message from Ann, and puts it on hold. Returns its queue id.
fn schedule(server: &TestServer, recipients: &[String]) -> String {
    schedule_as(server, &address("ann"), recipients)
}

/// As [`schedule`], with another address that Ann may use.
fn schedule_as(server: &TestServer, sender: &str, recipients: &[String]) -> String {
    let mut wire = mail::log_in_to_submit(server, "ann");
    wire.ask(&format!("MAIL FROM:<{sender}> HOLDFOR=15"), "250");
    for recipient in recipients {
        wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
    }
    wire.ask("DATA", "354");
    let reply = wire.ask(&format!("From: {sender}\r\nSubject: later\r\n\r\nHello.\r\n."), "250");
    let id = reply[0].rsplit(' ').next().expect("a queue id");
    server.cli(&["queue", "hold", id]);
    id.to_owned()
}

/// Schedules mail from a shared mailbox to Hal and to Ida, and then changes both forwards to that mailbox. Hal's
/// address cannot be resolved at the release. Another shared mailbox writes to itself, and is full by then.
fn assert_changed_forwards_reach_sender(customers: &Customers) {
    let server = &customers.server;
    let team = address("team");
    server.cli(&["account", "add", &team, "--shared"]);
    server.cli(&["account", "share", &team, "--with", &address("ann")]);
    activate(customers, "team", "main", "keep;");
    let ids = ["hal", "ida"].map(|account| {
        set(customers, account, &["--forward", PRIVATE, "--no-copy"]);
        schedule_as(server, &team, &[address(account)])
    });
    let full = address("full");
    server.cli(&["account", "add", &full, "--shared"]);
    server.cli(&["account", "share", &full, "--with", &address("ann")]);
    let to_full = schedule_as(server, &full, std::slice::from_ref(&full));
    set(customers, "full", &["--quota", "1B"]);
    server.cli(&["queue", "release", &to_full]);
    let link = |number: u32| address(&format!("link{number}"));
    server.cli(&["alias", "add", &link(0), &link(1)]);
    set(customers, "hal", &["--forward", &link(0)]);
    set(customers, "ida", &["--forward", &team]);
    // More levels than an expansion may have.
    for number in 1..18 {
        server.cli(&["alias", "add", &link(number), &link(number + 1)]);
    }
    for id in &ids {
        server.cli(&["queue", "release", id]);
    }
    let has = |count: u64| (json(server, &["account", "show", &team])["messages"] == count).then_some(());
    wait_for("two copies in Sent, and the one for Ida", || has(3));
    server.cli(&["alias", "set", &link(0), &team]);
    wait_for("the copy for Hal", || has(4));
    let status = format!("STATUS Shared/{team}/INBOX (MESSAGES)");
    let status = mail::command(&mut mail::log_in(server, "ann"), &status);
    assert!(status.iter().any(|line| line.ends_with("(MESSAGES 2)")), "{status:?}");
    assert_eq!(customers.reached(), 0);

    let in_full = || json(server, &["account", "show", &full])["messages"].as_u64();
    wait_for("the copy in Sent of the full mailbox", || (in_full() == Some(1)).then_some(()));
    set(customers, "full", &["--no-quota"]);
    wait_for("the end of its delivery", || {
        // This fails if the message has just left the queue.
        drop(run(&mut server.command(&["queue", "retry", &to_full])));
        (!mail::queue(server).contains(&to_full)).then_some(())
    });
    assert_eq!(in_full(), Some(2));
}

#[test]
fn suspension_by_hand_pauses_forwarding() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    customers.add_group(&address("all"), &["ann", "bob"].map(address), &[]);
    activate(&customers, "ann", "main", FORWARDS);
    set(&customers, "bob", &["--forward", PRIVATE, "--no-copy"]);
    mail::remove_forward_notice(&customers.server, "bob");
    for account in ["ann", "bob"] {
        set(&customers, account, &["--disable"]);
    }
    assert_eq!(["ann", "bob", "all"].map(|local| leaving(&customers, local)), [0; 3]);
    set(&customers, "ann", &["--forward", "heir@away.test"]);
    assert_eq!(leaving(&customers, "ann"), 1, "the administrator's choice resumes no script");
    set(&customers, "ann", &["--enable"]);
    assert_leaving(&customers, "ann", 3);

    set(&customers, "bob", &["--enable"]);
    assert_eq!(customers.subjects("bob").len(), 2);
}

#[test]
fn ban_on_forwarding_covers_notifications() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    activate(&customers, "ann", "main", &format!("{FORWARDS} notify \"mailto:{}\";", address("bob")));
    customers.server.cli(&["domain", "set", DOMAIN, "--no-external-forwarding"]);
    leaving(&customers, "ann");
    // Bob's notification is the script's last one.
    assert_eq!(mail::wait_for_messages(&customers.server, "bob", 1).len(), 1);
    customers.settle();
    assert_eq!(customers.reached(), 0);
    customers.server.cli(&["domain", "set", DOMAIN, "--external-forwarding"]);
    assert_leaving(&customers, "ann", 2);
}

#[test]
fn scheduled_mail_follows_no_ended_forward() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "cy", "dora", "ed", "fay", "gus", "hal", "ida"], "");
    let server = &customers.server;
    let desk = "desk@away.test";
    let forwards = [
        ("gus", "gus@away.test"),
        ("bob", PRIVATE),
        ("cy", PRIVATE),
        ("dora", desk),
        ("ed", desk),
        ("fay", "fay@away.test"),
    ];
    for (account, target) in forwards {
        set(&customers, account, &["--forward", target, "--no-copy"]);
    }
    mail::remove_forward_notice(server, "bob");
    mail::remove_forward_notice(server, "cy");
    let id = schedule(server, &forwards.map(|(account, _)| address(account)));
    assert_changed_forwards_reach_sender(&customers);
    set(&customers, "bob", &["--disable"]);
    set(&customers, "cy", &["--no-forward"]);
    set(&customers, "dora", &["--disable"]);
    set(&customers, "gus", &["--forward", "fay@away.test"]);
    server.cli(&["account", "delete", &address("fay"), "--yes"]);
    server.cli(&["queue", "release", &id]);
    mail::wait_for_empty_queue(server);

    assert_eq!(customers.reached(), 2);
    let sent = customers.sink.messages().concat();
    assert!(sent.contains(desk) && sent.contains("fay@away.test"), "Ed and Gus still forward");
    set(&customers, "bob", &["--enable"]);
    assert_eq!(["bob", "cy"].map(|account| mail::count(server, account)), [1, 1]);
    let report = mail::wait_for_messages(server, "ann", 1).remove(0);
    assert!(report.contains(&address("fay")) && !report.contains("away.test"), "{report}");
}

#[test]
fn scheduled_mail_skips_leavers_forward_to_other_customer() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob", "cy", "dora"], "");
    let server = &customers.server;
    set(&customers, "bob", &["--forward", EVE, "--no-copy"]);
    set(&customers, "cy", &["--forward", EVE, "--keep-copy"]);
    mail::remove_forward_notice(server, "bob");
    mail::remove_forward_notice(server, "cy");
    activate(&customers, "dora", "main", &format!("redirect \"{EVE}\";"));
    let ids = [
        schedule(server, &[address("bob")]),
        schedule(server, &["cy", "bob"].map(address)),
        // These two have a second way to Eve.
        schedule(server, &[address("cy"), EVE.to_owned()]),
        schedule(server, &["cy", "dora"].map(address)),
    ];
    for account in ["bob", "cy"] {
        set(&customers, account, &["--disable"]);
    }
    for id in &ids {
        server.cli(&["queue", "release", id]);
    }
    mail::wait_for_empty_queue(server);
    let count = |account: &str| json(server, &["account", "show", account])["messages"].take();
    assert_eq!([count(&address("bob")), count(&address("cy")), count(EVE)], [2, 3, 2]);
}

#[test]
fn ended_forward_stays_ended_after_crash() {
    require!(needs::program("smtp-sink"));
    let mut customers = Customers::start(&["ann", "bob"], "");
    // A server that never greets keeps the first attempt from ending.
    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
    silent.set_nonblocking(true).expect("a socket");
    let relay = silent.local_addr().expect("an address").to_string();
    customers.server.cli(&["domain", "add", "relay.test", "--relay-to", &relay]);
    set(&customers, "bob", &["--forward", PRIVATE, "--no-copy"]);
    mail::remove_forward_notice(&customers.server, "bob");
    let id = schedule(&customers.server, &[address("bob"), "postmaster@relay.test".to_owned()]);
    set(&customers, "bob", &["--disable"]);
    customers.server.cli(&["queue", "release", &id]);
    let connection = wait_for("the first attempt", || silent.accept().ok());
    customers.server.kill();
    drop(connection);
    customers.server.run();
    // The second attempt reaches the relay after the local delivery.
    let _connection = wait_for("the second attempt", || silent.accept().ok());
    let entry = json(&customers.server, &["queue", "show", &id]).to_string();
    assert!(entry.contains("relay.test") && !entry.contains(PRIVATE), "{entry}");
    assert_eq!(customers.reached(), 0);
    assert_eq!(json(&customers.server, &["account", "show", &address("bob")])["messages"], 1);
}

#[test]
fn mail_scheduled_before_upgrade_follows_no_ended_forward() {
    require!(needs::fourth_release());
    let options = Options { binary: binary::fourth_release(), ..Options::default() };
    let mut server = TestServer::start_with(&["ann", "bob"], &options);
    let bob = address("bob");
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["account", "add", EVE, "--shared"]);
    server.cli(&["account", "set", &bob, "--forward", EVE, "--keep-copy"]);
    let ids = [schedule(&server, &[address("bob")]), schedule(&server, &[address("bob"), EVE.to_owned()])];
    server.stop();
    server.install(binary::sterna());
    server.run();
    server.cli(&["account", "set", &bob, "--disable"]);
    for id in &ids {
        server.cli(&["queue", "release", id]);
    }
    mail::wait_for_empty_queue(&server);
    let count = |account: &str| json(&server, &["account", "show", account])["messages"].take();
    assert_eq!([count(&bob), count(EVE)], [2, 1]);
}

#[test]
fn administrators_see_forwardings_of_users() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    let token = ApiCaller::token(server);
    let [ann, old] = ["ann", "old"].map(address);
    activate(&customers, "ann", "inner", FORWARDS);
    activate(
        &customers,
        "ann",
        "main",
        r#"require "include"; if false { redirect "off@away.test"; } include "inner";"#,
    );
    let targets = json!(["pager@away.test", PRIVATE]);
    assert_eq!(json(server, &["account", "show", &ann])["filter_forwards"], targets);
    assert_eq!(json(server, &["resolve", &ann])["filter_forwards"], targets);

    set(&customers, "ann", &["--disable"]);
    token.ok("POST", "/accounts/import", &json!([{ "address": old, "enabled": false }]));
    activate(&customers, "old", "main", &format!("{FORWARDS} keep;"));
    let line = format!("{old} {old}, home@away.test\n");
    run_with(&mut server.command(&["alias", "import", "-"]), line.as_bytes()).succeeded();
    assert_eq!(leaving(&customers, "old"), 0, "an account that is created suspended");
    let listed = json(server, &["account", "forwardings"]);
    let all = json!(["pager@away.test", PRIVATE, "home@away.test"]);
    assert_eq!([&listed[0]["stopped"], &listed[1]["stopped"]], [&targets, &all]);

    set(&customers, "old", &["--enable"]);
    assert_leaving(&customers, "old", 3);
    wait_for("the forward in the trace's row", || {
        let trace = server.cli(&["trace", "--recipient", &old]).stdout;
        (trace.contains("also sent to") && trace.contains(PRIVATE)).then_some(())
    });
}

#[test]
fn suspension_pauses_forward_to_other_customer() {
    require!(needs::program("smtp-sink"));
    let customers = Customers::start(&["ann", "bob"], "");
    let server = &customers.server;
    set(&customers, "ann", &["--forward", &format!("{EVE},{}", address("bob")), "--no-copy"]);
    mail::remove_forward_notice(server, "ann");
    set(&customers, "ann", &["--disable"]);
    customers.deliver("friend@far.test", &address("ann"), "secret");
    let count = |account: &str| json(server, &["account", "show", account])["messages"].take();
    assert_eq!([count(&address("ann")), count(&address("bob")), count(EVE)], [1, 1, 0]);
    assert_eq!(json(server, &["account", "forwardings"])[0]["stopped"], json!([EVE]));
}
