//! Scans of the tree at one version, without a time limit.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use lsm_tree::{AbstractTree, InternalValue, Tree};
use sterna_storage_types::{Error, Result};

use super::key_journal::{entries_after, read_entry};
use super::store::{LsmStore, snapshot_seqno};
use super::values::{self, StoredValue};
use crate::durable_fs;
use crate::engine::{Scan, Version, WrittenRanges};
use crate::key::subspace;
use crate::range::KeyRange;

type Items = Box<dyn Iterator<Item = lsm_tree::Result<InternalValue>> + Send>;

impl LsmStore {
    /// Scans all pairs except the engine's internal ones, at the newest version and in key order. No log
    /// segment is deleted during the scan, however long the scan takes.
    pub fn full_scan(self: &Arc<Self>) -> Result<FullScan> {
        self.full_scans.fetch_add(1, Ordering::AcqRel);
        let held = ScanGuard(self.clone());
        let journal = self.journal.lock();
        let at = self.latest_version();
        let unsaved = journal.unsaved(at);
        drop(journal);
        let floor = self.oldest_version.read();
        if at < *floor {
            return Err(Error::TooOld);
        }
        let files = self.tree.get_version_history_lock().get_version_for_snapshot(snapshot_seqno(at));
        let open = Box::new(move |range: &KeyRange| -> Items {
            let bounds = range.begin.clone()..range.end.clone();
            Box::new(Tree::create_internal_range(files.clone(), &bounds, snapshot_seqno(at), None).fuse())
        });
        let pairs = open(&KeyRange::new(Bytes::new(), Bytes::from_static(&[subspace::ENGINE])));
        Ok(FullScan { pairs, open, unsaved, version: Version(at), held, reserve_octets: 0, read: 0 })
    }
}

/// Scan of all pairs at one version, except the engine's internal ones.
pub struct FullScan {
    pairs: Items,
    /// Reads a range. It keeps the tree's files and memtables of the scan's version.
    open: Box<dyn Fn(&KeyRange) -> Items + Send>,
    /// The last entry of the journal, which the tree does not have.
    unsaved: (Bytes, Bytes),
    /// Version at which all pairs are read.
    pub version: Version,
    held: ScanGuard,
    // The scan ends when the free disk space falls below this many octets.
    reserve_octets: u64,
    // Number of pairs read.
    read: u64,
}

/// Number of pairs that are read between two checks of the free disk space.
const SPACE_CHECK_PAIRS: u64 = 1024;

impl FullScan {
    /// Makes the scan end with `DiskFull` when less than `reserve_octets` of disk space is free. The disk
    /// could otherwise fill up, because no log segment is deleted during the scan.
    pub fn with_reserve(self, reserve_octets: u64) -> Self {
        Self { reserve_octets, ..self }
    }

    /// Returns the folder of the store that is read.
    pub fn folder(&self) -> &Path {
        &self.held.0.tree.tree_config().path
    }
}

struct ScanGuard(Arc<LsmStore>);

impl Drop for ScanGuard {
    fn drop(&mut self) {
        self.0.full_scans.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Iterator for FullScan {
    type Item = Result<(Bytes, Bytes)>;

    fn next(&mut self) -> Option<Self::Item> {
        let pair = self.pairs.next()?;
        if self.reserve_octets > 0
            && self.read.is_multiple_of(SPACE_CHECK_PAIRS)
            && !durable_fs::disk_has_free(self.folder(), self.reserve_octets)
        {
            return Some(Err(Error::DiskFull("too little space for a scan of the metadata".into())));
        }
        self.read += 1;
        let read = || {
            let InternalValue { key, value: stored } = pair.map_err(|error| self.held.0.noted(error))?;
            let value = match values::decode(&stored)? {
                StoredValue::Inline(value) => value,
                StoredValue::Place(place) => self.held.0.value_at(place)?,
            };
            Ok((Bytes::copy_from_slice(&key.user_key), value))
        };
        Some(read())
    }
}

impl Scan for FullScan {
    fn seek(&mut self, range: &KeyRange) {
        self.pairs = if range.is_empty() { Box::new(std::iter::empty()) } else { (self.open)(range) };
    }

    fn version(&self) -> Version {
        self.version
    }

    fn written_since(&self, Version(since): Version) -> WrittenRanges {
        let mut saved = (self.open)(&entries_after(since));
        let mut unsaved = Some(self.unsaved.clone());
        let mut covered = since;
        let store = self.held.0.clone();
        Box::new(std::iter::from_fn(move || match saved.next() {
            Some(Ok(entry)) => Some(read_entry(&entry.key.user_key, &entry.value, &mut covered)),
            Some(Err(error)) => Some(Err(store.noted(error))),
            None => unsaved.take().map(|(key, value)| read_entry(&key, &value, &mut covered)),
        }))
    }
}
