//! Compares two snapshots, skipping the chunks that they share. Computes what to report to a client that
//! knows the older snapshot. Also builds a snapshot that still contains the expunged messages, for commands
//! that must not report expunges (RFC 9051 §7.5.1).

use std::cmp::Ordering;
use std::sync::Arc;

use sterna_storage_types::{Uid, UidSet};

use super::chunk::{Chunk, ChunkWriter};
use super::flag_sets::{FlagSetId, FlagSetTable};
use super::snapshot::Snapshot;

/// Differences between an older snapshot and a newer one. They must be reported to the client in this order:
/// expunges, number of messages, flags.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SnapshotDiff {
    /// Sequence numbers of the expunged messages in the older snapshot. They descend, so that each number is
    /// still valid when the expunges are reported one by one.
    pub expunged: Vec<u32>,
    /// UIDs of the expunged messages.
    pub expunged_uids: UidSet,
    /// Messages that are in both snapshots but with different MODSEQs, as ascending sequence numbers in the
    /// newer snapshot.
    pub flags: Vec<u32>,
    /// Number of messages that only the newer snapshot has.
    pub added: u32,
    /// Number of messages in the newer snapshot.
    pub exists: u32,
    /// Whether the mailbox has new keywords.
    pub keywords: bool,
}

impl SnapshotDiff {
    /// Whether there is nothing to report.
    pub fn is_empty(&self) -> bool {
        self.expunged.is_empty() && self.flags.is_empty() && self.added == 0 && !self.keywords
    }
}

/// A message in one of the two snapshots.
#[derive(Clone, Copy)]
struct EntryAt<'a> {
    chunk: &'a Chunk,
    at: usize,
    // Sequence number in its snapshot, from 1.
    sequence: u32,
}

impl EntryAt<'_> {
    fn uid(&self) -> u32 {
        self.chunk.columns().uids[self.at]
    }

    fn modseq(&self) -> u64 {
        self.chunk.columns().modseqs[self.at]
    }

    fn flags(&self) -> FlagSetId {
        self.chunk.columns().flags[self.at]
    }
}

/// One step in the merge of two snapshots.
enum MergeItem<'a> {
    // A chunk that is the same in both snapshots.
    Shared(&'a Arc<Chunk>),
    // A message that is in both snapshots: its older entry and its newer entry.
    Both(EntryAt<'a>, EntryAt<'a>),
    OnlyOlder(EntryAt<'a>),
    OnlyNewer(EntryAt<'a>),
}

// A position in a snapshot.
struct Cursor<'a> {
    chunks: &'a [Arc<Chunk>],
    at: usize,
    sequence: u32,
}

impl<'a> Cursor<'a> {
    fn new(snapshot: &'a Snapshot) -> Self {
        Self { chunks: &snapshot.chunks, at: 0, sequence: 1 }
    }

    // Returns the current chunk if the cursor is at its first message.
    fn whole_chunk(&self) -> Option<&'a Arc<Chunk>> {
        self.chunks.first().filter(|_| self.at == 0)
    }

    fn skip_chunk(&mut self) {
        self.sequence += self.chunks[0].len() as u32;
        self.chunks = &self.chunks[1..];
    }

    fn place(&self) -> Option<EntryAt<'a>> {
        Some(EntryAt { chunk: self.chunks.first()?, at: self.at, sequence: self.sequence })
    }

    fn advance(&mut self) {
        self.at += 1;
        self.sequence += 1;
        if self.at == self.chunks[0].len() {
            self.chunks = &self.chunks[1..];
            self.at = 0;
        }
    }
}

// Merges two snapshots in order of UID.
struct MergeWalk<'a> {
    older: Cursor<'a>,
    newer: Cursor<'a>,
}

impl<'a> MergeWalk<'a> {
    fn new(older: &'a Snapshot, newer: &'a Snapshot) -> Self {
        Self { older: Cursor::new(older), newer: Cursor::new(newer) }
    }
}

impl<'a> Iterator for MergeWalk<'a> {
    type Item = MergeItem<'a>;

