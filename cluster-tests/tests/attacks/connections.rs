//! Thousands of connections that send almost nothing.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::many_connections::{Batch, ManyConnections};
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};

use super::support::{AttackFixture, IN_THE_CLEAR};
use crate::support::mail;

/// A truncated TLS record. Its header announces a ClientHello of 512 octets, but only a few octets follow.
const HALF_A_HELLO: &[u8] = &[0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03, 0x03];

/// The clients send octets so often that no idle timeout expires. The server must close their connections
/// nevertheless.
#[test]
fn slow_logins_and_half_open_handshakes_time_out() {
    let settings = "[limits]\ncommand_timeout_seconds = 15\nlogin_timeout_seconds = 15\n";
    let fixture = AttackFixture::begin("slow clients", settings);
    let port = |service| fixture.server.port(service);
    let sources = 0..50;
    let mut slow = ManyConnections::default();
    for (service, count) in
        [(Service::Mx, 1_500), (Service::Submission, 500), (Service::Imap, 2_000), (Service::Pop3, 1_000)]
    {
        slow.join(port(service), Batch { count, sources: sources.clone() }, true, &[b"N"]);
    }
    let mut half_open = ManyConnections::default();
    for (service, count) in [(Service::Imaps, 400), (Service::Submissions, 200), (Service::Pop3s, 100)] {
        half_open.join(port(service), Batch { count, sources: sources.clone() }, false, &[HALF_A_HELLO]);
    }
    let start_tls: &[&[u8]] = &[b"EHLO client.example\r\n", b"STARTTLS\r\n", HALF_A_HELLO];
    half_open.join(
        port(Service::Submission),
        Batch { count: 100, sources: sources.clone() },
        true,
        start_tls,
    );
    half_open.join(
        port(Service::Imap),
        Batch { count: 100, sources: sources.clone() },
        true,
        &[b"a STARTTLS\r\n", HALF_A_HELLO],
    );
    half_open.join(port(Service::Pop3), Batch { count: 100, sources }, true, &[b"STLS\r\n", HALF_A_HELLO]);
    assert_eq!((slow.len(), half_open.len()), (5_000, 1_000));
    fixture.print(&format!("resident with all connections: {} MiB", fixture.process.resident_octets() >> 20));
    // The server closes the slow clients after 15 seconds, and the unfinished handshakes after
    // `TLS_HANDSHAKE`.
    slow.wait_until_closed(b"N", Duration::from_secs(90));
    half_open.wait_until_closed(b"", Duration::from_secs(90));
    fixture.finish();
}

#[test]
fn connections_per_source_are_limited_and_descriptors_freed() {
    let fixture = AttackFixture::begin("one source", "");
    let before = fixture.process.descriptors();
    let mut crowd = ManyConnections::default();
    crowd.join(fixture.server.port(Service::Imap), Batch { count: 4_000, sources: 0..1 }, true, &[]);
    crowd.join(fixture.server.port(Service::Mx), Batch { count: 700, sources: 0..1 }, true, &[]);
    crowd.join(fixture.server.port(Service::Pop3), Batch { count: 300, sources: 0..1 }, true, &[]);
    assert_eq!((crowd.greeted_with("* OK"), crowd.greeted_with("* BYE [UNAVAILABLE]")), (500, 3_500));
    assert_eq!((crowd.greeted_with("220 "), crowd.greeted_with("421 4.3.2")), (100, 600));
    assert_eq!((crowd.greeted_with("+OK"), crowd.greeted_with("-ERR [SYS/TEMP]")), (100, 200));
    drop(crowd);
    // Open connections and close them immediately.
    for service in [Service::Mx, Service::Submissions, Service::Imap, Service::Imaps, Service::Pop3s] {
        let mut crowd = ManyConnections::default();
        crowd.join(fixture.server.port(service), Batch { count: 400, sources: 0..40 }, false, &[]);
    }
    // The margin of 16 allows for descriptors that the server uses for the probe client and for storage.
    wait_for("the server to close descriptors", || {
        (fixture.process.descriptors() <= before + 16).then_some(())
    });
    let source = sterna_cluster_tests::many_connections::source(0);
    LineClient::connect_from(source, fixture.server.port(Service::Imap)).expect("* OK");
    LineClient::connect_from(source, fixture.server.port(Service::Mx)).expect("220");
    fixture.finish();
}

#[test]
fn thousands_of_idle_clients_receive_updates() {
    let fixture = AttackFixture::begin("idle", IN_THE_CLEAR);
    let mut crowd = ManyConnections::default();
    let words: &[&[u8]] =
        &[b"a LOGIN ann@example.test \"correct horse battery\"\r\n", b"b SELECT INBOX\r\n", b"c IDLE\r\n"];
    let without = fixture.process.resident_octets();
    crowd.join(fixture.server.port(Service::Imap), Batch { count: 2_000, sources: 0..40 }, true, words);
    let each = fixture.process.resident_octets().saturating_sub(without) / 2_000;
    fixture.print(&format!("{each} octets resident per connection"));
    mail::deliver(&fixture.server, "ann", "to all of them");
    crowd.wait_for_line("* 1 EXISTS");
    mail::deliver(&fixture.server, "ann", "and again");
    crowd.wait_for_line("* 2 EXISTS");
    fixture.finish();
}

#[test]
fn managesieve_unauthenticate_restarts_login_timeout() {
    let settings =
        "[login]\ntrusted_networks = [\"127.0.0.0/8\"]\n[limits]\nlogin_timeout_seconds = 5\n".into();
    let server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    let plain = BASE64_STANDARD.encode(format!("\0{}\0{PASSWORD}", address("ann")));
    let mut sieve = LineClient::connect(server.port(Service::ManageSieve));
    sieve.expect_after("OK");
    sieve.send_line(&format!("AUTHENTICATE \"PLAIN\" \"{plain}\""));
    sieve.expect("OK");
    sieve.send_line("UNAUTHENTICATE");
    sieve.expect("OK");
    sieve.expect("BYE");
}
