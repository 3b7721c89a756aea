//! `AUTHENTICATE mechanism [initial response]` (RFC 5804 §2.1), and the strings of its SASL exchange.

use bytes::BytesMut;
use sterna_gateway_login::sasl::{self, Exchange, NextChallenge, SaslError};

use crate::codec::{Argument, ResponseCode, bye, no, ok, quoted};
use crate::session::{LoginRefusal, Session, State, Step};

/// Number of failed logins after which a ManageSieve session is closed.
const MANAGESIEVE_FAILED_LOGINS: u32 = 5;

impl Session {
    /// Reports the result of [`Step::LogIn`] if the SASL exchange continues with another challenge.
    pub fn login_continues(&mut self, next: NextChallenge, output: &mut BytesMut) {
        challenge(self, next.exchange, &next.text, output);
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
        refuse(refusal, output);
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
}

pub(super) fn authenticate(
    session: &mut Session,
    mechanism: &str,
    initial_response: Option<&[u8]>,
    output: &mut BytesMut,
) -> Step {
    let Some(mechanism) = session.info.mechanisms.named(mechanism.as_bytes()) else {
        return session.error("unknown mechanism", output);
    };
    if !session.info.may_log_in() {
        no(Some(ResponseCode::EncryptNeeded), "start TLS before the login", output);
        return Step::Continue;
    }
    match initial_response.map(decode).transpose() {
        Ok(initial) => {
            let (exchange, step) = Exchange::start(mechanism, initial.as_deref());
            proceed(session, exchange, step, output)
        }
        Err(error) => fail(session, error, output),
    }
}

/// Decodes a SASL response. In ManageSieve a response is a string, so a client can send an empty response as
/// `""` instead of `=`.
fn decode(response: &[u8]) -> Result<Vec<u8>, SaslError> {
    if response.is_empty() { Ok(Vec::new()) } else { sasl::decode_line(response) }
}

/// Processes the client's response to a challenge.
pub(super) fn respond(session: &mut Session, arguments: &[Argument], output: &mut BytesMut) -> Step {
    let state = std::mem::replace(&mut session.state, State::NotAuthenticated);
    let (State::Authenticating(mut exchange), [Argument::Text(response)]) = (state, arguments) else {
        return session.error("the login was cancelled", output);
    };
    match decode(response) {
        Ok(response) => {
            let step = exchange.respond(&response);
            proceed(session, exchange, step, output)
        }
        Err(error) => fail(session, error, output),
    }
}

fn proceed(session: &mut Session, exchange: Exchange, step: sasl::Step, output: &mut BytesMut) -> Step {
    match step {
        sasl::Step::Challenge(text) => {
            challenge(session, exchange, text, output);
            Step::Continue
        }
        sasl::Step::Credentials(credentials) => {
            session.state = State::LoggingIn { is_token: credentials.is_token() };
            Step::LogIn(credentials)
        }
        sasl::Step::Failed(error) => fail(session, error, output),
    }
}

/// Sends a challenge. The session then treats the client's next input as the response.
fn challenge(session: &mut Session, exchange: Exchange, text: &[u8], output: &mut BytesMut) {
    quoted(&sasl::encode_line(text), output);
    output.extend_from_slice(b"\r\n");
    session.state = State::Authenticating(exchange);
}

fn fail(session: &mut Session, error: SaslError, output: &mut BytesMut) -> Step {
    session.state = State::NotAuthenticated;
    if error == SaslError::InvalidToken {
        return session.login_ended(Err(LoginRefusal::Invalid), output);
    }
    session.error(&error.to_string(), output)
}

/// Writes the reply to a failed login.
fn refuse(refusal: LoginRefusal, output: &mut BytesMut) {
    let later = Some(ResponseCode::TryLater);
    match refusal {
        LoginRefusal::Invalid => no(None, "invalid login or password", output),
        LoginRefusal::AppPasswordNeeded => no(None, "use an app password, from the console", output),
        LoginRefusal::Throttled => no(later, "too many failed logins, try again later", output),
        LoginRefusal::InUse => no(later, "the account has too many connections", output),
        LoginRefusal::Unavailable => no(later, "logins are not possible now, try again later", output),
    }
}
