//! Properties that the transcript tests (`tests/smtp_transcripts.rs`) cannot show: replies do not depend on
//! how the input is split, no input causes a panic or exceeds a limit, and timeouts end stalled sessions.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use proptest::prelude::*;
use sterna_gateway_login::sasl::Mechanisms;

use super::super::codec::{EnhancedCode, Reply};
use super::config::COMMAND_TIMEOUT;
use super::machine::{DEFERRED_RECIPIENTS, LOGIN_LINE_OCTETS, REFUSED_RECIPIENTS};
use super::message_receiver::{MESSAGE_BLOCK_TIMEOUT, OVERSIZE_READ_FACTOR};
use super::*;
use crate::cmd::rcpt::RECIPIENTS_OCTETS;

const MESSAGE_OCTETS: usize = 2000;

fn session(role: Role, tls: bool, now: Instant) -> Session<()> {
    let config = Config {
        role,
        host_name: "mx.example".into(),
        message_octets: MESSAGE_OCTETS,
        recipients: 2,
        starttls: false,
        mechanisms: Mechanisms::PASSWORDS,
        trusted_networks: Vec::new(),
        command_timeout: COMMAND_TIMEOUT,
        reply_timeout: COMMAND_TIMEOUT,
    };
    Session::open(Arc::new(config), if tls { ChannelSecurity::Tls } else { ChannelSecurity::Plain }, now)
}

/// Feeds one piece of input, acting as a driver with a policy that accepts everything. Appends both the
/// replies and the received messages to `output`. Returns `false` if the session has closed.
fn feed(session: &mut Session<()>, input: &mut BytesMut, output: &mut Vec<u8>, now: Instant) -> bool {
    loop {
        match session.handle(input, now) {
            Step::NeedMore => break,
            Step::Close => {
                output.extend(session.take_output());
                return false;
            }
            Step::StartTls => session.tls_started(now),
            Step::ReserveMemory(octets) => session.memory_granted(Some(octets)),
            Step::Authenticate(_) => session.authenticated(Ok(())),
            Step::CheckSender(transaction) => session.sender_checked(transaction, Ok(())),
            Step::CheckRecipient(candidate) => {
                let octets = candidate.octets();
                session.recipient_checked(candidate, Ok((octets, ())));
            }
            Step::AcceptMessage(message) => {
                assert!(message.octets.len() <= MESSAGE_OCTETS);
                output.extend(session.take_output());
                output.extend_from_slice(&message.octets);
                session.message_answered(&[Reply::new(250, EnhancedCode(2, 0, 0), "taken")]);
            }
        }
    }
    assert!(input.len() <= LOGIN_LINE_OCTETS, "buffered input is limited");
    output.extend(session.take_output());
    true
}

fn answers(role: Role, wire: &[u8], pieces: &[usize]) -> Vec<u8> {
    let now = Instant::now();
    let mut session = session(role, true, now);
    let mut input = BytesMut::new();
    let mut output = Vec::new();
    let mut at = 0;
    let mut sizes = pieces.iter().cycle();
    while at < wire.len() {
        let size = sizes.next().copied().unwrap_or(wire.len()).clamp(1, wire.len() - at);
        input.extend_from_slice(&wire[at..at + size]);
        at += size;
        if !feed(&mut session, &mut input, &mut output, now) {
            break;
        }
    }
    output
}

fn fragment() -> impl Strategy<Value = Vec<u8>> {
    let known = prop::sample::select(vec![
        "EHLO a.example\r\n",
        "HELO a\r\n",
        "LHLO a\r\n",
        "MAIL FROM:<a@b.example>\r\n",
        "MAIL FROM:<> SIZE=10\r\n",
        "RCPT TO:<c@d.example>\r\n",
        "RCPT TO:<postmaster>\r\n",
        "DATA\r\n",
        "BDAT 0\r\n",
        "BDAT 5\r\n",
        "BDAT 7 LAST\r\n",
        "BDAT 3000 LAST\r\n",
        "RSET\r\n",
        "NOOP\r\n",
        "AUTH PLAIN AGEAYg==\r\n",
        "AUTH LOGIN\r\n",
        "YQ==\r\n",
        "*\r\n",
        "\r\n.\r\n",
        ".\r\n",
        "text\r\n",
        "..dot\r\n",
        "\r",
        "\n",
        ".",
        "\0",
        "QUIT\r\n",
    ]);
    prop_oneof![
        12 => known.prop_map(|text| text.as_bytes().to_vec()),
        1 => proptest::collection::vec(any::<u8>(), 0..40),
        1 => (0..3usize).prop_map(|length| vec![b'x'; length * 6000]),
    ]
}

