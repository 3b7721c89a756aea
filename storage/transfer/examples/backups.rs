//! Speed of backups and restores: `cargo run --release -p sterna-storage-transfer --example backups`. The nodes are in
//! one thread, and the buckets in memory. With `-- memory [objects]`, compares the memory of backups instead: at a tenth
//! of `objects` and at all of them, a million by default. With `-- restore [milliseconds]`, compares one process with
//! three that restore metadata into an engine whose commits take so long, 250 by default.

#![allow(clippy::print_stdout, reason = "a benchmark prints its numbers")]
#![allow(clippy::unwrap_used, reason = "a benchmark may panic on any error")]

#[path = "../src/backup/tests/many_objects.rs"]
mod many_objects;

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::join_all;
use many_objects::{CLUSTER_KEY, ManyObjects, distant, open_bodies, uncounted_store};
use parking_lot::Mutex;
use sterna_storage_bodies::{Bucket, UncopiedObjects};
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, MemoryEngine};
use sterna_storage_transfer::backup::{
    BackupContents, BackupProgress, BackupRun, BackupSource, BackupTarget, BackupTaskWorker, KeepRule,
    ObjectRestore, SharedRestore,
};
use sterna_storage_transfer::migrate::{InstallationDatabases, MetadataMigration};
use sterna_storage_types::Secret;
use tokio::runtime::Runtime;

/// Objects that are copied from and to distant buckets.
const DISTANT_OBJECTS: usize = 9000;
/// Keys in the restore of metadata.
const METADATA_PAIRS: usize = 1_000_000;
/// What is measured with the distant objects.
const WORKS: [&str; 4] = ["backup", "backup, while it copies", "verification", "restore"];
/// Requests that a node sends to each bucket at once, as by default.
const REQUESTS: usize = 64;

type Node = (BackupSource, BackupTarget);

async fn installation(objects: usize) -> ManyObjects {
    let home = ManyObjects::new(Database::new(MemoryEngine::new())).await;
    home.add(objects - 1).await;
    home
}

async fn node(home: &ManyObjects, bodies: Bucket, backups: Bucket) -> Node {
    let databases = InstallationDatabases { mail: home.db.clone(), config: home.db.clone() };
    let source = BackupSource { databases, bodies: open_bodies(&home.db, bodies).await };
    (source, BackupTarget::new(backups, Secret::new(CLUSTER_KEY).into()))
}

async fn back_up((source, target): &Node, objects: usize, progress: &(dyn Fn(BackupProgress) + Send + Sync)) {
    let run = BackupRun {
        source,
        target,
        octets_per_second: None,
        keep: KeepRule { last: 1, daily: 0, weekly: 0, monthly: 0 },
        is_new_target: false,
        is_scheduled: false,
        progress,
    };
    let summary = run.run().await.unwrap();
    assert_eq!((summary.objects, summary.missing_objects), (objects as u64, 0));
}

async fn take_part(id: u64, (source, target): &Node, ids: &[u64]) {
    let worker = BackupTaskWorker::new(source.clone(), target);
    loop {
        match BackupTaskWorker::watch_if_idle(&source.databases.mail, id).await.unwrap() {
            Some(watch) => drop(watch.await),
            None => worker.run(ShardSet::of_node(id, ids)).await.unwrap(),
        }
    }
}

fn one(db: &Database) -> InstallationDatabases {
    InstallationDatabases { mail: db.clone(), config: db.clone() }
}

/// Copies the metadata of the last backup into `db`. Also returns the pairs that no other process has copied.
async fn restore_metadata(target: &BackupTarget, db: &Database) -> (BackupContents, u64) {
    let backup = target.open(None).await.unwrap();
    let copy = backup.shared_copy(one(db)).await.unwrap();
    let (mover, _) = MetadataMigration::begin_shared(&copy).await.unwrap();
    (backup, mover.copy_shared(&copy, &|_| {}).await.unwrap())
}

