//! An LSM tree over the log. This module applies log entries to the tree; [`super::read`] reads from the
//! tree.
//!
//! The sequence number of an item is its version times 16. This leaves a gap after each version, and a flush
//! or compaction takes its sequence number from that gap. A reader therefore sees either the files from
//! before the flush or compaction or the files from after it, never a mixture.
//!
//! Memtables are rotated only between entries, so the tree's files always hold an exact prefix of the log.
//! The position at which that prefix ends is stored in the tree, under the key `values::APPLIED`.
//!
//! When `lsm_tree` writes new files, it drops old values even if readers still need them. Those readers use
//! the old set of files, which is freed only when no version of the last five seconds needs it.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use bytes::Bytes;
use lsm_tree::config::{BlockSizePolicy, CompressionPolicy, PinningPolicy};
use lsm_tree::{
    AbstractTree, AnyTree, Cache, CompressionType, DescriptorTable, Guard, SequenceNumberCounter,
};
use parking_lot::{Mutex, RwLock};
use sterna_storage_types::{Error, Result, Timestamp};

use super::commit_queue::{Maintenance, WRITE_BATCH_OCTETS};
use super::disk_waits::DiskWaits;
use super::hot_keys::HotKeys;
use super::interrupt::Interrupt;
use super::key_journal::KeyJournal;
use super::value_cache::ValueCache;
use super::values::{self, StoredValue, ValuePointer};
use super::write_batch::{WriteBatch, WriteOp};
use super::{manifest, resources};
use crate::bookmark::Bookmark;
use crate::damage::DAMAGED_TABLE;
use crate::table::Value;
use crate::wal::{Entry, Log, OnFatal, Position};
use crate::{clock_sync, durable_fs};

/// Values of at least this many octets are stored only in the log; the tree holds a pointer. Smaller values
/// are stored in the tree, where a range read fetches them together with their neighbours.
pub const VALUE_SEPARATION_OCTETS: usize = 2048;
/// The memtable is rotated once the log has grown by this many octets since the last rotation. A restart
/// replays about three times as much, because it also replays the memtables that were being flushed.
const MEMTABLE_LOG_OCTETS: u64 = 64 * 1024 * 1024;
/// A memtable grows to this part of the tables' size, so that a large tree is compacted less often.
const MEMTABLE_TREE_DIVISOR: u64 = 8;

/// Base-2 logarithm of the number of sequence numbers per version.
const SEQNO_GAP_BITS: u32 = 4;
/// Commits wait for compaction while level 0 has more than this many runs.
const TOP_LEVEL_RUNS: usize = 20;
/// That limit while a file is damaged, which can make each compaction fail. The manifest counts runs in one octet.
const DAMAGED_TOP_LEVEL_RUNS: usize = 200;
/// Maximum number of attempts to open a tree. An attempt can fail if files are deleted concurrently.
const OPENINGS: usize = 4;
/// Commits wait for the flush while more than this many memtables are sealed.
const SEALED_MEMTABLES: usize = 3;

/// Size of a block before its compression, in octets. It holds the summaries of a dozen messages, which have
/// much in common. A read that misses the cache decompresses a whole block.
const COMPRESSED_BLOCK_OCTETS: u32 = 16 * 1024;

/// Adds the settings of all trees to `config`.
fn configure(config: lsm_tree::Config, cache_octets: u64) -> lsm_tree::Config {
    config
        .use_cache(Arc::new(Cache::with_capacity_bytes(cache_octets)))
        .use_descriptor_table(Some(Arc::new(DescriptorTable::new(resources::open_tables()))))
        // The whole filter or index of a table can be too large for a shard of the cache, so each lookup would read
        // it from the disk. Below level 0 they are therefore written in partitions, which pass through the cache.
        // Whole ones stay in memory.
        .filter_block_partitioning_policy(PinningPolicy::new([false, true]))
        .index_block_partitioning_policy(PinningPolicy::new([false, true]))
        .filter_block_pinning_policy(PinningPolicy::all(true))
        .index_block_pinning_policy(PinningPolicy::all(true))
        .data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4))
        .data_block_size_policy(BlockSizePolicy::all(COMPRESSED_BLOCK_OCTETS))
}

