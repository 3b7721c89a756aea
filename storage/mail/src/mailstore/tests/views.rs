//! Limits on views: idle views are evicted, and views that sessions use are kept.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_types::Error;
use tokio::sync::Semaphore;

use super::*;
use crate::mailstore::snapshots::snapshot::VIEW_MESSAGE_OCTETS;
use crate::mailstore::views::view::VIEW_OCTETS;

#[tokio::test]
async fn idle_views_are_evicted_over_memory_limit() {
    // Memory for three empty views and twenty messages.
    let config =
        MailStoreConfig { view_cache_octets: 3 * VIEW_OCTETS + 20 * VIEW_MESSAGE_OCTETS, ..super::config() };
    let fixture = Fixture::over(Database::new(MemoryEngine::new()), config).await;
    fixture.append(fixture.inbox, 20, &Flags::default()).await;
    let held = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let mut others = Vec::new();
    for number in 0..4 {
        let name = named(&format!("box{number}"));
        let mailbox = fixture.store.create_mailbox(ACCOUNT, &name, None).await.expect("creates").id;
        fixture.store.open(ACCOUNT, mailbox).await.expect("opens");
        others.push(mailbox);
    }
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    let is_there = |mailbox: &MailboxId| fixture.store.inner.views.find(mailbox_key(*mailbox)).is_some();
    assert_eq!(others.iter().map(is_there).collect::<Vec<_>>(), [false, false, true, true]);
    // The view `held` was opened first, but it is in use, so it is not evicted and commits still update it.
    fixture.append(fixture.inbox, 30, &Flags::default()).await;
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert_eq!((held.snapshot().len(), others.iter().filter(|mailbox| is_there(mailbox)).count()), (50, 1));
    drop(held);
    fixture.append(fixture.inbox, 200, &Flags::default()).await;
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert!(!is_there(&fixture.inbox));
    fixture.check().await;
}

#[tokio::test]
async fn subscribers_receive_commits_of_other_nodes() {
    let fixture = Fixture::new().await;
    let other = fixture.other_node();
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let waiting = [view.subscribe(), view.subscribe()];
    for mut told in waiting {
        let before = *told.borrow_and_update();
        let message = fixture.message("from the other node", Flags::default()).await;
        other.append(ACCOUNT, fixture.inbox, vec![message], Quota::default()).await.expect("appends");
        tokio::time::timeout(Duration::from_secs(20), told.changed()).await.expect("notified").expect("open");
        assert!(*told.borrow() > before);
        assert_eq!(*told.borrow(), view.snapshot().highest_modseq.0);
    }
    assert_eq!(view.snapshot().len(), 2);
    // The watch ends with the last subscriber, and starts again with the next one.
    while std::sync::Arc::strong_count(&view) > 2 {
        tokio::task::yield_now().await;
    }
    let mut told = view.subscribe();
    told.borrow_and_update();
    let message = fixture.message("once more", Flags::default()).await;
    other.append(ACCOUNT, fixture.inbox, vec![message], Quota::default()).await.expect("appends");
    tokio::time::timeout(Duration::from_secs(20), told.changed()).await.expect("notified").expect("open");
    assert_eq!(view.snapshot().len(), 3);
}

#[tokio::test]
async fn subscribers_notice_mailbox_deletion_by_other_node() {
    let fixture = Fixture::new().await;
    let other = fixture.other_node();
    let view = fixture.store.open(ACCOUNT, fixture.archive).await.expect("opens");
    let mut told = view.subscribe();
    told.borrow_and_update();
    other.delete_mailbox(ACCOUNT, &named("Archive")).await.expect("deletes");
    tokio::time::timeout(Duration::from_secs(20), told.changed()).await.expect("notified").expect("open");
    assert!(matches!(view.refresh().await, Err(Error::NotFound(_))));
}

#[tokio::test]
async fn view_ends_when_other_node_renames_inbox() {
    let fixture = Fixture::new().await;
    let other = fixture.other_node();
    fixture.append(fixture.inbox, 2, &Flags::default()).await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let before = view.snapshot().uid_validity;
    let mut told = view.subscribe();
    told.borrow_and_update();
    other.rename_mailbox(ACCOUNT, &MailboxName::inbox(), &named("Old")).await.expect("renames");
    tokio::time::timeout(Duration::from_secs(20), told.changed()).await.expect("notified").expect("open");
    assert!(matches!(view.refresh().await, Err(Error::NotFound(_))));
    for name in [MailboxName::inbox(), named("Old")] {
        let mailbox = fixture.store.mailbox(ACCOUNT, &name).await.expect("is there");
        let fresh = fixture.store.open(ACCOUNT, mailbox.id).await.expect("opens").snapshot();
        assert_eq!(fresh.uid_validity, mailbox.uid_validity);
        assert_eq!((fresh.uid_validity == before, fresh.is_empty()), (name.is_inbox(), name.is_inbox()));
    }
    fixture.check().await;
}

