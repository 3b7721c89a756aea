//! State of a ManageSieve session, and the rules that all commands share. Each file of `cmd` adds the methods
//! of its command.

use bytes::BytesMut;
use sterna_gateway_login::sasl::{Exchange, Mechanisms};
use sterna_node_driver::ConnectionInfo;

use super::step::{ScriptRequest, Step};
use crate::codec::{bye, no};

/// Number of invalid commands after which a ManageSieve session is closed.
const MANAGESIEVE_ERRORS: u32 = 50;

/// Server side of one connection.
#[derive(Debug)]
pub struct Session {
    pub(crate) info: ConnectionInfo,
    pub(crate) state: State,
    pub(crate) errors: u32,
    pub(crate) failed_logins: u32,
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
    /// Sets the SASL mechanisms to offer from now on.
    pub fn offer_mechanisms(&mut self, mechanisms: Mechanisms) {
        self.info.mechanisms = mechanisms;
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
