//! Garbage collection, also during packing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use object_store::ObjectStoreExt;
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{CommonFormat, DataFormat, Database, KeyRange, MemoryEngine, RangeOptions};
use sterna_storage_types::{BodyId, Error, Secret};

use crate::bodies::objects::ObjectName;
use crate::bodies::packing::pack::{PackedFrom, SegmentDraft};
use crate::bodies::records::keys;
use crate::bodies::records::pending_object::PendingObject;
use crate::bodies::testing::{Fixture, config, noise, owner, read};
use crate::bodies::{BodyStore, BodyStoreConfig};

async fn gather(bodies: &BodyStore) -> SegmentDraft {
    let mut gathering = SegmentDraft::new();
    for body in bodies.staged_page(&mut keys::all_staged()).await.expect("reads") {
        gathering.push(PackedFrom::Staged, body);
    }
    gathering
}

#[tokio::test]
async fn body_deleted_during_packing_stays_deleted() {
    let house = Fixture::new().await;
    let (kept, gone) = (house.put(b"kept", owner(1)).await, house.put(b"gone", owner(2)).await);
    let gathering = gather(&house.bodies).await;
    let (segment, octets, entries) = house.bodies.put_segment(gathering.builder).await.expect("written");
    house.drop_reference(gone, owner(2)).await;
    let collected = house.db.run(async |tx| Ok(tx.get(&keys::body(gone)).await?.is_some())).await;
    assert!(collected.expect("reads"));
    let one = BodyStoreConfig { upload_timeout: std::time::Duration::from_secs(60), ..config() };
    let collector =
        BodyStore::open(house.db.clone(), house.objects.clone(), Secret::new([42; 32]), one).await;
    assert_eq!(collector.expect("opens").run_gc().await.expect("collects").bodies, 1);
    let packed =
        house.bodies.switch_locations(segment, octets, &entries, &gathering.sources).await.expect("switches");
    assert_eq!(packed.bodies, 1);
    assert_eq!(read(&house.reopened().await, kept).await.expect("reads"), b"kept");
    assert!(matches!(read(&house.reopened().await, gone).await, Err(Error::NotFound(_))));
    assert_eq!(house.verify().await, []);
    house.drop_reference(kept, owner(1)).await;
    house.settle().await;
    assert_eq!(house.files().len(), 0);
}

#[tokio::test]
async fn abandoned_segment_is_deleted() {
    let house = Fixture::new().await;
    let id = house.put(b"octets", owner(1)).await;
    let gathering = gather(&house.bodies).await;
    let (segment, octets, entries) = house.bodies.put_segment(gathering.builder).await.expect("written");
    assert_eq!(house.files().len(), 1);
    assert_eq!(house.verify().await, [], "a segment with a recorded intent is not reported");
    house.bodies.run_gc().await.expect("abandons the segment");
    house.bodies.run_gc().await.expect("deletes it");
    assert_eq!(house.files().len(), 0);
    let late = house.bodies.switch_locations(segment, octets, &entries, &gathering.sources).await;
    assert!(matches!(late, Err(Error::Unavailable(_))), "a delayed packer must not use the deleted segment");
    assert_eq!(read(&house.reopened().await, id).await.expect("is still staged"), b"octets");
    assert_eq!(house.bodies.pack_once().await.expect("packs").bodies, 1);
    assert_eq!(read(&house.reopened().await, id).await.expect("reads"), b"octets");
}

#[tokio::test]
async fn uncommitted_long_body_is_deleted() {
    let life = Duration::from_secs(4 * 60 * 60);
    let house = Fixture::with(BodyStoreConfig { upload_timeout: life, ..config() }).await;
    let kept = house.put(&noise(1, 500_000), owner(1)).await;
    let refused =
        house.bodies.write(crate::bodies::testing::DOMAIN, &noise(2, 500_000)).await.expect("written");
    let again = refused.clone();
    drop(refused);
    house.settle().await;
    assert_eq!(house.files().len(), 2, "a clone of the staged body can still be committed");
    drop(again);
    // A background task abandons the upload, so wait for that task.
    while house.files().len() > 1 {
        tokio::task::yield_now().await;
        house.bodies.run_gc().await.expect("collects");
    }
    assert_eq!(house.verify().await, []);
    assert_eq!(read(&house.bodies, kept).await.expect("reads"), noise(1, 500_000));
}

