//! An immutable list of a mailbox's UIDs, MODSEQs and flags at one HIGHESTMODSEQ. It consists of compact
//! chunks, which successive snapshots share.

use std::ops::RangeInclusive;
use std::sync::Arc;

use sterna_storage_types::{Flags, Keyword, ModSeq, Uid, UidSet};

use super::chunk::{Chunk, ChunkWriter, Columns};
use super::flag_sets::{FlagSetId, FlagSetTable};
use crate::mailstore::records::keywords::KeywordTable;
use crate::mailstore::records::loss_epoch::reliable_since;

/// Memory per message of a snapshot, in octets: UID, MODSEQ and flag set id.
pub(crate) const VIEW_MESSAGE_OCTETS: u64 = 16;
/// Memory per keyword in each flag set of a snapshot, in octets.
const VIEW_KEYWORD_OCTETS: u64 = 64;

/// A change to a range of UIDs: the messages got new flags or were expunged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::mailstore) struct RangeEdit {
    pub(in crate::mailstore) first: u32,
    pub(in crate::mailstore) last: u32,
    pub(in crate::mailstore) modseq: u64,
    /// The flags after the change; `None` if the messages were expunged.
    pub(in crate::mailstore) flags: Option<FlagSetId>,
}

/// All differences between a snapshot and the next one.
#[derive(Debug)]
pub(in crate::mailstore) struct SnapshotUpdate {
    /// The edited ranges, ascending and disjoint.
    pub(in crate::mailstore) edits: Vec<RangeEdit>,
    /// Contains the flag sets of all edits and all messages.
    pub(in crate::mailstore) table: Arc<FlagSetTable>,
    pub(in crate::mailstore) keywords: Arc<KeywordTable>,
    pub(in crate::mailstore) uid_next: u32,
    pub(in crate::mailstore) highest_modseq: ModSeq,
}

/// A message in a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessageEntry<'a> {
    /// Sequence number, from 1.
    pub sequence: u32,
    /// Its UID.
    pub uid: Uid,
    /// MODSEQ of the last change.
    pub modseq: ModSeq,
    /// Number of its flag set.
    pub flags_id: FlagSetId,
    /// Its flags.
    pub flags: &'a Arc<Flags>,
}

/// The messages of a mailbox at one moment. Immutable; the next snapshot is cheap to derive.
#[derive(Debug, Clone)]
pub struct Snapshot {
    /// The mailbox's UIDVALIDITY.
    pub uid_validity: u32,
    /// UIDNEXT, which is greater than every UID in the snapshot.
    pub uid_next: u32,
    /// HIGHESTMODSEQ. No message or expunge that the snapshot includes has a higher MODSEQ.
    pub highest_modseq: ModSeq,
    pub(in crate::mailstore) table: Arc<FlagSetTable>,
    pub(in crate::mailstore) keywords: Arc<KeywordTable>,
    pub(in crate::mailstore) chunks: Vec<Arc<Chunk>>,
    // Number of messages before each chunk.
    pub(in crate::mailstore) starts: Vec<u32>,
    messages: u32,
    unseen: u32,
    deleted: u32,
}

impl Snapshot {
    /// Returns the snapshot of a mailbox without messages.
    pub(in crate::mailstore) fn empty(uid_validity: u32) -> Self {
        Self {
            uid_validity,
            uid_next: 1,
            highest_modseq: ModSeq(0),
            table: Arc::default(),
            keywords: Arc::default(),
            chunks: Vec::new(),
            starts: Vec::new(),
            messages: 0,
            unseen: 0,
            deleted: 0,
        }
    }

    /// Replaces the messages.
    pub(in crate::mailstore) fn with_chunks(mut self, chunks: Vec<Arc<Chunk>>) -> Self {
        let mut messages = 0;
        let mut unseen = 0;
        let mut deleted = 0;
        self.starts = Vec::with_capacity(chunks.len());
        for chunk in &chunks {
            self.starts.push(messages);
            messages += chunk.len() as u32;
            unseen += chunk.unseen;
            deleted += chunk.deleted;
        }
        self.chunks = chunks;
        (self.messages, self.unseen, self.deleted) = (messages, unseen, deleted);
        self
    }

