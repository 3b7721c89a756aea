//! Finds the messages that match a search. Uses the search index and the columns first, and reads only the
//! messages that neither of them covers.

use futures::StreamExt as _;
use sterna_gateway_message::search::TextMatch;
use sterna_gateway_message::{Section, Summary};
use sterna_node_mailbox::search::{MessageText, TextSection};
use sterna_storage_stores::bodies::BODY_READ_AHEAD_OCTETS;
use sterna_storage_stores::mailstore::{MessageEntry, MessageMetadata, MessageReader, Snapshot};
use sterna_storage_types::UidSet;

use super::column_loader::{ColumnLoader, Coverage, IMAP_HEADER_OCTETS};
use super::context::CommandContext;
use super::indexed_texts::IndexedTexts;
use super::memory;
use super::message_loader::{LoadedMessage, MessageLoader, RequiredData, runs};
use super::pacer::Pacer;
use super::progress::Progress;
use super::search_key::{CompiledSearch, KnownData, is_in_envelope};
use crate::response::CommandResult;

/// Evaluates the search on `open`, the messages that the view alone could not decide. Adds the matches to
/// `found`, and reports the progress to the client of `call`.
pub(super) async fn match_in_store(
    (source, mut call): (MessageLoader<'_>, Option<&mut CommandContext<'_>>),
    compiled: &CompiledSearch,
    known: &Snapshot,
    open: &UidSet,
    found: &mut UidSet,
) -> CommandResult<()> {
    let indexed = IndexedTexts::look_up(source, compiled, open).await?;
    let open = &indexed.decide(compiled, known, open, found).await;
    let loader = ColumnLoader { source, known, coverage: Coverage::BestEffort };
    let open = &match_in_columns((loader, call.as_deref_mut()), (compiled, &indexed), open, found).await?;
    let reads_texts = !compiled.texts.is_empty() && !indexed.covers(open);
    let wanted = RequiredData { records: true, summaries: compiled.summaries || reads_texts };
    let reads_octets = compiled.headers || reads_texts;
    let ahead = if reads_octets { source.room_ahead(open.len()) } else { None };
    let mut progress = Progress::new(open.len());
    let mut pacer = Pacer::new();
    for run in runs(known, open) {
        let (facts, _held) = source.read(&run, wanted).await?;
        let mut unsure = Vec::new();
        for facts in &facts {
            pacer.step().await;
            if let Some(call) = call.as_deref_mut() {
                progress.advance(call).await?;
            }
            let Some(candidate) = Candidate::new(known, facts, indexed.of(facts.uid)) else { continue };
            match candidate.decide(compiled)? {
                Some(true) => found.insert(facts.uid),
                Some(false) => {}
                None => unsure.push(candidate),
            }
        }
        let mut readers = source.octets(unsure.iter().map(|candidate| candidate.facts), ahead.as_ref());
        for candidate in unsure {
            pacer.step().await;
            let Some(reader) = readers.next().await else { break };
            if Box::pin(matches(source, compiled, &candidate, &reader?)).await? {
                found.insert(candidate.facts.uid);
            }
        }
    }
    Ok(())
}

/// Evaluates the search on the columns alone, and adds the matches to `found`. Returns the messages that
/// remain undecided.
async fn match_in_columns(
    (loader, call): (ColumnLoader<'_>, Option<&mut CommandContext<'_>>),
    (compiled, indexed): (&CompiledSearch, &IndexedTexts),
    open: &UidSet,
    found: &mut UidSet,
) -> CommandResult<UidSet> {
    let mut kinds = Vec::new();
    compiled.key.add_columns(&mut kinds);
    if kinds.is_empty() || open.is_empty() {
        return Ok(open.clone());
    }
    let (columns, _held) = loader.load(call, &kinds, open).await?;
    let mut cursors: Vec<_> = columns.iter().map(|column| column.entries(open).peekable()).collect();
    let (mut values, mut undecided) = (Vec::new(), UidSet::new());
    let mut pacer = Pacer::new();
    for message in loader.known.messages_in(open) {
        values.clear();
        for ((kind, column), cursor) in kinds.iter().zip(&columns).zip(&mut cursors) {
            while cursor.next_if(|(_, uid)| *uid < message.uid).is_some() {}
            let entry = cursor.next_if(|(_, uid)| *uid == message.uid);
            values.extend(entry.map(|(at, _)| (*kind, column.value(at))));
        }
        compiled.decide(message, (&values, indexed.of(message.uid).as_deref()), found, &mut undecided);
        let octets: usize = values.iter().map(|(_, value)| value.len()).sum();
        pacer.spend(compiled.keys + compiled.envelopes.len() * octets).await;
    }
    Ok(undecided)
}

