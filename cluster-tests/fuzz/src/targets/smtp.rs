//! Fuzzes the SMTP server and the SMTP client. The dialogue does not depend on how the input is split, only
//! CRLF.CRLF ends a message, and neither side exceeds its limits.
//!
//! Input: three octets of settings, then what the peer sends. The first octet selects the role. The second
//! selects the policy: the configuration, and the requests that the server rejects. The third selects how the
//! input is split.

use std::sync::{Arc, LazyLock};
use std::time::Instant;

use bytes::BytesMut;
use sterna_gateway_login::sasl::Mechanisms;
use sterna_gateway_net as net;
use sterna_gateway_smtp::CONNECTION_LOGIN_FAILURES;
use sterna_gateway_smtp::client::{
    self, Client, ClientConfig, OutgoingRecipient, OutgoingTransaction, TlsUse,
};
use sterna_gateway_smtp::codec::{EnhancedCode, PEER_REPLY_LINE_OCTETS, Reply};
use sterna_gateway_smtp::session::{
    CLIENT_ERRORS, COMMAND_TIMEOUT, ChannelSecurity, Config, LOGIN_LINE_OCTETS, MESSAGE_MEMORY_SLACK_OCTETS,
    REFUSED_RECIPIENTS, Role, Session, Step,
};

use crate::wire::{self, Cut};
use crate::{memory, replies};

/// The session reads no clock; everything happens at this time.
static NOW: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Checks one input.
pub fn check(input: &[u8]) {
    let Some(([role, policy, seed], wire)) = wire::settings::<3>(input) else { return };
    LazyLock::force(&NOW);
    // Also parse the input as a PROXY header, which is how a connection through a load balancer begins.
    memory::bounded(64 * wire.len() + (64 << 10), || net::check_proxy_header(wire));
    match role % 4 {
        0 => server(Role::Mx, policy, seed, wire),
        1 => server(Role::Submission, policy, seed, wire),
        2 => server(Role::Lmtp, policy, seed, wire),
        _ => client_side(policy, seed, wire),
    }
}

fn server(role: Role, policy: u8, seed: u8, wire: &[u8]) {
    let bound = 64 * wire.len() + 4 * message_octets(policy) + (256 << 10);
    let run = |cut| memory::bounded(bound, || Dialogue::new(role, policy).run(wire, cut));
    let slowly = run(Cut::Octets);
    assert_eq!(run(Cut::Whole), slowly);
    assert_eq!(run(Cut::Pieces(seed)), slowly);
}

/// What the peer and the policy see, in order.
#[derive(Debug, PartialEq)]
enum Event {
    Said(String),
    Message { envelope: String, octets: Vec<u8> },
    Tls,
    Login(String),
    Closed,
}

fn message_octets(policy: u8) -> usize {
    [64, 3_000, 40_000, 1 << 20][usize::from(policy & 3)]
}

struct Dialogue {
    role: Role,
    policy: u8,
    session: Session<()>,
    input: BytesMut,
    /// Octets received so far.
    received: usize,
    events: Vec<Event>,
    /// Offset in the input at which the text of the current message began, if the message is sent by DATA.
    text: Option<usize>,
    /// Number of decisions that the policy has made so far.
    asked: u8,
}

impl Dialogue {
    fn new(role: Role, policy: u8) -> Self {
        let config = Config {
            role,
            host_name: "mx.example".into(),
            message_octets: message_octets(policy),
            recipients: 3,
            starttls: policy & 4 != 0,
            mechanisms: Mechanisms::PASSWORDS,
            trusted_networks: Vec::new(),
            command_timeout: COMMAND_TIMEOUT,
            reply_timeout: COMMAND_TIMEOUT,
        };
        let channel = match (policy & 8 != 0, policy & 16 != 0) {
            (true, _) => ChannelSecurity::Tls,
            (false, true) => ChannelSecurity::Trusted,
            (false, false) => ChannelSecurity::Plain,
        };
        let session = Session::open(Arc::new(config), channel, *NOW);
        let input = BytesMut::new();
        let events = Vec::new();
        Self { role, policy, session, input, received: 0, events, text: None, asked: 0 }
    }

    /// Returns everything that happens, up to the end of the input or of the dialogue.
    fn run(mut self, wire: &[u8], cut: Cut) -> Vec<Event> {
        let octets = matches!(cut, Cut::Octets);
        self.heard();
        for piece in cut.pieces(wire) {
            self.input.extend_from_slice(piece);
            self.received += piece.len();
            let goes_on = self.take_all(wire, octets);
            assert!(self.input.len() <= LOGIN_LINE_OCTETS, "buffered input exceeds the limit");
            assert!(self.session.granted_octets() <= message_octets(self.policy) + (32 << 10));
            if !goes_on {
                self.events.push(Event::Closed);
                break;
            }
        }
        if let (true, Some(text)) = (octets, self.text) {
            assert_eq!(end_of_text(&wire[text..self.received]), None, "the end of a message was missed");
        }
        self.check_bounds();
        self.events
    }

    fn consumed(&self) -> usize {
        self.received - self.input.len()
    }