    fn next(&mut self) -> Option<MergeItem<'a>> {
        if let (Some(known), Some(chunk)) = (self.older.whole_chunk(), self.newer.whole_chunk())
            && Arc::ptr_eq(known, chunk)
        {
            self.older.skip_chunk();
            self.newer.skip_chunk();
            return Some(MergeItem::Shared(chunk));
        }
        let met = match (self.older.place(), self.newer.place()) {
            (None, None) => return None,
            (Some(known), None) => MergeItem::OnlyOlder(known),
            (None, Some(new)) => MergeItem::OnlyNewer(new),
            (Some(known), Some(new)) => match known.uid().cmp(&new.uid()) {
                Ordering::Less => MergeItem::OnlyOlder(known),
                Ordering::Equal => MergeItem::Both(known, new),
                Ordering::Greater => MergeItem::OnlyNewer(new),
            },
        };
        if !matches!(met, MergeItem::OnlyNewer(_)) {
            self.older.advance();
        }
        if !matches!(met, MergeItem::OnlyOlder(_)) {
            self.newer.advance();
        }
        Some(met)
    }
}

impl Snapshot {
    /// Returns the changes that a client with the snapshot `self` needs in order to reach `newer`.
    pub fn diff(&self, newer: &Self) -> SnapshotDiff {
        let mut changes = SnapshotDiff {
            exists: newer.len(),
            keywords: self.keywords().len() != newer.keywords().len(),
            ..Default::default()
        };
        for met in MergeWalk::new(self, newer) {
            match met {
                MergeItem::Shared(_) => {}
                MergeItem::Both(known, new) if known.modseq() == new.modseq() => {}
                MergeItem::Both(_, new) => changes.flags.push(new.sequence),
                MergeItem::OnlyOlder(known) => {
                    changes.expunged.push(known.sequence);
                    changes.expunged_uids.extend(Uid::new(known.uid()));
                }
                MergeItem::OnlyNewer(_) => changes.added += 1,
            }
        }
        changes.expunged.reverse();
        changes
    }

    /// Returns `newer`, plus the messages of `self` that have been expunged in the meantime. Used for
    /// commands during which EXPUNGE must not be sent.
    pub fn without_expunges(&self, newer: &Arc<Self>) -> Arc<Self> {
        if self.shares_uids_by_chunk(newer) {
            return Arc::clone(newer);
        }
        let mut table = Arc::clone(&newer.table);
        let kept = self.kept_flags(newer, &mut table);
        if kept.is_empty() {
            return Arc::clone(newer);
        }
        let mut kept = kept.into_iter();
        let mut writer = ChunkWriter::new(&table, newer.chunks.len() + 1);
        for met in MergeWalk::new(self, newer) {
            match met {
                MergeItem::Shared(chunk) => writer.push_chunk(chunk),
                MergeItem::OnlyOlder(known) => {
                    let flags = kept.next().expect("one flag set per expunged message");
                    writer.push(known.uid(), known.modseq(), flags);
                }
                MergeItem::Both(_, new) | MergeItem::OnlyNewer(new) => {
                    writer.push(new.uid(), new.modseq(), new.flags())
                }
            }
        }
        let chunks = writer.finish();
        let mut merged = Self::clone(newer);
        merged.table = table;
        Arc::new(merged.with_chunks(chunks))
    }

    // Whether each chunk has the same UIDs in both snapshots, as after most changes of flags.
    fn shares_uids_by_chunk(&self, other: &Self) -> bool {
        let mut pairs = self.chunks.iter().zip(&other.chunks);
        self.len() == other.len()
            && self.chunks.len() == other.chunks.len()
            && pairs.all(|(own, other)| Arc::ptr_eq(own, other) || own.columns().uids == other.columns().uids)
    }

    // For each message that is in `self` but not in `newer`, returns the id of its flag set in `table`.
    fn kept_flags(&self, newer: &Self, table: &mut Arc<FlagSetTable>) -> Vec<FlagSetId> {
        let kept = MergeWalk::new(self, newer).filter_map(|met| match met {
            MergeItem::OnlyOlder(known) => Some(self.table.stored(known.flags())),
            MergeItem::Shared(_) | MergeItem::Both(..) | MergeItem::OnlyNewer(_) => None,
        });
        let intern = |stored| {
            let known = table.find(stored);
            known.unwrap_or_else(|| Arc::make_mut(table).intern(stored, &newer.keywords))
        };
        kept.map(intern).collect()
    }
}
