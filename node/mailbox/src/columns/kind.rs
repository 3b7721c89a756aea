//! The kinds of columns, and how each encodes the value of a message.

use std::cell::OnceCell;
use std::hash::{BuildHasher as _, RandomState};

use sterna_gateway_message::address::HeaderAddress;
use sterna_gateway_message::base_subject::BaseSubject;
use sterna_gateway_message::collation::unicode_casemap;
use sterna_gateway_message::search::{RawCharset, push_address};
use sterna_gateway_message::{Summary, date, encoded_word, references};
use sterna_storage_mail::mailstore::MessageMetadata;
use sterna_storage_types::{Timestamp, Uid};

/// A value by which messages are sorted (RFC 5256 §3, RFC 5957).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SortKey {
    /// Internal date.
    Arrival,
    /// Local part (`addr-mailbox`) of the first Cc address.
    Cc,
    /// Date field.
    Date,
    /// Display name of the first From address, or the address itself if it has no name.
    DisplayFrom,
    /// Display name of the first To address, or the address itself if it has no name.
    DisplayTo,
    /// Local part (`addr-mailbox`) of the first From address.
    From,
    /// Size in octets.
    Size,
    /// Base subject.
    Subject,
    /// Local part (`addr-mailbox`) of the first To address.
    To,
}

/// Which value of each message a column contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ColumnKind {
    /// Sort keys, encoded so that they can be compared as octet strings. Dates and sizes are decoded with
    /// [`number_of`].
    Sort(SortKey),
    /// The texts of a header field, in the form that SEARCH compares. They are decoded with [`texts_of`].
    Field(EnvelopeField),
    /// The data needed for threading, decoded with [`ThreadMessage::decode`].
    Thread,
}

/// Header fields that every message's summary contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum EnvelopeField {
    From,
    To,
    Cc,
    Bcc,
    Subject,
    MessageId,
    InReplyTo,
}

/// The data from which the column values of a message are computed.
#[derive(Clone, Copy)]
pub(crate) struct ValueSource<'m> {
    pub(crate) record: &'m MessageMetadata,
    pub(crate) summary: Option<&'m Summary<'m>>,
    /// Identifiers that the message refers to, separated by spaces.
    pub(crate) references: &'m str,
    pub(crate) hashes: &'m RandomState,
}

impl ColumnKind {
    /// The internal date, in milliseconds.
    pub(crate) const ARRIVAL: Self = Self::Sort(SortKey::Arrival);
    /// The size, in octets.
    pub(crate) const SIZE: Self = Self::Sort(SortKey::Size);

    /// Whether computing the value needs the message's summary in addition to its record.
    pub(crate) fn needs_summary(self) -> bool {
        self != Self::ARRIVAL && self != Self::SIZE
    }

    /// Appends the value of a message.
    pub(crate) fn write(self, from: ValueSource<'_>, out: &mut Vec<u8>) {
        let ValueSource { record, summary, .. } = from;
        match self {
            Self::ARRIVAL => push_number(out, record.internal_date.as_millis()),
            Self::SIZE => push_number(out, i64::try_from(record.size_octets).unwrap_or(i64::MAX)),
            Self::Sort(SortKey::Date) => push_number(out, sent_date(record, summary).as_millis()),
            Self::Sort(key) => out.extend_from_slice(sort_text(key, summary).as_bytes()),
            Self::Field(field) => summary.into_iter().for_each(|summary| field.write(summary, out)),
            Self::Thread => ThreadMessage::encode(from, out),
        }
    }
}

/// Writes a number in an encoding that sorts in numeric order when it is compared as an octet string.
fn push_number(out: &mut Vec<u8>, number: i64) {
    out.extend_from_slice(&(number ^ i64::MIN).to_be_bytes());
}

/// Returns the date or size with which a value begins.
pub(crate) fn number_of(value: &[u8]) -> i64 {
    i64::from_be_bytes(*value.first_chunk().expect("the value begins with a number")) ^ i64::MIN
}

