//! Reads a closed tree, to check that it and the log together hold all data. Opening the tree would already delete
//! the files that its manifest does not list, which is safe only after this check.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use lsm_tree::merge::Merger;
use lsm_tree::mvcc_stream::MvccStream;
use lsm_tree::table::filter::standard_bloom::Builder;
use lsm_tree::{Cache, Checksum, DescriptorTable, InternalValue, Slice, Table};
use sterna_storage_types::{Error, Result};

use super::commit_queue::WRITE_BATCH_OCTETS;
use super::manifest::{self, CURRENT, ListedTable};
use super::resources;
use super::store::{VALUE_SEPARATION_OCTETS, decode_applied, tree_error};
use super::values::{self, StoredValue};
use super::write_batch::WriteBatch;
use crate::damage;
use crate::wal::{Entry, Log, Position, segment};

/// Size of the cache of blocks during the check, in octets.
const CHECK_CACHE_OCTETS: u64 = 8 << 20;

/// Returns the write batch of a log entry, if applying the entry writes one.
pub type BatchOf = fn(Entry) -> Result<Option<Bytes>>;

/// The files of a tree, opened only for reading.
pub struct StoredTree {
    folder: PathBuf,
    tables: Vec<Table>,
    /// Index of the last log entry that the tables contain.
    pub applied: u64,
}

impl StoredTree {
    /// Opens the tables. Fails with `Corrupt` if the manifest is damaged, or a table is lost.
    pub fn read(folder: &Path) -> Result<Self> {
        let cache = Arc::new(Cache::with_capacity_bytes(CHECK_CACHE_OCTETS));
        let descriptors = Some(Arc::new(DescriptorTable::new(resources::open_tables())));
        let mut tree = Self { folder: folder.to_owned(), tables: Vec::new(), applied: 0 };
        for ListedTable { id, checksum, seqno, .. } in manifest::read(folder)? {
            let checksum = Checksum::from_raw(checksum);
            let path = tree.table_path(id);
            let table =
                Table::recover(path, checksum, seqno, 0, cache.clone(), descriptors.clone(), true, true);
            let table = table.map_err(|error| tree.table_error(id, error))?;
            tree.tables.push(table);
        }
        if let Some(octets) = tree.get(&values::APPLIED)? {
            tree.applied = decode_applied(&octets)?.index;
        }
        Ok(tree)
    }

    /// Fails with `Corrupt` unless the log has all later entries, and the files of the tree's separated values.
    pub fn check_log(&self, log: &Log, batch_of: BatchOf) -> Result<()> {
        let mut next = self.applied + 1;
        log.check_from(next).map_err(|error| self.or_outdated(error))?;
        let mut lost = match self.lost_values(log) {
            // A damaged block of a table fails the reads that need it, and does not keep the store from opening.
            Err(Error::Corrupt(_)) => return Ok(()),
            lost => lost?,
        };
        // A segment is deleted once its values are overwritten, which the tables may not show yet.
        while !lost.is_empty() && next <= log.last_index() {
            for entry in log.read(next..=log.last_index(), WRITE_BATCH_OCTETS)? {
                next = entry.index + 1;
                if let Some(batch) = batch_of(entry)? {
                    remove_written(&mut lost, &WriteBatch::decode(&batch)?);
                }
            }
        }
        let Some(name) = lost.into_values().next().map(segment::name) else { return Ok(()) };
        Err(Error::Corrupt(format!("{name} has values that are in use, but is missing or ends early").into()))
    }

    /// Adds to `Corrupt` that the tree may be outdated.
    pub fn or_outdated(&self, error: Error) -> Error {
        damage::or_outdated(&self.folder.join(CURRENT), error)
    }

    /// Returns the keys whose values lie beyond the end of their segments, each with the segment.
    fn lost_values(&self, log: &Log) -> Result<BTreeMap<Vec<u8>, u64>> {
        let mut lost = BTreeMap::new();
        let mut before = Some(u64::MAX);
        while let Some(segment) = before {
            before = self.find_intact_segment(log, segment, &mut lost)?;
        }
        Ok(lost)
    }

