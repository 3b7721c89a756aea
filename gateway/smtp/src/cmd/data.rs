//! DATA (RFC 5321 §4.1.1.4), and the end of every message, whether it came by DATA or BDAT.
//!
//! ```text
//! data = "DATA" CRLF
//! ```

use std::time::Instant;

use super::super::codec::{DataDecoder, Reply};
use super::super::session::message_receiver::MessageReceiver;
use super::super::session::{ChannelSecurity, ReceivedMessage, Role, Session, State, Step, replies};

impl<A> Session<A> {
    pub(super) fn data_command(&mut self, now: Instant) -> Option<Step<A>> {
        let Some(transaction) = &self.transaction else {
            return self.reject_uncounted(&replies::SENDER_FIRST);
        };
        if self.transfer.is_some() {
            return self.reject(&replies::NOT_AMID_CHUNKS); // RFC 3030 §2
        }
        if transaction.recipients.is_empty() {
            return self.no_recipients();
        }
        let declared = transaction.parameters.size_octets;
        let decoder = DataDecoder::for_data(self.config.line_endings());
        let transfer = MessageReceiver::new(decoder, self.config.message_octets, now);
        let octets = transfer.initial_memory(declared);
        self.transfer = Some(Box::new(transfer));
        self.state = State::Data;
        self.ask_for_memory(octets, true)
    }

    /// Rejects DATA without recipients: RFC 5321 §3.3 allows 503 or 554, RFC 2033 §4.2 requires 503.
    pub(super) fn no_recipients(&mut self) -> Option<Step<A>> {
        match self.config.role {
            Role::Lmtp => self.reject(&Reply::new(
                503,
                super::super::codec::EnhancedCode(5, 5, 1),
                "No valid recipients",
            )),
            // This is not counted as an error, because a pipelining client sends DATA even if all its
            // recipients were rejected.
            Role::Mx | Role::Submission => self.reject_uncounted(&replies::NO_RECIPIENTS),
        }
    }

    /// Ends [`Step::ReserveMemory`]. `octets` is the total size of the reservation, or `None` if the memory
    /// was not granted.
    pub fn memory_granted(&mut self, octets: Option<usize>) {
        let State::AwaitingMemory { then, first } = std::mem::replace(&mut self.state, State::Commands)
        else {
            return;
        };
        let Some(transfer) = &mut self.transfer else { return };
        let is_data = matches!(*then, State::Data);
        match octets {
            Some(octets) => transfer.granted(octets),
            None if first && is_data => {
                // No message data has arrived yet, so the transaction stays open, and the client may retry
                // DATA.
                self.transfer = None;
                self.reply(&replies::NO_MEMORY);
                return;
            }
            None => transfer.refuse(replies::NO_MEMORY),
        }
        self.state = *then;
        if first && is_data {
            self.reply(&Reply::without_enhanced(354, "End with <CRLF>.<CRLF>"));
        }
    }

    /// Called after the last octet of a message. Passes the message to the driver, unless the session has
    /// already refused it.
    pub(crate) fn message_ended(&mut self) -> Option<Step<A>> {
        let transaction = self.transaction.take();
        let transfer = self.transfer.take();
        let (Some(transaction), Some(mut transfer)) = (transaction, transfer) else {
            self.state = State::Commands;
            return self.reject(&replies::SENDER_FIRST);
        };
        self.counts.idle_commands = 0;
        self.counts.surplus_recipients = 0;
        self.replies_due = self.replies_to(transaction.recipients.len());
        if let Err(reply) = transfer.result() {
            self.note_refused(Some(transaction), &reply);
            self.message_answered(&[reply]);
            return None;
        }
        self.state = State::AwaitingDriver;
        let protocol = self.protocol(transaction.client_helo.is_ehlo, transaction.parameters.smtp_utf8);
        let message = std::mem::take(&mut transfer.message);
        Some(Step::AcceptMessage(Box::new(ReceivedMessage {
            transaction: *transaction,
            octets: message,
            protocol,
        })))
    }

    /// Returns the number of replies to a message with this many recipients (RFC 2033 §4.2).
    pub(super) fn replies_to(&self, recipients: usize) -> usize {
        if self.config.role == Role::Lmtp { recipients.max(1) } else { 1 }
    }

    /// Ends [`Step::AcceptMessage`]: sends the replies. LMTP gets one reply per recipient, in order. If
    /// `replies` is too short, its last reply is repeated for the remaining recipients.
    pub fn message_answered(&mut self, replies: &[Reply]) {
        self.state = State::Commands;
        for number in 0..std::mem::take(&mut self.replies_due) {
            if let Some(reply) = replies.get(number).or(replies.last()) {
                self.reply(reply);
            }
        }
    }

    /// Returns the protocol for the Received field (RFC 3848, RFC 6531 §4.3).
    fn protocol(&self, is_ehlo: bool, utf8: bool) -> &'static str {
        match (self.config.role, utf8, self.channel == ChannelSecurity::Tls, self.logged_in) {
            (Role::Lmtp, false, false, _) => "LMTP",
            (Role::Lmtp, false, true, _) => "LMTPS",
            (Role::Lmtp, true, false, _) => "UTF8LMTP",
            (Role::Lmtp, true, true, _) => "UTF8LMTPS",
            _ if !is_ehlo => "SMTP",
            (_, false, false, false) => "ESMTP",
            (_, false, false, true) => "ESMTPA",
            (_, false, true, false) => "ESMTPS",
            (_, false, true, true) => "ESMTPSA",
            (_, true, false, false) => "UTF8SMTP",
            (_, true, false, true) => "UTF8SMTPA",
            (_, true, true, false) => "UTF8SMTPS",
            (_, true, true, true) => "UTF8SMTPSA",
        }
    }
}
