//! Changes a table of a backup by writing only the pieces that change. This suits tables with few or adjacent
//! changes: the directory and the list of objects.

use bytes::Bytes;
use sterna_storage_kv::KeyRange;
use sterna_storage_types::Result;

use super::sealing::BlobId;
use super::table::{END, Pair};
use super::target::{BackupTarget, TableWriter, WrittenBlobs};

/// A change of a table.
pub(super) struct Patch<'a> {
    /// The ranges that are replaced. They ascend and do not overlap.
    pub(super) ranges: &'a [KeyRange],
    /// The new pairs of those ranges, in key order.
    pub(super) pairs: &'a [Pair],
}

impl Patch<'_> {
    /// Returns the id of the changed table, and the pairs that the ranges had before.
    pub(super) async fn apply(
        &self,
        table: BlobId,
        target: &BackupTarget,
        written: &WrittenBlobs,
    ) -> Result<(BlobId, Vec<Pair>)> {
        let chunks = target.table(table).await?.chunks;
        written.known.lock().insert(table);
        let mut writer = TableWriter::default();
        let mut former = Vec::new();
        let mut left = self.pairs;
        let mut begin = Bytes::new();
        for (at, chunk) in chunks.iter().enumerate() {
            let end = chunks.get(at + 1).map_or(END, |next| Bytes::copy_from_slice(&next.first));
            let (own, later) = left.split_at(left.partition_point(|(key, _)| *key < end));
            let is_affected = overlaps(self.ranges, &KeyRange::new(begin, end.clone()));
            left = later;
            begin = end;
            if is_affected {
                let old = target.pairs(chunk.id).await?;
                let (replaced, mut pairs): (Vec<Pair>, Vec<Pair>) =
                    old.into_iter().partition(|(key, _)| overlaps(self.ranges, &KeyRange::key(key)));
                former.extend(replaced.iter().map(detached));
                if replaced != own {
                    pairs.extend_from_slice(own);
                    pairs.sort_unstable();
                    writer.add(target, &pairs, written).await?;
                    continue;
                }
            }
            writer.cut(target, written).await?;
            writer.pieces.push(chunk.clone());
        }
        // Pairs are left only if the table was empty.
        writer.add(target, left, written).await?;
        Ok((writer.finish(target, written).await?, former))
    }
}

/// Copies a pair, which would otherwise keep its whole piece in memory.
fn detached((key, value): &Pair) -> Pair {
    (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value))
}

/// Returns whether `range` overlaps one of the ranges, which ascend and do not overlap each other.
pub(super) fn overlaps(ranges: &[KeyRange], range: &KeyRange) -> bool {
    let next = ranges.get(ranges.partition_point(|other| other.end <= range.begin));
    next.is_some_and(|next| next.overlaps(range))
}

/// Returns ascending ranges that do not overlap and have the same keys as the given ones.
pub(super) fn coalesce(mut ranges: Vec<KeyRange>) -> Vec<KeyRange> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_unstable_by(|one, other| one.begin.cmp(&other.begin));
    ranges.dedup_by(|later, kept| {
        let is_overlapping = later.begin < kept.end;
        if is_overlapping && later.end > kept.end {
            kept.end = later.end.clone();
        }
        is_overlapping
    });
    ranges
}
