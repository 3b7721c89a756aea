//! Evaluates search keys, starting with the data that is cheapest to load. The order is: the in-memory view
//! of the mailbox, precomputed columns, and then the message's metadata record, summary, header and text.
//!
//! A key is undecided until the data that it needs is loaded. Loading stops as soon as it is known whether
//! the message matches, even if some keys are still undecided.

use std::sync::Arc;

use sterna_gateway_message::search::{Needle, Simplifier, TextMatch, TextNeedle, push_part_names};
use sterna_gateway_message::{Summary, date};
use sterna_storage_mail::mailstore::{MessageEntry, MessageMetadata};
use sterna_storage_types::calendar::Day;
use sterna_storage_types::{Keyword, ModSeq, SystemFlag, Timestamp, Uid, UidSet};

use super::criterion::{Criterion, Days, Query};
use super::expression::Expression;
use crate::columns::{ColumnKind, EnvelopeField, number_of, texts_of};
use crate::object_id;

/// Maximum octets that the envelope keys of a search compare in one step, which cannot yield: some
/// milliseconds.
const STEP_OCTETS: usize = 1 << 18;

/// A compiled [`Criterion`].
#[derive(Debug)]
enum Key {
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
    /// The number is the index into [`CompiledQuery::envelopes`].
    Envelope(EnvelopeField, Arc<Needle>, usize),
    PartName(Box<TextNeedle>),
    FileName(Box<TextNeedle>),
    /// Index into [`CompiledQuery::fields`].
    Field(usize),
    /// Index into [`CompiledQuery::texts`].
    Text(usize),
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

/// A query that is ready to be evaluated.
pub struct CompiledQuery {
    expression: Expression<Key>,
    /// The columns from which parts of the query can be evaluated.
    pub(super) columns: Vec<ColumnKind>,
    pub(super) envelopes: Vec<(EnvelopeField, Arc<Needle>)>,
    pub(super) fields: Vec<FieldKey>,
    pub(super) texts: Vec<TextKey>,
    /// Whether any key needs the summary. `TEXT` and `BODY` keys do not set this field.
    pub(super) summaries: bool,
    /// Whether any key needs the message's header.
    pub(super) headers: bool,
    /// Whether any key needs the day of the Date field.
    has_sent: bool,
    /// Whether any key needs the names of attachments.
    has_part_names: bool,
    /// Whether any key needs the names of the files within wrappers.
    pub(super) has_file_names: bool,
    /// Number of keys, including nested keys.
    pub(super) keys: usize,
    /// Is locked while a message is examined; see [`Self::for_one_task`].
    pub(super) examining: Option<tokio::sync::Mutex<()>>,
}

/// The numbers by which the caller limits a query and estimates its cost.
#[derive(Debug, Clone, Copy)]
pub struct QuerySize {
    /// Tests and operators.
    pub keys: usize,
    /// Texts that are searched for in summaries.
    pub envelopes: usize,
    /// Texts that are searched for in headers.
    pub fields: usize,
    /// Texts that are searched for in bodies.
    pub texts: usize,
}

impl CompiledQuery {
    /// Compiles a query.
    pub fn new(query: Query) -> Self {
        let mut compiled = Self {
            expression: Expression::All(Vec::new()),
            columns: Vec::new(),
            envelopes: Vec::new(),
            has_sent: false,
            has_part_names: false,
            has_file_names: false,
            keys: query.count(),
            fields: Vec::new(),
            texts: Vec::new(),
            summaries: false,
            headers: false,
            examining: None,
        };
        compiled.expression = query.map(&mut |criterion| {
            let key = compiled.compile(criterion);
            if let Some(kind) = key.column().filter(|kind| !compiled.columns.contains(kind)) {
                compiled.columns.push(kind);
            }
            key
        });
        compiled
    }

    /// Lets one task search several mailboxes at once. The searches then examine one message at a time, because a
    /// single message may need all memory that a task can reserve.
    #[must_use]
    pub fn for_one_task(self) -> Self {
        Self { examining: Some(tokio::sync::Mutex::new(())), ..self }
    }

