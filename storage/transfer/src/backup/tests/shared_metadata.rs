//! Tests of restores in which several processes copy the metadata. The clock is paused, so it counts only requests
//! in a row.

use sterna_storage_kv::MemoryEngine;
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::many_objects::{ManyObjects, distant, open_bodies, uncounted_store};
use super::*;
use crate::migrate::{MetadataMigration, MigrationState, SharedCopy, standing};

const PAIRS: u64 = 3000;
const QUIET: &(dyn Fn(u64) + Send + Sync) = &|_| {};

fn one(db: &Database) -> InstallationDatabases {
    InstallationDatabases { mail: db.clone(), config: db.clone() }
}

/// Returns a target with a backup of more than [`PAIRS`] pairs.
async fn backed_up() -> BackupTarget {
    let home = ManyObjects::new(Database::new(MemoryEngine::new())).await;
    let mut tx = home.db.begin();
    (0..PAIRS).for_each(|number| tx.set(format!("0{number:06}"), format!("{number:030}")));
    tx.commit().await.expect("commits");
    let bodies = open_bodies(&home.db, home.originals.clone().into()).await;
    let source = BackupSource { databases: one(&home.db), bodies };
    let target = BackupTarget::new(distant(&uncounted_store(true), 64), Secret::new(KEY).into());
    let run = BackupRun {
        source: &source,
        target: &target,
        octets_per_second: None,
        keep: KEEP_ALL,
        is_new_target: false,
        is_scheduled: false,
        progress: &|_| {},
    };
    run.run().await.expect("a backup");
    target
}

fn slow_database() -> Database {
    Database::new(InterceptedEngine::new(MemoryEngine::new(), |call| {
        Box::pin(async move {
            if call == EngineCall::Commit {
                sleep(Duration::from_millis(100)).await;
            }
            Ok(())
        })
    }))
}

/// Opens the backup as another process does.
async fn process(target: &BackupTarget, db: &Database) -> SharedCopy {
    let backup = target.open(None).await.expect("opens");
    Box::pin(backup.shared_copy(one(db))).await.expect("divided")
}

async fn lead(copy: &SharedCopy, progress: &(dyn Fn(u64) + Send + Sync)) -> u64 {
    let (mover, _) = Box::pin(MetadataMigration::begin_shared(copy)).await.expect("begins");
    mover.copy_shared(copy, progress).await.expect("copied")
}

/// Makes one pass of a migration from the backup. Returns the pairs of the backup, and the differences.
async fn compare(copy: &SharedCopy) -> (u64, u64) {
    let begun = Box::pin(MetadataMigration::begin(Some(copy.source.clone()), copy.target.clone())).await;
    let (mut mover, _) = begun.expect("begins");
    let pass = Box::pin(mover.pass(1, &|_| {})).await.expect("ends").expect("a whole pass").progress;
    (pass.pairs, pass.set + pass.cleared)
}

/// Runs `work` until it has reported a quarter of the pairs.
async fn kill_midway(work: impl AsyncFnOnce(&(dyn Fn(u64) + Send + Sync))) {
    let kill = Notify::new();
    let progress = |pairs: u64| {
        if pairs >= PAIRS / 4 {
            kill.notify_one();
        }
    };
    tokio::select! {
        biased;
        () = kill.notified() => {}
        () = Box::pin(work(&progress)) => panic!("ended before it was killed"),
    }
}

#[tokio::test(start_paused = true)]
async fn three_processes_each_restore_a_part() {
    let target = Box::pin(backed_up()).await;
    let alone = process(&target, &slow_database()).await;
    let begun = Instant::now();
    let (pairs, _) = compare(&alone).await;
    let one_pass = begun.elapsed();

    let db = slow_database();
    let copies = [process(&target, &db).await, process(&target, &db).await, process(&target, &db).await];
    let begun = Instant::now();
    let (first, second, third) = tokio::join!(
        Box::pin(lead(&copies[0], QUIET)),
        Box::pin(copies[1].assist(QUIET)),
        Box::pin(copies[2].assist(QUIET)),
    );
    let shared = begun.elapsed();
    let counts = [first, second.expect("assists"), third.expect("assists")];
    assert!(counts.iter().all(|count| *count >= PAIRS / 6), "{counts:?}");
    assert_eq!(counts.iter().sum::<u64>(), pairs, "each pair is copied once");
    assert!(shared * 2 <= one_pass, "{shared:?} against {one_pass:?}");
    assert_eq!(standing(&db).await.expect("reads"), MigrationState::Incomplete);
    assert_eq!(compare(&copies[0]).await, (pairs, 0));
}

#[tokio::test(start_paused = true)]
async fn parts_of_killed_assistant_are_finished() {
    let (target, db) = (Box::pin(backed_up()).await, slow_database());
    let (first, second) = (process(&target, &db).await, process(&target, &db).await);
    let assist = kill_midway(async |progress| _ = second.assist(progress).await);
    let (copied, ()) = tokio::join!(Box::pin(lead(&first, QUIET)), Box::pin(assist));
    let (pairs, differences) = compare(&first).await;
    assert!(pairs > PAIRS && copied < pairs, "{copied} of {pairs}");
    assert_eq!(differences, 0);
}

#[tokio::test(start_paused = true)]
async fn repeated_restore_keeps_parts_until_data_may_have_changed() {
    let (target, db) = (Box::pin(backed_up()).await, slow_database());
    let (first, second) = (process(&target, &db).await, process(&target, &db).await);
    let killed = kill_midway(async |progress| _ = lead(&first, progress).await);
    let ((), assisted) = tokio::join!(Box::pin(killed), Box::pin(second.assist(QUIET)));
    assert!(assisted.expect("assists") > PAIRS / 2);
    assert_eq!(lead(&first, QUIET).await, 0, "the assistant has finished all parts");
    assert_eq!(compare(&first).await.1, 0);

    lead(&first, QUIET).await;
    // The later steps of a restore change the data, and no assistant may undo that.
    let mut tx = db.begin();
    tx.clear("0000007");
    tx.commit().await.expect("commits");
    assert_eq!(Box::pin(second.assist(QUIET)).await.expect("nothing is left"), 0);
    assert_eq!(db.begin().get(b"0000007").await.expect("reads"), None);
    let copied = lead(&first, QUIET).await;
    assert_eq!(compare(&first).await, (copied, 0));
}

#[tokio::test(start_paused = true)]
async fn assistant_stops_when_another_backup_is_restored() {
    let (target, db) = (Box::pin(backed_up()).await, slow_database());
    let (first, second) = (process(&target, &db).await, process(&target, &db).await);
    let other = SharedCopy { backup: [0; 32], ..process(&target, &db).await };
    let replace = async {
        Box::pin(kill_midway(async |progress| _ = lead(&first, progress).await)).await;
        Box::pin(kill_midway(async |progress| _ = lead(&other, progress).await)).await;
    };
    let ((), assisted) = tokio::join!(Box::pin(replace), Box::pin(second.assist(QUIET)));
    assert!(matches!(assisted, Err(Error::Invalid(_))), "{assisted:?}");
    let late = Box::pin(second.assist(QUIET)).await;
    assert!(late.is_err_and(|error| error.to_string().contains("another backup")));
}