/// An LSM tree with its log.
pub struct LsmStore {
    /// The tree.
    pub tree: AnyTree,
    pub(crate) log: Arc<Log>,
    /// Called after an error that leaves the state on disk unknown.
    pub(crate) on_fatal: OnFatal,
    pub(super) cache: ValueCache,
    pub(super) hot_keys: HotKeys,
    pub(super) disk_waits: DiskWaits,
    pub(super) interrupt: Interrupt,
    // Size at which a memtable is rotated, and the bounds of that size.
    memtable_octets: AtomicU64,
    memtable_bounds: RangeInclusive<u64>,
    // Number of keys deleted since a memtable was last sealed.
    unsealed_deletions: AtomicU64,
    // Held while an entry is applied, so that no other thread rotates the memtable in the middle of it.
    applying: Mutex<()>,
    // Source of sequence numbers for flush and compaction. Its value stays above the sequence number of the
    // last applied version and below that of the next version.
    counter: SequenceNumberCounter,
    applied: Mutex<AppliedPosition>,
    // Index and term of the last entry in the tree's files.
    persisted: Mutex<(u64, u64)>,
    latest_version: AtomicU64,
    // Last entry that may be purged from the log once the tree's files hold it.
    purge_limit: AtomicU64,
    // See `Self::expired_index`.
    pub(super) expired_index: AtomicU64,
    // The first and the last time of the store clock that were applied since the store was opened.
    pub(super) clock_span: Mutex<Option<(Timestamp, Timestamp)>>,
    // Number of running full scans. No log segment is deleted while a full scan runs.
    pub(super) full_scans: AtomicUsize,
    // Held while a version is published and while a scan chooses its version, so the journal ends at that
    // version. Locked before `applied`.
    pub(super) journal: Mutex<KeyJournal>,
    // Oldest readable version. A reader holds this lock while it acquires the tree's files for its version.
    // Otherwise the oldest version could advance meanwhile, and those files could be freed.
    pub(super) oldest_version: RwLock<u64>,
}

/// How far the log has been applied.
#[derive(Debug, Clone, Copy, Default)]
pub struct AppliedPosition {
    /// Index of the last entry applied.
    pub index: u64,
    /// Term of the last entry applied.
    pub term: u64,
    /// Version of the last transaction applied.
    pub version: u64,
    /// Index of the last entry in a sealed memtable.
    pub sealed: u64,
    /// Term of the last entry in a sealed memtable.
    pub(crate) sealed_term: u64,
    /// Total octets of the entries applied since a memtable was last sealed.
    pub(crate) unsealed_octets: u64,
}

/// A log entry to apply.
pub struct EntryToApply<'e> {
    /// Index of the entry in the log.
    pub index: u64,
    /// Raft term of the entry.
    pub term: u64,
    /// The write batch, as encoded by [`super::write_batch::WriteBatchBuilder`].
    pub batch: &'e Bytes,
    /// Position of the batch in the log.
    pub position: Position,
    /// An internal key and value to write together with the entry.
    pub internal_pair: Option<(&'static [u8], Bytes)>,
}

/// A tree that has been opened, but whose log has not been replayed yet.
pub struct OpenedTree {
    pub(super) tree: AnyTree,
    /// Assigns sequence numbers to the tree's items and files.
    pub(super) counter: SequenceNumberCounter,
    interrupt: Interrupt,
    /// Position in the log up to which the tree's files contain all entries.
    pub(crate) applied: AppliedPosition,
}

/// Returns the sequence number of the items that a version wrote.
pub(crate) fn item_seqno(version: u64) -> u64 {
    version << SEQNO_GAP_BITS
}

/// Returns the version that wrote an item.
pub(super) fn version_of(seqno: u64) -> u64 {
    seqno >> SEQNO_GAP_BITS
}

/// Returns the sequence number for a read at `version`. The read sees the items and files with lower sequence
/// numbers.
pub(super) fn snapshot_seqno(version: u64) -> u64 {
    (version + 1) << SEQNO_GAP_BITS
}

