//! Clients that request much data and do not read it.

use std::time::Instant;

use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::many_connections::{Batch, ManyConnections, source};
use sterna_cluster_tests::server::{PASSWORD, Service, address};

use super::support::{AttackFixture, IN_THE_CLEAR};
use crate::support::mail;

const LINE: &str = "a line of forty octets, so many of them\r\n";

/// Returns a message with a header and 50,000,000 octets of text.
fn large_message() -> String {
    format!("Subject: large\r\n\r\n{}", LINE.repeat(50_000_000 / LINE.len()))
}

#[test]
fn unread_fetch_is_closed_within_memory_limit() {
    let settings =
        format!("{IN_THE_CLEAR}[limits]\nwrite_timeout_seconds = 10\n[bodies]\ncache_octets = 1048576\n");
    let fixture = AttackFixture::begin("unread fetch", &settings);
    let message = large_message();
    mail::submit(&fixture.server, "bob", &[&address("ann")], &message);
    let before = fixture.process.resident_octets();
    let descriptors = fixture.process.descriptors();
    let login: &[u8] = b"a LOGIN ann@example.test \"correct horse battery\"\r\n";
    let words: &[&[u8]] = &[login, b"b SELECT INBOX\r\n", b"c FETCH 1 BODY.PEEK[]\r\n"];
    let mut crowd = ManyConnections::default();
    crowd.join(fixture.server.port(Service::Imap), Batch { count: 40, sources: 0..40 }, true, words);
    let mut pop3 = LineClient::connect_from(source(0), fixture.server.port(Service::Pop3));
    pop3.expect("+OK");
    for command in [&format!("USER {}", address("ann")), &format!("PASS {PASSWORD}")] {
        pop3.send_line(command);
        pop3.expect("+OK");
    }
    pop3.send_line("RETR 1");
    let with = fixture.process.resident_octets();
    // None of these clients reads any further. The server closes their connections after the configured write
    // timeout.
    wait_for("the server to disconnect clients that do not read", || {
        (fixture.process.descriptors() <= descriptors + 16).then_some(())
    });
    let after = fixture.process.resident_octets();
    fixture.print(&format!(
        "resident: {} MiB before the attack, {} during it, {} after it",
        before >> 20,
        with >> 20,
        after >> 20
    ));
    assert!(
        with.max(after) < before + (128 << 20),
        "the server must not buffer 50 MB for each of 41 clients"
    );
    drop((crowd, pop3));
    let whole = mail::messages(&fixture.server, "ann");
    assert!(
        whole[0].ends_with(&message[message.len() - 1_000_000..]),
        "a client that reads must get the whole message"
    );
    fixture.finish();
}

#[test]
fn unread_pipelined_replies_close_connection() {
    let settings = format!("{IN_THE_CLEAR}[limits]\nwrite_timeout_seconds = 5\nlogin_timeout_seconds = 10\n");
    let fixture = AttackFixture::begin("unread replies", &settings);
    mail::submit(
        &fixture.server,
        "ann",
        &[&address("ann")],
        &format!("Subject: x\r\n\r\n{}", LINE.repeat(2_000)),
    );
    mail::wait_for_messages(&fixture.server, "ann", 1);
    let descriptors = fixture.process.descriptors();
    let port = |service| fixture.server.port(service);
    let login: &[u8] = b"a LOGIN ann@example.test \"correct horse battery\"\r\n";
    let mut crowds = [ManyConnections::default(), ManyConnections::default(), ManyConnections::default()];
    crowds[0].join(
        port(Service::Imap),
        Batch { count: 50, sources: 0..50 },
        true,
        &[login, b"b SELECT INBOX\r\n"],
    );
    crowds[1].join(
        port(Service::Mx),
        Batch { count: 50, sources: 0..50 },
        true,
        &[b"EHLO client.example\r\n"],
    );
    crowds[2].join(port(Service::Pop3), Batch { count: 20, sources: 0..20 }, true, &[b"CAPA\r\n"]);
    let commands = ["c FETCH 1 BODY.PEEK[]\r\n", "EHLO client.example\r\n", "CAPA\r\n"];
    // Each client sends commands for as long as the server accepts them. The server soon stops accepting
    // them.
    wait_for("the server to disconnect clients that do not read", || {
        for (crowd, command) in crowds.iter().zip(commands) {
            crowd.say(command.repeat(100).as_bytes());
        }
        (fixture.process.descriptors() <= descriptors + 16).then_some(())
    });
    fixture.finish();
}

#[test]
fn pipelined_noops_are_all_answered() {
    let fixture = AttackFixture::begin("NOOPs", IN_THE_CLEAR);
    let mut wire = mail::log_in(&fixture.server, "ann");
    mail::command(&mut wire, "SELECT INBOX");
    let begin = Instant::now();
    // Send in parts, so that client and server do not deadlock on full buffers.
    for part in 0..100 {
        wire.send("n NOOP\r\n".repeat(1_000).as_bytes());
        for _ in 0..1_000 {
            wire.expect("n OK");
        }
        if part == 50 {
            mail::deliver(&fixture.server, "ann", "in between");
            wire.send_line("s NOOP");
            let told = wire.expect_after("s OK");
            assert!(told.contains(&"* 1 EXISTS".to_owned()), "{told:?}");
        }
    }
    fixture.print(&format!("100,000 NOOPs in {:?}", begin.elapsed()));
    fixture.finish();
}
