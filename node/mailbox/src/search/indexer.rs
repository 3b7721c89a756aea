//! Writes the search index of a mailbox, as far as its time slice allows; `scheduler` chooses the mailbox.
//! Deliveries never wait for the indexer. The indexer pauses after each batch (see `pace`).

use std::ops::RangeInclusive;
use std::vec;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use sterna_gateway_message::Summary;
use sterna_gateway_message::documents::{DocumentConverter, INDEXED_TEXT_OCTETS};
use sterna_gateway_message::search::{TEXT_VERSION, documents};
use sterna_storage_bodies::BODY_LOADED_OCTETS;
use sterna_storage_kv::shards::Duty;
use sterna_storage_mail::mailstore::{
    DueMailbox, INDEX_DUE_MESSAGES, IndexPart, IndexPartWriter, IndexReason, MailStore, MessageMetadata,
    MessageReader, PACKED_HEADER_OCTETS, is_index_sparse,
};
use sterna_storage_types::{Error, MailboxKey, Result, Uid, boxed};

use super::document_text::{has_documents, push_documents};
use super::merging::{self, PartSize};
use super::message_text::{MessageText, TextSection, simplified};
use super::notes;
use super::pace::Pace;
use super::time_slice::{DocumentTimes, TimeSlice};

/// Number of messages that the indexer reads before it pauses.
const INDEXER_BATCH_MESSAGES: usize = 64;
/// Octets of messages that the indexer reads ahead: all short messages of a batch.
const INDEXER_BATCH_OCTETS: u64 = INDEXER_BATCH_MESSAGES as u64 * BODY_LOADED_OCTETS;

/// Why indexing has stopped before the mailbox was done. The messages that are left keep their outdated
/// part, or are searched directly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Interruption {
    /// The time slice is over.
    Slice,
    /// The next message has documents, and the account has used up today's time for documents.
    Documents,
}

/// The result of a step that may be interrupted.
type Sliced<T> = Result<std::result::Result<T, Interruption>>;

/// A message that is about to be indexed.
struct LoadedMessage {
    record: MessageMetadata,
    /// Empty if it was too large to be stored.
    summary: Bytes,
    reader: Result<MessageReader>,
}

/// What the index gets of a message.
struct IndexedText {
    /// The folded texts.
    header: String,
    body: String,
    /// What follows the body, and must not be simplified.
    notes: String,
    /// The exact header, if it is packed.
    packed: Option<Bytes>,
}

/// A range of UIDs that is being indexed.
struct Job<'a> {
    slice: &'a TimeSlice,
    mailbox: MailboxKey,
    uids: RangeInclusive<Uid>,
    /// The outdated part that covers the range so far.
    replaced: Option<IndexPart>,
}

/// Writes the search index.
#[derive(Clone)]
pub struct Indexer {
    pub(super) store: MailStore,
    documents: Option<DocumentConverter>,
    pace: Pace,
}

#[boxed]
impl Indexer {
    /// Creates an indexer of this store's mailboxes. Without a converter it leaves out the text of PDF files
    /// and office documents.
    pub fn new(store: MailStore, documents: Option<DocumentConverter>) -> Self {
        Self { store, documents, pace: Pace::default() }
    }

    /// Indexes a mailbox, and removes it from the list of due mailboxes. After an error that concerns only
    /// this mailbox, the mailbox is due again the next day. Returns `false` if the slice did not suffice; the
    /// mailbox then stays in the list.
    pub(super) async fn index(&self, due: &DueMailbox, slice: &TimeSlice) -> Result<bool> {
        let listed = match self.index_within(due.mailbox, due.reason, due.least_messages(), slice).await {
            Ok(Ok(uid_next)) => self.store.indexing_finished(due, uid_next).await,
            Ok(Err(Interruption::Slice)) => return Ok(false),
            Ok(Err(Interruption::Documents)) => {
                // Meaning: searches in this mailbox take longer, and miss the text of its newest documents.
                // If it repeats, look for a sender of crafted documents.
                tracing::info!(mailbox = ?due.mailbox, "daily time for documents is used up, will index tomorrow");
                self.store.postpone_indexing(due).await
            }
            // The shard has just moved to or from another node. The mailbox stays in the list.
            Err(Error::Changed(_)) => Ok(()),
            Err(Error::NotFound(_)) => self.store.indexing_finished(due, 0).await,
            Err(error @ (Error::Corrupt(_) | Error::Invalid(_) | Error::TooLarge(_))) => {
                // Meaning: searches in this mailbox take longer, but their results are still complete.
                // Remedy: check the disk if it repeats.
                tracing::warn!(%error, mailbox = ?due.mailbox, "cannot index the mailbox, will retry tomorrow");
                self.store.postpone_indexing(due).await
            }
            Err(error) => Err(error),
        };
        listed.map(|()| true)
    }

