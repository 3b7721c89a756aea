//! Derives a user's snapshots of a mailbox from the snapshots that all users share. The user's own `\Seen`
//! flag replaces the common flag, and changes to the user's flag raise the MODSEQ of the message.
//!
//! The snapshot and the user's flags must belong to the same HIGHESTMODSEQ. So the flags are read after the
//! snapshot, and both are read again if the user has changed something between the two reads.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use sterna_storage_types::{SystemFlag, SystemFlags};

use super::chunk::{Chunk, Columns, SNAPSHOT_CHUNK_MESSAGES};
use super::flag_sets::{FlagSetId, FlagSetTable};
use super::snapshot::Snapshot;
use super::update::has_spare_flag_sets;
use crate::mailstore::records::keywords::StoredFlags;
use crate::mailstore::records::own_seen::{BLOCK_UIDS, SeenBlock};

const SEEN: SystemFlags = SystemFlags::EMPTY.with(SystemFlag::Seen);

/// Returns these flags with or without `\Seen`.
pub(in crate::mailstore) fn with_seen(flags: &StoredFlags, seen: bool) -> StoredFlags {
    let others = flags.system.minus(SEEN);
    let system = if seen { others.union(SEEN) } else { others };
    StoredFlags { system, keywords: flags.keywords.clone() }
}

/// What a user has seen in a mailbox, and the chunks that were derived from this state.
#[derive(Debug, Default)]
pub(in crate::mailstore) struct SeenOverlay {
    blocks: BTreeMap<u32, SeenBlock>,
    /// Whether only the MODSEQs of `blocks` apply. After a change, all blocks must be replaced.
    pub(in crate::mailstore) is_suspended: bool,
    table: Arc<FlagSetTable>,
    /// Each chunk of the last common snapshot, paired with the user's chunks that were derived from it.
    chunks: Vec<(Arc<Chunk>, DerivedChunks)>,
}

/// The user's chunks for one common chunk: one entry for every [`SNAPSHOT_CHUNK_MESSAGES`] messages. An entry
/// is `None` if it is out of date and must be derived again.
type DerivedChunks = Vec<Option<Arc<Chunk>>>;

impl SeenOverlay {
    /// Replaces the blocks `first` to `last`.
    pub(in crate::mailstore) fn replace_blocks(
        &mut self,
        (first, last): (u32, u32),
        blocks: Vec<(u32, SeenBlock)>,
    ) {
        self.blocks.retain(|block, _| !(first..=last).contains(block));
        self.blocks.extend(blocks);
        let is_affected =
            |chunk: &Chunk| chunk.last_uid() / BLOCK_UIDS >= first && chunk.first_uid() / BLOCK_UIDS <= last;
        for derived in self.chunks.iter_mut().flat_map(|(_, derived)| derived) {
            derived.take_if(|chunk| is_affected(chunk));
        }
    }

    /// Returns the user's snapshot. Chunks that did not change since the last call are reused.
    pub(in crate::mailstore) fn apply(&mut self, common: &Snapshot) -> Snapshot {
        if has_spare_flag_sets(self.table.len(), common) {
            self.table = Arc::default();
            self.chunks.clear();
        }
        let mut known = std::mem::take(&mut self.chunks).into_iter().peekable();
        let mut derived = Vec::with_capacity(common.chunks.len());
        for chunk in &common.chunks {
            while known.next_if(|(known, _)| known.last_uid() < chunk.first_uid()).is_some() {}
            let same = known.next_if(|(known, _)| Arc::ptr_eq(known, chunk));
            let mut parts = same.map_or_else(
                || vec![None; chunk.len().div_ceil(SNAPSHOT_CHUNK_MESSAGES)],
                |(_, parts)| parts,
            );
            for (part, begin) in parts.iter_mut().zip((0..).step_by(SNAPSHOT_CHUNK_MESSAGES)) {
                let positions = begin..chunk.len().min(begin + SNAPSHOT_CHUNK_MESSAGES);
                derived.push(Arc::clone(
                    part.get_or_insert_with(|| Arc::new(self.derive(chunk, positions, common))),
                ));
            }
            self.chunks.push((Arc::clone(chunk), parts));
        }
        let mut own = common.clone();
        own.table = Arc::clone(&self.table);
        own.with_chunks(derived)
    }

    fn derive(&mut self, chunk: &Chunk, positions: Range<usize>, common: &Snapshot) -> Chunk {
        let mut columns = Columns::with_capacity(positions.len());
        // Neighbouring messages mostly have equal flags, so look the flags up only once per run.
        let mut last: Option<((FlagSetId, bool), FlagSetId)> = None;
        for at in positions {
            let uid = chunk.columns().uids[at];
            let (seen, modseq) =
                self.blocks.get(&(uid / BLOCK_UIDS)).map_or((false, 0), |block| block.of(uid));
            let wanted = (chunk.columns().flags[at], seen);
            let flags = match last {
                Some((known, flags)) if known == wanted => flags,
                _ if self.is_suspended => self.flag_set(common.table.stored(wanted.0), common),
                _ => self.flag_set(&with_seen(common.table.stored(wanted.0), seen), common),
            };
            last = Some((wanted, flags));
            columns.push(uid, chunk.columns().modseqs[at].max(modseq), flags);
        }
        Chunk::new(columns, &self.table)
    }

    fn flag_set(&mut self, flags: &StoredFlags, common: &Snapshot) -> FlagSetId {
        let known = self.table.find(flags);
        known.unwrap_or_else(|| Arc::make_mut(&mut self.table).intern(flags, &common.keywords))
    }
}
