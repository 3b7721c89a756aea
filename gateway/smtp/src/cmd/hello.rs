//! EHLO, HELO (RFC 5321 §4.1.1.1), LHLO (RFC 2033 §4.1), and the extensions announced in reply.
//!
//! ```text
//! ehlo = "EHLO" SP ( Domain / address-literal ) CRLF
//! helo = "HELO" SP Domain CRLF
//! ```

use super::super::codec::{Reply, hold};
use super::super::session::{ChannelSecurity, Helo, Role, Session, Step, replies};

impl<A> Session<A> {
    pub(super) fn ehlo(&mut self, name: String) -> Option<Step<A>> {
        match self.config.role {
            Role::Lmtp => self.reject(&replies::UNKNOWN_COMMAND),
            Role::Mx | Role::Submission => self.greet(name, true),
        }
    }

    pub(super) fn lhlo(&mut self, name: String) -> Option<Step<A>> {
        match self.config.role {
            Role::Lmtp => self.greet(name, true),
            Role::Mx | Role::Submission => self.reject(&replies::UNKNOWN_COMMAND),
        }
    }

    pub(super) fn helo(&mut self, name: String) -> Option<Step<A>> {
        match self.config.role {
            // RFC 2033 §4.1: an LMTP server must not answer HELO or EHLO with success.
            Role::Lmtp => self.reject(&replies::UNKNOWN_COMMAND),
            Role::Mx | Role::Submission => self.greet(name, false),
        }
    }

    /// Stores the client's name. EHLO, HELO and LHLO also end the transaction (RFC 5321 §4.1.4).
    fn greet(&mut self, name: String, is_ehlo: bool) -> Option<Step<A>> {
        self.reset();
        let reply = match is_ehlo {
            true => Reply::without_enhanced(250, self.ehlo_extensions()),
            false => Reply::without_enhanced(250, self.config.host_name.clone()),
        };
        self.client_helo = Some(Helo { name, is_ehlo });
        self.respond(&reply)
    }

    /// Returns the host name and the supported extensions, one per line.
    fn ehlo_extensions(&self) -> String {
        let mut offers = format!(
            "{}\nPIPELINING\nSIZE {}\n8BITMIME\nSMTPUTF8\nCHUNKING\nDSN\nLIMITS RCPTMAX={}\nENHANCEDSTATUSCODES",
            self.config.host_name, self.config.message_octets, self.config.recipients
        );
        if self.config.starttls && self.channel != ChannelSecurity::Tls {
            offers.push_str("\nSTARTTLS");
        }
        // REQUIRETLS promises TLS on all further hops, so it is offered only over TLS (RFC 8689 §2).
        if self.channel == ChannelSecurity::Tls {
            offers.push_str("\nREQUIRETLS");
        }
        if let Some(now) = self.future_release {
            offers.push_str("\nFUTURERELEASE ");
            offers.push_str(&hold::limits(now).join(" "));
        }
        // AUTH is announced for submission only, never in plaintext (RFC 4954 §4), and not after a login.
        if self.config.role == Role::Submission && self.channel != ChannelSecurity::Plain && !self.logged_in {
            offers.push_str("\nAUTH");
            for mechanism in self.mechanisms.list() {
                offers.push(' ');
                offers.push_str(mechanism.as_str());
            }
        }
        offers
    }
}
