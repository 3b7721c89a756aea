//! Tests a domain that has its mailboxes on another server, here Postfix. Mail waits in the queue until that
//! server accepts it. Only a confirmed sender gets a delivery report.

use std::net::Ipv4Addr;

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::relay_host::RelayHost;
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use crate::support::{incoming, mail};

/// Sends a message from outside. Returns the replies to RCPT.
fn send(server: &TestServer, recipients: &[&str], subject: &str) -> Vec<String> {
    let mut wire = mail::greet(server);
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    let replies: Vec<String> = recipients
        .iter()
        .map(|recipient| {
            wire.send_line(&format!("RCPT TO:<{recipient}>"));
            wire.line().expect("a reply")
        })
        .collect();
    if replies.iter().any(|reply| reply.starts_with("250")) {
        wire.ask("DATA", "354");
        wire.ask(&format!("Subject: {subject}\r\n\r\nHello.\r\n."), "250");
    }
    replies
}

#[test]
fn relay_domain_waits_for_its_server() {
    require!(needs::program("smtp-sink"), needs::postfix());
    let sink_port = free_port();
    let names = NameServer::start();
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, sink_port);
    // The sender's domain has an address record, so a delivery report could reach the sender.
    names.add_address("elsewhere.test", Ipv4Addr::LOCALHOST);
    let options =
        Options { name_server: Some(names.address()), outbound_port: Some(sink_port), ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    let folder = tempfile::tempdir().expect("a folder");
    let list = folder.path().join("recipients");
    std::fs::write(&list, "Bob@relay.test OK\ncarl@relay.test OK\n").expect("written");
    let list = list.to_str().expect("a path");
    let closed = format!("127.0.0.1:{}", free_port());
    server.cli(&["domain", "add", "relay.test", "--relay-to", &closed, "--recipients", list]);

    let replies = send(&server, &["bob@relay.test", "nobody@relay.test"], "early");
    assert!(replies[0].starts_with("250") && replies[1].starts_with("550 5.1.1"), "{replies:?}");
    mail::submit(&server, "ann", &["bob@relay.test"], "Subject: colleague\r\n\r\nHello.\r\n");
    let is_tried = |id: &String| server.cli(&["queue", "show", id]).stdout.contains("4.4.1");
    wait_for("first attempts", || {
        let waiting = mail::queue(&server);
        (waiting.len() == 2 && waiting.iter().all(is_tried)).then_some(())
    });

    // Postfix passes the mail on to the sink.
    let postfix = RelayHost::start_sender(sink_port, sink_port);
    let target = format!("127.0.0.1:{}", postfix.starttls_port);
    server.cli(&["domain", "set", "relay.test", "--relay-to", &target]);
    server.cli(&["queue", "retry", "--all"]);
    let taken = sink.wait_for(2);
    let early = taken.iter().find(|message| message.contains("Subject: early")).expect("it arrived");
    for part in ["X-Mail-Args: <someone@elsewhere.test>", "X-Rcpt-Args: <bob@relay.test>", "(using TLSv1.3"] {
        assert!(early.contains(part), "{part}: {early}");
    }
    wait_for("an empty queue", || mail::queue(&server).is_empty().then_some(()));
    let traced = || server.cli(&["trace", "--recipient", "bob@relay.test", "--json"]).stdout;
    wait_for("the trace", || traced().contains("\"delivered\"").then_some(()));

    // If the mailbox server no longer knows the recipient, the message is held, and no report leaves the
    // system.
    let port = free_port();
    let _strict = Sink::rejecting(Ipv4Addr::LOCALHOST, port, "RCPT");
    server.cli(&["domain", "set", "relay.test", "--relay-to", &format!("127.0.0.1:{port}")]);
    send(&server, &["carl@relay.test"], "refused");
    wait_for("a held message", || server.cli(&["queue", "list"]).stdout.contains("held").then_some(()));
    assert_eq!((mail::queue(&server).len(), sink.messages().len()), (1, 2));
}

#[test]
fn refused_mail_ends_in_bounce_or_digest() {
    require!(needs::program("smtp-sink"));
    let [sink_port, strict_port] = [free_port(), free_port()];
    let sink = Sink::accepting(Ipv4Addr::LOCALHOST, sink_port);
    let _strict = Sink::rejecting(Ipv4Addr::LOCALHOST, strict_port, "RCPT");
    let names = NameServer::start();
    for domain in ["sure.test", "unsure.test"] {
        names.add_address(domain, Ipv4Addr::LOCALHOST);
    }
    names.add_text("sure.test", "v=spf1 ip4:127.0.0.1 -all");
    let settings = "[policy]\nunchecked_networks = []\n".to_owned();
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(sink_port),
        settings,
        ..Options::default()
    };
    let mut server = TestServer::start_with(&["ann", "bob"], &options);
    let target = format!("127.0.0.1:{strict_port}");
    server.cli(&["domain", "add", "relay.test", "--relay-to", &target, "--any-recipient"]);
    server.cli(&["domain", "set", "relay.test", "--rule", "junk header Subject: casino"]);
    server.cli(&["account", "role", &address("ann"), "--domains", "relay.test"]);
    server.cli(&["account", "role", &address("bob"), "--domains", DOMAIN]);
    let [_, junk, unsure] = [("a@sure.test", "order"), ("a@sure.test", "casino"), ("a@unsure.test", "order")]
        .map(|(from, subject)| {
            let message = format!("From: {from}\r\nSubject: {subject}\r\n\r\nHello.\r\n");
            incoming::send(&server, from, &["gone@relay.test"], &message)
        });
    let bounce = sink.wait_for(1).concat();
    assert!(bounce.contains("X-Rcpt-Args: <a@sure.test>") && bounce.contains("Subject: order"), "{bounce}");
    let held = || incoming::json(&server, &["queue", "list", "--state", "held"]).as_array().map(Vec::len);
    wait_for("two held messages", || (held() == Some(2)).then_some(()));

    server.stop();
    server.shorten_intervals("quarantine_digests=1");
    server.run();
    let digest = mail::wait_for_messages(&server, "ann", 1).concat();
    for line in [
        format!("their senders are not told:\r\n\r\n  {unsure}  <a@unsure[.]test>  gone@relay.test\r\n"),
        format!("unless it is released:\r\n\r\n  {junk}  "),
    ] {
        assert!(digest.contains(&line), "{line} in {digest}");
    }
    mail::wait_for_queue(&server, 2);
    assert_eq!((mail::count(&server, "bob"), sink.messages().len()), (0, 1));
}
