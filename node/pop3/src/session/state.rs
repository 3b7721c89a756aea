//! State machine of a POP3 session: processes lines, writes replies, and returns the driver's next step.

use bytes::BytesMut;
use sterna_gateway_login::sasl::{Exchange, Mechanisms, NextChallenge};
use sterna_storage_types::Error;

use super::step::{Listing, LoginRefusal, Retrieval, Step};
use crate::cmd;
use crate::codec::{Command, Line, ResponseCode, err, ok};
use crate::maildrop::Maildrop;

/// Number of invalid commands after which a POP3 session is closed. A real client makes few mistakes, whereas
/// a scanner makes thousands.
const POP3_ERRORS: u32 = 50;
/// Number of failed logins after which a POP3 session is closed. A few failures are allowed because users
/// mistype. Password guessers have to reconnect, and are throttled.
pub const POP3_FAILED_LOGINS: u32 = 5;

/// Server side of one POP3 connection.
#[derive(Debug)]
pub struct Session {
    /// This server's name, for the greeting and the reply to QUIT.
    pub(crate) host_name: String,
    pub(crate) info: ConnectionInfo,
    pub(crate) state: State,
    errors: u32,
    failed_logins: u32,
}

/// Session states of RFC 1939 §3, and the steps of a login.
#[derive(Debug)]
pub(crate) enum State {
    /// The AUTHORIZATION state. `user` is the login name from a successful USER, until PASS uses it.
    Authorization {
        user: Option<String>,
    },
    /// In a SASL exchange.
    Authenticating(Exchange),
    /// Waits for the result of [`Step::LogIn`].
    LoggingIn {
        is_token: bool,
    },
    Transaction(Maildrop),
    /// The UPDATE state, after QUIT. `remaining` is the number of messages left in the maildrop.
    Update {
        remaining: usize,
    },
}

impl Session {
    /// Starts a session in the AUTHORIZATION state and writes the greeting.
    pub fn new(host_name: String, info: ConnectionInfo, output: &mut BytesMut) -> Self {
        ok(output, format_args!("{host_name} POP3 server ready"));
        Self { host_name, info, state: State::Authorization { user: None }, errors: 0, failed_logins: 0 }
    }

    /// Processes one line. If this returns [`Step::LogIn`] or [`Step::Update`], the driver must report the
    /// result of that step before it passes another line.
    pub fn handle(&mut self, line: &Line, output: &mut BytesMut) -> Step {
        let Line::Complete(line) = line else {
            self.cancel_auth();
            return self.error("line too long", output);
        };
        if matches!(self.state, State::Authenticating(_)) {
            return cmd::respond(self, line, output);
        }
        match Command::parse(line) {
            Ok(command) => cmd::run(self, command, output),
            Err(error) => self.error(error, output),
        }
    }

    /// Sets the SASL mechanisms to offer from now on.
    pub fn offer_mechanisms(&mut self, mechanisms: Mechanisms) {
        self.info.mechanisms = mechanisms;
    }

    /// Continues after the TLS handshake. Anything learned from earlier plaintext commands is discarded
    /// (RFC 2595 §4).
    pub fn tls_started(&mut self) {
        self.info.is_secure = true;
        self.state = State::Authorization { user: None };
    }

    /// Ends [`Step::LogIn`] successfully: the maildrop is locked and open.
    pub fn login_succeeded(&mut self, maildrop: Maildrop, output: &mut BytesMut) {
        cmd::opened(&maildrop, output);
        self.state = State::Transaction(maildrop);
    }

    /// Ends [`Step::LogIn`] with another challenge: the SASL exchange continues.
    pub fn login_continues(&mut self, next: NextChallenge, output: &mut BytesMut) {
        cmd::challenge(self, next.exchange, &next.text, output);
    }

    /// Ends [`Step::LogIn`] with an error. The session is closed after too many failed logins.
    pub fn login_failed(&mut self, refusal: LoginRefusal, output: &mut BytesMut) -> Step {
        let state = std::mem::replace(&mut self.state, State::Authorization { user: None });
        if matches!((state, refusal), (State::LoggingIn { is_token: true }, LoginRefusal::Invalid)) {
            self.login_continues(Exchange::refuse_token(), output);
            return Step::Continue;
        }
        cmd::refusal(refusal, output);
        self.failed_logins += u32::from(refusal.counts_as_failure());
        if self.failed_logins < POP3_FAILED_LOGINS { Step::Continue } else { Step::Close }
    }

    /// Appends the next part of a listing; returns whether more follows.
    pub fn list(&self, listing: &mut Listing, output: &mut BytesMut) -> bool {
        match &self.state {
            State::Transaction(maildrop) => cmd::next_part(maildrop, listing, output),
            _ => false,
        }
    }

    /// Writes the reply line before a message.
    pub fn message_follows(&self, retrieval: &Retrieval, output: &mut BytesMut) {
        cmd::follows(retrieval, output);
    }

    /// Writes the error reply to RETR or TOP if the message cannot be read.
    pub fn retrieval_failed(&self, error: &Error, output: &mut BytesMut) {
        cmd::failed(error, output);
    }

    /// Writes the reply to QUIT after [`Step::Update`]; the driver then closes the connection.
    pub fn updated(&self, result: &Result<(), Error>, output: &mut BytesMut) {
        cmd::updated(self, result, output);
    }

    /// Cancels a SASL exchange, if one is in progress.
    fn cancel_auth(&mut self) {
        if matches!(self.state, State::Authenticating(_)) {
            self.state = State::Authorization { user: None };
        }
    }

    /// Returns whether STLS is possible now.
    pub(crate) fn may_start_tls(&self) -> bool {
        self.info.may_start_tls() && matches!(self.state, State::Authorization { .. })
    }

    /// Rejects a login on an unencrypted connection as a policy violation (RFC 3206 §4).
    pub(crate) fn refuse_clear_text(&mut self, output: &mut BytesMut) -> Step {
        err(output, Some(ResponseCode::Auth), "start TLS before the login");
        Step::Continue
    }

    /// Rejects an invalid command. The session is closed after too many invalid commands.
    pub(crate) fn error(&mut self, text: impl std::fmt::Display, output: &mut BytesMut) -> Step {
        self.errors += 1;
        if self.errors >= POP3_ERRORS {
            err(output, None, "too many errors");
            return Step::Close;
        }
        err(output, None, text);
        Step::Continue
    }
}
