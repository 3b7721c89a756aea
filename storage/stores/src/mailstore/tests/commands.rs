//! Behaviour of single commands.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::{StreamExt, TryStreamExt};
use parking_lot::Mutex;
use sterna_storage_kv::engine::TRANSACTION_LIFETIME;
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_types::{Error, ModSeq, OperationId};
use tokio::time::Instant;

use super::*;
use crate::mailstore::message::KEYWORDS_PER_MESSAGE;

#[tokio::test]
async fn keywords_per_message_are_limited() {
    let house = Fixture::new().await;
    house.append(house.inbox, 1, &Flags::default()).await;
    let some = |numbers: std::ops::Range<usize>| Flags {
        keywords: numbers.map(|number| format!("k{number}").parse().expect("an atom")).collect(),
        ..Flags::default()
    };
    let all = uids(&[1]);
    let add = async |flags: Flags| {
        house.store.store_flags(ACCOUNT, house.inbox, &all, &FlagChange::Add(flags), None).await
    };
    add(some(0..KEYWORDS_PER_MESSAGE)).await.expect("fit");
    assert!(matches!(add(some(200..201)).await, Err(Error::TooLarge(_))));
    add(some(0..1)).await.expect("adds nothing new");
    house.check().await;
}

/// Each round trip to the voters takes 20 ms, as it would from another region.
#[tokio::test]
async fn distant_node_changes_and_copies_scattered_messages() {
    const MESSAGES: u32 = 600;
    let (is_distant, begun) = (Arc::<AtomicBool>::default(), Arc::new(Mutex::new(Instant::now())));
    let (distant, since) = (is_distant.clone(), begun.clone());
    let engine = InterceptedEngine::new(MemoryEngine::new(), move |call| {
        let (is_distant, since) = (distant.load(Ordering::SeqCst), since.clone());
        Box::pin(async move {
            if is_distant {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            if call == EngineCall::ReadVersion {
                *since.lock() = Instant::now();
            }
            if since.lock().elapsed() > TRANSACTION_LIFETIME { Err(Error::TooOld) } else { Ok(()) }
        })
    });
    let house = Fixture::over(Database::new(engine), config()).await;
    house.append(house.inbox, MESSAGES as usize, &Flags::default()).await;
    let scattered: UidSet = (1..=MESSAGES).step_by(2).map(uid).collect();
    tokio::time::pause();
    is_distant.store(true, Ordering::SeqCst);
    let change = FlagChange::Add(seen());
    let stored = house.store.store_flags(ACCOUNT, house.inbox, &scattered, &change, None).await;
    assert_eq!(stored.expect("stores").changed.len(), MESSAGES as usize / 2);
    let to = (house.inbox, house.archive);
    let copied = house.store.copy(ACCOUNT, to, &scattered, Quota::default()).await.expect("copies");
    assert_eq!(copied.source, scattered.iter().collect::<Vec<_>>());
    is_distant.store(false, Ordering::SeqCst);
    house.check().await;
}

fn tagged(keyword: &str) -> Flags {
    Flags { keywords: [keyword.parse().expect("an atom")].into(), ..Flags::default() }
}

#[tokio::test]
async fn delivered_message_returns_unchanged() {
    let house = Fixture::new().await;
    let delivered = house.deliver("Subject: x\r\n\r\nbody\r\n").await;
    let record = house.store.record(ACCOUNT, house.inbox, delivered.uid).await.expect("is there");
    let whole = b"Delivered-To: a@example.org\r\nSubject: x\r\n\r\nbody\r\n";
    assert_eq!((record.size_octets, record.local_header_octets), (whole.len() as u64, 29));
    let reader = house.store.read(&record).await.expect("opens");
    assert_eq!(&reader.read_all(0..u64::MAX).await.expect("reads")[..], whole);
    for (start, end) in [(0, 5), (10, 40), (29, 33), (40, 1000), (1000, 2000), (7, 7)] {
        let part = reader.read_all(start..end).await.expect("reads");
        let wanted = &whole[(start as usize).min(whole.len())..(end as usize).min(whole.len())];
        assert_eq!(&part[..], wanted, "{start}..{end}");
    }
    let summary = house.store.summary(ACCOUNT, house.inbox, delivered.uid).await.expect("reads");
    assert_eq!(summary.as_deref(), Some(&b"summary of Subject: x\r\n\r\nbody\r\n"[..]));
    house.check().await;
}

#[tokio::test]
async fn repeated_delivery_stores_one_message() {
    let house = Fixture::new().await;
    let mut once = delivery(house.message("once", Flags::default()).await);
    once.operation = OperationId::derived(&[b"once"]);
    let first = house.store.deliver(once.clone()).await.expect("delivers");
    let (second, third) = tokio::join!(house.store.deliver(once.clone()), house.store.deliver(once));
    assert_eq!((second.expect("repeats"), third.expect("repeats")), (first, first));
    assert_eq!(house.store.status(ACCOUNT, house.inbox).await.expect("exists").messages, 1);
}

#[tokio::test]
async fn failed_delivery_does_not_affect_others() {
    let house = Fixture::new().await;
    let mut deliveries = Vec::new();
    for number in 0..20 {
        let mut delivery = delivery(house.message("x", Flags::default()).await);
        if number % 5 == 0 {
            delivery.limits.account_octets = Some(1);
        }
        deliveries.push(house.store.deliver(delivery));
    }
    let results = futures::future::join_all(deliveries).await;
    let refused = results.iter().filter(|result| matches!(result, Err(Error::OverQuota(_)))).count();
    assert_eq!((refused, results.iter().filter(|result| result.is_ok()).count()), (4, 16));
    house.check().await;
}

#[tokio::test]
async fn append_and_copy_respect_quota() {
    let house = Fixture::new().await;
    let one = house.message("0123456789", Flags::default()).await;
    let size = one.size_octets();
    let limits = Quota { account_octets: Some(size * 2), domain_octets: Some(size * 3) };
    let append = async || {
        let messages = vec![house.message("0123456789", Flags::default()).await];
        house.store.append(ACCOUNT, house.inbox, messages, limits).await
    };
    assert!(append().await.is_ok() && append().await.is_ok());
    assert!(matches!(append().await, Err(Error::OverQuota(_))));
    let copied = house.store.copy(ACCOUNT, (house.inbox, house.archive), &UidSet::all(), limits).await;
    assert!(matches!(copied, Err(Error::OverQuota(_))));
    house.check().await;
}

#[tokio::test]
async fn store_flags_respects_unchanged_since() {
    let house = Fixture::new().await;
    house.append(house.inbox, 3, &Flags::default()).await;
    let view = house.store.open(ACCOUNT, house.inbox).await.expect("opens");
    let before = view.snapshot();
    let store = async |set: &[u32], change, since| {
        house.store.store_flags(ACCOUNT, house.inbox, &uids(set), &change, since).await.expect("stores")
    };
    let first = store(&[1, 9], FlagChange::Add(tagged("$Work")), None).await;
    assert_eq!(first.changed.len(), 1);
    let second = store(&[1, 2], FlagChange::Add(seen()), Some(before.highest_modseq)).await;
    assert_eq!((second.modified, second.changed.len()), (uids(&[1]), 1));
    // Adding flags that are already set changes nothing, so the MODSEQ stays.
    assert!(store(&[1], FlagChange::Add(tagged("$WORK")), None).await.changed.is_empty());
    let now = view.snapshot();
    assert_eq!(now.keywords().len(), 1);
    assert_eq!(now.by_sequence(1).expect("there").flags.keywords.len(), 1);
    assert_eq!(before.diff(&now).flags, [1, 2]);
    store(&[1], FlagChange::Remove(tagged("$work")), None).await;
    store(&[1], FlagChange::Replace(deleted()), None).await;
    assert_eq!(**view.snapshot().by_sequence(1).expect("there").flags, deleted());
    house.check().await;
}

#[tokio::test]
async fn expunged_message_stays_readable_while_retained() {
    let house = Fixture::new().await;
    house.append(house.inbox, 3, &deleted()).await;
    let view = house.store.open(ACCOUNT, house.inbox).await.expect("opens");
    let told = view.snapshot();
    let gone = house.store.expunge(ACCOUNT, house.inbox, Some(&uids(&[2, 7]))).await.expect("expunges");
    assert_eq!(gone, uids(&[2]));
    let record = house.store.record(ACCOUNT, house.inbox, uid(2)).await;
    assert!(matches!(record, Err(sterna_storage_types::Error::NotFound(_))), "{record:?}");
    assert_eq!(house.store.summary(ACCOUNT, house.inbox, uid(2)).await.expect("reads"), None);
    let record = house.store.record_with_expunged(ACCOUNT, house.inbox, uid(2)).await.expect("is kept");
    let reader = house.store.read(&record).await.expect("opens");
    assert!(reader.read_all(0..1000).await.expect("reads").ends_with(b"message 1"));
    assert!(house.store.summary_with_expunged(ACCOUNT, house.inbox, uid(2)).await.expect("reads").is_some());
    let newer = view.snapshot();
    assert_eq!(told.diff(&newer).expunged, [2]);
    assert_eq!(told.without_expunges(&newer).len(), 3);
    assert_eq!(house.store.expunge(ACCOUNT, house.inbox, None).await.expect("expunges"), uids(&[1, 3]));
    let vanished = house.store.vanished(ACCOUNT, house.inbox, ModSeq(0)).await.expect("reads");
    assert_eq!(vanished, (uids(&[1, 2, 3]), true));
    house.check().await;
}

#[tokio::test]
async fn copy_shares_body_and_move_removes_source() {
    let house = Fixture::new().await;
    house.append(house.inbox, 4, &tagged("$Work")).await;
    let between = (house.inbox, house.archive);
    let copied =
        house.store.copy(ACCOUNT, between, &uids(&[1, 3, 9]), Quota::default()).await.expect("copies");
    assert_eq!((copied.source, copied.target), (vec![uid(1), uid(3)], vec![uid(1), uid(2)]));
    let moved = house.store.move_messages(ACCOUNT, between, &uids(&[2, 3])).await.expect("moves");
    assert_eq!((moved.source, moved.target), (vec![uid(2), uid(3)], vec![uid(3), uid(4)]));
    let record = house.store.record(ACCOUNT, house.archive, uid(2)).await.expect("is there");
    assert_eq!(record.flags, tagged("$Work"));
    assert_eq!(
        record.body,
        house.store.record_with_expunged(ACCOUNT, house.inbox, uid(3)).await.expect("is kept").body
    );
    // Messages copied or moved within one mailbox get new UIDs.
    let itself = (house.inbox, house.inbox);
    let again = house.store.copy(ACCOUNT, itself, &UidSet::all(), Quota::default()).await.expect("copies");
    assert_eq!((again.source.len(), again.target), (2, vec![uid(5), uid(6)]));
    let again = house.store.move_messages(ACCOUNT, itself, &uids(&[1])).await.expect("moves");
    assert_eq!(again.target, [uid(7)]);
    let view = house.store.open(ACCOUNT, house.inbox).await.expect("opens").snapshot();
    assert_eq!(view.messages().map(|message| message.uid.get()).collect::<Vec<_>>(), [4, 5, 6, 7]);
    house.check().await;
}

#[tokio::test]
async fn large_copy_becomes_visible_atomically() {
    const COUNT: usize = 2_500;
    let house = Fixture::new().await;
    let message = house.message("the same body", seen()).await;
    let mut messages = vec![message; COUNT];
    messages[COUNT - 1].flags = tagged("$Last");
    let appended =
        house.store.append(ACCOUNT, house.inbox, messages, Quota::default()).await.expect("appends");
    assert_eq!(appended.uids.len(), COUNT);
    let view = house.store.open(ACCOUNT, house.archive).await.expect("opens");
    let (store, archive) = (house.store.clone(), house.archive);
    let watched = tokio::spawn(async move {
        let mut newest = view.subscribe();
        loop {
            newest.changed().await.expect("view is open");
            let other = store.records(ACCOUNT, archive, Uid::MIN..=Uid::MAX);
            let count = other.try_collect::<Vec<_>>().await.expect("reads").len();
            // A concurrent delivery may become visible before the copy, but a partial copy is never visible.
            assert!(count <= 1 || count >= COUNT, "{count} seen");
            if view.snapshot().len() as usize > COUNT {
                return view.snapshot();
            }
        }
    });
    let between = (house.inbox, house.archive);
    let all = UidSet::all();
    let copy = house.store.copy(ACCOUNT, between, &all, Quota::default());
    let mut meanwhile = delivery(house.message("meanwhile", Flags::default()).await);
    meanwhile.target = MailboxTarget::SpecialUse(SpecialUse::Archive);
    let (copied, delivered) = tokio::join!(copy, house.store.deliver(meanwhile));
    let (copied, delivered) = (copied.expect("copies"), delivered.expect("delivers"));
    assert_eq!((copied.target.len(), delivered.mailbox), (COUNT, house.archive));
    let snapshot = watched.await.expect("joins");
    assert_eq!(snapshot.by_uid(copied.target[COUNT - 1]).expect("there").flags.keywords.len(), 1);
    house.check().await;
}

#[tokio::test]
async fn remote_view_catches_up_from_change_log() {
    let house = Fixture::new().await;
    house.append(house.inbox, 1_200, &Flags::default()).await;
    let other = house.other_node();
    let view = other.open(ACCOUNT, house.inbox).await.expect("opens");
    let before = view.snapshot();
    let add = FlagChange::Add(tagged("$New"));
    house.store.store_flags(ACCOUNT, house.inbox, &uids(&[5]), &add, None).await.expect("stores");
    let add = FlagChange::Add(deleted());
    house.store.store_flags(ACCOUNT, house.inbox, &uids(&[5, 6]), &add, None).await.expect("stores");
    house.store.expunge(ACCOUNT, house.inbox, Some(&uids(&[6]))).await.expect("expunges");
    house.deliver("more").await;
    assert!(Arc::ptr_eq(&before, &view.snapshot()));
    let after = view.refresh().await.expect("reads");
    let changes = before.diff(&after);
    assert_eq!((changes.expunged, changes.flags, changes.added), (vec![6], vec![5], 1));
    // The mailbox was not loaded again: the unchanged chunks are shared with the earlier snapshot.
    assert!(after.chunks.iter().any(|chunk| before.chunks.iter().any(|known| Arc::ptr_eq(chunk, known))));
    let own = house.store.open(ACCOUNT, house.inbox).await.expect("opens").snapshot();
    assert_eq!(flat(&after), flat(&own));
}

#[tokio::test]
async fn subscribers_wake_on_commit() {
    let house = Fixture::new().await;
    let view = house.store.open(ACCOUNT, house.inbox).await.expect("opens");
    let mut newest = view.subscribe();
    let delivered = house.deliver("wake up").await;
    // The view is updated before the caller gets the result.
    assert!(newest.has_changed().expect("view is open"));
    newest.mark_unchanged();
    assert!(view.snapshot().by_uid(delivered.uid).is_some());
}

#[tokio::test]
async fn open_view_knows_keywords_of_failed_commands() {
    let house = Fixture::new().await;
    let view = house.store.open(ACCOUNT, house.inbox).await.expect("opens");
    let flags = tagged("$Label");
    let change = FlagChange::Add(flags.clone());
    let none = house.store.store_flags(ACCOUNT, house.inbox, &uids(&[1]), &change, None).await;
    assert_eq!(none.expect("stores"), StoreFlagsResult::default());
    // Simulate a bulk insert that was rolled back after it had added the keyword.
    let filling = house.db.run(async |tx| {
        let mut keywords = crate::mailstore::write::mailbox_edit::KeywordTableEdit::default();
        keywords.store(tx, mailbox_key(house.inbox), &flags).await?;
        drop(keywords.save(tx, mailbox_key(house.inbox)));
        Ok(())
    });
    filling.await.expect("commits");
    house.append(house.inbox, 1, &flags).await;
    let snapshot = view.refresh().await.expect("reads");
    let seen: Vec<_> = snapshot.messages().map(|message| Flags::clone(message.flags)).collect();
    assert_eq!(seen, [flags]);
}

#[tokio::test]
async fn batch_read_returns_same_messages() {
    let house = Fixture::new().await;
    let mut records = Vec::new();
    for (mailbox, kind) in [(house.inbox, "in"), (house.archive, "archived")] {
        let mut messages = Vec::new();
        for number in 0..150 {
            let mut message = house.message(&format!("text {number}"), Flags::default()).await;
            let prefix = if number % 5 == 3 { String::new() } else { format!("X-Kind: {kind} {number}\r\n") };
            message.local_header = prefix.into();
            messages.push(message);
        }
        house.store.append(ACCOUNT, mailbox, messages, Quota::default()).await.expect("appends");
        let listed: Vec<_> =
            house.store.records(ACCOUNT, mailbox, Uid::MIN..=Uid::MAX).try_collect().await.expect("reads");
        records.extend(listed.into_iter().map(|(_, record)| record));
    }
    // Expunged messages remain readable; the two mailboxes have the same UIDs.
    let change = FlagChange::Add(deleted());
    house.store.store_flags(ACCOUNT, house.inbox, &uids(&[1, 40, 41]), &change, None).await.expect("stores");
    house.store.expunge(ACCOUNT, house.inbox, None).await.expect("expunges");
    records.sort_by_key(|record| record.uid);
    for order in [records.iter().collect::<Vec<_>>(), records.iter().rev().collect()] {
        let many: Vec<MessageReader> =
            house.store.read_many(&order, 4_000).try_collect().await.expect("reads");
        assert_eq!(many.len(), 300);
        for (record, reader) in order.iter().zip(many) {
            let alone = house.store.read(record).await.expect("reads");
            let octets = reader.read_all(0..u64::MAX).await.expect("reads");
            assert_eq!((reader.len(), reader.prefix()), (record.size_octets, alone.prefix()));
            assert_eq!(octets, alone.read_all(0..u64::MAX).await.expect("reads"));
        }
    }
    let gone = MessageMetadata { body: sterna_storage_types::BodyId([0; 16]), ..records[0].clone() };
    let outcomes: Vec<_> = house.store.read_many(&[&gone, &records[1]], 4_000).collect().await;
    assert!(matches!(outcomes[..], [Err(sterna_storage_types::Error::NotFound(_)), Ok(_)]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_message_is_recent_once() {
    let fixture = Fixture::new().await;
    let (one, other) = (&fixture.store, fixture.other_node());
    fixture.append(fixture.inbox, 3, &Flags::default()).await;
    assert_eq!(one.first_recent(ACCOUNT, fixture.inbox).await.expect("reads"), 1);
    let claims = (0..16).map(|at| {
        let store = if at % 2 == 0 { one.clone() } else { other.clone() };
        async move { store.claim_recent(ACCOUNT, fixture.inbox, 4).await.expect("claims") }
    });
    let mut firsts = futures::future::join_all(claims).await;
    firsts.sort_unstable();
    assert!(firsts[0] == 1 && firsts[1..].iter().all(|first| *first == 4), "{firsts:?}");
    assert_eq!(other.claim_recent(ACCOUNT, fixture.inbox, 3).await.expect("reads"), 4, "stale `uid_next`");
    fixture.store.delete_mailbox(ACCOUNT, &named("Archive")).await.expect("deletes");
    let claimed = one.claim_recent(ACCOUNT, fixture.archive, 2).await;
    assert!(matches!(claimed, Err(Error::NotFound(_))), "{claimed:?}");
}

#[tokio::test]
async fn replace_counts_only_growth() {
    let fixture = Fixture::new().await;
    let old = fixture.append(fixture.archive, 2, &seen()).await[0];
    let used = fixture.store.usage(ACCOUNT).await.expect("reads").octets;
    let message = fixture.message("message 9", Flags::default()).await;
    let limits = Quota { account_octets: Some(used), domain_octets: None };
    let replace = async |from, to| fixture.store.replace(ACCOUNT, from, (to, message.clone()), limits).await;
    let added = replace((fixture.archive, old), fixture.archive).await.expect("the same size");
    assert_eq!(added.uids, [uid(3)]);
    assert!(matches!(replace((fixture.archive, old), fixture.inbox).await, Err(Error::NotFound(_))));
    let moved = replace((fixture.archive, uid(3)), fixture.inbox).await.expect("the same size");
    assert_eq!(moved.uids, [uid(1)]);
    let left = fixture.store.status(ACCOUNT, fixture.archive).await.expect("exists").messages;
    assert_eq!((left, fixture.store.usage(ACCOUNT).await.expect("reads").octets), (1, used));
    let larger = fixture.message("a longer message", Flags::default()).await;
    let refused =
        fixture.store.replace(ACCOUNT, (fixture.inbox, uid(1)), (fixture.inbox, larger), limits).await;
    assert!(matches!(refused, Err(Error::OverQuota(_))));
    fixture.check().await;
}

#[tokio::test]
async fn retained_file_is_read_but_not_listed() {
    let house = Fixture::over(Database::new(MemoryEngine::new()), MailStoreConfig::default()).await;
    let before = house.store.status(ACCOUNT, house.inbox).await.expect("reads");
    let file = house.message("a file", Flags::default()).await;
    let uid = house.store.retain(ACCOUNT, house.inbox, file).await.expect("stored");
    assert!(house.store.record(ACCOUNT, house.inbox, uid).await.is_err());
    let record = house.store.record_with_expunged(ACCOUNT, house.inbox, uid).await.expect("is there");
    let text = house.store.read(&record).await.expect("opens").read_all(0..u64::MAX).await.expect("reads");
    assert!(text.ends_with(b"a file"), "{text:?}");
    let after = house.store.status(ACCOUNT, house.inbox).await.expect("reads");
    assert_eq!((after.messages, after.highest_modseq), (before.messages, before.highest_modseq));
    let next = house.append(house.inbox, 1, &Flags::default()).await;
    assert!(!next.contains(&uid), "the upload's UID is not reused");
    assert_eq!(house.store.copies(ACCOUNT, record.body).await.expect("reads"), []);
    house.check().await;
}

#[tokio::test]
async fn changes_are_listed_by_commit() {
    let house = Fixture::new().await;
    house.append(house.inbox, 3, &Flags::default()).await;
    let since = house.store.status(ACCOUNT, house.inbox).await.expect("reads").highest_modseq;
    let flagged = FlagChange::Add(Flags::system(&[SystemFlag::Flagged]));
    house.store.store_flags(ACCOUNT, house.inbox, &uids(&[2]), &flagged, None).await.expect("stored");
    house.store.move_messages(ACCOUNT, (house.inbox, house.archive), &uids(&[1])).await.expect("moved");
    let changes = house.store.changes(ACCOUNT, house.inbox, since).await.expect("reads").expect("complete");
    let seen: Vec<_> = changes.iter().map(|change| (change.first, change.last, change.is_expunged)).collect();
    assert_eq!(seen, [(2, 2, false), (1, 1, true)]);
    assert!(changes[0].modseq < changes[1].modseq);
}
