//! State machine of an SMTP or LMTP server session. The effects of each command are in `cmd`.

use std::sync::Arc;
use std::time::Instant;

use bytes::{Buf, BytesMut};
use sterna_gateway_login::sasl::{Credentials, Exchange, Mechanisms};
use sterna_storage_types::Timestamp;

use super::super::codec::{Command, Reply};
use super::line::{self, Line, LineReader};
use super::message_receiver::{Consumed, MessageReceiver};
use super::{
    ChannelSecurity, Config, Helo, RcptCommand, ReceivedMessage, RefusedMessage, Role, Transaction, metrics,
    replies,
};

/// Maximum length of an SMTP command line, in octets without CRLF: RFC 5321 §4.5.3.1.4 says 512, and the
/// parameters of RFC 1870, 3461 and 6531 add to it.
///
/// Past the limit: `500 5.5.2`; the line is dropped.
const COMMAND_LINE_OCTETS: usize = 4096;
/// Maximum length of a line on submission ports, where clients may authenticate, in octets (RFC 4954 §4).
///
/// Past the limit: `500 5.5.2`; the line is dropped.
pub const LOGIN_LINE_OCTETS: usize = 12_288;
/// Number of syntax and sequence errors after which a client's connection is closed. A correct client makes
/// no such errors.
///
/// Past the limit: `421 4.7.0`.
pub const CLIENT_ERRORS: u32 = 20;
/// Number of recipients rejected with 5xx after which a connection is closed. Such a client is evidently
/// guessing addresses.
///
/// Past the limit: `421 4.7.0`.
pub const REFUSED_RECIPIENTS: u32 = 100;
/// Number of recipients deferred with 4xx after which a connection is closed. Each complete message resets
/// the count. The number is high because correct clients get deferrals too: RFC 5321 §4.5.3.1.10 requires
/// `452` for each recipient over a transaction's limit. A client that sends those recipients in further
/// transactions stays far below this number.
///
/// Past the limit: `421 4.7.0`.
pub(super) const DEFERRED_RECIPIENTS: u32 = 10_000;
/// Number of commands that send no mail (NOOP, RSET, VRFY …) after which a connection is closed. Each
/// complete message resets the count.
///
/// Past the limit: `421 4.7.0`.
const JUNK_COMMANDS: u32 = 200;

/// What the driver does next. `A` is the policy's data for a recipient.
#[derive(Debug)]
pub enum Step<A> {
    /// Send the output, then read more input until [`Session::deadline`].
    NeedMore,
    /// Send the output, do the TLS handshake, then call [`Session::tls_started`].
    StartTls,
    /// Verify the credentials, then call [`Session::authenticated`], or [`Session::challenge`] if the
    /// exchange is not complete.
    Authenticate(Credentials),
    /// Ask the policy about the sender, then call [`Session::sender_checked`] with the transaction.
    CheckSender(Box<Transaction<A>>),
    /// Ask the policy about the recipient, passing it the result of [`Session::transaction`]. Then call
    /// [`Session::recipient_checked`].
    CheckRecipient(RcptCommand),
    /// Reserve this many octets in total for the message, then call [`Session::memory_granted`].
    ReserveMemory(usize),
    /// Pass the complete message to the policy, then call [`Session::message_answered`].
    AcceptMessage(Box<ReceivedMessage<A>>),
    /// Send the output and close the connection.
    Close,
}

#[derive(Debug)]
pub(crate) enum State {
    /// Between commands.
    Commands,
    /// In a SASL exchange.
    Authenticating(Exchange),
    /// Waits for the driver to complete a step.
    AwaitingDriver,
    /// Waits for memory, then resumes the state `then`. `first` is true if no message data has arrived yet.
    /// If the memory is refused at the DATA command, before any message data, the reply is 452 and the
    /// transaction stays open. If the memory is refused for BDAT or in the middle of a message, the rest of
    /// the message is read and dropped before the 452.
    AwaitingMemory { then: Box<State>, first: bool },
    /// Receiving message data after DATA.
    Data,
    /// Receiving a BDAT chunk. If `skipped` holds a reply, the chunk's octets are dropped, and that reply is
    /// sent after the last of them.
    Chunk { left_octets: u64, size_octets: u64, last: bool, skipped: Option<Reply> },
    /// Closing: no more input is processed.
    Closing,
}

