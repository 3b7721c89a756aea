//! Checkpoints: a mailbox opens correctly from its checkpoint after any kind of change, and the counters take
//! precedence over a checkpoint.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use sterna_storage_kv::Transaction;
use sterna_storage_types::Error;

use super::*;
use crate::mailstore::checkpoint::{CHECKPOINT_HEADERS, CHECKPOINT_PARTS};
use crate::mailstore::records::change_log::{CHANGE_LOG, TRIMMED_THROUGH};
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::message::{MESSAGES, StoredMessage};
use crate::mailstore::write::mailbox_edit::{CHECKPOINT_CHECK_MESSAGES, CHECKPOINT_MESSAGES};

impl Fixture {
    async fn write(&self, key: Bytes, value: Option<Bytes>) {
        let write = async |tx: &mut Transaction| {
            match &value {
                Some(value) => tx.set(key.clone(), value.clone()),
                None => tx.clear(key.clone()),
            }
            Ok(())
        };
        self.db.run(write).await.expect("writes");
    }

    async fn opened_cold(&self) -> Vec<(u32, u64, Flags)> {
        flat(&self.other_node().open(ACCOUNT, self.inbox).await.expect("opens").snapshot())
    }

    async fn add_flag(&self, uids: &UidSet, flags: Flags) {
        let add = FlagChange::Add(flags);
        self.store.store_flags(ACCOUNT, self.inbox, uids, &add, None).await.expect("stores");
    }
}

#[tokio::test]
async fn large_mailbox_opens_from_checkpoint() {
    let fixture = Fixture::new().await;
    let count = CHECKPOINT_MESSAGES.max(CHECKPOINT_CHECK_MESSAGES);
    let messages = vec![fixture.message("the same body", Flags::default()).await; count as usize];
    fixture.store.append(ACCOUNT, fixture.inbox, messages, Quota::default()).await.expect("appends");
    assert!(fixture.read_checkpoint(fixture.inbox).await.is_none());
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert_eq!(fixture.read_checkpoint(fixture.inbox).await.expect("was written").len(), count);

    // Change a record directly, without a mailbox commit. The checkpoint does not include this change, so the
    // result shows whether the record or the checkpoint was read.
    let key = MESSAGES.key(mailbox_key(fixture.inbox), 5);
    let value = fixture.db.begin().get(&key).await.expect("reads").expect("is there");
    let mut message = StoredMessage::decode(&value).expect("decodes");
    message.flags.system = sterna_storage_types::SystemFlags::EMPTY.with(SystemFlag::Flagged);
    fixture.write(key, Some(message.encode())).await;
    assert!(fixture.opened_cold().await.iter().all(|(_, _, flags)| *flags == Flags::default()));

    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    fixture.add_flag(&uids(&[7, 8, 900]), deleted()).await;
    fixture.store.expunge(ACCOUNT, fixture.inbox, Some(&uids(&[8]))).await.expect("expunges");
    fixture.deliver("more").await;
    fixture.add_flag(&uids(&[900]), seen()).await;
    assert_eq!(fixture.opened_cold().await, flat(&view.snapshot()));
}

#[tokio::test]
async fn corrupt_checkpoint_is_ignored() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 30, &Flags::default()).await;
    fixture.add_flag(&uids(&[3, 4, 17]), seen()).await;
    let expected = flat(&fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens").snapshot());
    let head = CHECKPOINT_HEADERS.key(mailbox_key(fixture.inbox));
    let part = |number| CHECKPOINT_PARTS.key(mailbox_key(fixture.inbox), number);
    let garbage = Some(Bytes::from_static(b"\x01\x00garbage"));
    let none = [(part(1), None), (part(2), garbage.clone()), (head, garbage)];
    for (key, value) in none {
        fixture.write_checkpoint(fixture.inbox).await;
        assert!(fixture.read_checkpoint(fixture.inbox).await.is_some());
        fixture.write(key.clone(), value).await;
        assert_eq!(fixture.opened_cold().await, expected);
        // Store the value of another block, which is well-formed but wrong under this key.
        let other = fixture.db.begin().get(&part(0)).await.expect("reads");
        fixture.write(part(3), other).await;
        assert_eq!(fixture.opened_cold().await, expected);
    }
    fixture.write_checkpoint(fixture.inbox).await;
    fixture.check().await;
}

