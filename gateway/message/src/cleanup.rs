//! Cleans up submitted messages (RFC 6409 §8): adds or replaces Date and Message-ID, removes Bcc, and quotes
//! the display name in From.

use std::ops::Range;

use sterna_storage_types::Timestamp;

use super::header::{self, Field};
use super::{address, date, seven_bit};

/// Changes to a message's header. They are described without copying the message, as lines to prepend and
/// ranges of the message to keep.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeaderChanges {
    prefix: Vec<u8>,
    // The ranges are in ascending order, and begin and end only between header fields. The last range extends
    // to the end of the message and may be empty.
    kept: Vec<Range<usize>>,
}

impl HeaderChanges {
    /// Returns the changed message in pieces.
    pub fn pieces<'m>(&'m self, message: &'m [u8]) -> impl Iterator<Item = &'m [u8]> + Clone {
        std::iter::once(&self.prefix[..]).chain(self.kept.iter().map(|range| &message[range.clone()]))
    }

    /// Returns whether there are no changes.
    pub fn is_empty(&self) -> bool {
        self.prefix.is_empty() && self.kept.len() == 1 && self.kept[0].start == 0
    }

    /// Returns the length of the changed message, in octets.
    pub fn octets(&self) -> usize {
        self.prefix.len() + self.kept.iter().map(Range::len).sum::<usize>()
    }
}

/// Adds Date and Message-ID if they are missing or invalid, because some servers refuse such mail. Removes
/// Bcc and Resent-Bcc (RFC 5322 §3.6.3). Also removes an mbox separator (`From …`) in the first line.
pub fn clean_up(message: &[u8], host: &str, now: Timestamp) -> HeaderChanges {
    let section = &message[..header::length(message)];
    let mut has_date = false;
    let mut has_id = false;
    let mut kept = Vec::new();
    let mut from = 0;
    // `From : a@x` is a valid field (RFC 5322 §4.5), not an mbox separator.
    let marks_message = |rest: &[u8]| !rest.trim_ascii_start().starts_with(b":");
    if section.strip_prefix(b"From ").is_some_and(marks_message) {
        from = memchr::memchr(b'\n', section).map_or(section.len(), |end| end + 1);
    }
    let mut prefix = Vec::new();
    for field in header::fields(section) {
        let is_removed = if field.is("Date") {
            let is_valid = date::timestamp(&field.text()).is_some();
            has_date |= is_valid;
            !is_valid
        } else if field.is("Message-ID") {
            let is_valid = is_message_id(&field.text());
            has_id |= is_valid;
            !is_valid
        } else if let Some(author) = split_author(&field) {
            seven_bit::write_field(b"From", &author, &mut prefix);
            true
        } else {
            field.is("Bcc") || field.is("Resent-Bcc")
        };
        if is_removed {
            if from < field.offset {
                kept.push(from..field.offset);
            }
            from = field.offset + field.raw.len();
        }
    }
    kept.push(from..message.len());
    if !has_id {
        prefix.extend(format!("Message-ID: {}\r\n", new_message_id(host, now)).into_bytes());
    }
    if !has_date {
        prefix.extend(format!("Date: {}\r\n", date::rfc5322(now)).into_bytes());
    }
    HeaderChanges { prefix, kept }
}

/// Returns whether a value has the form `<left@right>` (RFC 5322 §3.6.4).
fn is_message_id(value: &[u8]) -> bool {
    let inner = value.strip_prefix(b"<").and_then(|value| value.strip_suffix(b">"));
    inner.is_some_and(|id| {
        let is_plain = |octet: &u8| !octet.is_ascii_whitespace() && !b"<>".contains(octet);
        id.iter().all(is_plain) && id.contains(&b'@')
    })
}

/// Repairs a field such as `From: Miller, Ann <ann@example.org>`, where the name lacks its quotes and
/// therefore looks like several addresses. Returns the words of the new value, or `None` if the field needs
/// no change.
fn split_author(field: &Field<'_>) -> Option<Vec<String>> {
    if !field.is("From") {
        return None;
    }
    let list = address::parse(field.value);
    let (author, fragments) = list.split_last()?;
    let is_fragment = |entry: &address::HeaderAddress<'_>| entry.name.is_none() && entry.is_without_domain();
    if fragments.is_empty() || author.is_without_domain() || !fragments.iter().all(is_fragment) {
        return None;
    }
    // The new field would be written in US-ASCII, which cannot represent a non-ASCII local part. A field with
    // such a local part therefore stays unchanged.
    if !author.mailbox.as_deref()?.is_ascii() {
        return None;
    }
    let words = fragments.iter().map(|entry| entry.mailbox.as_deref()).chain([author.name.as_deref()]);
    let name = words.flatten().collect::<Vec<_>>().join(&b", "[..]);
    Some(seven_bit::mailbox(Some(&name), author.mailbox.as_deref()?, author.host.as_deref()?))
}

