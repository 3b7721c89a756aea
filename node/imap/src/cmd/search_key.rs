//! Evaluates search keys, starting with the data that is cheapest to load. The order is: the in-memory view
//! of the mailbox, precomputed columns, and then the message's metadata record, summary, header and text.
//!
//! A key is undecided until the data that it needs is loaded. Loading stops as soon as it is known whether
//! the message matches, even if some keys are still undecided.

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_message::search::{Needle, TextNeedle};
use sterna_gateway_message::{Summary, date};
use sterna_storage_stores::mailstore::{MessageEntry, MessageMetadata};
use sterna_storage_types::calendar::Day;
use sterna_storage_types::{Keyword, ModSeq, SystemFlag, Timestamp, Uid, UidSet};

use super::object_id;
use crate::codec::command::SearchKey;
use crate::codec::sequence_set::SequenceSet;
use crate::columns::{ColumnKind, EnvelopeField, number_of, texts_of};
use crate::session::Selected;

/// Maximum octets that the envelope keys of a search compare in one step, which cannot yield: some milliseconds.
const STEP_OCTETS: usize = 1 << 20;

/// A compiled key.
#[derive(Debug)]
pub(super) enum Key {
    All,
    /// Message sequence numbers. They are not UIDs, although they are stored in a `UidSet`.
    Sequences(UidSet),
    Uids(Arc<UidSet>),
    System(SystemFlag),
    Keyword(Keyword),
    ModSeq(ModSeq),
    Internal(Days),
    /// Lower and upper bound of the internal date, both inclusive, in milliseconds.
    Between(i64, i64),
    Saved(Days),
    EmailId(String),
    Larger(u64),
    Smaller(u64),
    Sent(Days),
    /// The number is the index into [`CompiledSearch::envelopes`].
    Envelope(EnvelopeField, Arc<Needle>, usize),
    /// Index into [`CompiledSearch::fields`].
    Field(usize),
    /// Index into [`CompiledSearch::texts`].
    Text(usize),
    Not(Box<Key>),
    Or(Box<Key>, Box<Key>),
    And(Vec<Key>),
}

/// A condition on a date: before, on, or since a given day.
#[derive(Debug, Clone, Copy)]
pub(super) enum Days {
    Before(Day),
    On(Day),
    Since(Day),
}

impl Days {
    fn contain(self, day: Day) -> bool {
        match self {
            Self::Before(limit) => day < limit,
            Self::On(limit) => day == limit,
            Self::Since(limit) => day >= limit,
        }
    }
}

/// A text to search for in the message.
#[derive(Debug)]
pub(super) struct TextKey {
    pub(super) needle: TextNeedle,
    /// `TEXT` searches the header too, `BODY` does not.
    pub(super) with_header: bool,
}

/// A text to search for in the header fields that have a given name.
#[derive(Debug)]
pub(super) struct FieldKey {
    pub(super) name: String,
    pub(super) needle: Needle,
}

/// A compiled SEARCH.
pub(super) struct CompiledSearch {
    pub(super) key: Key,
    pub(super) envelopes: Vec<(EnvelopeField, Arc<Needle>)>,
    pub(super) fields: Vec<FieldKey>,
    pub(super) texts: Vec<TextKey>,
    /// Whether any key needs the summary. `TEXT` and `BODY` keys do not set this field.
    pub(super) summaries: bool,
    /// Whether any key needs the message's header.
    pub(super) headers: bool,
    /// Whether any key needs the day of the Date field.
    has_sent: bool,
    /// Number of keys, including nested keys.
    pub(super) keys: usize,
}

impl CompiledSearch {
    /// Compiles the keys. `decode` converts texts from the command's charset to UTF-8.
    pub(super) fn new(key: &SearchKey, selected: &Selected, decode: &dyn Fn(&[u8]) -> String) -> Self {
        let mut compiled = Self::all();
        compiled.key = compiled.compile(key, selected, decode);
        compiled.keys = key.count();
        compiled
    }

    fn all() -> Self {
        Self {
            key: Key::All,
            envelopes: Vec::new(),
            has_sent: false,
            keys: 1,
            fields: Vec::new(),
            texts: Vec::new(),
            summaries: false,
            headers: false,
        }
    }