fn role() -> impl Strategy<Value = Role> {
    prop::sample::select(vec![Role::Mx, Role::Submission, Role::Lmtp])
}

proptest! {
    #[test]
    fn session_replies_do_not_depend_on_chunking(
        role in role(), fragments in proptest::collection::vec(fragment(), 0..40),
        pieces in proptest::collection::vec(1..60usize, 1..5),
    ) {
        let wire = fragments.concat();
        let whole = answers(role, &wire, &[]);
        let split = answers(role, &wire, &pieces);
        prop_assert_eq!(String::from_utf8_lossy(&split), String::from_utf8_lossy(&whole));
    }
}

#[test]
fn slow_command_hits_command_timeout() {
    let start = Instant::now();
    let mut session = session(Role::Mx, false, start);
    let mut input = BytesMut::new();
    let mut output = Vec::new();
    let mut now = start;
    while now < session.deadline() {
        input.extend_from_slice(b"E");
        assert!(feed(&mut session, &mut input, &mut output, now));
        now += Duration::from_secs(60);
    }
    assert!(now <= start + COMMAND_TIMEOUT + Duration::from_secs(60));
    session.timed_out();
    assert!(!feed(&mut session, &mut input, &mut output, now));
    assert!(String::from_utf8_lossy(&output).contains("421 4.4.2"));
}

#[test]
fn repeated_commands_without_mail_close_session() {
    for command in ["NOOP\r\n", "RSET\r\n", "VRFY x\r\n", "EHLO a.example\r\n", "DATA\r\n", "BDAT 0\r\n"] {
        let output = answers(Role::Mx, command.repeat(1000).as_bytes(), &[]);
        assert!(String::from_utf8_lossy(&output).ends_with("closing the connection\r\n"), "{command}");
    }
}

#[test]
fn surplus_recipients_are_rejected_then_close_session() {
    let now = Instant::now();
    let mut session = session(Role::Mx, false, now);
    let mut input = BytesMut::from(&b"EHLO a\r\nMAIL FROM:<>\r\n"[..]);
    let mut output = Vec::new();
    assert!(feed(&mut session, &mut input, &mut output, now));
    let max = session.config.recipients;
    input.extend_from_slice(b"RCPT TO:<x@y.example>\r\n".repeat(max).as_slice());
    assert!(feed(&mut session, &mut input, &mut output, now));
    output.clear();
    let mut surplus = 0;
    loop {
        input.extend_from_slice(b"RCPT TO:<x@y.example>\r\n");
        let goes_on = feed(&mut session, &mut input, &mut output, now);
        surplus += 1;
        if !goes_on {
            break;
        }
        assert!(output.starts_with(b"452 4.5.3"));
        output.clear();
    }
    assert_eq!(surplus, DEFERRED_RECIPIENTS);
    assert!(String::from_utf8_lossy(&output).contains("421"));
}

#[test]
fn recipient_octets_per_transaction_are_limited() {
    let now = Instant::now();
    let mut session = session(Role::Mx, false, now);
    session.config = Arc::new(Config { recipients: 10_000, ..(*session.config).clone() });
    let mut input = BytesMut::from(&b"EHLO a\r\nMAIL FROM:<>\r\n"[..]);
    let mut output = Vec::new();
    assert!(feed(&mut session, &mut input, &mut output, now));
    let long = format!("RCPT TO:<{}@y.example> ORCPT=rfc822;{}\r\n", "x".repeat(300), "y".repeat(400));
    let mut taken = 0;
    loop {
        output.clear();
        input.extend_from_slice(long.as_bytes());
        assert!(feed(&mut session, &mut input, &mut output, now));
        if output.starts_with(b"452 4.5.3") {
            break;
        }
        taken += 1;
    }
    assert!((500..1000).contains(&taken), "{taken}");
}

/// A single recipient address can expand to thousands of addresses.
#[test]
fn octets_of_expanded_recipients_are_limited() {
    let now = Instant::now();
    let mut session = session(Role::Mx, false, now);
    let mut input = BytesMut::from(&b"EHLO a\r\nMAIL FROM:<>\r\n"[..]);
    let mut output = Vec::new();
    assert!(feed(&mut session, &mut input, &mut output, now));
    // The first recipient is accepted however large its expansion is, because the client cannot split a
    // single recipient across transactions.
    for (before, octets, expected) in [
        ("", 1, "250"),
        ("", RECIPIENTS_OCTETS, "452 4.5.3"),
        ("RSET\r\nMAIL FROM:<>\r\n", RECIPIENTS_OCTETS + 1, "250"),
    ] {
        input.extend_from_slice(before.as_bytes());
        assert!(feed(&mut session, &mut input, &mut output, now));
        output.clear();
        input.extend_from_slice(b"RCPT TO:<all@y.example>\r\n");
        let Step::CheckRecipient(candidate) = session.handle(&mut input, now) else { panic!("no recipient") };
        session.recipient_checked(candidate, Ok((octets, ())));
        assert!(feed(&mut session, &mut input, &mut output, now));
        assert!(output.starts_with(expected.as_bytes()), "{}", String::from_utf8_lossy(&output));
    }
}

