//! Compares the queue with a naive model of one node. Also tests what the model does not cover: takeover,
//! wake-ups and long payloads.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use proptest::prelude::*;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Owner};
use sterna_storage_kv::testing::distant::DistantEngine;
use sterna_storage_kv::testing::faulty::{CommitFault, FaultyEngine};
use sterna_storage_kv::testing::intercepted::InterceptedEngine;
use sterna_storage_kv::{CommonFormat, Database, MemoryEngine, RangeOptions};
use sterna_storage_types::{AccountId, DomainId, Error, QueueId, Secret, Timestamp};
use tokio::time::Instant;

use super::entry::Incarnation;
use super::heartbeat::HEARTBEATS;
use super::node_settings::NODE_SETTINGS;
use super::store::QUEUE_LISTED_OCTETS;
use super::{
    Claim, Counts, Entry, HourlyCount, ListedEntry, NodeSettings, Queue, QueueConfig, SentRecipients,
};

pub(super) struct Fixture {
    pub(super) db: Database,
    bodies: BodyStore,
    _folder: tempfile::TempDir,
}

impl Fixture {
    pub(super) async fn new() -> Self {
        Self::over(Database::new(MemoryEngine::new())).await
    }

    async fn over(db: Database) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let key = Secret::new([1; 32]);
        let bodies =
            BodyStore::open(db.clone(), objects, key, BodyStoreConfig::default()).await.expect("opens");
        Self { db, bodies, _folder: folder }
    }

    pub(super) async fn queue(&self, exclusive: bool) -> Queue {
        let config = QueueConfig { single_node: exclusive, ..QueueConfig::default() };
        Queue::open(self.db.clone(), self.bodies.clone(), config).await.expect("opens")
    }

    pub(super) async fn put(&self, queue: &Queue, created: i64, due: i64, payload: Bytes) -> Entry {
        let staged = self.bodies.write(DomainId(1), b"a message").await.expect("staged");
        let created = Timestamp::from_millis(created);
        let entry = Entry {
            id: QueueId::new(created),
            created,
            due: Timestamp::from_millis(due),
            body: staged.id,
            body_size: staged.size,
            payload,
            held: false,
        };
        let put = self.db.run(async |tx| {
            staged.commit_into(tx, Owner::Queue(entry.id)).await?;
            queue.put(tx, &entry)
        });
        put.await.expect("committed");
        entry
    }
}

#[tokio::test]
async fn limits_of_a_submission_take_one_read() {
    let engine = DistantEngine::new();
    let fixture = Fixture::over(Database::new(engine.clone())).await;
    let queue = fixture.queue(false).await;
    let account = AccountId(1);
    let sent = SentRecipients { account, recipients: 1, max_per_day: 10 };
    let hourly = HourlyCount { account, remote: 1, hosted: 0, colleagues: 1, max: 3 };
    for is_admitted in [true, true, true, false] {
        let mut tx = fixture.db.begin();
        tx.now().await.expect("reads");
        engine.take_round_trips();
        sent.read_ahead(&mut tx);
        hourly.read_ahead(&mut tx);
        sent.count_in(&mut tx).await.expect("within the limit");
        assert_eq!(queue.count_submitted(&mut tx, hourly).await.expect("counts"), is_admitted);
        assert_eq!(engine.take_round_trips(), 2);
        tx.commit().await.expect("commits");
    }
}

#[tokio::test]
async fn lost_claim_does_not_stop_other_removals() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    for _ in 0..3 {
        fixture.put(&queue, 0, 0, Bytes::new()).await;
    }
    let claims = queue.claim_due(queue.now(), 3).await.expect("claims");
    queue.reschedule(&claims[0], queue.now(), &Bytes::new()).await.expect("a valid claim");
    assert_eq!(queue.remove_all(&claims).await, [false, true, true]);
    assert_eq!(queue.counts().await.expect("reads").entries, 1);
}

#[tokio::test]
async fn later_format_without_node_list_refuses_start() {
    let fixture =
        Fixture::over(Database::shared(MemoryEngine::new(), CommonFormat::without_node_list())).await;
    let own = fixture.queue(false).await;
    let mut tx = fixture.db.begin();
    // Eight random bytes, then the data format.
    tx.set(HEARTBEATS.key(Incarnation(rand::random())), vec![u8::MAX; 9]);
    tx.commit().await.expect("commits");
    // While a process of this release runs, the later one keeps to its format.
    fixture.queue(false).await.release_claims().await.expect("released");
    own.release_claims().await.expect("released");
    let opened = Queue::open(fixture.db.clone(), fixture.bodies.clone(), QueueConfig::default()).await;
    let Err(error) = opened else { panic!("opened a database of a later format") };
    assert!(error.to_string().contains("data format 255 of a later release"), "{error}");
}

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

