//! Single damages, with the exact result of their repair.

use sterna_storage_directory::Account;
use sterna_storage_kv::KeyRange;
use sterna_storage_mail::mailstore::{AclChange, Grantee, MailboxName, Rights, RightsChange};
use sterna_storage_types::{AccountId, ClusterKey, Error, Flags, MailboxKey, Secret, SystemFlag};

use super::installation::{Installation, pairs};
use crate::ALL_TABLES;
use crate::consistency::{Lost, Subject};

fn named(name: &str) -> MailboxName {
    name.parse().unwrap()
}

/// Returns an installation in which ann has two packed messages in `Work/Plans`.
async fn filled() -> (Installation, MailboxKey) {
    let it = Installation::new().await;
    let account = it.create_account("ann@a.example").await.unwrap();
    let mailbox = it.mail.create_mailbox(account, &named("Work/Plans"), None).await.unwrap().id;
    let mailbox = MailboxKey { account, mailbox };
    it.append(mailbox, b"first", Flags::system(&[SystemFlag::Seen])).await;
    it.append(mailbox, b"second", Flags::default()).await;
    it.bodies.pack_once().await.unwrap();
    (it, mailbox)
}

/// Loses these tables, repairs and starts. Also returns the losses of a subject.
async fn without(it: &Installation, tables: &[&str], subject: Subject) -> (Installation, Vec<Lost>) {
    let mut pairs = pairs(&it.db).await;
    pairs.retain(|key, _| !tables.contains(&ALL_TABLES.find(key).unwrap().name));
    let stopped = it.with_pairs(&pairs).await;
    assert_ne!(stopped.check().await, [""; 0], "{tables:?}");
    let losses = stopped.repair(&[]).await.unwrap().into_iter().filter_map(|finding| finding.loss);
    let lost = losses.filter(|loss| loss.of == subject).map(|loss| loss.what).collect();
    assert_eq!(stopped.check().await, [""; 0], "{tables:?}");
    (stopped.start().await, lost)
}

#[tokio::test]
async fn lost_records_return_from_references_and_objects() {
    let (it, mailbox) = filled().await;
    let messages = it.messages(mailbox).await;
    let first = Subject::Message(mailbox, *messages.keys().next().unwrap());
    let cases: [(&[&str], &[Lost]); 3] = [
        (&["MESSAGES"], &[Lost::Flags]),
        (&["REFERENCES", "MAILBOX_COUNTERS", "USED_OCTETS", "DOMAIN_USAGES"], &[]),
        (&["BODIES", "SEGMENTS", "SEGMENT_BODIES", "DOMAIN_KEYS", "REFERENCES"], &[]),
    ];
    for (tables, expected) in cases {
        let (repaired, lost) = without(&it, tables, first).await;
        repaired.collect_garbage().await;
        assert_eq!((repaired.messages(mailbox).await, &lost[..]), (messages.clone(), expected), "{tables:?}");
    }
    let (repaired, lost) = without(&it, &["MESSAGES", "REFERENCES"], first).await;
    assert_eq!((repaired.messages(mailbox).await.len(), lost), (0, vec![Lost::Message]));
}

#[tokio::test]
async fn lost_mailbox_returns_with_its_mail() {
    let (it, mailbox) = filled().await;
    let recovered = format!("Recovered {}", mailbox.mailbox);
    for (tables, name) in [(&["MAILBOXES"][..], "Work/Plans"), (&["MAILBOXES", "MAILBOX_NAMES"], &recovered)]
    {
        let (repaired, lost) = without(&it, tables, Subject::Mailbox(mailbox)).await;
        assert_eq!(repaired.mail.mailbox_id(mailbox.account, &named(name)).await.unwrap(), mailbox.mailbox);
        assert_eq!(
            (repaired.messages(mailbox).await, lost),
            (it.messages(mailbox).await, vec![Lost::MailboxName])
        );
    }
}

#[tokio::test]
async fn lost_account_returns_suspended_with_its_mail() {
    let (it, mailbox) = filled().await;
    let recovered = format!("recovered-{}@a.example", mailbox.account);
    let cases = [
        (&["ACCOUNTS", "DOMAINS"][..], "ann@a.example"),
        (&["ACCOUNTS", "ADDRESSES", "NEXT_ID"], &recovered),
    ];
    for (tables, address) in cases {
        let (repaired, lost) = without(&it, tables, Subject::Account(mailbox.account)).await;
        let account =
            repaired.directory.account_by_address(&address.parse().unwrap()).await.unwrap().unwrap();
        assert_eq!((account.id, account.enabled, lost), (mailbox.account, false, vec![Lost::Account]));
        assert_eq!(repaired.messages(mailbox).await, it.messages(mailbox).await);
    }
}

#[tokio::test]
async fn former_holder_of_address_returns_without_password() {
    let it = Installation::new().await;
    let former = it.create_account("ann@a.example").await.unwrap();
    let with_password = |account: &mut Account| {
        account.password_hash = Some(Secret::new("hash".into()));
        Ok(())
    };
    it.directory.update_account(former, with_password).await.unwrap();
    let mut stale = pairs(&it.db).await;
    stale.retain(|key, _| ALL_TABLES.find(key).unwrap().name == "ACCOUNTS");
    it.directory.delete_account(former).await.unwrap();
    it.create_account("ann@a.example").await.unwrap();
    let mut pairs = pairs(&it.db).await;
    pairs.retain(|key, _| ALL_TABLES.find(key).unwrap().name != "DELETED_ACCOUNTS");
    pairs.extend(stale);
    let stopped = it.with_pairs(&pairs).await;
    stopped.repair(&[]).await.unwrap();
    let account = stopped.start().await.directory.account(former).await.unwrap().unwrap();
    assert_eq!(account.address.to_string(), format!("recovered-{former}@a.example"));
    assert_eq!((account.enabled, account.password_hashes().count()), (false, 0));
}

#[tokio::test]
async fn mailbox_without_its_list_inherits_no_right() {
    let (it, mailbox) = filled().await;
    let bob: AccountId = it.create_account("bob@a.example").await.unwrap();
    for (name, rights) in [("Work", Rights::ALL), ("Work/Plans", Rights::NONE)] {
        let change = AclChange {
            grantee: Grantee::Account(bob),
            is_negative: false,
            rights: RightsChange::Replace(rights),
        };
        it.mail.change_acl(mailbox.account, &named(name), change).await.unwrap();
    }
    let mut pairs = pairs(&it.db).await;
    let list = pairs.keys().rfind(|key| ALL_TABLES.find(key).unwrap().name == "ACLS").unwrap().clone();
    pairs.remove(&list);
    let stopped = it.with_pairs(&pairs).await;
    stopped.repair(&[KeyRange::key(&list)]).await.unwrap();
    let mail = stopped.start().await.mail;
    assert_eq!(mail.rights(bob, mailbox.account, &named("Work")).await.unwrap(), Rights::ALL);
    assert_eq!(mail.rights(bob, mailbox.account, &named("Work/Plans")).await.unwrap(), Rights::NONE);
}

#[tokio::test]
async fn wrong_cluster_key_removes_no_body() {
    let (it, _) = filled().await;
    let before = pairs(&it.db).await;
    let mut stopped = it.with_pairs(&before).await;
    stopped.key = ClusterKey::random();
    assert!(matches!(stopped.repair(&[]).await, Err(Error::Invalid(_))));
    assert!(pairs(&stopped.databases.mail).await == before);
}
