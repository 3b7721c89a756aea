//! The body store while the bucket is unavailable, full or faulty.

use std::sync::atomic::Ordering;

use sterna_storage_types::Error;

use crate::BodyStoreConfig;
use crate::records::object_name::ObjectName;
use crate::records::tables::FALLBACK_OCTETS;
use crate::testing::{DOMAIN, Fixture, config, noise, owner, read, read_whole};

#[tokio::test]
async fn bodies_are_staged_while_bucket_is_unavailable() {
    let (fixture, switch) =
        Fixture::with_faults(BodyStoreConfig { max_fallback_octets: 3_000_000, ..config() }).await;
    switch.away.store(true, Ordering::SeqCst);
    let short = noise(1, 1000);
    let long = noise(2, 2_500_000);
    let short_id = fixture.put(&short, owner(1)).await;
    let long_id = fixture.put(&long, owner(2)).await;
    let refused = fixture.bodies.write(DOMAIN, &noise(3, 600_000)).await;
    assert!(matches!(refused, Err(Error::DiskFull(_))), "max_fallback_octets is used up");
    assert!(fixture.bodies.pack_once().await.is_err());
    assert_eq!(fixture.files().len(), 0);
    assert!(read(&fixture.reopened().await, short_id).await.expect("reads") == short);
    assert!(read(&fixture.reopened().await, long_id).await.expect("reads") == long);
    let reader = fixture.reopened().await.open_body(long_id).await.expect("opens");
    assert!(reader.read_all(1_000_000..1_100_000).await.expect("reads") == long[1_000_000..1_100_000]);

    switch.away.store(false, Ordering::SeqCst);
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 2);
    assert!(read_whole(&reader).await.expect("reads from the bucket") == long);
    assert!(read(&fixture.reopened().await, short_id).await.expect("reads") == short);
    assert_eq!(fixture.verify().await, []);
    fixture.drop_reference(long_id, owner(2)).await;
    fixture.drop_reference(short_id, owner(1)).await;
    fixture.settle().await;
    assert_eq!(fixture.files().len(), 0);
}

#[tokio::test]
async fn long_bodies_are_staged_when_upload_fails() {
    let one_upload = BodyStoreConfig { upload_octets: 2 << 20, ..config() };
    let (fixture, switch) = Fixture::with_faults(one_upload).await;
    let long = noise(1, 4_000_000);
    fixture.put(&long, owner(1)).await;
    let waits = async || fixture.bodies.pack_backlog().await.expect("counts").bodies;
    assert_eq!(waits().await, 0);

    let mut writer = fixture.bodies.writer(DOMAIN);
    writer.write(&long).await.expect("written");
    let crowded = fixture.put(&long, owner(2)).await;
    assert_eq!(waits().await, 1, "another upload uses all the memory for uploads");
    drop(writer);

    switch.missing.store(true, Ordering::SeqCst);
    let missing = fixture.put(&long, owner(3)).await;
    assert_eq!(waits().await, 2, "`not found` for a write counts as an outage");
    switch.missing.store(false, Ordering::SeqCst);
    fixture.bodies.pack_once().await.expect("packs");
    assert_eq!(waits().await, 0);

    switch.parts.store(true, Ordering::SeqCst);
    let broken = fixture.put(&long, owner(4)).await;
    assert_eq!(waits().await, 1, "the upload failed while the whole body was in memory");
    for id in [crowded, missing, broken] {
        assert!(read(&fixture.reopened().await, id).await.expect("reads") == long);
    }
}

#[tokio::test]
async fn long_body_of_erased_domain_is_packed() {
    let (fixture, switch) = Fixture::with_faults(config()).await;
    switch.away.store(true, Ordering::SeqCst);
    fixture.put(&noise(1, 600_000), owner(1)).await;
    switch.away.store(false, Ordering::SeqCst);
    fixture.bodies.erase_domain_key(DOMAIN).await.expect("erased");
    assert_eq!(fixture.bodies.pack_once().await.expect("packs").bodies, 1);
}