#[test]
fn rejected_chunk_is_read_to_its_end() {
    let mut now = Instant::now();
    let mut session = session(Role::Mx, false, now);
    let mut input = BytesMut::from(&b"EHLO a\r\nBDAT 8000 LAST\r\n"[..]);
    let mut output = Vec::new();
    for _ in 0..8 {
        assert!(feed(&mut session, &mut input, &mut output, now));
        assert!(now < session.deadline(), "{:?}", session.deadline());
        now += Duration::from_secs(60);
        input.extend_from_slice(&[b'x'; 1000]);
    }
    assert!(feed(&mut session, &mut input, &mut output, now));
    assert!(String::from_utf8_lossy(&output).ends_with("503 5.5.1 MAIL first\r\n"));
}

#[test]
fn empty_chunks_do_not_extend_message_timeout() {
    let start = Instant::now();
    let mut session = session(Role::Mx, false, start);
    let mut now = start;
    let begin = &b"EHLO a\r\nMAIL FROM:<>\r\nRCPT TO:<x@y.example>\r\nBDAT 3\r\nabc"[..];
    let mut input = BytesMut::from(begin);
    let mut output = Vec::new();
    while now < session.deadline() {
        assert!(feed(&mut session, &mut input, &mut output, now));
        input.extend_from_slice(b"BDAT 0\r\n");
        now += Duration::from_secs(60);
    }
    assert!(now <= start + MESSAGE_BLOCK_TIMEOUT + Duration::from_secs(60));
}

#[test]
fn endless_message_closes_session() {
    let now = Instant::now();
    let mut session = session(Role::Mx, false, now);
    let begin = &b"EHLO a\r\nMAIL FROM:<>\r\nRCPT TO:<x@y.example>\r\nDATA\r\n"[..];
    let mut input = BytesMut::from(begin);
    let mut output = Vec::new();
    assert!(feed(&mut session, &mut input, &mut output, now));
    let line = b"and so on, and so on, and so on\r\n".repeat(100);
    let mut sent = 0;
    loop {
        input.extend_from_slice(&line);
        sent += line.len() as u64;
        if !feed(&mut session, &mut input, &mut output, now) {
            break;
        }
    }
    let max = session.config.message_octets as u64 * OVERSIZE_READ_FACTOR;
    assert!((max..=max + line.len() as u64).contains(&sent), "{sent} of {max}");
    assert!(String::from_utf8_lossy(&output).ends_with("552 5.3.4 Message too large\r\n"));
}

#[test]
fn repeated_unknown_recipients_close_session() {
    let now = Instant::now();
    let mut session = session(Role::Mx, false, now);
    let mut input = BytesMut::from(&b"EHLO a\r\nMAIL FROM:<>\r\n"[..]);
    let mut output = Vec::new();
    assert!(feed(&mut session, &mut input, &mut output, now));
    let mut refused = 0;
    loop {
        input.extend_from_slice(b"RCPT TO:<x@y.example>\r\n");
        match session.handle(&mut input, now) {
            Step::CheckRecipient(candidate) => {
                refused += 1;
                let unknown = Reply::new(550, EnhancedCode(5, 1, 1), "No such user");
                session.recipient_checked(candidate, Err(unknown));
            }
            Step::Close => break,
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(refused, REFUSED_RECIPIENTS);
}

#[test]
fn tls_or_trusted_network_secures_channel() {
    let config = Config {
        trusted_networks: vec!["192.0.2.0/24".parse().expect("a network")],
        ..Config::clone(&session(Role::Submission, false, Instant::now()).config)
    };
    let channel = |tls, peer: &str| config.channel(tls, peer.parse().expect("an address"));
    assert_eq!(channel(false, "192.0.2.7"), ChannelSecurity::Trusted);
    assert_eq!(channel(false, "::ffff:192.0.2.7"), ChannelSecurity::Trusted);
    assert_eq!(channel(true, "192.0.2.7"), ChannelSecurity::Tls);
    assert_eq!(channel(false, "198.51.100.7"), ChannelSecurity::Plain);
}
