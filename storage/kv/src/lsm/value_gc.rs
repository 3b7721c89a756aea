//! Garbage collection of separated values: long values that stay in the log, while the tree holds only a
//! pointer to them. Finds log segments without live values, so that these segments can be deleted. If a
//! segment has only a few live values left, or has expired, this module moves them into the tree.
//!
//! The store does not track which of these values were overwritten or deleted, since that would cost a read
//! for each write. It scans old segments instead, at growing intervals.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use lsm_tree::{AbstractTree, Guard};
use sterna_storage_types::{Backoff, Result};

use super::commit_queue::{CommitQueue, PendingCommit};
use super::store::{AppliedPosition, LsmStore};
use super::values::{self, StoredValue};
use crate::engine::{CommitRequest, Mutation, Version};
use crate::range::KeyRange;
use crate::wal::Position;

/// Longest interval between two scans of a log segment.
const SCAN_INTERVAL_MAX: Duration = Duration::from_secs(3600);
/// Time limit for scanning segments in one pass. Memtables are not flushed during a pass, so a pass must be
/// short. Without the limit, it would be long after the server starts, when all segments are due for a scan
/// at once.
const PASS_TIME: Duration = Duration::from_millis(100);
/// If less than this percentage of a segment is live, its values are relocated to the tree.
const LIVE_PERCENT: u64 = 25;
/// Octets that are copied from expired segments into the memtable before it is flushed.
const COPIED_OCTETS: u64 = 16 << 20;
/// Nothing is copied while level 0 has more runs, so that commits never wait because of it.
const COPYING_RUNS: usize = 8;

/// Garbage collection of separated values.
pub(super) struct ValueGc<E> {
    store: Arc<LsmStore>,
    inbox: Arc<CommitQueue<E>>,
    // Scan schedules, keyed by the segment's first log index.
    scans: BTreeMap<u64, SegmentScan>,
    first_interval: Duration,
    pass_time: Duration,
    // When the first scan of the current pass began.
    pass_since: Option<Instant>,
    // Octets that the current pass may still copy from expired segments.
    room_octets: u64,
    // How far the log was applied when values were last copied, while the copies are not safe.
    copied_at: Option<AppliedPosition>,
}

/// Scan schedule of a log segment, with the result of the last scan.
struct SegmentScan {
    next: Instant,
    interval: Backoff,
    // Version since which the segment has had no live value.
    dead_since: Option<u64>,
}

impl<E> ValueGc<E> {
    /// Creates a collector that first scans each segment after `first_interval`, then at intervals that
    /// double.
    pub(super) fn new(store: Arc<LsmStore>, inbox: Arc<CommitQueue<E>>, first_interval: Duration) -> Self {
        let scans = BTreeMap::new();
        Self {
            store,
            inbox,
            scans,
            first_interval,
            pass_time: PASS_TIME,
            pass_since: None,
            room_octets: 0,
            copied_at: None,
        }
    }

    /// Begins a pass over the segments. Segments that are not reached within the pass's time limit are
    /// scanned in later passes.
    pub(super) fn begin_pass(&mut self) {
        self.pass_since = None;
        // A copy is safe once it is in a table, and no reader can have the pointer that it has replaced.
        let store = &self.store;
        self.copied_at = self
            .copied_at
            .filter(|at| !store.persist_beyond(at.index) || store.oldest_version() <= at.version);
        let may_copy = self.copied_at.is_none() && store.tree.l0_run_count() <= COPYING_RUNS;
        self.room_octets = if may_copy { COPIED_OCTETS } else { 0 };
    }

    /// Drops the scan schedule of a deleted segment.
    pub(super) fn forget(&mut self, segment: u64) {
        self.scans.remove(&segment);
    }

    /// Returns whether the segment may hold a value that can still be read. Scans the segment only if a scan
    /// is due.
    pub(super) fn has_live_values(&mut self, segment: u64, octets: u64) -> Result<bool> {
        let now = Instant::now();
        let scan = self.scans.entry(segment).or_insert_with(|| SegmentScan {
            next: now + self.first_interval,
            interval: Backoff::new(self.first_interval, SCAN_INTERVAL_MAX),
            dead_since: None,
        });
        if let Some(version) = scan.dead_since {
            // Readers of earlier versions may still follow a pointer into the segment.
            return Ok(self.store.oldest_version() < version);
        }
        // Without room, the last copies may not be safe yet, and a scan would take their segment for dead.
        let is_expired = segment <= self.store.expired_index();
        if is_expired && self.room_octets == 0 {
            return Ok(true);
        }
        if scan.next > now || now.duration_since(*self.pass_since.get_or_insert(now)) > self.pass_time {
            return Ok(true);
        }
        let is_old = scan.interval.longest_delay() > self.first_interval;
        scan.next = now + scan.interval.next_delay();
        let visible = self.store.latest_version();
        let live = live_values(&self.store, segment, visible)?;
        let live_octets: u64 = live.iter().map(|(_, length)| u64::from(*length)).sum();
        if live.is_empty() {
            scan.dead_since = Some(visible);
            return Ok(self.store.oldest_version() < visible);
        }
        if is_expired {
            self.copy_values(segment, &live);
            return Ok(true);
        }
        // Relocation writes this replica's values to all others.
        if is_old && live_octets * 100 < octets * LIVE_PERCENT && !self.store.log.health().differs() {
            self.relocate_values(segment, &live);
        }
        Ok(true)
    }

