//! Tests of deliveries to servers on loopback. Each server is a socket that takes its replies from a table.

mod limits;
mod sts;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;
use sterna_gateway_login::sasl::encode_line;
use sterna_gateway_net::dns::test_zone::TestZone;
use sterna_gateway_net::dns::{DnsConfig, Resolver};
use sterna_gateway_net::{Drain, ServerTls};
use sterna_gateway_smtp::client::{OutgoingRecipient, OutgoingTransaction};
use sterna_gateway_smtp::codec::MailDomain;
use sterna_gateway_smtp::codec::parameter::BodyKind;
use sterna_require::{needs, require};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::bulk::BULK_SENDER_DELIVERIES;
use super::sender::{OUTBOUND_GREETING_TIMEOUT, OUTBOUND_IDLE};
use super::*;

/// How a server replies; every command without an entry succeeds.
#[derive(Clone, Default)]
struct Answers {
    greeting: Option<&'static str>,
    offers: &'static [&'static str],
    /// Replies to RCPT, by the start of the address.
    recipients: &'static [(&'static str, &'static str)],
    end: Option<&'static str>,
    /// Reply to MAIL without TLS.
    mail: Option<&'static str>,
    /// Maximum number of recipients in one transaction, and the reply to further ones.
    max: Option<(usize, &'static str)>,
    /// Sends nothing while this is true.
    mute: Option<watch::Receiver<bool>>,
    /// Closes the connection after this number of messages.
    messages: Option<usize>,
    /// The only accepted password for AUTH PLAIN.
    password: Option<&'static str>,
    /// If set, the server offers STARTTLS. With `Some(None)` it has no certificate, so the handshake fails.
    tls: Option<Option<ServerTls>>,
}

/// What a server received: commands in capitals, and the text of messages.
type Seen = Arc<Mutex<Vec<String>>>;

async fn server(address: SocketAddr, answers: Answers) -> Seen {
    server_with(address, move || answers.clone()).await
}

/// Starts a server that calls `answers` at the start of each connection to get that connection's replies.
async fn server_with(address: SocketAddr, answers: impl Fn() -> Answers + Send + 'static) -> Seen {
    let listener = TcpListener::bind(address).await.expect("a free port");
    let seen = Seen::default();
    let log = seen.clone();
    tokio::spawn(async move {
        while let Ok((socket, client)) = listener.accept().await {
            log.lock().push(format!("(connection) from {}", client.ip()));
            tokio::spawn(serve(socket, answers(), log.clone()));
        }
    });
    seen
}

async fn serve(socket: TcpStream, answers: Answers, seen: Seen) {
    let mut stream = BufReader::new(socket);
    if let Some(mut mute) = answers.mute.clone() {
        let _ = mute.wait_for(|mute| !mute).await;
    }
    let greeting = answers.greeting.unwrap_or("220 hello");
    let _ = stream.write_all(format!("{greeting}\r\n").as_bytes()).await;
    let wants_tls = talk(&mut stream, &answers, &seen, answers.tls.is_some()).await;
    if let (true, Some(Some(tls))) = (wants_tls, &answers.tls) {
        let acceptor = tokio_rustls::TlsAcceptor::from(tls.current_config());
        if let Ok(stream) = acceptor.accept(stream.into_inner()).await {
            seen.lock().push("(TLS)".into());
            talk(&mut BufReader::new(stream), &answers, &seen, false).await;
        }
    }
}

