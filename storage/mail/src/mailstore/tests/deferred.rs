//! Deferred tasks.

use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::shards::{Duty, WorkSharing};
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{CLEAR_RANGE_KEYS, KeyRange, RangeOptions};
use sterna_storage_types::{Error, ModSeq};

use super::*;
use crate::mailstore::records::change_log::{CHANGE_LOG, TRIMMED_THROUGH};
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::flag_ranges::KEYWORD_TABLES;
use crate::mailstore::records::mailbox::{CountersRecord, MAILBOX_COUNTERS, MAILBOXES};
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, MESSAGES, SUMMARIES};
use crate::mailstore::records::metadata::ANNOTATIONS;
use crate::mailstore::views::load::CHANGE_LOG_COMMITS;

impl Fixture {
    /// Returns the number of keys in the subspace.
    pub(super) async fn keys_in(&self, space: u8) -> usize {
        let mut tx = self.db.begin();
        tx.range(KeyRange::prefix(&[space]), RangeOptions::default()).collect().await.expect("reads").len()
    }

    async fn set_next_uid(&self, mailbox: MailboxId, uid_next: u32) {
        let set = async |tx: &mut sterna_storage_kv::Transaction| {
            let key = MAILBOX_COUNTERS.key(mailbox_key(mailbox));
            let mut record = CountersRecord::decode(&tx.get(&key).await?.expect("exists"))?;
            record.counters.uid_next = uid_next;
            tx.set(key, record.encode());
            Ok(())
        };
        self.db.run(set).await.expect("written");
    }

    /// Returns a time at which messages expunged today are purged.
    pub(super) fn in_two_days() -> Timestamp {
        Timestamp::now().plus(Duration::from_secs(2 * 86_400))
    }
}

#[tokio::test]
async fn expunged_messages_are_deleted_after_retention() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &deleted()).await;
    fixture.append(fixture.inbox, 1, &seen()).await;
    fixture.store.expunge(ACCOUNT, fixture.inbox, None).await.expect("expunges");
    assert_eq!(
        (fixture.keys_in(b'Y').await, fixture.keys_in(b'E').await, fixture.keys_in(b'R').await),
        (3, 4, 4)
    );
    fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
    assert_eq!(
        (fixture.keys_in(b'Y').await, fixture.keys_in(b'E').await, fixture.keys_in(b'R').await),
        (0, 1, 1)
    );
    assert_eq!(fixture.keys_in(b'Z').await, 0);
    let record = fixture.store.record_with_expunged(ACCOUNT, fixture.inbox, uid(1)).await;
    assert!(matches!(record, Err(Error::NotFound(_))));
    fixture.check().await;
}

#[tokio::test]
async fn expunged_messages_are_kept_during_retention() {
    let config = MailStoreConfig { restore_window: Duration::from_secs(14 * 86_400), ..config() };
    let fixture = Fixture::over(Database::new(MemoryEngine::new()), config).await;
    fixture.append(fixture.inbox, 2, &deleted()).await;
    fixture.store.expunge(ACCOUNT, fixture.inbox, None).await.expect("expunges");
    fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
    assert!(fixture.store.record_with_expunged(ACCOUNT, fixture.inbox, uid(2)).await.is_ok());
    fixture
        .store
        .run_due_tasks(Timestamp::now().plus(Duration::from_secs(16 * 86_400)))
        .await
        .expect("works");
    assert_eq!(fixture.keys_in(b'Y').await, 0);
}

#[tokio::test]
async fn deleted_mailbox_is_emptied_then_removed() {
    let fixture = Fixture::new().await;
    let mailbox = fixture.store.create_mailbox(ACCOUNT, &named("gone"), None).await.expect("creates").id;
    let before = fixture.keys_in(b'F').await;
    fixture.append(mailbox, 5, &seen()).await;
    fixture.write_checkpoint(mailbox).await;
    fixture.store.delete_mailbox(ACCOUNT, &named("gone")).await.expect("deletes");
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert_eq!(
        (fixture.keys_in(b'M').await, fixture.keys_in(b'Y').await, fixture.keys_in(b'C').await),
        (0, 5, 0)
    );
    assert_eq!(fixture.keys_in(b'g').await, 0);
    assert!(fixture.store.record_with_expunged(ACCOUNT, mailbox, uid(3)).await.is_ok());
    fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
    for space in [b'Y', b'E', b'R', b'Z', b'X'] {
        assert_eq!(fixture.keys_in(space).await, 0, "{}", char::from(space));
    }
    assert_eq!(fixture.keys_in(b'F').await, before - 1);
    fixture.check().await;
}

