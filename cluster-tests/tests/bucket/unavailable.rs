//! During a bucket outage, mail is still accepted and reads from the bucket fail fast. After the outage, each
//! body is packed into the bucket exactly once.

use std::time::{Duration, Instant};

use sterna_storage_bodies::{BodyStoreConfig, RequestKind};
use sterna_storage_types::Error;

use super::support::{BucketFixture, commit, noise, owner, read, settings};

#[tokio::test(flavor = "multi_thread")]
async fn reads_fail_fast_while_bucket_is_unavailable() {
    let retry_timeout = Duration::from_millis(300);
    let fixture = BucketFixture::new(BodyStoreConfig { retry_timeout, ..settings() }).await;
    let id = fixture.put(&noise(1, 1000), owner(1)).await;
    fixture.bodies.pack_once().await.expect("packs");
    fixture.server.plan().set_away(true);
    assert!(
        matches!(read(&fixture.bodies, id).await, Err(Error::Unavailable(_))),
        "the first read fails after the timeout"
    );
    let before = fixture.server.plan().refused();
    for _ in 0..100 {
        assert!(matches!(read(&fixture.bodies, id).await, Err(Error::Unavailable(_))));
    }
    // A read that reaches the bucket connects at least once. One in five seconds is let through as a probe.
    let connections = fixture.server.plan().refused() - before;
    assert!(connections < 20, "later reads must not wait for the bucket: {connections} connections");
    fixture.server.plan().set_away(false);
    let start = Instant::now();
    while let Err(error) = read(&fixture.bodies, id).await {
        assert!(matches!(error, Error::Unavailable(_)), "{error}");
        tokio::time::sleep(Duration::from_millis(20)).await;
        assert!(start.elapsed() < Duration::from_secs(30), "reads did not recover after the outage");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bodies_staged_during_outage_are_packed_once() {
    let limits = BodyStoreConfig {
        max_fallback_octets: 3_000_000,
        retry_timeout: Duration::from_millis(200),
        ..settings()
    };
    let fixture = BucketFixture::new(limits).await;
    fixture.server.plan().set_away(true);
    let mut kept = Vec::new();
    for uid in 1..=50u32 {
        let octets = noise(u64::from(uid), 20_000);
        kept.push((fixture.put(&octets, owner(uid)).await, octets));
    }
    let long = noise(99, 2_000_000);
    kept.push((fixture.put(&long, owner(99)).await, long));
    let too_long = noise(100, 2_000_000);
    assert!(fixture.bodies.is_unavailable(), "the circuit breaker spares further writes the retries");
    let refused = fixture.bodies.write(super::support::DOMAIN, &too_long).await;
    assert!(matches!(refused, Err(Error::DiskFull(_))), "{refused:?}");
    for _ in 0..3 {
        assert!(matches!(fixture.bodies.pack_once().await, Err(Error::Unavailable(_))));
    }
    for (id, octets) in &kept {
        assert!(read(&fixture.bodies, *id).await.expect("a staged body is readable") == *octets);
    }
    assert_eq!(fixture.bodies.pack_backlog().await.expect("counts").bodies, 51);
    fixture.server.plan().set_away(false);
    let before = fixture.server.plan().asked(RequestKind::Put);
    assert_eq!(fixture.bodies.pack_once().await.expect("packs").bodies, 51);
    // Expect at most three PUTs: for the segment, for the domain's key, and for the long body. The long body
    // needs no PUT if it is uploaded in parts.
    assert!(fixture.server.plan().asked(RequestKind::Put) - before <= 3);
    assert_eq!(fixture.bodies.pack_backlog().await.expect("counts").bodies, 0);
    let reopened = fixture.reopened(settings()).await;
    for (id, octets) in &kept {
        assert!(read(&reopened, *id).await.expect("reads") == *octets);
    }
    assert_eq!(fixture.objects(), 2);
    assert_eq!(fixture.problems().await, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn unacknowledged_segment_upload_is_deleted() {
    use sterna_cluster_tests::s3::Fault;
    let fixture = BucketFixture::new(BodyStoreConfig { retry_timeout: Duration::ZERO, ..settings() }).await;
    // Pack one body first, so that the domain's key is already uploaded.
    let first = fixture.bodies.write(super::support::DOMAIN, &noise(1, 1000)).await.expect("written");
    commit(&fixture.database, &first, owner(1)).await;
    fixture.bodies.pack_once().await.expect("packs");
    let id = fixture.put(&noise(2, 1000), owner(2)).await;
    fixture.server.plan().next(RequestKind::Put, Fault::LostAnswer);
    assert!(fixture.bodies.pack_once().await.is_err());
    assert_eq!(fixture.objects(), 2, "the object was stored, although the response was lost");
    fixture.bodies.pack_once().await.expect("packs");
    for _ in 0..2 {
        fixture.bodies.run_gc().await.expect("collects");
    }
    assert_eq!(fixture.objects(), 2, "one segment for each successful call of pack_once");
    assert_eq!(read(&fixture.reopened(settings()).await, id).await.expect("reads"), noise(2, 1000));
    assert_eq!(fixture.problems().await, []);
}