/// Returns `true` if the client sent STARTTLS.
async fn talk<S>(stream: &mut BufReader<S>, answers: &Answers, seen: &Seen, tls: bool) -> bool
where
    S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin,
{
    let mut line = String::new();
    let mut messages = 0;
    let mut recipients = 0;
    loop {
        line.clear();
        if stream.read_line(&mut line).await.unwrap_or(0) == 0 || answers.messages == Some(messages) {
            return false;
        }
        let command = line.trim_end().to_owned();
        seen.lock().push(command.clone());
        let verb = command.split([' ', ':']).next().unwrap_or_default();
        let reply = match verb {
            "EHLO" => {
                let extra = if tls { &["STARTTLS"][..] } else { &[] };
                let offers = answers
                    .offers
                    .iter()
                    .chain(extra)
                    .fold(String::new(), |all, offer| all + "250-" + offer + "\r\n");
                format!("250-x\r\n{offers}250 HELP")
            }
            "STARTTLS" => "220 go".into(),
            "AUTH" => {
                let right = format!(
                    "AUTH PLAIN {}",
                    encode_line(format!("\0us\0{}", answers.password.unwrap_or_default()).as_bytes())
                );
                if command == right { "235 2.7.0 welcome" } else { "535 5.7.8 wrong" }.into()
            }
            "MAIL" => {
                recipients = 0;
                answers.mail.unwrap_or("250 ok").into()
            }
            "RCPT" if answers.max.is_some_and(|(max, _)| max == recipients) => {
                answers.max.map_or("", |(_, reply)| reply).to_owned()
            }
            "RCPT" => {
                recipients += 1;
                let refused =
                    answers.recipients.iter().find(|(start, _)| command.contains(&format!("<{start}")));
                refused.map_or("250 ok", |(_, reply)| reply).to_owned()
            }
            "DATA" => "354 go".into(),
            "QUIT" => "221 bye".into(),
            _ => "250 ok".into(),
        };
        let _ = stream.write_all(format!("{reply}\r\n").as_bytes()).await;
        match verb {
            "STARTTLS" => return true,
            "DATA" => {
                while {
                    line.clear();
                    stream.read_line(&mut line).await.unwrap_or(0) > 0
                } && line != ".\r\n"
                {
                    seen.lock().push(format!("> {}", line.trim_end()));
                }
                messages += 1;
                let _ = stream
                    .write_all(format!("{}\r\n", answers.end.unwrap_or("250 2.0.0 taken")).as_bytes())
                    .await;
            }
            _ => {}
        }
    }
}

pub(super) fn at(host: u8, port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 1, host], port))
}

/// Returns a port that is free on the loopback addresses that the tests in this file use. The port stays
/// bound on another address, so that no other test gets it.
pub(super) async fn free_port() -> u16 {
    let probe = std::net::TcpListener::bind("127.0.1.1:0").expect("loopback");
    Box::leak(Box::new(probe)).local_addr().expect("bound").port()
}

async fn outbound(port: u16, records: &[&str]) -> (Outbound, TestZone) {
    let zone = TestZone::start(records).await;
    (Outbound::new(resolver(&zone), config(port)).expect("cryptography"), zone)
}

pub(super) fn resolver(zone: &TestZone) -> Resolver {
    let dns = DnsConfig { servers: vec![zone.address], loopback: true, ..DnsConfig::default() };
    Resolver::new(&dns).expect("a resolver")
}

pub(super) fn config(port: u16) -> OutboundConfig {
    OutboundConfig { host: "us.test".into(), port, ..OutboundConfig::default() }
}

fn job(outbound: &Outbound, recipients: &[&str]) -> DeliveryRequest {
    let first: sterna_gateway_smtp::codec::SmtpAddress = recipients[0].parse().expect("an address");
    let recipients = recipients.iter().map(|address| OutgoingRecipient {
        address: address.parse().expect("an address"),
        notify: None,
        original: None,
    });
    DeliveryRequest {
        destination: outbound.router().destination(first.domain()),
        transaction: OutgoingTransaction {
            sender: Some("a@us.test".parse().expect("an address")),
            recipients: recipients.collect(),
            ..OutgoingTransaction::default()
        },
        content: Content::loaded("Subject: x\r\n\r\n.body\r\n"),
        claim_check: Arc::new(|| async { true }.boxed()),
        retry_requested: None,
        is_bulk: false,
    }
}

/// Delivers a message. Returns for each recipient the host that accepted it, or the status code of the
/// failure.
pub(super) async fn run(outbound: &Outbound, recipients: &[&str]) -> Vec<String> {
    shown(outbound.deliver(&job(outbound, recipients)).await)
}

fn shown(result: DeliveryResult) -> Vec<String> {
    let DeliveryResult::Attempted(outcomes) = result else { panic!("not tried") };
    outcomes
        .into_iter()
        .map(|outcome| match outcome {
            RecipientResult::Relayed { host, .. } => host.split(' ').next().unwrap_or_default().to_owned(),
            RecipientResult::Refused(refusal) => {
                assert_eq!(refusal.is_temporary, refusal.status.starts_with('4'));
                refusal.status
            }
        })
        .collect()
}

