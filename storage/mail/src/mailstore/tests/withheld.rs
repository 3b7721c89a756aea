//! Expiry of recalled and quarantined messages, and a recall that overtakes the queue.

use futures::future::BoxFuture;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::shards::ShardSet;
use sterna_storage_types::{AccountId, MailboxKey, QueueId, Result, Uid};

use super::*;
use crate::mailstore::RequestState;
use crate::mailstore::withheld::by_account::{ACCOUNT_QUARANTINES, DUE_DIGESTS};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const ALL: CopyFilter<'static> = CopyFilter { has_account: &|_, _| true, is_archived: |_| false };

/// Releases copies within a quota, and takes over none.
struct Within(Quota);

impl Releaser for Within {
    fn limits(&self, _: AccountId) -> BoxFuture<'_, Result<Quota>> {
        Box::pin(async move { Ok(self.0) })
    }

    fn take_over<'a>(&'a self, _: &'a mut Transaction, _: QuarantinedCopy) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async { Ok(false) })
    }

    fn taken_over(&self, _: MailboxKey, _: Uid) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

impl Fixture {
    /// Returns a store that keeps expunged messages for the usual time.
    async fn with_restore_window() -> Self {
        Self::over(Database::new(MemoryEngine::new()), MailStoreConfig::default()).await
    }

    /// Delivers a copy of a message, and returns the message's newest body.
    async fn arrive(&self, id: QueueId, quarantine_days: Option<u32>) -> DeliveredBody {
        let quarantine =
            quarantine_days.map(|days| Quarantine { reason: "test".into(), retention: DAY * days });
        let arrival = Some(Arrival { id, is_queued: true, quarantine, source: None, invitation: None });
        let flags = Flags { keywords: ["work".parse().expect("a keyword")].into(), ..seen() };
        let message = self.message("Subject: x\r\n\r\n", flags).await;
        let body = message.body.id();
        self.store.deliver(Delivery { arrival, ..delivery(message) }).await.expect("delivered");
        let bodies = self.store.delivered_bodies(id).await.expect("read");
        bodies.into_iter().find(|one| one.body == body).expect("recorded")
    }

    async fn is_withheld_after(&self, days: u32, body: DeliveredBody, kind: WithheldKind) -> bool {
        let now = Timestamp::now().plus(DAY * days);
        self.store.run_due_tasks(now).await.expect("done");
        self.store.delete_expired_arrivals(now, ShardSet::ALL).await.expect("done");
        self.store.has_withheld_copy(body, kind).await.expect("read")
    }
}

#[tokio::test]
async fn quarantine_expires_and_leaves_no_keys() {
    for days in [3, 30] {
        let fixture = Fixture::with_restore_window().await;
        let body = fixture.arrive(QueueId::new(Timestamp::now()), Some(days)).await;
        let listed = async || {
            let page =
                fixture.store.withheld_messages(body.domain, WithheldKind::Quarantined, None, 10).await;
            page.expect("read").0.len()
        };
        assert_eq!(fixture.store.usage(ACCOUNT).await.expect("read").messages, 0);
        assert!(fixture.is_withheld_after(days - 1, body, WithheldKind::Quarantined).await);
        assert_eq!(listed().await, 1);
        assert!(!fixture.is_withheld_after(days + 2, body, WithheldKind::Quarantined).await);
        assert_eq!(listed().await, 0);
        assert!(!fixture.is_withheld_after(46, body, WithheldKind::Quarantined).await);
        assert_eq!(fixture.keys_in(subspace::WITHHELD).await, 0);
        fixture.check().await;
    }
}

#[tokio::test]
async fn legal_hold_keeps_recalled_message() {
    let fixture = Fixture::new().await;
    let id = QueueId::new(Timestamp::now());
    let body = fixture.arrive(id, None).await;
    fixture.store.begin_hold(ACCOUNT, "case 1", "legal").await.expect("held");
    fixture.store.begin_recall(body.domain, id, "", std::time::Duration::ZERO).await.expect("begun");
    let recalled = fixture.store.recall(body, ALL).await.expect("recalled");
    assert_eq!(recalled, CopyCounts { copies: 1, ..CopyCounts::default() });
    assert!(fixture.is_withheld_after(400, body, WithheldKind::Recalled).await);
    fixture.store.release_hold(ACCOUNT, None, "legal").await.expect("ended");
    assert!(!fixture.is_withheld_after(420, body, WithheldKind::Recalled).await);
    fixture.check().await;
}

