//! Applies commits and change log entries to a snapshot.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use sterna_storage_types::ModSeq;

use super::chunk::{ChunkWriter, Columns};
use super::commit_delta::CommitDelta;
use super::flag_sets::{FlagSetId, FlagSetTable};
use super::snapshot::{RangeEdit, Snapshot, SnapshotUpdate};
use crate::mailstore::records::change_log::RangeChange;
use crate::mailstore::records::keywords::{KeywordTable, StoredFlags};

// The table of flag sets is rebuilt when it has more than `2 * messages + SPARE_FLAG_SETS` entries.
const SPARE_FLAG_SETS: usize = 1024;

/// A list of changes, sorted by MODSEQ. Each change is paired with the MODSEQ of its commit.
pub(in crate::mailstore) type Changes = Vec<(u64, RangeChange)>;

/// Applies one commit. The snapshot's HIGHESTMODSEQ must equal the mailbox's HIGHESTMODSEQ before the commit.
pub(in crate::mailstore) fn apply_commit(snapshot: &Snapshot, push: CommitDelta) -> Arc<Snapshot> {
    let keywords = push.keywords.unwrap_or_else(|| Arc::clone(&snapshot.keywords));
    let modseq = push.to;
    let changes = push.changes.into_iter().map(|change| (modseq.0, change)).collect();
    Arc::new(replay(snapshot, &changes, keywords, push.uid_next, modseq))
}

/// Applies all of `changes`. It is harmless if the snapshot already includes some of the changes.
pub(in crate::mailstore) fn replay(
    snapshot: &Snapshot,
    changes: &Changes,
    keywords: Arc<KeywordTable>,
    uid_next: u32,
    highest_modseq: ModSeq,
) -> Snapshot {
    let mut table = Arc::clone(&snapshot.table);
    let mut intern = |flags: &StoredFlags| {
        let known = table.find(flags);
        known.unwrap_or_else(|| Arc::make_mut(&mut table).intern(flags, &keywords))
    };
    let edits = changes.iter().map(|(modseq, change)| RangeEdit {
        first: change.first,
        last: change.last,
        modseq: *modseq,
        flags: change.flags.as_ref().map(&mut intern),
    });
    let one_commit = changes.first().map(|change| change.0) == changes.last().map(|change| change.0);
    let edits = if one_commit { edits.collect() } else { merge_edits(edits) };
    let next = snapshot.advanced(SnapshotUpdate { edits, table, keywords, uid_next, highest_modseq });
    with_compact_table(next)
}

// Merges successive edits into disjoint, ascending edits that have the same effect.
fn merge_edits(edits: impl Iterator<Item = RangeEdit>) -> Vec<RangeEdit> {
    // The merged edits, keyed by their first UID. They are always disjoint.
    let mut standing = BTreeMap::<u32, RangeEdit>::new();
    for edit in edits {
        while let Some((_, old)) = standing.range(..=edit.last).next_back()
            && old.last >= edit.first
        {
            let old = *old;
            standing.remove(&old.first);
            if old.first < edit.first {
                standing.insert(old.first, RangeEdit { last: edit.first - 1, ..old });
            }
            if old.last > edit.last {
                standing.insert(edit.last + 1, RangeEdit { first: edit.last + 1, ..old });
            }
        }
        standing.insert(edit.first, edit);
    }
    standing.into_values().collect()
}

/// Returns whether a table with this many flag sets should be rebuilt. Clients can create flag sets without
/// limit, so most sets in the table may be unused.
pub(in crate::mailstore) fn has_spare_flag_sets(sets: usize, snapshot: &Snapshot) -> bool {
    sets > SPARE_FLAG_SETS + 2 * snapshot.len() as usize
}

fn with_compact_table(snapshot: Snapshot) -> Snapshot {
    if !has_spare_flag_sets(snapshot.flag_set_count(), &snapshot) {
        return snapshot;
    }
    let mut table = FlagSetTable::default();
    let mut numbers = HashMap::<FlagSetId, FlagSetId>::new();
    let mut columns = Columns::with_capacity(snapshot.len() as usize);
    for message in snapshot.messages() {
        let id = numbers
            .entry(message.flags_id)
            .or_insert_with(|| table.intern(snapshot.table.stored(message.flags_id), &snapshot.keywords));
        columns.push(message.uid.get(), message.modseq.0, *id);
    }
    let chunks = ChunkWriter::split(&table, &columns);
    let mut compact = snapshot;
    compact.table = Arc::new(table);
    compact.with_chunks(chunks)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn merging_keeps_latest_edit_per_message(
            edits in prop::collection::vec((1u32..60, 0u32..20, prop::option::of(0u32..3)), 0..40),
        ) {
            let edits: Vec<_> = (1..).zip(edits).map(|(modseq, (first, more, flags))| {
                RangeEdit { first, last: first + more, modseq, flags: flags.map(FlagSetId) }
            }).collect();
            let each = |edit: &RangeEdit| {
                let modseq = edit.modseq;
                let flags = edit.flags;
                (edit.first..=edit.last).map(move |uid| (uid, (modseq, flags)))
            };
            let naive: BTreeMap<_, _> = edits.iter().flat_map(each).collect();
            let latest = merge_edits(edits.into_iter());
            prop_assert!(latest.windows(2).all(|pair| pair[0].last < pair[1].first));
            prop_assert_eq!(latest.iter().flat_map(each).collect::<Vec<_>>(), naive.into_iter().collect::<Vec<_>>());
        }
    }
}
