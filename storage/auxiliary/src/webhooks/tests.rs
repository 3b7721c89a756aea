//! Tests of the feed and the backlogs.

use std::time::Duration;

use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::reseal::reseal;
use sterna_storage_kv::shards::{Shard, ShardSet};
use sterna_storage_kv::{Database, KeyRange, MemoryEngine, RangeOptions};
use sterna_storage_types::{ClusterKey, DomainId, QueueId, Timestamp};

use super::backlog::{DOMAIN_BACKLOG_OCTETS, EVENT_LIFETIME, SERVER_BACKLOG_OCTETS};
use super::tables::{Counted, EventRecord, WEBHOOK_COUNTERS, WEBHOOK_EVENTS};
use super::*;
use crate::trace::{Step, TraceStore, TracedSteps};

struct Fixture {
    database: Database,
    trace: TraceStore,
    store: WebhookStore,
}

impl Fixture {
    fn new() -> Self {
        let database = Database::new(MemoryEngine::new());
        let store = WebhookStore::new(database.clone(), ClusterKey::random());
        Self { trace: TraceStore::new(database.clone()), store, database }
    }

    async fn webhook(&self) -> WebhookId {
        let new = Webhook::new(Some(DomainId(7)), "https://a.example/".into(), String::new(), Vec::new());
        self.store.create(&new).await.expect("created");
        new.id
    }

    async fn record(&self) {
        let step = Step { at: Timestamp::now(), name: "accepted".into(), details: Vec::new() };
        let traced = TracedSteps { id: QueueId::new(step.at), steps: vec![step], terms: Vec::new() };
        self.trace.add(&[traced]).await.expect("stored");
    }

    /// Records a step, and returns `count` events of `octets` for its entry.
    async fn events(&self, webhook: WebhookId, count: u8, octets: usize) -> [EventsOfEntry; 1] {
        self.record().await;
        let entry = self.trace.feed(ShardSet::ALL, None).await.expect("reads").entries.remove(0);
        let event = |number| NewEvent { webhook, id: [number; 16], body: "x".repeat(octets) };
        [EventsOfEntry { entry, events: (0..count).map(event).collect() }]
    }

    async fn stored_keys(&self) -> usize {
        let all = KeyRange::prefix(&[subspace::WEBHOOK]);
        self.database.begin().range(all, RangeOptions::SNAPSHOT).collect().await.expect("reads").len()
    }
}

/// The first page ends between the two keys of the only message in the shard.
#[tokio::test]
async fn foreign_keys_split_no_entry_of_feed() {
    let fixture = Fixture::new();
    fixture.webhook().await;
    let now = Timestamp::now();
    let later = |millis: u64| now.plus(Duration::from_millis(millis));
    let traced = |mut id: QueueId, shard: u8, at: Timestamp| {
        id.0[9] = shard;
        let step = Step { at, name: "accepted".into(), details: Vec::new() };
        TracedSteps { id, steps: vec![step], terms: Vec::new() }
    };
    let foreign: Vec<_> = (0..999).map(|millis| traced(QueueId::new(later(millis)), 0, now)).collect();
    for some in foreign.chunks(100) {
        fixture.trace.add(some).await.expect("stored");
    }
    let own = QueueId::new(later(1000));
    for millis in [1000, 1001] {
        fixture.trace.add(&[traced(own, 1, later(millis))]).await.expect("stored");
    }
    let shards: ShardSet = [Shard(1)].into_iter().collect();
    let first = fixture.trace.feed(shards, None).await.expect("reads");
    assert!(first.entries.is_empty() && first.next.is_some());
    let second = fixture.trace.feed(shards, first.next).await.expect("reads");
    assert_eq!((second.entries.len(), second.next), (1, None));
    assert_eq!(second.entries[0].steps.iter().filter(|step| step.is_new).count(), 2);
}

#[tokio::test]
async fn trace_writes_no_feed_without_webhook() {
    let fixture = Fixture::new();
    fixture.record().await;
    assert_eq!(fixture.stored_keys().await, 0);
}

