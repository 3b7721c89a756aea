//! MAIL (RFC 5321 §4.1.1.2).
//!
//! ```text
//! mail = "MAIL FROM:" Reverse-path [SP Mail-parameters] CRLF
//! ```

use super::super::codec::parameter::MailParameters;
use super::super::codec::{Reply, ReversePath};
use super::super::session::{ChannelSecurity, Helo, Session, State, Step, Transaction, replies};

impl<A> Session<A> {
    pub(super) fn mail(
        &mut self,
        sender: ReversePath,
        parameters: MailParameters,
        ascii: bool,
    ) -> Option<Step<A>> {
        let client_helo = match self.mail_refusal(&parameters, ascii) {
            Ok(client_helo) => client_helo.clone(),
            Err(refusal) => return self.reject(&refusal),
        };
        // RFC 1870 §6.1: the declared size is over the limit. This is not counted as a client error.
        let is_too_large =
            parameters.size_octets.is_some_and(|octets| octets > self.config.message_octets as u64);
        let recipients = Vec::new();
        let transaction = Transaction { client_helo, sender, parameters, recipients, recipient_octets: 0 };
        if is_too_large {
            self.note_refused(Some(Box::new(transaction)), &replies::TOO_LARGE);
            return self.reject_uncounted(&replies::TOO_LARGE);
        }
        self.state = State::AwaitingDriver;
        Some(Step::CheckSender(Box::new(transaction)))
    }

    /// Returns the name from the client's EHLO or HELO. If the client may not send this MAIL command, returns
    /// the error reply instead.
    fn mail_refusal(&self, parameters: &MailParameters, ascii: bool) -> Result<&Helo, Reply> {
        let hello = self.client_helo.as_ref().ok_or(replies::HELLO_FIRST)?;
        let refusal = match () {
            // TLS is required for submission (RFC 6409 §4.3, RFC 8314 §3.3).
            () if self.needs_login && self.channel == ChannelSecurity::Plain => Some(replies::TLS_FIRST),
            () if parameters.requires_tls && self.channel != ChannelSecurity::Tls => Some(replies::TLS_FIRST),
            () if self.needs_login && !self.logged_in => Some(replies::LOGIN_FIRST),
            () if self.transaction.is_some() => Some(replies::NESTED_MAIL),
            () if !hello.is_ehlo && *parameters != MailParameters::default() => Some(replies::NO_EXTENSIONS),
            () if !ascii && !parameters.smtp_utf8 => Some(replies::NEEDS_SMTPUTF8),
            () => parameters.hold.and_then(|hold| match self.future_release {
                Some(now) => hold.is_too_long(now).then_some(replies::HOLD_TOO_LONG),
                None => Some(replies::UNKNOWN_PARAMETER),
            }),
        };
        refusal.map_or(Ok(hello), Err)
    }

    /// Ends [`Step::CheckSender`]: opens the transaction, or sends the policy's rejection.
    pub fn sender_checked(&mut self, transaction: Box<Transaction<A>>, verdict: Result<(), Reply>) {
        self.state = State::Commands;
        match verdict {
            Ok(()) => {
                self.transaction = Some(transaction);
                self.reply(&replies::SENDER_OK);
            }
            // A 421 reply from the policy ends the session (RFC 5321 §3.8).
            Err(reply) if reply.code() == 421 => self.close_with(&reply),
            Err(reply) => {
                self.reject_uncounted(&reply);
            }
        }
    }
}
