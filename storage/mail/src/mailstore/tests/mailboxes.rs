//! Mailboxes by name: create, rename, delete, subscribe.

use sterna_storage_types::Error;

use super::*;
use crate::mailstore::commands::mailboxes::MAILBOXES_PER_ACCOUNT;
use crate::mailstore::commands::subscriptions::SUBSCRIPTIONS_PER_ACCOUNT;
use crate::mailstore::mailbox_name::MAILBOX_NAME_LEVELS;
use crate::mailstore::records::mailbox::SUBSCRIPTIONS;

async fn names(fixture: &Fixture) -> Vec<String> {
    let mailboxes = fixture.store.mailboxes(ACCOUNT).await.expect("lists");
    mailboxes.iter().map(|mailbox| mailbox.name.to_string()).collect()
}

#[tokio::test]
async fn new_account_has_standard_mailboxes() {
    let fixture = Fixture::new().await;
    assert_eq!(names(&fixture).await, ["Archive", "Drafts", "INBOX", "Junk", "Sent", "Trash"]);
    let mailboxes = fixture.store.mailboxes(ACCOUNT).await.expect("lists");
    assert!(mailboxes.iter().all(|mailbox| mailbox.subscribed));
    assert_eq!(mailboxes[3].special_use, Some(SpecialUse::Junk));
    let unknown = fixture.store.mailboxes(AccountId(99)).await;
    assert!(matches!(unknown, Err(Error::NotFound(_))));
}

#[tokio::test]
async fn create_makes_parents_and_rejects_duplicates() {
    let fixture = Fixture::new().await;
    let created = fixture.store.create_mailbox(ACCOUNT, &named("a/b/c"), None).await.expect("creates");
    assert_eq!(names(&fixture).await.iter().filter(|name| name.starts_with('a')).count(), 3);
    let again = fixture.store.create_mailbox(ACCOUNT, &named("a/b"), None).await;
    assert!(matches!(again, Err(Error::Exists(_))));
    assert_eq!(fixture.store.mailbox(ACCOUNT, &named("a/b/c")).await.expect("is there"), created);
}

#[tokio::test]
async fn reused_mailbox_name_gets_greater_uid_validity() {
    let fixture = Fixture::new().await;
    let mut last = 0;
    for _ in 0..3 {
        let created = fixture.store.create_mailbox(ACCOUNT, &named("again"), None).await.expect("creates");
        assert!(created.uid_validity > last);
        last = created.uid_validity;
        fixture.append(created.id, 2, &seen()).await;
        let view = fixture.store.open(ACCOUNT, created.id).await.expect("opens");
        fixture.store.delete_mailbox(ACCOUNT, &named("again")).await.expect("deletes");
        assert!(matches!(view.refresh().await, Err(Error::NotFound(_))));
        let status = fixture.store.status(ACCOUNT, created.id).await;
        assert!(matches!(status, Err(Error::NotFound(_))));
        fixture.check().await;
    }
}

#[tokio::test]
async fn rename_moves_children_and_keeps_messages() {
    let fixture = Fixture::new().await;
    let child = fixture.store.create_mailbox(ACCOUNT, &named("a/b"), None).await.expect("creates");
    fixture.append(child.id, 1, &seen()).await;
    let rename =
        async |from: &str, to: &str| fixture.store.rename_mailbox(ACCOUNT, &named(from), &named(to)).await;
    rename("a", "x/y").await.expect("renames");
    let renamed = fixture.store.mailbox(ACCOUNT, &named("x/y/b")).await.expect("is there");
    assert_eq!((renamed.id, renamed.uid_validity), (child.id, child.uid_validity));
    assert!(names(&fixture).await.contains(&"x".to_owned()));
    assert!(matches!(rename("x/y", "x/y/z").await, Err(Error::Invalid(_))));
    assert!(matches!(rename("a", "q").await, Err(Error::NotFound(_))));
    assert!(matches!(rename("x/y", "Sent").await, Err(Error::Exists(_))));
    fixture.check().await;
}

#[tokio::test]
async fn renamed_inbox_is_replaced_by_empty_one() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &seen()).await;
    let before = fixture.store.mailbox(ACCOUNT, &MailboxName::inbox()).await.expect("is there");
    fixture.store.rename_mailbox(ACCOUNT, &MailboxName::inbox(), &named("Old")).await.expect("renames");
    let inbox = fixture.store.mailbox(ACCOUNT, &MailboxName::inbox()).await.expect("is there");
    let old = fixture.store.mailbox(ACCOUNT, &named("Old")).await.expect("is there");
    assert_eq!((old.id, inbox.uid_validity), (before.id, before.uid_validity));
    assert!(old.uid_validity > before.uid_validity && inbox.id != old.id);
    let counters = fixture.store.status(ACCOUNT, inbox.id).await.expect("exists");
    assert_eq!((counters.messages, counters.uid_next), (0, 4));
    let delivered = fixture.deliver("next").await;
    assert_eq!((delivered.mailbox, delivered.uid), (inbox.id, uid(4)));
    assert_eq!(fixture.store.status(ACCOUNT, old.id).await.expect("exists").messages, 3);
    fixture.check().await;
}

