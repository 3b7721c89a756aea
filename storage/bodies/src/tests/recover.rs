//! Tests that bodies can be read after a restart, and recovered without their metadata.

use bytes::Bytes;
use futures::TryStreamExt;
use sterna_storage_types::{Error, Secret};

use crate::testing::{DOMAIN, Fixture, config, noise, owner, read};
use crate::{BucketRecovery, Owner, RecoverableBody};

#[tokio::test]
async fn bodies_are_recoverable_from_bucket_alone() {
    let fixture = Fixture::new().await;
    let short = noise(1, 90_000);
    let long = noise(2, 900_000);
    fixture.put(&short, owner(1)).await;
    fixture.put(&long, Owner::Queue(sterna_storage_types::QueueId([7; 10]))).await;
    fixture.bodies.pack_once().await.expect("packs");
    let recovery =
        BucketRecovery::open(fixture.objects.clone(), &Secret::new([42; 32]).into()).await.expect("opens");
    let found: Vec<Vec<RecoverableBody>> = recovery.objects().try_collect().await.expect("footers");
    let mut found: Vec<RecoverableBody> = found.into_iter().flatten().collect();
    found.sort_by_key(RecoverableBody::size);
    assert_eq!(found[0].owners(), [owner(1)]);
    for (body, octets) in found.iter().zip([short, long]) {
        let mut read = Vec::new();
        let add = |frame: Bytes| {
            read.extend_from_slice(&frame);
            Ok(())
        };
        recovery.read(body, add).await.expect("reads");
        assert!(read == octets);
    }
    assert!(BucketRecovery::open(fixture.objects.clone(), &Secret::new([1; 32]).into()).await.is_err());
    fixture.bodies.erase_domain_key(DOMAIN).await.expect("erased");
    let recovery =
        BucketRecovery::open(fixture.objects.clone(), &Secret::new([42; 32]).into()).await.expect("opens");
    assert!(matches!(recovery.read(&found[0], |_| Ok(())).await, Err(Error::NotFound(_))));
}

#[tokio::test]
async fn segment_lists_owners_of_neighbouring_bodies() {
    let fixture = Fixture::new().await;
    let mut expected = Vec::new();
    for number in 0..100_u32 {
        // Most bodies have one or two owners. A few have too many to read them with those of other bodies.
        let count = if number % 40 == 7 { 50 } else { 1 + number % 2 };
        let owners: Vec<Owner> = (1..=count).map(|uid| owner(100 * number + uid)).collect();
        let staged = fixture.bodies.write(DOMAIN, &noise(1, 100 + number as usize)).await.expect("stages");
        let commit = fixture.db.run(async |tx| {
            for owner in &owners {
                staged.commit_into(tx, *owner).await?;
            }
            Ok(())
        });
        commit.await.expect("commits");
        expected.push(owners);
    }
    fixture.bodies.pack_once().await.expect("packs");
    let recovery =
        BucketRecovery::open(fixture.objects.clone(), &Secret::new([42; 32]).into()).await.expect("opens");
    let found: Vec<Vec<RecoverableBody>> = recovery.objects().try_collect().await.expect("footers");
    let mut found: Vec<RecoverableBody> = found.into_iter().flatten().collect();
    found.sort_by_key(RecoverableBody::size);
    assert_eq!(found.iter().map(RecoverableBody::owners).collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn committed_bodies_survive_restart() {
    let mut fixture = Fixture::on_disk(config()).await;
    let mut bodies = Vec::new();
    for (uid, length) in [(1, 3_000), (2, 70_000), (3, 200_000), (4, 2_000_000)] {
        let octets = noise(uid, length);
        bodies.push((fixture.put(&octets, owner(uid as u32)).await, octets));
    }
    for packs in [false, true] {
        if packs {
            fixture.settle().await;
        }
        fixture = fixture.restarted().await;
        for (id, octets) in &bodies {
            assert!(read(&fixture.bodies, *id).await.expect("reads") == *octets);
        }
        assert_eq!(fixture.verify().await, []);
    }
}
