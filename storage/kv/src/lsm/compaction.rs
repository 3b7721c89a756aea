//! Compacts the tree in the background, on several threads. `compaction_plan` chooses the jobs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lsm_tree::AbstractTree;
use lsm_tree::compaction::{CompactionStrategy, Leveled, MoveDown, PullDown};
use parking_lot::Mutex;
use sterna_storage_types::{Backoff, Error};

use super::commit_queue::{CommitQueue, Maintenance};
use super::compaction_plan::{Job, LEVELS, Level, Method, Planner, TABLE_OCTETS};
use super::reclaim::Reclaim;
use super::rewrite::Rewrite;
use super::store::LsmStore;
use super::worker_signal::{TICK, WorkerSignal};
use crate::durable_fs;

/// Maximum backoff after a failed compaction.
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// How long steps are preferred after a failure. A merge of whole levels may exceed a quota that the free
/// space of the disk does not show.
const STEPS_AFTER_FAILURE: Duration = Duration::from_secs(3600);
/// Disk space that a merge of two whole levels leaves for the log and for flushes, in octets.
const MERGE_RESERVE_OCTETS: u64 = 1 << 30;

/// What the compaction threads of a tree share.
pub(super) struct Compactor<E> {
    store: Arc<LsmStore>,
    inbox: Arc<CommitQueue<E>>,
    signal: Arc<WorkerSignal>,
    /// Number of threads that call [`Compactor::run`].
    pub(super) threads: usize,
    state: Mutex<State>,
}

struct State {
    running: Vec<Job>,
    // See `Planner::stuck`.
    stuck: [Level; LEVELS],
    reclaim: Reclaim,
    rewrite: Rewrite,
    // Table files that no running job has written. Readers may need them even after they were replaced.
    known_tables: BTreeSet<u64>,
    // Whether a job has failed, and its tables are not deleted yet.
    has_orphans: bool,
    // Failures are retried with backoff, because each attempt writes a lot of data.
    backoff: Backoff,
    not_before: Instant,
    failed_at: Option<Instant>,
}

impl<E> Compactor<E> {
    pub(super) fn new(store: Arc<LsmStore>, inbox: Arc<CommitQueue<E>>, signal: Arc<WorkerSignal>) -> Self {
        // Even on one core, level 0 must not wait for a long merge. The levels have room for few jobs at once.
        let threads = std::thread::available_parallelism().map_or(1, usize::from).clamp(2, 4);
        let state = State {
            running: Vec::new(),
            stuck: [Level::default(); LEVELS],
            reclaim: Reclaim::Idle,
            rewrite: Rewrite::default(),
            known_tables: BTreeSet::new(),
            has_orphans: false,
            backoff: Backoff::new(TICK, BACKOFF_MAX),
            not_before: Instant::now(),
            failed_at: None,
        };
        Self { store, inbox, signal, threads, state: Mutex::new(state) }
    }

    /// Compacts when woken and periodically, until shutdown.
    pub(super) fn run(&self) {
        while self.signal.wait(|rung| &mut rung.compact) {
            while self.run_next_job(Instant::now()) {
                self.signal.wake_compaction();
            }
        }
    }

    /// Runs one job. Returns false if none can run now.
    pub(super) fn run_next_job(&self, now: Instant) -> bool {
        let Some(job) = self.begin_job(now) else { return false };
        let started = Instant::now();
        let outcome = self.execute(job);
        let mut state = self.state.lock();
        state.running.retain(|running| *running != job);
        match outcome {
            Ok(stuck) => {
                state.stuck[job.from] = stuck.unwrap_or_default();
                state.reclaim.job_ended(job, now, started.elapsed());
                state.rewrite.job_ended(job, now, started.elapsed());
                if !state.has_orphans {
                    state.backoff.reset();
                    self.inbox.set_maintenance_error(Maintenance::Compaction, None);
                }
            }
            Err(error) => {
                if !self.store.interrupt.has_caused(&error) {
                    self.report(&mut state, self.store.maintenance_failed(error));
                }
                // The tables of the failed job look like those of running jobs, so these must end first.
                if !std::mem::replace(&mut state.has_orphans, true) {
                    self.store.interrupt.raise();
                }
            }
        }
        if state.has_orphans && state.running.is_empty() {
            if let Err(error) = self.store.remove_orphan_tables(&state.known_tables) {
                self.report(&mut state, error);
            }
            state.has_orphans = false;
            self.store.interrupt.lower();
        }
        true
    }