#[derive(Debug, Clone)]
enum Step {
    Put { due: i64 },
    Due { now: i64, limit: usize },
    Update { claim: prop::sample::Index, payload: u8 },
    Reschedule { claim: prop::sample::Index, due: i64, payload: u8 },
    Remove { claim: prop::sample::Index },
    Hold { entry: prop::sample::Index },
    Release { entry: prop::sample::Index },
    TryNow { entry: prop::sample::Index, now: i64 },
    Cancel { entry: prop::sample::Index },
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let index = any::<prop::sample::Index>;
    prop_oneof![
        4 => (0..20i64).prop_map(|due| Step::Put { due }),
        3 => (0..20i64, 1..5usize).prop_map(|(now, limit)| Step::Due { now, limit }),
        2 => (index(), any::<u8>()).prop_map(|(claim, payload)| Step::Update { claim, payload }),
        2 => (index(), 0..20i64, any::<u8>())
            .prop_map(|(claim, due, payload)| Step::Reschedule { claim, due, payload }),
        2 => index().prop_map(|claim| Step::Remove { claim }),
        1 => index().prop_map(|entry| Step::Hold { entry }),
        1 => index().prop_map(|entry| Step::Release { entry }),
        1 => (index(), 0..20i64).prop_map(|(entry, now)| Step::TryNow { entry, now }),
        1 => index().prop_map(|entry| Step::Cancel { entry }),
        1 => Just(Step::Restart),
    ]
}

/// Expected entries. A claimed entry also has the index of its claim in `claims`, which lists all claims ever
/// made.
#[derive(Default)]
struct Model {
    entries: BTreeMap<QueueId, (Entry, Option<usize>)>,
    claims: Vec<Claim>,
}

impl Model {
    fn picked(&self, index: prop::sample::Index) -> Option<QueueId> {
        let ids: Vec<_> = self.entries.keys().copied().collect();
        (!ids.is_empty()).then(|| ids[index.index(ids.len())])
    }

    /// Picks any claim that was ever made; returns whether it is still valid.
    fn claim(&self, index: prop::sample::Index) -> Option<(usize, Claim, bool)> {
        let at = (!self.claims.is_empty()).then(|| index.index(self.claims.len()))?;
        let claim = self.claims[at].clone();
        let holds = self.entries.get(&claim.entry.id).is_some_and(|(_, holder)| *holder == Some(at));
        Some((at, claim, holds))
    }

    fn listed(&self) -> Vec<ListedEntry> {
        let listed = |(entry, holder): &(Entry, Option<usize>)| ListedEntry {
            entry: entry.clone(),
            claimed: holder.is_some(),
        };
        self.entries.values().map(listed).collect()
    }

    async fn run(&mut self, fixture: &Fixture, queue: &mut Queue, step: Step) {
        match step {
            Step::Put { due } => {
                let entry =
                    fixture.put(queue, self.claims.len() as i64, due, Bytes::from_static(b"new")).await;
                self.entries.insert(entry.id, (entry, None));
            }
            Step::Due { now, limit } => self.due(queue, at(now), limit).await,
            Step::Update { claim, payload } => {
                let Some((_, claim, holds)) = self.claim(claim) else { return };
                let payload = Bytes::from(vec![payload]);
                expect(holds, queue.update(&claim, &payload).await);
                if holds {
                    self.entries.get_mut(&claim.entry.id).expect("held").0.payload = payload;
                }
            }
            Step::Reschedule { claim, due, payload } => {
                let Some((_, claim, holds)) = self.claim(claim) else { return };
                let payload = Bytes::from(vec![payload]);
                expect(holds, queue.check_claim(&claim).await);
                expect(holds, queue.reschedule(&claim, at(due), &payload).await);
                if holds {
                    let (entry, holder) = self.entries.get_mut(&claim.entry.id).expect("held");
                    (entry.due, entry.payload, *holder) = (at(due), payload, None);
                }
            }
            Step::Remove { claim } => {
                let Some((_, claim, holds)) = self.claim(claim) else { return };
                expect(holds, queue.remove(&claim).await);
                if holds {
                    self.entries.remove(&claim.entry.id);
                }
            }
            Step::Restart => {
                *queue = fixture.queue(true).await;
                self.entries.values_mut().for_each(|(_, holder)| *holder = None);
            }
            by_administrator => self.administer(queue, by_administrator).await,
        }
    }