/// Counters of one connection. The connection is closed when any counter reaches its limit.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(crate) errors: u32,
    pub(crate) login_failures: u32,
    pub(crate) refused_recipients: u32,
    /// Number of recipients that were rejected with 4xx since the last message.
    pub(crate) surplus_recipients: u32,
    /// Number of junk commands: commands that did not contribute to sending mail, or that came out of
    /// sequence. The count starts again after each message.
    pub(crate) idle_commands: u32,
}

/// Server side of one SMTP or LMTP connection.
#[derive(Debug)]
pub struct Session<A> {
    pub(crate) config: Arc<Config>,
    pub(crate) state: State,
    pub(crate) channel: ChannelSecurity,
    pub(crate) logged_in: bool,
    /// Whether MAIL needs a protected channel and a login.
    pub(crate) needs_login: bool,
    /// SASL mechanisms to offer on this connection.
    pub(crate) mechanisms: Mechanisms,
    /// The time from which the limits of FUTURERELEASE count; `None` if the extension is not offered.
    pub(crate) future_release: Option<Timestamp>,
    /// Whether the client's last credentials were a bearer token.
    pub(crate) has_sent_token: bool,
    pub(crate) client_helo: Option<Helo>,
    pub(crate) transaction: Option<Box<Transaction<A>>>,
    pub(crate) transfer: Option<Box<MessageReceiver>>,
    /// Number of replies owed to the client for the current message, while the policy checks it.
    pub(crate) replies_due: usize,
    pub(crate) counts: Counts,
    refused: Option<Box<RefusedMessage<A>>>,
    lines: LineReader,
    output: Vec<u8>,
    deadline: Instant,
}

impl<A> Session<A> {
    /// Starts a session with the greeting (RFC 5321 §3.1).
    pub fn open(config: Arc<Config>, channel: ChannelSecurity, now: Instant) -> Self {
        let protocol = if config.role == Role::Lmtp { "LMTP" } else { "ESMTP" };
        let greeting = Reply::without_enhanced(220, format!("{} {protocol} ready", config.host_name));
        let deadline = now + config.command_timeout;
        let mut session = Self {
            mechanisms: config.mechanisms,
            needs_login: config.role == Role::Submission,
            config,
            state: State::Commands,
            channel,
            logged_in: false,
            future_release: None,
            has_sent_token: false,
            client_helo: None,
            transaction: None,
            transfer: None,
            replies_due: 0,
            counts: Counts::default(),
            refused: None,
            lines: LineReader::default(),
            output: Vec::new(),
            deadline,
        };
        session.reply(&greeting);
        session
    }

    /// Offers FUTURERELEASE if this is a submission session (RFC 4865 §4.2). `now` is the time of the wall clock.
    pub fn offer_future_release(&mut self, now: Timestamp) {
        self.future_release = (self.config.role == Role::Submission).then_some(now);
    }

    /// Processes `input` until the driver has something to do.
    pub fn handle(&mut self, input: &mut BytesMut, now: Instant) -> Step<A> {
        loop {
            let step = match &self.state {
                State::Closing => Some(Step::Close),
                State::AwaitingDriver | State::AwaitingMemory { .. } => Some(Step::NeedMore),
                State::Commands | State::Authenticating(_) => self.process_line(input, now),
                State::Data => self.process_data(input, now),
                State::Chunk { .. } => self.process_chunk(input, now),
            };
            if let Some(step) = step {
                return step;
            }
        }
    }

