//! Annotations of mailboxes.

use sterna_storage_types::Error;

use super::*;
use crate::mailstore::commands::metadata::{METADATA_ENTRIES, METADATA_OCTETS, METADATA_VALUE_OCTETS};

fn change(user: Option<AccountId>, name: &str, value: Option<usize>) -> MetadataChange {
    MetadataChange { user, name: name.to_owned(), value: value.map(|octets| vec![b'x'; octets]) }
}

#[tokio::test]
async fn annotations_of_mailbox_are_limited() {
    let fixture = Fixture::new().await;
    let set = async |user, changes: &[(String, Option<usize>)]| {
        let changes: Vec<_> = changes.iter().map(|(name, value)| change(user, name, *value)).collect();
        fixture.store.change_metadata(ACCOUNT, Some(fixture.inbox), &changes).await
    };
    let many = |count: usize, octets| (0..count).map(move |at| (format!("/vendor/{at}"), Some(octets)));
    let full: Vec<_> = many(METADATA_ENTRIES, 1).collect();
    set(None, &full).await.expect("stored");
    let more = [("/vendor/0".to_owned(), Some(2)), ("/more".to_owned(), Some(1))];
    assert!(matches!(set(None, &more).await, Err(Error::TooLarge(_))));
    let known = fixture.store.metadata(ACCOUNT, Some(fixture.inbox), ACCOUNT).await.expect("reads");
    assert!(known.len() == METADATA_ENTRIES && known.iter().all(|entry| entry.value.len() == 1));
    set(Some(ACCOUNT), &more).await.expect("a user has a limit of its own");
    let long: Vec<_> = many(METADATA_OCTETS / METADATA_VALUE_OCTETS, METADATA_VALUE_OCTETS).collect();
    assert!(matches!(set(None, &long).await, Err(Error::TooLarge(_))));
}

#[tokio::test]
async fn annotations_are_removed_with_their_mailbox() {
    let fixture = Fixture::new().await;
    let set = async |mailbox| {
        let changes = [change(None, "/comment", Some(3)), change(Some(ACCOUNT), "/comment", Some(4))];
        fixture.store.change_metadata(ACCOUNT, mailbox, &changes).await
    };
    set(Some(fixture.archive)).await.expect("stored");
    set(None).await.expect("the account has annotations too");
    fixture.store.delete_mailbox(ACCOUNT, &named("Archive")).await.expect("deleted");
    assert!(matches!(set(Some(fixture.archive)).await, Err(Error::NotFound(_))));
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    let left = fixture.store.metadata(ACCOUNT, Some(fixture.archive), ACCOUNT).await.expect("reads");
    assert_eq!(left, []);
    assert_eq!(fixture.store.metadata(ACCOUNT, None, ACCOUNT).await.expect("reads").len(), 2);
}
