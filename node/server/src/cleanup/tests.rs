//! Tests of what outlasts a deleted account or domain, and for how long.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_directory::{ACCOUNT_RETENTION, Account, NewAccount, NewDomain};
use sterna_storage_mail::mailstore::{Delivery, MailboxTarget, NewMessage, Quota, SpecialUse};
use sterna_storage_types::{Flags, OperationId};

use super::domains::{DOMAIN_KEY_RETENTION, remove_domains};
use super::*;

const HOUR: Duration = Duration::from_secs(60 * 60);

/// Creates three domains, and an account in the first one with 300 octets of mail.
async fn create_ann(stores: &Stores) -> Arc<Account> {
    for name in ["a.example", "b.example", "c.example"] {
        stores.directory.create_domain(NewDomain::named(name.parse().expect("name"))).await.expect("made");
    }
    let new = NewAccount::at("ann@a.example".parse().expect("address"));
    let mailboxes = |id, domain| stores.mail.init_account(id, domain);
    let ann = stores.directory.create_account(new, mailboxes).await.expect("made");
    deliver(stores, &ann).await.expect("delivered");
    ann
}

async fn deliver(stores: &Stores, account: &Account) -> Result<()> {
    let message = NewMessage {
        body: stores.bodies.write(account.domain, &[b'x'; 300]).await?.into(),
        local_header: Bytes::new(),
        summary: Bytes::new(),
        flags: Flags::default(),
        internal_date: Timestamp::from_millis(0),
    };
    let delivery = Delivery {
        arrival: None,
        operation: OperationId::random(),
        account: account.id,
        target: MailboxTarget::SpecialUse(SpecialUse::Junk),
        message,
        limits: Quota::default(),
    };
    stores.mail.deliver(delivery).await.map(drop)
}

/// Runs the cleanup of accounts, and returns the usage of the account's domain.
async fn usage_after_cleanup(stores: &Stores, account: &Account) -> u64 {
    stores.mail.settle_accounts(&stores.directory, Shards::all().owned()).await.expect("settled");
    remove_accounts(stores).await.expect("removed");
    stores.mail.domain_usage(account.domain).await.expect("reads")
}

#[tokio::test]
async fn cleanup_removes_deleted_accounts_and_domains() {
    let folder = tempfile::tempdir().expect("a folder");
    let stores = Stores::in_memory(folder.path()).await;
    let name: sterna_storage_types::DomainName = "a.example".parse().expect("name");
    stores.directory.create_domain(NewDomain::named(name.clone())).await.expect("made");
    let new = NewAccount::at("ann@a.example".parse().expect("address"));
    let mailboxes = |id, domain| stores.mail.init_account(id, domain);
    let ann = stores.directory.create_account(new, mailboxes).await.expect("made");
    assert!(!stores.mail.mailboxes(ann.id).await.expect("lists").is_empty());
    stores.directory.delete_account(ann.id).await.expect("deleted");
    stores.directory.delete_domain(&name).await.expect("deleted");
    remove_accounts(&stores).await.expect("removed");
    let inbox = "INBOX".parse().expect("a name");
    assert!(stores.mail.mailbox(ann.id, &inbox).await.is_err(), "the mailboxes must be unreadable");
    stores.mail.run_due_tasks(Timestamp::now()).await.expect("works");
    let left = stores.mail.mailboxes(ann.id).await;
    assert!(left.is_err() || left.is_ok_and(|left| left.is_empty()), "the mail must be removed");
    assert!(stores.directory.deleted_accounts(None, 10).await.expect("lists").is_empty());
    remove_domains(&stores, Timestamp::now()).await.expect("cleanup runs");
    assert_eq!(
        stores.directory.deleted_domains().await.expect("lists").len(),
        1,
        "the key must be kept during the retention period"
    );
    let later = Timestamp::now().plus(DOMAIN_KEY_RETENTION);
    remove_domains(&stores, later).await.expect("removed");
    assert!(stores.directory.deleted_domains().await.expect("lists").is_empty());
}

