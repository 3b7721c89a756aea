//! Finds the messages that match a search. Uses the search index and the columns first, and reads only the
//! messages that neither of them covers.

use futures::future::OptionFuture;
use sterna_gateway_message::search::{RawCharset, RegionKind, SEARCHED_FILE_OCTETS, TextMatch, regions};
use sterna_gateway_message::{Section, Summary, unwrap};
use sterna_gateway_net::budget;
use sterna_storage_bodies::{BODY_READ_AHEAD_OCTETS, Extent, FixedMemory};
use sterna_storage_mail::mailstore::{MessageEntry, MessageMetadata, MessageReader, Snapshot};
use sterna_storage_types::{AccountId, Error, MailboxKey, UidSet, boxed};
use tokio::sync::Mutex;

use super::compiled::{CompiledQuery, KnownData, is_in_envelope};
use super::indexed_texts::IndexedTexts;
use crate::column_loader::{ColumnLoader, Coverage};
use crate::context::MailboxContext;
use crate::error::{MailboxError, MailboxResult};
use crate::memory;
use crate::message_loader::{MessageLoader, MessageRecords, READ_HEADER_OCTETS, RequiredData, batches};
use crate::pacer::Pacer;
use crate::progress::Progress;
use crate::read_ahead::ReadAhead;
use crate::search::{MessageText, TextSection};

/// A search in one mailbox. If the result for a message depends on damaged octets, the message matches neither
/// the query nor its negation, because clients delete what they find.
#[derive(Clone, Copy)]
pub struct MailboxSearch<'s> {
    /// Reads the mailbox.
    pub loader: MessageLoader<'s>,
    /// The messages that the client knows.
    pub known: &'s Snapshot,
    /// What is searched for.
    pub query: &'s CompiledQuery,
}

/// The result of [`MailboxSearch::begin`].
#[derive(Debug, Default)]
pub struct PartialResult {
    /// Messages that match.
    pub found: UidSet,
    /// Messages that may match; [`MailboxSearch::among`] decides them. All others do not match.
    pub open: UidSet,
}