#[tokio::test]
async fn deleted_account_leaves_no_keys() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &deleted()).await;
    fixture.write_checkpoint(fixture.inbox).await;
    fixture.store.expunge(ACCOUNT, fixture.inbox, Some(&uids(&[1]))).await.expect("expunges");
    let id = ImportId([7; 16]);
    let message = Some(fixture.message("imported", seen()).await);
    let imported = [ImportedMessage { copy: id, source: id, content: id, message, flags: seen() }];
    fixture.store.import(ACCOUNT, fixture.inbox, &imported, Quota::default()).await.expect("imports");
    assert_eq!(fixture.keys_in(b'J').await, 1);
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    assert_eq!(fixture.store.domain_usage(DOMAIN).await.expect("reads"), 0);
    let late = fixture.store.deliver(delivery(fixture.message("late", seen()).await)).await;
    assert!(matches!(late, Err(Error::NotFound(_))));
    fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
    for space in b"AFGMECYKfRXZgJ" {
        assert_eq!(fixture.keys_in(*space).await, 0, "{}", char::from(*space));
    }
}

#[tokio::test]
async fn purged_domain_leaves_no_counters() {
    let fixture = Fixture::new().await;
    fixture.deliver("counted").await;
    let change =
        AclChange { grantee: Grantee::Domain, is_negative: false, rights: RightsChange::Add(Rights::LOOKUP) };
    fixture.store.change_acl(ACCOUNT, &named("INBOX"), change).await.expect("shares");
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
    fixture.store.purge_domain(DomainId(DOMAIN.0 + 1)).await.expect("purges");
    let remembered = 1 + SpecialUse::STANDARD.len();
    assert_eq!((fixture.keys_in(b'v').await, fixture.keys_in(b'h').await), (1, 1 + remembered));
    fixture.store.purge_domain(DOMAIN).await.expect("purges");
    assert_eq!((fixture.keys_in(b'v').await, fixture.keys_in(b'h').await), (0, remembered));
}

#[tokio::test]
async fn damaged_record_does_not_keep_other_deleted_mail() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &deleted()).await;
    fixture.append(fixture.archive, 3, &deleted()).await;
    fixture.store.expunge(ACCOUNT, fixture.archive, None).await.expect("expunges");
    let damage = async |tx: &mut sterna_storage_kv::Transaction| {
        tx.set(MESSAGES.key(mailbox_key(fixture.inbox), 2), vec![0xff]);
        tx.set(EXPUNGED_MESSAGES.key(mailbox_key(fixture.archive), 2), vec![0xff]);
        // This damaged key sorts before the other tasks.
        tx.set(DeferredTask::Drain { mailbox: mailbox_key(fixture.inbox) }.key().slice(..2), Bytes::new());
        Ok(())
    };
    fixture.db.run(damage).await.expect("written");
    fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
    assert_eq!(fixture.keys_in(b'Y').await, 1, "only the damaged record remains");
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
    assert_eq!((fixture.keys_in(b'M').await, fixture.keys_in(b'Y').await), (0, 0));
    assert_eq!(fixture.keys_in(b'R').await, 2, "damaged records keep their body references");
}

/// More keys than one `clear_range` may clear.
const MANY: u64 = CLEAR_RANGE_KEYS as u64 + 1;

