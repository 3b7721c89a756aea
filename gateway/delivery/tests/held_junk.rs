//! Which entries on hold expire.

use std::collections::BTreeSet;
use std::time::Duration;

use sterna_gateway_delivery::deliver::RecipientFailure;
use sterna_gateway_delivery::deliver::envelope::{DeliveryTarget, Envelope, Recipient};
use sterna_storage_types::QueueId;

use crate::queue_run::{TestQueue, until};
use crate::server::TIMEOUT;

const JUNK: &str = "junk is not forwarded, and the address has no mailbox here";
const HOUR: Duration = Duration::from_secs(60 * 60);

/// Queues a message with one failed recipient for each reason, and waits until it is on hold.
async fn hold(queue: &TestQueue, reasons: &[&str]) -> QueueId {
    let now = queue.queue.now();
    let recipient = Recipient::new("a@away.test".parse().expect("valid"), DeliveryTarget::Remote, now);
    let recipients = vec![recipient.clone(); reasons.len()];
    let mut envelope = Envelope { recipients, holds_on_failure: true, ..queue.envelope(recipient) };
    for (at, reason) in reasons.iter().enumerate() {
        envelope.record_failure(at, RecipientFailure::permanent("5.7.1", *reason, None), now);
    }
    let id = QueueId::new(now);
    queue.put_as(id, &envelope).await;
    until(async || queue.queue.entry(id).await.is_ok_and(|listed| listed.entry.held && !listed.claimed))
        .await;
    id
}

#[tokio::test]
async fn only_old_junk_on_hold_is_deleted() {
    let queue = TestQueue::new(1, &["away A 127.0.2.9"]).await;
    let junk = hold(&queue, &[JUNK, JUNK]).await;
    let failed = hold(&queue, &[JUNK, "mailbox full"]).await;
    queue.queue.announce_holds(&[junk, failed]).await.expect("stored");
    let unannounced = hold(&queue, &[JUNK]).await;
    assert_eq!(queue.queue.unannounced_holds(10).await.expect("read"), [unannounced]);
    queue.queue.release(hold(&queue, &[JUNK]).await).await.expect("released");
    let now = queue.queue.now();
    for (until, expected) in [(now.minus(HOUR), vec![]), (now.plus(HOUR), vec![junk])] {
        let mut deleted = Vec::new();
        queue.queue.delete_held_junk(until, &BTreeSet::new(), |id| deleted.push(id)).await.expect("deleted");
        assert_eq!(deleted, expected);
    }
    assert_eq!(queue.queue.counts().await.expect("counted").entries, 3);
    assert!(queue.drain.shut_down(TIMEOUT).await);
}
