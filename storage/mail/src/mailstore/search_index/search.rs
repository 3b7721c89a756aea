//! Searches the index of a mailbox.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use memchr::memmem;
use sterna_storage_bodies::BODY_READ_AHEAD_OCTETS;
use sterna_storage_bodies::BodyReader;
use sterna_storage_kv::Read;
use sterna_storage_types::{BodyId, Error, MailboxKey, Result, Uid, UidSet, boxed, spawn_blocking};

use super::origins::read_origins;
use super::records::{INDEX_PARTS, IndexPart};
use super::write::read_parts;
use crate::mailstore::MailStore;
use crate::mailstore::word_tables::doc_set::DocSet;
use crate::mailstore::word_tables::pattern::SearchPattern;
use crate::mailstore::word_tables::word_table::{IndexedMessage, WordTable};
use crate::mailstore::word_tables::word_table_cache::INDEX_LOADS_CONCURRENCY;
use crate::metrics;

/// Ranges of a part that are read in parallel, each of at most `BODY_READ_AHEAD_OCTETS`.
pub const INDEX_READS_CONCURRENCY: usize = 8;
/// Two message texts in an index part are read in one request only if the gap between them is at most this
/// many octets.
const INDEX_TEXT_GAP_OCTETS: u64 = 64 * 1024;

/// A text to look up in the index.
#[derive(Debug, Clone)]
pub struct TextQuery {
    /// The text.
    pub pattern: SearchPattern,
    /// The text in the form that parts of earlier text versions have.
    pub earlier_pattern: SearchPattern,
    /// Whether the header text is searched too, or only the body text.
    pub with_header: bool,
}

/// Result of a search in the index.
#[derive(Debug, Default)]
pub struct IndexAnswer {
    /// The messages that the index covers. All others must be searched directly.
    pub covered: UidSet,
    /// For each query, the covered messages that match it.
    pub matches: Vec<UidSet>,
    /// The covered messages whose text is of an earlier version.
    pub outdated: UidSet,
    /// For the bodies of recent copies, which queries the index of their former mailbox has found in them.
    pub copies: HashMap<BodyId, Vec<bool>>,
}