fn count(seen: &Seen, what: &str) -> usize {
    seen.lock().iter().filter(|line| line.contains(what)).count()
}

#[tokio::test]
async fn timeout_is_retried_if_host_has_answered_meanwhile() {
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &[]).await;
    let silent = TcpListener::bind(at(2, port)).await.expect("a free port");
    let recovery = async {
        let connection = silent.accept().await.expect("a connection");
        drop(silent);
        let seen = server(at(2, port), Answers::default()).await;
        assert_eq!(run(&outbound, &["late@[127.0.1.2]"]).await, ["[127.0.1.2]"]);
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(6 * 60)).await;
        tokio::time::resume();
        (connection, seen)
    };
    let (early, (_connection, seen)) = futures::join!(run(&outbound, &["early@[127.0.1.2]"]), recovery);
    assert_eq!(early, ["[127.0.1.2]"]);
    assert_eq!(count(&seen, "early@"), 1);
}

#[tokio::test]
async fn unreachable_mx_falls_back_to_second() {
    let port = free_port().await;
    let (outbound, _zone) =
        outbound(port, &["x MX 10 first", "x MX 20 second", "first A 127.0.1.2", "second A 127.0.1.3"]).await;
    let second = server(at(3, port), Answers::default()).await;
    // Nothing listens at the first host.
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["second.test"]);
    assert_eq!(count(&second, "> ..body"), 1);
    // The first host is in backoff; the connection to the second is reused.
    assert_eq!(run(&outbound, &["c@x.test"]).await, ["second.test"]);
    assert_eq!((count(&second, "(connection)"), count(&second, "> ..body")), (1, 2));
}

#[tokio::test]
async fn recipients_are_accepted_or_retried_individually() {
    let port = free_port().await;
    let (outbound, _zone) =
        outbound(port, &["x MX 10 first", "x MX 20 second", "first A 127.0.1.2", "second A 127.0.1.3"]).await;
    let busy: &[_] = &[("later", "451 4.7.1 greylisted"), ("never", "550 5.1.1 no such user")];
    let first =
        server(at(2, port), Answers { recipients: busy, offers: &["PIPELINING"], ..Answers::default() })
            .await;
    let second = server(at(3, port), Answers::default()).await;
    let fates = run(&outbound, &["good@x.test", "later@x.test", "never@x.test"]).await;
    assert_eq!(fates, ["first.test", "second.test", "5.1.1"]);
    assert_eq!((count(&first, "> ..body"), count(&second, "> ..body")), (1, 1));
    assert_eq!(count(&second, "good@") + count(&second, "never@"), 0);
}

