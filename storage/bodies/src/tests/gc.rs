//! Garbage collection, also during packing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt;
use object_store::ObjectStoreExt;
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{Database, KeyRange, MemoryEngine};
use sterna_storage_types::{BodyId, Error, Secret};

use crate::packing::pack::{PackedFrom, SegmentDraft};
use crate::records::object_name::ObjectName;
use crate::records::pending_object::PendingObject;
use crate::records::tables::{BODIES, COPYING_STANDBYS, GARBAGE_OCTETS, PENDING_OBJECTS, STAGED_BODIES};
use crate::testing::{Fixture, config, noise, owner, read};
use crate::{BodyStore, BodyStoreConfig, BucketRecovery, PURGE_DEADLINE, RecoverableBody};

async fn gather(bodies: &BodyStore) -> SegmentDraft {
    let mut draft = SegmentDraft::new();
    for body in bodies.staged_page(&mut STAGED_BODIES.all()).await.expect("reads") {
        draft.push(PackedFrom::Staged, body);
    }
    draft
}

#[tokio::test]
async fn body_deleted_during_packing_stays_deleted() {
    let fixture = Fixture::new().await;
    let kept = fixture.put(b"kept", owner(1)).await;
    let gone = fixture.put(b"gone", owner(2)).await;
    let draft = gather(&fixture.bodies).await;
    let (segment, octets, entries) = fixture.bodies.put_segment(draft.builder).await.expect("written");
    fixture.drop_reference(gone, owner(2)).await;
    let collected = fixture.db.run(async |tx| Ok(tx.get(&BODIES.key(gone)).await?.is_some())).await;
    assert!(collected.expect("reads"));
    let one = BodyStoreConfig { upload_timeout: std::time::Duration::from_secs(60), ..config() };
    let collector =
        BodyStore::open(fixture.db.clone(), fixture.objects.clone(), Secret::new([42; 32]), one).await;
    assert_eq!(collector.expect("opens").run_gc().await.expect("collects").bodies, 1);
    let packed =
        fixture.bodies.switch_locations(segment, octets, &entries, &draft.sources).await.expect("switches");
    assert_eq!(packed.bodies, 1);
    assert_eq!(read(&fixture.reopened().await, kept).await.expect("reads"), b"kept");
    assert!(matches!(read(&fixture.reopened().await, gone).await, Err(Error::NotFound(_))));
    assert_eq!(fixture.verify().await, []);
    fixture.drop_reference(kept, owner(1)).await;
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 0);
}

#[tokio::test]
async fn abandoned_segment_is_deleted() {
    let fixture = Fixture::new().await;
    let id = fixture.put(b"octets", owner(1)).await;
    let draft = gather(&fixture.bodies).await;
    let (segment, octets, entries) = fixture.bodies.put_segment(draft.builder).await.expect("written");
    assert_eq!(fixture.files().len(), 1);
    assert_eq!(fixture.verify().await, [], "a segment with a recorded intent is not reported");
    fixture.bodies.run_gc().await.expect("abandons the segment");
    fixture.bodies.run_gc().await.expect("deletes it");
    assert_eq!(fixture.files().len(), 0);
    let late = fixture.bodies.switch_locations(segment, octets, &entries, &draft.sources).await;
    assert!(matches!(late, Err(Error::Unavailable(_))), "a delayed packer must not use the deleted segment");
    assert_eq!(read(&fixture.reopened().await, id).await.expect("is still staged"), b"octets");
    assert_eq!(fixture.bodies.pack_once().await.expect("packs").bodies, 1);
    assert_eq!(read(&fixture.reopened().await, id).await.expect("reads"), b"octets");
}

#[tokio::test]
async fn uncommitted_long_body_is_deleted() {
    let life = Duration::from_secs(4 * 60 * 60);
    let fixture = Fixture::with(BodyStoreConfig { upload_timeout: life, ..config() }).await;
    let kept = fixture.put(&noise(1, 500_000), owner(1)).await;
    let refused = fixture.bodies.write(crate::testing::DOMAIN, &noise(2, 500_000)).await.expect("written");
    let again = refused.clone();
    drop(refused);
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 2, "a clone of the staged body can still be committed");
    drop(again);
    // A background task abandons the upload, so wait for that task.
    while fixture.files().len() > 1 {
        tokio::task::yield_now().await;
        fixture.bodies.run_gc().await.expect("collects");
    }
    assert_eq!(fixture.verify().await, []);
    assert_eq!(read(&fixture.bodies, kept).await.expect("reads"), noise(1, 500_000));
}

