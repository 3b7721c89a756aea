//! Tasks, their claims, and the notes of deliveries.

use std::time::Duration;

use sterna_storage_kv::shards::ShardSet;
use sterna_storage_mail::mailstore::{Arrival, Delivery, MailboxTarget, NewMessage};
use sterna_storage_types::{Error, Flags, OperationId, QueueId, Timestamp};

use super::{DAY, Region, UNLIMITED, change};
use crate::tables::{GROUPWARE_PIECES, SCHEDULING_LANES, SCHEDULING_TASKS};
use crate::{Lane, Task};

impl Region {
    pub(super) async fn add_task(&self, payload: &'static str) {
        change!(self, self.ann, |home| home.add_task(Lane::Outgoing, payload.into()).await).unwrap();
    }

    pub(super) async fn claim(&self) -> Option<Task> {
        self.store.claim(self.ann, Lane::Outgoing).await.unwrap()
    }

    async fn due(&self) -> Vec<Lane> {
        self.store.due_lanes(ShardSet::ALL).await.unwrap().0.into_iter().map(|(_, lane)| lane).collect()
    }
}

#[tokio::test]
async fn only_last_claim_finishes_first_task() {
    let region = Region::new().await;
    let store = &region.store;
    region.add_task("first").await;
    region.add_task("second").await;
    assert_eq!(store.due_lanes(ShardSet::default()).await.unwrap().0, []);
    let lost = region.claim().await.unwrap();
    store.save_progress(&lost, b"half").await.unwrap();
    assert_eq!((region.claim().await, region.due().await), (None, vec![]));
    region.database.advance_clock(Duration::from_secs(21)).await.unwrap();
    let task = region.claim().await.unwrap();
    assert_eq!(
        (task.id, task.attempts, &task.payload[..], &task.progress[..]),
        (lost.id, 2, &b"first"[..], &b"half"[..])
    );
    assert!(matches!(store.finish_task(&lost).await, Err(Error::Changed(_))));
    store.retry_later(&task, DAY).await.unwrap();
    region.database.advance_clock(DAY / 2).await.unwrap();
    assert_eq!(region.claim().await, None);
    region.database.advance_clock(DAY).await.unwrap();
    for payload in ["first", "second"] {
        assert_eq!(region.due().await, [Lane::Outgoing]);
        let task = region.claim().await.unwrap();
        assert_eq!(task.payload, payload);
        store.finish_task(&task).await.unwrap();
    }
    assert_eq!(
        region.filled_tables().await,
        ["COLLECTIONS", "COLLECTION_PROPERTIES", "GROUPWARE_HOMES", "GROUPWARE_KEYS"]
    );
}

#[tokio::test]
async fn repeated_delivery_makes_one_task() {
    let region = Region::new().await;
    let domain = region.mail.retained_domain(region.ann).await.unwrap().unwrap();
    let message = NewMessage {
        body: region.bodies.write(domain, b"text").await.unwrap().into(),
        local_header: "".into(),
        summary: "".into(),
        flags: Flags::default(),
        internal_date: Timestamp::from_secs(0),
    };
    let invitation = Some("note".into());
    let delivery = Delivery {
        operation: OperationId::random(),
        account: region.ann,
        target: MailboxTarget::Inbox,
        message,
        limits: UNLIMITED,
        arrival: Some(Arrival {
            id: QueueId([1; 10]),
            is_queued: false,
            quarantine: None,
            source: None,
            invitation,
        }),
    };
    let delivered = region.mail.deliver(delivery.clone()).await.unwrap();
    assert_eq!(region.due().await, [Lane::Incoming]);
    let task = region.store.claim(region.ann, Lane::Incoming).await.unwrap().unwrap();
    assert_eq!((task.message, &task.payload[..]), (Some((delivered.mailbox, delivered.uid)), &b"note"[..]));
    region.store.finish_task(&task).await.unwrap();
    region.mail.deliver(delivery).await.unwrap();
    assert_eq!(region.due().await, []);
}

#[tokio::test]
async fn deleted_account_sends_nothing() {
    for is_purged in [false, true] {
        let region = Region::new().await;
        region.add_task("invitation").await;
        region.directory.close_account(region.ann).await.unwrap();
        region.mail.settle_account(&region.directory, region.ann).await.unwrap();
        if is_purged {
            region.mail.delete_account(region.ann).await.unwrap();
        }
        assert_eq!((region.claim().await, region.due().await), (None, vec![]));
    }
}

#[tokio::test]
async fn damaged_tasks_do_not_block_their_lane() {
    let region = Region::new().await;
    let Region { ann, .. } = region;
    let damaged = change!(region, ann, |home| {
        let first = home.add_task(Lane::Outgoing, "first".into()).await?;
        let second = home.add_task(Lane::Outgoing, "second".into()).await?;
        home.transaction().set(SCHEDULING_TASKS.key(ann, Lane::Outgoing, first), vec![1]);
        home.transaction().set(GROUPWARE_PIECES.key(ann, second, 0), vec![1]);
        Ok(())
    });
    damaged.unwrap();
    region.add_task("third").await;
    for payload in ["", "", "third"] {
        let task = region.claim().await.unwrap();
        assert_eq!(task.payload, payload);
        region.store.finish_task(&task).await.unwrap();
    }
    assert!(!region.filled_tables().await.contains(&"GROUPWARE_PIECES"));
}

#[tokio::test]
async fn damaged_lane_loses_no_task() {
    let region = Region::new().await;
    let Region { ann, .. } = region;
    region.add_task("first").await;
    for payload in ["first", "next"] {
        let damaged = change!(region, ann, |home| {
            home.transaction().set(SCHEDULING_LANES.key(ann, Lane::Outgoing), vec![1]);
            Ok(())
        });
        damaged.unwrap();
        assert_eq!(region.due().await, [Lane::Outgoing]);
        if payload == "first" {
            region.add_task("next").await;
        }
        let task = region.claim().await.unwrap();
        assert_eq!(task.payload, payload);
        region.store.finish_task(&task).await.unwrap();
    }
    assert_eq!(region.due().await, []);
}
