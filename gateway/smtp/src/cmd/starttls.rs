//! STARTTLS (RFC 3207 §4).
//!
//! ```text
//! starttls = "STARTTLS" CRLF
//! ```

use std::time::Instant;

use super::super::session::{ChannelSecurity, Session, State, Step, replies};

impl<A> Session<A> {
    pub(super) fn starttls(&mut self) -> Option<Step<A>> {
        if self.channel == ChannelSecurity::Tls {
            return self.reject(&replies::ALREADY_TLS);
        }
        if !self.config.starttls {
            return self.reject(&replies::NOT_IMPLEMENTED);
        }
        self.reply(&replies::READY_FOR_TLS);
        self.state = State::AwaitingDriver;
        Some(Step::StartTls)
    }

    /// Ends [`Step::StartTls`]: resets the session, since plaintext commands before the handshake must have
    /// no effect (RFC 3207 §4.2). The connection has already discarded its buffered input.
    pub fn tls_started(&mut self, now: Instant) {
        self.channel = ChannelSecurity::Tls;
        self.logged_in = false;
        self.client_helo = None;
        self.reset();
        self.state = State::Commands;
        self.restart_deadline(now);
    }
}
