//! Injects every kind of fault into every kind of request, first one at a time and then at random. No body
//! may be lost, and no object may be left over.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use sterna_cluster_tests::s3::Fault;
use sterna_cluster_tests::test_env::{print_uncaptured, setting};
use sterna_storage_bodies::{BodyStoreConfig, RequestKind};
use sterna_storage_types::Error;

use super::support::{BucketFixture, DOMAIN, commit, noise, owner, read, settings};

/// A body length that needs a multipart upload with three parts.
const LONG: usize = 11 << 20;

#[tokio::test(flavor = "multi_thread")]
async fn bucket_requests_survive_every_fault() {
    let fixture = BucketFixture::new(settings()).await;
    let plan = fixture.server.plan();
    for (seed, fault) in (0..).zip(Fault::ALL) {
        let short = noise(seed, 30_000);
        let long = noise(seed + 100, LONG);
        let met = |kind: RequestKind| assert_eq!(plan.left(), 0, "no {kind:?} request got {fault:?}");

        plan.next(RequestKind::Put, fault);
        let short_id = fixture.put(&short, owner(1)).await;
        fixture.bodies.pack_once().await.expect("packs");
        met(RequestKind::Put);

        plan.next(RequestKind::Multipart, fault);
        plan.next(RequestKind::Part, fault);
        let mut writer = fixture.bodies.writer(DOMAIN);
        writer.write(&long[..LONG / 2]).await.expect("written");
        met(RequestKind::Part);
        // This fault hits the request that completes the upload.
        plan.next(RequestKind::Multipart, fault);
        writer.write(&long[LONG / 2..]).await.expect("written");
        let staged = writer.finish().await.expect("written");
        met(RequestKind::Multipart);
        commit(&fixture.database, &staged, owner(2)).await;

        plan.next(RequestKind::Get, fault);
        let reopened = fixture.reopened(settings()).await;
        assert!(read(&reopened, short_id).await.expect("reads") == short);
        plan.next(RequestKind::Get, fault);
        assert!(read(&reopened, staged.id).await.expect("reads") == long);
        met(RequestKind::Get);

        plan.next(RequestKind::List, fault);
        plan.next(RequestKind::Head, fault);
        assert_eq!(fixture.problems().await, []);
        met(RequestKind::List);

        plan.next(RequestKind::Delete, fault);
        fixture.drop_reference(short_id, owner(1)).await;
        fixture.drop_reference(staged.id, owner(2)).await;
        fixture.settle().await;
        met(RequestKind::Delete);
        assert_eq!(fixture.objects(), 0, "{fault:?}");
    }
    // An upload stays open if the response to its creation is lost, because no process knows its id.
    // Such an upload has no parts and costs nothing.
    assert!(fixture.server.open_uploads() <= 2, "{}", fixture.server.open_uploads());
}

