//! Reading from a distant bucket. Time is paused, so it counts the requests that wait for each other.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _};
use sterna_storage_types::{AccountId, BodyId, Error, Secret, Timestamp};
use tokio::time::Instant;

use crate::objects::tests::service;
use crate::read::decoder::place_in_object;
use crate::testing::faults::Switch;
use crate::testing::{DOMAIN, Fixture, config, noise, owner, read, read_many, read_whole, wanted};
use crate::{BODY_WINDOW_OCTETS, BodyStore, Bucket, Extent, FixedMemory, ReadMemory};

const LATENCY: Duration = Duration::from_millis(30);

struct Distant {
    fixture: Fixture,
    bucket: Bucket,
    switch: Arc<Switch>,
    ids: Vec<BodyId>,
    texts: Vec<Vec<u8>>,
    begun: Instant,
}

impl Distant {
    /// Stores bodies of these lengths, `together` in each segment, and opens the store with empty caches.
    async fn with(lengths: &[usize], together: usize) -> Self {
        let (bucket, switch) = service();
        let texts = (0..).zip(lengths).map(|(seed, length)| noise(seed, *length)).collect();
        let fixture = Fixture::new().await;
        let mut distant = Self { fixture, bucket, switch, ids: Vec::new(), texts, begun: Instant::now() };
        distant.restart().await;
        for (uid, text) in (1..).zip(&distant.texts) {
            let bodies = &distant.fixture.bodies;
            let staged =
                bodies.write_dated(DOMAIN, text, Timestamp::from_secs(uid.into())).await.expect("written");
            distant.fixture.commit(&staged, owner(uid)).await.expect("commits");
            distant.ids.push(staged.id);
            if distant.ids.len().is_multiple_of(together) {
                bodies.pack_once().await.expect("packs");
            }
        }
        distant.restart().await;
        *distant.switch.latency.lock() = LATENCY;
        tokio::time::pause();
        distant.take_counts();
        distant
    }

    async fn restart(&mut self) {
        let opened =
            BodyStore::open(self.fixture.db.clone(), self.bucket.clone(), Secret::new([42; 32]), config());
        self.fixture.bodies = opened.await.expect("opens").for_account(AccountId(1));
        self.fixture.bodies.objects().ensure_available().await.expect("answers");
    }

    /// Returns the answered requests since the last call, and how many of them were in a row.
    fn take_counts(&mut self) -> (usize, u128) {
        let elapsed = std::mem::replace(&mut self.begun, Instant::now()).elapsed();
        (std::mem::take(&mut *self.switch.ranges.lock()).len(), elapsed.as_millis() / LATENCY.as_millis())
    }

    /// Reads all bodies, checks their octets, and returns the counts.
    async fn download(&mut self, ahead_octets: u64) -> (usize, u128) {
        let mut readers = read_many(&self.fixture.bodies, &self.ids, ahead_octets).await;
        for text in &self.texts {
            let reader = readers.next().await.expect("a body").expect("opens");
            assert!(read_whole(&reader).await.expect("reads") == *text);
        }
        assert!(readers.next().await.is_none());
        self.take_counts()
    }
}

#[tokio::test]
async fn window_slides_past_slow_answers() {
    let mut distant = Distant::with(&[1000; 320], 1).await;
    assert_eq!(distant.download(BODY_WINDOW_OCTETS).await, (320, 10));
    distant.restart().await;
    distant.take_counts();
    let delay = |number| if number % 100 == 0 { Duration::from_secs(3) } else { LATENCY };
    distant.switch.delays.lock().extend((0..200).map(delay));
    let (requests, in_a_row) = distant.download(BODY_WINDOW_OCTETS).await;
    assert!(requests == 320 && in_a_row <= 14, "{requests} requests, {in_a_row} in a row");
}

#[tokio::test]
async fn only_nearby_bodies_share_one_request() {
    let mut distant = Distant::with(&[4_000, 20_000, 4_000, 40_000, 4_000], 5).await;
    let ids = [4, 0, 2].map(|at| distant.ids[at]);
    let readers = read_many(&distant.fixture.bodies, &ids, 1 << 20).await;
    let texts: Vec<_> =
        readers.and_then(async |reader| read_whole(&reader).await).try_collect().await.expect("reads");
    assert!(texts == [4, 0, 2].map(|at| distant.texts[at].clone()));
    assert_eq!(distant.take_counts(), (2, 1));
}

#[tokio::test]
async fn long_bodies_are_loaded_before_their_turn() {
    let mut distant = Distant::with(&[1000, 200_000, 700_000, 100_000, 1_200_000], 1).await;
    assert_eq!(distant.download(BODY_WINDOW_OCTETS).await, (8, 2));
    distant.restart().await;
    distant.take_counts();
    let bodies = &distant.fixture.bodies;
    let mut queue = bodies.queue(Box::new(FixedMemory(BODY_WINDOW_OCTETS)));
    for id in &distant.ids {
        queue.push(wanted(bodies, *id, Extent::Start).await);
    }
    let mut readers = Vec::new();
    while let Some(reader) = queue.open_next().await {
        readers.push(reader.expect("opens"));
    }
    for (reader, text) in readers.iter().zip(&distant.texts) {
        assert_eq!(reader.read_all(0..500).await.expect("reads"), text[..500]);
    }
    assert_eq!(distant.take_counts(), (5, 1));
    assert!(readers[2].read_all(60_000..600_000).await.expect("reads") == distant.texts[2][60_000..600_000]);
}

