//! Data of a mail transaction (RFC 5321 §3.3).

use super::super::codec::parameter::{MailParameters, RcptParameters};
use super::super::codec::{ForwardPath, Reply, ReversePath, SmtpAddress};

/// The client's name from EHLO, HELO or LHLO.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Helo {
    /// The name: printable ASCII without spaces, otherwise unchecked.
    pub name: String,
    /// True after EHLO or LHLO, which allow the client to use extensions; false after HELO.
    pub is_ehlo: bool,
}

/// Mail transaction, from MAIL to the end of the message. `A` is the policy's data for a recipient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction<A> {
    /// Name that the client gave.
    pub client_helo: Helo,
    /// Reverse-path.
    pub sender: ReversePath,
    /// Parameters of MAIL.
    pub parameters: MailParameters,
    /// Accepted recipients, in order.
    pub recipients: Vec<AcceptedRcpt<A>>,
    /// Octets that the accepted recipients add to a queue entry, as reported by the policy.
    pub recipient_octets: usize,
}

impl<A> Transaction<A> {
    /// Returns the addresses of the recipients. `<Postmaster>` without a domain is left out.
    pub fn recipient_mailboxes(&self) -> Vec<SmtpAddress> {
        let mailbox = |recipient: &AcceptedRcpt<A>| match &recipient.path {
            ForwardPath::Postmaster => None,
            ForwardPath::Mailbox(mailbox) => Some(mailbox.clone()),
        };
        self.recipients.iter().filter_map(mailbox).collect()
    }
}

/// An accepted recipient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptedRcpt<A> {
    /// Forward-path as the client sent it.
    pub path: ForwardPath,
    /// Parameters of RCPT.
    pub parameters: RcptParameters,
    /// The policy's data for this recipient.
    pub admission: A,
}

/// A recipient that the policy is checking.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RcptCommand {
    /// Forward-path as the client sent it.
    pub path: ForwardPath,
    /// Parameters of RCPT.
    pub parameters: RcptParameters,
}

impl RcptCommand {
    /// Returns the length of the address and its ORCPT value, in octets.
    pub(crate) fn octets(&self) -> usize {
        let address = match &self.path {
            ForwardPath::Postmaster => 0,
            ForwardPath::Mailbox(mailbox) => mailbox.to_string().len(),
        };
        address + self.parameters.original_recipient.as_ref().map_or(0, String::len)
    }
}

/// A complete message with its transaction.
#[derive(Debug)]
pub struct ReceivedMessage<A> {
    /// Transaction with at least one recipient.
    pub transaction: Transaction<A>,
    /// The message: lines end in CRLF; no bare CR or LF, no NUL.
    pub octets: Vec<u8>,
    /// Protocol for the Received field, as in `ESMTPSA` (RFC 3848, RFC 6531 §4.3).
    pub protocol: &'static str,
}

/// A message that the session has refused without asking the policy.
#[derive(Debug)]
pub struct RefusedMessage<A> {
    /// The message's transaction. It has no recipients if MAIL was refused.
    pub transaction: Transaction<A>,
    /// The error reply that the client gets.
    pub reply: Reply,
}