impl LsmStore {
    /// Opens the tree; call `LsmStore::replay` next. Opening deletes tables that the manifest does not
    /// list. The folder is synced first, so that a crash cannot bring back an older manifest that lists the
    /// deleted tables. If this process had the tree open before, readers of that earlier instance may still
    /// exist, and may delete unlisted tables concurrently. Opening is therefore retried if a file is missing.
    ///
    /// If the tree has a log, check both with `StoredTree` first.
    pub fn open_tree(path: &Path, cache_octets: u64) -> Result<OpenedTree> {
        durable_fs::create_folder(path)?;
        durable_fs::sync_folder(path)?;
        manifest::read(path)?;
        let mut tries = 1..OPENINGS;
        let interrupt = Interrupt::default();
        let (tree, counter) = loop {
            let counter = SequenceNumberCounter::default();
            let config = lsm_tree::Config::new(path, counter.clone(), SequenceNumberCounter::default());
            let config = config.with_compaction_filter_factory(Some(Arc::new(interrupt.clone())));
            match configure(config, cache_octets).open() {
                Ok(tree) => break (tree, counter),
                Err(lsm_tree::Error::Io(error))
                    if error.kind() == io::ErrorKind::NotFound && tries.next().is_some() => {}
                Err(error) => return Err(tree_error(error)),
            }
        };
        let applied = match tree.get(values::APPLIED, u64::MAX >> 1).map_err(tree_error)? {
            None => AppliedPosition::default(),
            Some(octets) => decode_applied(&octets)?,
        };
        Ok(OpenedTree { tree, counter, interrupt, applied })
    }

    /// Creates a store from an open tree and its log. Memtables have the first size of `memtable_bounds`, and
    /// grow with the tree if the second one is larger.
    pub fn new(
        opened: OpenedTree,
        log: Arc<Log>,
        on_fatal: OnFatal,
        memtable_bounds: RangeInclusive<u64>,
    ) -> Self {
        let OpenedTree { tree, counter, interrupt, applied } = opened;
        let visible = AtomicU64::new(applied.version);
        let floor = RwLock::new(applied.version);
        let purgeable = AtomicU64::new(u64::MAX);
        let copies = AtomicUsize::new(0);
        let persisted = Mutex::new((applied.index, applied.term));
        let journal = Mutex::new(KeyJournal::new(applied.version));
        let applied = Mutex::new(applied);
        let store = Self {
            tree,
            log,
            on_fatal,
            cache: ValueCache::new(),
            hot_keys: HotKeys::new(),
            disk_waits: DiskWaits::default(),
            interrupt,
            memtable_octets: AtomicU64::new(0),
            memtable_bounds,
            unsealed_deletions: AtomicU64::new(0),
            applying: Mutex::new(()),
            counter,
            applied,
            persisted,
            latest_version: visible,
            purge_limit: purgeable,
            expired_index: AtomicU64::new(0),
            clock_span: Mutex::new(None),
            full_scans: copies,
            journal,
            oldest_version: floor,
        };
        store.reset_seqno();
        store.resize_memtables();
        store
    }

    /// Adapts the size of memtables to that of the tables.
    pub(super) fn resize_memtables(&self) {
        let octets = (self.tree.disk_space() / MEMTABLE_TREE_DIVISOR).min(*self.memtable_bounds.end());
        self.memtable_octets.store(octets.max(*self.memtable_bounds.start()), Ordering::Relaxed);
    }

    /// Returns the size at which a memtable is rotated.
    pub(super) fn memtable_octets(&self) -> u64 {
        self.memtable_octets.load(Ordering::Relaxed)
    }

    /// Returns how many keys were deleted since a memtable was last sealed.
    pub(super) fn unsealed_deletions(&self) -> u64 {
        self.unsealed_deletions.load(Ordering::Relaxed)
    }

    /// Applies the log entries that the tree does not have yet. Calls `after_each` after each entry.
    pub(crate) fn replay(&self, mut after_each: impl FnMut() -> Result<()>) -> Result<()> {
        while self.applied().index < self.log.last_index() {
            let next = self.applied().index + 1;
            for entry in self.log.read(next..=self.log.last_index(), WRITE_BATCH_OCTETS)? {
                let position = self.log.position(entry.index)?;
                let Entry { index, term, payload: batch } = &entry;
                self.apply(EntryToApply {
                    index: *index,
                    term: *term,
                    batch,
                    position,
                    internal_pair: None,
                })?;
                after_each()?;
            }
        }
        *self.oldest_version.write() = self.latest_version();
        Ok(())
    }