    /// Compiles a search for a text in the header fields called `name`, which is in lower case. If the text
    /// is empty, every message that has such a field matches.
    pub(super) fn in_field(name: &str, text: &str) -> Self {
        let mut compiled = Self::all();
        compiled.key = compiled.header(name, Needle::new(text), text.is_empty());
        compiled
    }

    /// Compiles a search for a text in the body, and also in the header if `with_header` is set.
    pub(super) fn in_text(text: &str, with_header: bool) -> Self {
        let mut compiled = Self::all();
        compiled.key = compiled.text(text, with_header);
        compiled
    }

    fn compile(&mut self, key: &SearchKey, selected: &Selected, decode: &dyn Fn(&[u8]) -> String) -> Key {
        match key {
            SearchKey::All => Key::All,
            SearchKey::Sequence(SequenceSet::Saved) | SearchKey::Uid(SequenceSet::Saved) => {
                Key::Uids(Arc::clone(&selected.saved_result))
            }
            SearchKey::Sequence(set) => Key::Sequences(set.resolve(selected.client_view.len())),
            SearchKey::Uid(set) => Key::Uids(Arc::new(selected.uids(set))),
            SearchKey::System(flag) => Key::System(*flag),
            SearchKey::Keyword(keyword) => Key::Keyword(keyword.clone()),
            SearchKey::Recent => Key::Uids(Arc::new(selected.recent.clone())),
            SearchKey::ModSeq(modseq) => Key::ModSeq(selected.client_view.certain(*modseq)),
            SearchKey::Before(day) => Key::Internal(Days::Before(*day)),
            SearchKey::On(day) => Key::Internal(Days::On(*day)),
            SearchKey::Since(day) => Key::Internal(Days::Since(*day)),
            SearchKey::Older(seconds) => Key::Between(i64::MIN, seconds_ago(*seconds)),
            SearchKey::Younger(seconds) => Key::Between(seconds_ago(*seconds), i64::MAX),
            SearchKey::SavedBefore(day) => Key::Saved(Days::Before(*day)),
            SearchKey::SavedOn(day) => Key::Saved(Days::On(*day)),
            SearchKey::SavedSince(day) => Key::Saved(Days::Since(*day)),
            SearchKey::EmailId(id) => {
                // The EMAILID depends on the local header, so the message's header must be read.
                (self.headers, self.summaries) = (true, true);
                Key::EmailId(id.clone())
            }
            SearchKey::SentBefore(day) => self.sent(Days::Before(*day)),
            SearchKey::SentOn(day) => self.sent(Days::On(*day)),
            SearchKey::SentSince(day) => self.sent(Days::Since(*day)),
            SearchKey::Larger(octets) => Key::Larger(*octets),
            SearchKey::Smaller(octets) => Key::Smaller(*octets),
            SearchKey::Header { name, text } => {
                self.header(name, Needle::new(&decode(text)), text.is_empty())
            }
            SearchKey::Body(text) => self.text(&decode(text), false),
            SearchKey::Text(text) => self.text(&decode(text), true),
            SearchKey::Not(key) => Key::Not(Box::new(self.compile(key, selected, decode))),
            SearchKey::Or(left, right) => {
                let left = self.compile(left, selected, decode);
                Key::Or(Box::new(left), Box::new(self.compile(right, selected, decode)))
            }
            SearchKey::And(keys) => {
                Key::And(keys.iter().map(|key| self.compile(key, selected, decode)).collect())
            }
        }
    }

    /// Evaluates the search for one message. `values` are the message's column values. If the full-text index
    /// covers the message, `texts` contains the index's result for each text key. Adds the message to `found`
    /// if it matches, and to `undecided` if more data is needed.
    pub(super) fn decide(
        &self,
        message: MessageEntry<'_>,
        (values, texts): (&[ColumnValue<'_>], Option<&[bool]>),
        found: &mut UidSet,
        undecided: &mut UidSet,
    ) {
        let evidence = KnownData { values, texts, ..self.evidence(message) };
        match self.key.matches(&evidence) {
            Some(true) => found.insert(message.uid),
            Some(false) => {}
            None => undecided.insert(message.uid),
        }
    }

    /// Returns what the view alone knows of a message.
    pub(super) fn evidence<'e>(&self, message: MessageEntry<'e>) -> KnownData<'e> {
        KnownData {
            message,
            values: &[],
            longest_value_octets: STEP_OCTETS / self.envelopes.len().max(1),
            record: None,
            summary: None,
            sent: None,
            envelopes: None,
            header: None,
            fields: None,
            texts: None,
        }
    }