#[tokio::test]
async fn unreferenced_bodies_are_deleted_everywhere() {
    let fixture = Fixture::new().await;
    let mut ids = Vec::new();
    for (uid, length) in [(1, 10), (2, 150_000), (3, 500_000), (4, 2_500_000)] {
        ids.push(fixture.put(&noise(uid, length), owner(uid as u32)).await);
    }
    let packed = fixture.put(b"packed", owner(5)).await;
    fixture.bodies.pack_once().await.expect("packs");
    let shared = fixture.put(b"shared", owner(6)).await;
    let added = fixture.db.run(async |tx| {
        fixture.bodies.add_reference(tx, shared, owner(7));
        Ok(())
    });
    added.await.expect("committed");
    for (uid, id) in (1..).zip(&ids) {
        fixture.drop_reference(*id, owner(uid)).await;
    }
    fixture.drop_reference(packed, owner(5)).await;
    fixture.drop_reference(shared, owner(6)).await;
    fixture.settle().await;
    for id in ids {
        assert!(matches!(read(&fixture.reopened().await, id).await, Err(Error::NotFound(_))));
    }
    assert_eq!(read(&fixture.reopened().await, shared).await.expect("has an owner"), b"shared");
    fixture.drop_reference(shared, owner(7)).await;
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 0);
    assert_eq!(fixture.verify().await, []);
}

#[tokio::test]
async fn checked_segment_is_not_checked_again() {
    let fixture = Fixture::new().await;
    let known = async || fixture.count(GARBAGE_OCTETS.all()).await;
    for uid in 0..20 {
        let kept_owner = owner(2 * uid + 1);
        let gone_owner = owner(2 * uid + 2);
        let kept = fixture.put(&noise(1, 9_000), kept_owner).await;
        let gone = fixture.put(&noise(2, 9_000), gone_owner).await;
        fixture.bodies.pack_once().await.expect("packs");
        fixture.drop_reference(gone, gone_owner).await;
        fixture.bodies.run_gc().await.expect("collects");
        assert_eq!(known().await, 0, "half of the segment is live");
        fixture.drop_reference(kept, kept_owner).await;
        fixture.settle().await;
    }
    assert_eq!(known().await, 0);
}

/// Settings with which six bodies of [`fill_segments`] make a segment.
fn small_segments() -> BodyStoreConfig {
    BodyStoreConfig { segment_octets: 240_000, ..config() }
}

/// Writes a segment of six bodies for each number, and drops as many of them. Returns the remaining bodies.
async fn fill_segments(fixture: &Fixture, dropped: &[u32]) -> Vec<BodyId> {
    let mut kept = Vec::new();
    for count in dropped {
        let mut ids = Vec::new();
        for _ in 0..6 {
            ids.push(fixture.put(&noise(1, 40_000), owner(1)).await);
        }
        assert_eq!(fixture.bodies.pack_once().await.expect("packs").segments, 1);
        for id in ids.drain(..*count as usize) {
            fixture.drop_reference(id, owner(1)).await;
        }
        kept.extend(ids);
    }
    kept
}

#[tokio::test]
async fn space_returns_after_a_third_is_deleted() {
    let (fixture, switch) = Fixture::with_faults(small_segments()).await;
    let kept = fill_segments(&fixture, &[2; 24]).await;
    switch.ranges.lock().clear();
    assert_eq!(fixture.bodies.run_gc().await.expect("collects").rewritten, 24);
    let requests = switch.ranges.lock().iter().filter(|range| range.end - range.start > 40_000).count();
    assert_eq!(requests, 24, "each segment is read with one request");
    assert_eq!(fixture.bodies.run_gc().await.expect("collects").rewritten, 0);
    assert_eq!(fixture.files().len(), 16);
    assert_eq!(fixture.verify().await, []);
    for id in kept {
        assert_eq!(read(&fixture.bodies, id).await.expect("reads"), noise(1, 40_000));
    }
}

/// Settings of a bucket, with segments of six bodies.
fn long_delay() -> BodyStoreConfig {
    BodyStoreConfig { deletion_delay: 30 * DAY, ..small_segments() }
}

/// Returns the bodies that any footer lists, and so has the key of.
async fn recoverable(fixture: &Fixture) -> BTreeSet<BodyId> {
    let key = Secret::new([42; 32]).into();
    let recovery = BucketRecovery::open(fixture.objects.clone(), &key).await.expect("opens");
    let found: Vec<Vec<RecoverableBody>> = recovery.objects().try_collect().await.expect("footers");
    found.iter().flatten().map(RecoverableBody::id).collect()
}