/// Returns a new unique id: `<time.random@host>`.
pub fn new_message_id(host: &str, now: Timestamp) -> String {
    format!("<{:x}.{:016x}@{host}>", now.as_millis(), rand::random::<u64>())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fixed(message: &str) -> String {
        let fix_up = clean_up(message.as_bytes(), "mx.example", Timestamp::from_secs(0));
        let octets = fix_up.pieces(message.as_bytes()).collect::<Vec<_>>().concat();
        assert_eq!(octets.len(), fix_up.octets());
        String::from_utf8(octets).expect("text")
    }

    #[test]
    fn submission_adds_missing_fields_and_removes_bcc() {
        let whole = "Date: 1 Jan 2026 00:00 +0000\r\nMessage-ID: <1@x>\r\nFrom: a@x\r\n\r\nbody";
        assert_eq!(fixed(whole), whole);
        assert!(clean_up(whole.as_bytes(), "h", Timestamp::from_secs(0)).is_empty());
        let bcc = "Date: 1 Jan 2026 00:00 +0000\r\nBcc: a@x,\r\n b@x\r\nMessage-ID: <1@x>\r\nbcc: c@x\r\n\r\nBcc: body";
        assert_eq!(fixed(bcc), "Date: 1 Jan 2026 00:00 +0000\r\nMessage-ID: <1@x>\r\n\r\nBcc: body");
        let bare = fixed("From: a@x\r\n\r\nbody");
        assert!(bare.starts_with("Message-ID: <0."), "{bare}");
        assert!(
            bare.ends_with("@mx.example>\r\nDate: Thu, 1 Jan 1970 00:00:00 +0000\r\nFrom: a@x\r\n\r\nbody")
        );
        assert!(fixed("Bcc: a@x\r\n").starts_with("Message-ID: "));
        let last = "Date: 1 Jan 2026 00:00 +0000\r\nMessage-ID: <1@x>\r\nBcc: a@x\r\n";
        assert_eq!(fixed(last), "Date: 1 Jan 2026 00:00 +0000\r\nMessage-ID: <1@x>\r\n");
        assert!(!clean_up(last.as_bytes(), "h", Timestamp::from_secs(0)).is_empty());
        assert_eq!(
            fixed("From a@x Thu\r\nDate: 1 Jan 2026 00:00 +0000\r\nMessage-ID: <y@x>\r\n\r\n"),
            "Date: 1 Jan 2026 00:00 +0000\r\nMessage-ID: <y@x>\r\n\r\n"
        );
        let spaced = "From : a@x\r\nDate: 1 Jan 2026 00:00 +0000\r\nMessage-ID: <y@x>\r\n\r\n";
        assert_eq!(fixed(spaced), spaced);
    }
    #[test]
    fn invalid_fields_are_repaired() {
        for wrong in ["Date: yesterday", "Message-ID: 7", "Message-ID: <7>", "Message-ID: <a b@x>"] {
            let message = fixed(&format!("{wrong}\r\nFrom: a@x\r\n\r\n"));
            assert!(!message.contains(wrong), "{message}");
            assert_eq!(message.matches("Date: ").count() + message.matches("Message-ID: ").count(), 2);
        }
        for (from, repaired) in [
            ("Miller, Ann <a@x.org>", "\"Miller, Ann\" <a@x.org>"),
            ("Miller, Dr. Ann, MD <a@x.org>", "\"Miller, Dr. Ann, MD\" <a@x.org>"),
            ("Müller, Ann <a@x.org>", "=?UTF-8?B?TcO8bGxlciwgQW5u?= <a@x.org>"),
            ("\"Miller, Ann\" <a@x.org>", "\"Miller, Ann\" <a@x.org>"),
            ("a@x.org, b@x.org", "a@x.org, b@x.org"),
            ("Müller, Ann <änn@x.org>", "Müller, Ann <änn@x.org>"),
        ] {
            let message = fixed(&format!("From: {from}\r\n\r\n"));
            assert!(message.contains(&format!("From: {repaired}\r\n")), "{message}");
            assert_eq!(message.matches("From: ").count(), 1, "{message}");
        }
    }
}
