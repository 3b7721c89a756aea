//! The flush thread: writes sealed memtables to files, expires old versions, and purges log segments once all
//! their entries are in the tree's files. Commits wait for this thread only during a write stall.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use lsm_tree::AbstractTree;
use sterna_storage_types::Result;

use super::commit_queue::{CommitQueue, Maintenance};
use super::store::LsmStore;
use super::value_gc::ValueGc;
use super::worker_signal::{TICK, WorkerSignal};

/// Maximum octets of memtables kept for readers of old versions. Beyond it old versions expire early.
const RETAINED_MEMTABLE_OCTETS: u64 = 48 * 1024 * 1024;
/// That limit is raised to the size of this many memtables.
const RETAINED_MEMTABLES: u64 = 3;

/// State of the flush thread.
pub(super) struct FlushWorker<E> {
    pub(super) store: Arc<LsmStore>,
    pub(super) inbox: Arc<CommitQueue<E>>,
    pub(super) signal: Arc<WorkerSignal>,
    pub(super) life: Duration,
    // Timestamped samples of the newest version, oldest first.
    pub(super) version_times: VecDeque<(Instant, u64)>,
    // Index of the last log entry that the tree's files contain.
    pub(super) persisted: u64,
    pub(super) values: ValueGc<E>,
}

impl<E> FlushWorker<E> {
    /// Runs until closed: expires old versions, flushes memtables, purges the log.
    pub(super) fn run(mut self) {
        while self.signal.wait(|rung| &mut rung.flush) {
            self.expire_versions();
            let flushed = self.flush_sealed();
            let purged = if flushed.is_ok() { self.purge() } else { Ok(()) };
            if let Err(error) = flushed.as_ref().and(purged.as_ref()) {
                // Meaning: the disk is full or reports errors; clients get temporary errors.
                // Remedy: free space, check the disk.
                tracing::warn!(%error, "flushing the store or purging its log failed, retrying");
            }
            self.inbox.set_maintenance_error(Maintenance::Flush, flushed.err());
        }
    }

    /// Flushes memtables during the replay of the log, before the flush thread has started.
    pub(super) fn flush_while_replaying(&mut self) -> Result<()> {
        self.store.raise_floor(self.store.latest_version());
        self.flush_sealed()
    }

    /// Raises the oldest readable version, and frees the data that belongs only to older versions.
    fn expire_versions(&mut self) {
        let now = Instant::now();
        let visible = self.store.latest_version();
        if self.version_times.back().is_none_or(|(_, version)| *version < visible) {
            self.version_times.push_back((now, visible));
        }
        let memory = self.store.tree.version_memtable_size_sum();
        let retained = RETAINED_MEMTABLE_OCTETS.max(RETAINED_MEMTABLES * self.store.memtable_octets());
        let life = if memory > retained { TICK } else { self.life };
        // A version's age is measured from the moment when a newer version was first sampled.
        while let Some((since, next)) = self.version_times.get(1).copied()
            && now.duration_since(since) > life
        {
            self.version_times.pop_front();
            self.store.raise_floor(next.min(visible));
        }
        let tree = &self.store.tree;
        if tree.version_free_list_len() > 0 {
            let watermark = self.store.watermark();
            let kept = tree.get_version_history_lock().maintenance(&tree.tree_config().path, watermark);
            if let Err(error) = kept {
                // Meaning: the disk is full or reports errors; clients get temporary errors.
                // Remedy: free space, check the disk.
                tracing::warn!(?error, "removing old versions of the tree failed, retrying");
            }
        }
    }

    fn flush_sealed(&mut self) -> Result<()> {
        let persisted = self.store.applied();
        let sealed = persisted.sealed;
        if sealed <= self.persisted {
            return Ok(());
        }
        self.store.reset_seqno();
        let lock = self.store.tree.get_flush_lock();
        let flushed = self.store.tree.flush(&lock, self.store.watermark());
        flushed.map_err(|error| self.store.maintenance_failed(error))?;
        drop(lock);
        self.persisted = sealed;
        self.store.set_persisted(persisted);
        self.store.resize_memtables();
        self.signal.wake_compaction();
        Ok(())
    }

    /// Deletes each log segment once its entries are in the tree's files and it holds no readable value.
    fn purge(&mut self) -> Result<()> {
        let purgeable = self.persisted.min(self.store.purge_limit());
        let segments = self.store.log.segments();
        self.values.begin_pass();
        // No segment is deleted during a full scan. Segments are still checked for live values, so that they
        // can be deleted as soon as the full scan ends.
        let has_full_scan = self.store.has_full_scan();
        let mut may_go = BTreeSet::new();
        for (segment, next) in segments.iter().zip(segments.iter().skip(1)) {
            if next.first_index > purgeable + 1 {
                break;
            }
            if !self.values.has_live_values(segment.first_index, segment.octets)? && !has_full_scan {
                may_go.insert(segment.first_index);
                self.values.forget(segment.first_index);
            }
        }
        if may_go.is_empty() { Ok(()) } else { self.store.log.purge(purgeable, &may_go) }
    }
}
