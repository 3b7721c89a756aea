//! Applies the conditions of a search across accounts to messages, also to deleted and withheld ones. Unlike a search
//! in a mailbox, it reads the documents that the index lacks, and names each message that it cannot search.

use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_message::Summary;
use sterna_gateway_message::documents::DocumentConverter;
use sterna_gateway_message::search::{TextMatch, documents, has_unsearched_files, is_encrypted};
use sterna_gateway_net::budget;
use sterna_storage_bodies::Extent;
use sterna_storage_mail::mailstore::{
    CopyState, FlagSetId, FoundCopy, Gap, KeptMessage, MessageEntry, MessageMetadata, MessageReader,
};
use sterna_storage_types::{BodyId, Flags, MailboxKey, ModSeq, QueueId, Uid, UidSet, boxed};
use tokio::sync::Semaphore;

use super::indexed_texts::IndexedTexts;
use super::search::{Candidate, matches, reading_octets, texts};
use super::selection::{Selection, queue_id};
use crate::error::{MailboxError, MailboxResult};
use crate::memory;
use crate::message_loader::{MessageLoader, MessageRecords};
use crate::pacer::Pacer;
use crate::read_ahead::ReadAhead;
use crate::search::notes::{MANY_LINKS, Note, UNREAD_DOCUMENT};
use crate::search::{MessageText, push_documents, simplified};

/// Messages whose summaries are in memory at once, and whose bodies are read ahead.
const EXAMINED_MESSAGES: usize = 64;
/// Text of a message's documents that a search across accounts reads where the index lacks it, in octets.
///
/// Past the limit: the message is listed as not searched, unless it matches.
const CONVERTED_TEXT_OCTETS: usize = 1 << 20;
/// Start of a message that has this server's Received field, if a script has edited the header, in octets.
const EDITED_HEADER_OCTETS: u64 = 16 * 1024;

/// The search in the messages of one mailbox.
#[derive(Clone, Copy)]
pub struct Examination<'e> {
    /// Reads the mailbox.
    pub loader: MessageLoader<'e>,
    /// What is searched for.
    pub selection: &'e Selection,
    /// Reads documents, unless that is switched off.
    pub converter: Option<&'e DocumentConverter>,
    /// Limits the processes of the converter, whose memory no budget has.
    pub conversions: &'e Semaphore,
}

/// A message that the record and the summary have not excluded.
struct Screened {
    records: MessageRecords,
    /// The result if the content does not match. Without a gap, there is none then.
    otherwise: FoundCopy,
    /// Whether this server has delivered it, and its local header lacks the id.
    lacks_id: bool,
    /// For each word, whether the index has it; `None` if the message must be read for that.
    texts: Option<Vec<bool>>,
    /// Whether the content matches; `None` if the message must be read for that.
    is_match: Option<bool>,
}