#[tokio::test]
async fn rejecting_greeting_falls_back_to_next_host() {
    let port = free_port().await;
    let (outbound, _zone) =
        outbound(port, &["x MX 10 first", "x MX 20 second", "first A 127.0.1.2", "second A 127.0.1.3"]).await;
    server(at(2, port), Answers { greeting: Some("554 no"), ..Answers::default() }).await;
    server(at(3, port), Answers { end: Some("452 4.3.1 full"), ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["4.3.1"]);
}

#[tokio::test]
async fn refusal_by_every_host_is_permanent() {
    let port = free_port().await;
    let records =
        ["x MX 10 first", "x MX 20 second", "first A 127.0.1.2", "second A 127.0.1.3", "y A 127.0.1.2"];
    let (outbound, _zone) = outbound(port, &records).await;
    server(at(2, port), Answers { greeting: Some("554 no SMTP service here"), ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["b@y.test", "c@y.test"]).await, ["5.3.2", "5.3.2"]);
    // At first nothing listens at the second host, and later that host is busy. In both cases the failure is
    // temporary, because the second host may still accept the mail.
    assert!(run(&outbound, &["b@x.test"]).await[0].starts_with('4'));
    assert!(run(&outbound, &["b@x.test"]).await[0].starts_with('4'), "the host is known to be unavailable");
    let (outbound, _zone) = self::outbound(port, &records).await;
    server(at(3, port), Answers { greeting: Some("421 busy"), ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["4.3.2"]);
}

#[tokio::test]
async fn missing_server_extension_is_permanent_failure() {
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &["x A 127.0.1.2"]).await;
    let seen = server(at(2, port), Answers { offers: &["SIZE 10"], ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["5.3.4"]);
    assert_eq!(count(&seen, "MAIL"), 0);
    let port = free_port().await;
    let (plain, _zone) = self::outbound(port, &["x A 127.0.1.2"]).await;
    server(at(2, port), Answers::default()).await;
    assert_eq!(run(&plain, &["bü@x.test", "b@x.test"]).await, ["5.6.7", "x.test"]);
}

#[tokio::test]
async fn message_is_converted_for_server_without_extension() {
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &["old A 127.0.1.2", "new A 127.0.1.3"]).await;
    let old = server(at(2, port), Answers::default()).await;
    let offers = &["8BITMIME", "SMTPUTF8"];
    let new = server(at(3, port), Answers { offers, ..Answers::default() }).await;
    for recipient in ["b@old.test", "b@new.test"] {
        let mut request = job(&outbound, &[recipient]);
        request.content =
            Content::loaded("Subject: Grüße\r\n\r\nschöne Grüße an alle, die das hier lesen\r\n");
        (request.transaction.body, request.transaction.smtp_utf8) = (BodyKind::EightBitMime, true);
        let DeliveryResult::Attempted(results) = outbound.deliver(&request).await else {
            panic!("not tried")
        };
        assert!(matches!(&results[..], [RecipientResult::Relayed { .. }]), "{results:?}");
    }
    assert_eq!(count(&new, "MAIL FROM:<a@us.test> BODY=8BITMIME SMTPUTF8"), 1);
    assert_eq!(count(&new, "> Subject: Grüße"), 1);
    assert_eq!(old.lock().iter().filter(|line| *line == "MAIL FROM:<a@us.test>").count(), 1);
    assert_eq!(count(&old, "> Subject: =?UTF-8?B?R3LDvMOfZQ==?="), 1);
    assert_eq!(count(&old, "> sch=C3=B6ne Gr=C3=BC=C3=9Fe an alle"), 1);
}

#[tokio::test]
async fn closed_pooled_connection_is_replaced() {
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &["x A 127.0.1.2"]).await;
    let seen = server(at(2, port), Answers { messages: Some(1), ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["x.test"]);
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["x.test"]);
    assert_eq!((count(&seen, "(connection)"), count(&seen, "> ..body")), (2, 2));
}

#[tokio::test]
async fn pooled_connection_closes_after_timeout_and_on_shutdown() {
    const IDLE: Duration = Duration::from_millis(300);
    let port = free_port().await;
    let zone = TestZone::start(&["x A 127.0.1.2"]).await;
    let greeting_timeout = OUTBOUND_GREETING_TIMEOUT;
    let outbound =
        Outbound::with_times(resolver(&zone), config(port), IDLE, greeting_timeout).expect("cryptography");
    let seen = server(at(2, port), Answers::default()).await;
    let goodbyes = async |number: usize| {
        let said = async {
            while count(&seen, "QUIT") < number {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), said).await.expect("QUIT arrives within 60 s");
    };
    let drain = Drain::new();
    drain.spawn(Outbound::close_idle_connections(outbound.clone().into(), drain.clone()));
    let begin = tokio::time::Instant::now();
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["x.test"]);
    goodbyes(1).await;
    assert!(begin.elapsed() >= IDLE);
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["x.test"]);
    assert!(drain.shut_down(Duration::from_secs(60)).await);
    // A delivery during shutdown keeps no connection open.
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["x.test"]);
    goodbyes(3).await;
    assert_eq!(count(&seen, "(connection)"), 3);
}

#[tokio::test]
async fn broken_starttls_falls_back_to_plaintext() {
    let key = rcgen::generate_simple_self_signed(vec!["other.example".into()]).expect("a certificate");
    let tls = ServerTls::from_pem(key.cert.pem().as_bytes(), key.signing_key.serialize_pem().as_bytes())
        .expect("TLS");
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &["x A 127.0.1.2", "y A 127.0.1.3"]).await;
    let good = server(at(2, port), Answers { tls: Some(Some(tls)), ..Answers::default() }).await;
    let broken = server(at(3, port), Answers { tls: Some(None), ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["x.test"]);
    assert_eq!((count(&good, "(TLS)"), count(&good, "> ..body")), (1, 1));
    assert_eq!(run(&outbound, &["b@y.test"]).await, ["y.test"]);
    assert_eq!((count(&broken, "(connection)"), count(&broken, "> ..body")), (2, 1));
}