    /// Applies an entry. Readers see it when this returns.
    pub fn apply(&self, entry: EntryToApply<'_>) -> Result<WriteBatch> {
        let batch = WriteBatch::decode(entry.batch)?;
        let _applying = self.applying.lock();
        let mut memtable = 0;
        for (version, writes) in (batch.first.0..).zip(&batch.transactions) {
            for write in writes {
                memtable = self.write(version, write, entry.position)?.max(memtable);
            }
        }
        let last = batch.last().0;
        if let Some((key, value)) = &entry.internal_pair {
            self.set_inline(last, key, value);
        }
        let mut journal = self.journal.lock();
        if let Some(key) = journal.bookmark_to_read(&batch) {
            // Without a readable bookmark the journal has a gap, and the next backup reads everything.
            let stored = self.stored_unchecked(last, &key).ok().flatten();
            let bookmark = stored.and_then(|value| Bookmark::from_value(&value).ok());
            journal.follow(bookmark.map(|bookmark| bookmark.version));
        }
        journal.add(&batch, &self.tree, item_seqno(last));
        let mut applied = self.applied.lock();
        applied.index = entry.index;
        applied.term = entry.term;
        applied.version = last;
        applied.unsealed_octets += entry.batch.len() as u64;
        self.tree.insert(values::APPLIED, encode_applied(&applied), item_seqno(last));
        // Long values stay in the log and do not fill the memtable. The memtable is therefore also rotated
        // after a certain number of log octets, which limits how much a restart has to replay.
        let is_full = memtable >= self.memtable_octets() || applied.unsealed_octets >= MEMTABLE_LOG_OCTETS;
        if is_full {
            self.rotate(&mut journal, &mut applied);
        }
        self.counter.set(item_seqno(last) + 1);
        drop(applied);
        self.latest_version.store(last, Ordering::Release);
        Ok(batch)
    }

    fn rotate(&self, journal: &mut KeyJournal, applied: &mut AppliedPosition) {
        journal.save(applied.version, &self.tree, item_seqno(applied.version));
        if self.tree.rotate_memtable().is_some() {
            applied.sealed = applied.index;
            applied.sealed_term = applied.term;
            applied.unsealed_octets = 0;
            self.unsealed_deletions.store(0, Ordering::Relaxed);
            self.hot_keys.clear();
        }
    }

    /// Rotates the memtable whatever its size.
    pub fn rotate_now(&self) {
        let _applying = self.applying.lock();
        self.rotate(&mut self.journal.lock(), &mut self.applied.lock());
    }

    /// Returns whether the tree's files contain an entry after `index`. Rotates the memtable if it has the first one.
    pub(super) fn persist_beyond(&self, index: u64) -> bool {
        let applied = self.applied();
        if (applied.sealed..applied.index).contains(&index) {
            self.rotate_now();
        }
        self.persisted().0 > index
    }

    /// Returns the entry up to which the log is too old to be kept: see [`super::rewrite`].
    pub fn expired_index(&self) -> u64 {
        self.expired_index.load(Ordering::Relaxed)
    }

    /// Copies the value of a key into the tree, if it is in this log segment. That is not written to the log, so the
    /// segment must stay until the tree's files contain a later entry.
    pub(super) fn inline_value(&self, key: &[u8], segment: u64) -> Result<()> {
        let _applying = self.applying.lock();
        let version = self.latest_version();
        if let Some(StoredValue::Place(place)) = self.stored(version, key)?
            && place.position.segment == segment
        {
            self.tree.insert(key, &values::inline(&self.value_at(place)?)[..], item_seqno(version) + 1);
        }
        Ok(())
    }

    /// Returns how far the log has been applied.
    pub fn applied(&self) -> AppliedPosition {
        *self.applied.lock()
    }

    /// Returns index and term of the last entry in the tree's files.
    pub fn persisted(&self) -> (u64, u64) {
        *self.persisted.lock()
    }

    /// Records that the tree's files contain all log entries up to `applied.sealed`.
    pub(crate) fn set_persisted(&self, applied: AppliedPosition) {
        *self.persisted.lock() = (applied.sealed, applied.sealed_term);
    }

    /// Returns the newest readable version.
    pub fn latest_version(&self) -> u64 {
        self.latest_version.load(Ordering::Acquire)
    }

    /// Returns the oldest readable version.
    pub fn oldest_version(&self) -> u64 {
        *self.oldest_version.read()
    }

