//! Delivery to remote servers by MX preference, with a real name server on loopback and Postfix's smtp-sink
//! as the remote servers.

use std::net::TcpListener;

use serde_json::{Value, json};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address, wait_for};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use crate::cluster::configuration::set;
use crate::support::mail;

/// Starts a server that resolves with `names` and delivers to `port`.
pub(crate) fn server(names: &NameServer, port: u16) -> TestServer {
    let options =
        Options { name_server: Some(names.address()), outbound_port: Some(port), ..Options::default() };
    TestServer::start_with(&["ann", "bob"], &options)
}

#[test]
fn unavailable_mx_falls_back_to_next() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let port = free_port();
    for (domain, is_busy) in [("closed.test", false), ("busy.test", true)] {
        let first = loopback_address();
        let second = loopback_address();
        names.add_mx(domain, 20, &format!("mx20.{domain}"));
        names.add_mx(domain, 10, &format!("mx10.{domain}"));
        names.add_address(&format!("mx10.{domain}"), first);
        names.add_address(&format!("mx20.{domain}"), second);
        // At the first address, either no server listens or the server rejects connections temporarily.
        let _busy = is_busy.then(|| Sink::overloaded(first, port));
        let sink = Sink::accepting(second, port);
        let server = server(&names, port);
        mail::submit(
            &server,
            "ann",
            &[&format!("friend@{domain}")],
            "Subject: by preference\r\n\r\nHello.\r\n",
        );
        let taken = sink.wait_for(1);
        assert!(taken[0].contains("X-Mail-Args: <ann@example.test>"), "{}", taken[0]);
        assert!(taken[0].contains(&format!("X-Rcpt-Args: <friend@{domain}>")), "{}", taken[0]);
        assert!(taken[0].contains("Subject: by preference"), "{}", taken[0]);
        wait_for("an empty queue", || mail::queue(&server).is_empty().then_some(()));
    }
}

#[test]
fn pause_for_provider_outlasts_change_of_settings() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_mx("busy.test", 10, "mx.busy.test");
    names.add_address("mx.busy.test", remote);
    let _sink = Sink::deferring(remote, port, "RCPT");
    let server = server(&names, port);
    set(
        &server,
        json!({ "outbound.reply": [{ "text": "failed", "action": "pause", "pause_seconds": 900 }] }),
    );
    let send = || mail::submit(&server, "ann", &["friend@busy.test"], "Subject: busy\r\n\r\nHello.\r\n");
    let pauses = || server.log().matches("rate limited by provider").count();
    send();
    wait_for("the pause", || (pauses() == 1).then_some(()));
    set(&server, json!({ "outbound.connections": 77 }));
    send();
    let waits = |id: &String| server.cli(&["queue", "show", id]).stdout.contains("has asked for less mail");
    wait_for("the second attempt", || (pauses() > 1 || mail::queue(&server).iter().any(waits)).then_some(()));
    assert_eq!(pauses(), 1);
}

/// Returns the number of queue entries that a worker has claimed.
fn claims(server: &TestServer) -> usize {
    let listed = server.cli(&["queue", "list", "--json"]).stdout;
    let listed: Value = serde_json::from_str(&listed).expect("JSON");
    let entries = listed.as_array().or_else(|| listed["entries"].as_array()).expect("a list");
    entries.iter().filter(|entry| entry["state"] == "active").count()
}

#[test]
fn mail_for_silent_server_waits_unclaimed_and_leaves_together() {
    const MESSAGES: usize = 90;
    /// Deliveries that begin without an answer.
    const BEGUN: usize = 64;
    const CONNECTIONS: usize = 10;
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_mx("silent.test", 10, "mx.silent.test");
    names.add_address("mx.silent.test", remote);
    let silent = TcpListener::bind((remote, port)).expect("a free port");
    let server = server(&names, port);
    for _ in 0..MESSAGES {
        mail::submit(&server, "ann", &["friend@silent.test"], "Subject: waits\r\n\r\nHello.\r\n");
    }
    let claimed = wait_for("the end of claims", || Some(claims(&server)).filter(|count| *count <= BEGUN));
    assert_eq!(claimed, BEGUN);
    drop(silent);
    wait_for("the end of all attempts", || (claims(&server) == 0).then_some(()));
    let queued = mail::queue(&server);
    assert_eq!(queued.len(), MESSAGES);

    // One answer is enough. Only the messages whose connections broke keep their own time.
    let sink = Sink::accepting(remote, port);
    server.cli(&["queue", "retry", &queued[0]]);
    wait_for("the waiting mail", || (mail::queue(&server).len() <= CONNECTIONS).then_some(()));
    wait_for("one copy of each", || {
        (sink.messages().len() + mail::queue(&server).len() == MESSAGES).then_some(())
    });
}