#[tokio::test]
async fn little_garbage_is_erased_by_deadline() {
    let fixture = Fixture::with(long_delay()).await;
    let kept = fill_segments(&fixture, &[1, 1, 0, 1, 3, 0]).await;
    let mut rewritten = fixture.bodies.run_gc().await.expect("collects").rewritten;
    assert_eq!(fixture.count(GARBAGE_OCTETS.all()).await, 0, "forgotten, as by earlier releases");
    assert_eq!(fixture.bodies.erasure_time(), PURGE_DEADLINE);
    for _ in 0..60 {
        fixture.db.advance_clock(DAY).await.expect("set");
        rewritten += fixture.bodies.run_gc().await.expect("collects").rewritten;
        assert!(fixture.bodies.sweep_lag().await.expect("reads") < DAY);
    }
    assert_eq!(rewritten, 4, "each segment with garbage once, and no other");
    assert_eq!(recoverable(&fixture).await, BTreeSet::from_iter(kept));
    assert_eq!(fixture.verify().await, []);
}

#[tokio::test]
async fn sweep_keeps_its_rate_and_reports_delay() {
    // That is half a segment for each run.
    let slow = || BodyStoreConfig { sweep_octets_per_second: 2_000, ..long_delay() };
    let fixture = Fixture::with(slow()).await;
    fill_segments(&fixture, &[1; 3]).await;
    fixture.bodies.run_gc().await.expect("collects");
    fixture.db.advance_clock(40 * DAY).await.expect("set");
    for rewritten in [1, 0, 1] {
        assert_eq!(fixture.bodies.run_gc().await.expect("collects").rewritten, rewritten);
        assert!(fixture.bodies.erasure_delay().await.expect("reads") >= 10 * DAY);
    }
    let restarted = Fixture::open(&fixture.db, &fixture.objects, slow()).await;
    assert_eq!(restarted.run_gc().await.expect("collects").rewritten, 1);
    assert_eq!(restarted.erasure_delay().await.expect("reads"), Duration::ZERO);
}

#[tokio::test]
async fn sweep_is_late_until_unreadable_segment_returns() {
    let fixture = Fixture::with(long_delay()).await;
    fill_segments(&fixture, &[1]).await;
    let file = fixture.files().remove(0);
    fill_segments(&fixture, &[1]).await;
    fixture.bodies.run_gc().await.expect("collects");
    let octets = std::fs::read(&file).expect("reads");
    std::fs::remove_file(&file).expect("removed");
    fixture.db.advance_clock(40 * DAY).await.expect("set");
    assert_eq!(fixture.bodies.run_gc().await.expect("collects").pending_deletion, 1, "the other one");
    assert!(fixture.bodies.erasure_delay().await.expect("reads") >= 10 * DAY);

    std::fs::write(&file, octets).expect("written");
    fixture.db.advance_clock(DAY).await.expect("set");
    assert_eq!(fixture.bodies.run_gc().await.expect("collects").pending_deletion, 1);
    assert_eq!(fixture.bodies.erasure_delay().await.expect("reads"), Duration::ZERO);
}

#[tokio::test]
async fn partly_empty_segments_wait_for_free_space() {
    // This file system has no free space.
    let folder = Some("/proc".into());
    let fixture = Fixture::with(BodyStoreConfig { folder, ..small_segments() }).await;
    fill_segments(&fixture, &[3, 3, 3, 4]).await;
    assert_eq!(fixture.bodies.run_gc().await.expect("collects").rewritten, 1, "only the sparse segment");
    fixture.db.advance_clock(30 * DAY).await.expect("set");
    assert_eq!(fixture.bodies.run_gc().await.expect("collects").rewritten, 0, "the sweep waits too");
}

#[tokio::test]
async fn body_is_shared_or_deleted_never_both() {
    let fixture = Fixture::new().await;
    let id = fixture.put(b"octets", owner(1)).await;
    fixture.drop_reference(id, owner(1)).await;
    let mut late = fixture.db.begin();
    fixture.bodies.add_checked_reference(&mut late, id, owner(2)).await.expect("the body still exists");
    fixture.bodies.run_gc().await.expect("collects");
    assert!(matches!(late.commit().await, Err(Error::Conflict)));
    let later = fixture.db.run(async |tx| fixture.bodies.add_checked_reference(tx, id, owner(2)).await).await;
    assert!(matches!(later, Err(Error::Invalid(_))));

    let id = fixture.put(b"other octets", owner(3)).await;
    fixture.drop_reference(id, owner(3)).await;
    fixture
        .db
        .run(async |tx| fixture.bodies.add_checked_reference(tx, id, owner(4)).await)
        .await
        .expect("shares");
    fixture.settle().await;
    assert_eq!(read(&fixture.reopened().await, id).await.expect("has an owner"), b"other octets");
    assert_eq!(fixture.verify().await, []);
}

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

