//! Concurrent commands on one mailbox: nothing acknowledged is lost, and all numbers stay correct.

use std::collections::BTreeSet;

use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};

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

/// Runs each common command once, under a quota of the account and of its domain.
async fn common_commands(fixture: &Fixture, store: &MailStore, account: AccountId) {
    let limits = Quota { account_octets: Some(1 << 30), domain_octets: Some(1 << 30) };
    let inbox = store.mailbox(account, &named("INBOX")).await.expect("exists").id;
    let archive = store.mailbox(account, &named("Archive")).await.expect("exists").id;
    let first = fixture.message("delivered", Flags::default()).await;
    let second = fixture.message("appended", Flags::default()).await;
    let delivered = store.deliver(Delivery { account, limits, ..delivery(first) }).await.expect("delivers");
    let appended = store.append(account, inbox, vec![second], limits).await.expect("appends");
    let (moved, expunged) = (uids(&[delivered.uid.get()]), uids(&[appended.uids[0].get()]));
    store.store_flags(account, inbox, &expunged, &FlagChange::Add(deleted()), None).await.expect("stores");
    store.move_messages(account, inbox, archive, &moved).await.expect("moves");
    store.expunge(account, inbox, Some(&expunged)).await.expect("expunges");
}

#[tokio::test(start_paused = true)]
async fn commands_of_different_accounts_never_conflict() {
    // Both nodes read before either commits.
    let engine = InterceptedEngine::new(MemoryEngine::new(), |call| {
        Box::pin(async move {
            if call == EngineCall::Commit {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            Ok(())
        })
    });
    let fixture = Fixture::over(Database::new(engine.clone()), config()).await;
    let other = fixture.other_node();
    // It adds to the same counter of the domain's usage.
    let neighbour = AccountId(ACCOUNT.0 + (1 << 16));
    let mut tx = fixture.db.begin();
    other.init_account_in(&mut tx, neighbour, DOMAIN);
    tx.commit().await.expect("creates");
    Box::pin(common_commands(&fixture, &fixture.store, ACCOUNT)).await;
    engine.take_conflicts();
    let mut conflicts = Vec::new();
    for account in [neighbour, ACCOUNT] {
        tokio::join!(
            Box::pin(common_commands(&fixture, &fixture.store, ACCOUNT)),
            Box::pin(common_commands(&fixture, &other, account)),
        );
        conflicts.push(engine.take_conflicts());
    }
    assert!(conflicts[0] == 0 && conflicts[1] > 0, "two accounts, and one: {conflicts:?}");
}
