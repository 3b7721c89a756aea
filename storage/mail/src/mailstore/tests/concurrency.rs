//! Concurrent commands on one mailbox: nothing acknowledged is lost, and all numbers stay correct.

use std::collections::BTreeSet;

use super::*;

const DELIVERERS: usize = 8;
const DELIVERIES: usize = 25;

async fn store_and_expunge(store: MailStore, inbox: MailboxId) -> BTreeSet<u32> {
    let mut gone = BTreeSet::new();
    for round in 0..30u32 {
        let marked: UidSet = (1..200).filter(|value| value % 7 == round % 7).filter_map(Uid::new).collect();
        let add = FlagChange::Add(if round % 3 == 0 { deleted() } else { seen() });
        store.store_flags(ACCOUNT, inbox, &marked, &add, None).await.expect("stores");
        gone.extend(store.expunge(ACCOUNT, inbox, None).await.expect("expunges").iter().map(Uid::get));
    }
    gone
}

async fn deliver_many(fixture: &Fixture, store: &MailStore, number: usize) -> Vec<u32> {
    let mut filed = Vec::new();
    for _ in 0..DELIVERIES {
        let message = fixture.message(&format!("from {number}"), Flags::default()).await;
        filed.push(store.deliver(delivery(message)).await.expect("delivers").uid.get());
    }
    assert!(filed.is_sorted(), "a later delivery has a greater UID: {filed:?}");
    filed
}

async fn run(fixture: Fixture) {
    // The second node causes real conflicts, because the two nodes do not share mailbox locks.
    let other = fixture.other_node();
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let mut newest = view.subscribe();
    let watcher = tokio::spawn(async move {
        let mut last = view.snapshot();
        while newest.changed().await.is_ok() {
            let next = view.snapshot();
            assert!(next.highest_modseq >= last.highest_modseq && next.uid_next >= last.uid_next);
            last = next;
        }
    });
    let expunger = tokio::spawn(store_and_expunge(fixture.store.clone(), fixture.inbox));
    let deliverers = (0..DELIVERERS).map(|number| {
        let store = if number % 4 == 0 { &other } else { &fixture.store };
        deliver_many(&fixture, store, number)
    });
    let filed: Vec<u32> = futures::future::join_all(deliverers).await.into_iter().flatten().collect();
    let gone = expunger.await.expect("joins");
    let distinct: BTreeSet<_> = filed.iter().copied().collect();
    assert_eq!(distinct.len(), DELIVERERS * DELIVERIES);
    let records = fixture.store.records(ACCOUNT, fixture.inbox, Uid::MIN..=Uid::MAX);
    let there: Vec<_> = records.try_collect().await.expect("reads");
    let there: BTreeSet<_> = there.iter().map(|(uid, _)| uid.get()).collect();
    assert_eq!(there.union(&gone).copied().collect::<BTreeSet<_>>(), distinct);
    assert!(there.is_disjoint(&gone));
    fixture.check().await;
    watcher.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_changes_of_one_mailbox_lose_nothing() {
    run(Fixture::new().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_changes_on_durable_engine_lose_nothing() {
    run(Fixture::on_disk().await).await;
}

#[tokio::test]
async fn expunge_includes_copy_that_overtakes_it() {
    for is_open in [false, true] {
        let fixture = Fixture::new().await;
        let inbox = mailbox_key(fixture.inbox);
        fixture.append(fixture.inbox, 1, &deleted()).await;
        let _view = if is_open { fixture.store.open(ACCOUNT, fixture.inbox).await.ok() } else { None };
        // EXPUNGE chooses its messages, and then waits for this lock.
        let turn = fixture.store.inner.locks.lock(inbox).await;
        let mut expunge = std::pin::pin!(fixture.store.expunge(ACCOUNT, fixture.inbox, None));
        assert!(futures::poll!(&mut expunge).is_pending());
        let other = fixture.other_node();
        other.copy(inbox, fixture.inbox, &uids(&[1]), Quota::default()).await.expect("copies");
        drop(turn);
        assert_eq!(expunge.await.expect("expunges"), uids(&[1, 2]), "open: {is_open}");
        fixture.check().await;
    }
}