impl Fixture {
    async fn count(&self, range: KeyRange) -> usize {
        self.pairs(range).await.len()
    }
}

#[tokio::test]
async fn unreferenced_objects_are_kept_for_grace_period() {
    let config = BodyStoreConfig { deletion_delay: 30 * DAY, ..config() };
    let fixture = Fixture::with(config).await;
    for uid in 1..=3 {
        let id = fixture.put(&noise(uid.into(), 300_000), owner(uid)).await;
        fixture.drop_reference(id, owner(uid)).await;
        fixture.settle().await;
        fixture.db.advance_clock(10 * DAY).await.expect("set");
    }
    // Now the three objects have been unreferenced for 30, 20 and 10 days.
    assert_eq!(fixture.files().len(), 3);
    assert_eq!(
        fixture.count(PENDING_OBJECTS.all()).await,
        0,
        "unreferenced objects must not be pending, because each run reads all pending objects"
    );
    assert_eq!(fixture.verify().await, []);
    for left in [2, 1, 0] {
        assert_eq!(fixture.bodies.run_gc().await.expect("collects").objects, 1);
        assert_eq!(fixture.bodies.run_gc().await.expect("collects").objects, 0);
        assert_eq!(fixture.files().len(), left);
        fixture.db.advance_clock(10 * DAY).await.expect("set");
    }
    assert_eq!(
        fixture.count(KeyRange::prefix(b"be")).await + fixture.count(KeyRange::prefix(b"bu")).await,
        0
    );
}

#[tokio::test]
async fn objects_that_released_versions_scheduled_are_deleted() {
    let config = BodyStoreConfig { deletion_delay: DAY, ..config() };
    let fixture = Fixture::with(config).await;
    let now = fixture.db.now().await.expect("the store's clock");
    let recent = PendingObject::Unreferenced(now).encode();
    for (uid, record) in [(1, recent), (2, Bytes::from_static(&[1, 1]))] {
        let name = ObjectName::Body(BodyId([uid; 16]));
        fixture.objects.put(&name.path(), vec![uid; 1000].into()).await.expect("written");
        let scheduled = fixture.db.run(async |tx| {
            tx.set(PENDING_OBJECTS.key(name), record.clone());
            Ok(())
        });
        scheduled.await.expect("committed");
    }
    fixture.bodies.run_gc().await.expect("collects");
    assert_eq!(fixture.files().len(), 1, "version 1 recorded no time, so its object is due");
    assert_eq!(fixture.verify().await, []);
    fixture.db.advance_clock(DAY).await.expect("set");
    fixture.bodies.run_gc().await.expect("collects");
    assert_eq!(fixture.files().len(), 0);
}

#[tokio::test]
async fn unreferenced_objects_of_format_1_are_indexed() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let config = BodyStoreConfig { deletion_delay: 30 * DAY, ..config() };
    let fixture = Fixture::over(Database::new(MemoryEngine::new()), folder, config).await;
    let now = fixture.db.now().await.expect("the store's clock");
    for (number, since) in [(1, now), (2, now.plus(30 * DAY))] {
        let name = ObjectName::Body(BodyId([number; 16]));
        fixture.objects.put(&name.path(), vec![number; 1000].into()).await.expect("written");
        let record = fixture.db.run(async |tx| {
            PENDING_OBJECTS.at(name).set(tx, &PendingObject::Unreferenced(since));
            Ok(())
        });
        record.await.expect("committed");
    }
    assert_eq!(fixture.verify().await, []);

    fixture.settle().await;
    assert_eq!(fixture.count(PENDING_OBJECTS.all()).await, 0);
    fixture.db.advance_clock(29 * DAY).await.expect("set");
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 2);
    fixture.db.advance_clock(DAY).await.expect("set");
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 0);
}

#[tokio::test]
async fn corrupt_upload_record_does_not_block_others() {
    let fixture = Fixture::new().await;
    let id = fixture.put(&noise(1, 300_000), owner(1)).await;
    fixture.drop_reference(id, owner(1)).await;
    let damage = fixture.db.run(async |tx| {
        tx.set(ObjectName::Body(BodyId([0; 16])).key(), Bytes::from_static(b"?"));
        Ok(())
    });
    damage.await.expect("committed");
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 0);
}