    /// Copies values of an expired segment into this replica's tree. A relocation would not do: only the leader can
    /// commit one, and its log may lack these values. A value that cannot be read stays where it is.
    fn copy_values(&mut self, segment: u64, live: &[(Bytes, u32)]) {
        for (key, length) in live {
            if self.room_octets > 0 && self.store.inline_value(key, segment).is_ok() {
                self.room_octets = self.room_octets.saturating_sub(u64::from(*length));
                self.copied_at = Some(self.store.applied());
                self.scans.entry(segment).and_modify(|scan| scan.next = Instant::now());
            }
        }
    }

    /// Relocates values to the tree. Each value is rewritten by a transaction with a read conflict range on
    /// its key, so a concurrent write is never overwritten. If the commit queue is full, the remaining values
    /// are relocated after the next scan.
    fn relocate_values(&self, segment: u64, live: &[(Bytes, u32)]) {
        let mut moved = 0;
        for (key, length) in live {
            let at = Version(self.store.latest_version());
            let Ok(Some(value)) = self.store.get(at, key) else { continue };
            let commit = CommitRequest {
                read_version: Some(at),
                read_conflicts: vec![KeyRange::key(key)],
                write_conflicts: Vec::new(),
                mutations: vec![Mutation::Set(key.clone(), value)],
            };
            let (done, _) = tokio::sync::oneshot::channel();
            let octets = key.len() + *length as usize;
            if self.inbox.push(PendingCommit { commit, inline: true, octets, done }).is_err() {
                break;
            }
            moved += 1;
        }
        tracing::debug!(segment, moved, of = live.len(), "relocated values from an old log segment");
    }
}

/// Returns each key that has its current value in the segment, with the value's length. Deletes the pointer
/// index keys of values that are no longer live.
fn live_values(store: &LsmStore, segment: u64, visible: u64) -> Result<Vec<(Bytes, u32)>> {
    let begin = values::pointer_index_key(Position { segment, offset: 0 });
    let end = values::pointer_index_key(Position { segment: segment + 1, offset: 0 });
    let range = KeyRange::new(begin.to_vec(), end.to_vec());
    let mut live = Vec::new();
    for pair in store.pairs(visible, &range)? {
        let (place_key, key) = pair.into_inner().map_err(|error| store.noted(error))?;
        let Some(position) = values::pointer_position(&place_key) else { continue };
        match store.stored(visible, &key)? {
            Some(StoredValue::Place(place)) if place.position == position => {
                live.push((Bytes::copy_from_slice(&key), place.length));
            }
            _ => store.delete_pointer_index(position),
        }
    }
    Ok(live)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::{LocalConfig, LocalEngine};
    use crate::{Database, Transaction};

    /// After a start, all segments with staged bodies are due at once. Scanning them in one pass would delay
    /// the flush, and so stall commits.
    #[tokio::test]
    async fn segments_are_scanned_in_several_passes() {
        let folder = tempfile::tempdir().expect("a folder");
        let config = LocalConfig {
            path: folder.path().into(),
            log_segment_octets: 256 << 10,
            ..LocalConfig::default()
        };
        let engine = LocalEngine::open(config).await.expect("opens");
        let database = Database::new(engine.clone());
        for number in 0..200 {
            let set = async |tx: &mut Transaction| {
                tx.set(format!("k{number}"), vec![1; 10_000]);
                Ok(())
            };
            database.run(set).await.expect("commits");
        }
        let store = engine.store();
        let mut segments = store.log.segments();
        segments.pop();
        assert!(segments.len() > 3, "{}", segments.len());
        let mut values = ValueGc::new(store, Arc::<CommitQueue<()>>::default(), Duration::from_secs(60));
        values.pass_time = Duration::ZERO;
        let mut pass = |is_due: bool| {
            let now = Instant::now();
            values.scans.values_mut().filter(|_| is_due).for_each(|scan| scan.next = now);
            values.begin_pass();
            for segment in &segments {
                assert!(values.has_live_values(segment.first_index, segment.octets).expect("scans"));
            }
            values.scans.values().filter(|scan| scan.next > now).count()
        };
        assert_eq!(pass(false), segments.len(), "no segment is due in the first pass");
        assert_eq!(pass(true), 1, "the other segments wait for the next pass");
        assert_eq!((2..=segments.len()).map(|_| pass(false)).last(), Some(segments.len()));
    }
}