    /// Returns the next snapshot.
    pub(in crate::mailstore) fn advanced(&self, advance: SnapshotUpdate) -> Self {
        let mut writer = ChunkWriter::new(&advance.table, self.chunks.len() + 1);
        let mut edits = &advance.edits[..];
        for chunk in &self.chunks {
            advance_chunk(chunk, &mut edits, &advance.table, &mut writer);
        }
        let last = self.chunks.last().map_or(0, |chunk| chunk.last_uid());
        for edit in edits.iter().filter(|edit| edit.last > last) {
            if let Some(flags) = edit.flags {
                writer.reopen_last();
                (edit.first.max(last + 1)..=edit.last).for_each(|uid| writer.push(uid, edit.modseq, flags));
            }
        }
        let chunks = writer.finish();
        Self {
            uid_next: advance.uid_next,
            highest_modseq: advance.highest_modseq,
            table: advance.table,
            keywords: advance.keywords,
            ..Self::empty(self.uid_validity)
        }
        .with_chunks(chunks)
    }

    /// Number of messages.
    pub fn len(&self) -> u32 {
        self.messages
    }

    /// Estimates the memory that the snapshot takes.
    pub(in crate::mailstore) fn octets(&self) -> u64 {
        VIEW_MESSAGE_OCTETS * u64::from(self.messages) + VIEW_KEYWORD_OCTETS * self.table.keywords()
    }

    /// Estimates the memory that the snapshot does not share with another one of its mailbox.
    pub fn octets_apart_from(&self, other: &Self) -> u64 {
        let mut others = other.chunks.iter().peekable();
        let mut messages = 0;
        for chunk in &self.chunks {
            while others.next_if(|known| known.first_uid() < chunk.first_uid()).is_some() {}
            if others.next_if(|known| Arc::ptr_eq(known, chunk)).is_none() {
                messages += chunk.len() as u64;
            }
        }
        let keywords = if Arc::ptr_eq(&self.table, &other.table) { 0 } else { self.table.keywords() };
        VIEW_MESSAGE_OCTETS * (messages + self.chunks.len() as u64) + VIEW_KEYWORD_OCTETS * keywords
    }

    /// Whether there are no messages.
    pub fn is_empty(&self) -> bool {
        self.messages == 0
    }

    /// Number of messages without `\Seen`.
    pub fn unseen(&self) -> u32 {
        self.unseen
    }

    /// Number of messages with `\Deleted`.
    pub fn deleted(&self) -> u32 {
        self.deleted
    }

    /// The sequence number of the first message without `\Seen`.
    pub fn first_unseen(&self) -> Option<u32> {
        let mut chunks = self.chunks.iter().zip(&self.starts);
        chunks.find_map(|(chunk, before)| Some(before + chunk.first_unseen(&self.table)? + 1))
    }

    /// Every keyword that the mailbox ever used (FLAGS response, RFC 9051 §7.3.5).
    pub fn keywords(&self) -> &[Keyword] {
        self.keywords.keywords()
    }

    /// Number of flag sets that the view has seen. Every [`FlagSetId`] of this snapshot is smaller.
    pub fn flag_set_count(&self) -> usize {
        self.table.len()
    }

    /// Returns the flag set with this id. The id must come from this snapshot.
    pub fn flags(&self, id: FlagSetId) -> &Arc<Flags> {
        self.table.set(id)
    }