/// A message that may match, with the data that is available without reading the message itself.
struct Candidate<'f> {
    message: MessageEntry<'f>,
    facts: &'f LoadedMessage,
    record: &'f MessageMetadata,
    /// For each text key, whether its text was found; `None` if the index does not cover the message.
    texts: Option<Vec<bool>>,
}

impl<'f> Candidate<'f> {
    /// Returns `None` if the message no longer exists.
    fn new(known: &'f Snapshot, facts: &'f LoadedMessage, texts: Option<Vec<bool>>) -> Option<Self> {
        Some(Self { message: known.by_uid(facts.uid)?, facts, record: facts.record.as_ref()?, texts })
    }

    fn evidence(&self, compiled: &CompiledSearch) -> KnownData<'_> {
        KnownData {
            record: Some(self.record),
            texts: self.texts.as_deref(),
            ..compiled.evidence(self.message)
        }
    }

    /// Returns whether the message matches, if its record and its stored summary decide that. The decoded summary
    /// is not kept, because it is many times as large as the stored one.
    fn decide(&self, compiled: &CompiledSearch) -> CommandResult<Option<bool>> {
        let stored = self.facts.summary.as_deref().filter(|stored| compiled.summaries && !stored.is_empty());
        let summary = stored.map(Summary::decode).transpose()?;
        let mut evidence = self.evidence(compiled);
        if let Some((stored, summary)) = stored.zip(summary.as_ref()) {
            compiled.add_summary(&mut evidence, summary, stored.len());
        }
        Ok(compiled.key.matches(&evidence))
    }
}

/// Reads only as much of a message as is needed to decide whether it matches.
async fn matches(
    source: MessageLoader<'_>,
    compiled: &CompiledSearch,
    candidate: &Candidate<'_>,
    reader: &MessageReader,
) -> CommandResult<bool> {
    let record = candidate.record;
    let Some(loaded) = source.summary(candidate.facts).await? else { return Ok(false) };
    let summary = &loaded.get()?;
    let (mut envelopes, mut pacer) = (Vec::with_capacity(compiled.envelopes.len()), Pacer::new());
    for (field, needle) in &compiled.envelopes {
        envelopes.push(is_in_envelope(needle, *field, summary));
        pacer.spend(loaded.stored_octets()).await;
    }
    let mut evidence = KnownData { envelopes: Some(&envelopes), ..candidate.evidence(compiled) };
    compiled.add_summary(&mut evidence, summary, loaded.stored_octets());
    if let Some(answer) = compiled.key.matches(&evidence) {
        return Ok(answer);
    }
    let _held = memory::hold(&source.context.budget, reading_octets(summary, reader)).await?;
    let (header, mut fields);
    if compiled.headers {
        let range =
            Section::Header.range(&summary.structure, u64::from(record.local_header_octets)).unwrap_or(0..0);
        header = reader.read_all(0..range.end.min(IMAP_HEADER_OCTETS).min(reader.len())).await?;
        evidence.header = Some(&header);
        fields = Vec::with_capacity(compiled.fields.len());
        for field in &compiled.fields {
            fields.push(field.needle.is_in_field(&header, &field.name));
            pacer.spend(header.len()).await;
        }
        evidence.fields = Some(&fields);
        if let Some(answer) = compiled.key.matches(&evidence) {
            return Ok(answer);
        }
    }
    if evidence.texts.is_some() {
        return Ok(false);
    }
    let local_header_octets = record.local_header_octets;
    let texts = texts(compiled, MessageText { reader, summary, local_header_octets }).await?;
    evidence.texts = Some(&texts);
    Ok(compiled.key.matches(&evidence).unwrap_or(false))
}

/// Returns which of the texts the message contains. All texts are searched for in one pass.
async fn texts(compiled: &CompiledSearch, message: MessageText<'_>) -> CommandResult<Vec<bool>> {
    let mut searches: Vec<_> =
        compiled.texts.iter().map(|text| (text.with_header, TextMatch::new(&text.needle))).collect();
    let with_header = compiled.texts.iter().any(|text| text.with_header);
    let search = |section: TextSection, text: &str| {
        for (with_header, search) in &mut searches {
            if *with_header || section == TextSection::Body {
                search.push(text);
            }
        }
        searches.iter().any(|(_, search)| !search.is_found())
    };
    message.read(with_header, search).await?;
    Ok(searches.iter().map(|(_, search)| search.is_found()).collect())
}

/// Returns the memory for searching a message: the read-ahead, and its longest header in up to six forms.
fn reading_octets(summary: &Summary<'_>, reader: &MessageReader) -> usize {
    let headers = summary.structure.parts().iter().map(|part| part.header.end - part.header.start);
    let longest = headers.max().unwrap_or(0).min(IMAP_HEADER_OCTETS);
    (reader.len().min(BODY_READ_AHEAD_OCTETS) + 6 * longest) as usize
}
