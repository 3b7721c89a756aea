//! State machine of a ManageSieve session: processes commands, writes replies, and returns the driver's next
//! step.

use bytes::BytesMut;
use sterna_gateway_login::sasl::{Exchange, Mechanisms, NextChallenge};

use super::step::{LoginRefusal, ScriptRequest, ScriptResult, Step};
use crate::cmd;
use crate::codec::{Argument, Command, DecodeError, bye, no, ok};

/// Number of invalid commands after which a ManageSieve session is closed.
const MANAGESIEVE_ERRORS: u32 = 50;
/// Number of failed logins after which a ManageSieve session is closed.
const MANAGESIEVE_FAILED_LOGINS: u32 = 5;

/// Server side of one connection.
#[derive(Debug)]
pub struct Session {
    pub(crate) info: ConnectionInfo,
    pub(crate) state: State,
    errors: u32,
    failed_logins: u32,
}

#[derive(Debug)]
pub(crate) enum State {
    NotAuthenticated,
    /// In a SASL exchange.
    Authenticating(Exchange),
    /// Waits for the result of [`Step::LogIn`].
    LoggingIn {
        is_token: bool,
    },
    Authenticated,
    /// Waits for the result of [`Step::Scripts`].
    Working(ScriptRequest),
}

impl Session {
    /// Starts a session and writes the greeting, which is the list of capabilities (RFC 5804 §1.7).
    pub fn new(info: ConnectionInfo, output: &mut BytesMut) -> Self {
        let session = Self { info, state: State::NotAuthenticated, errors: 0, failed_logins: 0 };
        cmd::capabilities(&session, output);
        session
    }

    /// Processes one command.
    pub fn handle(&mut self, input: Result<Vec<Argument>, DecodeError>, output: &mut BytesMut) -> Step {
        let arguments = match input {
            Ok(arguments) => arguments,
            Err(DecodeError::LineTooLong) => {
                bye("line too long", output);
                return Step::Close;
            }
            Err(error @ DecodeError::Syntax) => return self.error(&error.to_string(), output),
        };
        if matches!(self.state, State::Authenticating(_)) {
            return cmd::respond(self, &arguments, output);
        }
        match Command::parse(arguments) {
            Some(command) => cmd::run(self, command, output),
            None => self.error("unknown command or wrong arguments", output),
        }
    }

    /// Sets the SASL mechanisms to offer from now on.
    pub fn offer_mechanisms(&mut self, mechanisms: Mechanisms) {
        self.info.mechanisms = mechanisms;
    }

    /// Continues after the TLS handshake. Sends the capabilities again, unsolicited (RFC 5804 §2.2).
    pub fn tls_started(&mut self, output: &mut BytesMut) {
        self.info.is_secure = true;
        self.state = State::NotAuthenticated;
        cmd::capabilities(self, output);
    }

    /// Reports the result of [`Step::LogIn`] if the SASL exchange continues with another challenge.
    pub fn login_continues(&mut self, next: NextChallenge, output: &mut BytesMut) {
        cmd::challenge(self, next.exchange, &next.text, output);
    }

    /// Reports the final result of [`Step::LogIn`]. Too many failed logins, or too many connections of the
    /// account, close the session.
    pub fn login_ended(&mut self, result: Result<(), LoginRefusal>, output: &mut BytesMut) -> Step {
        let Err(refusal) = result else {
            self.state = State::Authenticated;
            ok("logged in", output);
            return Step::Continue;
        };
        let state = std::mem::replace(&mut self.state, State::NotAuthenticated);
        if matches!((state, refusal), (State::LoggingIn { is_token: true }, LoginRefusal::Invalid)) {
            self.login_continues(Exchange::refuse_token(), output);
            return Step::Continue;
        }
        cmd::refusal(refusal, output);
        if refusal == LoginRefusal::InUse {
            // Part of the connection limit for the client's address is reserved for other accounts. If this
            // connection stayed open, it would use that reserve.
            bye("too many connections", output);
            return Step::Close;
        }
        self.failed_logins += u32::from(refusal.counts_as_failure());
        if self.failed_logins < MANAGESIEVE_FAILED_LOGINS {
            return Step::Continue;
        }
        bye("too many failed logins", output);
        Step::Close
    }

    /// Reports the result of [`Step::Scripts`], and writes the reply.
    pub fn answer(&mut self, result: ScriptResult, output: &mut BytesMut) {
        if let State::Working(request) = std::mem::replace(&mut self.state, State::Authenticated) {
            cmd::answer(&request, result, output);
        }
    }

    /// Returns whether STARTTLS is possible now.
    pub(crate) fn may_start_tls(&self) -> bool {
        self.info.may_start_tls() && matches!(self.state, State::NotAuthenticated)
    }

    /// Rejects an invalid command. Too many invalid commands close the session.
    pub(crate) fn error(&mut self, text: &str, output: &mut BytesMut) -> Step {
        self.errors += 1;
        if self.errors >= MANAGESIEVE_ERRORS {
            bye("too many errors", output);
            return Step::Close;
        }
        no(None, text, output);
        Step::Continue
    }
}