#[tokio::test]
async fn copy_delivered_after_recall_is_withheld() {
    let fixture = Fixture::with_restore_window().await;
    let store = &fixture.store;
    let id = QueueId::new(Timestamp::now());
    let first = fixture.arrive(id, None).await;
    store.begin_recall(first.domain, id, "", std::time::Duration::ZERO).await.expect("begun");
    let late = fixture.arrive(id, None).await;
    assert_eq!(store.usage(ACCOUNT).await.expect("read").messages, 1);
    let full = Within(Quota { account_octets: Some(1), domain_octets: None });
    let refused = store.release(late, WithheldKind::Recalled, ALL, &full).await.expect("counted");
    assert_eq!(refused, CopyCounts { copies: 0, failed: 1, over_quota: 1 });
    let unlimited = Within(Quota::default());
    for copies in [1, 0] {
        let released = store.release(late, WithheldKind::Recalled, ALL, &unlimited).await;
        assert_eq!(released.expect("released").copies, copies);
    }
    assert_eq!(store.usage(ACCOUNT).await.expect("read").messages, 2);
    fixture.check().await;
}

#[tokio::test]
async fn quarantine_of_late_copy_ends_with_recall() {
    let fixture = Fixture::with_restore_window().await;
    let store = &fixture.store;
    let id = QueueId::new(Timestamp::now());
    let domain = fixture.arrive(id, Some(30)).await.domain;
    store.begin_recall(domain, id, "", std::time::Duration::ZERO).await.expect("begun");
    fixture.arrive(id, Some(30)).await;
    let mut ends = Vec::new();
    for kind in [WithheldKind::Quarantined, WithheldKind::Recalled] {
        ends.push(store.withheld_message(domain, kind, id).await.expect("read").expect("listed").expires);
    }
    assert_eq!(ends[0], ends[1]);
}

#[tokio::test]
async fn recall_reaches_folder_that_was_just_deleted() {
    let fixture = Fixture::new().await;
    let store = &fixture.store;
    let body = fixture.arrive(QueueId::new(Timestamp::now()), None).await;
    let work = store.create_mailbox(ACCOUNT, &named("Work"), None).await.expect("made").id;
    store.move_messages(ACCOUNT, fixture.inbox, work, &UidSet::all()).await.expect("moved");
    store.delete_mailbox(ACCOUNT, &named("Work")).await.expect("deleted");
    assert_eq!(store.recall(body, ALL).await.expect("recalled").failed, 0);
    let listed = store.deleted_mail(ACCOUNT).await.expect("listed");
    assert_eq!(listed.iter().map(|one| (one.messages, one.withheld)).collect::<Vec<_>>(), [(0, 1)]);
}

#[tokio::test]
async fn late_arrival_outlasts_its_queue_id() {
    let fixture = Fixture::with_restore_window().await;
    let store = &fixture.store;
    let now = Timestamp::now();
    let id = QueueId::new(now.minus(DAY * 30));
    let body = fixture.arrive(id, Some(30)).await;
    assert!(store.arrivals(id).await.expect("read")[0].1 >= now);
    for (days, expected) in [(44, vec![body]), (46, vec![])] {
        store.delete_expired_arrivals(now.plus(DAY * days), ShardSet::ALL).await.expect("done");
        assert_eq!(store.delivered_bodies(id).await.expect("read"), expected, "after {days} days");
    }
}

#[tokio::test]
async fn arrival_outlasts_clock_that_is_behind() {
    let db = Database::new(MemoryEngine::new());
    db.advance_clock(DAY * 365).await.expect("advanced");
    let fixture = Fixture::over(db.clone(), MailStoreConfig::default()).await;
    let store = &fixture.store;
    let id = QueueId::new(Timestamp::now());
    let body = fixture.arrive(id, Some(30)).await;
    store.record_late_arrival(id, body.domain).await.expect("recorded");
    assert!(store.arrivals(id).await.expect("read")[0].1 <= Timestamp::now());
    for (days, expected) in [(44, vec![body]), (46, vec![])] {
        store
            .delete_expired_arrivals(db.now().await.expect("a time").plus(DAY * days), ShardSet::ALL)
            .await
            .expect("done");
        assert_eq!(store.delivered_bodies(id).await.expect("read"), expected, "after {days} days");
    }
}