impl EnvelopeField {
    pub(crate) const ALL: [Self; 7] =
        [Self::From, Self::To, Self::Cc, Self::Bcc, Self::Subject, Self::MessageId, Self::InReplyTo];

    /// Returns the field's name in lower case.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::From => "from",
            Self::To => "to",
            Self::Cc => "cc",
            Self::Bcc => "bcc",
            Self::Subject => "subject",
            Self::MessageId => "message-id",
            Self::InReplyTo => "in-reply-to",
        }
    }

    pub(crate) fn has_addresses(self) -> bool {
        matches!(self, Self::From | Self::To | Self::Cc | Self::Bcc)
    }

    /// Appends the text of the field, or the text of each of its addresses. Each text is preceded by its
    /// length. An empty text behind the addresses says that the field may have more text than they show.
    pub(crate) fn write(self, summary: &Summary<'_>, out: &mut Vec<u8>) {
        let envelope = &summary.envelope;
        let (addresses, text): (&[HeaderAddress<'_>], _) = match self {
            Self::From => (&envelope.from, None),
            Self::To => (&envelope.to, None),
            Self::Cc => (&envelope.cc, None),
            Self::Bcc => (&envelope.bcc, None),
            Self::Subject => (&[], envelope.subject.as_deref()),
            Self::MessageId => (&[], envelope.message_id.as_deref()),
            Self::InReplyTo => (&[], envelope.in_reply_to.as_deref()),
        };
        let charset = OnceCell::new();
        let mut push = |text: &[u8]| match RawCharset::is_needed(text) {
            true => push_text(out, &charset.get_or_init(|| RawCharset::of(&summary.structure)).recode(text)),
            false => push_text(out, text),
        };
        let mut line = Vec::new();
        for address in addresses {
            line.clear();
            push_address(&mut line, address);
            push(&line);
        }
        if addresses.iter().any(is_irregular) {
            push(b"");
        }
        text.into_iter().for_each(push);
    }
}

/// Returns whether the entry is of a kind that malformed fields result in: a group, text without a domain, or a
/// name in a raw charset, whose octets may have been taken for syntax.
fn is_irregular(address: &HeaderAddress<'_>) -> bool {
    let group = address.mailbox.as_deref().filter(|_| address.host.is_none());
    group.is_some_and(|name| !name.to_ascii_lowercase().starts_with(b"undisclosed"))
        || address.is_without_domain()
        || address.name.as_deref().is_some_and(RawCharset::is_needed)
}

fn push_text(out: &mut Vec<u8>, text: &[u8]) {
    out.extend_from_slice(&(text.len() as u32).to_le_bytes());
    out.extend_from_slice(text);
}

/// Returns the texts in the value of a field.
pub(crate) fn texts_of(mut value: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = value.split_first_chunk()?;
        let text;
        (text, value) = rest.split_at(u32::from_le_bytes(*length) as usize);
        Some(text)
    })
}

/// The data of a message that the threading algorithms need.
#[derive(Debug, Clone)]
pub(crate) struct ThreadMessage {
    pub(crate) uid: Uid,
    /// Sent date in milliseconds.
    pub(crate) sent: i64,
    /// Internal date in milliseconds.
    pub(crate) arrived: i64,
    /// Hash of the base subject; `None` if the base subject is empty.
    pub(crate) subject: Option<u64>,
    /// Whether the subject is that of a reply or a forwarded message.
    pub(crate) is_reply: bool,
    /// Hash of the message's identifier.
    pub(crate) id: Option<u64>,
    /// Hashes of the identifiers that the message refers to, oldest first.
    pub(crate) references: Box<[u64]>,
}

impl ThreadMessage {
    /// Number of octets before the hashes in an encoded value.
    const HEAD_OCTETS: usize = 17;