#[boxed]
impl MailStore {
    /// Looks up texts in the `wanted` messages of a mailbox. If a part of the index cannot be read, its
    /// messages are left out of [`IndexAnswer::covered`]. A damaged or missing part is also removed, so that
    /// its messages are indexed again. Parts of a version after `text_version` are not used.
    pub async fn search_index(
        &self,
        mailbox: MailboxKey,
        text_version: u8,
        queries: &[TextQuery],
        wanted: &UidSet,
    ) -> Result<IndexAnswer> {
        // One transaction reads both, because the origins are removed once a part covers their messages.
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [Read::range(INDEX_PARTS.of(mailbox).range())]);
        let origins = read_origins(&mut tx, mailbox).await?;
        let parts = read_parts(&mut tx, INDEX_PARTS.of(mailbox).range(), true).await?;
        drop(tx);
        self.schedule_after_search(mailbox, &parts, wanted).await;
        let mut answer = self.search_parts(parts, text_version, queries, wanted).await;
        if origins.is_empty() || answer.covered.intersection(wanted).len() == wanted.len() {
            return Ok(answer);
        }
        // Messages with the same body may differ in the fields that delivery has added.
        let in_body: Vec<_> =
            queries.iter().map(|query| TextQuery { with_header: false, ..query.clone() }).collect();
        for (former, copies) in origins {
            let uids: UidSet = copies.iter().map(|(uid, _)| *uid).collect();
            let parts = self.index_parts(former).await?;
            let found = self.search_parts(parts, text_version, &in_body, &uids).await;
            for (uid, body) in copies {
                answer
                    .copies
                    .insert(body, found.matches.iter().map(|matches| matches.contains(uid)).collect());
            }
        }
        Ok(answer)
    }

    async fn search_parts(
        &self,
        mut parts: Vec<IndexPart>,
        text_version: u8,
        queries: &[TextQuery],
        wanted: &UidSet,
    ) -> IndexAnswer {
        let mut answer =
            IndexAnswer { matches: vec![UidSet::new(); queries.len()], ..IndexAnswer::default() };
        let covers = |part: &IndexPart| {
            part.text_version() <= text_version
                && wanted.ranges().any(|uids| *uids.start() <= part.last() && *uids.end() >= part.first)
        };
        parts.retain(covers);
        let searches = parts
            .iter()
            .map(async |part| (part, self.search_part(part, text_version, queries, wanted).await));
        let mut searches = stream::iter(searches.collect::<Vec<_>>()).buffered(INDEX_LOADS_CONCURRENCY);
        while let Some((part, outcome)) = searches.next().await {
            match outcome {
                Ok((table, found)) => {
                    // The start of the part may have been replaced.
                    let is_in_range = |uid: &Uid| *uid >= part.first;
                    let uids = table.messages.iter().map(|message| message.uid).filter(is_in_range);
                    if part.text_version() < text_version {
                        answer.outdated.extend(uids.clone());
                    }
                    answer.covered.extend(uids);
                    for (matches, found) in answer.matches.iter_mut().zip(found) {
                        matches.extend(found.iter().map(|doc| table.messages[doc].uid).filter(is_in_range));
                    }
                }
                Err(error) => self.give_up_part(part, &error).await,
            }
            tokio::task::yield_now().await;
        }
        answer
    }

    /// Handles an error of reading a part. If the part is damaged or missing, removes it so that it is written again.
    pub(super) async fn give_up_part(&self, part: &IndexPart, error: &Error) {
        if !matches!(error, Error::Corrupt(_) | Error::NotFound(_)) {
            tracing::debug!(%error, "search index unavailable, reading messages directly");
            return;
        }
        metrics::index_part_damaged();
        // Meaning: searches in this mailbox take longer, but their results are still complete.
        // Remedy: check the disk if it repeats.
        tracing::warn!(
            %error, mailbox = ?part.mailbox,
            "part of the search index is damaged, it will be rebuilt"
        );
        if let Err(error) = self.remove_index_part(part).await {
            // Meaning: searches in this mailbox take longer, but their results are still complete.
            // Remedy: check the disk if it repeats.
            tracing::warn!(%error, "cannot remove a damaged part of the search index");
        }
    }

    async fn search_part(
        &self,
        part: &IndexPart,
        text_version: u8,
        queries: &[TextQuery],
        wanted: &UidSet,
    ) -> Result<(Arc<WordTable>, Vec<DocSet>)> {
        let table = self.word_table(part).await?;
        let mut matches = Vec::with_capacity(queries.len());
        for TextQuery { pattern, earlier_pattern, with_header } in queries {
            let pattern = if part.text_version() < text_version { earlier_pattern } else { pattern };
            let mut candidates = table.find(pattern)?;
            if !with_header {
                candidates.in_header = DocSet::none(table.messages.len());
            }
            let mut found = DocSet::none(table.messages.len());
            if pattern.is_exact {
                candidates
                    .in_header
                    .iter()
                    .chain(candidates.in_body.iter())
                    .for_each(|doc| found.insert(doc));
            } else {
                let texts = table.messages.iter().enumerate().filter_map(|(doc, message)| {
                    let sections = Sections {
                        header: candidates.in_header.contains(doc),
                        body: candidates.in_body.contains(doc),
                    };
                    let range = text_range(message, sections)?;
                    wanted.contains(message.uid).then_some((doc, range))
                });
                self.verify(part, texts.collect(), &pattern.text, &mut found).await?;
            }
            matches.push(found);
        }
        Ok((table, matches))
    }

    /// Searches the text of messages for the needle, and adds the matching messages to `found`.
    async fn verify(
        &self,
        part: &IndexPart,
        texts: Vec<(usize, Range<u64>)>,
        needle: &str,
        found: &mut DocSet,
    ) -> Result<()> {
        if texts.is_empty() {
            return Ok(());
        }
        let body = self.inner.bodies.for_account(part.mailbox.account).open_body(part.record.body).await?;
        let finder = memmem::Finder::new(needle);
        let batches = batches(texts);
        let reads = batches.into_iter().map(|texts| read_batch(&body, texts));
        let mut reads = stream::iter(reads.collect::<Vec<_>>()).buffered(INDEX_READS_CONCURRENCY);
        while let Some((texts, octets)) = reads.try_next().await? {
            let start = texts[0].1.start;
            for (doc, range) in texts {
                let text = octets.get((range.start - start) as usize..(range.end - start) as usize);
                let text = text.ok_or(Error::Corrupt("text of the search index is too short".into()))?;
                if finder.find(text).is_some() {
                    found.insert(doc);
                }
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Returns a part's word table.
    pub(super) async fn word_table(&self, part: &IndexPart) -> Result<Arc<WordTable>> {
        let id = part.record.body;
        let load = async {
            let body = self.inner.bodies.for_account(part.mailbox.account).open_body(id).await?;
            let octets = read_parallel(&body, part.record.text_octets..part.record.octets).await?;
            let decoded = spawn_blocking(move || WordTable::decode(&octets)).await;
            decoded.map_err(std::io::Error::other)?
        };
        let octets = part.record.octets.saturating_sub(part.record.text_octets);
        self.inner.word_tables.get_or_load(id, octets, load).await
    }
}

/// The sections of a message's text that may contain a pattern.
struct Sections {
    header: bool,
    body: bool,
}

/// Returns the range of octets to read for the given sections of a message's text.
fn text_range(message: &IndexedMessage, sections: Sections) -> Option<Range<u64>> {
    let middle = message.start + u64::from(message.header_octets);
    let end = middle + u64::from(message.body_octets);
    match (sections.header, sections.body) {
        (true, true) => Some(message.start..end),
        (true, false) => Some(message.start..middle),
        (false, true) => Some(middle..end),
        (false, false) => None,
    }
}

type Texts = Vec<(usize, Range<u64>)>;

/// Groups neighbouring texts into batches, each of which is read with one request.
fn batches(texts: Texts) -> Vec<Texts> {
    let mut batches: Vec<Texts> = Vec::new();
    for (doc, range) in texts {
        let joins = |batch: &&mut Texts| {
            let first = batch[0].1.start;
            let last = batch[batch.len() - 1].1.end;
            range.start - last <= INDEX_TEXT_GAP_OCTETS && range.end - first <= BODY_READ_AHEAD_OCTETS
        };
        match batches.last_mut().filter(joins) {
            Some(batch) => batch.push((doc, range)),
            None => batches.push(vec![(doc, range)]),
        }
    }
    batches
}

async fn read_batch(body: &BodyReader, texts: Texts) -> Result<(Texts, Bytes)> {
    let range = texts[0].1.start..texts[texts.len() - 1].1.end;
    let octets = body.read_all(range).await?;
    Ok((texts, octets))
}

/// Reads a long range with several requests at once.
async fn read_parallel(body: &BodyReader, range: Range<u64>) -> Result<Bytes> {
    let starts = range.clone().step_by(BODY_READ_AHEAD_OCTETS as usize);
    let reads: Vec<_> =
        starts.map(|start| body.read_all(start..range.end.min(start + BODY_READ_AHEAD_OCTETS))).collect();
    let mut reads = stream::iter(reads).buffered(INDEX_READS_CONCURRENCY);
    let mut octets = BytesMut::with_capacity((range.end - range.start) as usize);
    while let Some(read) = reads.try_next().await? {
        octets.extend_from_slice(&read);
    }
    Ok(octets.freeze())
}