#[tokio::test]
async fn inbox_cannot_be_deleted_and_subscriptions_remain() {
    let fixture = Fixture::new().await;
    let deleted = fixture.store.delete_mailbox(ACCOUNT, &MailboxName::inbox()).await;
    assert!(matches!(deleted, Err(Error::Invalid(_))));
    fixture.store.delete_mailbox(ACCOUNT, &named("Sent")).await.expect("deletes");
    let subscriptions = fixture.store.subscriptions(ACCOUNT).await.expect("lists");
    assert!(subscriptions.contains(&named("Sent")));
    fixture.store.set_subscribed(ACCOUNT, &named("Sent"), false).await.expect("unsubscribes");
    assert!(!fixture.store.subscriptions(ACCOUNT).await.expect("lists").contains(&named("Sent")));
}

#[tokio::test]
async fn mailboxes_and_subscriptions_are_limited() {
    let fixture = Fixture::new().await;
    // Creating each of these mailboxes also creates its superiors.
    let deepest = |number: usize| named(&format!("{number}{}", "/x".repeat(MAILBOX_NAME_LEVELS - 1)));
    let mut made = 0;
    let refused = loop {
        match fixture.store.create_mailbox(ACCOUNT, &deepest(made), None).await {
            Ok(_) => made += 1,
            Err(error) => break error,
        }
    };
    assert!(matches!(refused, Error::TooLarge(_)), "{refused}");
    let there = names(&fixture).await.len();
    assert!(there <= MAILBOXES_PER_ACCOUNT && there + MAILBOX_NAME_LEVELS > MAILBOXES_PER_ACCOUNT, "{there}");
    for number in there..MAILBOXES_PER_ACCOUNT {
        fixture.store.create_mailbox(ACCOUNT, &named(&format!("flat{number}")), None).await.expect("fits");
    }
    let one_more = fixture.store.create_mailbox(ACCOUNT, &named("flat"), None).await;
    assert!(matches!(one_more, Err(Error::TooLarge(_))));

    let subscribed = fixture.store.subscriptions(ACCOUNT).await.expect("lists").len();
    let fill = async |tx: &mut sterna_storage_kv::Transaction| {
        for number in subscribed..SUBSCRIPTIONS_PER_ACCOUNT {
            tx.set(SUBSCRIPTIONS.key(ACCOUNT, &named(&format!("news{number}"))), Bytes::new());
        }
        Ok(())
    };
    fixture.db.run(fill).await.expect("written");
    let one_more = fixture.store.set_subscribed(ACCOUNT, &named("news"), true).await;
    assert!(matches!(one_more, Err(Error::TooLarge(_))));
    fixture.store.set_subscribed(ACCOUNT, &named("news9999"), false).await.expect("unsubscribes");
    fixture.store.set_subscribed(ACCOUNT, &named("news"), true).await.expect("below the limit again");
}

#[tokio::test]
async fn used_account_id_cannot_be_created_again() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 1, &seen()).await;
    let again = fixture.store.init_account(ACCOUNT, DOMAIN).await;
    assert!(matches!(again, Err(Error::Exists(_))));
    fixture.check().await;
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    let again = fixture.store.init_account(ACCOUNT, DOMAIN).await;
    assert!(matches!(again, Err(Error::Exists(_))));
}

#[tokio::test]
async fn delivery_to_missing_junk_mailbox_creates_it() {
    let fixture = Fixture::new().await;
    let junk = async || {
        let mut junk = delivery(fixture.message("junk", Flags::default()).await);
        junk.target = MailboxTarget::SpecialUse(SpecialUse::Junk);
        fixture.store.deliver(junk).await.expect("delivers").mailbox
    };
    fixture.store.rename_mailbox(ACCOUNT, &named("Junk"), &named("Rubbish")).await.expect("renames");
    let renamed = fixture.store.mailbox(ACCOUNT, &named("Rubbish")).await.expect("is there");
    assert_eq!(junk().await, renamed.id);
    fixture.store.delete_mailbox(ACCOUNT, &named("Rubbish")).await.expect("deletes");
    let created = junk().await;
    let found = fixture.store.mailbox(ACCOUNT, &named("Junk")).await.expect("is there");
    assert_eq!((found.id, found.special_use, found.subscribed), (created, Some(SpecialUse::Junk), true));
    // A mailbox with the standard name is used even if it lacks the special use.
    fixture.store.delete_mailbox(ACCOUNT, &named("Junk")).await.expect("deletes");
    let own = fixture.store.create_mailbox(ACCOUNT, &named("Junk"), None).await.expect("creates");
    assert_eq!(junk().await, own.id);
    fixture.check().await;
}
