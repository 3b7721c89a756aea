//! Rewrites the whole store at intervals, so that no file keeps a deleted value for long (invariant I16). Each
//! replica does so by itself, and measures the interval by the store clock in its log.
//!
//! A rewrite ends the log's active segment, and merges each level into the next. Later it lets that segment and
//! the earlier ones expire: `value_gc` copies their live values into the tree, and they are deleted.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Buf;
use lsm_tree::AbstractTree;
use sterna_storage_types::Timestamp;

use super::compaction_plan::{Job, LAST_LEVEL, LEVELS, Level, Method};
use super::store::{LsmStore, item_seqno};
use super::values;
use crate::engine::Version;
use crate::key::subspace;

/// Interval at which the metadata's files are rewritten without the deleted values.
const REWRITE_INTERVAL: Duration = Duration::from_secs(14 * 24 * 60 * 60);
/// How long the log before a rewrite stays. Meanwhile lagging members catch up, and staged bodies are packed.
const LOG_EXPIRY_DELAY: Duration = Duration::from_secs(24 * 60 * 60);
/// How long the files of a store keep a deleted value, if a rewrite takes no longer than a day.
pub const DELETED_VALUE_LIFETIME: Duration = REWRITE_INTERVAL.saturating_add(LOG_EXPIRY_DELAY);
/// Time by which tables or log may outlast their end before the rewrite counts as late.
const TOLERATED_DELAY: Duration = Duration::from_secs(2 * 24 * 60 * 60);

/// Internal key of the [`Start`] of the last complete rewrite.
const KEY: [u8; 2] = [subspace::ENGINE, b'r'];

/// When a rewrite began.
#[derive(Clone, Copy)]
struct Start {
    at: Timestamp,
    /// The last entry of the segment that it has ended.
    index: u64,
}

impl Start {
    /// Reads the stored start. A store without one begins its first interval at `first`.
    fn load(store: &LsmStore, first: Timestamp) -> Self {
        let stored = store.get(Version(store.latest_version()), &KEY).ok().flatten();
        let decoded = stored.and_then(|mut value| {
            Some(Self {
                at: Timestamp::from_millis(value.try_get_i64().ok()?),
                index: value.try_get_u64().ok()?,
            })
        });
        // The log may have been numbered anew.
        decoded.filter(|start| start.index <= store.log.last_index()).unwrap_or_else(|| {
            let start = Self { at: first, index: 0 };
            start.save(store);
            start
        })
    }

    /// Writes to the memtable, past the log.
    fn save(self, store: &LsmStore) {
        let value = [self.at.as_millis().to_be_bytes(), self.index.to_be_bytes()].concat();
        store.tree.insert(KEY, &values::inline(&value)[..], item_seqno(store.latest_version()) + 1);
    }
}

#[derive(Clone, Copy)]
enum Phase {
    Idle,
    /// The tables do not have all deletions yet.
    Flushing,
    /// The levels above this one have nothing from before the start.
    Merging {
        level: usize,
        not_before: Instant,
    },
    /// The start was saved after this log entry, and is not in a table yet.
    Saving {
        index: u64,
    },
}

/// The progress of rewriting. A restart repeats an incomplete rewrite.
pub(super) struct Rewrite {
    start: Option<Start>,
    /// The start of the last complete rewrite.
    completed: Option<Start>,
    /// The log up to this entry should be long gone.
    overdue_index: u64,
    phase: Phase,
    /// Up to a day less than [`REWRITE_INTERVAL`], so that the replicas of a group do not rewrite at the same time.
    interval: Duration,
}

impl Default for Rewrite {
    fn default() -> Self {
        let interval = REWRITE_INTERVAL.saturating_sub(Duration::from_hours(24).mul_f64(rand::random()));
        Self { start: None, completed: None, overdue_index: 0, phase: Phase::Idle, interval }
    }
}

impl Rewrite {
    /// Advances the state. Returns the level that is to be merged now. `is_idle` says that no job runs.
    pub(super) fn advance(
        &mut self,
        store: &LsmStore,
        levels: &[Level; LEVELS],
        is_idle: bool,
        now: Instant,
    ) -> Option<usize> {
        let (first, time) = (*store.clock_span.lock())?;
        let start = *self.start.get_or_insert_with(|| Start::load(store, first));
        let completed = *self.completed.get_or_insert(start);
        self.note_delay(store, completed, time);
        if time.since(start.at) >= LOG_EXPIRY_DELAY {
            store.expired_index.fetch_max(start.index, Ordering::Relaxed);
        }
        // A restore can set the clock back.
        if time.since(start.at) >= self.interval || start.at.since(time) >= LOG_EXPIRY_DELAY {
            self.begin(store, time);
            return None;
        }
        match self.phase {
            Phase::Flushing if store.persist_beyond(start.index) && is_idle => {
                self.phase = Phase::Merging { level: 0, not_before: now };
            }
            Phase::Merging { level, not_before } => {
                if let Some(level) = (level..LAST_LEVEL).find(|level| levels[*level].runs > 0) {
                    self.phase = Phase::Merging { level, not_before };
                    return (now >= not_before).then_some(level);
                }
                start.save(store);
                self.phase = Phase::Saving { index: store.applied().index };
            }
            Phase::Saving { index } if store.persist_beyond(index) => {
                let folder = store.log.health().folder().display();
                tracing::info!(%folder, "metadata rewritten without deleted values");
                self.completed = Some(start);
                self.phase = Phase::Idle;
            }
            Phase::Idle | Phase::Flushing | Phase::Saving { .. } => {}
        }
        None
    }

    /// Notes in the store's health whether the tables or the log have deleted values that should be long gone.
    fn note_delay(&mut self, store: &LsmStore, completed: Start, time: Timestamp) {
        let age = time.since(completed.at);
        if age >= LOG_EXPIRY_DELAY + TOLERATED_DELAY {
            self.overdue_index = completed.index;
        }
        let has_overdue_log = self.overdue_index > 0
            && store.log.segments().first().is_some_and(|first| first.first_index <= self.overdue_index);
        store
            .log
            .health()
            .set_rewrite_late(has_overdue_log || age >= DELETED_VALUE_LIFETIME + TOLERATED_DELAY);
    }

    fn begin(&mut self, store: &LsmStore, at: Timestamp) {
        self.start = Some(Start { at, index: store.log.end_segment() });
        self.phase = Phase::Flushing;
    }

    /// Notes a job that began at `started`. The rewrite then pauses for as long as the job took.
    pub(super) fn job_ended(&mut self, job: Job, started: Instant, duration: Duration) {
        if let Phase::Merging { level, not_before } = &mut self.phase
            && job.from == *level
        {
            *level += usize::from(job.method != Method::Step);
            *not_before = started + 2 * duration;
        }
    }
}