#[tokio::test]
async fn unreferenced_bodies_are_deleted_everywhere() {
    let house = Fixture::new().await;
    let mut ids = Vec::new();
    for (uid, length) in [(1, 10), (2, 150_000), (3, 500_000), (4, 2_500_000)] {
        ids.push(house.put(&noise(uid, length), owner(uid as u32)).await);
    }
    let packed = house.put(b"packed", owner(5)).await;
    house.bodies.pack_once().await.expect("packs");
    let shared = house.put(b"shared", owner(6)).await;
    let added = house.db.run(async |tx| {
        house.bodies.add_reference(tx, shared, owner(7));
        Ok(())
    });
    added.await.expect("committed");
    for (uid, id) in (1..).zip(&ids) {
        house.drop_reference(*id, owner(uid)).await;
    }
    house.drop_reference(packed, owner(5)).await;
    house.drop_reference(shared, owner(6)).await;
    house.settle().await;
    for id in ids {
        assert!(matches!(read(&house.reopened().await, id).await, Err(Error::NotFound(_))));
    }
    assert_eq!(read(&house.reopened().await, shared).await.expect("has an owner"), b"shared");
    house.drop_reference(shared, owner(7)).await;
    house.settle().await;
    assert_eq!(house.files().len(), 0);
    assert_eq!(house.verify().await, []);
}

#[tokio::test]
async fn collector_forgets_deleted_segments() {
    let house = Fixture::new().await;
    let known = async || house.bodies.inner.collecting.lock().await.segments.len();
    for uid in 0..20 {
        let (kept_owner, gone_owner) = (owner(2 * uid + 1), owner(2 * uid + 2));
        let kept = house.put(&noise(1, 9_000), kept_owner).await;
        let gone = house.put(&noise(2, 9_000), gone_owner).await;
        house.bodies.pack_once().await.expect("packs");
        house.drop_reference(gone, gone_owner).await;
        house.bodies.run_gc().await.expect("collects");
        assert_eq!(known().await, 1, "half of the segment is live");
        house.drop_reference(kept, kept_owner).await;
        house.settle().await;
    }
    assert_eq!(known().await, 0);
}

#[tokio::test]
async fn body_is_shared_or_deleted_never_both() {
    let house = Fixture::new().await;
    let id = house.put(b"octets", owner(1)).await;
    house.drop_reference(id, owner(1)).await;
    let mut late = house.db.begin();
    house.bodies.add_checked_reference(&mut late, id, owner(2)).await.expect("the body still exists");
    house.bodies.run_gc().await.expect("collects");
    assert!(matches!(late.commit().await, Err(Error::Conflict)));
    let later = house.db.run(async |tx| house.bodies.add_checked_reference(tx, id, owner(2)).await).await;
    assert!(matches!(later, Err(Error::Invalid(_))));

    let id = house.put(b"other octets", owner(3)).await;
    house.drop_reference(id, owner(3)).await;
    house
        .db
        .run(async |tx| house.bodies.add_checked_reference(tx, id, owner(4)).await)
        .await
        .expect("shares");
    house.settle().await;
    assert_eq!(read(&house.reopened().await, id).await.expect("has an owner"), b"other octets");
    assert_eq!(house.verify().await, []);
}

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

impl Fixture {
    async fn count(&self, range: KeyRange) -> usize {
        self.db.begin().range(range, RangeOptions::default()).collect().await.expect("reads").len()
    }
}

