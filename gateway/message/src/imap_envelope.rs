//! The ENVELOPE of IMAP (RFC 9051 §7.5.2): ten header fields, parsed once when the message arrives.

use super::address::{self, HeaderAddress, HeaderText};
use super::header;
use crate::address::HEADER_ADDRESSES;

/// The header fields that ENVELOPE lists. Texts are unfolded but not decoded; `None` if the field is absent.
/// If a field is repeated, the first one is used, except that To, Cc and Bcc are merged (RFC 7103 §7.5.1).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImapEnvelope<'a> {
    /// The value of Date as written, not parsed.
    pub date: Option<HeaderText<'a>>,
    /// The value of Subject; encoded words are not decoded.
    pub subject: Option<HeaderText<'a>>,
    /// The addresses in From; empty if absent.
    pub from: Vec<HeaderAddress<'a>>,
    /// The addresses in Sender; empty if absent. [`Self::sender`] falls back to From.
    pub sender: Vec<HeaderAddress<'a>>,
    /// The addresses in Reply-To; empty if absent. [`Self::reply_to`] falls back to From.
    pub reply_to: Vec<HeaderAddress<'a>>,
    /// The addresses in all To fields.
    pub to: Vec<HeaderAddress<'a>>,
    /// The addresses in all Cc fields.
    pub cc: Vec<HeaderAddress<'a>>,
    /// The addresses in all Bcc fields.
    pub bcc: Vec<HeaderAddress<'a>>,
    /// The value of In-Reply-To as written.
    pub in_reply_to: Option<HeaderText<'a>>,
    /// The value of Message-ID as written, including its angle brackets.
    pub message_id: Option<HeaderText<'a>>,
}

impl<'a> ImapEnvelope<'a> {
    /// Parses a header section.
    pub fn from_header(section: &'a [u8]) -> Self {
        let mut envelope = Self::default();
        header::fields(section).for_each(|field| envelope.take(&field));
        envelope
    }

    /// Stores the field if it is one of the ten fields of ENVELOPE.
    pub(super) fn take(&mut self, field: &header::Field<'a>) {
        // Comparing lengths first avoids most comparisons of names.
        match field.name.len() {
            2 if field.is("To") => merge(&mut self.to, field),
            2 if field.is("Cc") => merge(&mut self.cc, field),
            3 if field.is("Bcc") => merge(&mut self.bcc, field),
            4 if field.is("Date") => first(&mut self.date, field),
            4 if field.is("From") && self.from.is_empty() => self.from = address::parse(field.value),
            6 if field.is("Sender") && self.sender.is_empty() => self.sender = address::parse(field.value),
            7 if field.is("Subject") => first(&mut self.subject, field),
            8 if field.is("Reply-To") && self.reply_to.is_empty() => {
                self.reply_to = address::parse(field.value)
            }
            10 if field.is("Message-ID") => first(&mut self.message_id, field),
            11 if field.is("In-Reply-To") => first(&mut self.in_reply_to, field),
            _ => {}
        }
    }

    /// Subtracts the addresses from `left`. Of a list for which too few are left, keeps only the first
    /// address.
    pub(super) fn limit_addresses(&mut self, left: &mut usize) {
        for list in
            [&mut self.from, &mut self.sender, &mut self.reply_to, &mut self.to, &mut self.cc, &mut self.bcc]
        {
            match left.checked_sub(list.len()) {
                Some(rest) => *left = rest,
                None => truncate(list, 1),
            }
        }
    }

    /// Returns the entries of Sender, or the entries of From if Sender is absent or empty.
    pub fn sender(&self) -> &[HeaderAddress<'a>] {
        if self.sender.is_empty() { &self.from } else { &self.sender }
    }

    /// Returns the entries of Reply-To, or the entries of From if Reply-To is absent or empty.
    pub fn reply_to(&self) -> &[HeaderAddress<'a>] {
        if self.reply_to.is_empty() { &self.from } else { &self.reply_to }
    }
}

/// Appends the addresses of a field, up to [`HEADER_ADDRESSES`] in all.
fn merge<'a>(list: &mut Vec<HeaderAddress<'a>>, field: &header::Field<'a>) {
    if list.len() < HEADER_ADDRESSES {
        list.extend(address::parse(field.value));
        truncate(list, HEADER_ADDRESSES);
    }
}

/// Shortens a list to `entries`, and ends a group that this has cut off.
fn truncate(list: &mut Vec<HeaderAddress<'_>>, entries: usize) {
    if list.len() <= entries {
        return;
    }
    list.truncate(entries);
    if list.iter().rfind(|entry| entry.host.is_none()).is_some_and(|entry| entry.mailbox.is_some()) {
        list.push(HeaderAddress::default());
    }
    list.shrink_to_fit();
}

fn first<'a>(slot: &mut Option<HeaderText<'a>>, field: &header::Field<'a>) {
    if slot.is_none() {
        *slot = Some(field.text());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn envelope_distinguishes_absent_from_empty_fields() {
        let envelope =
            ImapEnvelope::from_header(b"Subject:\r\nFrom: a@x\r\nTo: b@x\r\nTo: c@x\r\nSubject: two\r\n\r\n");
        assert_eq!(envelope.subject.as_deref(), Some(&b""[..]));
        assert_eq!(envelope.date, None);
        assert_eq!(envelope.sender(), &envelope.from[..]);
        assert_eq!(envelope.to.len(), 2);
        assert!(envelope.cc.is_empty());
    }
}
