//! Finds the tables of a damaged tree, merges their readable items, and describes what each table has lost.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use lsm_tree::checksum::ChecksummedWriter;
use lsm_tree::{Cache, Checksum, DescriptorTable, InternalValue, Slice, Table};
use sterna_storage_types::{Error, Result};

use super::blocks::{CORRECTED_OCTETS, TableScan};
use super::gaps::{TableGap, all_keys, newest_in};
use super::scratch::Item;
use crate::damaged_file::{self, correct_bit};
use crate::lsm::manifest::{self, CURRENT, CURRENT_OCTETS, ListedTable};
use crate::lsm::resources;
use crate::lsm::store::{decode_applied, version_of};
use crate::lsm::values;
use crate::range::{KeyRange, key_after};

/// Size of the cache for the filters and indexes of damaged tables, in octets.
const CACHE_OCTETS: u64 = 8 << 20;
/// A manifest or a table ends with a trailer of this length. Its last 16 octets locate the list of sections.
const TRAILER_OCTETS: usize = 38;
/// Octets of a file that are read at a time for its checksum.
const CHECKED_OCTETS: usize = 1 << 20;
/// No table has more sections.
const SECTIONS: u32 = 64;

/// A table that is being read.
struct Source {
    listed: ListedTable,
    scan: TableScan,
    /// Its item that is in the heap.
    head: Option<InternalValue>,
    /// The highest version among the items that were read.
    version: u64,
}

/// Returns the newest readable item of each key, in key order.
pub(super) struct TableMerge {
    /// Newer tables come first, if `is_listed`.
    sources: Vec<Source>,
    heap: BinaryHeap<Reverse<(Slice, Reverse<u64>, usize)>>,
    last: Option<Slice>,
    /// Whether a manifest shows that no other tables have existed.
    pub(super) is_listed: bool,
    /// The last log entry that the tables are known to contain.
    pub(super) applied_index: u64,
    damaged: BTreeSet<PathBuf>,
}

impl TableMerge {
    pub(super) fn open(tree: &Path) -> Result<Self> {
        let present = damaged_file::numbers_in(&tree.join("tables"), |name| name.parse().ok())?;
        let mut damaged = BTreeSet::new();
        let listed = match manifest::read(tree) {
            Ok(listed) => Some(listed),
            Err(_) => {
                damaged.insert(damaged_manifest_file(tree)?);
                recover_manifest(tree, &present)?
            }
        };
        let is_listed = listed.is_some();
        // The items have versions, so the order of the tables is not needed.
        let unlisted = |(run, id)| ListedTable { id, checksum: 0, seqno: 0, run, is_top: false };
        let listed = listed.unwrap_or_else(|| present.into_iter().enumerate().map(unlisted).collect());
        let source = |listed: ListedTable| {
            let scan = TableScan::new(tree.join("tables").join(listed.id.to_string()));
            Source { listed, scan, head: None, version: 0 }
        };
        let sources = listed.into_iter().map(source).collect();
        let mut merge =
            Self { sources, heap: BinaryHeap::new(), last: None, is_listed, applied_index: 0, damaged };
        (0..merge.sources.len()).try_for_each(|at| merge.advance(at))?;
        Ok(merge)
    }

    fn advance(&mut self, at: usize) -> Result<()> {
        let source = &mut self.sources[at];
        source.head = source.scan.next()?;
        if let Some(item) = &source.head {
            let seqno = item.key.seqno.saturating_add(source.listed.seqno);
            source.version = source.version.max(version_of(seqno));
            self.heap.push(Reverse((item.key.user_key.clone(), Reverse(seqno), at)));
        }
        Ok(())
    }