#[tokio::test]
async fn closed_account_is_kept_without_counting() {
    let folder = tempfile::tempdir().expect("a folder");
    let stores = Stores::in_memory(folder.path()).await;
    let directory = &stores.directory;
    let ann = create_ann(&stores).await;
    let new = NewAccount::at("bob@a.example".parse().expect("address"));
    let bob = directory.create_account(new, |id, domain| stores.mail.init_account(id, domain)).await;
    deliver(&stores, &bob.expect("made")).await.expect("delivered");

    directory.close_account(ann.id).await.expect("closed");
    stores.directory_db.advance_clock(ACCOUNT_RETENTION - HOUR).await.expect("advanced");
    assert_eq!(usage_after_cleanup(&stores, &ann).await, 300);
    assert!(matches!(deliver(&stores, &ann).await, Err(Error::NotFound(_))));
    let closed = directory.restorable_account(&ann.address, None).await.expect("kept");
    directory.reopen_account(&closed).await.expect("reopened");
    stores.directory_db.advance_clock(2 * HOUR).await.expect("advanced");
    assert_eq!(usage_after_cleanup(&stores, &ann).await, 600);

    directory.close_account(ann.id).await.expect("closed");
    let closed = directory.restorable_account(&ann.address, None).await.expect("kept");
    stores.directory_db.advance_clock(ACCOUNT_RETENTION + HOUR).await.expect("advanced");
    assert_eq!(usage_after_cleanup(&stores, &ann).await, 300);
    assert!(matches!(directory.reopen_account(&closed).await, Err(Error::NotFound(_))));
    assert!(stores.mail.mailbox(ann.id, &"INBOX".parse().expect("a name")).await.is_err());
}

#[tokio::test]
async fn moved_account_takes_usage_and_keeps_keys() {
    let folder = tempfile::tempdir().expect("a folder");
    let stores = Stores::in_memory(folder.path()).await;
    let directory = &stores.directory;
    let first = create_ann(&stores).await;
    let mut ann = first.clone();
    for (to, octets) in [("ann@b.example", 600), ("ann@a.example", 900), ("ann@c.example", 1200)] {
        let moved =
            directory.rename_account(&ann.address, &to.parse().expect("address")).await.expect("moved");
        let (left, delivered) = tokio::join!(usage_after_cleanup(&stores, &ann), deliver(&stores, &ann));
        delivered.expect("delivered");
        assert_eq!((left, usage_after_cleanup(&stores, &moved).await), (0, octets));
        ann = moved;
    }
    let kept_after_deleting = async |name: &str| {
        directory.delete_domain(&name.parse().expect("name")).await.expect("deleted");
        let later = stores.directory_db.now().await.expect("reads").plus(DOMAIN_KEY_RETENTION + HOUR);
        remove_domains(&stores, later).await.expect("runs");
        directory.deleted_domains().await.expect("lists").len()
    };
    assert_eq!([kept_after_deleting("a.example").await, kept_after_deleting("b.example").await], [1, 2]);
    stores.bodies.write(first.domain, b"x").await.expect("the key exists");
    directory.delete_account(ann.id).await.expect("deleted");
    assert_eq!(kept_after_deleting("c.example").await, 2, "the mail with the keys of two is not removed yet");
    remove_accounts(&stores).await.expect("removed");
    stores.mail.run_due_tasks(Timestamp::now()).await.expect("works");
    let later = Timestamp::now().plus(DOMAIN_KEY_RETENTION + HOUR);
    assert!(remove_domains(&stores, later).await.expect("runs"));
    assert!(stores.bodies.write(first.domain, b"x").await.is_err());
}

#[tokio::test]
async fn password_link_expires_by_store_clock() {
    let folder = tempfile::tempdir().expect("a folder");
    let stores = Stores::in_memory(folder.path()).await;
    let ann = create_ann(&stores).await;
    let secret = stores.directory.create_password_link(&ann, None, None, HOUR).await.expect("made");
    let check = || stores.directory.account_of_password_link(ann.id, secret.expose());
    check().await.expect("valid");
    stores.directory_db.advance_clock(2 * HOUR).await.expect("advanced");
    assert!(matches!(check().await, Err(Error::NotFound(_))));
}