#[boxed]
impl MailboxSearch<'_> {
    /// Returns all messages that match. The caller reserves the memory for the lists of UIDs.
    pub async fn all(&self, progress: &mut Progress<'_>) -> MailboxResult<UidSet> {
        let PartialResult { mut found, open } = self.match_in_view().await;
        if !open.is_empty() {
            self.match_in_store(&open, &mut found, progress).await?;
        }
        Ok(found)
    }

    /// Like [`Self::all`], for a caller that may need only some results. If a search for a text would have to read
    /// at most `most_open` messages, it leaves them open.
    pub async fn begin(&self, most_open: u64) -> MailboxResult<PartialResult> {
        let Self { loader, known, query } = *self;
        let PartialResult { mut found, open } = self.match_in_view().await;
        if open.is_empty() {
            return Ok(PartialResult { found, open });
        }
        let indexed = IndexedTexts::look_up(loader, query, &open).await?;
        let open = indexed.decide(query, known, &open, &mut found).await;
        if query.needs_text() && open.len() <= most_open {
            return Ok(PartialResult { found, open });
        }
        self.match_in_messages(&indexed, &open, &mut found, &mut Progress::unreported()).await?;
        Ok(PartialResult { found, open: UidSet::new() })
    }

    /// Returns the messages of `wanted` that match. Use it for queries that the snapshot alone cannot decide.
    pub async fn among(&self, wanted: &UidSet) -> MailboxResult<UidSet> {
        let mut found = UidSet::new();
        self.match_in_store(wanted, &mut found, &mut Progress::unreported()).await?;
        Ok(found)
    }

    /// Evaluates the search on the view alone.
    async fn match_in_view(&self) -> PartialResult {
        let mut result = PartialResult::default();
        if !self.query.uses_view() {
            self.known.collect_uids(1..=self.known.len(), &mut result.open);
            return result;
        }
        let mut pacer = Pacer::new();
        for message in self.known.messages() {
            pacer.spend(self.query.keys).await;
            self.query.decide(&self.query.evidence(message), &mut result.found, &mut result.open);
        }
        result
    }

    /// Evaluates the search on `open`, the messages that the view alone could not decide. Adds the matches to
    /// `found`.
    async fn match_in_store(
        &self,
        open: &UidSet,
        found: &mut UidSet,
        progress: &mut Progress<'_>,
    ) -> MailboxResult<()> {
        let Self { loader, known, query } = *self;
        let indexed = IndexedTexts::look_up(loader, query, open).await?;
        let open = indexed.decide(query, known, open, found).await;
        self.match_in_messages(&indexed, &open, found, progress).await
    }

    /// Evaluates the search on `open`, the messages that the index could not decide. Adds the matches to `found`.
    async fn match_in_messages(
        &self,
        indexed: &IndexedTexts,
        open: &UidSet,
        found: &mut UidSet,
        progress: &mut Progress<'_>,
    ) -> MailboxResult<()> {
        let Self { loader, known, query } = *self;
        let open = &self.match_in_columns(indexed, open, found, progress).await?;
        let reads_texts = !query.texts.is_empty() && !indexed.covers(open);
        let wanted = RequiredData { records: true, summaries: query.summaries || reads_texts };
        let reads_octets = query.headers || reads_texts;
        progress.begin(open.len());
        let mut pacer = Pacer::new();
        for batch in batches(known, open) {
            let (messages, _held) = loader.read(&batch, wanted).await?;
            let mut unsure = Vec::new();
            for records in &messages {
                pacer.step().await;
                progress.advance(1).await?;
                let Some(candidate) = Candidate::new(known, records, indexed.of(records.uid)) else {
                    continue;
                };
                match candidate.decide(query)? {
                    Some(true) => found.insert(records.uid),
                    Some(false) => {}
                    None => unsure.push(candidate),
                }
            }
            // If only summaries are searched, few bodies are needed.
            let mut readers = match reads_octets {
                true => loader.queue(),
                false => loader.context.store.message_queue(loader.account, Box::new(FixedMemory(0))),
            };
            unsure.iter().for_each(|candidate| readers.push(candidate.record, Extent::Start));
            for candidate in unsure {
                pacer.step().await;
                let Some(reader) = readers.open_next().await else { break };
                let uid = candidate.records.uid;
                let _turn = OptionFuture::from(query.examining.as_ref().map(Mutex::lock)).await;
                match Box::pin(matches(loader, query, indexed, &candidate, reader)).await {
                    Ok(true) => found.insert(uid),
                    Ok(false) => {}
                    Err(MailboxError::Storage(error @ Error::Corrupt(_))) => {
                        let MessageLoader { account, mailbox, .. } = loader;
                        // Meaning: the search has answered for the other messages.
                        // Remedy: run `sterna bodies verify --read`.
                        tracing::error!(%account, %mailbox, %uid, %error, "damaged message left out of a search");
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Evaluates the search on the columns alone, and adds the matches to `found`. Returns the messages that
    /// remain undecided.
    async fn match_in_columns(
        &self,
        indexed: &IndexedTexts,
        open: &UidSet,
        found: &mut UidSet,
        progress: &mut Progress<'_>,
    ) -> MailboxResult<UidSet> {
        let Self { loader, known, query } = *self;
        let kinds = &query.columns;
        if kinds.is_empty() || open.is_empty() {
            return Ok(open.clone());
        }
        let column_loader = ColumnLoader { loader, known, coverage: Coverage::BestEffort };
        let (columns, _held) = match column_loader.load(progress, kinds, open).await {
            // A summary that is too large to be stored is computed from the body, which may be damaged.
            Err(MailboxError::Storage(Error::Corrupt(_))) => return Ok(open.clone()),
            loaded => loaded?,
        };
        let mut cursors: Vec<_> = columns.iter().map(|column| column.entries(open).peekable()).collect();
        let mut values = Vec::new();
        let mut undecided = UidSet::new();
        let mut pacer = Pacer::new();
        for message in known.messages_in(open) {
            values.clear();
            for ((kind, column), cursor) in kinds.iter().zip(&columns).zip(&mut cursors) {
                while cursor.next_if(|(_, uid)| *uid < message.uid).is_some() {}
                let entry = cursor.next_if(|(_, uid)| *uid == message.uid);
                values.extend(entry.map(|(at, _)| (*kind, column.value(at))));
            }
            let texts = indexed.of(message.uid);
            let evidence = KnownData { values: &values, texts: texts.as_deref(), ..query.evidence(message) };
            query.decide(&evidence, found, &mut undecided);
            let octets: usize = values.iter().map(|(_, value)| value.len()).sum();
            pacer.spend(query.keys + query.envelopes.len() * octets).await;
        }
        Ok(undecided)
    }
}

/// Prepares searches for a text in several mailboxes, so that they do not wait for the bucket one after the other.
#[boxed]
pub async fn preload(context: MailboxContext<'_>, user: AccountId, mailboxes: &[MailboxKey]) {
    if context.search_index {
        context.store.preload_searches(user, mailboxes, ReadAhead::new(context.budget)).await;
    }
}

/// A message that may match, with the data that is available without reading the message itself.
pub(super) struct Candidate<'f> {
    pub(super) message: MessageEntry<'f>,
    pub(super) records: &'f MessageRecords,
    pub(super) record: &'f MessageMetadata,
    /// For each text key, whether its text was found; `None` if the index does not cover the message.
    pub(super) texts: Option<Vec<bool>>,
}

impl<'f> Candidate<'f> {
    /// Returns `None` if the message no longer exists.
    fn new(known: &'f Snapshot, records: &'f MessageRecords, texts: Option<Vec<bool>>) -> Option<Self> {
        Some(Self { message: known.by_uid(records.uid)?, records, record: records.record.as_ref()?, texts })
    }

    fn evidence(&self, query: &CompiledQuery) -> KnownData<'_> {
        KnownData { record: Some(self.record), texts: self.texts.as_deref(), ..query.evidence(self.message) }
    }

    /// Returns whether the message matches, if its record and its stored summary decide that. The decoded
    /// summary is not kept, because it is many times as large as the stored one.
    pub(super) fn decide(&self, query: &CompiledQuery) -> MailboxResult<Option<bool>> {
        let stored = self.records.summary.as_deref().filter(|stored| query.summaries && !stored.is_empty());
        let summary = stored.map(Summary::decode).transpose()?;
        let mut evidence = self.evidence(query);
        if let Some((stored, summary)) = stored.zip(summary.as_ref()) {
            query.add_summary(&mut evidence, summary, stored.len());
        }
        Ok(query.matches(&evidence))
    }
}

/// Reads only as much of a message as is needed to decide whether it matches.
pub(super) async fn matches(
    loader: MessageLoader<'_>,
    query: &CompiledQuery,
    indexed: &IndexedTexts,
    candidate: &Candidate<'_>,
    reader: Result<MessageReader, Error>,
) -> MailboxResult<bool> {
    let record = candidate.record;
    let Some(loaded) = loader.summary(candidate.records).await? else { return Ok(false) };
    let summary = &loaded.get()?;
    let mut envelopes = Vec::with_capacity(query.envelopes.len());
    let mut pacer = Pacer::new();
    for (field, needle) in &query.envelopes {
        envelopes.push(is_in_envelope(needle, *field, summary));
        pacer.spend(loaded.stored_octets()).await;
    }
    let mut evidence = KnownData { envelopes: Some(&envelopes), ..candidate.evidence(query) };
    query.add_summary(&mut evidence, summary, loaded.stored_octets());
    if let Some(answer) = query.matches(&evidence) {
        return Ok(answer);
    }
    let reader = &reader?;
    let names;
    if query.has_file_names && summary.may_wrap_files() {
        names = Box::pin(unwrapped_names(loader.context, summary, reader)).await?;
        evidence.unwrapped_names = Some(&names);
        if let Some(answer) = query.matches(&evidence) {
            return Ok(answer);
        }
    }
    let _held = memory::hold(loader.context.budget, reading_octets(summary, reader)).await?;
    let (header, mut fields, mut decided);
    if query.headers || envelopes.contains(&None) {
        let range =
            Section::Header.range(&summary.structure, u64::from(record.local_header_octets)).unwrap_or(0..0);
        header = reader.read_all(0..range.end.min(READ_HEADER_OCTETS).min(reader.len())).await?;
        evidence.header = Some(&header);
        let charset = RawCharset::of(&summary.structure);
        decided = envelopes.clone();
        for (found, (field, needle)) in decided.iter_mut().zip(&query.envelopes) {
            if found.is_none() {
                *found = Some(needle.is_in_field(&header, field.name(), charset));
                pacer.spend(header.len()).await;
            }
        }
        evidence.envelopes = Some(&decided);
        fields = Vec::with_capacity(query.fields.len());
        for field in &query.fields {
            fields.push(field.needle.is_in_field(&header, &field.name, charset));
            pacer.spend(header.len()).await;
        }
        evidence.fields = Some(&fields);
        if let Some(answer) = query.matches(&evidence) {
            return Ok(answer);
        }
    }
    if evidence.texts.is_some() {
        return Ok(false);
    }
    let local_header_octets = record.local_header_octets;
    let mut texts = texts(query, MessageText { reader, summary, local_header_octets }).await?;
    indexed.complete(record, &mut texts);
    evidence.texts = Some(&texts);
    Ok(query.matches(&evidence).unwrap_or(false))
}

/// Returns the names of the files of the unwrapped message. If that can never fit into memory, returns those of the
/// message as it is.
async fn unwrapped_names(
    context: MailboxContext<'_>,
    summary: &Summary<'_>,
    reader: &MessageReader,
) -> MailboxResult<String> {
    let mut names = String::new();
    let needed = unwrap::memory_octets(reader.len() as usize);
    if needed > context.budget.empty_reservation().max_octets() {
        summary.push_file_names(&mut names);
        return Ok(names);
    }
    let _held = memory::hold(context.budget, needed).await?;
    let message = reader.read_all(0..reader.len()).await?;
    budget::compute(|| Summary::from_message(&unwrap::unwrapped(&message)).push_file_names(&mut names)).await;
    Ok(names)
}

/// Returns which of the texts the message contains. All texts are searched for in one pass.
pub(super) async fn texts(query: &CompiledQuery, message: MessageText<'_>) -> MailboxResult<Vec<bool>> {
    let mut searches: Vec<_> =
        query.texts.iter().map(|text| (text.with_header, TextMatch::new(&text.needle))).collect();
    let with_header = query.texts.iter().any(|text| text.with_header);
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

/// Returns the memory for searching a message: the read-ahead, and its longest header or encoded message in up to
/// six forms.
pub(super) fn reading_octets(summary: &Summary<'_>, reader: &MessageReader) -> usize {
    let headers = summary.structure.parts().iter().map(|part| part.header.end - part.header.start);
    let files = regions(&summary.structure).into_iter().filter(|region| region.kind == RegionKind::File);
    let files = files.map(|file| (file.range.end - file.range.start).min(SEARCHED_FILE_OCTETS));
    let longest = headers.chain(files).max().unwrap_or(0).min(READ_HEADER_OCTETS);
    (reader.len().min(BODY_READ_AHEAD_OCTETS) + 6 * longest) as usize
}