#[tokio::test]
async fn deferred_work_of_any_length_completes() {
    let fixture = Fixture::on_disk().await;
    let mailbox = fixture.store.create_mailbox(ACCOUNT, &named("busy"), None).await.expect("creates").id;
    let fill = async |tx: &mut sterna_storage_kv::Transaction| {
        for number in 1..=MANY {
            tx.set([&b"X"[..], &number.to_be_bytes()[..]].concat(), vec![1]);
            tx.set(CHANGE_LOG.key(mailbox_key(mailbox), ModSeq(number), 0), vec![1]);
            tx.set(SUMMARIES.key(mailbox_key(fixture.inbox), number as u32), vec![1]);
        }
        Ok(())
    };
    fixture.db.run(fill).await.expect("fills");
    while fixture.store.outbox_conversion().advance().await.expect("works") {}
    assert_eq!(fixture.keys_in(b'X').await, 0);
    fixture.store.delete_mailbox(ACCOUNT, &named("busy")).await.expect("deletes");
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert_eq!(fixture.keys_in(b'C').await, 0);
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works");
    assert_eq!(fixture.keys_in(b'E').await, 0);
    fixture.db.close().await;
}

/// The purges of all mailboxes become due at the same midnight, so many purges can be waiting at once.
#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn purges_do_not_delay_other_tasks() {
    let engine = InterceptedEngine::new(MemoryEngine::new(), |call| {
        Box::pin(async move {
            if call == EngineCall::Commit {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            Ok(())
        })
    });
    let config = MailStoreConfig { task_interval: Duration::from_millis(1), ..config() };
    let fixture = Fixture::over(Database::new(engine), config).await;
    let trim = DeferredTask::Trim { mailbox: mailbox_key(fixture.archive) }.key();
    let fill = async |tx: &mut sterna_storage_kv::Transaction| {
        for number in 1..=4_000 {
            tx.set(
                DeferredTask::Purge { day: 1, mailbox: mailbox_key(MailboxId(number)) }.key(),
                Bytes::new(),
            );
        }
        tx.set(trim.clone(), Bytes::new());
        Ok(())
    };
    fixture.db.run(fill).await.expect("fills");
    let tasks = tokio_util::task::TaskTracker::new();
    let stop = tokio_util::sync::CancellationToken::new();
    WorkSharing::alone(&Duty::ALL).spawn(fixture.store.workers(), &tasks, &stop);
    while fixture.db.begin().get(&trim).await.expect("reads").is_some() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(fixture.keys_in(b'Z').await > 0, "the trim task must not wait for all purges");
    while fixture.keys_in(b'Z').await > 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    stop.cancel();
    tasks.close();
    tasks.wait().await;
}

/// An account can have `MANY` mailbox records: a mail client can create and delete that many mailboxes within
/// the retention time.
#[tokio::test]
async fn account_with_many_mailboxes_is_deleted() {
    let fixture = Fixture::on_disk().await;
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    let fill = async |tx: &mut sterna_storage_kv::Transaction| {
        for number in 1..=MANY {
            tx.set(MAILBOXES.key(mailbox_key(MailboxId(number))), vec![1]);
            tx.set(KEYWORD_TABLES.key(mailbox_key(MailboxId(number))), vec![1]);
        }
        Ok(())
    };
    fixture.db.run(fill).await.expect("fills");
    assert_eq!(fixture.store.run_due_tasks(Fixture::in_two_days()).await.expect("works"), 1);
    assert_eq!((fixture.keys_in(b'F').await, fixture.keys_in(b'K').await), (0, 0));
    fixture.db.close().await;
}

#[tokio::test]
async fn long_change_log_is_trimmed() {
    let fixture = Fixture::on_disk().await;
    let kept = CHANGE_LOG_COMMITS as u64;
    let mailbox = fixture.archive;
    for half in [1..=kept, kept + 1..=kept + MANY] {
        let fill = async |tx: &mut sterna_storage_kv::Transaction| {
            for number in half.clone() {
                tx.set(CHANGE_LOG.key(mailbox_key(mailbox), ModSeq(number), 0), vec![1]);
            }
            tx.set(DeferredTask::Trim { mailbox: mailbox_key(mailbox) }.key(), Bytes::new());
            Ok(())
        };
        fixture.db.run(fill).await.expect("fills");
    }
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert_eq!(
        fixture.keys_in(b'C').await as u64,
        kept - 1,
        "the change log is trimmed to the newest changes"
    );
    let low_water = fixture.db.begin().get(&TRIMMED_THROUGH.key(mailbox_key(mailbox))).await.expect("reads");
    assert_eq!(low_water.as_deref(), Some(&(MANY + 1).to_le_bytes()[..]));
    assert_eq!(fixture.keys_in(b'Z').await, 0);
    fixture.db.close().await;
}

