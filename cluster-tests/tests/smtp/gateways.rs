//! Mail through a declared gateway, and through a private address that is not declared.

use std::net::Ipv4Addr;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, Service, TestServer, address};

use crate::support::incoming::{flags, json, trace_with};
use crate::support::mail;
use crate::support::many_accounts::QUICK_LOGINS;

const GATEWAY: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 9);
const PROGRAM: &str = "Content-Type: application/octet-stream; name=bill.exe\r\n";

fn start(names: &NameServer, policy: &str) -> TestServer {
    let settings = format!("{QUICK_LOGINS}{policy}");
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    server.cli(&["domain", "set", DOMAIN, "--rule", "refuse attachment .exe"]);
    server.cli(&["spam", "block", &address("ann"), "bore@good.test"]);
    server
}

fn received(client: &str, protocol: &str) -> String {
    format!(
        "Received: from helo.test (unknown [{client}])\r\n\tby gw.test (Postfix) with {protocol} id 4F2;\r\n\
         \tSat, 2 Jan 2027 10:00:00 +0000\r\n"
    )
}

/// Sends a message from the gateway's address, and returns the last reply.
fn send(server: &TestServer, sender: &str, recipient: &str, fields: &str) -> String {
    let mut wire = mail::greet_over(LineClient::connect_from(GATEWAY, server.port(Service::Mx)));
    wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
    wire.ask(&format!("RCPT TO:<{}>", address(recipient)), "250");
    wire.ask("DATA", "354");
    wire.send(format!("{fields}From: {sender}\r\nSubject: x\r\n\r\nHello.\r\n.\r\n").as_bytes());
    wire.line().expect("a reply")
}

fn id_in(reply: &str) -> &str {
    assert!(reply.starts_with("250"), "{reply}");
    reply.trim_end().rsplit(' ').next().expect("an id")
}

/// Returns the number of Ann's messages in INBOX and in Junk.
fn counts(server: &TestServer) -> [usize; 2] {
    mail::wait_for_empty_queue(server);
    ["INBOX", "Junk"].map(|folder| flags(server, "ann", folder).len())
}

#[test]
fn mail_through_gateway_is_judged_by_its_client() {
    let names = NameServer::start();
    names.add_text("good.test", "v=spf1 ip4:192.0.2.1 -all");
    names.add_text(DOMAIN, "v=spf1 ip4:127.0.0.9 -all");
    for domain in ["good.test", DOMAIN] {
        names.add_text(&format!("_dmarc.{domain}"), "v=DMARC1; p=reject");
    }
    let policy = "[policy]\ngreylisting = \"suspicious\"\nunknown_recipients = 1\n\
                  [[policy.gateway]]\nnetworks = [\"127.0.0.9\"]\n";
    let server = start(&names, policy);
    let good = received("192.0.2.1", "ESMTPS");
    let forger = received("203.0.113.7", "ESMTP");
    let login = received("203.0.113.7", "ESMTPSA");
    let colleague = address("bob");

    let mut wire = mail::greet_over(LineClient::connect_from(GATEWAY, server.port(Service::Mx)));
    wire.ask("MAIL FROM:<bob@good.test>", "250");
    wire.ask("RCPT TO:<bob@far.test>", "5");
    for _ in 0..2 {
        wire.ask(&format!("RCPT TO:<{}>", address("unknown")), "550");
    }
    let mut expected = [0, 0];
    for (sender, fields, is_junk) in [
        ("bob@good.test", good.clone(), false),
        ("bob@good.test", format!("{forger}{good}X-Spam-Flag: NO\r\n"), true),
        ("bob@good.test", format!("{good}X-Spam-Flag: YES\r\n"), true),
        ("bore@good.test", good.clone(), true),
        (colleague.as_str(), login.clone(), false),
        (colleague.as_str(), format!("{forger}{login}"), true),
        (colleague.as_str(), "Received: from x y by gw.test with ESMTP; date\r\n".to_owned(), true),
    ] {
        id_in(&send(&server, sender, "ann", &fields));
        expected[usize::from(is_junk)] += 1;
        assert_eq!(counts(&server), expected, "{sender}: {fields}");
    }

    // The gateway's bounce would reach only a confirmed sender.
    let refused = send(&server, "bob@good.test", "ann", &format!("{good}{PROGRAM}"));
    assert!(refused.starts_with("550"), "{refused}");
    let held = send(&server, "bob@good.test", "ann", &format!("{forger}{PROGRAM}"));
    let trace = trace_with(&server, id_in(&held), "quarantined");
    for part in ["203.0.113.7", "helo.test", "127.0.0.9", "attachment-rule-1"] {
        assert!(trace.contains(part), "{part}: {trace}");
    }
    assert_eq!(counts(&server), expected);
}

