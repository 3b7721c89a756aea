//! Remote hosts and clients that are slow on purpose.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, loopback_address};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::many_connections::source;
use sterna_cluster_tests::server::{Options, Service, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use super::support::{AttackFixture, IN_THE_CLEAR};
use crate::support::mail;

/// Starts a mail host that replies to EHLO at once, and then sends nothing more.
fn start_slow_host(address: Ipv4Addr, port: u16) {
    let listener = TcpListener::bind((address, port)).expect("a free port");
    let greet = |mut client: TcpStream| -> std::io::Result<TcpStream> {
        client.write_all(b"220 slow\r\n")?;
        BufReader::new(&client).read_line(&mut String::new())?;
        client.write_all(b"250 slow\r\n")?;
        Ok(client)
    };
    std::thread::spawn(move || {
        // The clients stay connected until the test ends.
        let _clients: Vec<_> = listener.incoming().map(|client| client.and_then(greet)).collect();
    });
}

#[test]
fn slow_mail_hosts_do_not_delay_other_mail() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let port = free_port();
    let hosts = ["slow.test", "silent.test", "quick.test"].map(|domain| {
        let host = loopback_address();
        names.add_mx(domain, 10, &format!("mx.{domain}"));
        names.add_address(&format!("mx.{domain}"), host);
        host
    });
    hosts[..2].iter().for_each(|host| start_slow_host(*host, port));
    let sink = Sink::accepting(hosts[2], port);
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(port),
        settings: format!("{IN_THE_CLEAR}[queue]\nentries = 20\n"),
        ..Options::default()
    };
    let fixture = AttackFixture::with("slow hosts", &options);
    let submit = |domain: &str| {
        mail::submit(&fixture.server, "ann", &[&format!("friend@{domain}")], "Subject: x\r\n\r\nHello.\r\n");
    };
    for _ in 0..20 {
        submit("slow.test");
        submit("silent.test");
    }
    let begin = Instant::now();
    submit("quick.test");
    // This wait times out minutes before the server gives up on a slow host.
    sink.wait_for(1);
    let waited = begin.elapsed();
    fixture.print(&format!("mail to the quick host arrived after {waited:?}"));
    mail::wait_for_queue(&fixture.server, 40);
    fixture.finish();
}

#[test]
fn trickling_large_messages_leave_memory_for_others() {
    let options = Options {
        smtp: "message_octets = 16777216\n".into(),
        settings: format!("{IN_THE_CLEAR}[limits]\nsession_octets = 67108864\n"),
        ..Options::default()
    };
    let fixture = AttackFixture::with("slow large messages", &options);
    let port = fixture.server.port(Service::Mx);
    let line = "and so on, and so on, and so on, and so on, and so on, and so on, and\r\n".repeat(14_000);
    let mut slow = Vec::new();
    for _ in 0..11 {
        let mut wire = mail::greet_over(LineClient::connect_from(source(0), port));
        wire.ask("MAIL FROM:<a@elsewhere.test>", "250");
        wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
        wire.ask("DATA", "354");
        wire.set_timeout(Duration::from_secs(1)).expect("a valid timeout");
        // The server stops reading when it has no memory left for the message, so the write may time out.
        let _ = (0..10).try_for_each(|_| wire.try_send(line.as_bytes()));
        slow.push(wire);
    }
    let begin = Instant::now();
    let mut wire = mail::greet(&fixture.server);
    wire.ask("MAIL FROM:<b@elsewhere.test>", "250");
    wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
    wire.ask("DATA", "354");
    wire.send(format!("Subject: large\r\n\r\n{}", line.repeat(5)).as_bytes());
    wire.ask(".", "250");
    let waited = begin.elapsed();
    fixture.print(&format!("a message of 5 MB was accepted after {waited:?}"));
    assert!(waited < Duration::from_secs(10));
    drop(slow);
    fixture.finish();
}