#[tokio::test]
async fn abandoned_bulk_insert_is_rolled_back() {
    let fixture = Fixture::new().await;
    let insert = fixture.store.begin_bulk_insert(mailbox_key(fixture.inbox), 10).await.expect("reserves");
    let second = fixture.store.begin_bulk_insert(mailbox_key(fixture.inbox), 10).await;
    assert!(matches!(second, Err(Error::Overloaded(_))));
    // Deliveries continue below the reserved UIDs.
    fixture.deliver("meanwhile").await;
    let place = mailbox_key(fixture.inbox);
    let abandoned = insert.reservation();
    fixture.store.roll_back_bulk_insert(place, abandoned).await.expect("clears");
    let late = fixture.store.finish_bulk_insert(insert, Ok(()), Quota::default()).await;
    assert!(matches!(late, Err(Error::Overloaded(_))));
    assert_eq!(fixture.keys_in(b'Z').await, 0);
    let next = fixture
        .store
        .begin_bulk_insert(mailbox_key(fixture.inbox), 10)
        .await
        .expect("no bulk insert is in progress");
    // Another node resumes its rollback of the old bulk insert.
    fixture.other_node().roll_back_bulk_insert(place, abandoned).await.expect("has nothing to clear");
    fixture
        .store
        .finish_bulk_insert(next, Ok(()), Quota::default())
        .await
        .expect("the rollback did not affect the new bulk insert");
    fixture.check().await;
}

/// A mailbox that has used up its UIDs returns a temporary error, so senders keep their mail and retry.
#[tokio::test]
async fn mailbox_without_uids_refuses_mail_for_now() {
    let fixture = Fixture::new().await;
    fixture.set_next_uid(fixture.inbox, u32::MAX - 2_000).await;
    let insert =
        fixture.store.begin_bulk_insert(mailbox_key(fixture.inbox), 10).await.expect("the gap shrinks");
    fixture.store.finish_bulk_insert(insert, Ok(()), Quota::default()).await.expect("ends");
    fixture.set_next_uid(fixture.inbox, u32::MAX).await;
    let refused = fixture.store.deliver(delivery(fixture.message("late", seen()).await)).await;
    assert!(matches!(refused, Err(Error::Overloaded(_))), "{refused:?}");
}

#[tokio::test]
async fn mailbox_short_of_uids_is_renumbered() {
    let fixture = Fixture::new().await;
    let folder = fixture.store.create_mailbox(ACCOUNT, &named("Lists"), None).await.expect("creates").id;
    for (mailbox, name) in [(fixture.inbox, "INBOX"), (folder, "Lists")] {
        fixture.append(mailbox, 3, &seen()).await;
        let before = fixture.store.mailbox(ACCOUNT, &named(name)).await.expect("exists");
        fixture.set_next_uid(mailbox, u32::MAX - 1).await;
        fixture.append(mailbox, 1, &seen()).await;
        fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
        let after = fixture.store.mailbox(ACCOUNT, &named(name)).await.expect("exists");
        assert!(after.uid_validity > before.uid_validity, "{after:?}");
        assert_eq!(fixture.append(after.id, 1, &seen()).await, [uid(5)]);
    }
    let names: Vec<_> =
        fixture.store.mailboxes(ACCOUNT).await.expect("lists").into_iter().map(|one| one.name).collect();
    assert!(!names.iter().any(|name| name.as_str().starts_with("Renumbering")), "{names:?}");
    assert_eq!(fixture.deliver("next").await.uid, uid(6));
    fixture.check().await;
}

