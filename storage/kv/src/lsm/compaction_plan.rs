//! Decides which levels of the tree are compacted next.
//!
//! Each level below level 0 is one sorted run, and the levels in use are the deepest ones. A level is merged
//! into the next one once their sizes are similar, so a merge rewrites little old data for its new data.

/// Number of levels, which `lsm_tree` fixes.
pub(super) const LEVELS: usize = 7;
/// The deepest level. Only a merge into it removes tombstones.
pub(super) const LAST_LEVEL: usize = LEVELS - 1;
/// Size of tables below level 0, in octets.
pub(super) const TABLE_OCTETS: u64 = 64_000_000;

/// Up to this size a tree is cheap to rewrite, and is therefore kept in fewer runs.
const SMALL_TREE_OCTETS: u64 = 128_000_000;
/// Level 0 of a small tree is merged at this many runs. A range read searches each run.
const SMALL_TREE_RUNS: usize = 4;
/// Level 0 of a larger tree is merged at this many runs.
const LARGE_TREE_RUNS: usize = 8;
/// Level 0 begins a new level if the top level is more than this many times as large.
const TOP_LEVEL_RATIO: f64 = 2.5;
/// A level is merged unless the next one is more than this many times as large. The ratio grows with the
/// tree, so that the levels suffice.
const LEVEL_RATIO_MIN: f64 = 1.5;
/// Two levels that are larger together are merged in steps, which need little disk space.
const WHOLE_MERGE_OCTETS: u64 = 4 << 30;
/// While space is reclaimed, a level is merged if it has a tombstone for this many items of the tree.
const ITEMS_PER_LEVEL_TOMBSTONE: u64 = 64;

/// What a level contains.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Level {
    pub(super) runs: usize,
    pub(super) octets: u64,
    /// Values and tombstones.
    pub(super) items: u64,
    pub(super) tombstones: u64,
}

/// How a level reaches a deeper one.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Method {
    /// The deeper level is empty, and takes over the tables as they are.
    Move,
    /// Both levels are rewritten.
    Merge,
    /// A few tables of both levels are rewritten.
    Step,
}

/// One compaction. The levels between `from` and `to` are empty.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Job {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) method: Method,
    /// The top level: the first one below level 0 that has tables, or [`LEVELS`].
    pub(super) top: usize,
}

impl Job {
    /// Returns the first level that the job may change. In a step from the top level, `lsm_tree` may decide
    /// to merge level 0 instead.
    fn first_level(self) -> usize {
        if self.method == Method::Step && self.from == self.top { 0 } else { self.from }
    }

    /// Returns whether this job must not run beside `other`. A step names its level relative to the top
    /// level, so no other job may change which level that is.
    fn excludes(self, other: Self) -> bool {
        let changes_top = other.from == other.top || other.to < other.top;
        (self.first_level() <= other.to && other.first_level() <= self.to)
            || (self.method == Method::Step && changes_top)
    }
}

/// The inputs of the decision.
pub(super) struct Planner<'a> {
    pub(super) levels: &'a [Level; LEVELS],
    pub(super) running: &'a [Job],
    /// Number of jobs that can run at once. One of them is reserved for level 0, for which commits may wait.
    pub(super) threads: usize,
    /// Each level as it was when a step last found nothing to merge in it.
    pub(super) stuck: &'a [Level; LEVELS],
    /// Whether levels are also merged for their tombstones.
    pub(super) reclaims: bool,
    /// The level that a rewrite wants merged.
    pub(super) rewritten: Option<usize>,
    /// Whether levels are merged in steps even if the disk seems to have room.
    pub(super) prefers_steps: bool,
    /// Returns whether the disk has room for new tables of this size.
    pub(super) has_room: &'a dyn Fn(u64) -> bool,
}