    /// Returns the next key with its item. Leaves out the engine's own keys.
    pub(super) fn next(&mut self) -> Result<Option<(Slice, Item)>> {
        let keys = all_keys();
        while let Some(Reverse((key, Reverse(seqno), at))) = self.heap.pop() {
            let stored = self.sources[at].head.take().filter(|item| !item.is_tombstone());
            self.advance(at)?;
            if self.last.replace(key.clone()).is_some_and(|last| last == key) {
                continue;
            }
            let stored = stored.map(|item| Bytes::copy_from_slice(&item.value));
            if keys.contains(&key) {
                let version = version_of(seqno);
                let rank = if self.is_listed { at as u32 } else { Item::UNRANKED };
                return Ok(Some((key, Item { stored, version, exact_at: version, rank })));
            }
            if let Some(applied) = stored.filter(|_| key[..] == values::APPLIED) {
                self.applied_index = decode_applied(&applied)?.index;
            }
        }
        Ok(None)
    }

    /// Returns the highest version in the tables. They had all writes up to it.
    pub(super) fn version(&self) -> u64 {
        self.sources.iter().map(|source| source.version).max().unwrap_or_default()
    }

    /// Returns the damaged files. All items must have been read.
    pub(super) fn damaged(&self) -> Result<BTreeSet<PathBuf>> {
        let mut damaged = self.damaged.clone();
        for Source { listed, scan, .. } in &self.sources {
            // The scan ends before the table's index and filter.
            if scan.is_damaged || (self.is_listed && file_checksum(&scan.path)? != listed.checksum) {
                damaged.insert(scan.path.clone());
            }
        }
        Ok(damaged)
    }

    /// Returns what the tables have lost. All items must have been read.
    pub(super) fn gaps(&self) -> Result<Vec<TableGap>> {
        let cache = Arc::new(Cache::with_capacity_bytes(CACHE_OCTETS));
        let descriptors = Arc::new(DescriptorTable::new(resources::open_tables()));
        let mut gaps = Vec::new();
        for (at, Source { listed, scan, .. }) in self.sources.iter().enumerate() {
            if scan.lost.is_empty() {
                continue;
            }
            let open = || {
                let checksum = Checksum::from_raw(listed.checksum);
                let descriptors = Some(descriptors.clone());
                Table::recover(
                    scan.path.clone(),
                    checksum,
                    listed.seqno,
                    0,
                    cache.clone(),
                    descriptors,
                    true,
                    true,
                )
            };
            let table = has_sound_trailer(&scan.path)?.then(open).and_then(|table| table.ok());
            let bounds = self.bounds(at, table.as_ref());
            let ranges = scan.lost.iter().filter_map(|lost| {
                let begin = lost.after.as_deref().map_or(bounds.begin.clone(), key_after);
                let end =
                    lost.through.as_ref().map_or(bounds.end.clone(), |InternalValue { key, .. }| {
                        let newest = table.as_ref().and_then(|table| newest_in(table, &key.user_key).ok()?);
                        if newest == Some(key.seqno) {
                            key.user_key.to_vec().into()
                        } else {
                            key_after(&key.user_key)
                        }
                    });
                KeyRange::new(begin, end).intersection(&all_keys())
            });
            // A table of level 0 has only writes that came after those of all later runs.
            let older =
                self.sources[at..].iter().filter(|other| listed.is_top && other.listed.run != listed.run);
            let first = older.map(|other| other.version).max().unwrap_or_default() + 1;
            let last = table.as_ref().map_or(self.version(), |table| version_of(table.get_highest_seqno()));
            let rank = if self.is_listed { at as u32 } else { 0 };
            gaps.push(TableGap { ranges: ranges.collect(), first, last, rank, table });
        }
        gaps.retain(|gap| !gap.ranges.is_empty());
        Ok(gaps)
    }

    /// Returns the keys that a table can have had. The tables of a run are sorted, and do not overlap.
    fn bounds(&self, at: usize, table: Option<&Table>) -> KeyRange {
        if let Some(table) = table {
            let keys = &table.metadata.key_range;
            return KeyRange::new(keys.min().to_vec(), key_after(keys.max()));
        }
        let is_in_run = |other: &&Source| other.listed.run == self.sources[at].listed.run;
        let before =
            self.sources[..at].iter().rev().filter(is_in_run).find_map(|other| other.scan.last.clone());
        let after =
            self.sources[at + 1..].iter().filter(is_in_run).find_map(|other| other.scan.first.clone());
        let KeyRange { begin, end } = all_keys();
        KeyRange::new(
            before.as_deref().map_or(begin, key_after),
            after.map_or(end, |key| key.to_vec().into()),
        )
    }
}

