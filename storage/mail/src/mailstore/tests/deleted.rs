//! Restore of deleted messages, and the legal hold.

use futures::TryStreamExt as _;
use sterna_storage_kv::key::subspace;
use sterna_storage_types::Error;

use super::*;
use crate::mailstore::commands::copy_move::TRANSFER_STEP_MESSAGES;
use crate::mailstore::commands::retain::UPLOAD_OCTETS_PER_DAY;
use crate::mailstore::records::hold::{HoldSummary, LEGAL_HOLDS};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

impl Fixture {
    async fn restorable(&self, mailbox: MailboxId) -> Vec<Uid> {
        let messages = self.store.deleted_messages(mailbox_key(mailbox), None, false);
        messages.map_ok(|message| message.record.uid).try_collect().await.expect("lists")
    }

    async fn run_tasks_after(&self, days: u32) {
        self.store.run_due_tasks(Timestamp::now().plus(DAY * days)).await.expect("done");
    }
}

#[tokio::test]
async fn expunged_messages_return_once_with_their_flags() {
    let fixture = Fixture::new().await;
    let store = &fixture.store;
    let inbox = fixture.inbox;
    let mut flags = seen();
    flags.keywords.insert("work".parse().expect("a keyword"));
    let marked = Flags { system: flags.system.union(deleted().system), ..flags.clone() };
    let count = TRANSFER_STEP_MESSAGES + 2;
    let gone = fixture.append(inbox, count, &marked).await;
    let moved = fixture.append(inbox, 1, &seen()).await;
    let other = store.create_mailbox(ACCOUNT, &named("Other"), None).await.expect("made").id;
    store.move_messages(ACCOUNT, inbox, other, &moved.iter().copied().collect()).await.expect("moved");
    store.expunge(ACCOUNT, inbox, None).await.expect("expunged");
    assert_eq!(fixture.restorable(inbox).await, gone);
    let newest = store.deleted_messages(mailbox_key(inbox), Some(gone[2]), true);
    let newest: Vec<_> = newest.map_ok(|message| message.record.uid).try_collect().await.expect("lists");
    assert_eq!(newest, [gone[1], gone[0]]);
    let listed = store.deleted_mail(ACCOUNT).await.expect("lists");
    assert_eq!(
        listed.iter().map(|one| (one.mailbox, one.messages)).collect::<Vec<_>>(),
        [(inbox, count as u64)]
    );

    let all = [gone, moved].concat();
    let full = Quota { account_octets: Some(1), ..Quota::default() };
    assert!(matches!(store.restore(mailbox_key(inbox), &all, other, full).await, Err(Error::OverQuota(_))));
    for restored in [count as u64, 0] {
        let done = store.restore(mailbox_key(inbox), &all, other, Quota::default()).await;
        assert_eq!(done.expect("restored"), restored);
    }
    assert_eq!(store.deleted_mail(ACCOUNT).await.expect("lists"), []);

    // Purging the old records does not delete the bodies.
    fixture.run_tasks_after(20).await;
    assert_eq!(fixture.keys_in(subspace::EXPUNGED).await, 0);
    fixture.bodies.run_gc().await.expect("collects");
    let records: Vec<_> =
        store.records(ACCOUNT, other, uid(2)..=Uid::MAX).try_collect().await.expect("lists");
    assert_eq!(records.len(), count);
    for (_, record) in records {
        assert_eq!(record.flags, flags);
        assert_eq!(store.read(&record).await.expect("a body").len(), record.size_octets);
    }
    fixture.check().await;
}