    async fn administer(&mut self, queue: &Queue, step: Step) {
        match step {
            Step::Hold { entry } => {
                let Some(id) = self.picked(entry) else { return };
                queue.hold(id).await.expect("is there");
                self.entries.get_mut(&id).expect("picked").0.held = true;
            }
            Step::Release { entry } => {
                let Some(id) = self.picked(entry) else { return };
                queue.release(id).await.expect("is there");
                self.entries.get_mut(&id).expect("picked").0.held = false;
            }
            Step::TryNow { entry, now } => {
                let Some(id) = self.picked(entry) else { return };
                let tried = queue.retry_now(id, at(now)).await;
                let (entry, holder) = self.entries.get_mut(&id).expect("picked");
                if entry.held {
                    assert!(matches!(tried, Err(Error::Invalid(_))), "{tried:?}");
                    return;
                }
                tried.expect("is there");
                if holder.is_none() {
                    entry.due = entry.due.min(at(now));
                }
            }
            Step::Cancel { entry } => {
                let Some(id) = self.picked(entry) else { return };
                queue.cancel(id).await.expect("is there");
                assert!(matches!(queue.cancel(id).await, Err(Error::NotFound(_))));
                self.entries.remove(&id);
            }
            other => unreachable!("{other:?} is not an administrator's command"),
        }
    }

    async fn due(&mut self, queue: &Queue, now: Timestamp, limit: usize) {
        let claims = queue.claim_due(now, limit).await.expect("reads");
        let due = self
            .entries
            .values()
            .filter(|(entry, holder)| holder.is_none() && !entry.held && entry.due <= now);
        assert_eq!(claims.len(), due.count().min(limit));
        for claim in claims {
            let (entry, holder) = self.entries.get_mut(&claim.entry.id).expect("known");
            assert!(holder.is_none() && !entry.held && entry.due <= now);
            assert_eq!(claim.entry, *entry);
            *holder = Some(self.claims.len());
            self.claims.push(claim);
        }
    }
}

fn expect(holds: bool, outcome: sterna_storage_types::Result<()>) {
    match outcome {
        Ok(()) => assert!(holds, "a lost claim was accepted"),
        Err(Error::NotFound(_)) => assert!(!holds, "a valid claim was rejected"),
        Err(other) => panic!("{other}"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn queue_agrees_with_naive_model(steps in proptest::collection::vec(step(), 1..40)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let fixture = Fixture::new().await;
            let mut queue = fixture.queue(true).await;
            let mut model = Model::default();
            for step in steps {
                model.run(&fixture, &mut queue, step).await;
                assert_eq!(queue.list(None, 1000).await.expect("reads"), model.listed());
            }
            let counts = queue.counts().await.expect("reads");
            let listed = model.listed();
            assert_eq!(counts, Counts {
                entries: listed.len() as u64,
                claimed: listed.iter().filter(|listed| listed.claimed).count() as u64,
                held: listed.iter().filter(|listed| listed.entry.held).count() as u64,
                oldest: listed.iter().map(|listed| listed.entry.created).min(),
            });
        });
    }
}

#[tokio::test]
async fn claims_of_stopped_node_are_taken_over() {
    let fixture = Fixture::new().await;
    let one = fixture.queue(false).await;
    let two = fixture.queue(false).await;
    fixture.put(&one, 1, 0, Bytes::new()).await;
    let claim = one.claim_due(at(0), 10).await.expect("reads").remove(0);
    let start = Instant::now();
    let after = |secs| start + Duration::from_secs(secs);
    assert_eq!(two.beat_and_take_over(|| start).await.expect("reads"), 0);
    assert_eq!(two.beat_and_take_over(|| after(17)).await.expect("reads"), 0);
    one.beat_and_take_over(|| after(17)).await.expect("beats");
    assert_eq!(two.beat_and_take_over(|| after(31)).await.expect("reads"), 0, "the heartbeat has changed");
    assert_eq!(two.beat_and_take_over(|| after(48)).await.expect("reads"), 0);
    assert_eq!(two.beat_and_take_over(|| after(49)).await.expect("reads"), 1);
    assert!(matches!(one.check_claim(&claim).await, Err(Error::NotFound(_))));
    let taken = two.claim_due(at(0), 10).await.expect("reads").remove(0);
    assert!(matches!(one.remove(&claim).await, Err(Error::NotFound(_))));
    two.remove(&taken).await.expect("claim is valid");
}

