//! The chunks of a snapshot: messages stored as columns, and the writer that splits a mailbox into chunks.

use std::iter::repeat_n;
use std::sync::{Arc, OnceLock};

use sterna_storage_types::{Flags, SystemFlag};

use super::flag_sets::{FlagSetId, FlagSetTable};
use super::run::Run;

/// Maximum messages in one chunk of a snapshot. Loading a mailbox can create larger chunks, which are split
/// before their first change. Changing one message copies its chunk (16 octets per message).
pub(super) const SNAPSHOT_CHUNK_MESSAGES: usize = 512;

/// A chunk with fewer messages than this is merged with a neighbour when a snapshot is built.
const SMALL_CHUNK_MESSAGES: usize = SNAPSHOT_CHUNK_MESSAGES / 4;

/// A chunk also keeps its messages in run-length form ([`Run`]) if the runs contain at least this many
/// messages on average. The runs then add at most an eighth to the chunk's memory.
const LONG_RUN_MESSAGES: usize = 16;

/// Maximum messages in a chunk that is kept in run-length form when a mailbox is loaded. These chunks are
/// larger than others, because the time to open a mailbox grows with the number of its chunks. They are split
/// before they are changed.
const LOADED_CHUNK_MESSAGES: usize = 8 * SNAPSHOT_CHUNK_MESSAGES;

/// Messages in order of UID, as columns of equal length.
#[derive(Debug, Default)]
pub(in crate::mailstore) struct Columns {
    pub(in crate::mailstore) uids: Vec<u32>,
    pub(in crate::mailstore) modseqs: Vec<u64>,
    pub(in crate::mailstore) flags: Vec<FlagSetId>,
}

impl Columns {
    pub(in crate::mailstore) fn with_capacity(messages: usize) -> Self {
        Self {
            uids: Vec::with_capacity(messages),
            modseqs: Vec::with_capacity(messages),
            flags: Vec::with_capacity(messages),
        }
    }

    pub(in crate::mailstore) fn from_runs(runs: &[Run]) -> Self {
        let mut columns = Self::with_capacity(runs.iter().map(|run| run.length as usize).sum());
        for run in runs {
            columns.uids.extend(run.uid..=run.last_uid());
            columns.modseqs.extend((0..run.length).map(|at| run.modseq_at(at)));
            columns.flags.extend(repeat_n(run.flags, run.length as usize));
        }
        columns
    }

    pub(in crate::mailstore) fn len(&self) -> usize {
        self.uids.len()
    }

    pub(in crate::mailstore) fn push(&mut self, uid: u32, modseq: u64, flags: FlagSetId) {
        self.uids.push(uid);
        self.modseqs.push(modseq);
        self.flags.push(flags);
    }

    fn extend(&mut self, from: &Self, begin: usize, end: usize) {
        self.uids.extend_from_slice(&from.uids[begin..end]);
        self.modseqs.extend_from_slice(&from.modseqs[begin..end]);
        self.flags.extend_from_slice(&from.flags[begin..end]);
    }

    fn shrink(&mut self) {
        self.uids.shrink_to_fit();
        self.modseqs.shrink_to_fit();
        self.flags.shrink_to_fit();
    }

    fn count(&self, table: &FlagSetTable, wanted: impl Fn(&Flags) -> bool) -> u32 {
        // Neighbouring messages mostly have equal flags, so look the flags up only once per run.
        let runs = self.flags.chunk_by(|one, other| one == other);
        runs.filter(|run| wanted(table.set(run[0]))).map(|run| run.len() as u32).sum()
    }
}

/// Consecutive messages of a snapshot. A snapshot never contains an empty chunk.
#[derive(Debug)]
pub(in crate::mailstore) struct Chunk {
    /// The messages as columns. If not set, they are computed from `runs` on first use. Opening a mailbox
    /// does not compute them, because it needs only the totals of each chunk.
    columns: OnceLock<Columns>,
    runs: Box<[Run]>,
    messages: u32,
    first_uid: u32,
    last_uid: u32,
    pub(in crate::mailstore) highest_modseq: u64,
    pub(in crate::mailstore) unseen: u32,
    pub(in crate::mailstore) deleted: u32,
}

fn is_unseen(flags: &Flags) -> bool {
    !flags.contains(SystemFlag::Seen)
}

fn is_deleted(flags: &Flags) -> bool {
    flags.contains(SystemFlag::Deleted)
}

fn are_long(runs: &[Run], messages: usize) -> bool {
    runs.len() * LONG_RUN_MESSAGES <= messages
}

impl Chunk {
    pub(in crate::mailstore) fn len(&self) -> usize {
        self.messages as usize
    }

    pub(in crate::mailstore) fn first_uid(&self) -> u32 {
        self.first_uid
    }

