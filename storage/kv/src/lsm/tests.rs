//! Compaction and reads of a real tree. The tests flush and compact it themselves, without threads.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use lsm_tree::AbstractTree;
use sterna_storage_types::Error;

use super::bulk_load::BulkLoader;
use super::commit_queue::{CommitQueue, Maintenance};
use super::compaction::{Compactor, levels};
use super::compaction_plan::{Job, LAST_LEVEL, Method};
use super::reclaim::{RECLAIM_DELAY, TOMBSTONES_MIN};
use super::store::{EntryToApply, LsmStore};
use super::write_batch::WriteBatchBuilder;
use crate::engine::{ChunkLimit, Mutation, Version};
use crate::range::KeyRange;
use crate::wal::{self, Log, Position};

const CACHE_OCTETS: u64 = 1 << 20;

struct Fixture {
    store: Arc<LsmStore>,
    compactor: Compactor<()>,
}

impl Fixture {
    fn open(folder: &Path) -> Self {
        let tree = LsmStore::open_tree(&folder.join("tree"), CACHE_OCTETS).expect("opens");
        let config = wal::Config { segment_octets: 64 << 10, ..wal::Config::new(folder.join("log")) };
        let on_fatal = config.on_fatal.clone();
        let log = Arc::new(Log::open(config).expect("opens"));
        let store = Arc::new(LsmStore::new(tree, log, on_fatal, 16 << 20..=16 << 20));
        Self { compactor: Compactor::new(store.clone(), Arc::default(), Arc::default()), store }
    }

    fn apply(&self, mutations: &[Mutation]) {
        let applied = self.store.applied();
        let version = Version(applied.version + 1);
        let mut builder = WriteBatchBuilder::new(&[], version);
        builder.push(mutations, version, true);
        let batch = builder.finish();
        let position = Position { segment: 1, offset: 0 };
        let entry =
            EntryToApply { index: applied.index + 1, term: 1, batch: &batch, position, internal_pair: None };
        self.store.apply(entry).expect("applies");
        self.store.raise_floor(version.0);
    }

    /// Writes a table with these keys, which are scattered over the whole tree.
    fn fill(&self, numbers: Range<u64>) {
        self.apply(&numbers.map(|number| Mutation::Set(key(number), value(number))).collect::<Vec<_>>());
        self.store.rotate_now();
        self.flush_sealed();
    }

    fn flush_sealed(&self) {
        let tree = &self.store.tree;
        self.store.reset_seqno();
        tree.flush(&tree.get_flush_lock(), self.store.watermark()).expect("flushes");
        self.store.set_persisted(self.store.applied());
    }

    /// Runs all jobs that are due. Returns the octets that they wrote.
    fn compact(&self) -> u64 {
        let mut written = 0;
        loop {
            let before = self.store.tree.current_version();
            if !self.compactor.run_next_job(Instant::now()) {
                return written;
            }
            let old: BTreeSet<u64> = before.iter_tables().map(|table| table.id()).collect();
            let after = self.store.tree.current_version();
            let new = after.iter_tables().filter(|table| !old.contains(&table.id()));
            written += new.map(|table| table.metadata.file_size).sum::<u64>();
        }
    }

    /// Lets twenty times the delay of reclaiming pass, in which nothing is written.
    fn idle(&self) {
        let start = Instant::now();
        for round in 0..20 {
            self.compactor.run_next_job(start + RECLAIM_DELAY * round);
            self.flush_sealed();
        }
    }

    fn merge(&self, from: usize, to: usize) {
        self.compactor.execute(Job { from, to, method: Method::Merge, top: to }).expect("merges");
    }

    fn keys(&self) -> usize {
        self.store.count(&KeyRange::prefix(b"k"), usize::MAX).expect("counts")
    }

    fn get(&self, number: u64) -> Option<Bytes> {
        self.store.get(Version(self.store.latest_version()), &key(number)).expect("reads")
    }
}