    /// Counts the parts of the query.
    pub fn size(&self) -> QuerySize {
        QuerySize {
            keys: self.keys,
            envelopes: self.envelopes.len(),
            fields: self.fields.len(),
            texts: self.texts.len(),
        }
    }

    fn compile(&mut self, criterion: Criterion) -> Key {
        match criterion {
            Criterion::Sequences(numbers) => Key::Sequences(numbers),
            Criterion::Uids(uids) => Key::Uids(uids),
            Criterion::System(flag) => Key::System(flag),
            Criterion::Keyword(keyword) => Key::Keyword(keyword),
            Criterion::ModSeq(least) => Key::ModSeq(least),
            Criterion::Internal(days) => Key::Internal(days),
            Criterion::Between(first, last) => Key::Between(first, last),
            Criterion::Saved(days) => Key::Saved(days),
            Criterion::Sent(days) => self.sent(days),
            Criterion::EmailId(id) => {
                // The EMAILID depends on the local header, so the message's header must be read.
                self.headers = true;
                self.summaries = true;
                Key::EmailId(id)
            }
            Criterion::Larger(octets) => Key::Larger(octets),
            Criterion::Smaller(octets) => Key::Smaller(octets),
            // The envelope does not always show whether a field exists, so the header is searched.
            Criterion::HasField(name) => self.field(&name, Needle::new("")),
            Criterion::Field { name, text } => self.header(&name, Needle::new(&text)),
            Criterion::PartName(text) => {
                self.summaries = true;
                self.has_part_names = true;
                Key::PartName(Box::new(TextNeedle::new(&text)))
            }
            Criterion::FileName(text) => {
                self.summaries = true;
                self.has_part_names = true;
                self.has_file_names = true;
                Key::FileName(Box::new(TextNeedle::new(&text)))
            }
            Criterion::Body(text) => self.text(&text, false),
            Criterion::Text(text) => self.text(&text, true),
        }
    }

    /// Returns whether only messages that contain one of the texts can match.
    pub(super) fn needs_text(&self) -> bool {
        self.expression.evaluate(&|key| matches!(key, Key::Text(_)).then_some(false)) == Some(false)
    }

    /// Returns whether the view alone may decide a message.
    pub(super) fn uses_view(&self) -> bool {
        self.expression.has_test(&Key::is_in_view) || self.expression.evaluate(&|_| None).is_some()
    }

    /// Returns whether the message matches, or `None` if the data known so far is not enough to decide.
    pub(super) fn matches(&self, of: &KnownData<'_>) -> Option<bool> {
        self.expression.evaluate(&|key| key.matches(of))
    }

    /// Evaluates the search for one message. Adds the message to `found` if it matches, and to `undecided` if
    /// more data is needed.
    pub(super) fn decide(&self, evidence: &KnownData<'_>, found: &mut UidSet, undecided: &mut UidSet) {
        match self.matches(evidence) {
            Some(true) => found.insert(evidence.message.uid),
            Some(false) => {}
            None => undecided.insert(evidence.message.uid),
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
            part_names: None,
            unwrapped_names: None,
            envelopes: None,
            header: None,
            fields: None,
            texts: None,
        }
    }

    /// Adds a summary, whose stored form has `octets`, to what is known of a message. If the summary is too
    /// long, the keys in `envelopes` stay undecided.
    pub(super) fn add_summary<'e>(&self, known: &mut KnownData<'e>, summary: &'e Summary<'e>, octets: usize) {
        known.sent = self.has_sent.then(|| sent_day(summary));
        known.part_names = self.has_part_names.then_some(summary);
        known.summary = (octets <= known.longest_value_octets).then_some(summary);
    }

    fn sent(&mut self, days: Days) -> Key {
        self.summaries = true;
        self.has_sent = true;
        Key::Sent(days)
    }

