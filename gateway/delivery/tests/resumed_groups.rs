//! Distributions to groups that continue after an interruption. The tests queue an entry a second time, in
//! the state that the interruption would have left.

use std::time::Duration;

use sterna_gateway_delivery::deliver::envelope::{DeliveryTarget, Recipient};
use sterna_storage_directory::{GroupSenders, NewGroup};
use sterna_storage_types::{Address, QueueId};

use crate::queue_run::{TestQueue, until};
use crate::server::{TIMEOUT, address};

const GROUP: &str = "team@us.test";

/// Distributes a message to the member `first`, and six days later to `second`. Returns how many copies Ann
/// has got.
async fn copies_after_resuming(first: &str, second: &str, progress: Option<Address>) -> u64 {
    let queue = TestQueue::new(1, &[]).await;
    let new = NewGroup { address: address(GROUP), is_list: false, owners: vec![address("bob@us.test")] };
    queue.directory.create_group(new).await.expect("made");
    queue
        .directory
        .update_group(&address(GROUP), |group| group.senders = GroupSenders::Anyone)
        .await
        .expect("opened");
    let now = queue.queue.now();
    let id = QueueId::new(now);
    let mut envelope =
        queue.envelope(Recipient::new(GROUP.parse().expect("valid"), DeliveryTarget::Remote, now));
    for member in [first, second] {
        queue.directory.add_group_members(&address(GROUP), &[address(member)]).await.expect("added");
        queue.put_as(id, &envelope).await;
        until(async || queue.queue.list(None, 1).await.expect("read").is_empty()).await;
        let later = now.plus(Duration::from_secs(6 * 24 * 60 * 60));
        queue.database.delete_expired_results(later).await.expect("deleted");
        envelope.groups.get_or_insert_default().progress =
            progress.iter().map(|last| (0, last.lookup_key())).collect();
    }
    assert!(queue.drain.shut_down(TIMEOUT).await);
    queue.in_inbox().await
}

#[tokio::test]
async fn distribution_resumed_after_days_sends_one_copy() {
    let first = "ann+1@us.test";
    assert_eq!(copies_after_resuming(first, "ann+2@us.test", Some(address(first))).await, 1);
}

/// The worker saves the former progress if it does not learn that the commit of a page has succeeded.
#[tokio::test]
async fn distribution_without_progress_reaches_each_member_once() {
    assert_eq!(copies_after_resuming("ann@us.test", "bob@us.test", None).await, 1);
    assert_eq!(copies_after_resuming("bob@us.test", "ann@us.test", None).await, 1);
}