/// Returns the checksum of a whole table, as the manifest has it.
fn file_checksum(path: &Path) -> Result<u128> {
    let mut hasher = ChecksummedWriter::new(io::sink());
    for offset in (0..damaged_file::length(path)?).step_by(CHECKED_OCTETS) {
        hasher.write_all(&damaged_file::read(path, offset, CHECKED_OCTETS)?)?;
    }
    Ok(hasher.checksum().into_u128())
}

fn manifest_numbers(tree: &Path) -> Result<Vec<u64>> {
    damaged_file::numbers_in(tree, |name| name.strip_prefix('v')?.parse().ok())
}

/// Returns which of `current` and its manifest is damaged, given that they do not match.
fn damaged_manifest_file(tree: &Path) -> Result<PathBuf> {
    let current = tree.join(CURRENT);
    let pointer = damaged_file::read(&current, 0, CURRENT_OCTETS + 1)?;
    if pointer.len() != CURRENT_OCTETS {
        return Ok(current);
    }
    let mut rest = &pointer[..];
    let named = rest.get_u64_le();
    let expected = rest.get_u128_le();
    for number in manifest_numbers(tree)? {
        if (file_checksum(&tree.join(format!("v{number}")))? ^ expected).count_ones() <= 1 {
            return Ok(current);
        }
    }
    Ok(if expected == 0 { current } else { tree.join(format!("v{named}")) })
}

/// Returns the tables of the manifest that `current` has meant, if that can still be known.
fn recover_manifest(tree: &Path, present: &[u64]) -> Result<Option<Vec<ListedTable>>> {
    let pointer = damaged_file::read(&tree.join(CURRENT), 0, 24)?;
    let expected = pointer.get(8..).and_then(|mut rest| rest.try_get_u128_le().ok());
    for number in manifest_numbers(tree)?.into_iter().rev() {
        let mut octets = damaged_file::read(&tree.join(format!("v{number}")), 0, u32::MAX as usize)?;
        let is_meant = |octets: &[u8]| {
            expected.is_some_and(|expected| (manifest::checksum(octets) ^ expected).count_ones() <= 1)
        };
        let is_searched = pointer.starts_with(&number.to_le_bytes()) && octets.len() <= CORRECTED_OCTETS;
        if is_meant(&octets) || (is_searched && correct_bit(&mut octets, &is_meant).is_some()) {
            let unknown = || Error::Invalid("another release wrote the manifest of this store".into());
            return manifest::tables(&octets).ok_or_else(unknown).map(Some);
        }
        // Without its checksum, a manifest counts if it lists just the tables that are there.
        let is_whole = octets.last_chunk::<TRAILER_OCTETS>().is_some_and(|end| end.starts_with(b"SFA!"));
        let listed = manifest::tables(&octets).filter(|_| is_whole).unwrap_or_default();
        let ids: BTreeSet<u64> = listed.iter().map(|table| table.id).collect();
        if !ids.is_empty() && ids.iter().eq(present) && listed.iter().all(|table| table.seqno == 0) {
            return Ok(Some(listed));
        }
    }
    Ok(None)
}

/// Returns whether `lsm_tree` may open a table. It allocates memory for the sections before it checks their number.
fn has_sound_trailer(path: &Path) -> Result<bool> {
    let end = damaged_file::read(path, damaged_file::length(path)?.saturating_sub(16), 8)?;
    let Ok(list) = end.as_slice().try_get_u64_le() else { return Ok(false) };
    let sections = damaged_file::read(path, list.saturating_add(4), 4)?;
    Ok(sections.as_slice().try_get_u32_le().is_ok_and(|sections| sections <= SECTIONS))
}