    /// Brings a mailbox's index up to date. Returns the UIDNEXT that the mailbox had at the start. If
    /// `reason` is `ExpungedText`, also reads all index parts to remove the text of expunged messages.
    pub async fn index_mailbox(&self, mailbox: MailboxKey, reason: IndexReason) -> Result<u32> {
        let slice = TimeSlice {
            account: mailbox.account,
            day: 0,
            ends: None,
            documents: DocumentTimes::default(),
            is_continued: false,
        };
        let indexed = self.index_within(mailbox, reason, INDEX_DUE_MESSAGES / 2, &slice).await?;
        indexed.map_err(|_| Error::Overloaded("the daily time for documents is used up".into()))
    }

    /// Like [`Self::index_mailbox`], but stops once the slice is over and something has been written. Fewer
    /// than `least_messages` behind the index are left out, unless they have documents.
    async fn index_within(
        &self,
        mailbox: MailboxKey,
        reason: IndexReason,
        least_messages: u32,
        slice: &TimeSlice,
    ) -> Sliced<u32> {
        let counters = self.store.status(mailbox.account, mailbox.mailbox).await?;
        let uid_next = counters.uid_next;
        let parts = self.store.index_parts(mailbox).await?;
        let is_sparse = is_index_sparse(parts.iter().map(IndexPart::messages).sum(), counters.messages);
        for part in parts {
            if self.remove_expunged(&part, reason, is_sparse).await? && slice.is_over() {
                return Ok(Err(Interruption::Slice));
            }
        }
        for gap in gaps(&self.store.index_parts(mailbox).await?, uid_next) {
            let is_last = gap.end().get() + 1 == uid_next;
            let least = if is_last && !slice.is_continued { least_messages as usize } else { 1 };
            let records = self.store.records(mailbox.account, mailbox.mailbox, gap.clone());
            let first: Vec<_> = records.take(least).try_collect().await?;
            // Look for documents even if the reason is `ExpungedText`. The original reason may have been
            // `Documents`, because postponing a mailbox changes its reason to `ExpungedText`.
            let is_due = first.len() == least
                || reason != IndexReason::NewMessages && self.have_documents(mailbox, &first).await?;
            let job = Job { slice, mailbox, uids: gap, replaced: None };
            if is_due && let Err(interruption) = self.index_range(job).await? {
                return Ok(Err(interruption));
            }
        }
        // New mail comes first, because outdated parts still answer searches.
        while let Some(part) = first_outdated(&self.store.index_parts(mailbox).await?) {
            let job = Job { slice, mailbox, uids: part.first()..=part.last(), replaced: Some(part) };
            if let Err(interruption) = self.index_range(job).await? {
                return Ok(Err(interruption));
            }
            if slice.is_over() {
                return Ok(Err(Interruption::Slice));
            }
        }
        while let Some(merged) = to_merge(&self.store.index_parts(mailbox).await?) {
            self.pace
                .run(|| self.store.messages_handled(), Box::pin(self.store.merge_index_parts(merged)))
                .await?;
            if slice.is_over() {
                return Ok(Err(Interruption::Slice));
            }
        }
        Ok(Ok(uid_next))
    }

    async fn have_documents(&self, mailbox: MailboxKey, messages: &[(Uid, MessageMetadata)]) -> Result<bool> {
        let uids: Vec<_> = messages.iter().map(|(uid, _)| *uid).collect();
        let mut found = false;
        let look = |_, summary: Bytes| {
            found = !summary.is_empty() && has_documents(&summary);
            !found
        };
        self.store.each_summary_with_expunged(mailbox, &uids, look).await?;
        Ok(found)
    }