    pub(in crate::mailstore) fn last_uid(&self) -> u32 {
        self.last_uid
    }

    #[inline]
    pub(in crate::mailstore) fn columns(&self) -> &Columns {
        self.columns.get_or_init(|| Columns::from_runs(&self.runs))
    }

    /// Returns the position of the first message without `\Seen`.
    pub(in crate::mailstore) fn first_unseen(&self, table: &FlagSetTable) -> Option<u32> {
        let is_seen = |flags: FlagSetId| !is_unseen(table.set(flags));
        (self.unseen > 0).then(|| match self.columns.get() {
            Some(columns) => columns.flags.iter().take_while(|flags| is_seen(**flags)).count() as u32,
            None => self.runs.iter().take_while(|run| is_seen(run.flags)).map(|run| run.length).sum(),
        })
    }

    /// Splits a large chunk of runs into chunks of the usual size. Returns `None` for any other chunk.
    pub(in crate::mailstore) fn split(&self, table: &FlagSetTable) -> Option<Vec<Arc<Self>>> {
        (self.len() > SNAPSHOT_CHUNK_MESSAGES && !self.runs.is_empty()).then(|| split_runs(&self.runs, table))
    }

    pub(in crate::mailstore) fn new(mut columns: Columns, table: &FlagSetTable) -> Self {
        columns.shrink();
        Self {
            runs: Box::default(),
            messages: columns.len() as u32,
            first_uid: columns.uids.first().copied().unwrap_or(0),
            last_uid: columns.uids.last().copied().unwrap_or(0),
            highest_modseq: columns.modseqs.iter().copied().max().unwrap_or(0),
            unseen: columns.count(table, is_unseen),
            deleted: columns.count(table, is_deleted),
            columns: columns.into(),
        }
    }

    fn from_runs(runs: &[Run], table: &FlagSetTable) -> Self {
        let count = |wanted: fn(&Flags) -> bool| -> u32 {
            runs.iter().filter(|run| wanted(table.set(run.flags))).map(|run| run.length).sum()
        };
        let messages = count(|_| true);
        if !are_long(runs, messages as usize) {
            return Self::new(Columns::from_runs(runs), table);
        }
        Self {
            columns: OnceLock::new(),
            runs: runs.into(),
            messages,
            first_uid: runs.first().map_or(0, |run| run.uid),
            last_uid: runs.last().map_or(0, Run::last_uid),
            highest_modseq: runs.iter().map(Run::highest_modseq).max().unwrap_or(0),
            unseen: count(is_unseen),
            deleted: count(is_deleted),
        }
    }
}

/// Collects runs into groups with a fixed number of messages.
#[derive(Default)]
struct RunGroup {
    runs: Vec<Run>,
    messages: u32,
}

impl RunGroup {
    /// Appends a run. Whenever the group reaches `size` messages, passes it to `full` and empties it.
    fn push(&mut self, run: Run, size: usize, mut full: impl FnMut(&[Run])) {
        let mut rest = Some(run);
        while let Some(run) = rest {
            let fitting;
            (fitting, rest) = run.split(size as u32 - self.messages);
            self.runs.push(fitting);
            self.messages += fitting.length;
            if self.messages as usize == size {
                full(&self.runs);
                self.runs.clear();
                self.messages = 0;
            }
        }
    }
}

/// Splits runs into chunks of the usual size.
fn split_runs(runs: &[Run], table: &FlagSetTable) -> Vec<Arc<Chunk>> {
    let mut chunks = Vec::new();
    let mut open = RunGroup::default();
    let mut seal = |runs: &[Run]| chunks.push(Arc::new(Chunk::from_runs(runs, table)));
    for run in runs {
        open.push(*run, SNAPSHOT_CHUNK_MESSAGES, &mut seal);
    }
    if open.messages > 0 {
        seal(&open.runs);
    }
    chunks
}

/// Splits the runs of a whole mailbox into chunks.
#[derive(Default)]
pub(in crate::mailstore) struct RunWriter {
    chunks: Vec<Arc<Chunk>>,
    open: RunGroup,
}

impl RunWriter {
    /// Appends messages. Their UIDs must be higher than all UIDs appended before.
    pub(in crate::mailstore) fn push(&mut self, run: Run, table: &FlagSetTable) {
        self.open.push(run, LOADED_CHUNK_MESSAGES, |runs| {
            if are_long(runs, LOADED_CHUNK_MESSAGES) {
                self.chunks.push(Arc::new(Chunk::from_runs(runs, table)));
            } else {
                self.chunks.extend(split_runs(runs, table));
            }
        });
    }

    pub(in crate::mailstore) fn finish(mut self, table: &FlagSetTable) -> Vec<Arc<Chunk>> {
        self.chunks.extend(split_runs(&self.open.runs, table));
        self.chunks
    }
}

