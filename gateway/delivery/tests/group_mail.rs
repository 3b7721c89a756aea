//! Mail to groups with many members.

use std::collections::HashSet;
use std::time::Duration;

use sterna_gateway_delivery::deliver::Envelope;
use sterna_storage_directory::{Alias, GroupSenders, NewGroup};
use sterna_storage_kv::record::Record;
use sterna_storage_types::Address;

use crate::queue_run::{TestQueue, until};

const MEMBERS: usize = 1_200;

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn members_of_large_list_share_one_body() {
    // No server listens on port 1, so the mail stays in the queue.
    let queue = TestQueue::new(1, &["away A 127.0.2.9"]).await;
    let list: Address = "dev@us.test".parse().expect("an address");
    let owners = vec!["ann@us.test".parse().expect("an address")];
    let new = NewGroup { address: list.clone(), is_list: true, owners };
    queue.directory.create_group(new).await.expect("made");
    let member = |number: usize| format!("m{number}@away.test").parse().expect("an address");
    let members: Vec<Address> = (0..MEMBERS).map(member).collect();
    for some in members.chunks(400) {
        queue.directory.add_group_members(&list, some).await.expect("added");
    }
    queue.send("dev@us.test", "to all").await;
    let entries = async || queue.queue.list(None, 1_000).await.expect("read");
    until(async || {
        let listed = entries().await;
        listed.len() == MEMBERS / 50 && listed.iter().all(|listed| !listed.claimed)
    })
    .await;
    let listed = entries().await;
    let bodies: HashSet<_> = listed.iter().map(|listed| listed.entry.body).collect();
    assert_eq!(bodies.len(), 1, "one body");
    let envelopes = listed.iter().map(|listed| Envelope::decode(&listed.entry.payload).expect("valid"));
    let mut recipients = HashSet::new();
    let mut paths = HashSet::new();
    for envelope in envelopes {
        assert_eq!(envelope.sender.as_ref().map(ToString::to_string).as_deref(), Some("dev-owner@us.test"));
        for (position, recipient) in envelope.recipients.iter().enumerate() {
            recipients.insert(recipient.address.to_string());
            paths.insert(envelope.list_copy(position).expect("a list copy").return_path.to_string());
        }
    }
    assert_eq!((recipients.len(), paths.len()), (MEMBERS, MEMBERS), "each member once");
    assert!(queue.drain.shut_down(Duration::from_secs(60)).await);
}

#[tokio::test]
async fn account_on_several_pages_gets_one_copy() {
    let queue = TestQueue::new(1, &["away A 127.0.2.9"]).await;
    let group: Address = "team@us.test".parse().expect("an address");
    let owners = vec!["bob@us.test".parse().expect("an address")];
    let new = NewGroup { address: group.clone(), is_list: false, owners };
    queue.directory.create_group(new).await.expect("made");
    queue.directory.update_group(&group, |group| group.senders = GroupSenders::Anyone).await.expect("opened");
    let member = |number: usize| format!("ann+{number}@us.test").parse().expect("an address");
    let members: Vec<Address> = (0..MEMBERS).map(member).collect();
    for some in members.chunks(400) {
        queue.directory.add_group_members(&group, some).await.expect("added");
    }
    queue.send("team@us.test", "once").await;
    until(async || queue.queue.list(None, 10).await.expect("read").is_empty()).await;
    assert_eq!(queue.in_inbox().await, 1);
    assert!(queue.drain.shut_down(Duration::from_secs(60)).await);
}

#[tokio::test]
async fn groups_that_contain_each_other_end() {
    let queue = TestQueue::new(1, &["away A 127.0.2.9"]).await;
    let [one, two]: [Address; 2] = ["one@us.test", "two@us.test"].map(|text| text.parse().expect("valid"));
    let bob: Address = "bob@away.test".parse().expect("valid");
    for (group, other) in [(&one, &two), (&two, &one)] {
        let new = NewGroup { address: group.clone(), is_list: false, owners: vec![bob.clone()] };
        queue.directory.create_group(new).await.expect("made");
        queue
            .directory
            .update_group(group, |group| group.senders = GroupSenders::Anyone)
            .await
            .expect("opened");
        queue.directory.add_group_members(group, std::slice::from_ref(other)).await.expect("added");
    }
    queue.directory.add_group_members(&two, std::slice::from_ref(&bob)).await.expect("added");
    queue.send("one@us.test", "in circles").await;
    until(async || {
        let listed = queue.queue.list(None, 10).await.expect("read");
        let recipients = listed.iter().filter(|listed| !listed.claimed).map(|listed| {
            let envelope = Envelope::decode(&listed.entry.payload).expect("valid");
            envelope
                .recipients
                .iter()
                .filter(|one| !one.is_final())
                .map(|one| one.address.to_string())
                .collect()
        });
        recipients.collect::<Vec<Vec<String>>>() == [["bob@away.test"]]
    })
    .await;
    assert!(queue.drain.shut_down(Duration::from_secs(60)).await);
}

#[tokio::test]
async fn report_to_list_owners_hides_forwarding_targets() {
    let queue = TestQueue::new(1, &["null MX 0 .", "private MX 0 ."]).await;
    let address = |text: &str| text.parse::<Address>().expect("an address");
    let list = address("dev@us.test");
    let new = NewGroup { address: list.clone(), is_list: true, owners: vec![address("ann@us.test")] };
    queue.directory.create_group(new).await.expect("made");
    let alias = Alias::new(address("carl@us.test"), vec![address("home@private.test")]);
    queue.directory.create_alias(&alias).await.expect("made");
    let members = [alias.address, address("dora@null.test")];
    queue.directory.add_group_members(&list, &members).await.expect("added");
    queue.send("dev@us.test", "to all").await;
    until(async || queue.in_inbox().await == 1).await;
    let report = queue.first_in_inbox().await;
    for member in members {
        assert!(report.contains(&format!("Final-Recipient: rfc822; {member}")), "{report}");
    }
    assert!(!report.contains("private.test"), "{report}");
    assert!(queue.drain.shut_down(Duration::from_secs(60)).await);
}
