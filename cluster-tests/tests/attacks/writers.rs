//! Clients that send endless data: messages, literals, recipients.

use std::io;

use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::many_connections::{Batch, ManyConnections, source};
use sterna_cluster_tests::server::{Options, Service};

use super::support::{AttackFixture, IN_THE_CLEAR};
use crate::support::mail;

/// Sends `chunk` repeatedly until `most` octets are sent or the server closes the connection. Returns how
/// many octets the server accepted.
fn pour(wire: &mut LineClient, chunk: &[u8], most: usize) -> usize {
    let mut sent = 0;
    let mut pour = || -> io::Result<()> {
        while sent < most {
            wire.try_send(chunk)?;
            sent += chunk.len();
        }
        Ok(())
    };
    // The server may close the connection; the caller checks the server's reply.
    let _ = pour();
    sent
}

#[test]
fn endless_message_is_rejected() {
    let smtp = "message_octets = 1048576\n".to_owned();
    let fixture = AttackFixture::with("endless DATA", &Options { smtp, ..Options::default() });
    let chunk = "and so on, and so on, and so on, and so on\r\n".repeat(1_000);
    for service in [Service::Mx, Service::Lmtp] {
        let mut wire = LineClient::connect(fixture.server.port(service));
        wire.expect("220");
        wire.ask(if service == Service::Lmtp { "LHLO a" } else { "EHLO a" }, "250");
        wire.ask("MAIL FROM:<a@elsewhere.test>", "250");
        wire.ask("RCPT TO:<ann@example.test>", "250");
        wire.ask("DATA", "354");
        let sent = pour(&mut wire, chunk.as_bytes(), 64 << 20);
        // The server reads up to four times the maximum message size, and the socket buffers hold some more.
        assert!(sent < 32 << 20, "the server accepted {sent} octets");
        let said = wire.until_closed();
        assert!(said.is_empty() || said == "552 5.3.4 Message too large\r\n", "{said}");
    }
    assert_eq!(mail::count(&fixture.server, "ann"), 0);
    fixture.finish();
}

#[test]
fn slow_messages_leave_memory_for_others() {
    let fixture = AttackFixture::begin("slow DATA", IN_THE_CLEAR);
    let mut crowd = ManyConnections::default();
    let words: &[&[u8]] = &[
        b"EHLO client.example\r\n",
        b"MAIL FROM:<a@elsewhere.test> SIZE=50000000\r\n",
        b"RCPT TO:<ann@example.test>\r\n",
        b"DATA\r\n",
    ];
    // The server reserves memory for the SIZE that each client announces. Its memory budget is too small for
    // all of these clients. The probe client's small message must still be accepted.
    crowd.join(fixture.server.port(Service::Mx), Batch { count: 400, sources: 0..40 }, true, words);
    let login: &[u8] = b"a LOGIN ann@example.test \"correct horse battery\"\r\n";
    let literals: &[&[u8]] = &[login, b"b APPEND INBOX {50000000+}\r\n"];
    crowd.join(fixture.server.port(Service::Imap), Batch { count: 400, sources: 0..40 }, true, literals);
    for _ in 0..20 {
        crowd.say(b"x");
        std::thread::park_timeout(std::time::Duration::from_millis(250));
    }
    fixture.print(&format!("resident with all connections: {} MiB", fixture.process.resident_octets() >> 20));
    fixture.finish();
    drop(crowd);
}

#[test]
fn oversized_literals_are_rejected_within_memory_limit() {
    let fixture = AttackFixture::begin("endless literals", IN_THE_CLEAR);
    let before = fixture.process.resident_octets();
    let chunk = vec![b'x'; 64 * 1024];
    // The first literal is too large for APPEND. It is non-synchronizing, so the server reads and discards
    // it. The second literal is so large that the server closes the connection.
    for (command, closes) in [("a APPEND INBOX {100000000+}", false), ("a APPEND INBOX {4000000000+}", true)]
    {
        let mut wire = mail::log_in(&fixture.server, "ann");
        wire.send_line(command);
        if closes {
            assert!(pour(&mut wire, &chunk, 100_000_000) < 100_000_000);
            let said = wire.until_closed();
            assert!(said.is_empty() || said.starts_with("* BYE"), "{said}");
        } else {
            pour(&mut wire, &chunk, 100_000_000 / chunk.len() * chunk.len());
            wire.send(&chunk[..100_000_000 % chunk.len()]);
            wire.send(b"\r\n");
            wire.expect("a NO [TOOBIG]");
            mail::command(&mut wire, "NOOP");
        }
    }
    // Before login, a client cannot make the server read a literal of this size.
    for command in ["a LOGIN {100000000+}", "a XYZZY {100000000+}", "a APPEND INBOX {100000000+}"] {
        let mut wire = LineClient::connect_from(source(1), fixture.server.port(Service::Imap));
        wire.expect("* OK");
        wire.send_line(command);
        assert!(pour(&mut wire, &chunk, 100_000_000) < 100_000_000, "{command}");
        let said = wire.until_closed();
        assert!(
            said.is_empty() || said.starts_with("* BYE") || said.starts_with("a BAD"),
            "{command}: {said}"
        );
    }
    let grown = fixture.process.resident_octets().saturating_sub(before);
    assert!(grown < 128 << 20, "grew by {grown} octets");
    fixture.finish();
}

#[test]
fn recipients_over_limit_are_rejected() {
    let fixture = AttackFixture::begin("recipients", "");
    let mut wire = mail::greet(&fixture.server);
    wire.ask("MAIL FROM:<a@elsewhere.test>", "250");
    for _ in 0..100 {
        wire.send("RCPT TO:<ann@example.test>\r\n".repeat(100).as_bytes());
    }
    let replies: Vec<String> = (0..10_000).map(|_| wire.expect_reply("").remove(0)).collect();
    let taken = replies.iter().filter(|reply| reply.starts_with("250 2.1.5")).count();
    let surplus = replies.iter().filter(|reply| reply.starts_with("452 4.5.3")).count();
    assert_eq!((taken, surplus), (1_000, 9_000));
    wire.ask("DATA", "354");
    wire.ask("Subject: to one\r\n\r\nHello.\r\n.", "250");
    mail::wait_for_messages(&fixture.server, "ann", 1);
    // Unknown recipients: the server soon closes the connection.
    wire.ask("MAIL FROM:<a@elsewhere.test>", "250");
    for number in 0..1_000 {
        // The server may have closed the connection.
        let _ = wire.try_send(format!("RCPT TO:<guess{number}@example.test>\r\n").as_bytes());
    }
    let said = wire.until_closed();
    let refused = said.lines().filter(|line| line.starts_with("550 5.1.1")).count();
    assert!(refused <= 100, "{refused} guesses were answered");
    assert_eq!(mail::count(&fixture.server, "ann"), 1);
    fixture.finish();
}