#[tokio::test]
async fn checkpoint_older_than_change_log_is_ignored() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 20, &Flags::default()).await;
    fixture.write_checkpoint(fixture.inbox).await;
    fixture.add_flag(&uids(&[2]), seen()).await;
    assert!(fixture.read_checkpoint(fixture.inbox).await.is_some());
    let newest = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("exists").highest_modseq;
    let low_water = Bytes::copy_from_slice(&newest.0.to_le_bytes());
    fixture.write(TRIMMED_THROUGH.key(mailbox_key(fixture.inbox)), Some(low_water)).await;
    fixture.write(CHANGE_LOG.key(mailbox_key(fixture.inbox), newest, 0), None).await;
    assert!(fixture.read_checkpoint(fixture.inbox).await.is_none());
    fixture.check().await;
}

#[tokio::test]
async fn deleted_mailbox_gets_no_checkpoint() {
    let fixture = Fixture::new().await;
    let mailbox = fixture.store.create_mailbox(ACCOUNT, &named("gone"), None).await.expect("creates").id;
    fixture.append(mailbox, 10, &Flags::default()).await;
    let place = mailbox_key(mailbox);
    let work = DeferredTask::Checkpoint { mailbox: mailbox_key(mailbox) };
    fixture.write(work.key(), Some(Bytes::new())).await;
    fixture.store.delete_mailbox(ACCOUNT, &named("gone")).await.expect("deletes");
    assert!(matches!(fixture.store.write_checkpoint(place, None).await, Err(Error::NotFound(_))));
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert!(fixture.db.begin().get(&work.key()).await.expect("reads").is_none());
    assert!(
        fixture.db.begin().get(&CHECKPOINT_HEADERS.key(mailbox_key(mailbox))).await.expect("reads").is_none()
    );
}

// The mailbox after each commit, by MODSEQ.
type History = Arc<Mutex<HashMap<u64, Vec<(u32, u64, Flags)>>>>;

async fn change_for_a_while(fixture: &Fixture, history: &History) {
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let remember = || {
        let snapshot = view.snapshot();
        history.lock().insert(snapshot.highest_modseq.0, flat(&snapshot));
    };
    remember();
    for round in 0..60u32 {
        let some: UidSet = (1..400).filter(|value| value % 11 == round % 11).filter_map(Uid::new).collect();
        match round % 4 {
            0 => fixture.add_flag(&some, deleted()).await,
            1 => fixture.add_flag(&some, "$Key".parse().map(tagged).expect("an atom")).await,
            2 => drop(fixture.store.expunge(ACCOUNT, fixture.inbox, Some(&some)).await.expect("expunges")),
            _ => drop(fixture.deliver("more").await),
        }
        remember();
        tokio::task::yield_now().await;
    }
}

fn tagged(keyword: sterna_storage_types::Keyword) -> Flags {
    Flags { keywords: [keyword].into(), ..Flags::default() }
}

async fn read_while_it_changes(fixture: Fixture) {
    fixture.append(fixture.inbox, 300, &Flags::default()).await;
    let fixture = Arc::new(fixture);
    let history = History::default();
    let stop = Arc::new(AtomicBool::new(false));
    let reader = tokio::spawn({
        let fixture = fixture.clone();
        let stop = stop.clone();
        async move {
            let mut seen = Vec::new();
            while !stop.load(Ordering::Acquire) {
                let snapshot = load::load(&fixture.db, mailbox_key(fixture.inbox)).await.expect("reads");
                seen.push((snapshot.highest_modseq.0, flat(&snapshot)));
                tokio::task::yield_now().await;
            }
            seen
        }
    });
    let checkpoint_task = tokio::spawn({
        let fixture = fixture.clone();
        let stop = stop.clone();
        async move {
            let head = CHECKPOINT_HEADERS.key(mailbox_key(fixture.inbox));
            while !stop.load(Ordering::Acquire) {
                let known = fixture.db.begin().get(&head).await.expect("reads");
                // Alternately delete and write the checkpoint, so that the reader sometimes has to load the
                // mailbox from the message records.
                match known {
                    Some(_) => fixture.write(head.clone(), None).await,
                    None => fixture.write_checkpoint(fixture.inbox).await,
                }
                tokio::task::yield_now().await;
            }
        }
    });
    change_for_a_while(&fixture, &history).await;
    stop.store(true, Ordering::Release);
    checkpoint_task.await.expect("joins");
    let seen = reader.await.expect("joins");
    assert!(!seen.is_empty());
    for (modseq, messages) in seen {
        assert_eq!(Some(&messages), history.lock().get(&modseq), "as of MODSEQ {modseq}");
    }
    fixture.check().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changing_mailbox_opens_at_one_version() {
    read_while_it_changes(Fixture::new().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changing_mailbox_on_disk_opens_at_one_version() {
    read_while_it_changes(Fixture::on_disk().await).await;
}
