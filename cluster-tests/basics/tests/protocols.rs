//! Mail enters and leaves one server by each protocol.

use std::net::Ipv4Addr;

use serde_json::json;
use sterna_cluster_tests::dav_client::{DavClient, card, event};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::run_with;
use sterna_cluster_tests::server::{HOST_NAME, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::test_env::print_uncaptured;

use crate::mail;

fn message(subject: &str) -> String {
    format!("From: {}\r\nTo: bob@far.test\r\nSubject: {subject}\r\n\r\nHello.\r\n", address("ann"))
}

fn deliver_by_lmtp(server: &TestServer) {
    let mut wire = LineClient::connect(server.port(Service::Lmtp));
    wire.expect_reply("220");
    wire.ask("LHLO client.example", "250");
    wire.ask("MAIL FROM:<someone@elsewhere.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("DATA", "354");
    wire.ask("Subject: LMTP\r\n\r\nHello.\r\n.", "250");
}

fn read_by_pop3(server: &TestServer, count: usize) -> Vec<String> {
    let mut wire = LineClient::connect_tls(server.port(Service::Pop3s), server.authority());
    wire.expect("+OK");
    for line in [format!("USER {}", address("ann")), format!("PASS {PASSWORD}")] {
        wire.send_line(&line);
        wire.expect("+OK");
    }
    let retrieve = |number| {
        wire.send_line(&format!("RETR {number}"));
        wire.expect("+OK");
        std::iter::from_fn(|| wire.line().filter(|line| line != ".")).map(|line| line + "\r\n").collect()
    };
    (1..=count).map(retrieve).collect()
}

fn read_by_jmap(client: &JmapClient, count: usize) -> Vec<String> {
    let emails = wait_for("all Emails", || {
        let found = client.call("Email/get", json!({"properties": ["blobId"]})).expect("Emails");
        found["list"].as_array().filter(|list| list.len() >= count).cloned()
    });
    let blobs = emails.iter().map(|email| client.download(email["blobId"].as_str().expect("an id")).1);
    blobs.map(|blob| String::from_utf8(blob).expect("text")).collect()
}

#[test]
fn each_protocol_reads_what_each_has_stored() {
    print_uncaptured(
        "Further tests: .ci/test also runs those that are ignored here, and whole servers with real clients, \
         browsers and faults. See CONTRIBUTING.md.",
    );
    let server = TestServer::start(&["ann", "bob"]);
    let client = JmapClient::log_in(&server, "ann").expect("a session");
    mail::deliver(&server, "ann", "SMTP");
    deliver_by_lmtp(&server);
    mail::submit(&server, "bob", &[&address("ann")], "Subject: submission\r\n\r\nHello.\r\n");
    let text = message("IMAP");
    mail::command(&mut mail::log_in(&server, "ann"), &format!("APPEND INBOX {{{}+}}\r\n{text}", text.len()));
    client.import(message("JMAP").as_bytes()).expect("imported");

    let subjects = ["SMTP", "LMTP", "submission", "IMAP", "JMAP"];
    let mut by_imap = mail::wait_for_messages(&server, "ann", subjects.len());
    for subject in subjects {
        let field = format!("Subject: {subject}\r\n");
        assert_eq!(by_imap.iter().filter(|text| text.contains(&field)).count(), 1, "{subject}");
    }
    assert_eq!(read_by_pop3(&server, subjects.len()), by_imap);
    let mut by_jmap = read_by_jmap(&client, subjects.len());
    by_jmap.sort();
    by_imap.sort();
    assert_eq!(by_jmap, by_imap);
}

#[test]
fn submitted_mail_reaches_another_server_signed() {
    let names = NameServer::start();
    names.add_mx("far.test", 10, "mx.far.test");
    names.add_address("mx.far.test", Ipv4Addr::LOCALHOST);
    let options = Options { name_server: Some(names.address()), ..Options::default() };
    let mut far = TestServer::prepare(&options);
    far.reconfigure(HOST_NAME, "mx.far.test");
    far.run();
    far.cli(&["domain", "add", "far.test"]);
    let mut add = far.command(&["account", "add", "bob@far.test", "--password-stdin"]);
    run_with(&mut add, PASSWORD.as_bytes()).succeeded();
    let server =
        TestServer::start_with(&["ann"], &Options { outbound_port: Some(far.port(Service::Mx)), ..options });

    mail::submit(&server, "ann", &["bob@far.test"], "Subject: SMTP\r\n\r\nHello.\r\n");
    let ann = JmapClient::log_in(&server, "ann").expect("a session");
    let email = ann.import(message("JMAP").as_bytes()).expect("imported");
    let identities = ann.call("Identity/get", json!({})).expect("identities");
    let submission = json!({"emailId": email["id"], "identityId": identities["list"][0]["id"]});
    ann.call("EmailSubmission/set", json!({"create": {"new": submission}})).expect("submitted");

    let arrived = read_by_jmap(&JmapClient::log_in_as(&far, "bob@far.test").expect("a session"), 2);
    for field in ["Subject: SMTP", "Subject: JMAP"] {
        assert!(
            arrived.iter().any(|text| text.contains(field) && text.contains("DKIM-Signature:")),
            "{arrived:?}"
        );
    }
    mail::wait_for_empty_queue(&server);
}

#[test]
fn event_and_card_return_unchanged() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    for (path, object) in [
        (ann.calendars("calendar/lunch.ics"), event("lunch", "DTSTART:20300101T120000Z\nSUMMARY:Lunch")),
        (ann.contacts("contacts/bob.vcf"), card("bob", "FN:Bob")),
    ] {
        ann.put(&path, &object).expect(201);
        assert_eq!(ann.get(&path).expect(200).body, object);
    }
}
