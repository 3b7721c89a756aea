//! Tests of the conditions that trigger packing, and of how packing reads the staged bodies.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::{TryStreamExt, poll};
use parking_lot::Mutex;
use sterna_storage_kv::engine::TRANSACTION_LIFETIME;
use sterna_storage_kv::shards::{Duty, WorkSharing};
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{BodyId, Error};
use tokio::time::Instant;

use crate::packing::backlog::PACKED_CONCURRENCY;
use crate::records::body::BodyLocation;
use crate::records::object_name::ObjectName;
use crate::records::tables::{BODIES, GC_CANDIDATES, PACKING_LEASE, SEGMENTS, STAGED_BODIES};
use crate::testing::{DOMAIN, Fixture, config, noise, owner, read, read_many, read_whole};
use crate::{BodyReader, BodyStoreConfig};

#[tokio::test]
async fn workers_pack_and_delete_automatically() {
    let config = BodyStoreConfig {
        segment_octets: 50_000,
        collect_interval: Duration::from_millis(5),
        max_staged_age: Duration::from_millis(5),
        upload_timeout: Duration::from_secs(60),
        ..config()
    };
    let fixture = Fixture::with(config).await;
    let tasks = tokio_util::task::TaskTracker::new();
    let stop = tokio_util::sync::CancellationToken::new();
    let sharing = WorkSharing::alone(&Duty::ALL);
    sharing.spawn(fixture.bodies.workers(&sharing), &tasks, &stop);
    let id = fixture.put(&noise(1, 60_000), owner(1)).await;
    let until = async |files: usize| {
        let reached = async {
            while fixture.files().len() != files {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), reached)
            .await
            .expect("the workers pack and delete in time");
    };
    until(1).await;
    fixture.drop_reference(id, owner(1)).await;
    until(0).await;
    stop.cancel();
    tasks.close();
    tasks.wait().await;
    assert!(
        fixture.db.begin().get(&PACKING_LEASE.key()).await.expect("reads").is_none(),
        "the lease was released"
    );
}

#[tokio::test]
async fn packer_counts_bodies_staged_by_other_nodes() {
    let fixture = Fixture::with(BodyStoreConfig { segment_octets: 50_000, ..config() }).await;
    assert!(!fixture.bodies.is_enough_staged().await.expect("reads"));
    let other = fixture.reopened().await;
    for uid in 1..=2 {
        assert!(!fixture.bodies.is_enough_staged().await.expect("reads"), "{uid}");
        let staged = other.write(DOMAIN, &noise(uid, 30_000)).await.expect("written");
        fixture.commit(&staged, owner(uid as u32)).await.expect("committed");
    }
    assert!(fixture.bodies.is_enough_staged().await.expect("reads"));
    fixture.bodies.pack_once().await.expect("packs");
    assert!(!fixture.bodies.is_enough_staged().await.expect("reads"));
}

#[tokio::test]
async fn packing_resumes_when_bucket_answers_again() {
    let (fixture, switch) = Fixture::with_faults(BodyStoreConfig { cache_octets: 0, ..config() }).await;
    let bodies = &fixture.bodies;
    let packed = fixture.put(b"packed", owner(1)).await;
    bodies.pack_once().await.expect("packs");
    fixture.put(b"staged", owner(2)).await;
    let is_away = |writes, reads| {
        switch.away.store(writes, Ordering::SeqCst);
        switch.silent.store(reads, Ordering::SeqCst);
    };
    let fail = async || {
        let known_failures = bodies.inner.objects.failures();
        bodies.pack_once().await.expect_err("the bucket is unavailable");
        known_failures
    };
    let read = async || read_whole(&bodies.open_body(packed).await?).await;

    is_away(true, false);
    let mut pause = Box::pin(bodies.wait_for_next_pack(Some(fail().await)));
    read().await.expect("reads");
    assert!(poll!(&mut pause).is_pending(), "the bucket still rejects writes");
    is_away(false, false);
    let long = ObjectName::Body(BodyId([3; 16]));
    bodies.inner.objects.put(long, "long".into()).await.expect("written");
    assert!(poll!(&mut pause).is_ready(), "another write succeeded");

    is_away(true, true);
    let failed = fail().await;
    read().await.expect_err("the bucket does not respond");
    let mut pause = Box::pin(bodies.wait_for_next_pack(Some(failed)));
    assert!(poll!(&mut pause).is_pending(), "the bucket does not respond");
    is_away(false, false);
    read().await.expect("reads");
    assert!(poll!(&mut pause).is_ready(), "another request was answered");
    let mut pause = Box::pin(bodies.wait_for_next_pack(Some(failed)));
    assert!(poll!(&mut pause).is_ready(), "a request was answered before the pause began");

    let failed = bodies.inner.objects.failures();
    let mut pause = Box::pin(bodies.wait_for_next_pack(Some(failed)));
    read().await.expect("reads");
    assert!(poll!(&mut pause).is_pending(), "the failure was not caused by the object store");
}