    /// Adds a summary, whose stored form has `octets`, to what is known of a message. If the summary is too long,
    /// the keys in `envelopes` stay undecided.
    pub(super) fn add_summary<'e>(&self, known: &mut KnownData<'e>, summary: &'e Summary<'e>, octets: usize) {
        known.sent = self.has_sent.then(|| sent_day(summary));
        known.summary = (octets <= known.longest_value_octets).then_some(summary);
    }

    fn sent(&mut self, days: Days) -> Key {
        (self.summaries, self.has_sent) = (true, true);
        Key::Sent(days)
    }

    fn header(&mut self, name: &str, needle: Needle, is_empty: bool) -> Key {
        let field = match name {
            "from" => EnvelopeField::From,
            "to" => EnvelopeField::To,
            "cc" => EnvelopeField::Cc,
            "bcc" => EnvelopeField::Bcc,
            "subject" => EnvelopeField::Subject,
            "message-id" => EnvelopeField::MessageId,
            "in-reply-to" => EnvelopeField::InReplyTo,
            _ => return self.field(name, needle),
        };
        if is_empty {
            // An empty text asks whether the field exists. The envelope does not always show that, so the
            // header is searched.
            return self.field(name, needle);
        }
        self.summaries = true;
        let needle = Arc::new(needle);
        self.envelopes.push((field, Arc::clone(&needle)));
        Key::Envelope(field, needle, self.envelopes.len() - 1)
    }

    fn field(&mut self, name: &str, needle: Needle) -> Key {
        (self.summaries, self.headers) = (true, true);
        self.fields.push(FieldKey { name: name.to_owned(), needle });
        Key::Field(self.fields.len() - 1)
    }

    fn text(&mut self, text: &str, with_header: bool) -> Key {
        self.texts.push(TextKey { needle: TextNeedle::new(text), with_header });
        Key::Text(self.texts.len() - 1)
    }
}

/// The kind of a column, and the value that this column has for one message.
pub(super) type ColumnValue<'c> = (ColumnKind, &'c [u8]);

/// The data that has been loaded for one message so far.
#[derive(Clone, Copy)]
pub(super) struct KnownData<'e> {
    pub(super) message: MessageEntry<'e>,
    pub(super) values: &'e [ColumnValue<'e>],
    /// Longer column values and summaries are not searched in one step.
    pub(super) longest_value_octets: usize,
    pub(super) record: Option<&'e MessageMetadata>,
    pub(super) summary: Option<&'e Summary<'e>>,
    /// The day of the Date field, if the message has a valid one.
    pub(super) sent: Option<Option<Day>>,
    /// For each envelope key, whether its text was found in the message.
    pub(super) envelopes: Option<&'e [bool]>,
    pub(super) header: Option<&'e [u8]>,
    /// For each field key, whether its text was found in the message.
    pub(super) fields: Option<&'e [bool]>,
    /// For each text key, whether its text was found in the message.
    pub(super) texts: Option<&'e [bool]>,
}

impl KnownData<'_> {
    fn value(&self, kind: ColumnKind) -> Option<&[u8]> {
        self.values.iter().find(|(known, _)| *known == kind).map(|(_, value)| *value)
    }

    fn internal_date(&self) -> Option<Timestamp> {
        let in_column = self.value(ColumnKind::ARRIVAL).map(|value| Timestamp::from_millis(number_of(value)));
        in_column.or_else(|| Some(self.record?.internal_date))
    }

    fn size_octets(&self) -> Option<u64> {
        let in_column = self.value(ColumnKind::SIZE).map(|value| number_of(value).cast_unsigned());
        in_column.or_else(|| Some(self.record?.size_octets))
    }

    fn field_contains(&self, field: EnvelopeField, needle: &Needle) -> Option<bool> {
        match self.value(ColumnKind::Field(field)) {
            Some(value) => (value.len() <= self.longest_value_octets).then(|| is_in_value(needle, value)),
            None => Some(is_in_envelope(needle, field, self.summary?)),
        }
    }
}

fn is_in_value(needle: &Needle, value: &[u8]) -> bool {
    texts_of(value).any(|text| needle.is_in_value(text))
}