#[test]
fn null_mx_bounces_immediately() {
    let names = NameServer::start();
    names.add_mx("null.test", 0, ".");
    let server = server(&names, free_port());
    mail::submit(&server, "ann", &["friend@null.test"], "Subject: to nobody\r\n\r\nHello.\r\n");
    let report = mail::wait_for_messages(&server, "ann", 1);
    assert!(report[0].contains("friend@null.test") && report[0].contains("5.1.10"), "{}", report[0]);
}

#[test]
fn queued_mail_is_delivered_when_remote_returns() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_mx("later.test", 10, "mx.later.test");
    names.add_address("mx.later.test", remote);
    let mut server = server(&names, port);
    mail::submit(&server, "ann", &["friend@later.test"], "Subject: later\r\n\r\nHello.\r\n");
    let shown = wait_for("a first attempt", || {
        let listed = server.cli(&["queue", "list"]).stdout;
        listed.contains(" 4.4.1 ").then_some(listed)
    });
    assert!(shown.contains("friend@later.test") && shown.contains(&address("ann")), "{shown}");
    let shown = server.cli(&["queue", "show", &mail::queue(&server)[0]]).stdout;
    let has_line = |words: [&str; 2]| shown.lines().any(|line| line.split_whitespace().eq(words));
    assert!(has_line(["status", "4.4.1"]) && has_line(["state", "pending"]), "{shown}");
    server.kill();
    server.run();
    assert_eq!(mail::queue(&server).len(), 1, "the queue entry survives a kill");
    let sink = Sink::accepting(remote, port);
    server.cli(&["queue", "retry", &mail::queue(&server)[0]]);
    assert!(sink.wait_for(1)[0].contains("Subject: later"));
    wait_for("an empty queue", || mail::queue(&server).is_empty().then_some(()));
}

#[test]
fn rejected_recipient_causes_delivery_status_report() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_mx("strict.test", 10, "mx.strict.test");
    names.add_address("mx.strict.test", remote);
    let _sink = Sink::rejecting(remote, port, "RCPT");
    let server = server(&names, port);
    mail::submit(&server, "ann", &["friend@strict.test"], "Subject: unwanted\r\n\r\nHello.\r\n");
    let report = &mail::wait_for_messages(&server, "ann", 1)[0];
    for part in [
        "multipart/report",
        "report-type=delivery-status",
        "Auto-Submitted: auto-replied",
        "Final-Recipient: rfc822; friend@strict.test",
        "Action: failed",
        "Diagnostic-Code: smtp; 5",
        "Subject: unwanted",
    ] {
        let part = part.to_lowercase();
        assert!(report.to_lowercase().contains(&part), "{part:?} is not in the bounce:\n{report}");
    }
    // The envelope sender is empty, so that a bounce cannot cause another bounce.
    assert!(report.contains("Return-Path: <>"), "{report}");
    wait_for("an empty queue", || mail::queue(&server).is_empty().then_some(()));
}

#[test]
fn message_reaches_local_and_remote_recipients() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    // Without an MX record the domain's own address is used (RFC 5321 §5.1).
    names.add_address("bare.test", remote);
    let sink = Sink::accepting(remote, port);
    let server = server(&names, port);
    let recipients = ["friend@bare.test", "bob@example.test"];
    mail::submit(&server, "ann", &recipients, "Subject: to both\r\nBcc: secret@bare.test\r\n\r\nHello.\r\n");
    let far = &sink.wait_for(1)[0];
    let near = &mail::wait_for_messages(&server, "bob", 1)[0];
    for copy in [far, near] {
        assert!(copy.contains("Subject: to both") && !copy.contains("secret@bare.test"), "{copy}");
        assert!(copy.contains("Message-ID:") && copy.contains("Date:"), "{copy}");
    }
    let mut wire = LineClient::connect(server.port(Service::Mx));
    wire.expect_reply("220 ");
    wire.ask("QUIT", "221");
}