#[tokio::test]
async fn unreferenced_objects_are_kept_for_grace_period() {
    let config = BodyStoreConfig { deletion_delay: 30 * DAY, ..config() };
    let house = Fixture::with(config).await;
    for uid in 1..=3 {
        let id = house.put(&noise(uid.into(), 300_000), owner(uid)).await;
        house.drop_reference(id, owner(uid)).await;
        house.settle().await;
        house.db.advance_clock(10 * DAY).await.expect("set");
    }
    // Now the three objects have been unreferenced for 30, 20 and 10 days.
    assert_eq!(house.files().len(), 3);
    assert_eq!(
        house.count(ObjectName::keys()).await,
        0,
        "unreferenced objects must not be pending, because each run reads all pending objects"
    );
    assert_eq!(house.verify().await, []);
    for left in [2, 1, 0] {
        assert_eq!(house.bodies.run_gc().await.expect("collects").objects, 1);
        assert_eq!(house.bodies.run_gc().await.expect("collects").objects, 0);
        assert_eq!(house.files().len(), left);
        house.db.advance_clock(10 * DAY).await.expect("set");
    }
    assert_eq!(house.count(KeyRange::prefix(b"be")).await + house.count(KeyRange::prefix(b"bu")).await, 0);
}

#[tokio::test]
async fn objects_that_released_versions_scheduled_are_deleted() {
    let config = BodyStoreConfig { deletion_delay: DAY, ..config() };
    let house = Fixture::with(config).await;
    let now = house.db.now().await.expect("the store's clock");
    let recent = PendingObject::Unreferenced(now).encode();
    for (uid, record) in [(1, recent), (2, Bytes::from_static(&[1, 1]))] {
        let name = ObjectName::Body(BodyId([uid; 16]));
        house.objects.put(&name.path(), vec![uid; 1000].into()).await.expect("written");
        let scheduled = house.db.run(async |tx| {
            tx.set(name.key(), record.clone());
            Ok(())
        });
        scheduled.await.expect("committed");
    }
    house.bodies.run_gc().await.expect("collects");
    assert_eq!(house.files().len(), 1, "version 1 recorded no time, so its object is due");
    assert_eq!(house.verify().await, []);
    house.db.advance_clock(DAY).await.expect("set");
    house.bodies.run_gc().await.expect("collects");
    assert_eq!(house.files().len(), 0);
}

/// During an upgrade, some nodes still run the first release. These nodes look for unreferenced objects in
/// the list of pending objects, not in the index. They delete each unreferenced object an hour after its
/// recorded time.
#[tokio::test]
async fn objects_are_indexed_once_every_node_reads_index() {
    let formats = CommonFormat::of_cluster();
    let database = Database::shared(MemoryEngine::new(), formats.clone());
    let folder = tempfile::tempdir().expect("a temporary folder");
    let house =
        Fixture::over(database, folder, BodyStoreConfig { deletion_delay: 30 * DAY, ..config() }).await;
    let large = house.put(&noise(1, 300_000), owner(1)).await;
    let packed = house.put(b"packed", owner(2)).await;
    house.bodies.pack_once().await.expect("packs");
    house.drop_reference(large, owner(1)).await;
    house.drop_reference(packed, owner(2)).await;
    let now = house.db.now().await.expect("the store's clock");
    house.settle().await;
    let pending = house.db.begin().range(ObjectName::keys(), RangeOptions::default()).collect().await;
    let pending = pending.expect("reads");
    assert_eq!(pending.len(), 2);
    for (_, record) in pending {
        let state = PendingObject::decode(&record).expect("a record");
        assert!(
            matches!(state, PendingObject::Unreferenced(since) if since >= now.plus(30 * DAY)),
            "{state:?}"
        );
    }
    assert_eq!(house.verify().await, []);

    formats.set_listed([DataFormat::CURRENT]);
    formats.set_running([DataFormat::CURRENT]);
    house.settle().await;
    assert_eq!(house.count(ObjectName::keys()).await, 0);
    house.db.advance_clock(29 * DAY).await.expect("set");
    house.settle().await;
    assert_eq!(house.files().len(), 2);
    house.db.advance_clock(DAY).await.expect("set");
    house.settle().await;
    assert_eq!(house.files().len(), 0);
}