impl Planner<'_> {
    /// Returns the most urgent job that can run beside the running ones.
    pub(super) fn next_job(&self) -> Option<Job> {
        let top = self.next_used(0);
        let has_thread = self.running.iter().filter(|job| job.from > 0).count() + 1 < self.threads;
        let deeper = (top..LAST_LEVEL).filter(|_| has_thread).filter_map(|from| self.deeper_job(from, top));
        let mut jobs = self.first_level_jobs(top).into_iter().chain(deeper);
        jobs.find(|job| !self.running.iter().any(|other| job.excludes(*other) || other.excludes(*job)))
    }

    /// Returns the ways to merge level 0 if that is due, the better one first.
    fn first_level_jobs(&self, top: usize) -> Vec<Job> {
        let first = self.levels[0];
        let runs = if self.tree_octets() < SMALL_TREE_OCTETS { SMALL_TREE_RUNS } else { LARGE_TREE_RUNS };
        if first.runs < runs && !self.is_reclaimed(0) {
            return Vec::new();
        }
        let is_similar = |level: &Level| first.octets as f64 * TOP_LEVEL_RATIO >= level.octets as f64;
        let targets =
            if self.levels.get(top).is_some_and(is_similar) { [top, top - 1] } else { [top - 1, top] };
        let targets = targets.into_iter().filter(|to| (1..LEVELS).contains(to));
        targets.map(|to| Job { from: 0, to, method: Method::Merge, top }).collect()
    }

    fn deeper_job(&self, from: usize, top: usize) -> Option<Job> {
        let level = self.levels[from];
        let next = self.levels[from + 1];
        if level.runs == 0 {
            return None;
        }
        if next.runs == 0 {
            return Some(Job { from, to: self.next_used(from) - 1, method: Method::Move, top });
        }
        let ratio =
            (self.tree_octets() as f64 / SMALL_TREE_OCTETS as f64).powf(1.0 / (LAST_LEVEL - 1) as f64);
        let is_similar = level.octets as f64 * ratio.max(LEVEL_RATIO_MIN) >= next.octets as f64;
        if !is_similar && !self.is_reclaimed(from) {
            return None;
        }
        let octets = level.octets + next.octets;
        let is_stuck = self.stuck[from] == level;
        let is_small = octets <= WHOLE_MERGE_OCTETS && !self.prefers_steps;
        let is_whole = octets <= TABLE_OCTETS || ((is_small || is_stuck) && (self.has_room)(octets));
        let method = if is_whole { Method::Merge } else { Method::Step };
        (is_whole || !is_stuck).then_some(Job { from, to: from + 1, method, top })
    }

    /// Returns the first level below `level` that has tables, or [`LEVELS`].
    fn next_used(&self, level: usize) -> usize {
        (level + 1..LEVELS).find(|deeper| self.levels[*deeper].runs > 0).unwrap_or(LEVELS)
    }

    fn tree_octets(&self) -> u64 {
        self.levels.iter().map(|level| level.octets).sum()
    }

    fn is_reclaimed(&self, level: usize) -> bool {
        self.rewritten == Some(level) || (self.reclaims && has_many_tombstones(self.levels, level))
    }
}