#[tokio::test]
async fn outage_of_store_causes_no_takeover() {
    let fixture = Fixture::new().await;
    let one = fixture.queue(false).await;
    let two = fixture.queue(false).await;
    fixture.put(&one, 1, 0, Bytes::new()).await;
    let claim = one.claim_due(at(0), 10).await.expect("reads").remove(0);
    let start = Instant::now();
    two.beat_and_take_over(|| start).await.expect("reads");
    // The next heartbeat takes a minute.
    let seconds = std::cell::Cell::new(5);
    let clock = || start + Duration::from_secs(seconds.replace(65));
    assert_eq!(two.beat_and_take_over(clock).await.expect("reads"), 0);
    one.check_claim(&claim).await.expect("claim is valid");
    assert_eq!(two.beat_and_take_over(|| start + Duration::from_secs(85)).await.expect("reads"), 1);
}

#[tokio::test]
async fn presumed_dead_node_can_continue() {
    let fixture = Fixture::new().await;
    let one = fixture.queue(false).await;
    let two = fixture.queue(false).await;
    let start = Instant::now();
    two.beat_and_take_over(|| start).await.expect("reads");
    two.beat_and_take_over(|| start + Duration::from_secs(31))
        .await
        .expect("removes the heartbeat of the first node");
    fixture.put(&one, 1, 0, Bytes::new()).await;
    let claim = one.claim_due(at(0), 10).await.expect("reads").remove(0);
    assert_eq!(two.beat_and_take_over(|| start + Duration::from_secs(32)).await.expect("reads"), 0);
    one.remove(&claim).await.expect("claim is valid");
}

#[tokio::test]
async fn stopping_node_returns_its_claims() {
    let fixture = Fixture::new().await;
    let one = fixture.queue(false).await;
    let two = fixture.queue(false).await;
    for number in 0..40 {
        fixture.put(&one, number, 0, Bytes::new()).await;
    }
    assert_eq!(one.claim_due(at(0), 100).await.expect("reads").len(), 40);
    assert_eq!(two.claim_due(at(0), 100).await.expect("reads").len(), 0);
    one.release_claims().await.expect("commits");
    assert_eq!(two.claim_due(at(0), 100).await.expect("reads").len(), 40);
}

#[tokio::test]
async fn nodes_never_claim_same_entry() {
    let fixture = Fixture::new().await;
    let one = fixture.queue(false).await;
    let two = fixture.queue(false).await;
    for number in 0..100 {
        fixture.put(&one, number, 0, Bytes::new()).await;
    }
    let (first, second) = tokio::join!(one.claim_due(at(0), 100), two.claim_due(at(0), 100));
    let mut ids: Vec<_> = first.expect("reads").into_iter().chain(second.expect("reads")).collect();
    ids.sort_by_key(|claim| claim.entry.id);
    ids.dedup_by_key(|claim| claim.entry.id);
    assert_eq!(ids.len(), 100);
}

/// If the node forgot a claim whose commit had an unknown outcome, the entry would stay claimed without a
/// worker until the node stops.
#[tokio::test]
async fn claims_with_unknown_commit_are_recovered() {
    let engine = FaultyEngine::new(1);
    let database = Database::new(engine.clone()).with_commit_unknown_timeout(Duration::from_secs(3));
    let fixture = Fixture::over(database).await;
    let queue = fixture.queue(false).await;
    let mut entries = Vec::new();
    for number in 0..60 {
        entries.push(fixture.put(&queue, number, 0, Bytes::new()).await.id);
    }
    let mut claims = Vec::new();
    // The outcome of the first claim becomes known late, and the second claim succeeds. Then the engine
    // becomes unavailable.
    engine.script_commits([CommitFault::Unknown { done: true }, CommitFault::Told], 1);
    claims.extend(queue.claim_due(at(0), 40).await.expect("reads"));
    assert!(
        !claims.is_empty() && claims.len() < 40,
        "some entries are claimed, but not all: {}",
        claims.len()
    );
    // The outcome of one commit does not become known in time.
    engine.script_commits([CommitFault::Unknown { done: true }], u32::MAX);
    assert!(matches!(queue.claim_due(at(0), 10).await, Err(Error::CommitUnknown)));
    engine.script_commits([], 0);
    claims.extend(queue.claim_due(at(0), 100).await.expect("reads"));
    let mut claimed: Vec<_> = claims.iter().map(|claim| claim.entry.id).collect();
    claimed.sort_unstable();
    entries.sort_unstable();
    assert_eq!(claimed, entries);
    for claim in &claims {
        queue.remove(claim).await.expect("claim is valid");
    }
}

