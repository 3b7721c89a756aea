//! Decides when the tree is compacted for its tombstones, so that deleted data frees its space even if
//! nothing more is written. The counts come from the tables and the replayed log, so they survive a restart.

use std::time::{Duration, Instant};

use lsm_tree::AbstractTree;

use super::compaction_plan::{Job, LAST_LEVEL, LEVELS, Level, Method, has_many_tombstones};
use super::store::LsmStore;
use super::worker_signal::WorkerSignal;

/// Space is reclaimed once the tree has a tombstone for this many items. This also bounds the work for each
/// deleted key.
const ITEMS_PER_TOMBSTONE: u64 = 10;
/// Fewer tombstones are not worth a compaction.
pub(super) const TOMBSTONES_MIN: u64 = 5_000;
/// How long the tombstones must have been there. A series of deletions thus shares one compaction.
pub(super) const RECLAIM_DELAY: Duration = Duration::from_secs(120);
/// A tree that grows by more than this percentage during the delay is soon merged for its size anyway.
const GROWTH_PERCENT: u64 = 2;

/// The progress of reclaiming space.
#[derive(Clone, Copy)]
pub(super) enum Reclaim {
    /// There are few tombstones.
    Idle,
    /// There have been many since this time, when the tree had about this many keys.
    Waiting { since: Instant, keys: u64 },
    /// Tombstones are merged down to the last level, once the tables contain the log entry `sealed`.
    Running { sealed: u64, not_before: Instant },
}

impl Reclaim {
    /// Advances the state. Returns whether a level may now be merged for its tombstones.
    pub(super) fn advance(
        &mut self,
        store: &LsmStore,
        signal: &WorkerSignal,
        levels: &[Level; LEVELS],
        now: Instant,
    ) -> bool {
        let deletions = store.unsealed_deletions();
        let tombstones = deletions + levels[..LAST_LEVEL].iter().map(|level| level.tombstones).sum::<u64>();
        let items =
            store.tree.active_memtable().len() as u64 + levels.iter().map(|level| level.items).sum::<u64>();
        let keys = items.saturating_sub(2 * tombstones);
        *self = match *self {
            Self::Running { sealed, .. } if store.persisted().0 < sealed => return false,
            Self::Running { not_before, .. }
                if (0..LAST_LEVEL).any(|level| has_many_tombstones(levels, level)) =>
            {
                return now >= not_before;
            }
            Self::Running { .. } => Self::Idle,
            _ if tombstones < TOMBSTONES_MIN.max(items / ITEMS_PER_TOMBSTONE) => Self::Idle,
            Self::Waiting { since, .. } if now < since + RECLAIM_DELAY => return false,
            Self::Waiting { keys: before, .. } if keys * 100 <= before * (100 + GROWTH_PERCENT) => {
                if deletions > 0 {
                    store.rotate_now();
                    signal.wake_flush();
                }
                Self::Running { sealed: store.applied().sealed, not_before: now }
            }
            Self::Idle | Self::Waiting { .. } => Self::Waiting { since: now, keys },
        };
        false
    }

    /// Notes a job that began at `started`. Reclaiming then pauses for as long as the job took, so that it
    /// uses at most half of a core.
    pub(super) fn job_ended(&mut self, job: Job, started: Instant, duration: Duration) {
        match self {
            Self::Running { .. } if job.to == LAST_LEVEL && job.method == Method::Merge => *self = Self::Idle,
            Self::Running { not_before, .. } => *not_before = started + 2 * duration,
            Self::Idle | Self::Waiting { .. } => {}
        }
    }
}