    /// Makes all versions before `version` unreadable.
    pub(crate) fn raise_floor(&self, version: u64) {
        let mut floor = self.oldest_version.write();
        *floor = version.max(*floor);
    }

    /// Resets `counter` before a flush or compaction. That operation then gets a sequence number above the
    /// last applied version's and below the next version's.
    pub(crate) fn reset_seqno(&self) {
        let applied = self.applied.lock();
        self.counter.set(item_seqno(applied.version) + 1);
    }

    /// Returns the sequence number of the oldest snapshot that can still be read.
    pub(crate) fn watermark(&self) -> u64 {
        snapshot_seqno(self.oldest_version())
    }

    /// Returns the maintenance task, if any, that is so far behind that commits must wait for it.
    pub fn write_stall(&self) -> Option<Maintenance> {
        let runs = self.tree.l0_run_count();
        let is_spared = || runs <= DAMAGED_TOP_LEVEL_RUNS && self.log.health().is_suspect();
        match () {
            () if self.tree.sealed_memtable_count() > SEALED_MEMTABLES => Some(Maintenance::Flush),
            () if runs > TOP_LEVEL_RUNS && !is_spared() => Some(Maintenance::Compaction),
            () => None,
        }
    }

    /// Keeps log entries after `index`, because other nodes may still need them.
    pub fn set_purge_limit(&self, index: u64) {
        self.purge_limit.store(index, Ordering::Release);
    }

    /// Returns the last entry that may be purged once the tree's files hold it.
    pub(crate) fn purge_limit(&self) -> u64 {
        self.purge_limit.load(Ordering::Acquire)
    }

    /// Returns whether a full scan is open. All log segments are kept during a full scan.
    pub(super) fn has_full_scan(&self) -> bool {
        self.full_scans.load(Ordering::Acquire) > 0
    }

    /// Handles a failed flush or compaction. Normally the operation is retried. But if only its last step
    /// failed, the file `current` already points to a new manifest. The tree in memory still uses the old
    /// manifest, so a retry would overwrite the new one. In that case the process must abort, as after a
    /// failed sync.
    pub(crate) fn maintenance_failed(&self, error: lsm_tree::Error) -> Error {
        let named = fs::read(self.tree.tree_config().path.join(manifest::CURRENT));
        let named = named.ok().and_then(|octets| octets.first_chunk().map(|id| u64::from_le_bytes(*id)));
        let error = self.noted(error);
        if named.is_none_or(|id| id > self.tree.current_version().id()) {
            (self.on_fatal)(&io::Error::other(error.clone()));
        }
        error
    }

    /// Converts an error of the open tree. If a table is damaged, it makes the store suspect.
    pub(crate) fn noted(&self, error: lsm_tree::Error) -> Error {
        match error {
            lsm_tree::Error::Io(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
                Error::device_error("tree", &error)
            }
            error => self.log.health().suspect(&self.tables(), format!("a {DAMAGED_TABLE} ({error:?})")),
        }
    }

    /// Returns the numbers of all table files, including those not in the manifest yet.
    pub(crate) fn table_files(&self) -> Result<BTreeSet<u64>> {
        let mut files = BTreeSet::new();
        for file in fs::read_dir(self.tables())? {
            files.extend(file?.file_name().to_str().and_then(|name| name.parse::<u64>().ok()));
        }
        Ok(files)
    }

    fn tables(&self) -> PathBuf {
        self.tree.tree_config().path.join("tables")
    }

    /// Deletes the tables written by a failed compaction, which the `lsm_tree` crate would leave on disk
    /// until the tree is opened again. `before` lists files that the compaction did not write. No
    /// other compaction may be running.
    pub(crate) fn remove_orphan_tables(&self, before: &BTreeSet<u64>) -> Result<()> {
        // Wait for a running flush. Its tables are not in the manifest yet, so they would be mistaken for
        // orphans.
        let _lock = self.tree.get_flush_lock();
        let version = self.tree.current_version();
        let named: BTreeSet<u64> = version.iter_tables().map(|table| table.id()).collect();
        for number in self.table_files()?.difference(before).filter(|number| !named.contains(number)) {
            fs::remove_file(self.tables().join(number.to_string()))?;
        }
        Ok(())
    }