#[tokio::test]
async fn digest_names_each_message_once() {
    let fixture = Fixture::with_restore_window().await;
    let store = &fixture.store;
    let due = async || store.due_digests(ShardSet::ALL, None).await.expect("read").0;
    let [first, second] = [1, 0].map(|days| QueueId::new(Timestamp::now().minus(DAY * days)));
    fixture.arrive(first, Some(3)).await;
    let read = due().await;
    assert!(store.begin_digest(Some(ACCOUNT)).await.expect("stored"));
    assert!(!store.begin_digest(Some(ACCOUNT)).await.expect("read"), "another node");
    fixture.arrive(second, Some(4)).await;
    store.end_digest(&read[0], &[first]).await.expect("stored");
    let (listed, _) = store.quarantine_of(ACCOUNT, None, 10).await.expect("read");
    let announced: Vec<_> = listed.iter().map(|one| (one.id, one.copy.is_announced)).collect();
    assert_eq!(announced, [(second, false), (first, true)]);
    assert!(due().await.is_empty(), "not on the same day");
    assert!(DUE_DIGESTS.at(ACCOUNT).exists(&mut store.database().begin()).await.expect("read"));
}

#[tokio::test]
async fn only_queued_digest_pauses_for_a_day() {
    for (is_queued, days, hours, is_due) in
        [(false, 14, 1, true), (true, 14, 23, false), (true, 14, 25, true), (true, 1, 13, true)]
    {
        let fixture = Fixture::with_restore_window().await;
        let store = &fixture.store;
        assert!(store.begin_digest(Some(ACCOUNT)).await.expect("stored"));
        if is_queued {
            store.pause_digests(Some(ACCOUNT), days).await.expect("stored");
        }
        let later = Timestamp::now().plus(DAY / 24 * hours);
        store.database().delete_expired_results(later).await.expect("deleted");
        assert_eq!(store.begin_digest(Some(ACCOUNT)).await.expect("read"), is_due, "after {hours} hours");
    }
}

#[tokio::test]
async fn conversion_lists_earlier_quarantine() {
    let fixture = Fixture::with_restore_window().await;
    let store = &fixture.store;
    let id = QueueId::new(Timestamp::now());
    let body = fixture.arrive(id, Some(3)).await;
    let mut tx = store.database().begin();
    ACCOUNT_QUARANTINES.at(ACCOUNT, id).clear(&mut tx);
    tx.commit().await.expect("committed");
    assert_eq!(store.request_release(ACCOUNT, id).await.expect("read"), None);
    let conversion = store.quarantine_conversion();
    while conversion.advance().await.expect("converted") {}
    assert_eq!(store.request_release(ACCOUNT, id).await.expect("stored"), Some(RequestState::Asked));
    assert_eq!(store.release_requests(body.domain, None, 10).await.expect("read").len(), 1);
    assert!(!fixture.is_withheld_after(46, body, WithheldKind::Quarantined).await);
    assert_eq!(fixture.keys_in(subspace::WITHHELD).await, 0);
}

#[tokio::test]
async fn views_follow_uids_of_hidden_records() {
    for single_node in [false, true] {
        let own = MailStoreConfig { single_node, ..config() };
        let fixture = Fixture::over(Database::new(MemoryEngine::new()), own).await;
        let other = fixture.other_node();
        let inbox = fixture.inbox;
        let mut views = Vec::new();
        for store in [&fixture.store, &other] {
            views.push(store.open(ACCOUNT, inbox).await.expect("opens"));
        }
        let before = fixture.store.status(ACCOUNT, inbox).await.expect("read");
        let check = async |skipped: u32| {
            for view in &views {
                let snapshot = view.refresh().await.expect("read");
                assert_eq!(snapshot.uid_next, before.uid_next + skipped, "single node: {single_node}");
                assert_eq!((snapshot.len(), snapshot.highest_modseq), (0, before.highest_modseq));
            }
        };

        let quarantine = Some(Quarantine { reason: "test".into(), retention: DAY });
        let id = QueueId::new(Timestamp::now());
        let arrival = Some(Arrival { id, is_queued: true, quarantine, source: None, invitation: None });
        let message = fixture.message("Subject: x\r\n\r\n", Flags::default()).await;
        fixture.store.deliver(Delivery { arrival, ..delivery(message) }).await.expect("delivered");
        check(1).await;

        let file = fixture.message("a file", Flags::default()).await;
        fixture.store.retain(ACCOUNT, inbox, file).await.expect("stored");
        check(2).await;

        fixture.append(inbox, 1, &Flags::default()).await;
        for view in &views {
            let snapshot = view.refresh().await.expect("read");
            assert_eq!((snapshot.len(), snapshot.uid_next), (1, before.uid_next + 3));
        }
    }
}