#[tokio::test]
async fn new_entry_wakes_waiting_worker() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    let waiting = tokio::spawn({
        let queue = queue.clone();
        async move { queue.wait_for_due(at(0)).await }
    });
    let entry = fixture.put(&queue, 1, 0, Bytes::new()).await;
    tokio::time::timeout(Duration::from_secs(60), waiting)
        .await
        .expect("woken")
        .expect("runs")
        .expect("reads");
    queue.wait_for_due(at(0)).await.expect("returns immediately for a due entry");
    queue.hold(entry.id).await.expect("is there");
    assert_eq!(queue.claim_due(at(5), 1).await.expect("reads").len(), 0);
}

/// On FoundationDB a cancelled watch uses memory of a storage server for up to 30 seconds.
#[tokio::test]
async fn worker_keeps_watches_that_did_not_fire() {
    const ENTRIES: usize = 20;
    let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), |_| Ok(()));
    let fixture = Fixture::over(Database::new(engine.clone())).await;
    let queue = fixture.queue(true).await;
    let before = engine.watches_set();
    for _ in 0..ENTRIES {
        let mut waiting = Box::pin(queue.wait_for_due(at(0)));
        assert!((&mut waiting).now_or_never().is_none(), "nothing is due");
        fixture.put(&queue, 1, 1_000_000, Bytes::new()).await;
        tokio::time::timeout(Duration::from_secs(60), waiting).await.expect("woken").expect("reads");
    }
    assert_eq!(engine.watches_set() - before, 8 + ENTRIES - 1);
}

/// A node may continue after a takeover and claim new entries. If it then repeated an earlier heartbeat
/// value, other nodes would see no change, and would take over entries that it is still delivering.
#[tokio::test]
async fn returned_node_never_repeats_heartbeat() {
    let fixture = Fixture::new().await;
    let one = fixture.queue(false).await;
    let two = fixture.queue(false).await;
    let own = super::HEARTBEATS.key(one.inner.incarnation);
    let start = Instant::now();
    let mut seen = Vec::new();
    for round in 0..3u64 {
        one.beat_and_take_over(|| start).await.expect("beats");
        let heartbeat = fixture.db.begin().get(&own).await.expect("reads").expect("written");
        assert!(!seen.contains(&heartbeat), "{seen:?}");
        seen.push(heartbeat);
        for seconds in [0, 31] {
            let now = start + Duration::from_secs(round * 100 + seconds);
            two.beat_and_take_over(|| now).await.expect("takes over");
        }
        assert_eq!(fixture.db.begin().get(&own).await.expect("reads"), None, "the takeover deletes it");
    }
}

#[tokio::test]
async fn due_time_wakes_waiting_worker() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    fixture.put(&queue, 1, 10_000, Bytes::new()).await;
    let start = Instant::now();
    queue.wait_for_due(at(9_850)).await.expect("reads");
    assert!((150..60_000).contains(&start.elapsed().as_millis()));
}

#[tokio::test]
async fn long_queue_payloads_are_stored_and_replaced() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    let long = Bytes::from((0..300_000u32).map(|at| at as u8).collect::<Vec<_>>());
    let entry = fixture.put(&queue, 1, 0, long.clone()).await;
    assert_eq!(queue.entry(entry.id).await.expect("is there").entry.payload, long);
    let claim = queue.claim_due(at(0), 1).await.expect("reads").remove(0);
    queue.reschedule(&claim, at(1), &Bytes::from_static(b"short")).await.expect("claim is valid");
    assert_eq!(queue.entry(entry.id).await.expect("is there").entry.payload, "short");
    let claim = queue.claim_due(at(1), 1).await.expect("reads").remove(0);
    let endless = Bytes::from(vec![0; 3 << 20]);
    assert!(matches!(queue.update(&claim, &endless).await, Err(Error::TooLarge(_))));
}

