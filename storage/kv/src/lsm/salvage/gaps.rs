//! What a damaged store has lost. A write is lost only if the tables, the log and the backup all lack it.

use std::ops::RangeInclusive;

use bytes::Bytes;
use lsm_tree::Table;
use lsm_tree::table::filter::standard_bloom::Builder;

use super::scratch::Item;
use crate::key::subspace;
use crate::range::KeyRange;

/// Why a key may have had a later write than the one that was found, the weaker reason first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Doubt {
    /// Later commits of the log are lost. They may have written any key.
    LostCommits,
    /// The key is within the lost part of a newer table, and that table's filter does not rule it out.
    LostBlock,
}

/// Returns all keys except those of the engine.
pub(super) fn all_keys() -> KeyRange {
    KeyRange::new(Bytes::from_static(&[0]), Bytes::from_static(&[subspace::ENGINE]))
}

/// The lost parts of one table.
pub(super) struct TableGap {
    /// Ascending.
    pub(super) ranges: Vec<KeyRange>,
    /// The versions that the table can have had.
    pub(super) first: u64,
    pub(super) last: u64,
    /// Tables of a lower rank have newer items.
    pub(super) rank: u32,
    /// The table, if its filter and its index can be read.
    pub(super) table: Option<Table>,
}

impl TableGap {
    /// Returns the ranges that overlap `keys`.
    fn within<'a>(&'a self, keys: &'a KeyRange) -> impl Iterator<Item = KeyRange> {
        let first = self.ranges.partition_point(|range| range.end <= keys.begin);
        self.ranges[first..].iter().map_while(|range| range.intersection(keys))
    }

    /// Returns whether the lost parts may have had the key.
    fn may_have(&self, key: &[u8]) -> bool {
        let at = self.ranges.partition_point(|range| range.end[..] <= *key);
        // A failing disk may return a block that it has refused before.
        let is_ruled_out = |table| matches!(newest_in(table, key), Ok(None));
        self.ranges.get(at).is_some_and(|range| range.contains(key))
            && !self.table.as_ref().is_some_and(is_ruled_out)
    }
}

/// Returns the sequence number of a key's newest item in a table.
pub(super) fn newest_in(table: &Table, key: &[u8]) -> lsm_tree::Result<Option<u64>> {
    Ok(table.get(key, u64::MAX >> 1, Builder::get_hash(key))?.map(|item| item.key.seqno))
}

/// The losses of a store.
pub struct Gaps {
    pub(super) tables: Vec<TableGap>,
    /// The tables had all writes up to this version.
    pub(super) flushed: u64,
    /// The versions that neither the log nor the backup has, ascending.
    pub(super) holes: Vec<RangeInclusive<u64>>,
    /// Whether further tables may have existed.
    pub(super) is_manifest_lost: bool,
    /// Whether further commits may have existed.
    pub(super) is_end_unverified: bool,
}

impl Gaps {
    /// Returns the version of the first lost commit that no table ever had.
    pub fn first_lost_commit(&self) -> Option<u64> {
        self.first_hole(self.flushed + 1, u64::MAX)
    }

    /// Returns whether tables may be missing without a trace.
    pub fn may_lack_tables(&self) -> bool {
        self.is_manifest_lost && self.first_hole(1, self.flushed).is_some()
    }

    /// Returns whether the end of the log may be missing without a trace.
    pub fn may_lack_end(&self) -> bool {
        self.is_end_unverified
    }

    /// Returns whether any key may have had a later write that has left no trace.
    pub fn is_unverified(&self) -> bool {
        self.may_lack_tables() || self.may_lack_end()
    }

    /// Returns the parts of `keys` in which tables have lost writes. They may overlap.
    pub fn ranges_within(&self, keys: &KeyRange) -> Vec<KeyRange> {
        self.open_gaps(u64::MAX).flat_map(|gap| gap.within(keys)).collect()
    }

    fn first_hole(&self, first: u64, last: u64) -> Option<u64> {
        let hole = self.holes.get(self.holes.partition_point(|hole| *hole.end() < first))?;
        Some(first.max(*hole.start())).filter(|version| *version <= last)
    }

    /// Returns the gaps with writes up to the version `last` that the log lacks too.
    fn open_gaps(&self, last: u64) -> impl Iterator<Item = &TableGap> {
        self.tables.iter().filter(move |gap| self.first_hole(gap.first, gap.last.min(last)).is_some())
    }

    /// Returns whether a write after that of the item may be lost.
    pub(super) fn doubt(&self, key: &[u8], item: &Item) -> Option<Doubt> {
        let next = item.exact_at + 1;
        let hides = |gap: &&TableGap| {
            gap.rank <= item.rank && self.first_hole(next.max(gap.first), gap.last).is_some()
        };
        if self.tables.iter().filter(hides).any(|gap| gap.may_have(key)) {
            return Some(Doubt::LostBlock);
        }
        self.first_hole(next.max(self.flushed + 1), u64::MAX).map(|_| Doubt::LostCommits)
    }

    /// Returns whether all keys can be taken from the state at `version`. Compaction drops tombstones, so an old write
    /// of a key that the tables lack may be one that was undone. Only a complete log would show that.
    fn replaces_tables(&self, version: u64) -> bool {
        self.is_manifest_lost && self.first_hole(version.saturating_add(1), self.flushed).is_none()
    }

    /// Returns whether the tables may lack the writes of this version in some keys of a range.
    pub(super) fn may_lack_any(&self, keys: &KeyRange, version: u64) -> bool {
        let overlaps = |gap: &TableGap| gap.first <= version && gap.within(keys).next().is_some();
        version > self.flushed || self.replaces_tables(version) || self.tables.iter().any(overlaps)
    }

    /// Returns whether the tables may lack a write of this key and version.
    pub(super) fn may_lack(&self, key: &[u8], version: u64) -> bool {
        let has_key = |gap: &TableGap| gap.first <= version && gap.may_have(key);
        version > self.flushed || self.replaces_tables(version) || self.tables.iter().any(has_key)
    }

    /// Returns whether a backup of this version has lost writes of any key.
    fn needs_whole_backup(&self, version: u64) -> bool {
        let has_commits = self.first_lost_commit().is_some_and(|lost| lost <= version);
        has_commits || (self.may_lack_tables() && self.replaces_tables(version))
    }

    /// Returns whether a backup of this version may have a lost write of the key.
    pub(super) fn needs_backup(&self, key: &[u8], version: u64) -> bool {
        self.needs_whole_backup(version) || self.open_gaps(version).any(|gap| gap.may_have(key))
    }

    /// Returns the parts of `keys` in which a backup of this version may have lost writes.
    pub fn wanted_from_backup(&self, keys: &KeyRange, version: u64) -> Vec<KeyRange> {
        match self.needs_whole_backup(version) {
            true => vec![keys.clone()],
            false => self.open_gaps(version).flat_map(|gap| gap.within(keys)).collect(),
        }
    }

    /// Notes that no write up to this version is lost any more.
    pub(super) fn close_through(&mut self, version: u64) {
        self.holes.retain(|hole| *hole.end() > version);
        if let Some(hole) = self.holes.first_mut() {
            *hole = (version + 1).max(*hole.start())..=*hole.end();
        }
    }
}
