//! The local engine on a real folder: conformance, reopening, crashes, large values, maintenance.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use sterna_storage_types::{Error, Result};

use super::*;
use crate::engine::{Engine, TRANSACTION_LIFETIME};
use crate::lsm::read::CLEAR_RANGE_KEYS;
use crate::simulation::disk::SimulatedDisk;
use crate::store_health::StoreFile;
use crate::testing::damaged_files::{FolderImage, files_below};
use crate::{Database, KeyRange, RangeOptions, Transaction, conformance, wal};

fn config(path: &Path) -> LocalConfig {
    LocalConfig { path: path.to_path_buf(), log_segment_octets: 256 * 1024, ..LocalConfig::default() }
}

async fn open(config: &LocalConfig) -> (Arc<LocalEngine>, Database) {
    let engine = LocalEngine::open(config.clone()).await.expect("opens");
    (engine.clone(), Database::new(engine))
}

#[tokio::test(flavor = "multi_thread")]
async fn conforms() {
    let folder = tempfile::tempdir().expect("a folder");
    let next = std::sync::atomic::AtomicU64::new(0);
    let make = |life: Duration| -> BoxFuture<'static, Arc<dyn Engine>> {
        let number = next.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let path = folder.path().join(number.to_string());
        Box::pin(async move {
            let config = LocalConfig { transaction_life: life, memtable_octets: 64 * 1024, ..config(&path) };
            LocalEngine::open(config).await.expect("opens") as Arc<dyn Engine>
        })
    };
    conformance::run_all(&make).await;
}

async fn fill(database: &Database, numbers: std::ops::Range<u32>, octets: usize) {
    for number in numbers {
        let set = async |tx: &mut Transaction| {
            tx.set(format!("k{number:05}"), value(number, octets));
            tx.add("count", 1);
            Ok(())
        };
        database.run(set).await.expect("commits");
    }
}

fn value(number: u32, octets: usize) -> Vec<u8> {
    (0..octets as u32).map(|at| (at ^ number) as u8).collect()
}

async fn assert_filled(database: &Database, count: u32, octets: usize) {
    let mut tx = database.begin();
    let mut pairs =
        tx.range(KeyRange::prefix(b"k"), RangeOptions { snapshot: true, ..RangeOptions::default() });
    for number in 0..count {
        let (key, found) = pairs.next().await.expect("reads").expect("exists");
        assert_eq!(key, format!("k{number:05}"));
        assert!(found == value(number, octets), "value {number}");
    }
    assert_eq!(pairs.next().await.expect("reads"), None);
    drop(pairs);
    let total = tx.get(b"count").await.expect("reads").expect("exists");
    assert_eq!(total.as_ref(), u64::from(count).to_le_bytes());
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_commits_survive_close_and_drop() {
    let folder = tempfile::tempdir().expect("a folder");
    let config = LocalConfig { memtable_octets: 32 * 1024, ..config(folder.path()) };
    for round in 0..6 {
        let (engine, database) = open(&config).await;
        if round > 0 {
            assert_filled(&database, round * 50, 300).await;
        }
        fill(&database, round * 50..(round + 1) * 50, 300).await;
        if round % 2 == 0 {
            engine.close().await;
        }
    }
    let (_, database) = open(&config).await;
    assert_filled(&database, 300, 300).await;
}

/// A commit that the log has rejected must not count in later conflict checks. The next writer of the same
/// key must get `DiskFull`. A conflict would be wrong, because no retry could resolve it.
#[tokio::test(flavor = "multi_thread")]
async fn commit_rejected_by_full_disk_causes_no_conflict() {
    let folder = tempfile::tempdir().expect("a folder");
    let disk = SimulatedDisk::default();
    let log = wal::Config {
        segment_octets: 8 * 1024,
        files: Arc::new(disk.clone()),
        ..wal::Config::new(PathBuf::from("/log"))
    };
    let database = Database::new(LocalEngine::open_with(config(folder.path()), log).expect("opens"));
    let count = async |tx: &mut Transaction| {
        let before = tx.get(b"count").await?.map_or(0, |value| value[0]);
        tx.set("count", vec![before + 1; 1500]);
        Ok(before + 1)
    };
    assert_eq!(database.run(count).await.expect("commits"), 1);
    disk.set_free_space(Some(0));
    let mut committed = 1;
    let mut refused = 0;
    while refused < 3 {
        match database.run(count).await {
            Ok(count) => committed = count,
            Err(Error::DiskFull(_)) => refused += 1,
            Err(error) => panic!("{error}"),
        }
    }
    disk.set_free_space(None);
    assert_eq!(database.run(count).await.expect("commits"), committed + 1);
}

/// Copying the folder simulates a crash of the process: the copy contains exactly what was written to the
/// kernel.
#[tokio::test(flavor = "multi_thread")]
async fn folder_copied_while_running_opens() {
    let folder = tempfile::tempdir().expect("a folder");
    let (_engine, database) = open(&config(folder.path())).await;
    fill(&database, 0..100, 3000).await;
    let copy = tempfile::tempdir().expect("a folder");
    copy_folder(folder.path(), copy.path());
    let (_copied, database) = open(&config(copy.path())).await;
    assert_filled(&database, 100, 3000).await;
}

fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("creates");
    for entry in std::fs::read_dir(from).expect("lists") {
        let entry = entry.expect("lists");
        let target = to.join(entry.file_name());
        if entry.file_type().expect("type").is_dir() {
            copy_folder(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).expect("copies");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn database_folder_opens_only_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, _) = open(&config(folder.path())).await;
    assert!(matches!(LocalEngine::open(config(folder.path())).await, Err(Error::Unavailable(_))));
    engine.close().await;
    drop(engine);
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_log_is_reported_as_corrupt() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, database) = open(&LocalConfig { memtable_octets: 4096, ..config(folder.path()) }).await;
    fill(&database, 0..200, 1000).await;
    wait_until(|| engine.persisted_tables() > 0).await;
    engine.close().await;
    drop((engine, database));
    std::fs::remove_dir_all(folder.path().join("log")).expect("removes");
    assert!(matches!(LocalEngine::open(config(folder.path())).await, Err(Error::Corrupt(_))));
}

