//! The transaction to send, and its MAIL and RCPT commands with the parameters that the server supports.

use super::super::codec::parameter::{BodyKind, DsnReturn, Notify, SenderTls};
use super::super::codec::{ReversePath, SmtpAddress};
use super::Extensions;

/// One outgoing mail transaction.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OutgoingTransaction {
    /// Reverse-path.
    pub sender: ReversePath,
    /// Size of the message, in octets.
    pub size_octets: u64,
    /// BODY: whether the message contains 8-bit octets.
    pub body: BodyKind,
    /// Whether the message requires SMTPUTF8 even if all envelope addresses are ASCII.
    pub smtp_utf8: bool,
    /// The sender's requirement for TLS.
    pub sender_tls: SenderTls,
    /// RET: how much of the message a DSN returns.
    pub return_content: Option<DsnReturn>,
    /// ENVID, as xtext.
    pub envelope_id: Option<String>,
    /// Recipients; never empty.
    pub recipients: Vec<OutgoingRecipient>,
}

/// One recipient of an outgoing transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutgoingRecipient {
    /// Forward-path.
    pub address: SmtpAddress,
    /// NOTIFY: when to send a DSN.
    pub notify: Option<Notify>,
    /// ORCPT: `address-type;xtext`.
    pub original: Option<String>,
}

impl OutgoingTransaction {
    /// Returns whether the message may be sent only to servers that support REQUIRETLS. DSNs are exempt,
    /// because they would be lost otherwise (RFC 8689 §5).
    pub fn needs_require_tls(&self) -> bool {
        self.sender_tls == SenderTls::Required && self.sender.is_some()
    }

    /// Returns whether the transaction requires a server with SMTPUTF8 (RFC 6531 §3.2).
    pub fn needs_smtp_utf8(&self) -> bool {
        let ascii = |mailbox: &SmtpAddress| mailbox.is_ascii();
        self.smtp_utf8
            || !self.sender.as_ref().is_none_or(ascii)
            || !self.recipients.iter().all(|recipient| recipient.address.is_ascii())
    }

    /// Appends the MAIL command.
    pub(super) fn write_mail(&self, offers: &Extensions, out: &mut Vec<u8>) {
        let mut line = match &self.sender {
            Some(sender) => format!("MAIL FROM:<{sender}>"),
            None => "MAIL FROM:<>".to_owned(),
        };
        if offers.size_octets.is_some() {
            line.push_str(&format!(" SIZE={}", self.size_octets));
        }
        if offers.eight_bit_mime && self.body == BodyKind::EightBitMime {
            line.push_str(" BODY=8BITMIME");
        }
        if self.needs_smtp_utf8() {
            line.push_str(" SMTPUTF8");
        }
        if offers.require_tls && self.sender_tls == SenderTls::Required {
            line.push_str(" REQUIRETLS");
        }
        if offers.dsn {
            match self.return_content {
                Some(DsnReturn::Full) => line.push_str(" RET=FULL"),
                Some(DsnReturn::Headers) => line.push_str(" RET=HDRS"),
                None => {}
            }
            if let Some(id) = &self.envelope_id {
                line.push_str(&format!(" ENVID={id}"));
            }
        }
        line.push_str("\r\n");
        out.extend_from_slice(line.as_bytes());
    }
}

impl OutgoingRecipient {
    /// Appends the RCPT command.
    pub(super) fn write_rcpt(&self, offers: &Extensions, out: &mut Vec<u8>) {
        let mut line = format!("RCPT TO:<{}>", self.address);
        if offers.dsn {
            if let Some(notify) = self.notify {
                line.push_str(&format!(" NOTIFY={}", notify_value(notify)));
            }
            // RFC 6533 §3: without SMTPUTF8, an original address in UTF-8 cannot be sent.
            if let Some(original) = self.original.as_ref().filter(|it| offers.smtp_utf8 || it.is_ascii()) {
                line.push_str(&format!(" ORCPT={original}"));
            }
        }
        line.push_str("\r\n");
        out.extend_from_slice(line.as_bytes());
    }
}

fn notify_value(notify: Notify) -> String {
    let words = [("SUCCESS", notify.success), ("FAILURE", notify.failure), ("DELAY", notify.delay)];
    let wanted: Vec<&str> = words.iter().filter(|(_, wanted)| *wanted).map(|(word, _)| *word).collect();
    if wanted.is_empty() { "NEVER".to_owned() } else { wanted.join(",") }
}
