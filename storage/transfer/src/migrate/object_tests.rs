//! Tests of copying objects to another bucket: each is copied once, interrupted runs resume, and foreign data
//! is never overwritten.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use sterna_storage_bodies::testing::Fixture;
use sterna_storage_bodies::testing::faults::{Faulty, Switch};
use sterna_storage_bodies::{BodyStore, Bucket};
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::Error;

use crate::migrate::{ObjectMigration, ObjectProgress, ObjectTotals, Side, identity};

const NOBODY: &(dyn Fn(&ObjectProgress) + Send + Sync) = &|_| {};

/// Destination of the objects, and the database that records progress.
struct Target {
    folder: tempfile::TempDir,
    switch: Arc<Switch>,
    notes: Database,
}

impl Target {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let notes = Database::new(MemoryEngine::new());
        Self { folder, switch: Arc::default(), notes }
    }

    async fn objects(&self) -> Arc<dyn ObjectStore> {
        let inner = BodyStore::local_folder(self.folder.path()).await.expect("a folder");
        Arc::new(Faulty { inner, switch: self.switch.clone() })
    }

    /// Creates a migration of the objects. If `is_known` is set, reads the bucket's owner from the source's
    /// metadata and passes that owner to the migration.
    async fn run(&self, fixture: &Fixture, is_known: bool) -> ObjectMigration {
        let target = Bucket::shared_folder(self.objects().await, "the new folder".into());
        let whose = if is_known { identity(&fixture.db).await.expect("reads") } else { None };
        ObjectMigration::new(fixture.objects.clone().into(), target, self.notes.clone(), whose)
    }

    fn file(&self, path: &Path) -> std::path::PathBuf {
        self.folder.path().join(path.as_ref())
    }
}

fn segment(number: u8) -> Path {
    Path::from(format!("segments/{:032x}", number))
}

/// Creates a body store with this many objects, one of them longer than a part.
async fn fixture(objects: u8) -> Fixture {
    let fixture = Fixture::new().await;
    for number in 1..=objects {
        let octets = if number == 1 { 11 << 20 } else { 1000 + usize::from(number) };
        fixture.objects.put(&segment(number), vec![number; octets].into()).await.expect("written");
    }
    fixture
}

async fn same(fixture: &Fixture, target: &Target) {
    let relocation = target.run(fixture, true).await;
    let there = relocation.totals(Side::Source).await.expect("lists");
    assert_eq!(relocation.totals(Side::Target).await.expect("lists"), there);
    for number in 1..=there.objects as u8 {
        let moved = std::fs::read(target.file(&segment(number))).expect("the object was copied");
        assert!(moved.iter().all(|octet| *octet == number), "{number}");
    }
}

#[tokio::test]
async fn relocation_copies_each_object_once() {
    let fixture = fixture(20).await;
    let target = Target::new();
    let ahead = target.run(&fixture, false).await;
    ahead.prepare(true).await.expect("empty");
    let done = ahead.run(NOBODY).await.expect("copies");
    let octets = (11 << 20) + (2..=20).map(|number| 1000 + number).sum::<u64>();
    assert_eq!(
        done,
        ObjectProgress {
            seen: ObjectTotals { objects: 20, octets },
            copied: ObjectTotals { objects: 20, octets }
        }
    );
    // A server has written another object since the previous run.
    fixture.objects.put(&segment(21), vec![21; 10].into()).await.expect("written");
    let last = target.run(&fixture, true).await;
    last.prepare(false).await.expect("accepted");
    assert_eq!(last.run(NOBODY).await.expect("copies").copied, ObjectTotals { objects: 1, octets: 10 });
    fixture.objects.delete(&segment(21)).await.expect("deleted");
    assert_eq!(last.run(NOBODY).await.expect("copies").copied, ObjectTotals::default());
    assert!(!target.file(&segment(21)).exists(), "objects deleted at the source are deleted at the target");
    same(&fixture, &target).await;
    let mark = std::fs::read_to_string(target.folder.path().join("cluster")).expect("marked");
    assert!(mark.starts_with("sterna cluster "), "{mark}");
}

