//! Tests of maildrop locks.

use sterna_storage_types::Error;
use tokio::time::Instant;

use super::*;
use crate::mailstore::commands::maildrop_lock::MAILDROP_LOCKS;
use crate::queue::{Queue, QueueConfig};

#[tokio::test]
async fn maildrop_lock_ends_with_heartbeat_or_account() {
    let Fixture { store, db, bodies, _folder, .. } = Fixture::new().await;
    let start =
        async || Queue::open(db.clone(), bodies.clone(), QueueConfig::default()).await.expect("opens");
    let one = start().await;
    let two = start().await;
    let lock = async |node: &Queue| store.lock_maildrop(ACCOUNT, node.incarnation()).await;
    let unlock =
        async |node: &Queue| store.unlock_maildrop(ACCOUNT, node.incarnation()).await.expect("commits");
    assert!(lock(&two).await.expect("commits"));
    unlock(&one).await;
    assert!(!lock(&one).await.expect("commits"), "only the holder unlocks");
    unlock(&two).await;
    assert!(lock(&one).await.expect("commits"));
    assert!(lock(&one).await.expect("commits"), "a process is not excluded by its own lock");

    let begin = Instant::now();
    two.beat_and_take_over(|| begin).await.expect("commits");
    assert!(!lock(&two).await.expect("commits"));
    two.beat_and_take_over(|| begin + QueueConfig::default().takeover_timeout).await.expect("commits");
    assert!(lock(&two).await.expect("commits"), "the holder's heartbeat has stopped");

    store.delete_account(ACCOUNT).await.expect("deleted");
    store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert!(matches!(lock(&two).await, Err(Error::NotFound(_))));
    assert_eq!(db.begin().get(&MAILDROP_LOCKS.key(ACCOUNT)).await.expect("reads"), None);
}