#[tokio::test]
async fn mail_waits_if_tls_worked_before() {
    let key = rcgen::generate_simple_self_signed(vec!["x.test".into()]).expect("a certificate");
    let tls = ServerTls::from_pem(key.cert.pem().as_bytes(), key.signing_key.serialize_pem().as_bytes());
    let tls = tls.expect("TLS");
    for later in [Some(None), None] {
        let port = free_port().await;
        let (outbound, _zone) = outbound(port, &["x A 127.0.1.2"]).await;
        let (replaced, is_replaced) = watch::channel(false);
        // Each connection carries one message, so that the second message needs another handshake.
        let first = Answers { tls: Some(Some(tls.clone())), messages: Some(1), ..Answers::default() };
        let second = Answers { tls: later, ..Answers::default() };
        let seen = server_with(at(2, port), move || match *is_replaced.borrow() {
            false => first.clone(),
            true => second.clone(),
        });
        let seen = seen.await;
        assert_eq!(run(&outbound, &["b@x.test"]).await, ["x.test"]);
        replaced.send_replace(true);
        assert_eq!(run(&outbound, &["b@x.test"]).await, ["4.4.2"]);
        assert_eq!(count(&seen, "> ..body"), 1, "nothing is sent in plaintext");
    }
}

#[tokio::test]
async fn server_requiring_tls_is_retried_with_tls() {
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &["x A 127.0.1.2"]).await;
    let mail = Some("530 5.7.0 Must issue a STARTTLS command first");
    let seen = server(at(2, port), Answers { tls: Some(None), mail, ..Answers::default() }).await;
    for handshakes in 1..=2 {
        assert_eq!(run(&outbound, &["b@x.test"]).await, ["4.7.0"]);
        assert_eq!(count(&seen, "STARTTLS"), handshakes);
    }
}

#[tokio::test]
async fn recipients_over_server_limit_use_further_transactions() {
    for reply in ["452 4.5.3 too many recipients", "552 too many recipients", "552 5.5.3 too many"] {
        let port = free_port().await;
        let (outbound, _zone) = outbound(port, &["x A 127.0.1.2"]).await;
        let offers = &["PIPELINING"];
        let seen = server(at(2, port), Answers { max: Some((2, reply)), offers, ..Answers::default() }).await;
        let all = ["a@x.test", "b@x.test", "c@x.test", "d@x.test", "e@x.test"];
        assert_eq!(run(&outbound, &all).await, ["x.test"; 5], "{reply}");
        assert_eq!((count(&seen, "(connection)"), count(&seen, "> ..body")), (1, 3));
    }
}

#[tokio::test]
async fn storage_refusal_552_is_temporary_only_at_rcpt() {
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &["x A 127.0.1.2", "y A 127.0.1.3"]).await;
    let recipients: &[_] =
        &[("a", "552 exceeded storage"), ("b", "552 5.2.2 mailbox full"), ("c", "552 5.3.4 message too big")];
    server(at(2, port), Answers { recipients, ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["a@x.test", "b@x.test", "c@x.test"]).await, ["4.0.0", "4.2.2", "5.3.4"]);
    server(at(3, port), Answers { end: Some("552 too much mail data"), ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["a@y.test"]).await, ["5.0.0"]);
}

#[tokio::test]
async fn policy_refusal_over_ipv6_is_retried_over_ipv4() {
    require!(needs::ipv6());
    let port = free_port().await;
    let records = ["x A 127.0.1.2", "x AAAA ::1", "y A 127.0.1.3", "y AAAA ::1"];
    let (outbound, _zone) = outbound(port, &records).await;
    let recipients: &[_] = &[("never", "550 5.1.1 no such user"), ("rcpt", "550 5.7.25 no PTR record")];
    let end = Some("550 5.7.1 does not meet IPv6 sending guidelines");
    let answers = Answers { recipients, end, ..Answers::default() };
    let over_ipv6 = server(SocketAddr::from((std::net::Ipv6Addr::LOCALHOST, port)), answers).await;
    let over_ipv4 = server(at(2, port), Answers::default()).await;
    let fates = run(&outbound, &["good@x.test", "never@x.test", "rcpt@x.test"]).await;
    assert_eq!(fates, ["x.test", "5.1.1", "x.test"]);
    assert_eq!((count(&over_ipv6, "> ..body"), count(&over_ipv4, "> ..body")), (1, 1));
    assert_eq!(count(&over_ipv4, "never@"), 0);
    server(at(3, port), Answers { end: Some("550 5.7.1 spam"), ..Answers::default() }).await;
    assert_eq!(run(&outbound, &["good@y.test"]).await, ["5.7.1"], "rejected over IPv6 and IPv4");
}