#[tokio::test(flavor = "multi_thread")]
async fn random_bucket_faults_lose_and_leak_nothing() {
    let seed = setting("STERNA_TEST_SEED").unwrap_or(4);
    print_uncaptured(&format!("STERNA_TEST_SEED={seed}"));
    let fixture = BucketFixture::new(BodyStoreConfig { segment_octets: 1 << 20, ..settings() }).await;
    let mut dice = StdRng::seed_from_u64(seed);
    let faults = Fault::common(Duration::from_millis(20));
    fixture.server.plan().chance(seed, 0.3, &faults);
    let mut living = Vec::new();
    for uid in 1..=200u32 {
        let length = match dice.random_range(0..20) {
            0 => 6 << 20,
            1..4 => 400_000,
            _ => dice.random_range(0..60_000),
        };
        let octets = noise(seed ^ u64::from(uid), length);
        match fixture.bodies.write(DOMAIN, &octets).await {
            Ok(staged) => {
                commit(&fixture.database, &staged, owner(uid)).await;
                living.push((uid, staged.id, octets));
            }
            Err(Error::Unavailable(_)) => {}
            Err(error) => panic!("{error}"),
        }
        if dice.random_bool(0.2) && !living.is_empty() {
            let (uid, id, _) = living.swap_remove(dice.random_range(0..living.len()));
            fixture.drop_reference(id, owner(uid)).await;
        }
        if uid % 8 == 0 {
            // Packing and collection may fail here. They are repeated later.
            let _ = fixture.bodies.pack_once().await;
            let _ = fixture.bodies.run_gc().await;
        }
    }
    let failed = fixture.server.plan().failed();
    assert!(failed > 30, "only {failed} requests failed: too few for this test");
    fixture.server.plan().clear();
    fixture.settle().await;
    let reopened = fixture.reopened(settings()).await;
    for (_, id, octets) in &living {
        assert!(read(&reopened, *id).await.expect("reads") == *octets);
    }
    assert_eq!(fixture.problems().await, []);
    for (uid, id, _) in living {
        fixture.drop_reference(id, owner(uid)).await;
    }
    fixture.settle().await;
    assert_eq!((fixture.objects(), fixture.problems().await), (0, vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn false_not_found_replies_delete_no_bodies() {
    let fixture = BucketFixture::new(settings()).await;
    let gone = fixture.put(&noise(1, 1 << 20), owner(1)).await;
    fixture.server.plan().chance(0, 1.0, &[Fault::NotThere]);
    let long = noise(2, LONG);
    let kept = fixture.put(&long, owner(2)).await;
    fixture.drop_reference(gone, owner(1)).await;
    fixture.bodies.run_gc().await.expect("collects");
    fixture.server.plan().clear();
    assert_eq!(fixture.objects(), 1, "the unreferenced object must still exist");
    fixture.settle().await;
    assert_eq!(
        (fixture.objects(), fixture.problems().await),
        (1, vec![]),
        "only the referenced object is left"
    );
    assert!(read(&fixture.reopened(settings()).await, kept).await.expect("reads") == long);
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoned_upload_is_aborted_by_other_process() {
    let fixture = BucketFixture::new(settings()).await;
    let mut writer = fixture.bodies.writer(DOMAIN);
    writer.write(&noise(1, LONG)).await.expect("written");
    // Simulates a killed process: none of the writer's code runs any more.
    std::mem::forget(writer);
    assert_eq!(fixture.server.open_uploads(), 1);
    let other = fixture.reopened(settings()).await;
    fixture.server.plan().next(RequestKind::Delete, Fault::LostAnswer);
    for _ in 0..3 {
        other.run_gc().await.expect("collects");
    }
    assert_eq!((fixture.server.open_uploads(), fixture.objects()), (0, 0));
}

/// The service refuses all requests for a while, as when an access key is revoked and later replaced.
#[tokio::test(flavor = "multi_thread")]
async fn upload_is_aborted_once_credentials_allow_it() {
    let fixture = BucketFixture::new(settings()).await;
    let mut writer = fixture.bodies.writer(DOMAIN);
    writer.write(&noise(1, LONG)).await.expect("written");
    std::mem::forget(writer);
    fixture.server.plan().chance(0, 1.0, &[Fault::Refused(403, "AccessDenied")]);
    for _ in 0..3 {
        fixture.bodies.run_gc().await.expect("collects");
    }
    fixture.server.plan().clear();
    assert_eq!(fixture.server.open_uploads(), 1);
    fixture.bodies.run_gc().await.expect("collects");
    assert_eq!((fixture.server.open_uploads(), fixture.objects()), (0, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn request_metrics_match_requests_received() {
    let fixture = BucketFixture::new(settings()).await;
    let fault = Fault::SlowDown;
    for kind in [RequestKind::Put, RequestKind::Get, RequestKind::Part] {
        fixture.server.plan().next(kind, fault);
    }
    let short = fixture.put(&noise(1, 30_000), owner(1)).await;
    let long = fixture.put(&noise(2, LONG), owner(2)).await;
    fixture.bodies.pack_once().await.expect("packs");
    read(&fixture.bodies, short).await.expect("reads");
    read(&fixture.bodies, long).await.expect("reads");
    assert_eq!(fixture.problems().await, []);
    let meter = fixture.bodies.bucket().meter();
    for kind in RequestKind::ALL {
        assert_eq!(meter.traffic(kind).requests, fixture.server.plan().asked(kind), "{kind:?}");
    }
    assert_eq!(meter.traffic(RequestKind::Put).faults, 1);
    let sent = meter.traffic(RequestKind::Part);
    let received = meter.traffic(RequestKind::Get);
    assert!(sent.sent_octets > LONG as u64 + (5 << 20), "a retried part must count twice: {sent:?}");
    assert!(received.received_octets > LONG as u64, "{received:?}");
    assert!(meter.cost_microdollars() > 0);
}