#[test]
fn returned_mail_is_judged_by_its_first_client() {
    let names = NameServer::start();
    names.add_address(HOST_NAME, [198, 51, 100, 1].into());
    names.add_text("good.test", "v=spf1 ip4:192.0.2.1 -all");
    for domain in ["good.test", DOMAIN] {
        names.add_text(&format!("_dmarc.{domain}"), "v=DMARC1; p=reject");
    }
    let server = start(&names, "[[policy.gateway]]\nnetworks = [\"127.0.0.9\"]\n");
    let relayed_by =
        |client: &str| received(client, "ESMTP").replace("helo.test", HOST_NAME) + "X-Relay-Mark: 0\r\n";
    let [own, forger] = ["198.51.100.1", "203.0.113.7"].map(relayed_by);
    let good = received("192.0.2.1", "ESMTP");
    let login = format!("Received: by {HOST_NAME} with ESMTPSA id 1; date\r\n");
    let colleague = address("bob");
    let mut expected = [0, 0];
    for (sender, fields, is_junk) in [
        ("bob@good.test", format!("{own}{good}"), false),
        ("bob@good.test", format!("{forger}{good}"), true),
        ("bob@good.test", format!("{own}{login}{good}"), true),
        (colleague.as_str(), format!("{own}{login}"), false),
        (colleague.as_str(), format!("{forger}{login}"), true),
    ] {
        id_in(&send(&server, sender, "ann", &fields));
        expected[usize::from(is_junk)] += 1;
        assert_eq!(counts(&server), expected, "{sender}: {fields}");
    }

    // Another customer has resent a message with a colleague in From.
    let mut wire = mail::greet_over(LineClient::connect_from(GATEWAY, server.port(Service::Mx)));
    wire.ask("MAIL FROM:<eve@other.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("DATA", "354");
    wire.ask(&format!("{own}{login}From: {colleague}\r\n\r\nHello.\r\n."), "250");
    assert_eq!(counts(&server), [expected[0], expected[1] + 1]);
}

#[test]
fn rules_and_lists_apply_to_private_addresses() {
    let names = NameServer::start();
    let server = start(&names, "");
    server.cli(&["group", "add", &address("team"), "--owner", &address("ann"), "--member", &address("ann")]);
    server.open_group(&address("team"));
    let refused = send(&server, "bob@good.test", "ann", PROGRAM);
    assert!(refused.starts_with("550"), "{refused}");
    for recipient in ["ann", "team"] {
        id_in(&send(&server, "bore@good.test", recipient, ""));
    }
    for number in 0..10 {
        id_in(&send(&server, &format!("bob@far{number}.test"), "ann", ""));
    }
    assert_eq!(counts(&server), [10, 2]);
    let advice = wait_for("the doctor's advice", || {
        let found = ApiCaller::token(&server).get("/checks?hosts=false");
        found.as_array()?.iter().find(|one| one["check"] == "gateway").cloned()
    });
    assert!(advice["state"] == "optional" && advice["text"].to_string().contains("127.0.0.9"), "{advice}");
}

#[test]
fn unchecked_networks_skip_the_rules() {
    let names = NameServer::start();
    for (policy, sender) in [
        ("rules_for_private_networks = false", "bob@good.test"),
        ("unchecked_networks = [\"127.0.0.9\"]", "bore@good.test"),
    ] {
        let server = start(&names, &format!("[policy]\n{policy}\n"));
        id_in(&send(&server, sender, "ann", PROGRAM));
        assert_eq!(counts(&server), [1, 0]);
        assert_eq!(json(&server, &["quarantine", "list"]), serde_json::json!([]));
    }
}