#[tokio::test]
async fn corrupt_upload_record_does_not_block_others() {
    let house = Fixture::new().await;
    let id = house.put(&noise(1, 300_000), owner(1)).await;
    house.drop_reference(id, owner(1)).await;
    let damage = house.db.run(async |tx| {
        tx.set(ObjectName::Body(BodyId([0; 16])).key(), Bytes::from_static(b"?"));
        Ok(())
    });
    damage.await.expect("committed");
    house.settle().await;
    assert_eq!(house.files().len(), 0);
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
    let house = Fixture::over(Database::new(engine), folder, delay).await;
    let id = house.put(&noise(1, 300_000), owner(1)).await;
    house.drop_reference(id, owner(1)).await;
    house.bodies.run_gc().await.expect("collects");
    let candidate = house.put(b"octets", owner(2)).await;
    house.drop_reference(candidate, owner(2)).await;
    // This object is recorded in the format of an earlier release, so the time index has no entry for it.
    let (name, record) = (ObjectName::Body(BodyId([9; 16])), Bytes::from_static(&[1, 1]));
    house.objects.put(&name.path(), vec![9; 1000].into()).await.expect("written");
    let scheduled = house.db.run(async |tx| {
        tx.set(name.key(), record.clone());
        Ok(())
    });
    scheduled.await.expect("committed");
    assert_eq!(house.files().len(), 2);

    is_full.store(true, Ordering::SeqCst);
    house.db.clock().await.expect("opened").set_last_sync(Duration::from_secs(120));
    let collected = house.bodies.run_gc().await;
    assert!(matches!(collected, Err(Error::DiskFull(_))), "{collected:?}");
    assert_eq!(house.files().len(), 0);
    is_full.store(false, Ordering::SeqCst);
    house.settle().await;
    assert_eq!(house.verify().await, []);
}

#[tokio::test]
async fn repacking_waits_for_lagging_standby() {
    let house = Fixture::new().await;
    let kept = house.put(b"kept", owner(1)).await;
    let gone = house.put(&noise(2, 50_000), owner(2)).await;
    house.bodies.pack_once().await.expect("packs");
    let copied = house.files();
    let silent = house.db.run(async |tx| {
        let seen = tx.now().await?.as_millis() - 3_600_000;
        tx.set(keys::standby(4), seen.to_be_bytes().to_vec());
        Ok(())
    });
    silent.await.expect("commits");
    house.drop_reference(gone, owner(2)).await;
    house.settle().await;
    assert_eq!(house.files(), copied, "the body must stay in the segment that the standby has");

    let withdrawn = house.db.run(async |tx| {
        crate::bodies::withdraw_standby(tx, 4);
        Ok(())
    });
    withdrawn.await.expect("commits");
    house.settle().await;
    assert!(house.files().len() == 1 && house.files() != copied);
    assert_eq!(read(&house.reopened().await, kept).await.expect("reads"), b"kept");
}

#[tokio::test]
async fn rewritten_body_replaces_missing_object() {
    for length in [0, 1_000, 131_072, 500_000, 2_500_000] {
        let (house, text) = (Fixture::new().await, noise(1, length));
        let id = house.put(&text, owner(1)).await;
        house.bodies.pack_once().await.expect("packs");
        house.files().into_iter().for_each(|file| std::fs::remove_file(file).expect("removed"));
        let bodies = house.reopened().await;
        assert!(bodies.is_damaged(id).await.expect("reads") || length == 0, "{length}");
        assert!(matches!(bodies.rewrite(id, b"another text").await, Err(Error::Invalid(_))));
        bodies.rewrite(id, &text).await.expect("written");
        house.settle().await;
        assert_eq!(read(&house.reopened().await, id).await.expect("reads"), text);
        assert_eq!((house.verify().await, house.files().len()), (Vec::new(), 1));
        house.drop_reference(id, owner(1)).await;
        house.settle().await;
        assert!(house.files().is_empty() && !bodies.is_damaged(id).await.expect("reads"));
    }
}