    /// Writes index parts for a range of UIDs. In place of an outdated part it writes only one, which may cover
    /// just the start of the range.
    async fn index_range(&self, job: Job<'_>) -> Sliced<()> {
        let mailbox = job.mailbox;
        let replaced = job.replaced.as_slice();
        let mut first = *job.uids.start();
        let last = *job.uids.end();
        let mut writer = self.store.write_index_part(mailbox, first, TEXT_VERSION).await?;
        let records = self.store.records(mailbox.account, mailbox.mailbox, job.uids.clone());
        let mut batches = std::pin::pin!(records.try_chunks(INDEXER_BATCH_MESSAGES));
        // The last message that `writer` covers.
        let mut end = None;
        while let Some(batch) = batches.next().await {
            let batch: Vec<_> =
                batch.map_err(|error| error.1)?.into_iter().map(|(_, record)| record).collect();
            // Waiting for the stores takes no processor time, so it earns no pause.
            let mut batch = self.store.command(Box::pin(self.load(mailbox, batch))).await?.into_iter();
            while batch.len() > 0 {
                let add = Box::pin(self.add(&job, &mut batch, &mut writer, &mut end));
                let added = self.pace.run(|| self.store.messages_handled(), add).await?;
                if let Err(interruption) = added
                    && end != Some(last)
                {
                    if let Some(end) = end {
                        writer.commit(first..=end, replaced).await?;
                    }
                    return Ok(Err(interruption));
                }
                if let Some(end) = end.take_if(|end| writer.is_full() && *end < last) {
                    self.pace
                        .run(|| self.store.messages_handled(), Box::pin(writer.commit(first..=end, replaced)))
                        .await?;
                    if job.replaced.is_some() {
                        return Ok(Ok(()));
                    }
                    first = Uid::new(end.get() + 1).unwrap_or(last);
                    writer = self.store.write_index_part(mailbox, first, TEXT_VERSION).await?;
                }
            }
        }
        writer.commit(first..=last, replaced).await.map(Ok)
    }

    /// Opens messages, and reads their summaries.
    async fn load(&self, mailbox: MailboxKey, records: Vec<MessageMetadata>) -> Result<Vec<LoadedMessage>> {
        let uids: Vec<_> = records.iter().map(|record| record.uid).collect();
        let mut summaries = Vec::with_capacity(uids.len());
        let keep = |_, summary| {
            summaries.push(summary);
            true
        };
        self.store.each_summary_with_expunged(mailbox, &uids, keep).await?;
        let readers = self.store.read_many(&Vec::from_iter(&records), INDEXER_BATCH_OCTETS);
        let readers: Vec<_> = readers.collect().await;
        let loaded = records.into_iter().zip(summaries).zip(readers);
        Ok(loaded.map(|((record, summary), reader)| LoadedMessage { record, summary, reader }).collect())
    }

    /// Adds messages to a part until it is full, and sets `end` to the last one that is done.
    async fn add(
        &self,
        job: &Job<'_>,
        batch: &mut vec::IntoIter<LoadedMessage>,
        writer: &mut IndexPartWriter,
        end: &mut Option<Uid>,
    ) -> Sliced<()> {
        let slice = job.slice;
        for LoadedMessage { record, summary, reader } in batch {
            tokio::task::coop::consume_budget().await;
            if job.replaced.is_some() && !slice.may_renew_documents() && has_documents(&summary) {
                return Ok(Err(Interruption::Documents));
            }
            // A message that cannot be read now is left out of the index. A search then has to read the
            // message itself.
            let text = match reader {
                Ok(reader) => self.text(&record, summary, &reader, slice).await,
                Err(error) => Err(error),
            };
            match text {
                Ok(Ok(Some(IndexedText { header, body, notes, packed }))) => {
                    writer
                        .push(record.uid, simplified(header).await, simplified(body).await + &notes)
                        .await?;
                    if let Some(packed) = packed {
                        writer.push_header(record.uid, record.body, &packed);
                    }
                }
                Ok(Ok(None)) => {}
                Ok(Err(interruption)) => return Ok(Err(interruption)),
                Err(error @ (Error::Corrupt(_) | Error::NotFound(_))) => {
                    tracing::debug!(%error, uid = %record.uid, "message left out of the search index")
                }
                Err(error) => return Err(error),
            }
            *end = Some(record.uid);
            Duty::Indexing.count_done(1);
            if slice.is_over() {
                return Ok(Err(Interruption::Slice));
            }
            if writer.is_full() {
                break;
            }
        }
        Ok(Ok(()))
    }