fn key(number: u64) -> Bytes {
    format!("k{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15)).into()
}

fn value(number: u64) -> Bytes {
    Bytes::copy_from_slice(blake3::hash(&number.to_le_bytes()).as_bytes())
}

#[test]
fn compaction_writes_less_than_five_times_the_flushes() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::open(folder.path());
    let mut flushed: u64 = 0;
    let mut compacted: u64 = 0;
    for table in 0..48 {
        let before = fixture.store.tree.disk_space();
        fixture.fill(table * 200..(table + 1) * 200);
        flushed += fixture.store.tree.disk_space() - before;
        compacted += fixture.compact();
    }
    assert!((flushed / 2..5 * flushed).contains(&compacted), "{compacted} for {flushed}");
    assert_eq!(fixture.keys(), 9_600);
    assert!((0..9_600).step_by(7).all(|number| fixture.get(number) == Some(value(number))));
}

#[test]
fn range_read_goes_around_rewritten_keys() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::open(folder.path());
    let name = |number: u8| Bytes::from(vec![b'k', number]);
    fixture.apply(&(0..8).map(|number| Mutation::Set(name(number), value(0))).collect::<Vec<_>>());
    for round in 1..=200 {
        fixture.apply(&[0, 3, 4, 7].map(|number| Mutation::Set(name(number), value(round))));
    }
    let store = &fixture.store;
    let earlier = store.latest_version();
    fixture.apply(&[Mutation::Clear(name(4)), Mutation::Set(name(3), value(201))]);
    *store.oldest_version.write() = earlier;

    let mut hot = Vec::new();
    let mut rest = KeyRange::prefix(b"k");
    while let Some((_, key, after)) = store.hot_keys.split(&rest, false) {
        hot.push(key);
        rest = after;
    }
    assert_eq!(hot, [0, 3, 4, 7].map(name));

    let read_all = || {
        let mut chunks = Vec::new();
        for (begin, end) in (0..9).flat_map(|begin| (0..9).map(move |end| (begin, end))) {
            let range = KeyRange::new(name(begin), name(end));
            for (pairs, reverse) in (1..9).flat_map(|pairs| [(pairs, false), (pairs, true)]) {
                for at in [earlier, earlier + 1] {
                    let limit = ChunkLimit { pairs, octets: 200, reverse };
                    let chunk = store.range(Version(at), &range, limit).expect("reads");
                    chunks.push((chunk.pairs, chunk.more));
                }
            }
        }
        chunks
    };
    let around = read_all();
    store.rotate_now();
    assert_eq!(store.hot_keys.split(&KeyRange::prefix(b"k"), false), None);
    assert_eq!(around, read_all());
}

#[test]
fn memtables_grow_with_the_tree() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::open(folder.path());
    fixture.fill(0..1_000);
    let sizes = [1..=u64::MAX, 1..=100, 1 << 20..=1 << 30].map(|bounds| {
        let tree = LsmStore::open_tree(&folder.path().join("tree"), CACHE_OCTETS).expect("opens");
        LsmStore::new(tree, fixture.store.log.clone(), fixture.store.on_fatal.clone(), bounds)
            .memtable_octets()
    });
    assert_eq!(sizes, [fixture.store.tree.disk_space() / 8, 100, 1 << 20]);
}

#[test]
fn deleted_keys_free_their_space_while_idle() {
    for restarts in [false, true] {
        let folder = tempfile::tempdir().expect("a folder");
        let mut fixture = Fixture::open(folder.path());
        fixture.fill(0..4 * TOMBSTONES_MIN);
        fixture.merge(0, LAST_LEVEL);
        let full = fixture.store.tree.disk_space();
        fixture.apply(&[Mutation::ClearRange(KeyRange::new("k0", "k55"))]);
        let left = fixture.keys();
        if restarts {
            fixture.store.rotate_now();
            fixture.flush_sealed();
            fixture.store.log.close();
            drop(fixture);
            fixture = Fixture::open(folder.path());
        }
        assert_eq!(fixture.compact(), 0, "the delay has not passed");
        fixture.idle();
        assert!(fixture.store.tree.disk_space() < full * 3 / 4, "{:?}", levels(&fixture.store));
        assert_eq!((fixture.keys(), fixture.store.tree.tombstone_count()), (left, 0));
    }
}