#[tokio::test]
async fn repeated_steps_count_each_event_once() {
    let fixture = Fixture::new();
    let id = fixture.webhook().await;
    let batch = fixture.events(id, 3, 10).await;
    for _ in 0..2 {
        fixture.store.add_events(&batch).await.expect("added");
    }
    assert_eq!(fixture.store.status(id).await.expect("reads").backlog, 3);
    let mut finished = fixture.store.first_events(id, 2).await.expect("reads");
    let failed = finished.split_off(1);
    let attempt = Attempt { finished, failed, state: None, backoff: Duration::from_secs(600) };
    for _ in 0..2 {
        assert!(!fixture.store.finish_attempt(id, &attempt).await.expect("stored"));
    }
    assert_eq!(fixture.store.status(id).await.expect("reads").backlog, 2);
    let left = fixture.store.first_events(id, 9).await.expect("reads");
    assert_eq!(left.iter().map(|event| event.id[0]).collect::<Vec<_>>(), [2, 1], "the failed one is last");
    fixture.store.add_events(&fixture.events(id, 1, 10).await).await.expect("added");
    assert_eq!(
        fixture.store.due(ShardSet::ALL).await.expect("reads"),
        (Vec::new(), 1),
        "new events keep the backoff"
    );
}

#[tokio::test]
async fn full_backlog_drops_and_deletion_purges() {
    let fixture = Fixture::new();
    let id = fixture.webhook().await;
    let fitting = DOMAIN_BACKLOG_OCTETS / 90_000;
    let dropped = fixture.store.add_events(&fixture.events(id, 100, 90_000).await).await.expect("added");
    let status = fixture.store.status(id).await.expect("reads");
    assert_eq!((status.backlog, status.dropped, dropped), (fitting, 100 - fitting, 100 - fitting));
    fixture.store.delete_domain(DomainId(7)).await.expect("deleted");
    assert_eq!(fixture.store.due(ShardSet::ALL).await.expect("reads").0, [(id, false)]);
    fixture.store.purge(id).await.expect("purged");
    assert_eq!(fixture.stored_keys().await, 1, "only the counter of creations stays");
}

#[tokio::test]
async fn full_backlog_of_server_drops_further_events() {
    let fixture = Fixture::new();
    let webhook = Webhook::new(None, "https://a.example/".into(), String::new(), Vec::new());
    fixture.store.create(&webhook).await.expect("created");
    let mut tx = fixture.database.begin();
    WEBHOOK_COUNTERS
        .at(webhook.id, Counted::Octets)
        .add(&mut tx, SERVER_BACKLOG_OCTETS.cast_signed() - 2_500);
    tx.commit().await.expect("commits");
    let dropped = fixture.store.add_events(&fixture.events(webhook.id, 3, 1_000).await).await.expect("added");
    let kept = fixture.store.first_events(webhook.id, 9).await.expect("reads");
    assert_eq!(kept.iter().map(|event| event.id[0]).collect::<Vec<_>>(), [0, 1]);
    assert_eq!((dropped, fixture.store.status(webhook.id).await.expect("reads").dropped), (1, 1));
}

#[tokio::test]
async fn only_expired_events_count_as_dropped() {
    let fixture = Fixture::new();
    let id = fixture.webhook().await;
    fixture.store.add_events(&fixture.events(id, 2, 10).await).await.expect("added");
    let mut tx = fixture.database.begin();
    let pairs =
        tx.range(WEBHOOK_EVENTS.of(id).range(), RangeOptions::SNAPSHOT).collect().await.expect("reads");
    let ages = [EVENT_LIFETIME, EVENT_LIFETIME.saturating_sub(Duration::from_secs(3600))];
    for ((key, value), age) in pairs.into_iter().zip(ages) {
        let event = EventRecord::decode(&value).expect("decodes");
        tx.set(key, EventRecord { created: event.created.minus(age), ..event }.encode());
    }
    tx.commit().await.expect("commits");
    let finished = fixture.store.first_events(id, 9).await.expect("reads");
    assert_eq!(finished.iter().map(|event| event.is_expired).collect::<Vec<_>>(), [true, false]);
    fixture.store.finish_attempt(id, &Attempt { finished, ..Attempt::default() }).await.expect("stored");
    let status = fixture.store.status(id).await.expect("reads");
    assert_eq!((status.backlog, status.dropped), (0, 1));
}

#[tokio::test]
async fn rotation_reseals_secrets() {
    let database = Database::new(MemoryEngine::new());
    let old_key = ClusterKey::random();
    let new_key = old_key.rotated().expect("rotates");
    let [old, new] = [&old_key, &new_key].map(|key| WebhookStore::new(database.clone(), key.clone()));
    let webhook = Webhook::new(None, "https://a.example/".into(), String::new(), Vec::new());
    let secret = old.create(&webhook).await.expect("created");
    assert_eq!(reseal(&database, &new_key, &crate::TABLES).await.expect("commits"), 1);
    let stored = new.webhook(webhook.id).await.expect("reads").expect("exists");
    assert_eq!(new.secret(&stored).expect("decrypts").expose(), secret.expose());
    assert!(old.secret(&stored).is_err());
}