    /// Runs the session until it needs more input. Returns whether the session is still open.
    fn take_all(&mut self, wire: &[u8], octets: bool) -> bool {
        loop {
            let step = self.session.handle(&mut self.input, *NOW);
            let said = self.heard();
            let mut text = None;
            if octets && (said || matches!(step, Step::AcceptMessage(_))) {
                // When the input arrives octet by octet, the server replies right after the last octet of a
                // message text. So the input that is consumed so far ends where the text ends.
                text = self.text.take().map(|begin| &wire[begin..self.consumed()]);
                // If a message text is far beyond the size limit, the server closes the connection before the
                // text ends.
                if let (Some(text), false) = (text, matches!(step, Step::Close)) {
                    assert_eq!(end_of_text(text), Some(text.len()), "the message ended at a wrong offset");
                }
            }
            match step {
                Step::NeedMore => return true,
                Step::Close => return false,
                Step::StartTls => {
                    self.events.push(Event::Tls);
                    self.session.tls_started(*NOW);
                }
                Step::ReserveMemory(octets) => self.memory(octets),
                Step::Authenticate(credentials) => {
                    self.events.push(Event::Login(credentials.login));
                    let verdict = self.verdict(535);
                    self.session.authenticated(verdict);
                }
                Step::CheckSender(transaction) => {
                    let verdict = self.verdict(571);
                    self.session.sender_checked(transaction, verdict);
                }
                Step::CheckRecipient(candidate) => {
                    let verdict = self.verdict(551);
                    self.session.recipient_checked(candidate, verdict.map(|data| (0, data)));
                }
                Step::AcceptMessage(received) => {
                    self.check_message(&received.octets, text);
                    let envelope = format!(
                        "{:?} {:?} {}",
                        received.transaction, received.transaction.client_helo, received.protocol
                    );
                    self.events.push(Event::Message { envelope, octets: received.octets });
                    let taken = Reply::new(250, EnhancedCode(2, 0, 0), "taken");
                    let answer = self.verdict(556).err().unwrap_or(taken);
                    self.session.message_answered(&[answer]);
                }
            }
            self.heard();
        }
    }

    /// Grants or refuses the memory that the session requests for a message. This function refuses at most
    /// the first request for each message, because the timing of later requests depends on how the input is
    /// split.
    fn memory(&mut self, octets: usize) {
        let limit = message_octets(self.policy);
        assert!(octets <= limit + MESSAGE_MEMORY_SLACK_OCTETS, "requested too much: {octets} octets");
        let first = self.session.granted_octets() == 0;
        let granted = !first || self.verdict(400).is_ok();
        self.session.memory_granted(granted.then_some(octets));
        let said = self.session.take_output();
        if said.starts_with(b"354") {
            self.text = Some(self.consumed());
        }
        self.said(&said);
    }

    /// Simulates the policy: accepts most requests, and rejects some if the top bit of `policy` is set.
    fn verdict(&mut self, code: u16) -> Result<(), Reply> {
        self.asked = self.asked.wrapping_add(1);
        let refused = self.policy & 0x80 != 0 && self.asked.wrapping_mul(self.policy | 1) & 0x30 == 0;
        if refused { Err(Reply::new(code, EnhancedCode(5, 7, 1), "not so")) } else { Ok(()) }
    }

    fn heard(&mut self) -> bool {
        let output = self.session.take_output();
        self.said(&output);
        !output.is_empty()
    }

    fn said(&mut self, output: &[u8]) {
        replies::smtp(output);
        let text = String::from_utf8(output.to_vec()).expect("replies are text");
        match self.events.last_mut() {
            _ if text.is_empty() => {}
            Some(Event::Said(before)) => before.push_str(&text),
            _ => self.events.push(Event::Said(text)),
        }
    }

    /// Checks that a message has valid line endings, contains no NUL and is within the size limit. A message
    /// sent by DATA must equal `text`, the octets on the wire, after conversion by `plain`.
    fn check_message(&self, message: &[u8], text: Option<&[u8]>) {
        assert!(message.len() <= message_octets(self.policy));
        assert!(!message.contains(&0));
        for (at, octet) in message.iter().enumerate() {
            match octet {
                b'\n' => assert_eq!(at.checked_sub(1).map(|before| message[before]), Some(b'\r')),
                b'\r' => assert_eq!(message.get(at + 1), Some(&b'\n')),
                _ => {}
            }
        }
        if let Some(text) = text {
            assert_eq!(message, plain(text, self.role));
        }
    }

    /// Checks that the server disconnects a client that sends nothing but invalid commands.
    fn check_bounds(&self) {
        let said = self.events.iter().filter_map(|event| match event {
            Event::Said(text) => Some(text.as_bytes()),
            _ => None,
        });
        let codes: Vec<u16> = said.flat_map(replies::smtp).collect();
        let count = |wanted: &[u16]| codes.iter().filter(|code| wanted.contains(code)).count();
        assert!(count(&[500, 501, 504, 538, 555]) <= CLIENT_ERRORS as usize);
        assert!(count(&[551]) <= REFUSED_RECIPIENTS as usize);
        assert!(count(&[535]) <= CONNECTION_LOGIN_FAILURES as usize);
        let last = self.events.iter().rev().find(|event| !matches!(event, Event::Closed));
        if self.events.last() == Some(&Event::Closed) {
            let Some(Event::Said(_)) = last else { panic!("closed without a reply") };
        }
    }
}