#[tokio::test]
async fn corrupt_body_record_does_not_block_packing() {
    let fixture = Fixture::new().await;
    let broken = fixture.put(b"broken", owner(1)).await;
    let whole = fixture.put(b"whole", owner(2)).await;
    let damage = fixture.db.run(async |tx| {
        tx.set(BODIES.key(broken), Bytes::from_static(b"?"));
        Ok(())
    });
    damage.await.expect("committed");
    assert_eq!(fixture.bodies.pack_once().await.expect("packs").bodies, 1);
    fixture.drop_reference(broken, owner(1)).await;
    fixture.drop_reference(whole, owner(2)).await;
    for collected in [1, 0] {
        assert_eq!(fixture.bodies.run_gc().await.expect("collects").bodies, collected);
    }
    let left = fixture.pairs(GC_CANDIDATES.all()).await;
    assert_eq!(left.len(), 1, "the damaged body is checked again later");
}

#[tokio::test]
async fn corrupt_segment_record_does_not_block_rewriting() {
    let fixture = Fixture::new().await;
    let mut living = Vec::new();
    for uid in [1, 3] {
        living.push(fixture.put(b"living", owner(uid)).await);
        let gone = fixture.put(&noise(uid.into(), 1_000), owner(uid + 1)).await;
        fixture.bodies.pack_once().await.expect("packs");
        fixture.drop_reference(gone, owner(uid + 1)).await;
    }
    let damage = fixture.db.run(async |tx| {
        let BodyLocation::Segment(segment, _) = fixture.bodies.record(tx, living[0]).await?.place else {
            panic!("the body is not in a segment")
        };
        tx.set(SEGMENTS.key(segment), Bytes::from_static(b"?"));
        Ok(())
    });
    damage.await.expect("committed");
    assert_eq!(fixture.bodies.run_gc().await.expect("collects").rewritten, 1);
}

#[tokio::test]
async fn staged_bodies_are_read_in_order_concurrently() {
    const OCTETS: usize = 1_000;
    let [now, most] = [(); 2].map(|()| Arc::<AtomicUsize>::default());
    let seen = most.clone();
    let engine = InterceptedEngine::new(MemoryEngine::new(), move |call| {
        let now = now.clone();
        let most = seen.clone();
        Box::pin(async move {
            if call == EngineCall::Get {
                let place = now.fetch_add(1, Ordering::SeqCst) + 1;
                most.fetch_max(place, Ordering::SeqCst);
                // Reads that start later finish earlier.
                for _ in place..=2 * PACKED_CONCURRENCY {
                    tokio::task::yield_now().await;
                }
                now.fetch_sub(1, Ordering::SeqCst);
            }
            Ok(())
        })
    });
    let folder = tempfile::tempdir().expect("a temporary folder");
    let segment_octets = 4 * PACKED_CONCURRENCY * OCTETS;
    let fixture =
        Fixture::over(Database::new(engine), folder, BodyStoreConfig { segment_octets, ..config() }).await;
    let mut staged: Vec<BodyId> = Vec::new();
    for uid in 1..=10 * PACKED_CONCURRENCY as u32 {
        staged.push(fixture.put(&noise(u64::from(uid), OCTETS), owner(uid)).await);
    }
    staged.sort();
    most.store(0, Ordering::SeqCst);
    let mut left = STAGED_BODIES.all();
    let mut read = Vec::new();
    while !left.is_empty() {
        let page = fixture.bodies.staged_page(&mut left).await.expect("reads");
        let octets =
            |body: &crate::packing::pack::PackableBody| body.parts.iter().map(Bytes::len).sum::<usize>();
        let all_but_last: usize = page.iter().rev().skip(1).map(octets).sum();
        assert!(all_but_last < segment_octets, "{all_but_last} octets in memory without the last body");
        read.extend(page.iter().map(|body| body.id));
    }
    assert_eq!(read, staged);
    assert_eq!(most.load(Ordering::SeqCst), PACKED_CONCURRENCY);
}