#[test]
fn old_server_gets_mail_in_ascii() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    names.add_address("old.test", remote);
    let sink = Sink::without_eight_bit(remote, port);
    let server = server(&names, port);
    server.cli(&["alias", "add", &address("out"), "friend@old.test"]);
    let message = "Subject: Grüße\r\n\r\nSchöne Grüße an alle, die das hier lesen.\r\n";
    let mut wire = mail::greet(&server);
    wire.ask("MAIL FROM:<someone@elsewhere.test> BODY=8BITMIME SMTPUTF8", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("out")), "250");
    wire.ask("DATA", "354");
    wire.ask(&format!("{message}."), "250");
    mail::submit(&server, "ann", &["friend@old.test"], message);
    for message in sink.wait_for(2) {
        assert!(message.contains("Subject: =?UTF-8?B?R3LDvMOfZQ==?="), "{message}");
        assert!(message.contains("Sch=C3=B6ne Gr=C3=BC=C3=9Fe an alle"), "{message}");
        assert!(message.is_ascii(), "{message}");
    }
}

#[test]
fn redirected_messages_reach_their_new_recipients() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let port = free_port();
    let remote = loopback_address();
    let server = server(&names, port);
    names.add_address("wrong.test", loopback_address());
    names.add_address("right.test", remote);
    let sink = Sink::accepting(remote, port);
    mail::submit(&server, "ann", &["x@wrong.test", "y@wrong.test"], "Subject: redirected\r\n\r\nHello.\r\n");
    // Retry the redirect command, because it skips a queue entry while a delivery attempt is in progress.
    let redirect = |options: &[&str]| {
        wait_for("a redirected message", || {
            let said = server.cli(&[&["queue", "redirect"], options].concat()).stdout;
            said.contains("1 messages are redirected").then_some(())
        });
    };
    redirect(&["--recipient", "x@wrong.test", "--to", "right.test"]);
    assert!(sink.wait_for(1)[0].contains("X-Rcpt-Args: <x@right.test>"));
    redirect(&["--all", "--to", &address("bob")]);
    wait_for("an empty queue", || mail::queue(&server).is_empty().then_some(()));
    wait_for("the trace", || {
        let found = server.cli(&["trace", "--recipient", &address("bob"), "--json"]).stdout;
        (found.contains("\"redirected\"") && found.contains("\"filed\"")).then_some(())
    });
    assert_eq!(sink.messages().len(), 1);
}

#[test]
fn queue_commands_act_on_selected_messages() {
    let names = NameServer::start();
    let server = server(&names, free_port());
    // No server listens at these addresses, so the mail waits.
    for domain in ["one.test", "two.test"] {
        names.add_mx(domain, 10, &format!("mx.{domain}"));
        names.add_address(&format!("mx.{domain}"), loopback_address());
    }
    for (account, recipient) in [("ann", "x@one.test"), ("ann", "x@two.test"), ("bob", "y@two.test")] {
        mail::submit(&server, account, &[recipient], "Subject: waits\r\n\r\nHello.\r\n");
    }
    let count = |options: &[&str]| {
        let listed = server.cli(&[&["queue", "list", "--json"], options].concat()).stdout;
        serde_json::from_str::<serde_json::Value>(&listed).expect("JSON").as_array().map_or(0, Vec::len)
    };
    wait_for("first attempts", || (count(&["--state", "waiting", "--error", "4."]) == 3).then_some(()));
    assert_eq!(count(&["--sender", &address("ann")]), 2);
    assert_eq!(count(&["--destination", "two.test", "--sender", &address("bob")]), 1);
    assert_eq!(count(&["--older-than", "1h"]), 0);
    let held = server.cli(&["queue", "hold", "--destination", "two.test"]).stdout;
    assert!(held.contains("2 messages are on hold"), "{held}");
    assert_eq!((count(&["--state", "held"]), count(&["--state", "waiting"])), (2, 1));
    server.cli(&["queue", "cancel", "--yes", "--recipient", "y@two.test"]);
    assert_eq!(count(&[]), 2);
    assert!(
        !server.command(&["queue", "cancel", "--yes"]).output().expect("runs").status.success(),
        "`queue cancel` without a filter must fail"
    );
    server.cli(&["queue", "cancel", "--yes", "--all"]);
    assert_eq!(count(&[]), 0);
    let audit = server.cli(&["audit"]).stdout;
    let expected =
        ["Deletes the selected messages  from ", "    all: yes\n", "Suspends the delivery of the selected"];
    assert!(expected.iter().all(|text| audit.contains(text)) && !audit.contains(['?', '{']), "{audit}");
}