/// On a single server with a full disk, no commit succeeds until an object is deleted.
#[tokio::test]
async fn full_disk_does_not_prevent_object_deletion() {
    let is_full = Arc::<AtomicBool>::default();
    let full = is_full.clone();
    let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |call| {
        match call == EngineCall::Commit && full.load(Ordering::SeqCst) {
            true => Err(Error::DiskFull("no log file".into())),
            false => Ok(()),
        }
    });
    let folder = tempfile::tempdir().expect("a temporary folder");
    let delay = BodyStoreConfig { deletion_delay: Duration::from_secs(30), ..config() };
    let fixture = Fixture::over(Database::new(engine), folder, delay).await;
    let id = fixture.put(&noise(1, 300_000), owner(1)).await;
    fixture.drop_reference(id, owner(1)).await;
    fixture.bodies.run_gc().await.expect("collects");
    let candidate = fixture.put(b"octets", owner(2)).await;
    fixture.drop_reference(candidate, owner(2)).await;
    // This object is recorded in the format of an earlier release, so the time index has no entry for it.
    let name = ObjectName::Body(BodyId([9; 16]));
    let record = Bytes::from_static(&[1, 1]);
    fixture.objects.put(&name.path(), vec![9; 1000].into()).await.expect("written");
    let scheduled = fixture.db.run(async |tx| {
        tx.set(PENDING_OBJECTS.key(name), record.clone());
        Ok(())
    });
    scheduled.await.expect("committed");
    assert_eq!(fixture.files().len(), 2);

    is_full.store(true, Ordering::SeqCst);
    fixture.db.clock().await.expect("opened").set_last_sync(Duration::from_secs(120));
    let collected = fixture.bodies.run_gc().await;
    assert!(matches!(collected, Err(Error::DiskFull(_))), "{collected:?}");
    assert_eq!(fixture.files().len(), 0);
    is_full.store(false, Ordering::SeqCst);
    fixture.settle().await;
    assert_eq!(fixture.verify().await, []);
}

#[tokio::test]
async fn repacking_waits_for_lagging_standby() {
    let fixture = Fixture::new().await;
    let kept = fixture.put(b"kept", owner(1)).await;
    let gone = fixture.put(&noise(2, 50_000), owner(2)).await;
    fixture.bodies.pack_once().await.expect("packs");
    let copied = fixture.files();
    let silent = fixture.db.run(async |tx| {
        let seen = tx.now().await?.as_millis() - 3_600_000;
        tx.set(COPYING_STANDBYS.key(4), seen.to_be_bytes().to_vec());
        Ok(())
    });
    silent.await.expect("commits");
    fixture.drop_reference(gone, owner(2)).await;
    fixture.settle().await;
    assert_eq!(fixture.files(), copied, "the body must stay in the segment that the standby has");

    let withdrawn = fixture.db.run(async |tx| {
        crate::withdraw_standby(tx, 4);
        Ok(())
    });
    withdrawn.await.expect("commits");
    fixture.settle().await;
    assert!(fixture.files().len() == 1 && fixture.files() != copied);
    assert_eq!(read(&fixture.reopened().await, kept).await.expect("reads"), b"kept");
}

#[tokio::test]
async fn rewritten_body_replaces_missing_object() {
    for length in [0, 1_000, 131_072, 500_000, 2_500_000] {
        let fixture = Fixture::new().await;
        let text = noise(1, length);
        let id = fixture.put(&text, owner(1)).await;
        fixture.bodies.pack_once().await.expect("packs");
        fixture.files().into_iter().for_each(|file| std::fs::remove_file(file).expect("removed"));
        let bodies = fixture.reopened().await;
        assert!(bodies.is_damaged(id).await.expect("reads") || length == 0, "{length}");
        assert!(matches!(bodies.rewrite(id, b"another text").await, Err(Error::Invalid(_))));
        bodies.rewrite(id, &text).await.expect("written");
        fixture.settle().await;
        assert_eq!(read(&fixture.reopened().await, id).await.expect("reads"), text);
        assert_eq!((fixture.verify().await, fixture.files().len()), (Vec::new(), 1));
        fixture.drop_reference(id, owner(1)).await;
        fixture.settle().await;
        assert!(fixture.files().is_empty() && !bodies.is_damaged(id).await.expect("reads"));
    }
}
