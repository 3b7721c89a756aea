//! Tests of the limits and of the log of submissions.

use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{AccountId, Error, QueueId, Timestamp};

use super::scheduled::{self, SCHEDULED_MESSAGES};
use super::write::{KEPT_SUBMISSION_OCTETS, KEPT_SUBMISSIONS};
use super::*;

const ANN: AccountId = AccountId(7);

async fn submit(db: &Database, number: u64, undo: UndoStatus, envelope: Vec<u8>) -> QueueId {
    let send_at = Timestamp::from_secs(number as i64);
    let id = QueueId::new(send_at);
    let text = String::new;
    let new = NewSubmission {
        identity: text(),
        email: text(),
        thread: text(),
        envelope: envelope.into(),
        send_at,
        undo,
        if_position: None,
    };
    let status = DeliveryStatus { outcome: DeliveryOutcome::Queued, reply: text() };
    db.run(async |tx| add(tx, ANN, id, &new, vec![status.clone()]).await).await.expect("added");
    id
}

#[tokio::test]
async fn oldest_submissions_are_evicted_unless_pending() {
    let db = Database::new(MemoryEngine::new());
    let store = SubmissionStore::new(db.clone());
    let pending = submit(&db, 0, UndoStatus::Pending, vec![1; 200_000]).await;
    let oldest = submit(&db, 1, UndoStatus::Final, Vec::new()).await;
    for number in 2..=KEPT_SUBMISSIONS {
        submit(&db, number, UndoStatus::Final, Vec::new()).await;
    }
    assert_eq!(store.list(ANN).await.expect("reads").1.len() as u64, KEPT_SUBMISSIONS);
    let details = store.details(ANN, &[pending, oldest]).await.expect("reads");
    assert_eq!(details[0].as_ref().map(|details| details.envelope.to_vec()), Some(vec![1; 200_000]));
    assert_eq!(details[1], None);
}

#[tokio::test]
async fn old_submissions_expire_unless_pending() {
    let db = Database::new(MemoryEngine::new());
    let store = SubmissionStore::new(db.clone());
    let mut ids = Vec::new();
    for (number, undo) in [(0, UndoStatus::Pending), (1, UndoStatus::Final), (2, UndoStatus::Final)] {
        ids.push(submit(&db, number, undo, vec![1]).await);
    }
    store.expire(ANN, Timestamp::from_secs(2)).await.expect("expires");
    let details = store.details(ANN, &ids).await.expect("reads");
    assert_eq!(details.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false, true]);
}

#[tokio::test]
async fn large_submissions_are_evicted_unless_pending() {
    const OCTETS: usize = 500_000;
    let db = Database::new(MemoryEngine::new());
    let store = SubmissionStore::new(db.clone());
    let fitting = KEPT_SUBMISSION_OCTETS / OCTETS as u64;
    let mut ids = vec![submit(&db, 0, UndoStatus::Pending, vec![1; OCTETS]).await];
    for number in 1..=fitting {
        ids.push(submit(&db, number, UndoStatus::Final, vec![1; OCTETS]).await);
    }
    assert_eq!(store.list(ANN).await.expect("reads").1.len() as u64, fitting);
    let details = store.details(ANN, &ids[..3]).await.expect("reads");
    assert_eq!(details.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false, true]);
}

#[tokio::test]
async fn log_refuses_positions_it_never_had() {
    let db = Database::new(MemoryEngine::new());
    let store = SubmissionStore::new(db.clone());
    let id = submit(&db, 0, UndoStatus::Final, Vec::new()).await;
    let created = store.position(ANN).await.expect("reads");
    store.destroy(ANN, id).await.expect("destroyed");
    let kinds = async |since| {
        let changes = store.changes(ANN, since, 10).await.expect("reads");
        changes.map(|changes| changes.iter().map(|change| change.kind).collect::<Vec<_>>())
    };
    assert_eq!(kinds(LogPosition::default()).await, Some(vec![ChangeKind::Created, ChangeKind::Destroyed]));
    assert_eq!(kinds(created).await, Some(vec![ChangeKind::Destroyed]));
    assert_eq!(kinds(LogPosition { tag: !created.tag, ..created }).await, None);
    assert_eq!(kinds(LogPosition { sequence: 3, ..created }).await, None);
}

#[tokio::test]
async fn one_of_two_submissions_at_same_position_commits() {
    let db = Database::new(MemoryEngine::new());
    let send_at = Timestamp::from_secs(0);
    let new = NewSubmission {
        identity: String::new(),
        email: String::new(),
        thread: String::new(),
        envelope: Vec::new().into(),
        send_at,
        undo: UndoStatus::Final,
        if_position: Some(LogPosition::default()),
    };
    let (mut first, mut second) = (db.begin(), db.begin());
    add(&mut first, ANN, QueueId::new(send_at), &new, Vec::new()).await.expect("added");
    add(&mut second, ANN, QueueId::new(send_at), &new, Vec::new()).await.expect("added");
    first.commit().await.expect("commits");
    assert!(matches!(second.commit().await, Err(Error::Conflict)));
    let repeated = add(&mut db.begin(), ANN, QueueId::new(send_at), &new, Vec::new()).await;
    assert!(matches!(repeated, Err(Error::Changed(_))), "{repeated:?}");
}

#[tokio::test]
async fn scheduled_mail_is_limited_for_each_account() {
    let db = Database::new(MemoryEngine::new());
    let is_allowed = async |account: u64, octets, recipients| {
        let id = QueueId::new(Timestamp::from_secs(0));
        let new = Scheduled { octets, recipients };
        match db.run(async |tx| scheduled::add(tx, AccountId(account), id, new, 10).await).await {
            Err(Error::Denied(_)) => false,
            added => added.map(|()| true).expect("no other error"),
        }
    };
    for _ in 0..SCHEDULED_MESSAGES {
        assert!(is_allowed(1, 1, 0).await);
    }
    assert!(!is_allowed(1, 1, 0).await);
    assert!(is_allowed(2, 1 << 30, 0).await && !is_allowed(2, 1, 0).await);
    assert!(is_allowed(3, 1, 10).await && !is_allowed(3, 1, 1).await && is_allowed(3, 1, 0).await);
}