#[tokio::test]
async fn address_literals_follow_loopback_setting() {
    let port = free_port().await;
    let seen = server(at(2, port), Answers::default()).await;
    let zone = TestZone::start(&[]).await;
    for (loopback, literal, accepted) in [
        (false, "127.0.1.2", 0),
        (false, "::ffff:127.0.1.2", 0),
        (false, "0.0.0.0", 0),
        (true, "127.0.1.2", 1),
    ] {
        let dns = DnsConfig { servers: vec![zone.address], loopback, ..DnsConfig::default() };
        let outbound =
            Outbound::new(Resolver::new(&dns).expect("a resolver"), config(port)).expect("cryptography");
        let literal = MailDomain::Literal(literal.parse().expect("an address"));
        let request =
            DeliveryRequest { destination: Destination::Domain(literal), ..job(&outbound, &["b@x.test"]) };
        let DeliveryResult::Attempted(results) = outbound.deliver(&request).await else {
            panic!("not tried")
        };
        let is_final = !matches!(&results[0], RecipientResult::Refused(failure) if failure.is_temporary);
        assert!(is_final, "{results:?}");
        assert_eq!(count(&seen, "(connection)"), accepted, "{results:?}");
    }
}

#[tokio::test]
async fn backup_mx_is_reached_despite_dead_addresses() {
    let port = free_port().await;
    let dead = (10..18).map(|host| format!("first A 127.0.1.{host}"));
    let records: Vec<String> = ["x MX 10 first", "x MX 20 second", "second A 127.0.1.3"]
        .map(str::to_owned)
        .into_iter()
        .chain(dead)
        .collect();
    let records: Vec<&str> = records.iter().map(String::as_str).collect();
    let (outbound, _zone) = outbound(port, &records).await;
    let seen = server(at(3, port), Answers::default()).await;
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["second.test"]);
    assert_eq!(count(&seen, "> ..body"), 1);
}

#[tokio::test]
async fn silent_server_delays_only_one_delivery() {
    let port = free_port().await;
    let zone = TestZone::start(&["x A 127.0.1.2"]).await;
    let idle = OUTBOUND_IDLE;
    let greeting_timeout = Duration::from_millis(300);
    let outbound =
        Outbound::with_times(resolver(&zone), config(port), idle, greeting_timeout).expect("cryptography");
    let (speak, mute) = watch::channel(true);
    server(at(2, port), Answers { mute: Some(mute), ..Answers::default() }).await;
    let deliveries = ["a@x.test", "b@x.test", "c@x.test"].map(|recipient| {
        let outbound = outbound.clone();
        tokio::spawn(async move { run(&outbound, &[recipient]).await.remove(0) })
    });
    let mut deliveries = futures::stream::FuturesUnordered::from_iter(deliveries);
    let mut ended = Vec::new();
    while let Some(outcome) = deliveries.next().await {
        ended.push(outcome.expect("ends"));
        if ended.len() == 2 {
            speak.send_replace(false);
        }
    }
    assert_eq!(ended, ["4.4.2", "4.4.2", "x.test"]);
}

#[tokio::test]
async fn lost_queue_claim_aborts_delivery() {
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &["x A 127.0.1.2"]).await;
    let seen = server(at(2, port), Answers::default()).await;
    let job = DeliveryRequest {
        claim_check: Arc::new(|| async { false }.boxed()),
        ..job(&outbound, &["b@x.test"])
    };
    assert_eq!(outbound.deliver(&job).await, DeliveryResult::ClaimUnconfirmed);
    assert_eq!(count(&seen, "DATA"), 1);
}

/// Returns a route to a relay host at 127.0.1.`host`, without TLS.
fn relay(domains: &str, host: u8, port: u16) -> RouteConfig {
    RouteConfig {
        domains: domains.parse().expect("a pattern"),
        relay: Some(RelayConfig {
            host: format!("127.0.1.{host}"),
            port,
            login: None,
            dkim_signatures: super::DkimSignatures::All,
            takes_empty_sender: true,
            takes_foreign_authors: true,
        }),
        tls: TlsPolicy::Off,
        authority: None,
        source_addresses: Vec::new(),
        helo_name: None,
        first_family: AddressFamily::Ipv6,
    }
}

