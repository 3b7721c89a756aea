//! The marks for `\Recent`, on one server and on several nodes.

use sterna_storage_kv::testing::counting::CountingEngine;
use sterna_storage_types::Error;

use super::*;
use crate::mailstore::commands::recent::FIRST_RECENT_UIDS;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_message_is_recent_once() {
    let fixture = Fixture::new().await;
    let one = &fixture.store;
    let other = fixture.other_node();
    let inbox = mailbox_key(fixture.inbox);
    fixture.append(fixture.inbox, 3, &Flags::default()).await;
    assert_eq!(one.first_recent(inbox, 4).await.expect("reads"), 1);
    let claims = (0..16).map(|at| {
        let store = if at % 2 == 0 { one.clone() } else { other.clone() };
        async move { store.claim_recent(inbox, 4).await.expect("claims") }
    });
    let mut firsts = futures::future::join_all(claims).await;
    firsts.sort_unstable();
    assert!(firsts[0] == 1 && firsts[1..].iter().all(|first| *first == 4), "{firsts:?}");
    assert_eq!(fixture.other_node().claim_recent(inbox, 3).await.expect("reads"), 3, "stale `uid_next`");
    assert_eq!(fixture.other_node().first_recent(inbox, 9).await.expect("reads"), 4);
    fixture.store.delete_mailbox(ACCOUNT, &named("Archive")).await.expect("deletes");
    let claimed = one.claim_recent(mailbox_key(fixture.archive), 2).await;
    assert!(matches!(claimed, Err(Error::NotFound(_))), "{claimed:?}");
}

#[tokio::test]
async fn arrivals_are_claimed_without_commit() {
    for single_node in [true, false] {
        let engine = CountingEngine::new();
        let config = MailStoreConfig { single_node, ..config() };
        let fixture = Fixture::over(Database::new(engine.clone()), config).await;
        let store = &fixture.store;
        let mailboxes = [fixture.inbox, fixture.archive].map(mailbox_key);
        engine.take();
        for mailbox in mailboxes {
            for uid in 1..10 {
                assert_eq!(store.claim_arrived(mailbox, uid..uid + 1).await.expect("claims"), uid);
                assert_eq!(store.claim_arrived(mailbox, uid..uid + 1).await.expect("claims"), uid + 1);
            }
            assert_eq!(store.claim_recent(mailbox, 10).await.expect("claims"), 10);
        }
        assert_eq!(engine.take().commits, 0);
        for commits in [1, 0] {
            store.store_recent_marks().await.expect("stores");
            assert_eq!(engine.take().commits, commits);
        }
        for mailbox in mailboxes {
            assert_eq!(fixture.other_node().first_recent(mailbox, 20).await.expect("reads"), 10);
        }
    }
}

#[tokio::test]
async fn late_marks_lower_none_and_skip_deleted_mailboxes() {
    let fixture = Fixture::new().await;
    let [inbox, archive] = [fixture.inbox, fixture.archive].map(mailbox_key);
    for mailbox in [inbox, archive] {
        fixture.store.claim_arrived(mailbox, 1..2).await.expect("claims");
    }
    fixture.other_node().claim_recent(inbox, 5).await.expect("claims");
    fixture.store.delete_mailbox(ACCOUNT, &named("Archive")).await.expect("deletes");
    fixture.store.store_recent_marks().await.expect("stores");
    assert_eq!(fixture.other_node().first_recent(inbox, 9).await.expect("reads"), 5);
    assert_eq!(fixture.db.begin().get(&FIRST_RECENT_UIDS.key(archive)).await.expect("reads"), None);
}