/// Returns the time in which the nodes copy the objects of a restore that serves early.
async fn restore_objects(nodes: &[Node], ids: &[u64]) -> Duration {
    let db = Database::new(MemoryEngine::new());
    let (backup, _) = Box::pin(restore_metadata(&nodes[0].1, &db)).await;
    let store = uncounted_store(true);
    let to = store.clone().into();
    let restore = ObjectRestore { to, owner: None, is_resumed: false, skips_unreadable: false };
    backup.defer_objects(&restore, &db, &|_| {}).await.unwrap();
    let uncopied = UncopiedObjects(db.clone());
    let (state, _) = uncopied.running().await.unwrap().unwrap();
    let copy = async |id: u64, target: &BackupTarget| {
        let bodies = open_bodies(&db, distant(&store, REQUESTS)).await;
        let mut copier = SharedRestore::open(target, bodies).await.unwrap();
        let shards = ShardSet::of_node(id, ids);
        while copier.step(state, &move || shards).await.unwrap() {}
    };
    let begun = Instant::now();
    join_all(ids.iter().zip(nodes).map(|(id, (_, target))| copy(*id, target))).await;
    assert!(uncopied.is_empty().await.unwrap());
    begun.elapsed()
}

/// Returns the objects per second of each of [`WORKS`], and the time of a backup before and after its copying.
async fn rates(ids: &[u64]) -> ([f64; 4], Duration) {
    let home = installation(DISTANT_OBJECTS).await;
    let store = uncounted_store(true);
    let mut nodes = Vec::new();
    for id in ids {
        let (source, target) =
            node(&home, distant(&home.originals, REQUESTS), distant(&store, REQUESTS)).await;
        nodes.push((source, if ids.len() > 1 { target.shared_by(*id) } else { target }));
    }
    let measure = async {
        let times = Mutex::new(Vec::new());
        let progress = |it| times.lock().extend(matches!(it, BackupProgress::Objects(_)).then(Instant::now));
        let begun = Instant::now();
        back_up(&nodes[0], DISTANT_OBJECTS, &progress).await;
        let backup = begun.elapsed();
        let times = times.into_inner();
        let copying = times[times.len() - 1] - times[0];
        let (source, target) = &nodes[0];
        assert_eq!(target.verify(source, false, None, &|_| {}).await.unwrap().problem_count, 0);
        let verification = begun.elapsed() - backup;
        let times = [backup, copying, verification, restore_objects(&nodes, ids).await];
        (times.map(|time| DISTANT_OBJECTS as f64 / time.as_secs_f64()), backup - copying)
    };
    tokio::select! {
        rates = Box::pin(measure) => rates,
        _ = join_all(ids.iter().zip(&nodes).map(|(id, node)| take_part(*id, node, ids))) => unreachable!(),
    }
}

/// Returns a distant bucket with a backup of so many pairs.
async fn backup_of_pairs(pairs: usize) -> BackupTarget {
    let home = installation(1).await;
    for first in (0..pairs).step_by(10_000) {
        let mut tx = home.db.begin();
        for number in first..first + 10_000 {
            // Half of each value can be compressed.
            tx.set(format!("0{number:020}"), [rand::random::<[u8; 32]>(), [0; 32]].concat());
        }
        tx.commit().await.unwrap();
    }
    let node = node(&home, home.originals.clone().into(), distant(&uncounted_store(true), REQUESTS)).await;
    back_up(&node, 1, &|_| {}).await;
    node.1
}

fn with_slow_commits(delay: Duration) -> Database {
    Database::new(InterceptedEngine::new(MemoryEngine::new(), move |call| {
        Box::pin(async move {
            if call == EngineCall::Commit {
                tokio::time::sleep(delay).await;
            }
            Ok(())
        })
    }))
}

/// Restores metadata from a distant bucket into the local engine, and into memory with slow commits.
async fn print_metadata_rates() {
    let target = Box::pin(backup_of_pairs(METADATA_PAIRS)).await;
    let folder = tempfile::tempdir().unwrap();
    let local = LocalEngine::open(LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() });
    let slow = with_slow_commits(Duration::from_millis(50));
    for (engine, db) in [("local engine", Database::new(local.await.unwrap())), ("commits of 50 ms", slow)] {
        let begun = Instant::now();
        let (_, pairs) = Box::pin(restore_metadata(&target, &db)).await;
        println!("restore of metadata, {engine}: {:.0} keys/s", pairs as f64 / begun.elapsed().as_secs_f64());
        db.close().await;
    }
}