#[tokio::test]
async fn deleted_mailbox_can_be_restored_at_once() {
    let fixture = Fixture::new().await;
    let store = &fixture.store;
    let work = store.create_mailbox(ACCOUNT, &named("Work"), None).await.expect("made").id;
    let uids = fixture.append(work, 3, &seen()).await;
    store.delete_mailbox(ACCOUNT, &named("Work")).await.expect("deleted");
    assert_eq!(store.begin_restore(mailbox_key(work)).await.expect("retained"), named("Work"));
    assert_eq!(fixture.restorable(work).await, uids);
    let restored = store.restore(mailbox_key(work), &uids, fixture.inbox, Quota::default()).await;
    assert_eq!(restored.expect("restored"), 3);
    fixture.run_tasks_after(20).await;
    assert!(matches!(store.begin_restore(mailbox_key(work)).await, Err(Error::NotFound(_))));
    assert_eq!(store.usage(ACCOUNT).await.expect("read").messages, 3);
    fixture.check().await;
}

#[tokio::test]
async fn earlier_release_ends_no_named_hold() {
    let fixture = Fixture::new().await;
    let store = &fixture.store;
    let since = store.begin_hold(ACCOUNT, "case 1", "legal").await.expect("held").list[0].since;
    let mut tx = fixture.db.begin();
    LEGAL_HOLDS.at(ACCOUNT).set(&mut tx, &HoldSummary { since, reason: "case 2".to_owned() });
    tx.commit().await.expect("commits");
    let holds = store.begin_hold(ACCOUNT, "case 3", "legal").await.expect("held");
    assert_eq!(holds.names(), ["case 3", "case 2", "case 1"]);

    let mut tx = fixture.db.begin();
    LEGAL_HOLDS.at(ACCOUNT).clear(&mut tx);
    tx.commit().await.expect("commits");
    assert_eq!(store.holds(ACCOUNT).await.expect("read"), holds);
}

#[tokio::test]
async fn legal_hold_stops_purge_until_it_ends() {
    let fixture = Fixture::new().await;
    let store = &fixture.store;
    let inbox = fixture.inbox;
    let work = store.create_mailbox(ACCOUNT, &named("Work"), None).await.expect("made").id;
    let in_inbox = fixture.append(inbox, 2, &deleted()).await;
    let in_work = fixture.append(work, 2, &seen()).await;
    store.expunge(ACCOUNT, inbox, None).await.expect("expunged");
    for name in ["case 1", "case 2"] {
        store.begin_hold(ACCOUNT, name, "legal").await.expect("held");
    }
    store.release_hold(ACCOUNT, Some("case 2"), "legal").await.expect("released");
    store.delete_mailbox(ACCOUNT, &named("Work")).await.expect("deleted");
    store.retain(ACCOUNT, inbox, fixture.message("upload", seen()).await).await.expect("uploaded");
    for days in [0, 20, 40, 400] {
        fixture.run_tasks_after(days).await;
        assert_eq!(fixture.restorable(inbox).await, in_inbox, "after {days} days");
        assert_eq!(fixture.restorable(work).await, in_work, "after {days} days");
    }
    assert_eq!(fixture.keys_in(subspace::WORK).await, 2, "one purge for each mailbox");
    assert_eq!(fixture.keys_in(subspace::EXPUNGED).await, 4, "the hold does not keep the upload");

    store.release_hold(ACCOUNT, None, "legal").await.expect("ended");
    assert!(!store.holds(ACCOUNT).await.expect("read").is_held());
    fixture.run_tasks_after(420).await;
    assert_eq!(fixture.keys_in(subspace::EXPUNGED).await, 0);
    fixture.check().await;
}

#[tokio::test]
async fn uploads_are_limited_and_never_restored() {
    let fixture = Fixture::new().await;
    let text = "x".repeat(UPLOAD_OCTETS_PER_DAY as usize / 3);
    let upload =
        async || fixture.store.retain(ACCOUNT, fixture.inbox, fixture.message(&text, seen()).await).await;
    for _ in 0..2 {
        upload().await.expect("within the limit");
    }
    let _at_the_limit = upload().await;
    assert!(matches!(upload().await, Err(Error::OverQuota(_))));
    assert_eq!(fixture.restorable(fixture.inbox).await, []);
}