#[boxed]
impl Examination<'_> {
    /// Returns the messages that match, and those that may match in a part that was not searched. The call can be
    /// repeated after an error.
    pub async fn run(&self, messages: &[KeptMessage]) -> MailboxResult<Vec<(Uid, FoundCopy)>> {
        let Self { loader, selection, .. } = *self;
        let mut found = Vec::new();
        let mut dated = Vec::new();
        for KeptMessage { uid, state, record } in messages {
            match record {
                Some(record) if selection.dates.contains(&record.internal_date) => {
                    dated.push((record, *state))
                }
                Some(_) => {}
                None => found.push((*uid, FoundCopy { state: *state, gap: Some(Gap::Damaged), id: None })),
            }
        }
        if dated.is_empty() {
            return Ok(found);
        }
        let mut notes = Vec::new();
        if !selection.content.texts.is_empty() || !selection.links.is_empty() {
            notes.extend([UNREAD_DOCUMENT, MANY_LINKS]);
            notes.extend(selection.links.iter().map(|link| Note::of_host(link.host())));
        }
        let uids: UidSet = dated.iter().map(|(record, _)| record.uid).collect();
        let indexed = Box::pin(IndexedTexts::look_up_with(loader, &selection.content, &notes, &uids)).await?;
        for batch in dated.chunks(EXAMINED_MESSAGES) {
            Box::pin(self.examine(&indexed, batch, &mut found)).await?;
        }
        Ok(found)
    }

    /// Returns whether a message in the queue matches, apart from its date. The loader's mailbox is not read.
    pub async fn matches_queued(&self, body: BodyId, reader: MessageReader) -> MailboxResult<bool> {
        let MessageLoader { context, account, mailbox } = self.loader;
        let held = memory::hold(context.budget, reader.len() as usize).await?;
        let local_header = reader.prefix().clone();
        let text = reader.read_all(local_header.len() as u64..reader.len()).await?;
        let summary = budget::compute(move || Summary::from_message(&text).encode_whole()).await;
        drop(held);
        let record = MessageMetadata {
            account,
            mailbox,
            uid: Uid::MIN,
            flags: Flags::default(),
            modseq: ModSeq(0),
            internal_date: body.time(),
            save_date: body.time(),
            size_octets: reader.len(),
            local_header_octets: local_header.len() as u32,
            body,
            is_spared: false,
        };
        let indexed = IndexedTexts::default();
        let screened =
            Box::pin(self.screen(&indexed, &record, CopyState::Present, (local_header, summary))).await?;
        match screened {
            Some(mut one) if one.is_match.is_none() => Box::pin(self.read(&indexed, &mut one, reader)).await,
            one => Ok(one.is_some_and(|one| one.is_match == Some(true))),
        }
    }

    async fn examine(
        &self,
        indexed: &IndexedTexts,
        batch: &[(&MessageMetadata, CopyState)],
        found: &mut Vec<(Uid, FoundCopy)>,
    ) -> MailboxResult<()> {
        let MessageLoader { context, account, mailbox } = self.loader;
        let uids: Vec<Uid> = batch.iter().map(|(record, _)| record.uid).collect();
        let stored = context.store.headers_and_summaries(MailboxKey { account, mailbox }, &uids).await?;
        let octets = stored.iter().map(|(header, summary)| header.len() + summary.len()).sum();
        let _held = memory::hold(context.budget, octets).await?;
        let mut readers = context.store.scan_queue(account, ReadAhead::new(context.budget));
        let mut screened = Vec::new();
        let mut pacer = Pacer::new();
        for (&(record, state), stored) in batch.iter().zip(stored) {
            pacer.step().await;
            match Box::pin(self.screen(indexed, record, state, stored)).await {
                Ok(Some(one)) if one.is_match.is_none() => {
                    readers.push(record, Extent::Start);
                    screened.push(one);
                }
                Ok(one) => screened.extend(one),
                Err(error) => found.push((record.uid, damaged(error, state, None)?)),
            }
        }
        for mut one in screened {
            pacer.step().await;
            let is_match = match one.is_match {
                Some(is_match) => Ok(is_match),
                None => match readers.open_next().await.expect("the queue has each undecided message") {
                    Ok(reader) => Box::pin(self.read(indexed, &mut one, reader)).await,
                    Err(error) => Err(error.into()),
                },
            };
            let mut copy = match is_match {
                Ok(true) => FoundCopy { gap: None, ..one.otherwise },
                Ok(false) if one.otherwise.gap.is_some() => one.otherwise,
                Ok(false) => continue,
                Err(error) => damaged(error, one.otherwise.state, one.otherwise.id)?,
            };
            if let Some(record) = one.records.record.as_ref().filter(|_| one.lacks_id) {
                copy.id = Box::pin(self.look_up_id(record)).await?;
            }
            found.push((one.records.uid, copy));
        }
        Ok(())
    }

    /// Decides what the index, the local header and the summary can. Returns `None` if the envelope does not match.
    async fn screen(
        &self,
        indexed: &IndexedTexts,
        record: &MessageMetadata,
        state: CopyState,
        stored: (Bytes, Bytes),
    ) -> MailboxResult<Option<Screened>> {
        let Selection { content, links, .. } = self.selection;
        let (local_header, summary) = stored;
        let records =
            MessageRecords { uid: record.uid, record: Some(record.clone()), summary: Some(summary) };
        let Some(loaded) = self.loader.summary(&records).await? else { return Ok(None) };
        let summary = loaded.get()?;
        let mut id = queue_id(&local_header);
        let mut lacks_id = id.is_none() && local_header.starts_with(b"Return-Path:");
        // That may take a request to the bucket, so it is left to the results unless a condition needs it.
        if lacks_id && self.selection.id.as_ref().is_some_and(|wanted| wanted.parse::<QueueId>().is_ok()) {
            id = Box::pin(self.look_up_id(record)).await?;
            lacks_id = false;
        }
        if !self.selection.matches_envelope(&summary, &local_header, id) {
            return Ok(None);
        }
        let has_words = !content.texts.is_empty();
        let notes = indexed.notes(content, record.uid);
        // Without notes, the index does not say whether it has all of a document.
        let is_read_again = has_words && notes.is_none() && documents(&summary.structure).next().is_some();
        let texts = indexed.of(record.uid).filter(|_| !is_read_again);
        let has_unread_document = notes.as_ref().is_some_and(|notes| notes[0]);
        let gap = match is_encrypted(&summary.structure, &summary.preview) {
            true => Some(Gap::Encrypted),
            false => (has_words && (has_unread_document || has_unsearched_files(&summary.structure)))
                .then_some(Gap::Attachment),
        };
        let flags = Arc::default();
        let is_match = match candidate(&records, record, &flags, texts.clone()).decide(content)? {
            is_match if links.is_empty() || is_match == Some(false) => is_match,
            _ => notes.is_some_and(|notes| !notes[1..].contains(&true)).then_some(false),
        };
        Ok(Some(Screened { records, otherwise: FoundCopy { state, gap, id }, lacks_id, texts, is_match }))
    }

    /// Returns the queue id of a message that this server has written, or of which a script has edited the header.
    async fn look_up_id(&self, record: &MessageMetadata) -> MailboxResult<Option<QueueId>> {
        let store = self.loader.context.store;
        if let Some(id) = store.arrival_id(record.body, record.internal_date).await? {
            return Ok(Some(id));
        }
        let start = match store.read(record).await {
            Ok(reader) => reader.read_all(0..EDITED_HEADER_OCTETS.min(reader.len())).await,
            Err(error) => Err(error),
        };
        match start {
            Err(error) if error.is_temporary() => Err(error.into()),
            start => Ok(start.ok().and_then(|start| queue_id(&start))),
        }
    }

    /// Reads a message, and returns whether its content matches.
    async fn read(
        &self,
        indexed: &IndexedTexts,
        one: &mut Screened,
        reader: MessageReader,
    ) -> MailboxResult<bool> {
        let Self { loader, selection: Selection { content, links, .. }, .. } = *self;
        let (Some(record), Some(loaded)) = (&one.records.record, loader.summary(&one.records).await?) else {
            return Ok(false);
        };
        let summary = &loaded.get()?;
        let message =
            MessageText { reader: &reader, summary, local_header_octets: record.local_header_octets };
        let mut held = memory::hold(loader.context.budget, reading_octets(summary, &reader)).await?;
        if !links.is_empty() {
            let mut has_link = false;
            let mut compare =
                |host: &str, path: &str| has_link |= links.iter().any(|link| link.matches(host, path));
            Box::pin(message.read_links(&mut compare)).await?;
            if !has_link {
                return Ok(false);
            }
        }
        let mut words = one.texts.take();
        if words.is_none() && !content.texts.is_empty() {
            let mut found = Box::pin(texts(content, message)).await?;
            held.shrink_to(0);
            if found.contains(&false) && !Box::pin(self.search_documents(message, &mut found)).await? {
                one.otherwise.gap.get_or_insert(Gap::Attachment);
            }
            words = Some(found);
        }
        drop(held);
        let flags = Arc::default();
        let candidate = candidate(&one.records, record, &flags, words);
        Box::pin(matches(loader, content, indexed, &candidate, Ok(reader))).await
    }

    /// Adds the words that the documents of a message have to `found`. Returns whether it has read all of them.
    async fn search_documents(&self, message: MessageText<'_>, found: &mut [bool]) -> MailboxResult<bool> {
        let has_documents = documents(&message.summary.structure).next().is_some();
        let Some(converter) = self.converter.filter(|_| has_documents) else { return Ok(!has_documents) };
        let _turn = self.conversions.acquire().await;
        let _held = memory::hold(self.loader.context.budget, 4 * CONVERTED_TEXT_OCTETS).await?;
        let mut text = String::new();
        let is_complete = push_documents(message, converter, CONVERTED_TEXT_OCTETS, &mut text).await?;
        let text = simplified(text).await;
        let search = || {
            for (found, key) in found.iter_mut().zip(&self.selection.content.texts) {
                let mut search = TextMatch::new(&key.needle);
                search.push(&text);
                *found |= search.is_found();
            }
        };
        budget::compute(search).await;
        Ok(is_complete)
    }
}

/// Returns a message as the evaluator takes it. No condition asks for its flags or its sequence number.
fn candidate<'c>(
    records: &'c MessageRecords,
    record: &'c MessageMetadata,
    flags: &'c Arc<Flags>,
    texts: Option<Vec<bool>>,
) -> Candidate<'c> {
    let message =
        MessageEntry { sequence: 1, uid: record.uid, modseq: record.modseq, flags_id: FlagSetId(0), flags };
    Candidate { message, records, record, texts }
}

/// Returns the result for a message that cannot be read, or the error if a retry may succeed.
fn damaged(error: MailboxError, state: CopyState, id: Option<QueueId>) -> MailboxResult<FoundCopy> {
    match error {
        MailboxError::Storage(error) if !error.is_temporary() => {
            Ok(FoundCopy { state, gap: Some(Gap::Damaged), id })
        }
        error => Err(error),
    }
}