/// Restores metadata by passes as a migration does, then in parts by one and by three processes, each in a thread.
fn print_shared_restore(commit: Duration) {
    let runtime = &Runtime::new().unwrap();
    let target = &runtime.block_on(Box::pin(backup_of_pairs(2 * METADATA_PAIRS)));
    let by_passes = async {
        let backup = target.open(None).await.unwrap();
        let target_databases = one(&with_slow_commits(commit));
        let begun = MetadataMigration::begin(Some(backup.databases.clone()), target_databases).await;
        begun.unwrap().0.copy_until_equal(&|_| {}).await.unwrap().progress.pairs
    };
    let begun = Instant::now();
    let before = runtime.block_on(Box::pin(by_passes)) as f64 / begun.elapsed().as_secs_f64();
    println!("restore of metadata, commits of {commit:?}, one process by passes: {before:.0} keys/s");
    for processes in [1, 3] {
        let db = &with_slow_commits(commit);
        let assist = move || {
            let backup = runtime.block_on(target.open(None)).unwrap();
            let copy = runtime.block_on(backup.shared_copy(one(db))).unwrap();
            runtime.block_on(copy.assist(&|_| {})).unwrap()
        };
        let begun = Instant::now();
        let pairs = std::thread::scope(|scope| {
            let others: Vec<_> = (1..processes).map(|_| scope.spawn(assist)).collect();
            let (_, own) = runtime.block_on(Box::pin(restore_metadata(target, db)));
            own + others.into_iter().map(|other| other.join().unwrap()).sum::<u64>()
        });
        let rate = pairs as f64 / begun.elapsed().as_secs_f64();
        println!("in parts, by {processes}: {rate:.0} keys/s, {:.2} times", rate / before);
    }
}

/// Returns an installation with 500 octets of other metadata for each object, and its node.
async fn with_metadata(objects: usize) -> Node {
    let home = installation(objects).await;
    let value = Bytes::from(vec![0; 2000]);
    for first in (0..objects / 4).step_by(1000) {
        let mut tx = home.db.begin();
        (first..first + 1000).for_each(|number| tx.set(format!("0{number:09}"), value.clone()));
        tx.commit().await.unwrap();
    }
    node(&home, home.originals.clone().into(), uncounted_store(true).into()).await
}

fn print_rates(runtime: &Runtime) {
    let [one, three] = [&[1][..], &[1, 2, 3]].map(|ids| runtime.block_on(Box::pin(rates(ids))));
    for (place, work) in WORKS.into_iter().enumerate() {
        let [one, three] = [one.0[place], three.0[place]];
        println!("{work}: one node {one:.0} objects/s, three nodes {three:.0}, {:.2} times", three / one);
    }
    println!("backup, before and after its copying: one node {:.1?}, three nodes {:.1?}", one.1, three.1);
    runtime.block_on(Box::pin(print_metadata_rates()));
}

fn print_memory(runtime: &Runtime, objects: usize) {
    let [small, large] = [objects / 10, objects].map(|objects| {
        let node = runtime.block_on(Box::pin(with_metadata(objects)));
        let peak =
            || allocation_counter::measure(|| runtime.block_on(Box::pin(back_up(&node, objects, &|_| {}))));
        let [first, second] = [peak(), peak()].map(|used| used.bytes_max as f64 / 1e6);
        println!("{objects} objects: first backup {first:.1} MB, second one with expiry {second:.1} MB");
        first.max(second)
    });
    println!("memory at ten times the objects: {:.2} times", large / small);
}

fn main() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut arguments = std::env::args().skip(1);
    match arguments.next().as_deref() {
        None => print_rates(&runtime),
        Some("memory") => {
            print_memory(&runtime, arguments.next().map_or(1_000_000, |it| it.parse().unwrap()))
        }
        Some("restore") => print_shared_restore(Duration::from_millis(
            arguments.next().map_or(250, |it| it.parse().unwrap()),
        )),
        Some(other) => panic!("unknown argument {other}"),
    }
}