    fn message(&self, chunk: usize, at: usize) -> MessageEntry<'_> {
        entry(self, self.chunks[chunk].columns(), chunk, at)
    }

    fn messages_from(&self, chunk: usize, at: usize) -> Messages<'_> {
        Messages::new(self, chunk, at)
    }

    fn position(&self, sequence: u32) -> Option<(usize, usize)> {
        let before = sequence.checked_sub(1).filter(|before| *before < self.messages)?;
        let chunk = self.starts.partition_point(|start| *start <= before) - 1;
        Some((chunk, (before - self.starts[chunk]) as usize))
    }

    // Returns the position of the first message with at least this UID, or the position after the last chunk
    // if there is no such message.
    fn position_from_uid(&self, uid: u32) -> (usize, usize) {
        let chunk = self.chunks.partition_point(|chunk| chunk.last_uid() < uid);
        let at = self
            .chunks
            .get(chunk)
            .map_or(0, |chunk| chunk.columns().uids.partition_point(|known| *known < uid));
        (chunk, at)
    }

    /// Returns the message with this sequence number.
    pub fn by_sequence(&self, sequence: u32) -> Option<MessageEntry<'_>> {
        self.position(sequence).map(|(chunk, at)| self.message(chunk, at))
    }

    /// The last message.
    pub fn last(&self) -> Option<MessageEntry<'_>> {
        self.by_sequence(self.messages)
    }

    /// Returns the sequence number of the message with this UID.
    pub fn sequence_of(&self, uid: Uid) -> Option<u32> {
        self.by_uid(uid).map(|message| message.sequence)
    }

    /// Returns the message with this UID.
    pub fn by_uid(&self, uid: Uid) -> Option<MessageEntry<'_>> {
        let (chunk, at) = self.position_from_uid(uid.get());
        let known = *self.chunks.get(chunk)?.columns().uids.get(at)?;
        (known == uid.get()).then(|| self.message(chunk, at))
    }

    /// Returns the messages with these sequence numbers, ascending. Numbers beyond the end are ignored.
    pub fn iter(&self, sequences: RangeInclusive<u32>) -> impl Iterator<Item = MessageEntry<'_>> {
        let first = (*sequences.start()).max(1);
        let last = (*sequences.end()).min(self.messages);
        let (chunk, at) = self.position(first).unwrap_or((self.chunks.len(), 0));
        self.messages_from(chunk, at).take((last + 1).saturating_sub(first) as usize)
    }

    /// Adds the UIDs of the messages with these sequence numbers to `uids`. Each batch of adjacent UIDs is
    /// added as one range. Numbers beyond the end are ignored.
    pub fn collect_uids(&self, sequences: RangeInclusive<u32>, uids: &mut UidSet) {
        const BATCH: u32 = 256;
        let end = self.messages.min(*sequences.end());
        for first in (*sequences.start()..=end).step_by(BATCH as usize) {
            let last = end.min(first.saturating_add(BATCH - 1));
            match self.by_sequence(first).zip(self.by_sequence(last)) {
                Some((low, high)) if high.uid.get() - low.uid.get() == last - first => {
                    uids.insert_range(low.uid..=high.uid);
                }
                _ => uids.extend(self.iter(first..=last).map(|message| message.uid)),
            }
        }
    }

    /// All messages, ascending.
    pub fn messages(&self) -> impl Iterator<Item = MessageEntry<'_>> {
        self.messages_from(0, 0)
    }

    /// Returns the messages with UIDs in the set, ascending.
    pub fn messages_in<'a>(&'a self, set: &'a UidSet) -> impl Iterator<Item = MessageEntry<'a>> + 'a {
        let mut ranges = set.ranges();
        let mut messages = self.messages_from(self.chunks.len(), 0);
        let mut last = Uid::MAX;
        std::iter::from_fn(move || {
            loop {
                if let Some(message) = messages.next().filter(|message| message.uid <= last) {
                    return Some(message);
                }
                let range = ranges.next()?;
                let (chunk, at) = self.position_from_uid(range.start().get());
                messages = Messages::new(self, chunk, at);
                last = *range.end();
            }
        })
    }

    /// Returns the UIDs in `set` that belong to no message of this snapshot.
    pub fn missing(&self, set: &UidSet) -> UidSet {
        let mut missing = UidSet::new();
        for range in set.ranges() {
            let mut next = Some(*range.start());
            let (chunk, at) = self.position_from_uid(range.start().get());
            for message in self.messages_from(chunk, at).take_while(|message| message.uid <= *range.end()) {
                if let Some(first) = next.filter(|first| *first < message.uid) {
                    let before = Uid::new(message.uid.get() - 1);
                    missing.insert_range(first..=before.expect("at least `first`"));
                }
                next = Uid::new(message.uid.get().saturating_add(1)).filter(|next| *next > message.uid);
            }
            if let Some(first) = next.filter(|first| first <= range.end()) {
                missing.insert_range(first..=*range.end());
            }
        }
        missing
    }

    /// Returns the MODSEQ to use when a client asks for the changes after `since`. The result is `since`
    /// itself, or 0 if data was lost after `since`. After such a loss the client may have seen changes that
    /// no longer exist (`docs/develop/decisions.md#skipped-ids`).
    pub fn certain(&self, since: ModSeq) -> ModSeq {
        reliable_since(since, self.highest_modseq)
    }

    /// Returns the messages changed after `since`, in ascending order. If data was lost after `since`,
    /// returns all messages. Skips chunks without changes.
    pub fn changed_since(&self, since: ModSeq) -> impl Iterator<Item = MessageEntry<'_>> {
        let since = self.certain(since);
        let changed = move |index: &usize| self.chunks[*index].highest_modseq > since.0;
        (0..self.chunks.len())
            .filter(changed)
            .flat_map(move |index| (0..self.chunks[index].len()).map(move |at| self.message(index, at)))
            .filter(move |message| message.modseq > since)
    }
}