#[tokio::test]
async fn preclaimed_entry_stays_claimed_until_restart() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    let staged = fixture.bodies.write(DomainId(1), b"a message").await.expect("staged");
    let entry = Entry {
        id: QueueId::new(at(1)),
        created: at(1),
        due: at(1),
        body: staged.id,
        body_size: staged.size,
        payload: Bytes::from_static(b"one"),
        held: false,
    };
    let put = fixture.db.run(async |tx| {
        staged.commit_into(tx, Owner::Queue(entry.id)).await?;
        queue.put_claimed(tx, &entry).await
    });
    put.await.expect("committed");
    let claim = queue.initial_claim(entry.clone());
    assert!(queue.claim_due(at(9), 9).await.expect("read").is_empty());
    queue.update(&claim, &Bytes::from_static(b"two")).await.expect("held");

    let restarted = fixture.queue(true).await;
    let claims = restarted.claim_due(at(9), 9).await.expect("read");
    assert_eq!(claims.iter().map(|claim| &claim.entry.payload[..]).collect::<Vec<_>>(), [b"two"]);
    assert!(matches!(queue.check_claim(&claim).await, Err(Error::NotFound(_))));
}

#[tokio::test]
async fn queue_listing_pages_are_limited() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    for number in 0..8 {
        fixture.put(&queue, number, 0, Bytes::from(vec![0; 1 << 20])).await;
    }
    let mut after = None;
    let mut listed = 0;
    loop {
        let page = queue.list(after, 1000).await.expect("reads");
        let octets: usize = page.iter().map(|listed| listed.entry.payload.len()).sum();
        assert!(octets < QUEUE_LISTED_OCTETS + (1 << 20) + 1, "{octets} octets in one page");
        let Some(last) = page.last() else { break };
        (after, listed) = (Some(last.entry.id), listed + page.len());
    }
    assert_eq!(listed, 8);
}

/// Overwrites the header of an entry.
async fn damage(fixture: &Fixture, id: QueueId, header: &'static [u8]) {
    let damaged = fixture.db.run(async |tx| {
        tx.set(super::entry::QUEUE_ENTRIES.key(id), header);
        Ok(())
    });
    damaged.await.expect("committed");
}

#[tokio::test]
async fn unreadable_entry_does_not_stop_its_shard() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    let damaged = fixture.put(&queue, 1, 0, Bytes::new()).await.id;
    damage(&fixture, damaged, b"?").await;
    let mut others = Vec::new();
    for number in 0..200 {
        others.push(fixture.put(&queue, 2 + number, 1, Bytes::new()).await.id);
    }
    let claims = queue.claim_due(at(9), 1000).await.expect("reads");
    let mut claimed: Vec<_> = claims.iter().map(|claim| claim.entry.id).collect();
    claimed.sort_unstable();
    others.sort_unstable();
    assert_eq!(claimed, others);
    assert_eq!(queue.list(None, 1000).await.expect("reads").len(), 200);
    assert_eq!(queue.counts().await.expect("reads").entries, 200);
    queue.cancel(damaged).await.expect("works without the header");
    assert!(matches!(queue.cancel(damaged).await, Err(Error::NotFound(_))));
}

#[tokio::test]
async fn listing_reports_damaged_key() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    let mut tx = fixture.db.begin();
    tx.set("Qshort", "");
    tx.commit().await.expect("commits");
    assert!(matches!(queue.list(None, 10).await, Err(Error::Corrupt(_))));
}

#[tokio::test]
async fn queue_opens_with_unreadable_claimed_entry() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    for number in 0..20 {
        fixture.put(&queue, number, 0, Bytes::new()).await;
    }
    let claims = queue.claim_due(at(0), 100).await.expect("reads");
    damage(&fixture, claims[0].entry.id, b"?").await;
    let restarted = fixture.queue(true).await;
    assert_eq!(restarted.claim_due(at(0), 100).await.expect("reads").len(), 19);
}

