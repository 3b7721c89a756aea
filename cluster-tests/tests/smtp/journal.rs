//! Copies of all mail of a domain go to the domain's archive, together with the envelope.

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address};
use sterna_cluster_tests::server::{DOMAIN, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use super::outbound;
use crate::support::mail;

#[test]
fn archive_gets_all_mail_with_blind_copies() {
    require!(needs::program("smtp-sink"));
    let dns = NameServer::start();
    let remote = loopback_address();
    let port = free_port();
    dns.add_mx("far.test", 10, "mx.far.test");
    dns.add_address("mx.far.test", remote);
    let sink = Sink::accepting(remote, port);
    let server = outbound::server(&dns, port);
    server.add_account("archive");
    server.cli(&["domain", "set", DOMAIN, "--journal", &address("archive")]);

    mail::deliver(&server, "ann", "incoming");
    let copies = mail::wait_for_messages(&server, "archive", 1);
    let ann = format!("X-Envelope-To: <{}>", address("ann"));
    assert!(copies[0].contains(&ann) && copies[0].contains("Subject: incoming"), "{}", copies[0]);

    let text = "To: friend@far.test\r\nSubject: outgoing\r\n\r\nHello.\r\n";
    mail::submit(&server, "ann", &["friend@far.test", "hidden@far.test"], text);
    let copies = mail::wait_for_messages(&server, "archive", 2);
    assert!(copies[1].contains("X-Envelope-To: <hidden@far.test>"), "{}", copies[1]);
    assert!(copies[1].contains(&format!("X-Envelope-From: <{}>", address("ann"))), "{}", copies[1]);
    for sent in sink.wait_for(1) {
        assert!(!sent.contains("X-Envelope"), "only the archive sees the envelope: {sent}");
    }

    server.cli(&["domain", "set", DOMAIN, "--journal", "archive@far.test"]);
    mail::deliver(&server, "bob", "elsewhere");
    let elsewhere = |sent: &String| sent.contains("elsewhere") && sent.contains("X-Envelope-To");
    assert_eq!(sink.wait_for(2).iter().filter(|sent| elsewhere(sent)).count(), 1);
    server.cli(&["domain", "set", DOMAIN, "--no-journal"]);
    mail::deliver(&server, "bob", "private");
    mail::wait_for_messages(&server, "bob", 2);
    mail::wait_for_empty_queue(&server);
    assert_eq!(mail::count(&server, "archive"), 2);
}