#[tokio::test]
async fn imported_trash_outlasts_renumbering() {
    let fixture = Fixture::new().await;
    let store = &fixture.store;
    let old = store.mailbox(ACCOUNT, &named("Trash")).await.expect("exists").id;
    let id = ImportId([1; 16]);
    let message = Some(fixture.message("imported", seen()).await);
    let imported = [ImportedMessage { copy: id, source: id, content: id, message, flags: seen() }];
    store.import(ACCOUNT, old, &imported, Quota::default()).await.expect("imports");
    fixture.set_next_uid(old, u32::MAX - 1).await;
    fixture.append(old, 1, &seen()).await;
    store.run_due_tasks(Timestamp::now()).await.expect("works");
    let new = store.mailbox(ACCOUNT, &named("Trash")).await.expect("exists").id;
    assert_ne!(new, old);
    let end = Timestamp::from_millis(i64::MAX);
    let expire = async || store.expire(ACCOUNT, new, ExpiryTime { wall: end, store: end }, true).await;
    assert_eq!(expire().await.expect("expires"), 1, "only the message that was not imported");

    // Its user deletes it again.
    for (from, to) in [(new, fixture.inbox), (fixture.inbox, new)] {
        store.move_messages(ACCOUNT, from, to, &UidSet::all()).await.expect("moves");
    }
    assert_eq!(expire().await.expect("expires"), 1);
}

/// The user renames INBOX before the background task has renumbered it.
#[tokio::test]
async fn renamed_inbox_without_uids_accepts_mail() {
    let fixture = Fixture::new().await;
    fixture.set_next_uid(fixture.inbox, u32::MAX).await;
    fixture.store.rename_mailbox(ACCOUNT, &MailboxName::inbox(), &named("Old")).await.expect("renames");
    assert_eq!(fixture.deliver("next").await.uid, uid(1));
    fixture.check().await;
}

#[tokio::test]
async fn empty_bulk_insert_changes_nothing() {
    let fixture = Fixture::new().await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let before = view.snapshot();
    let insert = fixture.store.begin_bulk_insert(mailbox_key(fixture.inbox), 10).await.expect("reserves");
    fixture.store.finish_bulk_insert(insert, Ok(()), Quota::default()).await.expect("ends");
    let after = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("exists");
    assert_eq!((after.uid_next, after.highest_modseq), (before.uid_next, before.highest_modseq));
    assert_eq!(fixture.keys_in(b'Z').await, 0);
    fixture.check().await;
}

#[tokio::test]
async fn outbox_entries_of_earlier_versions_are_deleted() {
    let fixture = Fixture::new().await;
    // Outbox entries as earlier versions wrote them. Key: shard, versionstamp, account, mailbox. Value:
    // version 1, MODSEQ before and after.
    let write = async |tx: &mut sterna_storage_kv::Transaction| {
        for shard in [0, 7, 15] {
            let ids = [ACCOUNT.0.to_be_bytes(), fixture.inbox.0.to_be_bytes()].concat();
            tx.set([&[b'X', shard], &[shard; 10][..], &ids].concat(), vec![1, 4, 5]);
        }
        Ok(())
    };
    fixture.db.run(write).await.expect("writes");
    assert_eq!(fixture.keys_in(b'X').await, 3);
    while fixture.store.outbox_conversion().advance().await.expect("works") {}
    assert_eq!(fixture.keys_in(b'X').await, 0);
}

#[tokio::test]
async fn commits_write_no_outbox() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 1, &seen()).await;
    fixture.deliver("unread").await;
    fixture.store.create_mailbox(ACCOUNT, &named("gone"), None).await.expect("creates");
    fixture.store.delete_mailbox(ACCOUNT, &named("gone")).await.expect("deletes");
    assert_eq!(fixture.keys_in(b'X').await, 0);
}

#[tokio::test]
async fn account_with_very_many_annotations_is_deleted() {
    let fixture = Fixture::on_disk().await;
    let mut tx = fixture.db.begin();
    for mailbox in 0..=sterna_storage_kv::CLEAR_RANGE_KEYS as u64 {
        tx.set(ANNOTATIONS.key(mailbox_key(MailboxId(mailbox)), ACCOUNT, "name"), "");
    }
    tx.commit().await.expect("commits");
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    assert!(fixture.store.status(ACCOUNT, fixture.inbox).await.is_err());
}
