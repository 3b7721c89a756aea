//! Finds the messages that match a search. Uses the search index and the columns first, and reads only the
//! messages that neither of them covers.

use futures::StreamExt as _;
use sterna_gateway::message::search::TextMatch;
use sterna_gateway::message::{Section, Summary};
use sterna_gateway::search::{MessageText, TextSection};
use sterna_storage::mailstore::{MessageEntry, MessageMetadata, MessageReader, Snapshot};
use sterna_storage::types::UidSet;

use super::column_loader::{ColumnLoader, Coverage};
use super::context::CommandContext;
use super::indexed_texts::IndexedTexts;
use super::message_loader::{LoadedMessage, MessageLoader, RequiredData, runs};
use super::progress::Progress;
use super::search_key::{CompiledSearch, KnownData};
use crate::imap::response::CommandResult;
use crate::limits;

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
    for run in runs(known, open) {
        let facts = source.read(&run, wanted).await?;
        let mut unsure = Vec::new();
        for facts in &facts {
            // Reading data that is already in memory never yields, so yield to the node's other sessions
            // here.
            tokio::task::consume_budget().await;
            if let Some(call) = call.as_deref_mut() {
                progress.advance(call).await?;
            }
            let Some(candidate) = Candidate::new(known, facts, indexed.of(facts.uid))? else { continue };
            match compiled.key.matches(&candidate.evidence()) {
                Some(true) => found.insert(facts.uid),
                Some(false) => {}
                None => unsure.push(candidate),
            }
        }
        let mut readers = source.octets(unsure.iter().map(|candidate| candidate.facts), ahead.as_ref());
        for candidate in unsure {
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
    for message in loader.known.messages_in(open) {
        // Yield to the node's other sessions.
        tokio::task::consume_budget().await;
        values.clear();
        for ((kind, column), cursor) in kinds.iter().zip(&columns).zip(&mut cursors) {
            while cursor.next_if(|(_, uid)| *uid < message.uid).is_some() {}
            let entry = cursor.next_if(|(_, uid)| *uid == message.uid);
            values.extend(entry.map(|(at, _)| (*kind, column.value(at))));
        }
        compiled.decide(message, (&values, indexed.of(message.uid).as_deref()), found, &mut undecided);
    }
    Ok(undecided)
}

/// A message that may match, with the data that is available without reading the message itself.
struct Candidate<'f> {
    message: MessageEntry<'f>,
    facts: &'f LoadedMessage,
    record: &'f MessageMetadata,
    /// `None` if the store has no summary of the message.
    summary: Option<Summary<'f>>,
    /// For each text key, whether its text was found; `None` if the index does not cover the message.
    texts: Option<Vec<bool>>,
}

impl<'f> Candidate<'f> {
    /// Returns `None` if the message no longer exists.
    fn new(
        known: &'f Snapshot,
        facts: &'f LoadedMessage,
        texts: Option<Vec<bool>>,
    ) -> CommandResult<Option<Self>> {
        let (Some(message), Some(record)) = (known.by_uid(facts.uid), &facts.record) else { return Ok(None) };
        let stored = facts.summary.as_ref().filter(|stored| !stored.is_empty());
        let summary = stored.map(|stored| Summary::decode(stored)).transpose()?;
        Ok(Some(Self { message, facts, record, summary, texts }))
    }

    fn evidence(&self) -> KnownData<'_> {
        let (message, record, summary) = (self.message, Some(self.record), self.summary.as_ref());
        KnownData {
            message,
            values: &[],
            record,
            summary,
            header: None,
            fields: None,
            texts: self.texts.as_deref(),
        }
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
    let mut evidence = candidate.evidence();
    let (summarized, parsed);
    let summary = match &candidate.summary {
        Some(summary) => summary,
        None => {
            let Some(found) = source.summary(candidate.facts).await? else { return Ok(false) };
            summarized = found;
            parsed = summarized.get()?;
            &parsed
        }
    };
    evidence.summary = Some(summary);
    if let Some(answer) = compiled.key.matches(&evidence) {
        return Ok(answer);
    }
    let (header, mut fields);
    if compiled.headers {
        let range =
            Section::Header.range(&summary.structure, u64::from(record.local_header_octets)).unwrap_or(0..0);
        header = reader.read_all(0..range.end.min(limits::IMAP_HEADER_OCTETS).min(reader.len())).await?;
        evidence.header = Some(&header);
        fields = Vec::with_capacity(compiled.fields.len());
        for field in &compiled.fields {
            fields.push(field.needle.is_in_field(&header, &field.name));
            pause_after(header.len()).await;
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

/// Yields to the node's other sessions if `octets`, the amount just searched, is large. Decoding a long
/// header takes milliseconds.
async fn pause_after(octets: usize) {
    match octets {
        0..limits::IMAP_SEARCH_PAUSE_OCTETS => tokio::task::consume_budget().await,
        _ => tokio::task::yield_now().await,
    }
}