    /// Removes a log position from the index of value pointers, once the position no longer holds a live
    /// value. The deletion is not written to the log. If it is lost in a crash, the next scan of the log
    /// segment deletes the position again.
    pub(crate) fn delete_pointer_index(&self, position: Position) {
        self.tree.remove(values::pointer_index_key(position), item_seqno(self.latest_version()) + 1);
    }

    /// Applies one write. Returns the memtable's size.
    fn write(&self, version: u64, write: &WriteOp, entry: Position) -> Result<u64> {
        if let Some((key, operation)) = write.as_atomic() {
            // This read sees the earlier writes of this entry, including those of the same transaction,
            // because they are already in the tree.
            let beneath = self.stored_unchecked(version, key)?;
            return Ok(self.set_inline(version, key, &operation.apply(beneath.as_deref())));
        }
        match write {
            WriteOp::Set(key, value, at) if value.len() >= VALUE_SEPARATION_OCTETS => {
                let position = Position { offset: entry.offset + *at as u64, ..entry };
                let place = ValuePointer { position, length: value.len() as u32, crc: crc32c::crc32c(value) };
                self.tree.insert(values::pointer_index_key(position), &key[..], item_seqno(version));
                let memtable = self.tree.insert(&key[..], place.encode(), item_seqno(version)).1;
                self.note_write(version, key, Some(value));
                Ok(memtable)
            }
            WriteOp::Set(key, value, _) | WriteOp::SetInline(key, value) => {
                if let Some(time) = clock_sync::time_in(key, value) {
                    self.clock_span.lock().get_or_insert((time, time)).1 = time;
                }
                Ok(self.set_inline(version, key, value))
            }
            WriteOp::Clear(key) => Ok(self.clear(version, key)),
            WriteOp::ClearRange(range) => {
                let mut memtable = 0;
                for pair in self.pairs_unchecked(version, range) {
                    memtable = self.clear(version, &pair.key().map_err(|error| self.noted(error))?);
                }
                Ok(memtable)
            }
            WriteOp::Add(..) | WriteOp::Max(..) | WriteOp::Min(..) => {
                unreachable!("handled as an atomic operation above")
            }
        }
    }

    /// Stores a value in the tree itself. Returns the memtable's size.
    fn set_inline(&self, version: u64, key: &[u8], value: &[u8]) -> u64 {
        let memtable = self.tree.insert(key, &values::inline(value)[..], item_seqno(version)).1;
        self.note_write(version, key, Some(value));
        memtable
    }

    /// Deletes a key. Returns the memtable's size.
    fn clear(&self, version: u64, key: &[u8]) -> u64 {
        let memtable = self.tree.remove(key, item_seqno(version)).1;
        self.note_write(version, key, None);
        self.unsealed_deletions.fetch_add(1, Ordering::Relaxed);
        memtable
    }

    /// Follows each write to the tree. `value` is `None` for a deletion.
    fn note_write(&self, version: u64, key: &[u8], value: Option<&[u8]>) {
        self.cache.write(version, key, value);
        self.hot_keys.count_write(key);
    }
}

/// Encodes index, version and term. Older records of the local engine contain only index and version.
pub(crate) fn encode_applied(applied: &AppliedPosition) -> [u8; 24] {
    let mut marker = [0; 24];
    marker[..8].copy_from_slice(&applied.index.to_le_bytes());
    marker[8..16].copy_from_slice(&applied.version.to_le_bytes());
    marker[16..].copy_from_slice(&applied.term.to_le_bytes());
    marker
}

pub(super) fn decode_applied(octets: &[u8]) -> Result<AppliedPosition> {
    let number =
        |at: usize| octets.get(at..).and_then(|rest| rest.first_chunk()).map(|n| u64::from_le_bytes(*n));
    let (Some(index), Some(version)) = (number(0), number(8)) else {
        return Err(Error::Corrupt("malformed applied position in the tree".into()));
    };
    // Records without a term are from the local engine, whose only term is 1.
    let term = number(16).unwrap_or(1);
    Ok(AppliedPosition { index, term, version, sealed: index, sealed_term: term, unsealed_octets: 0 })
}

/// Converts an error of the `lsm_tree` crate into an error of this package.
pub(crate) fn tree_error(error: lsm_tree::Error) -> Error {
    match error {
        lsm_tree::Error::Io(error) => Error::device_error("tree", &error),
        error => Error::Corrupt(format!("tree: {error:?}").into()),
    }
}