async fn with_routes(port: u16, records: &[&str], routes: Vec<RouteConfig>) -> (Outbound, TestZone) {
    let zone = TestZone::start(records).await;
    let config = OutboundConfig { routes, ..config(port) };
    (Outbound::new(resolver(&zone), config).expect("valid routes"), zone)
}

#[tokio::test]
async fn most_exact_route_receives_mail() {
    let port = free_port().await;
    let mx = RouteConfig { relay: None, ..relay("direct.test", 0, port) };
    let routes = vec![relay("*", 2, port), relay(".x.test", 3, port), relay("a.x.test", 4, port), mx];
    let (outbound, _zone) = with_routes(port, &["direct A 127.0.1.5"], routes).await;
    let mut seen = Vec::new();
    for host in 2..=5 {
        seen.push(server(at(host, port), Answers::default()).await);
    }
    for (recipient, host) in [
        ("b@nowhere.example", "127.0.1.2"),
        ("b@x.test", "127.0.1.2"),
        ("b@b.a.x.test", "127.0.1.3"),
        ("b@a.x.test", "127.0.1.4"),
        ("b@direct.test", "direct.test"),
    ] {
        assert_eq!(run(&outbound, &[recipient]).await, [host], "{recipient}");
    }
    // Domains of one route share connections, and can share transactions.
    assert_eq!((count(&seen[0], "(connection)"), count(&seen[0], "> ..body")), (1, 2));
    let destination =
        |domain: &str| outbound.router().destination(&MailDomain::Name(domain.parse().expect("a domain")));
    assert_eq!(destination("one.example"), destination("two.example"));
}

#[tokio::test]
async fn refused_relay_login_defers_mail() {
    let folder = tempfile::tempdir().expect("a folder");
    let password_file = folder.path().join("password");
    std::fs::write(&password_file, "wrong\n").expect("written");
    let port = free_port().await;
    let mut route = relay("*", 2, port);
    let password = sterna_gateway_login::PasswordSource::File(password_file.clone());
    let login = LoginConfig { name: "us".into(), password };
    route.relay.as_mut().expect("a relay host").login = Some(login);
    let (outbound, _zone) = with_routes(port, &[], vec![route]).await;
    let answers = Answers { offers: &["AUTH PLAIN"], password: Some("right"), ..Answers::default() };
    let seen = server(at(2, port), answers).await;
    // Providers lock accounts after many wrong passwords, so the second delivery does not try to log in
    // again.
    for _ in 0..2 {
        assert_eq!(run(&outbound, &["b@x.example"]).await, ["4.7.8"]);
        assert_eq!(count(&seen, "AUTH"), 1);
    }
    std::fs::write(&password_file, "right\n").expect("written");
    assert_eq!(run(&outbound, &["b@x.example"]).await, ["127.0.1.2"]);
    assert_eq!(run(&outbound, &["b@y.example"]).await, ["127.0.1.2"]);
    assert_eq!((count(&seen, "AUTH"), count(&seen, "> ..body")), (2, 2));
    std::fs::remove_file(&password_file).expect("removed");
    let (outbound, _zone) = with_routes(port, &[], outbound.config().routes.clone()).await;
    assert_eq!(run(&outbound, &["b@x.example"]).await, ["4.7.8"]);
}

#[tokio::test]
async fn relay_refusing_connection_or_login_defers_mail() {
    for (answers, status) in [
        (Answers { greeting: Some("554 not from your address"), ..Answers::default() }, "4.3.2"),
        (Answers { mail: Some("530 5.7.0 Authentication required"), ..Answers::default() }, "4.7.0"),
    ] {
        let port = free_port().await;
        let (outbound, _zone) = with_routes(port, &[], vec![relay("*", 2, port)]).await;
        server(at(2, port), answers).await;
        assert_eq!(run(&outbound, &["b@x.example"]).await, [status]);
    }
}