    /// Returns the text of a message, or `None` if it is too long for the index.
    async fn text(
        &self,
        record: &MessageMetadata,
        stored: Bytes,
        reader: &MessageReader,
        slice: &TimeSlice,
    ) -> Sliced<Option<IndexedText>> {
        let local_header_octets = record.local_header_octets;
        let computed = match Some(stored).filter(|stored| !stored.is_empty()) {
            Some(stored) => stored,
            None if reader.len() > INDEXED_TEXT_OCTETS as u64 => return Ok(Ok(None)),
            None => {
                let message = reader.read_all(u64::from(local_header_octets)..reader.len()).await?;
                Summary::from_message(&message).encode_whole()
            }
        };
        let summary = Summary::decode(&computed)?;
        let mut header = String::new();
        let mut body = String::new();
        let collect = |section: TextSection, text: &str| {
            match section {
                TextSection::Header => header.push_str(text),
                TextSection::Body => body.push_str(text),
            }
            header.len() + body.len() <= INDEXED_TEXT_OCTETS
        };
        let message = MessageText { reader, summary: &summary, local_header_octets };
        message.read_folded(true, collect).await?;
        if header.len() + body.len() > INDEXED_TEXT_OCTETS {
            return Ok(Ok(None));
        }
        let mut has_unread_document = documents(&summary.structure).next().is_some();
        if let Some(converter) = &self.documents
            && has_unread_document
        {
            let read = push_documents(message, converter, INDEXED_TEXT_OCTETS - header.len(), &mut body);
            let Some(read) = slice.read_documents(read).await else {
                return Ok(Err(Interruption::Documents));
            };
            has_unread_document = !read?;
        }
        let notes = Box::pin(notes::of_message(message, has_unread_document)).await?;
        let packed = match self.store.packs_headers() {
            true => header_to_pack(reader, &summary).await?,
            false => None,
        };
        Ok(Ok(Some(IndexedText { header, body, notes, packed })))
    }

    /// Rewrites an index part that has kept the text of expunged messages for too long, or that is a sparse part of
    /// a sparse index. Removes the part if it is damaged. Returns whether it has done either.
    async fn remove_expunged(&self, part: &IndexPart, reason: IndexReason, is_sparse: bool) -> Result<bool> {
        let is_due = if is_sparse && self.store.is_part_sparse(part).await? {
            Ok(true)
        } else if reason == IndexReason::ExpungedText {
            self.store.has_expired_text(part).await
        } else {
            Ok(false)
        };
        let changed = match is_due {
            Ok(true) => self.store.merge_index_parts(std::slice::from_ref(part)).await,
            Ok(false) => return Ok(false),
            Err(Error::Corrupt(_) | Error::NotFound(_)) => self.store.remove_index_part(part).await,
            Err(error) => Err(error),
        };
        changed.map(|()| true)
    }
}

/// Returns the header of a message without its local header, unless it is too long. It must end with an empty
/// line, so that it stays complete if another release computes the summary again.
async fn header_to_pack(reader: &MessageReader, summary: &Summary<'_>) -> Result<Option<Bytes>> {
    let end = summary.structure.root().header.end;
    if end > PACKED_HEADER_OCTETS {
        return Ok(None);
    }
    let header = reader.body().read_all(0..end).await?;
    Ok(Some(header).filter(|header| header.ends_with(b"\n\r\n") || header.ends_with(b"\n\n")))
}

fn first_outdated(parts: &[IndexPart]) -> Option<IndexPart> {
    parts.iter().find(|part| part.is_outdated(TEXT_VERSION)).copied()
}

/// Returns the ranges of UIDs below `uid_next` that no part covers.
fn gaps(parts: &[IndexPart], uid_next: u32) -> Vec<RangeInclusive<Uid>> {
    let mut gaps = Vec::new();
    let mut next = 1;
    let covered = parts.iter().map(|part| (part.first().get(), part.last().get()));
    for (first, last) in covered.chain([(uid_next, uid_next)]) {
        if next < first
            && let (Some(start), Some(end)) = (Uid::new(next), Uid::new(first - 1))
        {
            gaps.push(start..=end);
        }
        next = last + 1;
    }
    gaps
}

/// Returns adjacent index parts that should be merged.
fn to_merge(parts: &[IndexPart]) -> Option<&[IndexPart]> {
    let size = |part: &IndexPart| PartSize {
        messages: part.messages(),
        table_octets: part.table_octets(),
        text_version: part.text_version(),
    };
    merging::to_merge(&Vec::from_iter(parts.iter().map(size))).map(|merged| &parts[merged])
}