/// Two callers open a mailbox at once. The first caller fails to read the mailbox. The second caller must
/// still get the view that later commits update.
#[tokio::test]
async fn failed_view_load_is_retried_by_next() {
    let asked = Arc::new(Semaphore::new(0));
    let refused = Arc::new(Semaphore::new(0));
    let is_asked = asked.clone();
    let is_refused = refused.clone();
    let is_armed = Arc::<AtomicBool>::default();
    let armed = is_armed.clone();
    let engine = InterceptedEngine::new(MemoryEngine::new(), move |call| {
        let asked = is_asked.clone();
        let refused = is_refused.clone();
        let fails = call == EngineCall::ReadVersion && armed.swap(false, Ordering::SeqCst);
        Box::pin(async move {
            if fails {
                asked.add_permits(1);
                refused.acquire().await.expect("never closed").forget();
                return Err(Error::Overloaded("reads".into()));
            }
            Ok(())
        })
    });
    let config = MailStoreConfig { single_node: true, ..super::config() };
    let fixture = Fixture::over(Database::new(engine), config).await;
    is_armed.store(true, Ordering::SeqCst);
    let open = || {
        let store = fixture.store.clone();
        let inbox = fixture.inbox;
        tokio::spawn(async move { store.open(ACCOUNT, inbox).await })
    };
    let first = open();
    asked.acquire().await.expect("never closed").forget();
    let mut second = Box::pin(fixture.store.open(ACCOUNT, fixture.inbox));
    assert!(futures::poll!(&mut second).is_pending());
    refused.add_permits(1);
    assert!(matches!(first.await.expect("joins"), Err(Error::Overloaded(_))));
    let view = second.await.expect("opens");
    fixture.deliver("new").await;
    assert_eq!(view.refresh().await.expect("is there").len(), 1);
}

#[tokio::test]
async fn single_node_sees_late_commit_of_cancelled_caller() {
    let config = MailStoreConfig { single_node: true, ..super::config() };
    let fixture = Fixture::over(Database::new(MemoryEngine::new()), config).await;
    let scope = [mailbox_key(fixture.inbox)];
    let endless =
        fixture.store.commit_idempotent::<(), _>(&scope, async |_: &mut sterna_storage_kv::Transaction| {
            std::future::pending().await
        });
    assert!(futures::poll!(Box::pin(endless)).is_pending());
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    // Like the cancelled commit, that of another store sends no delta to this view.
    let message = fixture.message("late", Flags::default()).await;
    fixture.other_node().deliver(delivery(message)).await.expect("delivers");
    assert_eq!(view.refresh().await.expect("is there").len(), 1);
}

#[tokio::test]
async fn delivery_follows_inbox_renamed_by_other_node() {
    let fixture = Fixture::new().await;
    let other = fixture.other_node();
    fixture.deliver("first").await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let uid_next = view.snapshot().uid_next;
    other.rename_mailbox(ACCOUNT, &named("INBOX"), &named("Old")).await.expect("renames");
    // This message goes to the former INBOX, so sessions that have INBOX open are not notified.
    fixture.append(fixture.inbox, 1, &Flags::default()).await;
    assert_eq!(view.snapshot().uid_next, uid_next);
    assert!(matches!(view.refresh().await, Err(Error::NotFound(_))));
    fixture.deliver("second").await;
    let inbox = fixture.store.mailbox(ACCOUNT, &named("INBOX")).await.expect("exists").id;
    assert_eq!(fixture.store.status(ACCOUNT, inbox).await.expect("exists").messages, 1);
    fixture.check().await;
}

#[tokio::test]
async fn quota_precheck_sees_latest_commits_near_limit() {
    let engine = sterna_storage_kv::testing::distant::DistantEngine::new();
    let fixture = Fixture::over(Database::new(engine.clone()), config()).await;
    let other = MailStore::new(Database::new(engine), fixture.bodies.clone(), config());
    fixture.deliver("first").await;
    let used = fixture.store.usage(ACCOUNT).await.expect("reads").octets;
    let limits = crate::mailstore::Quota { account_octets: Some(used + 1), domain_octets: None };
    fixture.store.precheck_quota(ACCOUNT, 1, limits).await.expect("fits");
    other.deliver(delivery(fixture.message("text", Flags::default()).await)).await.expect("delivers");
    assert!(matches!(fixture.store.precheck_quota(ACCOUNT, 1, limits).await, Err(Error::OverQuota(_))));
}

#[tokio::test]
async fn delivery_sees_latest_commits_of_other_node() {
    let engine = sterna_storage_kv::testing::distant::DistantEngine::new();
    let fixture = Fixture::over(Database::new(engine.clone()), config()).await;
    let other = MailStore::new(Database::new(engine), fixture.bodies.clone(), config());
    let next = async || delivery(fixture.message("text", Flags::default()).await);
    fixture.deliver("first").await;
    other.deliver(next().await).await.expect("delivers");
    assert_eq!(fixture.deliver("third").await.uid, uid(3));
    let target =
        MailboxTarget::Mailbox(other.create_mailbox(ACCOUNT, &named("New"), None).await.expect("creates").id);
    fixture.store.deliver(Delivery { target, ..next().await }).await.expect("finds the new mailbox");
    other.rename_mailbox(ACCOUNT, &named("INBOX"), &named("Old")).await.expect("renames");
    assert_ne!(fixture.deliver("last").await.mailbox, fixture.inbox);
}

#[tokio::test]
async fn commit_of_other_node_takes_one_read() {
    let engine = sterna_storage_kv::testing::distant::DistantEngine::new();
    let fixture = Fixture::over(Database::new(engine.clone()), config()).await;
    let other = MailStore::new(Database::new(engine.clone()), fixture.bodies.clone(), config());
    fixture.deliver("first").await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    other.deliver(delivery(fixture.message("text", Flags::default()).await)).await.expect("delivers");
    engine.take_round_trips();
    drop(view.catch_up_and_watch(true).await.expect("reads"));
    assert_eq!((engine.take_round_trips(), view.snapshot().len()), (2, 2));
}
