//! What an administrator tries first: relaying, the greeting, recipients, a large message.

use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{HOST_NAME, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

#[test]
fn relaying_without_login_is_rejected() {
    let server = TestServer::start(&["ann"]);
    let senders = ["someone@elsewhere.test", "ann@example.test", "", "postmaster@mx.example.test"];
    let recipients = [
        "victim@elsewhere.test",
        "victim%elsewhere.test@example.test",
        "victim%elsewhere.test@mx.example.test",
        "elsewhere.test!victim@example.test",
        "\"victim@elsewhere.test\"@example.test",
        "\"victim%elsewhere.test\"@example.test",
        "@example.test:victim@elsewhere.test",
        "@mx.example.test,@example.test:victim@elsewhere.test",
        "victim@elsewhere.test@example.test",
        "victim@[127.0.0.1]",
        "victim@localhost",
        "victim",
    ];
    for sender in senders {
        for recipient in recipients {
            let mut wire = mail::greet(&server);
            wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
            wire.ask(&format!("RCPT TO:<{recipient}>"), "5");
            // Without a recipient there is nothing to send.
            wire.ask("DATA", "5");
            wire.ask("QUIT", "221");
        }
    }
    // The submission port also refuses the message if the client has not logged in.
    let mut wire = LineClient::connect_tls(server.port(Service::Submissions), server.authority());
    wire.expect_reply("220");
    wire.ask("EHLO client.example", "250");
    wire.ask("MAIL FROM:<ann@example.test>", "530");
    assert!(mail::queue(&server).is_empty());
}

#[test]
fn smtp_banner_shows_host_name_without_version() {
    let server = TestServer::start(&[]);
    let mut wire = LineClient::connect(server.port(Service::Mx));
    let banner = wire.expect(&format!("220 {HOST_NAME} ESMTP"));
    assert!(!banner.contains(env!("CARGO_PKG_VERSION")), "{banner}");
    let extensions = wire.ask("EHLO client.example", "250");
    assert!(extensions[0].contains(HOST_NAME), "{extensions:?}");
    for extension in [
        "PIPELINING",
        "SIZE",
        "8BITMIME",
        "STARTTLS",
        "SMTPUTF8",
        "CHUNKING",
        "LIMITS",
        "ENHANCEDSTATUSCODES",
    ] {
        assert!(
            extensions.iter().any(|line| line[4..].starts_with(extension)),
            "{extension}: {extensions:?}"
        );
    }
    assert!(!extensions.iter().any(|line| line.contains("AUTH")), "{extensions:?}");
    // HELO works too, without extensions.
    assert_eq!(wire.ask("HELO client.example", "250").len(), 1);
}

#[test]
fn recipients_are_accepted_or_rejected_individually() {
    let server = TestServer::start(&["ann", "postmaster"]);
    let mut wire = mail::greet(&server);
    // The server accepts the null sender. It also accepts the recipient `<postmaster>` without a domain, in
    // any letter case (RFC 5321 §4.5.1).
    wire.ask("MAIL FROM:<>", "250");
    wire.ask("RCPT TO:<PostMaster>", "250");
    wire.ask("RCPT TO:<postmaster@example.test>", "250");
    wire.ask("RCPT TO:<abuse@example.test>", "250");
    let unknown = wire.ask("RCPT TO:<nobody@example.test>", "550");
    assert!(unknown[0].contains("5.1.1"), "{unknown:?}");
    wire.ask("RCPT TO:<Ann@Example.TEST>", "250");
    wire.ask("DATA", "354");
    let accepted = wire.ask("Subject: to one of two\r\n\r\nHello.\r\n.", "250");
    assert!(
        accepted[0].split(' ').any(|word| word.trim_matches('.').len() == 16),
        "no queue id: {accepted:?}"
    );
    let taken = &mail::wait_for_messages(&server, "ann", 1)[0];
    assert!(taken.starts_with("Return-Path: <>\r\n"), "{taken}");
    assert!(taken.contains("Received: from client.example"), "{taken}");
    assert!(!mail::wait_for_messages(&server, "postmaster", 1).is_empty());
    mail::wait_for_empty_queue(&server);
}

#[test]
fn message_of_25_megabytes_returns_unchanged() {
    require!(needs::program("python3"));
    let server = TestServer::start(&["ann", "bob"]);
    let mut script = python("big_attachment.py");
    let port = |service| server.port(service).to_string();
    script
        .args([port(Service::Submissions), port(Service::Imaps), port(Service::Pop3s)])
        .arg(server.authority());
    run(script.args([&address("ann"), &address("bob"), PASSWORD])).succeeded();
}

#[test]
fn probe_sends_reads_and_deletes_message() {
    let server = TestServer::start(&["ann"]);
    let submissions = format!("127.0.0.1:{}", server.port(Service::Submissions));
    let imaps = format!("127.0.0.1:{}", server.port(Service::Imaps));
    let arguments = ["probe", &address("ann"), "--submissions", &submissions, "--imaps", &imaps];
    let probe = |password| run(server.command(&arguments).env("STERNA_PROBE_PASSWORD", password));
    let shown = probe(PASSWORD).succeeded().stdout;
    assert!(shown.contains(&format!("Reading on {imaps}\n  read after")), "{shown}");
    assert!(!shown.contains(PASSWORD), "{shown}");
    assert_eq!(mail::count(&server, "ann"), 0);
    assert!(probe("wrong").failed().stderr.contains("535"));
}

#[test]
fn cluster_key_is_printed_for_backup() {
    let server = TestServer::start(&[]);
    let printed = server.cli(&["cluster", "key"]);
    let stored = std::fs::read_to_string(server.data().join("cluster.key")).expect("the key");
    assert_eq!(printed.stdout.trim_end(), stored.trim_end());
    assert!(printed.stderr.contains("Keep it secret"), "{}", printed.stderr);
}