    /// Writes sent date, internal date, `is_reply`, then the hashes of subject, identifier and references. A
    /// missing hash is written as 0.
    fn encode(from: ValueSource<'_>, out: &mut Vec<u8>) {
        let envelope = from.summary.map(|summary| &summary.envelope);
        let subject = envelope.and_then(|envelope| envelope.subject.as_deref());
        let subject = BaseSubject::new(subject.unwrap_or_default());
        let id = envelope.and_then(|envelope| envelope.message_id.as_deref());
        let id = id.and_then(|value| references::message_ids(value).next()).unwrap_or_default();
        push_number(out, sent_date(from.record, from.summary).as_millis());
        push_number(out, from.record.internal_date.as_millis());
        out.push(u8::from(subject.is_reply));
        let references = from.references.split(' ').filter(|id| !id.is_empty());
        for text in [&*unicode_casemap(&subject.text), &*id].into_iter().chain(references) {
            let hash = if text.is_empty() { 0 } else { from.hashes.hash_one(text).max(1) };
            out.extend_from_slice(&hash.to_le_bytes());
        }
    }

    /// Returns the number of references in a value of [`ColumnKind::Thread`].
    pub(crate) fn references_in(value: &[u8]) -> usize {
        value[Self::HEAD_OCTETS..].len() / size_of::<u64>() - 2
    }

    /// Reads a value of [`ColumnKind::Thread`].
    pub(crate) fn decode(uid: Uid, value: &[u8]) -> Self {
        let mut hashes =
            value[Self::HEAD_OCTETS..].as_chunks().0.iter().map(|hash| u64::from_le_bytes(*hash));
        let mut optional = || hashes.next().filter(|hash| *hash != 0);
        let subject = optional();
        let id = optional();
        Self {
            uid,
            sent: number_of(value),
            arrived: number_of(&value[8..]),
            subject,
            is_reply: value[16] != 0,
            id,
            references: hashes.collect(),
        }
    }
}

/// Returns the sent date, or the internal date if the message has no sent date (RFC 5256 §2.2).
pub fn sent_date(record: &MessageMetadata, summary: Option<&Summary<'_>>) -> Timestamp {
    let field = summary.and_then(|summary| summary.envelope.date.as_deref());
    field.and_then(date::timestamp).unwrap_or(record.internal_date)
}

/// Returns the message's text for a sort key, in the form in which it is compared. The text is empty if the
/// message lacks the field.
fn sort_text(key: SortKey, summary: Option<&Summary<'_>>) -> String {
    let Some(envelope) = summary.map(|summary| &summary.envelope) else { return String::new() };
    let mailbox = |list: &[HeaderAddress<'_>]| {
        let mailbox = list.first().and_then(|address| address.mailbox.as_deref()).unwrap_or_default();
        unicode_casemap(&encoded_word::decode(mailbox))
    };
    match key {
        SortKey::Subject => {
            unicode_casemap(&BaseSubject::new(envelope.subject.as_deref().unwrap_or_default()).text)
        }
        SortKey::From => mailbox(&envelope.from),
        SortKey::To => mailbox(&envelope.to),
        SortKey::Cc => mailbox(&envelope.cc),
        SortKey::DisplayFrom => displayed(&envelope.from),
        SortKey::DisplayTo => displayed(&envelope.to),
        SortKey::Arrival | SortKey::Date | SortKey::Size => String::new(),
    }
}

/// Returns the name of the first address, or else the address itself (RFC 5957 §3).
fn displayed(list: &[HeaderAddress<'_>]) -> String {
    let Some(address) = list.first() else { return String::new() };
    let name = encoded_word::decode(address.name.as_deref().unwrap_or_default());
    if !name.is_empty() {
        return unicode_casemap(&name);
    }
    let mailbox = String::from_utf8_lossy(address.mailbox.as_deref().unwrap_or_default());
    match address.host.as_deref() {
        Some(host) if address.mailbox.is_some() => {
            unicode_casemap(&format!("{mailbox}@{}", String::from_utf8_lossy(host)))
        }
        _ => unicode_casemap(&mailbox),
    }
}