/// Returns whether a field of the summary contains the needle.
pub(super) fn is_in_envelope(needle: &Needle, field: EnvelopeField, summary: &Summary<'_>) -> bool {
    let mut value = Vec::new();
    field.write(summary, &mut value);
    is_in_value(needle, &value)
}

impl Key {
    /// Adds to `kinds` the columns from which parts of this key can be evaluated.
    pub(super) fn add_columns(&self, kinds: &mut Vec<ColumnKind>) {
        let kind = match self {
            Self::Internal(_) | Self::Between(..) => ColumnKind::ARRIVAL,
            Self::Larger(_) | Self::Smaller(_) => ColumnKind::SIZE,
            Self::Envelope(field, ..) => ColumnKind::Field(*field),
            Self::Not(key) => return key.add_columns(kinds),
            Self::Or(left, right) => return [left, right].iter().for_each(|key| key.add_columns(kinds)),
            Self::And(keys) => return keys.iter().for_each(|key| key.add_columns(kinds)),
            _ => return,
        };
        if !kinds.contains(&kind) {
            kinds.push(kind);
        }
    }

    /// Returns whether the message matches, or `None` if the data known so far is not enough to decide.
    pub(super) fn matches(&self, of: &KnownData<'_>) -> Option<bool> {
        Some(match self {
            Self::All => true,
            Self::Sequences(numbers) => {
                Uid::new(of.message.sequence).is_some_and(|one| numbers.contains(one))
            }
            Self::Uids(uids) => uids.contains(of.message.uid),
            Self::System(flag) => of.message.flags.contains(*flag),
            Self::Keyword(keyword) => of.message.flags.keywords.contains(keyword),
            Self::ModSeq(least) => of.message.modseq >= *least,
            Self::Internal(days) => days.contain(Day::from_timestamp(of.internal_date()?)),
            Self::Between(first, last) => (*first..=*last).contains(&of.internal_date()?.as_millis()),
            Self::Saved(days) => days.contain(Day::from_timestamp(of.record?.save_date)),
            Self::EmailId(id) => {
                let record = of.record?;
                id.starts_with(&object_id::prefix(record)) && {
                    let local_header = &of.header?[..record.local_header_octets as usize];
                    object_id::email(record, local_header) == *id
                }
            }
            Self::Larger(octets) => of.size_octets()? > *octets,
            Self::Smaller(octets) => of.size_octets()? < *octets,
            Self::Sent(days) => of.sent?.is_some_and(|day| days.contain(day)),
            Self::Envelope(field, needle, number) => match of.envelopes {
                Some(found) => found.get(*number).copied().unwrap_or(false),
                None => of.field_contains(*field, needle)?,
            },
            Self::Field(number) => of.fields?.get(*number).copied().unwrap_or(false),
            Self::Text(number) => of.texts?.get(*number).copied().unwrap_or(false),
            Self::Not(key) => !key.matches(of)?,
            Self::Or(left, right) => return either(left.matches(of), || right.matches(of)),
            Self::And(keys) => return all(keys.iter().map(|key| key.matches(of))),
        })
    }
}

fn seconds_ago(seconds: u32) -> i64 {
    Timestamp::now().minus(Duration::from_secs(seconds.into())).as_millis()
}

fn either(left: Option<bool>, right: impl FnOnce() -> Option<bool>) -> Option<bool> {
    match (left, if left == Some(true) { left } else { right() }) {
        (Some(true), _) | (_, Some(true)) => Some(true),
        (Some(false), Some(false)) => Some(false),
        _ => None,
    }
}

fn all(answers: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    let mut known = Some(true);
    for answer in answers {
        match answer {
            Some(false) => return Some(false),
            Some(true) => {}
            None => known = None,
        }
    }
    known
}

/// Returns the day of the Date field, without regard to time and zone (RFC 9051 §6.4.4).
fn sent_day(summary: &Summary<'_>) -> Option<Day> {
    let day = date::day(summary.envelope.date.as_deref()?)?;
    Day::new(day.year, day.month, day.day)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_skips_irrelevant_unknown_keys() {
        assert_eq!(either(Some(true), || None), Some(true));
        assert_eq!(either(None, || Some(true)), Some(true));
        assert_eq!(either(None, || Some(false)), None);
        assert_eq!(all([None, Some(false)].into_iter()), Some(false));
        assert_eq!(all([None, Some(true)].into_iter()), None);
    }
}