/// Builds chunks in order of UID.
pub(in crate::mailstore) struct ChunkWriter<'a> {
    table: &'a FlagSetTable,
    chunks: Vec<Arc<Chunk>>,
    open: Columns,
}

impl<'a> ChunkWriter<'a> {
    pub(in crate::mailstore) fn new(table: &'a FlagSetTable, chunks: usize) -> Self {
        Self { table, chunks: Vec::with_capacity(chunks), open: Columns::default() }
    }

    pub(in crate::mailstore) fn push(&mut self, uid: u32, modseq: u64, flags: FlagSetId) {
        self.open.push(uid, modseq, flags);
        if self.open.len() >= SNAPSHOT_CHUNK_MESSAGES {
            self.seal();
        }
    }

    /// Splits the messages of a whole mailbox into chunks.
    pub(in crate::mailstore) fn split(table: &'a FlagSetTable, columns: &Columns) -> Vec<Arc<Chunk>> {
        let mut writer = Self::new(table, columns.len().div_ceil(SNAPSHOT_CHUNK_MESSAGES));
        for begin in (0..columns.len()).step_by(SNAPSHOT_CHUNK_MESSAGES) {
            writer.open.extend(columns, begin, columns.len().min(begin + SNAPSHOT_CHUNK_MESSAGES));
            writer.seal();
        }
        writer.finish()
    }

    /// Appends an existing chunk without copying it, unless it can be merged with a small neighbour.
    pub(in crate::mailstore) fn push_chunk(&mut self, chunk: &Arc<Chunk>) {
        if self.open.len() > 0
            && self.open.len().min(chunk.len()) < SMALL_CHUNK_MESSAGES
            && self.open.len() + chunk.len() <= SNAPSHOT_CHUNK_MESSAGES
        {
            return self.copy(chunk);
        }
        self.seal();
        self.chunks.push(Arc::clone(chunk));
    }

    // Copies a chunk's messages, which must fit into the open chunk.
    fn copy(&mut self, chunk: &Chunk) {
        self.open.extend(chunk.columns(), 0, chunk.len());
    }

    /// Reopens the last chunk if it is not full, so that further messages are appended to it.
    pub(in crate::mailstore) fn reopen_last(&mut self) {
        if self.open.len() == 0
            && let Some(chunk) = self.chunks.pop_if(|chunk| chunk.len() < SNAPSHOT_CHUNK_MESSAGES)
        {
            self.copy(&chunk);
        }
    }

    fn seal(&mut self) {
        if self.open.len() > 0 {
            self.chunks.push(Arc::new(Chunk::new(std::mem::take(&mut self.open), self.table)));
        }
    }

    pub(in crate::mailstore) fn finish(mut self) -> Vec<Arc<Chunk>> {
        self.seal();
        self.chunks
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use sterna_storage_types::SystemFlags;

    use super::*;
    use crate::mailstore::records::keywords::{KeywordTable, StoredFlags};

    proptest! {
        #[test]
        fn chunks_of_runs_equal_chunks_of_columns(
            shapes in prop::collection::vec((1u32..5, prop_oneof![1u32..4, 1u32..900, 1u32..9_000], 90_000u64..99_999, -3i64..4, 0u8..32), 0..12),
        ) {
            let mut table = FlagSetTable::default();
            let mut writer = RunWriter::default();
            let mut columns = Columns::default();
            let mut uid = 0;
            for (gap, length, modseq, step, system) in shapes {
                let stored = StoredFlags { system: SystemFlags::from_bits(system), keywords: Default::default() };
                let flags = table.intern(&stored, &KeywordTable::default());
                uid += gap;
                writer.push(Run { uid, modseq, length, step, flags }, &table);
                (0..length).for_each(|at| columns.push(uid + at, modseq.wrapping_add_signed(step * i64::from(at)), flags));
                uid += length - 1;
            }
            let content = |chunks: Vec<Arc<Chunk>>| -> Vec<String> {
                let totals = |one: &Chunk| (one.len(), one.first_uid, one.last_uid, one.highest_modseq, one.unseen, one.deleted);
                chunks.iter().map(|one| format!("{:?} {:?}", totals(one), one.columns())).collect()
            };
            let loaded = writer.finish(&table);
            for chunk in &loaded {
                let from_runs = chunk.first_unseen(&table);
                let expected = chunk.columns().flags.iter().position(|flags| is_unseen(table.set(*flags)));
                prop_assert_eq!(from_runs, expected.map(|at| at as u32));
                prop_assert_eq!(chunk.first_unseen(&table), from_runs);
            }
            let split = loaded.into_iter().flat_map(|chunk| chunk.split(&table).unwrap_or_else(|| vec![chunk]));
            prop_assert_eq!(content(split.collect()), content(ChunkWriter::split(&table, &columns)));
        }
    }
}