/// Returns whether a level has so many tombstones that it is merged while space is reclaimed.
pub(super) fn has_many_tombstones(levels: &[Level; LEVELS], level: usize) -> bool {
    let items: u64 = levels.iter().map(|level| level.items).sum();
    levels[level].tombstones * ITEMS_PER_LEVEL_TOMBSTONE > items
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEGABYTE: u64 = 1_000_000;

    /// Returns levels of these sizes. Level 0 has enough runs for a merge, unless it is empty.
    fn levels(megabytes: [u64; LEVELS]) -> [Level; LEVELS] {
        let level =
            |size: u64| Level { runs: usize::from(size > 0), octets: size * MEGABYTE, ..Level::default() };
        let mut levels = megabytes.map(level);
        levels[0].runs *= LARGE_TREE_RUNS;
        levels
    }

    fn planner<'a>(levels: &'a [Level; LEVELS], running: &'a [Job]) -> Planner<'a> {
        const NONE: [Level; LEVELS] = [Level { runs: 0, octets: 0, items: 0, tombstones: 0 }; LEVELS];
        Planner {
            levels,
            running,
            threads: 3,
            stuck: &NONE,
            reclaims: false,
            rewritten: None,
            prefers_steps: false,
            has_room: &|_| true,
        }
    }

    fn next(planner: &Planner<'_>) -> Option<(usize, usize, Method)> {
        planner.next_job().map(|job| (job.from, job.to, job.method))
    }

    /// Assumes the worst: all runs overlap, and no value replaces another.
    #[test]
    fn gigabyte_is_rewritten_at_most_four_times() {
        let mut levels = [Level::default(); LEVELS];
        let mut flushed: u64 = 0;
        let mut compacted: u64 = 0;
        while flushed < 1_500 * MEGABYTE {
            // Memtables of 16 to 43 MiB, as with 1 GiB of memory.
            let octets = (flushed / 18).clamp(7 * MEGABYTE, 18_620_000);
            flushed += octets;
            levels[0].runs += 1;
            levels[0].octets += octets;
            while let Some(job) = planner(&levels, &[]).next_job() {
                let octets = std::mem::take(&mut levels[job.from]).octets + levels[job.to].octets;
                levels[job.to] = Level { runs: 1, octets, ..Level::default() };
                compacted += if job.method == Method::Move { 0 } else { octets };
            }
            assert!(levels.iter().map(|level| level.runs).sum::<usize>() <= 11, "{levels:?}");
            assert!(flushed < 1_000 * MEGABYTE || compacted <= 4 * flushed, "{compacted} for {flushed}");
        }
    }

    #[test]
    fn first_level_is_merged_beside_a_long_merge() {
        let levels = levels([400, 0, 0, 0, 0, 900, 1_000]);
        let long = Job { from: 5, to: 6, method: Method::Merge, top: 5 };
        assert_eq!(next(&planner(&levels, &[])), Some((0, 5, Method::Merge)));
        assert_eq!(next(&planner(&levels, &[long])), Some((0, 4, Method::Merge)));
    }

    #[test]
    fn one_thread_is_reserved_for_first_level() {
        let levels = levels([0, 0, 0, 90, 100, 900, 1_000]);
        let running = [Job { from: 5, to: 6, method: Method::Merge, top: 3 }];
        assert_eq!(next(&planner(&levels, &running)), Some((3, 4, Method::Merge)));
        assert_eq!(next(&Planner { threads: 2, ..planner(&levels, &running) }), None);
    }

    #[test]
    fn top_level_stays_during_a_step() {
        let levels = levels([10, 0, 0, 0, 100, 9_000, 10_000]);
        let step = Job { from: 5, to: 6, method: Method::Step, top: 4 };
        assert_eq!(next(&planner(&levels, &[])), Some((0, 3, Method::Merge)));
        assert_eq!(next(&planner(&levels, &[step])), Some((0, 4, Method::Merge)));
    }

    #[test]
    fn large_levels_and_full_disks_merge_in_steps() {
        let large = levels([0, 0, 0, 0, 0, 9_000, 10_000]);
        let small = levels([0, 0, 0, 0, 0, 900, 1_000]);
        assert_eq!(next(&planner(&large, &[])), Some((5, 6, Method::Step)));
        assert_eq!(next(&Planner { stuck: &large, ..planner(&large, &[]) }), Some((5, 6, Method::Merge)));
        assert_eq!(
            next(&Planner { prefers_steps: true, ..planner(&small, &[]) }),
            Some((5, 6, Method::Step))
        );
        let full = Planner { has_room: &|_| false, ..planner(&small, &[]) };
        assert_eq!(next(&full), Some((5, 6, Method::Step)));
        assert_eq!(next(&Planner { stuck: &small, ..full }), None);
    }
}