    /// Chooses a job that can run now, and notes it as running.
    pub(super) fn begin_job(&self, now: Instant) -> Option<Job> {
        let mut state = self.state.lock();
        if now < state.not_before || self.store.interrupt.is_raised() {
            return None;
        }
        let is_first = state.running.is_empty();
        let has_failed = self.inbox.trouble(Maintenance::Compaction).is_some();
        // A failure interrupts all jobs. The next job runs alone, so that a job that always fails cannot keep
        // level 0 from being merged.
        if has_failed && !is_first {
            return None;
        }
        let levels = levels(&self.store);
        let reclaims = state.reclaim.advance(&self.store, &self.signal, &levels, now) && is_first;
        let rewritten = state.rewrite.advance(&self.store, &levels, is_first, now);
        let folder = &self.store.tree.tree_config().path;
        let planner = Planner {
            levels: &levels,
            running: &state.running,
            threads: self.threads,
            stuck: &state.stuck,
            reclaims,
            rewritten,
            prefers_steps: state.failed_at.is_some_and(|failed_at| now < failed_at + STEPS_AFTER_FAILURE),
            has_room: &|octets| durable_fs::disk_has_free(folder, octets + MERGE_RESERVE_OCTETS),
        };
        let Some(job) = planner.next_job() else {
            if has_failed {
                self.inbox.set_maintenance_error(Maintenance::Compaction, None);
            }
            return None;
        };
        if is_first {
            match self.store.table_files() {
                Ok(files) => state.known_tables = files,
                Err(error) => {
                    self.report(&mut state, error);
                    return None;
                }
            }
        }
        state.known_tables.extend(self.store.tree.current_version().iter_tables().map(|table| table.id()));
        state.running.push(job);
        Some(job)
    }

    /// Runs the job. Returns its level if the job was a step that found nothing to merge.
    pub(super) fn execute(&self, job: Job) -> lsm_tree::Result<Option<Level>> {
        let before = levels(&self.store)[job.from];
        // `lsm_tree` may use a step to move a table of level 0 instead.
        for _ in 0..2 {
            self.store.reset_seqno();
            self.store.tree.compact(strategy(job), self.store.watermark())?;
            if job.method != Method::Step || levels(&self.store)[job.from] != before {
                return Ok(None);
            }
        }
        Ok(Some(before))
    }

    fn report(&self, state: &mut State, error: Error) {
        // Meaning: the disk is full or reports errors; clients get temporary errors.
        // Remedy: free space, check the disk.
        tracing::warn!(%error, "compaction failed, retrying");
        state.failed_at = Some(Instant::now());
        state.not_before = Instant::now() + state.backoff.next_delay();
        self.inbox.set_maintenance_error(Maintenance::Compaction, Some(error));
    }
}

/// Returns what each level of the tree contains.
pub(super) fn levels(store: &LsmStore) -> [Level; LEVELS] {
    let version = store.tree.current_version();
    let mut levels = [Level::default(); LEVELS];
    for (level, runs) in levels.iter_mut().zip(version.iter_levels()) {
        level.runs = runs.run_count();
        for table in runs.iter().flat_map(|run| run.iter()) {
            level.octets += table.metadata.file_size;
            level.items += table.metadata.item_count;
            level.tombstones += table.metadata.tombstone_count;
        }
    }
    levels
}

/// Returns the strategy that does the job. Other crates cannot implement a strategy of `lsm_tree`.
fn strategy(job: Job) -> Arc<dyn CompactionStrategy> {
    match job.method {
        Method::Move => Arc::new(MoveDown(job.from as u8, job.to as u8)),
        Method::Merge => Arc::new(PullDown(job.from as u8, job.to as u8)),
        Method::Step => {
            // `Leveled` merges a few tables of the level that exceeds its target size most. These are the
            // targets, in tables. That of the top level cannot be set.
            let target = |level: usize| -> f32 {
                match () {
                    () if level == job.top => 1.0,
                    () if level == job.from => 1e-9,
                    () => 1e9,
                }
            };
            let ratios = (job.top + 1..LEVELS).map(|level| target(level) / target(level - 1)).collect();
            let leveled = Leveled::default().with_l0_threshold(1).with_table_target_size(TABLE_OCTETS);
            Arc::new(leveled.with_level_ratio_policy(ratios))
        }
    }
}