    /// Follows the index of value pointers backwards from the start of the segment `before`, and adds to `lost`,
    /// until a value exists. Returns its segment, whose earlier values need no check.
    fn find_intact_segment(
        &self,
        log: &Log,
        before: u64,
        lost: &mut BTreeMap<Vec<u8>, u64>,
    ) -> Result<Option<u64>> {
        let [begin, end] =
            [0, before].map(|segment| values::pointer_index_key(Position { segment, offset: 0 }));
        let bounds = (Bound::Included(&begin[..]), Bound::Excluded(&end[..]));
        let tables =
            self.tables.iter().filter(|table| table.metadata.key_range.overlaps_with_bounds(&bounds));
        let ranges: Vec<_> =
            tables.map(|table| table.range(Slice::from(&begin[..])..Slice::from(&end[..]))).collect();
        for item in MvccStream::new(Merger::new(ranges)).rev() {
            let item = item.map_err(tree_error)?;
            let position = values::pointer_position(&item.key.user_key).filter(|_| !item.is_tombstone());
            let Some(position) = position else { continue };
            let place = match self.get(&item.value)?.map(|stored| values::decode(&stored)).transpose()? {
                Some(StoredValue::Place(place)) if place.position == position => Some(place),
                _ => None,
            };
            let length = place.map_or(VALUE_SEPARATION_OCTETS, |place| place.length as usize);
            let value = match log.read_at(position, length) {
                Err(Error::Corrupt(_)) => Bytes::new(),
                value => value?,
            };
            let is_written = value.last().is_some_and(|last| *last != 0);
            if is_written || place.is_some_and(|place| crc32c::crc32c(&value) == place.crc) {
                return Ok(Some(position.segment));
            }
            if place.is_some() {
                lost.insert(item.value.to_vec(), position.segment);
            }
        }
        Ok(None)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Slice>> {
        let hash = Builder::get_hash(key);
        // The manifest lists newer tables first.
        for table in self.tables.iter().filter(|table| table.metadata.key_range.contains_key(key)) {
            let found: Option<InternalValue> =
                table.get(key, u64::MAX >> 1, hash).map_err(|error| self.table_error(table.id(), error))?;
            if let Some(item) = found {
                return Ok((!item.is_tombstone()).then_some(item.value));
            }
        }
        Ok(None)
    }

    fn table_path(&self, id: u64) -> PathBuf {
        self.folder.join("tables").join(id.to_string())
    }

    fn table_error(&self, id: u64, error: lsm_tree::Error) -> Error {
        let path = self.table_path(id);
        let is_cut = |kind: ErrorKind| matches!(kind, ErrorKind::UnexpectedEof | ErrorKind::InvalidInput);
        match error {
            lsm_tree::Error::Io(error) if error.kind() == ErrorKind::NotFound => {
                damage::within(&path, self.or_outdated(Error::Corrupt("the table is missing".into())))
            }
            lsm_tree::Error::Io(error) if !is_cut(error.kind()) => {
                Error::device_error(&path.display().to_string(), &error)
            }
            error => damage::refusal(&path, format!("the {} ({error:?})", damage::DAMAGED_TABLE)),
        }
    }
}

fn remove_written(keys: &mut BTreeMap<Vec<u8>, u64>, batch: &WriteBatch) {
    for write in batch.transactions.iter().flatten() {
        let (begin, end) = write.target();
        let later = keys.range::<[u8], _>((Bound::Included(begin), Bound::Unbounded)).map(|(key, _)| key);
        let written = later.take_while(|key| end.map_or(key.as_slice() == begin, |end| key.as_slice() < end));
        let written: Vec<Vec<u8>> = written.cloned().collect();
        for key in &written {
            keys.remove(key);
        }
    }
}