#[tokio::test]
async fn long_body_is_read_in_overlapping_steps() {
    let mut distant = Distant::with(&[10 << 20], 1).await;
    let reader = distant.fixture.bodies.open_body(distant.ids[0]).await.expect("opens");
    let mut chunks = reader.read_ahead(7..10_000_000, u64::MAX);
    let first = chunks.try_next().await.expect("reads").expect("a chunk");
    tokio::time::sleep(10 * LATENCY).await;
    assert_eq!(distant.take_counts().0, 16, "a stalled client holds only its window");
    let rest: Vec<_> = chunks.try_collect().await.expect("reads");
    assert!([first.to_vec(), rest.concat()].concat() == distant.texts[0][7..10_000_000]);
    assert_eq!(distant.take_counts(), (4, 1));
}

/// Grants up to a limit that the test changes.
struct Scarce {
    limit: Arc<AtomicU64>,
    held: u64,
}

impl ReadMemory for Scarce {
    fn resize(&mut self, octets: u64) -> u64 {
        self.held = octets.min(self.held.max(self.limit.load(Ordering::Relaxed)));
        self.held
    }
}

#[tokio::test]
async fn window_follows_granted_memory() {
    let mut distant = Distant::with(&[10_000; 40], 1).await;
    let limit = Arc::new(AtomicU64::new(0));
    let mut queue = distant.fixture.bodies.queue(Box::new(Scarce { limit: limit.clone(), held: 0 }));
    for id in &distant.ids {
        queue.push(wanted(&distant.fixture.bodies, *id, Extent::Whole).await);
    }
    let mut requests = Vec::new();
    for (at, octets) in [0, 0, 45_000, 45_000, 45_000, 1 << 20].into_iter().enumerate() {
        limit.store(octets, Ordering::Relaxed);
        let reader = queue.open_next().await.expect("a body").expect("opens");
        assert!(read_whole(&reader).await.expect("reads") == distant.texts[at]);
        tokio::time::sleep(10 * LATENCY).await;
        requests.push(distant.take_counts().0);
    }
    assert_eq!(requests, [1, 1, 4, 0, 2, 32]);
}

#[tokio::test]
async fn dropped_readers_cancel_their_requests() {
    let mut distant = Distant::with(&[[1000; 100].as_slice(), &[3 << 20]].concat(), 1).await;
    let slow = Duration::from_millis(100);
    *distant.switch.latency.lock() = slow;
    distant.switch.delays.lock().push_back(LATENCY);
    read_many(&distant.fixture.bodies, &distant.ids, 1 << 20)
        .await
        .next()
        .await
        .expect("a body")
        .expect("opens");
    distant.switch.delays.lock().push_back(LATENCY);
    let long = distant.fixture.bodies.open_body(distant.ids[100]).await.expect("opens");
    long.read_ahead(0..u64::MAX, u64::MAX).next().await.expect("a chunk").expect("reads");
    tokio::time::sleep(10 * slow).await;
    assert_eq!(distant.take_counts().0, 2);
}

#[tokio::test]
async fn missing_object_fails_only_its_body() {
    let distant = Distant::with(&[1000, 1000, 700_000, 1000], 1).await;
    let bodies = &distant.fixture.bodies;
    for id in &distant.ids[1..3] {
        let record = bodies.record(&mut distant.fixture.db.begin(), *id).await.expect("a record");
        let (object, _) = place_in_object(*id, &record.place).expect("packed");
        bodies.objects().delete(object).await.expect("deleted");
    }
    let readers = read_many(bodies, &distant.ids, BODY_WINDOW_OCTETS).await;
    let texts: Vec<_> = readers.and_then(async |reader| read_whole(&reader).await).collect().await;
    assert!(
        matches!(&texts[..], [Ok(_), Err(Error::Corrupt(_)), Err(Error::Corrupt(_)), Ok(last)] if *last == distant.texts[3])
    );
    assert!(bodies.inner.suspects.take().iter().eq(&distant.ids[1..3]));
}

#[tokio::test]
async fn failing_bucket_gets_no_second_request() {
    let mut distant = Distant::with(&[1000, 1000], 1).await;
    let slow = 20 * LATENCY;
    distant.switch.delays.lock().push_back(slow);
    read(&distant.fixture.bodies, distant.ids[0]).await.expect("reads");
    assert_eq!(distant.take_counts(), (1, 7));
    distant.switch.away.store(true, Ordering::SeqCst);
    let object = crate::ObjectName::Body(BodyId([9; 16]));
    distant.fixture.bodies.objects().put(object, "x".into()).await.expect_err("the bucket refuses writes");
    distant.take_counts();
    distant.switch.delays.lock().push_back(slow);
    read(&distant.fixture.bodies, distant.ids[1]).await.expect("reads");
    assert_eq!(distant.take_counts(), (1, 20));
}