/// Simulates a service that always refuses the uploads of certain bodies.
#[tokio::test]
async fn failed_upload_does_not_block_packing() {
    let (fixture, switch) = Fixture::with_faults(config()).await;
    switch.away.store(true, Ordering::SeqCst);
    for uid in 1..=2 {
        fixture.put(&noise(uid, 4_000_000), owner(uid as u32)).await;
    }
    switch.away.store(false, Ordering::SeqCst);
    for uid in 3..=6 {
        fixture.put(&noise(uid, 1000), owner(uid as u32)).await;
    }
    let waits = async || fixture.bodies.pack_backlog().await.expect("counts").bodies;
    switch.parts.store(true, Ordering::SeqCst);
    assert!(matches!(fixture.bodies.pack_once().await, Err(Error::Unavailable(_))));
    assert_eq!(waits().await, 2, "all short bodies are packed");
    switch.parts.store(false, Ordering::SeqCst);
    fixture.bodies.pack_once().await.expect("packs");
    assert_eq!(waits().await, 0);
}

#[tokio::test]
async fn full_bucket_still_deletes_objects() {
    let (fixture, switch) = Fixture::with_faults(config()).await;
    fixture.put(&noise(1, 1_000), owner(1)).await;
    let packed = fixture.put(&noise(2, 100_000), owner(2)).await;
    fixture.bodies.pack_once().await.expect("packs");
    let long = fixture.put(&noise(3, 500_000), owner(3)).await;
    fixture.drop_reference(packed, owner(2)).await;
    fixture.drop_reference(long, owner(3)).await;
    switch.away.store(true, Ordering::SeqCst);
    fixture.bodies.run_gc().await.expect_err("the segment cannot be rewritten");
    assert_eq!(fixture.files().len(), 1, "the long body's object is deleted");
    fixture.bodies.run_gc().await.expect("sparse segments are not read while writes fail");
}

#[tokio::test]
async fn undeletable_object_does_not_block_others() {
    let (fixture, switch) = Fixture::with_faults(config()).await;
    let mut ids = Vec::new();
    for uid in 1..=4u32 {
        ids.push((fixture.put(&noise(uid.into(), 300_000), owner(uid)).await, uid));
    }
    for (id, uid) in &ids {
        fixture.drop_reference(*id, owner(*uid)).await;
    }
    let (first, _) = ids.iter().min().expect("not empty");
    *switch.kept.lock() = Some(ObjectName::Body(*first).path());
    fixture.bodies.run_gc().await.expect("collects");
    assert_eq!(fixture.files().len(), 1);
    *switch.kept.lock() = None;
    fixture.bodies.run_gc().await.expect("collects");
    assert_eq!(fixture.files().len(), 0);
}

#[tokio::test]
async fn uncommitted_pieces_are_deleted_without_bucket() {
    const BODIES: u64 = 6;
    let (fixture, switch) = Fixture::with_faults(config()).await;
    switch.away.store(true, Ordering::SeqCst);
    *switch.kept.lock() = Some("bodies".into());
    for seed in 0..BODIES {
        // Simulates a killed process, so that garbage collection has to abandon the upload.
        std::mem::forget(fixture.bodies.write(DOMAIN, &noise(seed, 300_000)).await.expect("written"));
    }
    for _ in 0..2 {
        fixture.bodies.run_gc().await.expect("collects");
    }
    assert_eq!(fixture.pairs(FALLBACK_OCTETS.all()).await, []);
    *switch.kept.lock() = None;
    let collected = fixture.bodies.run_gc().await.expect("collects");
    assert_eq!(collected.objects, BODIES, "the next run deletes the remaining objects");
}

#[tokio::test]
async fn interrupted_upload_leaves_no_objects() {
    let (fixture, switch) = Fixture::with_faults(config()).await;
    switch.parts.store(true, Ordering::SeqCst);
    let broken = fixture.bodies.writer(DOMAIN).write(&noise(1, 4_000_000)).await;
    assert!(matches!(broken, Err(Error::Unavailable(_))));
    switch.parts.store(false, Ordering::SeqCst);
    let reopened = fixture.reopened().await;
    let mut dropped = reopened.writer(DOMAIN);
    dropped.write(&noise(2, 4_000_000)).await.expect("written");
    drop(dropped);
    let uncommitted = reopened.write(DOMAIN, &noise(3, 4_000_000)).await.expect("written");
    for _ in 0..3 {
        fixture.bodies.run_gc().await.expect("collects");
    }
    let late = fixture.commit(&uncommitted, owner(1)).await;
    assert!(matches!(late, Err(Error::Invalid(_))));
    fixture.bodies.run_gc().await.expect("collects");
    assert_eq!(fixture.files().iter().filter(|file| !file.to_string_lossy().contains('#')).count(), 0);
    assert_eq!(fixture.verify().await, []);
}