/// Returns the offset after the first CRLF.CRLF, which ends a message text. If the message is empty, the
/// first CRLF of that sequence is the one that ends the DATA command, and is not part of `text`.
fn end_of_text(text: &[u8]) -> Option<usize> {
    if text.starts_with(b".\r\n") {
        return Some(3);
    }
    text.windows(5).position(|window| window == b"\r\n.\r\n").map(|at| at + 5)
}

/// Converts the text sent by DATA to the expected message: removes the final dot, dot-stuffing and NUL
/// octets, and converts a bare LF to CRLF. On submission a bare CR ends a line; in other roles it is removed.
fn plain(text: &[u8], role: Role) -> Vec<u8> {
    let text = &text[..text.len() - 3];
    let mut plain = Vec::new();
    let mut line_start = true;
    for (at, octet) in text.iter().enumerate() {
        let after_cr = at > 0 && text[at - 1] == b'\r';
        match octet {
            b'.' if line_start => {}
            b'\n' if !after_cr => plain.extend_from_slice(b"\r\n"),
            0 => {}
            b'\r' => match text.get(at + 1) {
                Some(b'\n') => plain.push(b'\r'),
                Some(b'\r') => {}
                _ if role == Role::Submission => plain.extend_from_slice(b"\r\n"),
                _ => {}
            },
            octet => plain.push(*octet),
        }
        line_start = *octet == b'\n' && after_cr;
    }
    plain
}

/// What the client sends, and the results for the recipients.
#[derive(Debug, PartialEq)]
struct Talk {
    sent: String,
    outcomes: Vec<String>,
    end: String,
}

fn client_side(policy: u8, seed: u8, wire: &[u8]) {
    let bound = 64 * wire.len() + (256 << 10);
    let run = |cut| memory::bounded(bound, || talk(policy, wire, cut));
    let whole = run(Cut::Whole);
    assert_eq!(run(Cut::Octets), whole);
    assert_eq!(run(Cut::Pieces(seed)), whole);
    let clean = |line: &[u8]| line.iter().all(|octet| !octet.is_ascii_control());
    assert!(replies::lines(whole.sent.as_bytes()).all(clean), "{:?}", whole.sent);
}

fn talk(policy: u8, wire: &[u8], cut: Cut) -> Talk {
    let tls = [TlsUse::Never, TlsUse::IfOffered, TlsUse::Required][usize::from(policy % 3)];
    let config = ClientConfig { helo_name: "us.example".into(), lmtp: policy & 4 != 0, tls, login: None };
    let mut client = Client::open(config, false);
    let mut input = BytesMut::new();
    let mut left = policy >> 3 & 3;
    let mut talk = Talk { sent: String::new(), outcomes: Vec::new(), end: "open".into() };
    for piece in cut.pieces(wire) {
        input.extend_from_slice(piece);
        loop {
            let step = client.handle(&mut input);
            let output = client.take_output();
            talk.sent.push_str(std::str::from_utf8(&output).expect("commands are text"));
            match step {
                Ok(client::Step::NeedMore) => break,
                Ok(client::Step::StartTls) => client.tls_started(),
                Ok(client::Step::Ready) if left > 0 => {
                    left -= 1;
                    client.begin(request(policy));
                }
                Ok(client::Step::Ready) => client.quit(),
                Ok(client::Step::SendBody) => {
                    let mut body = Vec::new();
                    client.encode_body(b"Subject: x\r\n\r\n.text\r\n", &mut body);
                    client.end_body(&mut body);
                    talk.sent.push_str(std::str::from_utf8(&body).expect("the body is text"));
                }
                Ok(client::Step::Done(outcome)) => {
                    assert!(outcome.recipients.len() <= request(policy).recipients.len());
                    talk.outcomes.push(format!("{outcome:?}"));
                }
                Ok(client::Step::Closed) => {
                    talk.end = "closed".into();
                    return talk;
                }
                Err(error) => {
                    talk.end = error.to_string();
                    return talk;
                }
            }
        }
        assert!(input.len() <= PEER_REPLY_LINE_OCTETS);
    }
    talk
}

fn request(policy: u8) -> OutgoingTransaction {
    let recipient = |address: &str| OutgoingRecipient {
        address: address.parse().expect("an address"),
        notify: None,
        original: Some("rfc822;b@x.example".into()),
    };
    let all = [recipient("b@x.example"), recipient("\"c d\"@x.example"), recipient("e@[192.0.2.1]")];
    let count = 1 + usize::from(policy >> 5 & 1) * 2;
    OutgoingTransaction {
        sender: None,
        size_octets: 20,
        recipients: all[..count].to_vec(),
        ..OutgoingTransaction::default()
    }
}