async fn wait_until(condition: impl Fn() -> bool) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < Duration::from_secs(60), "timed out waiting for the condition");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unreferenced_log_files_are_deleted() {
    let folder = tempfile::tempdir().expect("a folder");
    let transaction_life = Duration::from_millis(500);
    let value_look = Duration::from_millis(100);
    let config =
        LocalConfig { memtable_octets: 8 * 1024, transaction_life, value_look, ..config(folder.path()) };
    let (engine, database) = open(&config).await;
    fill(&database, 0..200, 10_000).await;
    let clear = async |tx: &mut Transaction| {
        tx.clear_range(KeyRange::new("k00001", "k99999"));
        Ok(())
    };
    database.run(clear).await.expect("commits");
    // 2 MB were written to log segments of 256 KiB. The first segment still has one live value.
    engine.seal();
    wait_until(|| engine.log_files() < 8).await;
    let read = async |tx: &mut Transaction| tx.get(b"k00000").await;
    let value_read = database.run(read).await.expect("reads").expect("exists");
    assert!(value_read == value(0, 10_000));
    engine.close().await;
    drop((engine, database));
    let (_, database) = open(&config).await;
    assert!(database.run(read).await.expect("reads").expect("exists") == value(0, 10_000));
}

#[tokio::test(flavor = "multi_thread")]
async fn old_version_stays_readable_during_compaction() {
    let folder = tempfile::tempdir().expect("a folder");
    let (_engine, database) = open(&LocalConfig { memtable_octets: 8 * 1024, ..config(folder.path()) }).await;
    fill(&database, 0..50, 500).await;
    let begun = Instant::now();
    let mut reader = database.begin();
    reader.read_version().await.expect("reads");
    for _ in 0..10 {
        let rewrite = async |tx: &mut Transaction| {
            for number in 0..50 {
                tx.set(format!("k{number:05}"), vec![0; 700]);
            }
            Ok(())
        };
        database.run(rewrite).await.expect("commits");
        let range = KeyRange::prefix(b"k");
        let pairs = reader.range(range, RangeOptions::default()).collect().await;
        if begun.elapsed() < TRANSACTION_LIFETIME {
            let pairs = pairs.expect("reads");
            assert!((0..).zip(&pairs).all(|(number, (_, found))| *found == value(number, 500)));
            assert_eq!(pairs.len(), 50);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_clear_range_is_rejected() -> Result<()> {
    let folder = tempfile::tempdir().expect("a folder");
    let (_engine, database) = open(&config(folder.path())).await;
    for part in 0..2 {
        let fill = async |tx: &mut Transaction| {
            let keys = part * CLEAR_RANGE_KEYS..(part + 1) * CLEAR_RANGE_KEYS;
            keys.for_each(|number| tx.set(format!("k{number}"), Bytes::new()));
            Ok(())
        };
        database.run(fill).await?;
    }
    let mut tx = database.begin();
    tx.clear_range(KeyRange::prefix(b"k"));
    assert!(matches!(tx.commit().await, Err(Error::TooLarge(_))));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/test runs it"]
async fn damaged_store_opens_whole_or_refuses() {
    let folder = tempfile::tempdir().expect("a folder");
    let config = LocalConfig { log_segment_octets: 8 * 1024, ..config(folder.path()) };
    let mut images = Vec::new();
    // Some files of the log are needed only for their values, and the last two for their entries.
    for numbers in [0..4, 4..8, 8..13] {
        let engine = LocalEngine::open_single_server(config.clone()).await.expect("opens");
        engine.seal();
        wait_until(|| engine.store().persisted().0 == engine.store().applied().index).await;
        fill(&Database::new(engine.clone()), numbers, 2100).await;
        engine.close().await;
        images.push(FolderImage::of(folder.path()));
    }
    for (path, damage) in images[2].damages() {
        let damaged = images[2].inflict(&path, damage, &images[1]);
        match LocalEngine::open_single_server(config.clone()).await {
            Ok(engine) => assert_filled(&Database::new(engine), 13, 2100).await,
            Err(error) => damaged.assert_refused(&path, damage, &error),
        }
    }
}

/// The tables still point into the files that are deleted, because the deletion of the values is only in the log.
#[tokio::test(flavor = "multi_thread")]
async fn purged_files_of_cleared_values_are_no_damage() {
    let folder = tempfile::tempdir().expect("a folder");
    let config = LocalConfig { log_segment_octets: 8 * 1024, ..config(folder.path()) };
    let (engine, database) = open(&config).await;
    fill(&database, 0..7, 2100).await;
    engine.seal();
    wait_until(|| engine.persisted_tables() > 0).await;
    let clear = async |tx: &mut Transaction| {
        tx.clear("k00000");
        tx.clear_range(KeyRange::new("k00001", "k00005"));
        Ok(())
    };
    database.run(clear).await.expect("commits");
    drop((engine, database));
    let remove = |first| std::fs::remove_file(wal::segment::path(&folder.path().join("log"), first));
    remove(1).expect("removes");
    drop(open(&config).await);
    remove(4).expect("removes");
    assert!(matches!(LocalEngine::open(config).await, Err(Error::Corrupt(_))), "k00005 is lost");
}

/// Checks all files of the store. Returns the damaged ones.
fn scrub(engine: &LocalEngine) -> Vec<PathBuf> {
    let files = engine.files().expect("a store on the disk");
    files.health().begin_check();
    for mut check in files.list().into_iter().filter_map(|file| files.check(file)) {
        while check.step().expect("reads").is_some() {}
    }
    files.health().end_check();
    files.damaged().into_keys().collect()
}

/// Opens a store with one table, and with log files of which the first ones are kept only for their values.
async fn store_with_table(folder: &Path) -> (Arc<LocalEngine>, Database) {
    let config = LocalConfig { log_segment_octets: 8 * 1024, ..config(folder) };
    let (engine, database) = open(&config).await;
    fill(&database, 0..7, 2100).await;
    engine.seal();
    wait_until(|| engine.store().persisted().0 == engine.store().applied().index).await;
    fill(&database, 7..14, 2100).await;
    drop((engine, database));
    open(&config).await
}

#[tokio::test(flavor = "multi_thread")]
async fn scrub_names_each_changed_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, _database) = store_with_table(folder.path()).await;
    assert_eq!(scrub(&engine), [] as [PathBuf; 0]);
    let mut paths = files_below(&folder.path().join("log"));
    // The writer may still append a sync marker to the newest file.
    paths.sort();
    paths.pop();
    paths.extend(files_below(&folder.path().join("tree/tables")));
    assert!(paths.len() >= 5, "{paths:?}");
    for path in paths {
        let sound = std::fs::read(&path).expect("a file");
        let mut changed = vec![sound[..100].to_vec(), vec![0; sound.len()]];
        for at in (0..sound.len().min(6000)).step_by(197) {
            changed.push(sound.clone());
            changed.last_mut().expect("just added")[at] ^= 4;
        }
        for (case, octets) in changed.iter().enumerate() {
            std::fs::write(&path, octets).expect("writes");
            assert_eq!(scrub(&engine), std::slice::from_ref(&path), "case {case}");
        }
        std::fs::write(&path, sound).expect("writes");
        assert_eq!(scrub(&engine), [] as [PathBuf; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scrub_finds_damaged_manifest() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, _database) = open(&config(folder.path())).await;
    let manifest = folder.path().join("tree/v0");
    for path in [&manifest, &folder.path().join("tree/current")] {
        let sound = std::fs::read(path).expect("a file");
        std::fs::write(path, &sound[..10]).expect("writes");
        assert_eq!(scrub(&engine), std::slice::from_ref(&manifest));
        std::fs::write(path, sound).expect("writes");
        assert_eq!(scrub(&engine), [] as [PathBuf; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_read_is_suspect_until_checked() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, database) = store_with_table(folder.path()).await;
    let path = wal::segment::path(&folder.path().join("log"), 1);
    let sound = std::fs::read(&path).expect("a file");
    std::fs::write(&path, [&sound[..1000], &[!sound[1000]], &sound[1001..]].concat()).expect("writes");
    let error = database.begin().get(b"k00000").await.expect_err("damaged");
    assert!(crate::damage::is_damaged_content(&error), "{error}");
    let error = error.to_string();
    assert!(error.contains(&wal::segment::name(1)) && error.contains("damage.md"), "{error}");
    let health = engine.store().log.health().clone();
    assert!(health.has_unexplained_failure());
    std::fs::write(&path, sound).expect("writes");
    assert_eq!(scrub(&engine), [] as [PathBuf; 0]);
    assert!(!health.is_suspect());
}

#[tokio::test(flavor = "multi_thread")]
async fn scrub_ignores_files_that_store_has_removed() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, _database) = store_with_table(folder.path()).await;
    let files = engine.files().expect("a store on the disk");
    let mut check = files.check(StoreFile::Log(1)).expect("in use");
    engine.store().log.purge(3, &[1].into()).expect("purges");
    assert!(!wal::segment::path(&folder.path().join("log"), 1).exists());
    assert_eq!(check.step().expect("reads"), None);
    assert!(!files.health().is_suspect());
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_table_fails_only_commits_that_need_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, database) = open(&config(folder.path())).await;
    let mut tx = database.begin();
    (0..200).for_each(|number| tx.set(format!("a{number:05}"), value(number, 500)));
    tx.commit().await.expect("commits");
    engine.seal();
    wait_until(|| engine.persisted_tables() > 0).await;
    let table = files_below(&folder.path().join("tree/tables")).pop().expect("a table");
    let mut octets = std::fs::read(&table).expect("a file");
    octets[100] ^= 4;
    std::fs::write(&table, octets).expect("writes");
    let error = database.begin().get(b"a00000").await.expect_err("damaged");
    assert!(crate::damage::is_damaged_content(&error), "{error}");
    let error = error.to_string();
    assert!(error.contains("tree/tables") && error.contains("damage.md"), "{error}");
    let mut tx = database.begin();
    tx.add("a00000", 1);
    assert!(matches!(tx.commit().await, Err(Error::Corrupt(_))), "applying it would abort the process");
    fill(&database, 0..3, 100).await;
    assert_eq!(scrub(&engine), [table]);
    assert!(matches!(engine.files().expect("files").list_damaged()[..], [StoreFile::Table(_)]));
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_read_may_be_outage_until_it_lasts() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, _database) = store_with_table(folder.path()).await;
    let health = engine.store().log.health().clone();
    let path = wal::segment::path(&folder.path().join("log"), 1);
    std::fs::remove_file(&path).expect("removes");
    std::fs::create_dir(&path).expect("creates");
    let moment = std::time::Duration::from_nanos(1);
    assert_eq!(scrub(&engine), std::slice::from_ref(&path));
    assert!(health.may_be_outage(moment));
    scrub(&engine);
    assert!(!health.may_be_outage(moment) && health.may_be_outage(std::time::Duration::MAX));
    std::fs::remove_dir(&path).expect("removes");
    assert_eq!(scrub(&engine), [path]);
    assert!(!health.may_be_outage(std::time::Duration::MAX), "a missing file is no outage");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_failed_read_condemns_no_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let (engine, _database) = store_with_table(folder.path()).await;
    let files = engine.files().expect("a store on the disk");
    let path = wal::segment::path(&folder.path().join("log"), 1);
    let sound = std::fs::read(&path).expect("a file");
    let mut check = files.check(StoreFile::Log(1)).expect("in use");
    std::fs::write(&path, &sound[..100]).expect("writes");
    assert_eq!(check.step().expect("reads"), Some(0));
    assert!(!files.health().is_suspect());
    std::fs::write(&path, sound).expect("writes");
    while check.step().expect("reads").is_some() {}
    assert!(!files.health().is_suspect());
}