#[test]
fn step_merges_only_its_own_level() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::open(folder.path());
    // A step takes only tables whose keys are within the range of the next level.
    for (to, numbers) in [(6, 0..900), (5, 0..300), (4, 0..100)] {
        fixture.fill(numbers);
        fixture.merge(0, to);
    }
    fixture.fill(0..50);
    let step = |from: usize| {
        fixture.compactor.execute(Job { from, to: from + 1, method: Method::Step, top: 4 }).expect("merges")
    };
    assert_eq!(step(5), None);
    assert_eq!(levels(&fixture.store).map(|level| level.runs), [1, 0, 0, 0, 1, 0, 1]);
    assert_eq!(fixture.keys(), 900);
}

#[test]
fn first_level_is_merged_alone_after_a_failure() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::open(folder.path());
    for to in [6, 5] {
        fixture.fill(0..2_000);
        fixture.merge(0, to);
    }
    (0..4).for_each(|_| fixture.fill(0..10));
    let begun = |failure: Option<Error>| {
        let inbox = Arc::<CommitQueue<()>>::default();
        inbox.set_maintenance_error(Maintenance::Compaction, failure);
        let compactor = Compactor::new(fixture.store.clone(), inbox, Arc::default());
        [(); 2].map(|()| compactor.begin_job(Instant::now()).map(|job| job.from))
    };
    assert_eq!(begun(None), [Some(0), Some(5)]);
    assert_eq!(begun(Some(Error::Corrupt("a table".into()))), [Some(0), None]);
}

#[test]
fn interrupted_merge_leaves_the_tree_unchanged() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::open(folder.path());
    fixture.fill(0..100);
    let before = fixture.store.table_files().expect("lists");
    fixture.store.interrupt.raise();
    let job = Job { from: 0, to: LAST_LEVEL, method: Method::Merge, top: LAST_LEVEL };
    assert!(fixture.compactor.execute(job).is_err_and(|error| fixture.store.interrupt.has_caused(&error)));
    fixture.store.remove_orphan_tables(&before).expect("removes");
    assert_eq!((fixture.store.table_files().expect("lists"), fixture.keys()), (before, 100));
}

/// A whole filter or index would stay in memory outside the cache, or be too large for a shard of it.
#[test]
fn loaded_tables_have_partitioned_filters_and_indexes() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut pairs: Vec<_> = (0..10_000).map(|number| (key(number), value(number))).collect();
    pairs.sort();
    let mut loader = BulkLoader::open(&folder.path().join("tree"), Version(5)).expect("opens");
    loader.add(&pairs).expect("adds");
    loader.finish(1, 1, b"\xff\xffinternal", b"").expect("finishes");
    let fixture = Fixture::open(folder.path());
    let version = fixture.store.tree.current_version();
    let table = version.iter_tables().last().expect("a table");
    assert_eq!((table.metadata.item_count, table.pinned_filter_size()), (10_000, 0));
    assert!(table.regions.index.is_some());
    assert!((0..10_000).step_by(7).all(|number| fixture.get(number) == Some(value(number))));
    assert_eq!(fixture.get(10_000), None);
}

#[test]
fn damaged_table_delays_write_stall() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::open(folder.path());
    (0..25).for_each(|table| fixture.fill(table * 10..table * 10 + 10));
    assert!(matches!(fixture.store.write_stall(), Some(Maintenance::Compaction)));
    let table = folder.path().join("tree/tables/3");
    let mut octets = std::fs::read(&table).expect("a table");
    octets[100] ^= 4;
    std::fs::write(&table, octets).expect("writes");
    fixture.compact();
    assert!(fixture.store.log.health().has_unexplained_failure());
    assert!(fixture.store.tree.l0_run_count() > 20 && fixture.store.write_stall().is_none());
}
