//! What protects a new domain before any filter is trained.

use std::fs;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};

use crate::support::incoming::{checking_server, flags, json, send, trace_with};
use crate::support::mail;

/// Sends a message to Ann, and returns its queue id.
fn send_from(server: &TestServer, sender: &str, fields: &str) -> String {
    let id = send(server, sender, &[&address("ann")], &format!("From: {sender}\r\n{fields}\r\nHello.\r\n"));
    mail::wait_for_empty_queue(server);
    id
}

fn counts(server: &TestServer) -> [usize; 2] {
    ["INBOX", "Junk"].map(|folder| flags(server, "ann", folder).len())
}

#[test]
fn new_domain_holds_executables() {
    let names = NameServer::start();
    let server = checking_server(&names, &["ann"], "");
    let named = |name: &str| format!("Content-Type: application/octet-stream; name=\"{name}\"\r\n");
    // Neither a file without the setting nor a rule for junk ends the protection.
    let rules = ["junk header X-Bulk", "junk attachment .zip"];
    let file = server.data().join("directory.toml");
    fs::write(&file, format!("[domains.\"{DOMAIN}\"]\nrules = {rules:?}\n")).expect("written");
    server.cli(&["apply", "-f", file.to_str().expect("a path")]);
    let level =
        |level: u32| format!("Content-Type: multipart/mixed; boundary=n{level}x\r\n\r\n--n{level}x\r\n");
    let hidden = (0..70).map(level).collect::<String>() + &named("a.exe");
    for fields in [named("invoice.pdf.exe"), named("Scan.JS") + "X-Bulk: yes\r\n", hidden] {
        trace_with(&server, &send_from(&server, "bob@far.test", &fields), "quarantined");
    }
    send_from(&server, "bob@far.test", &named("invoice.exe.pdf"));
    assert_eq!(counts(&server), [1, 0]);
    assert_eq!(json(&server, &["quarantine", "list"]).as_array().expect("a list").len(), 3);

    server.cli(&["domain", "set", DOMAIN, "--no-hold-executables"]);
    send_from(&server, "bob@far.test", &named("setup.exe"));
    assert_eq!(counts(&server), [2, 0]);

    let found = ApiCaller::token(&server).get("/checks?hosts=false");
    for check in ["content filter", "virus scanner"] {
        let finding = found.as_array().expect("a list").iter().find(|one| one["check"] == check);
        assert_eq!(finding.expect(check)["state"], "optional", "{found}");
    }
}

#[test]
fn sender_domain_without_mail_counts_against_it() {
    let names = NameServer::start();
    names.add_mx("null.test", 0, ".");
    names.add_address("host.test", [192, 0, 2, 1].into());
    let server = checking_server(&names, &["ann"], "unknown_sender_score = 5\n");
    for (sender, expected) in [("a@host.test", [1, 0]), ("a@missing.test", [1, 1]), ("a@null.test", [1, 2])] {
        send_from(&server, sender, "");
        assert_eq!(counts(&server), expected, "{sender}");
    }
}

#[test]
fn failed_lookup_of_sender_domain_does_not_count() {
    // By default a test server has a name server that does not answer.
    let settings = "[policy]\nunchecked_networks = []\nunknown_sender_score = 5\n".to_owned();
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    send_from(&server, "a@missing.test", "");
    assert_eq!(counts(&server), [1, 0]);
}

#[test]
fn default_checks_let_no_mail_expire_unseen() {
    let names = NameServer::start();
    let options = Options { name_server: Some(names.address()), ..Options::default() };
    let mut server = TestServer::start_with(&["ann"], &options);
    let [ann, orders] = ["ann", "orders"].map(address);
    server.cli(&["alias", "add", &orders, "shop@far.test"]);
    let reply = |server: &TestServer, recipient: &str| {
        let mut wire = mail::greet(server);
        wire.ask("MAIL FROM:<scanner@missing.test>", "250");
        wire.ask(&format!("RCPT TO:<{recipient}>"), "250");
        wire.ask("DATA", "354");
        wire.send_line("Content-Type: application/octet-stream; name=\"a.exe\"\r\n\r\nHello.\r\n.");
        wire.line().expect("a reply")[..3].to_owned()
    };
    // A private address is told if its mail would be held where no digest shows it.
    assert_eq!([reply(&server, &ann), reply(&server, &orders)], ["250", "550"]);
    server.cli(&["domain", "set", DOMAIN, "--quarantine-digest", "off"]);
    assert_eq!(reply(&server, &ann), "550");

    server.restart_with("[dns]\n", "[policy]\nunchecked_networks = []\njunk_score = 4\n[dns]\n");
    // That the sender's domain does not exist is now enough for junk.
    send_from(&server, "a@missing.test", "");
    assert_eq!(counts(&server), [0, 1]);
    server.cli(&["domain", "set", DOMAIN, "--quarantine-score", "4"]);
    send_from(&server, "a@missing.test", "");
    assert_eq!(counts(&server), [1, 1]);
    server.cli(&["domain", "set", DOMAIN, "--no-quarantine-score"]);
    // Held junk would stay in the queue.
    send(&server, "a@missing.test", &[&orders], "From: a@missing.test\r\n\r\nHello.\r\n");
    mail::wait_for_empty_queue(&server);
}