    fn header(&mut self, name: &str, needle: Needle) -> Key {
        let Some(field) = EnvelopeField::ALL.into_iter().find(|field| field.name() == name) else {
            return self.field(name, needle);
        };
        self.summaries = true;
        let needle = Arc::new(needle);
        self.envelopes.push((field, Arc::clone(&needle)));
        Key::Envelope(field, needle, self.envelopes.len() - 1)
    }

    fn field(&mut self, name: &str, needle: Needle) -> Key {
        self.summaries = true;
        self.headers = true;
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
    /// The summary with the names of attachments, however long it is.
    pub(super) part_names: Option<&'e Summary<'e>>,
    /// The folded names of the files of the unwrapped message.
    pub(super) unwrapped_names: Option<&'e str>,
    /// For each envelope key, whether its text was found in the message; `None` if the header must be read.
    pub(super) envelopes: Option<&'e [Option<bool>]>,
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
            Some(value) => {
                (value.len() <= self.longest_value_octets).then(|| is_in_value(needle, field, value))?
            }
            None => is_in_envelope(needle, field, self.summary?),
        }
    }
}

/// Returns `None` if the needle may be in a part of the field that its parsed addresses lack.
fn is_in_value(needle: &Needle, field: EnvelopeField, value: &[u8]) -> Option<bool> {
    if texts_of(value).any(|text| needle.is_in_value(text)) {
        return Some(true);
    }
    let may_lack = |text: &[u8]| text.is_empty() || needle.has_address_syntax();
    (!field.has_addresses() || !texts_of(value).any(may_lack)).then_some(false)
}

/// Returns whether a field of the summary contains the needle, or `None` if only the header shows that.
pub(super) fn is_in_envelope(needle: &Needle, field: EnvelopeField, summary: &Summary<'_>) -> Option<bool> {
    let mut value = Vec::new();
    field.write(summary, &mut value);
    is_in_value(needle, field, &value)
}

impl Key {
    fn is_in_view(&self) -> bool {
        matches!(
            self,
            Self::Sequences(_) | Self::Uids(_) | Self::System(_) | Self::Keyword(_) | Self::ModSeq(_)
        )
    }

    /// Returns the column from which this key can be evaluated.
    fn column(&self) -> Option<ColumnKind> {
        match self {
            Self::Internal(_) | Self::Between(..) => Some(ColumnKind::ARRIVAL),
            Self::Larger(_) | Self::Smaller(_) => Some(ColumnKind::SIZE),
            Self::Envelope(field, ..) => Some(ColumnKind::Field(*field)),
            _ => None,
        }
    }

    /// Returns whether the message matches, or `None` if the data known so far is not enough to decide.
    fn matches(&self, of: &KnownData<'_>) -> Option<bool> {
        Some(match self {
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
                Some(found) => found.get(*number).copied().flatten()?,
                None => of.field_contains(*field, needle)?,
            },
            Self::PartName(needle) => {
                let mut names = String::new();
                push_part_names(&of.part_names?.structure, &mut names);
                is_in_names(needle, &names)
            }
            Self::FileName(needle) if of.part_names?.may_wrap_files() => {
                is_in_names(needle, of.unwrapped_names?)
            }
            Self::FileName(needle) => {
                let mut names = String::new();
                of.part_names?.push_file_names(&mut names);
                is_in_names(needle, &names)
            }
            Self::Field(number) => of.fields?.get(*number).copied().unwrap_or(false),
            Self::Text(number) => of.texts?.get(*number).copied().unwrap_or(false),
        })
    }
}

fn is_in_names(needle: &TextNeedle, names: &str) -> bool {
    let mut search = TextMatch::new(needle);
    search.push(Simplifier::default().push(names));
    search.is_found()
}

/// Returns the day of the Date field, without regard to time and zone (RFC 9051 §6.4.4).
fn sent_day(summary: &Summary<'_>) -> Option<Day> {
    let day = date::day(summary.envelope.date.as_deref()?)?;
    Day::new(day.year, day.month, day.day)
}