#[tokio::test]
async fn claimed_entry_with_late_commit_is_found() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    let staged = fixture.bodies.write(DomainId(1), b"a message").await.expect("staged");
    let entry = Entry {
        id: QueueId::new(at(1)),
        created: at(1),
        due: at(1),
        body: staged.id,
        body_size: staged.size,
        payload: Bytes::from_static(b"one"),
        held: false,
    };
    queue.note_unknown_claim(entry.id);
    assert!(queue.claim_due(at(9), 9).await.expect("reads").is_empty());
    let put = fixture.db.run(async |tx| {
        staged.commit_into(tx, Owner::Queue(entry.id)).await?;
        queue.put_claimed(tx, &entry).await
    });
    put.await.expect("committed");
    let claims = queue.claim_due(at(9), 9).await.expect("reads");
    assert_eq!(claims.iter().map(|claim| claim.entry.id).collect::<Vec<_>>(), [entry.id]);
    assert!(queue.claim_due(at(9), 9).await.expect("reads").is_empty(), "the entry is claimed already");
}

#[tokio::test]
async fn due_entries_of_all_shards_are_claimed_in_few_commits() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    for _ in 0..64 {
        fixture.put(&queue, 1, 0, Bytes::new()).await;
    }
    let version = async || fixture.db.begin().read_version().await.expect("reads").0;
    let before = version().await;
    assert_eq!(queue.claim_due(at(0), 64).await.expect("reads").len(), 64);
    assert_eq!(version().await - before, 4);
}

#[tokio::test]
async fn only_unclaimed_entries_are_rewritten() {
    let fixture = Fixture::new().await;
    let queue = fixture.queue(true).await;
    let id = fixture.put(&queue, 1, 500, Bytes::from_static(b"old")).await.id;
    let longer = |payload: &Bytes| Ok(Bytes::from([&payload[..], b"er"].concat()));
    queue.rewrite(id, at(100), longer).await.expect("rewritten");
    let claims = queue.claim_due(at(100), 10).await.expect("claimed");
    assert_eq!(claims.iter().map(|claim| &claim.entry.payload[..]).collect::<Vec<_>>(), [b"older"]);
    assert!(matches!(queue.rewrite(id, at(100), longer).await, Err(Error::Invalid(_))));
    assert_eq!(queue.entry(id).await.expect("is there").entry.payload, "older");
}

async fn publish(queue: &Queue, name: &str, node: u64) {
    let status = NodeSettings { name: name.to_owned(), node: Some(node), ..NodeSettings::default() };
    queue.publish_settings(&status).await.expect("stored");
}

async fn reported(queue: &Queue) -> Vec<String> {
    queue.running_nodes().await.expect("reads").reports.into_iter().map(|report| report.name).collect()
}

#[tokio::test]
async fn each_running_node_reports_once() {
    let fixture = Fixture::new().await;
    let records = async || {
        fixture
            .db
            .begin()
            .range(NODE_SETTINGS.all(), RangeOptions::SNAPSHOT)
            .collect()
            .await
            .expect("reads")
            .len()
    };
    let [one, killed, restarted] =
        [fixture.queue(false).await, fixture.queue(false).await, fixture.queue(false).await];
    publish(&one, "one", 1).await;
    publish(&killed, "killed", 2).await;
    publish(&restarted, "restarted", 2).await;
    assert_eq!(reported(&one).await, ["one", "restarted"]);
    restarted.release_claims().await.expect("released");
    assert_eq!((reported(&one).await, records().await), (vec!["one".to_owned()], 2));

    // A node of 1.1 runs, and deletes only the heartbeat of the killed process.
    let mut tx = fixture.db.begin();
    tx.set(HEARTBEATS.key(Incarnation(rand::random())), vec![20; 9]);
    tx.clear(killed.heartbeat_key());
    tx.commit().await.expect("commits");
    publish(&fixture.queue(false).await, "three", 3).await;
    assert_eq!((one.running_nodes().await.expect("reads").silent, records().await), (1, 2));
}

#[tokio::test]
async fn node_taken_for_stopped_reports_again() {
    let fixture = Fixture::new().await;
    let slow = fixture.queue(false).await;
    let in_file = [("outbound.route".to_owned(), "ä".repeat(100_000))].into();
    let status = NodeSettings { name: "slow".to_owned(), in_file, ..NodeSettings::default() };
    slow.publish_settings(&status).await.expect("stored");
    let other = fixture.queue(true).await;
    assert_eq!(reported(&other).await, [""; 0]);
    slow.beat_and_take_over(Instant::now).await.expect("beats");
    assert_eq!(reported(&other).await, ["slow"]);
}