/// Any node may pack, even a node with a high network latency to the Raft voters. The test scales all
/// durations down by a factor of 50. The clock is paused, so that only the latency counts, not the speed of the
/// machine.
#[tokio::test(start_paused = true)]
async fn distant_node_packs_and_collects() {
    const BODIES: u32 = 300;
    let lifetime = TRANSACTION_LIFETIME / 50;
    let is_distant = Arc::<AtomicBool>::default();
    let begun = Arc::new(Mutex::new(Instant::now()));
    let distant = is_distant.clone();
    let engine = InterceptedEngine::new(MemoryEngine::new(), move |call| {
        let is_distant = distant.load(Ordering::SeqCst);
        let begun = begun.clone();
        Box::pin(async move {
            if !is_distant {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
            match call {
                EngineCall::ReadVersion => *begun.lock() = Instant::now(),
                EngineCall::Commit if begun.lock().elapsed() > lifetime => return Err(Error::TooOld),
                _ => {}
            }
            Ok(())
        })
    });
    let folder = tempfile::tempdir().expect("a temporary folder");
    let fixture = Fixture::over(Database::new(engine), folder, config()).await;
    let mut ids = Vec::new();
    for uid in 1..=BODIES {
        ids.push(fixture.put(b"octets", owner(uid)).await);
    }
    is_distant.store(true, Ordering::SeqCst);
    assert_eq!(fixture.bodies.pack_once().await.expect("packs").bodies, u64::from(BODIES));
    is_distant.store(false, Ordering::SeqCst);
    for (id, uid) in ids.iter().zip(1..) {
        fixture.drop_reference(*id, owner(uid)).await;
    }
    is_distant.store(true, Ordering::SeqCst);
    assert_eq!(fixture.bodies.run_gc().await.expect("collects").bodies, u64::from(BODIES));
}

#[tokio::test]
async fn staged_bodies_stay_readable_after_packing() {
    let fixture = Fixture::with(BodyStoreConfig { segment_octets: 100_000, ..config() }).await;
    let mut bodies = Vec::new();
    for uid in 1..=40u32 {
        let octets = noise(u64::from(uid), uid as usize * 5000);
        bodies.push((fixture.put(&octets, owner(uid)).await, octets));
    }
    let packed = fixture.bodies.pack_once().await.expect("packs");
    assert_eq!(packed.bodies, 40);
    assert!((20..=40).contains(&packed.segments) && fixture.files().len() as u64 == packed.segments);
    assert_eq!(fixture.bodies.pack_once().await.expect("packs").bodies, 0);
    let reopened = fixture.reopened().await;
    for (id, octets) in &bodies {
        assert!(read(&reopened, *id).await.expect("reads") == *octets);
    }
    let ids: Vec<_> = bodies.iter().map(|(id, _)| *id).collect();
    let many: Vec<BodyReader> =
        read_many(&fixture.reopened().await, &ids, 1 << 20).await.try_collect().await.expect("opens");
    for (reader, (_, octets)) in many.iter().zip(&bodies) {
        assert!(read_whole(reader).await.expect("reads") == *octets);
    }
    assert_eq!(fixture.verify().await, []);
}

#[tokio::test]
async fn many_bodies_of_one_segment_keep_their_order() {
    let fixture = Fixture::new().await;
    let mut bodies = Vec::new();
    for uid in 1..=200u32 {
        let octets = noise(u64::from(uid), 100);
        bodies.push((fixture.put(&octets, owner(uid)).await, octets));
    }
    let packed = fixture.bodies.pack_once().await.expect("packs");
    assert_eq!((packed.bodies, packed.segments), (200, 1));
    bodies.reverse();
    let ids: Vec<_> = bodies.iter().map(|(id, _)| *id).collect();
    let many: Vec<BodyReader> =
        read_many(&fixture.reopened().await, &ids, 1 << 20).await.try_collect().await.expect("opens");
    assert_eq!(many.len(), bodies.len());
    for (reader, (_, octets)) in many.iter().zip(&bodies) {
        assert_eq!(reader.in_memory().map(|loaded| &loaded[..]), Some(&octets[..]));
    }
}

#[tokio::test]
async fn open_reader_survives_packing_and_rewriting() {
    let fixture = Fixture::new().await;
    let octets = noise(1, 200_000);
    let kept = fixture.put(&octets, owner(1)).await;
    let gone = fixture.put(&noise(2, 250_000), owner(2)).await;
    let during_pack = fixture.reopened().await.open_body(kept).await.expect("opens");
    fixture.bodies.pack_once().await.expect("packs");
    assert!(read_whole(&during_pack).await.expect("reads the packed body") == octets);
    let during_rewrite = fixture.reopened().await.open_body(kept).await.expect("opens");
    let before = fixture.files();
    fixture.drop_reference(gone, owner(2)).await;
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 1);
    assert_ne!(fixture.files(), before, "the segment was rewritten");
    assert!(read_whole(&during_rewrite).await.expect("reads from the new segment") == octets);
    assert!(matches!(read(&fixture.reopened().await, gone).await, Err(Error::NotFound(_))));
    assert_eq!(fixture.verify().await, []);
}

/// The clock is paused, so no batch ends for lack of time.
#[tokio::test(start_paused = true)]
async fn many_short_bodies_take_few_commits() {
    let commits = Arc::<AtomicUsize>::default();
    let counted = commits.clone();
    let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |call| {
        counted.fetch_add(usize::from(call == EngineCall::Commit), Ordering::SeqCst);
        Ok(())
    });
    let folder = tempfile::tempdir().expect("a temporary folder");
    let fixture = Fixture::over(Database::new(engine), folder, config()).await;
    for uid in 1..=2_400 {
        fixture.put(b"short", owner(uid)).await;
    }
    commits.store(0, Ordering::SeqCst);
    let packed = fixture.bodies.pack_once().await.expect("packs");
    assert_eq!((packed.bodies, packed.segments), (2_400, 1));
    let commits = commits.load(Ordering::SeqCst);
    assert!(commits <= 7, "four for the records, and a few for the segment and the key, but {commits}");
}