#[tokio::test]
async fn vanished_object_does_not_prevent_cleanup() {
    let fixture = Fixture::new().await;
    let vanishing = fixture.folder.path().join("objects").join(segment(2).to_string());
    // The migration reads an object's progress record after listing the object and before copying it.
    let notes = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |call| {
        if call == EngineCall::Get && vanishing.exists() {
            std::fs::remove_file(&vanishing).expect("deleted");
        }
        Ok(())
    });
    let target = Target { notes: Database::new(notes), ..Target::new() };
    fixture.objects.put(&segment(1), vec![1; 10].into()).await.expect("written");
    let relocation = target.run(&fixture, true).await;
    relocation.prepare(true).await.expect("empty");
    assert_eq!(relocation.run(NOBODY).await.expect("copies").copied.objects, 1);
    fixture.objects.delete(&segment(1)).await.expect("deleted");
    fixture.objects.put(&segment(2), vec![2; 10].into()).await.expect("written");
    assert_eq!(relocation.run(NOBODY).await.expect("copies").copied.objects, 0);
    assert!(!target.file(&segment(1)).exists());
}

#[tokio::test]
async fn interrupted_relocation_resumes() {
    let fixture = fixture(40).await;
    let target = Target::new();
    for kill_after in [0, 3, 9, 17] {
        let relocation = target.run(&fixture, true).await;
        relocation.prepare(kill_after == 0).await.expect("accepted");
        let count = AtomicU64::new(0);
        let kill = tokio::sync::Notify::new();
        let watcher = |_: &ObjectProgress| {
            if count.fetch_add(1, Ordering::Relaxed) == kill_after {
                kill.notify_one();
            }
        };
        tokio::select! {
            biased;
            () = kill.notified() => {}
            done = relocation.run(&watcher) => panic!("the run ended before it was interrupted: {done:?}"),
        }
    }
    let relocation = target.run(&fixture, true).await;
    relocation.prepare(false).await.expect("accepted");
    let done = relocation.run(NOBODY).await.expect("copies");
    assert!(done.seen.objects == 40 && done.copied.objects < 30, "{done:?}");
    same(&fixture, &target).await;
}

#[tokio::test]
async fn partially_written_object_is_copied_again() {
    let fixture = fixture(3).await;
    let target = Target::new();
    let relocation = target.run(&fixture, true).await;
    relocation.prepare(true).await.expect("empty");
    // Simulate a crash after the object was written but before it was read back.
    std::fs::write(target.file(&segment(2)), b"other octets").expect("written");
    relocation.run(NOBODY).await.expect("copies");
    same(&fixture, &target).await;
}

#[tokio::test]
async fn relocation_rejects_foreign_or_filled_target() {
    let fixture = fixture(2).await;
    let target = Target::new();
    target.objects().await.put(&segment(9), vec![9].into()).await.expect("written");
    for is_known in [true, false] {
        let refused = target.run(&fixture, is_known).await.prepare(true).await;
        assert!(
            matches!(&refused, Err(Error::Invalid(text)) if text.contains("is not empty")),
            "{refused:?}"
        );
    }
    let target = Target::new();
    std::fs::write(target.folder.path().join("cluster"), format!("sterna cluster {:032x}\n", 5))
        .expect("written");
    for is_known in [true, false] {
        let refused = target.run(&fixture, is_known).await.prepare(true).await;
        assert!(matches!(&refused, Err(Error::Invalid(_))), "{refused:?}");
    }
}

#[tokio::test]
async fn relocation_resumes_after_target_outage() {
    let fixture = fixture(5).await;
    let target = Target::new();
    let relocation = target.run(&fixture, true).await;
    relocation.prepare(true).await.expect("empty");
    target.switch.away.store(true, Ordering::SeqCst);
    let away = relocation.run(NOBODY).await;
    let is_told = |error: &Error| error.to_string().contains("the new installation");
    assert!(matches!(&away, Err(error @ Error::Unavailable(_)) if is_told(error)), "{away:?}");
    target.switch.away.store(false, Ordering::SeqCst);
    target.run(&fixture, true).await.run(NOBODY).await.expect("copies");
    same(&fixture, &target).await;
}