    /// Takes the output to send, leaving it empty.
    pub fn take_output(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.output)
    }

    /// Returns the time at which the current command or message times out.
    pub fn deadline(&self) -> Instant {
        self.transfer.as_ref().map_or(self.deadline, |transfer| match self.state {
            State::Data | State::Chunk { .. } => transfer.deadline(),
            _ => transfer.deadline().min(self.deadline),
        })
    }

    /// Closes the session after a timeout, with 421.
    pub fn timed_out(&mut self) {
        self.close_with(&replies::IDLE_TOO_LONG);
    }

    /// Closes the session because the server shuts down, with 421 (RFC 5321 §3.8).
    pub fn shut_down(&mut self) {
        self.close_with(&replies::SHUTTING_DOWN);
    }

    /// Returns whether a mail transaction is in progress; a graceful shutdown waits for its end.
    pub fn has_transaction(&self) -> bool {
        self.transaction.is_some() || self.transfer.is_some() || self.replies_due > 0
    }

    /// Returns the current transaction, for the policy.
    pub fn transaction(&self) -> Option<&Transaction<A>> {
        self.transaction.as_deref()
    }

    /// Returns the memory reserved for the current message, in octets.
    pub fn granted_octets(&self) -> usize {
        self.transfer.as_ref().map_or(0, |transfer| transfer.granted_octets)
    }

    /// Restarts the command timeout.
    pub(crate) fn restart_deadline(&mut self, now: Instant) {
        self.deadline = now + self.config.command_timeout;
    }

    /// Processes one line: a command, or a response in a SASL exchange.
    fn process_line(&mut self, input: &mut BytesMut, now: Instant) -> Option<Step<A>> {
        let limit = match self.config.role {
            Role::Submission => LOGIN_LINE_OCTETS,
            Role::Mx | Role::Lmtp => COMMAND_LINE_OCTETS,
        };
        let length = match self.lines.next(input, limit) {
            Line::Partial => return Some(Step::NeedMore),
            Line::Whole(length) => length,
            Line::WithoutCr => return self.broken_line(&replies::LINE_WITHOUT_CRLF, now),
            Line::TooLong => return self.broken_line(&replies::LINE_TOO_LONG, now),
        };
        self.deadline = now + self.config.command_timeout;
        if let State::Authenticating(_) = self.state {
            let step = self.login_response(&input[..length]);
            line::take(input, length);
            return step;
        }
        let ascii = input[..length].is_ascii();
        let command = Command::parse(&input[..length]);
        line::take(input, length);
        match command {
            Ok(command) => self.command(command, ascii, now),
            Err(error) => self.reject(&replies::syntax(error)),
        }
    }

    fn broken_line(&mut self, reply: &Reply, now: Instant) -> Option<Step<A>> {
        self.deadline = now + self.config.command_timeout;
        if let State::Authenticating(_) = self.state {
            self.state = State::Commands;
        }
        self.reject(reply)
    }

    fn process_data(&mut self, input: &mut BytesMut, now: Instant) -> Option<Step<A>> {
        let Some(transfer) = self.transfer.as_mut().filter(|_| !input.is_empty()) else {
            return Some(Step::NeedMore);
        };
        // An oversized message is read to its end, so that the client gets the 552 reply when it expects one.
        // The amount that is read in this way is limited.
        let length = input.len().min(transfer.readable_octets());
        if length == 0 {
            let transaction = self.transaction.take();
            self.note_refused(transaction, &replies::TOO_LARGE);
            self.close_with(&replies::TOO_LARGE);
            return None;
        }
        match transfer.receive(&input[..length], now) {
            Consumed::Octets(octets) => {
                input.advance(octets);
                None
            }
            Consumed::End(octets) => {
                input.advance(octets);
                self.deadline = now + self.config.command_timeout;
                self.message_ended()
            }
            Consumed::NeedMemory(octets) => self.ask_for_memory(octets, false),
        }
    }

    fn process_chunk(&mut self, input: &mut BytesMut, now: Instant) -> Option<Step<A>> {
        let State::Chunk { left_octets, skipped, .. } = &mut self.state else { return None };
        if *left_octets == 0 {
            self.deadline = now + self.config.command_timeout;
            return self.chunk_ended();
        }
        if input.is_empty() {
            return Some(Step::NeedMore);
        }
        let length = usize::try_from(*left_octets).unwrap_or(usize::MAX).min(input.len());
        let taken = match &mut self.transfer {
            Some(transfer) if skipped.is_none() => transfer.receive(&input[..length], now),
            Some(transfer) => transfer.skip(length, now),
            None => Consumed::Octets(length),
        };
        match taken {
            Consumed::Octets(octets) | Consumed::End(octets) => {
                input.advance(octets);
                *left_octets -= octets as u64;
                None
            }
            Consumed::NeedMemory(octets) => self.ask_for_memory(octets, false),
        }
    }

    pub(crate) fn ask_for_memory(&mut self, octets: usize, first: bool) -> Option<Step<A>> {
        let then = Box::new(std::mem::replace(&mut self.state, State::AwaitingDriver));
        self.state = State::AwaitingMemory { then, first };
        Some(Step::ReserveMemory(octets))
    }

    pub(crate) fn reply(&mut self, reply: &Reply) {
        metrics::replied(self.config.role, reply);
        reply.write_to(&mut self.output);
    }

    /// Rejects a command and counts a client error; too many errors close the session.
    pub(crate) fn reject(&mut self, reply: &Reply) -> Option<Step<A>> {
        self.reply(reply);
        self.count_error();
        None
    }

    pub(crate) fn count_error(&mut self) {
        self.counts.errors += 1;
        if self.counts.errors >= CLIENT_ERRORS {
            self.close_with(&replies::TOO_MANY_ERRORS);
        }
    }

    /// Rejects a command and counts it as a junk command, not as a client error. This is for rejections that
    /// even a well-behaved client can get. One case is a rejected MAIL. The other is a command that is out of
    /// sequence because it was pipelined after a rejected MAIL or RCPT.
    pub(crate) fn reject_uncounted(&mut self, reply: &Reply) -> Option<Step<A>> {
        self.reply(reply);
        self.count_junk_command();
        None
    }

    /// Rejects a recipient. A 5xx reply counts towards the limit on refused recipients, which stops address
    /// guessing. A 4xx reply counts towards the limit on deferred recipients.
    pub(crate) fn refuse_recipient(&mut self, reply: &Reply) {
        if reply.code() < 500 {
            return self.defer_recipient(reply);
        }
        self.reply(reply);
        self.counts.refused_recipients += 1;
        if self.counts.refused_recipients >= REFUSED_RECIPIENTS {
            self.close_with(&replies::TOO_MANY_REFUSED);
        }
    }

    /// Replies 452 to a recipient because the transaction has reached its recipient limit. The client sends
    /// that recipient again in another transaction.
    pub(crate) fn too_many_recipients(&mut self) -> Option<Step<A>> {
        self.defer_recipient(&replies::TOO_MANY_RECIPIENTS);
        None
    }

    fn defer_recipient(&mut self, reply: &Reply) {
        self.reply(reply);
        self.counts.surplus_recipients += 1;
        if self.counts.surplus_recipients >= DEFERRED_RECIPIENTS {
            self.close_with(&replies::TOO_MANY_REFUSED);
        }
    }

    /// Counts a command that does not send mail. When the count reaches its limit, closes the session and
    /// returns true.
    pub(crate) fn count_junk_command(&mut self) -> bool {
        self.counts.idle_commands += 1;
        if self.counts.idle_commands >= JUNK_COMMANDS {
            self.close_with(&replies::TOO_MANY_COMMANDS);
        }
        self.counts.idle_commands >= JUNK_COMMANDS
    }

    /// Returns the message that the session has refused since the last call, if any.
    pub fn take_refused(&mut self) -> Option<Box<RefusedMessage<A>>> {
        self.refused.take()
    }

    /// Remembers a refused message for [`Self::take_refused`].
    pub(crate) fn note_refused(&mut self, transaction: Option<Box<Transaction<A>>>, reply: &Reply) {
        let refused = |transaction: Box<Transaction<A>>| {
            Box::new(RefusedMessage { transaction: *transaction, reply: reply.clone() })
        };
        self.refused = transaction.map(refused);
    }

    pub(crate) fn close_with(&mut self, reply: &Reply) {
        self.reply(reply);
        self.reset();
        self.state = State::Closing;
    }

    /// Drops the transaction and any message data (RFC 5321 §4.1.1.5).
    pub(crate) fn reset(&mut self) {
        self.transaction = None;
        self.transfer = None;
    }
}