// Appends the chunk to `writer` with the edits applied, and copies only the edited parts of the chunk.
// Advances `edits` past the edits that end before the chunk's first UID.
fn advance_chunk(
    chunk: &Arc<Chunk>,
    edits: &mut &[RangeEdit],
    table: &FlagSetTable,
    writer: &mut ChunkWriter<'_>,
) {
    let past = edits.iter().take_while(|edit| edit.last < chunk.first_uid()).count();
    *edits = &edits[past..];
    if edits.first().is_none_or(|edit| edit.first > chunk.last_uid()) {
        writer.push_chunk(chunk);
    } else if let Some(parts) = chunk.split(table) {
        parts.iter().for_each(|part| advance_chunk(part, edits, table, writer));
    } else {
        edit_chunk(chunk, edits, writer);
    }
}

// Writes the chunk's messages with the edits applied. Edits beyond the chunk are left for the next chunk.
fn edit_chunk(chunk: &Chunk, mut edits: &[RangeEdit], writer: &mut ChunkWriter<'_>) {
    let columns = chunk.columns();
    for at in 0..chunk.len() {
        let uid = columns.uids[at];
        while edits.first().is_some_and(|edit| edit.last < uid) {
            edits = &edits[1..];
        }
        match edits.first().filter(|edit| edit.first <= uid) {
            Some(RangeEdit { flags: Some(flags), modseq, .. }) => writer.push(uid, *modseq, *flags),
            Some(RangeEdit { flags: None, .. }) => {}
            None => writer.push(uid, columns.modseqs[at], columns.flags[at]),
        }
    }
}

/// The messages from a position to the end of the snapshot. FETCH, SEARCH and SORT iterate over whole
/// mailboxes, and nested iterator adapters would take most of their time.
struct Messages<'a> {
    snapshot: &'a Snapshot,
    chunk: usize,
    /// The columns of `chunk`; `None` after the last chunk.
    columns: Option<&'a Columns>,
    at: usize,
}

impl<'a> Messages<'a> {
    /// Begins with message number `at` of a chunk. Both count from 0.
    fn new(snapshot: &'a Snapshot, chunk: usize, at: usize) -> Self {
        Self { snapshot, chunk, columns: snapshot.chunks.get(chunk).map(|chunk| chunk.columns()), at }
    }
}

impl<'a> Iterator for Messages<'a> {
    type Item = MessageEntry<'a>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.at == self.columns?.uids.len() {
            *self = Self::new(self.snapshot, self.chunk + 1, 0);
        }
        let message = entry(self.snapshot, self.columns?, self.chunk, self.at);
        self.at += 1;
        Some(message)
    }
}

/// Returns message number `at` of a chunk. `columns` are the columns of that chunk.
#[inline]
fn entry<'a>(snapshot: &'a Snapshot, columns: &Columns, chunk: usize, at: usize) -> MessageEntry<'a> {
    MessageEntry {
        sequence: snapshot.starts[chunk] + at as u32 + 1,
        uid: Uid::new(columns.uids[at]).expect("no message has UID 0"),
        modseq: ModSeq(columns.modseqs[at]),
        flags_id: columns.flags[at],
        flags: snapshot.table.set(columns.flags[at]),
    }
}