#[tokio::test]
async fn routes_connect_from_their_source_address() {
    let port = free_port().await;
    let route = |domains: &str, source: &str| RouteConfig {
        relay: None,
        source_addresses: vec![SourceAddress {
            address: source.parse().expect("an address"),
            helo_name: None,
        }],
        helo_name: Some("mail2.us.test".parse().expect("a name")),
        ..relay(domains, 0, port)
    };
    // No machine has the address 192.0.2.1.
    let routes = vec![route("x.test", "127.0.1.9"), route("y.test", "192.0.2.1"), route("z.test", "::1")];
    let records = ["x A 127.0.1.2", "x AAAA ::1", "y A 127.0.1.2", "z A 127.0.1.2"];
    let (outbound, _zone) = with_routes(port, &records, routes).await;
    let seen = server(at(2, port), Answers::default()).await;
    assert_eq!(run(&outbound, &["b@x.test"]).await, ["x.test"]);
    assert_eq!(count(&seen, "(connection) from 127.0.1.9"), 1);
    assert_eq!(count(&seen, "EHLO mail2.us.test"), 1);
    assert_eq!(run(&outbound, &["b@y.test"]).await, ["4.4.2"]);
    assert_eq!(
        run(&outbound, &["b@z.test"]).await,
        ["4.4.4"],
        "the host has no address of the source's family"
    );
    assert_eq!(count(&seen, "(connection)"), 1);
}

#[tokio::test]
async fn each_sender_keeps_one_of_several_source_addresses() {
    let port = free_port().await;
    let source = |(address, name): (&str, &str)| SourceAddress {
        address: address.parse().expect("an address"),
        helo_name: name.parse().ok(),
    };
    // The last address belongs to another node.
    let sources = [("127.0.1.8", "eight.us.test"), ("127.0.1.9", ""), ("192.0.2.1", "other.us.test")];
    let route = RouteConfig { source_addresses: sources.map(source).into(), ..relay("*", 2, port) };
    let (outbound, _zone) = with_routes(port, &[], vec![route]).await;
    let seen = server(at(2, port), Answers { messages: Some(1), ..Answers::default() }).await;
    let mut used = Vec::new();
    for number in (0..20).chain(0..20) {
        let mut request = job(&outbound, &["b@x.test"]);
        request.transaction.sender = Some(format!("a{number}@us.test").parse().expect("an address"));
        assert_eq!(shown(outbound.deliver(&request).await), ["127.0.1.2"]);
        used.push(std::mem::take(&mut *seen.lock())[..2].join(", "));
    }
    assert_eq!(used[..20], used[20..]);
    used.sort();
    used.dedup();
    let expected =
        ["(connection) from 127.0.1.8, EHLO eight.us.test", "(connection) from 127.0.1.9, EHLO us.test"];
    assert_eq!(used, expected);
}

#[tokio::test]
async fn personal_mail_overtakes_waiting_bulk_mail() {
    for (is_marked, count) in [(true, 5), (false, 3 * BULK_SENDER_DELIVERIES)] {
        let port = free_port().await;
        let zone = TestZone::start(&["x A 127.0.1.2"]).await;
        let config = OutboundConfig { connections_per_destination: 1, ..config(port) };
        let outbound = Outbound::new(resolver(&zone), config).expect("cryptography");
        let seen = server(at(2, port), Answers::default()).await;
        let mut jobs = vec![DeliveryRequest { is_bulk: is_marked, ..job(&outbound, &["b@x.test"]) }; count];
        let mut personal = job(&outbound, &["friend@x.test"]);
        personal.transaction.sender = Some("ann@us.test".parse().expect("an address"));
        jobs.push(personal);
        futures::future::join_all(jobs.iter().map(|job| outbound.deliver(job))).await;
        let recipients: Vec<String> =
            seen.lock().iter().filter(|line| line.starts_with("RCPT")).cloned().collect();
        // The personal message waits only for the next bulk message, and for the messages that were sent
        // before their sender was recognized as a bulk sender.
        let before = if is_marked { 1 } else { BULK_SENDER_DELIVERIES + 1 };
        assert_eq!(recipients.iter().position(|line| line.contains("friend@")), Some(before));
        assert_eq!(recipients.len(), count + 1);
    }
}

#[test]
fn delivery_future_is_send() {
    fn assert_send<T: Send>(_: T) {}
    let check = |outbound: &Outbound, job: &DeliveryRequest| assert_send(outbound.deliver(job));
    let _ = check;
}
