//! Behaviour of single commands.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures::{StreamExt, TryStreamExt};
use parking_lot::Mutex;
use sterna_storage_kv::engine::{Distance, TRANSACTION_LIFETIME};
use sterna_storage_kv::testing::distant::DistantEngine;
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_types::{Error, ModSeq, OperationId};
use tokio::time::Instant;

use super::*;
use crate::mailstore::Replacement;
use crate::mailstore::message::KEYWORDS_PER_MESSAGE;
use crate::mailstore::records::message::MESSAGES;

#[tokio::test]
async fn keywords_per_message_are_limited() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 1, &Flags::default()).await;
    let some = |numbers: std::ops::Range<usize>| Flags {
        keywords: numbers.map(|number| format!("k{number}").parse().expect("an atom")).collect(),
        ..Flags::default()
    };
    let all = uids(&[1]);
    let add = async |flags: Flags| {
        fixture.store.store_flags(ACCOUNT, fixture.inbox, &all, &FlagChange::Add(flags), None).await
    };
    add(some(0..KEYWORDS_PER_MESSAGE)).await.expect("fit");
    assert!(matches!(add(some(200..201)).await, Err(Error::TooLarge(_))));
    add(some(0..1)).await.expect("adds nothing new");
    fixture.check().await;
}

/// Each round trip to the voters takes 20 ms, as it would from another region.
#[tokio::test]
async fn distant_node_changes_and_copies_scattered_messages() {
    const MESSAGES: u32 = 600;
    let is_distant = Arc::<AtomicBool>::default();
    let begun = Arc::new(Mutex::new(Instant::now()));
    let distant = is_distant.clone();
    let since = begun.clone();
    let engine = InterceptedEngine::new(MemoryEngine::new(), move |call| {
        let is_distant = distant.load(Ordering::SeqCst);
        let since = since.clone();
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
    engine.set_distance(Distance::Remote);
    let fixture = Fixture::over(Database::new(engine), config()).await;
    fixture.append(fixture.inbox, MESSAGES as usize, &Flags::default()).await;
    let scattered: UidSet = (1..=MESSAGES).step_by(2).map(uid).collect();
    tokio::time::pause();
    is_distant.store(true, Ordering::SeqCst);
    let change = FlagChange::Add(seen());
    let stored = fixture.store.store_flags(ACCOUNT, fixture.inbox, &scattered, &change, None).await;
    assert_eq!(stored.expect("stores").changed.len(), MESSAGES as usize / 2);
    let from = fixture.inbox;
    let to = fixture.archive;
    let copied =
        fixture.store.copy(mailbox_key(from), to, &scattered, Quota::default()).await.expect("copies");
    assert_eq!(copied.source, scattered.iter().collect::<Vec<_>>());
    is_distant.store(false, Ordering::SeqCst);
    fixture.check().await;
}

fn tagged(keyword: &str) -> Flags {
    Flags { keywords: [keyword.parse().expect("an atom")].into(), ..Flags::default() }
}

#[tokio::test]
async fn delivered_message_returns_unchanged() {
    let fixture = Fixture::new().await;
    let delivered = fixture.deliver("Subject: x\r\n\r\nbody\r\n").await;
    let record = fixture.store.record(ACCOUNT, fixture.inbox, delivered.uid).await.expect("is there");
    let whole = b"Delivered-To: a@example.org\r\nSubject: x\r\n\r\nbody\r\n";
    assert_eq!((record.size_octets, record.local_header_octets), (whole.len() as u64, 29));
    let reader = fixture.store.read(&record).await.expect("opens");
    assert_eq!(&reader.read_all(0..u64::MAX).await.expect("reads")[..], whole);
    for (start, end) in [(0, 5), (10, 40), (29, 33), (40, 1000), (1000, 2000), (7, 7)] {
        let part = reader.read_all(start..end).await.expect("reads");
        let wanted = &whole[(start as usize).min(whole.len())..(end as usize).min(whole.len())];
        assert_eq!(&part[..], wanted, "{start}..{end}");
    }
    let summary = fixture.store.summary(ACCOUNT, fixture.inbox, delivered.uid).await.expect("reads");
    assert_eq!(summary.as_deref(), Some(&b"summary of Subject: x\r\n\r\nbody\r\n"[..]));
    fixture.check().await;
}

#[tokio::test]
async fn repeated_delivery_stores_one_message() {
    let fixture = Fixture::new().await;
    let mut once = delivery(fixture.message("once", Flags::default()).await);
    once.operation = OperationId::derived(&[b"once"]);
    let first = fixture.store.deliver(once.clone()).await.expect("delivers");
    let (second, third) = tokio::join!(fixture.store.deliver(once.clone()), fixture.store.deliver(once));
    assert_eq!((second.expect("repeats"), third.expect("repeats")), (first, first));
    assert_eq!(fixture.store.status(ACCOUNT, fixture.inbox).await.expect("exists").messages, 1);
}

#[tokio::test]
async fn failed_delivery_does_not_affect_others() {
    let fixture = Fixture::new().await;
    let mut deliveries = Vec::new();
    for number in 0..20 {
        let mut delivery = delivery(fixture.message("x", Flags::default()).await);
        if number % 5 == 0 {
            delivery.limits.account_octets = Some(1);
        }
        deliveries.push(fixture.store.deliver(delivery));
    }
    let results = futures::future::join_all(deliveries).await;
    let refused = results.iter().filter(|result| matches!(result, Err(Error::OverQuota(_)))).count();
    assert_eq!((refused, results.iter().filter(|result| result.is_ok()).count()), (4, 16));
    fixture.check().await;
}

#[tokio::test]
async fn append_and_copy_respect_quota() {
    let fixture = Fixture::new().await;
    let one = fixture.message("0123456789", Flags::default()).await;
    let size = one.size_octets();
    let limits = Quota { account_octets: Some(size * 2), domain_octets: Some(size * 3) };
    let append = async || {
        let messages = vec![fixture.message("0123456789", Flags::default()).await];
        fixture.store.append(ACCOUNT, fixture.inbox, messages, limits).await
    };
    assert!(append().await.is_ok() && append().await.is_ok());
    assert!(matches!(append().await, Err(Error::OverQuota(_))));
    let copied =
        fixture.store.copy(mailbox_key(fixture.inbox), fixture.archive, &UidSet::all(), limits).await;
    assert!(matches!(copied, Err(Error::OverQuota(_))));
    fixture.check().await;
}

#[tokio::test]
async fn store_flags_respects_unchanged_since() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &Flags::default()).await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let before = view.snapshot();
    let store = async |set: &[u32], change, since| {
        fixture.store.store_flags(ACCOUNT, fixture.inbox, &uids(set), &change, since).await.expect("stores")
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
    fixture.check().await;
}

#[tokio::test]
async fn waiting_stores_share_one_commit() {
    let commits = Arc::new(AtomicUsize::new(0));
    let counted = commits.clone();
    let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |call| {
        counted.fetch_add(usize::from(call == EngineCall::Commit), Ordering::SeqCst);
        Ok(())
    });
    let fixture = Fixture::over(Database::new(engine), config()).await;
    fixture.append(fixture.inbox, 3, &Flags::default()).await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let before = view.snapshot().highest_modseq;
    let inbox = MailboxKey { account: ACCOUNT, mailbox: fixture.inbox };
    let store = async |set: &[u32], flags: Flags, since: Option<ModSeq>| {
        fixture.store.store_flags(ACCOUNT, fixture.inbox, &uids(set), &FlagChange::Add(flags), since).await
    };

    let turn = fixture.store.inner.locks.lock(inbox).await;
    commits.store(0, Ordering::SeqCst);
    let (first, second, third, ()) = futures::join!(
        store(&[1], tagged("$Work"), Some(before)),
        store(&[1, 2], seen(), Some(before)),
        store(&[1], tagged("$Work"), None),
        async move { drop(turn) },
    );
    assert_eq!(commits.load(Ordering::SeqCst), 1);
    assert_eq!(first.expect("stores").changed, [(uid(1), ModSeq(before.0 + 1))]);
    let second = second.expect("stores");
    assert_eq!((second.changed, second.modified), (vec![(uid(2), ModSeq(before.0 + 2))], uids(&[1])));
    assert!(third.expect("stores").changed.is_empty());
    assert_eq!(view.snapshot().highest_modseq, ModSeq(before.0 + 2));

    // A STORE that fails does not fail the others.
    let keywords = (0..=KEYWORDS_PER_MESSAGE).map(|number| format!("k{number}").parse().expect("an atom"));
    let too_many = Flags { keywords: keywords.collect(), ..Flags::default() };
    let turn = fixture.store.inner.locks.lock(inbox).await;
    let (stored, refused, ()) =
        futures::join!(store(&[3], seen(), None), store(&[2], too_many, None), async move { drop(turn) });
    assert_eq!(stored.expect("stores").changed.len(), 1);
    assert!(matches!(refused, Err(Error::TooLarge(_))));
    fixture.check().await;
}

#[tokio::test]
async fn store_without_effect_waits_only_if_view_lags() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 1, &seen()).await;
    let _view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let add = async |store: &MailStore, flags: Flags| {
        let (set, change) = (uids(&[1]), FlagChange::Add(flags));
        store.store_flags(ACCOUNT, fixture.inbox, &set, &change, None).await.expect("stores").changed.len()
    };
    let turn = fixture.store.inner.locks.lock(MailboxKey { account: ACCOUNT, mailbox: fixture.inbox }).await;
    let repeated = tokio::time::timeout(TRANSACTION_LIFETIME, add(&fixture.store, seen())).await;
    assert_eq!(repeated.expect("needs no lock"), 0);

    // A reply from the view would lack the keyword.
    let other = fixture.other_node();
    assert_eq!(add(&other, tagged("$Work")).await, 1);
    let mut repeated = std::pin::pin!(add(&fixture.store, tagged("$Work")));
    assert!(futures::poll!(&mut repeated).is_pending());
    drop(turn);
    assert_eq!(repeated.await, 0);
}

#[tokio::test]
async fn stores_of_other_node_share_one_commit_at_leader() {
    let engine = DistantEngine::new();
    let fixture = Fixture::over(Database::new(engine.clone()), config()).await;
    fixture.append(fixture.inbox, 4, &Flags::default()).await;
    let leader = MailStore::new(Database::new(engine.leader()), fixture.bodies.clone(), config());
    leader.serve_calls();
    let inbox = MailboxKey { account: ACCOUNT, mailbox: fixture.inbox };
    let store = async |number: u32| {
        let (set, change) = (uids(&[number]), FlagChange::Add(seen()));
        fixture.store.store_flags(ACCOUNT, fixture.inbox, &set, &change, None).await.expect("stores").changed
    };
    let before = store(1).await[0].1;

    // Each STORE then learns its result from the record of the shared commit.
    engine.lose_replies();
    let turn = leader.inner.locks.lock(inbox).await;
    engine.leader().take();
    let (second, third, fourth, ()) = futures::join!(store(2), store(3), store(4), async move { drop(turn) });
    assert_eq!(engine.leader().take().commits, 1);
    let expected = [1, 2, 3].map(|place: u32| vec![(uid(1 + place), ModSeq(before.0 + u64::from(place)))]);
    assert_eq!([second, third, fourth], expected);
    fixture.check().await;
}

#[tokio::test]
async fn first_check_of_quota_finds_inbox_in_same_read() {
    let engine = DistantEngine::new();
    let fixture = Fixture::over(Database::new(engine.clone()), config()).await;
    let other = MailStore::new(Database::new(engine.clone()), fixture.bodies.clone(), config());
    engine.take_round_trips();
    other.precheck_quota(ACCOUNT, 1, Quota::default()).await.expect("fits");
    assert_eq!(engine.take_round_trips(), 2);
    assert_eq!(other.inner.inboxes.get(&ACCOUNT), Some(fixture.inbox));
}

#[tokio::test]
async fn search_lists_its_index_in_one_read() {
    let engine = DistantEngine::new();
    let fixture = Fixture::over(Database::new(engine.clone()), config()).await;
    let inbox = MailboxKey { account: ACCOUNT, mailbox: fixture.inbox };
    engine.take_round_trips();
    fixture.store.search_index(inbox, 1, &[], &uids(&[1])).await.expect("searches");
    assert_eq!(engine.take_round_trips(), 2);
}

#[tokio::test]
async fn expunged_message_stays_readable_while_retained() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &deleted()).await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let told = view.snapshot();
    let gone = fixture.store.expunge(ACCOUNT, fixture.inbox, Some(&uids(&[2, 7]))).await.expect("expunges");
    assert_eq!(gone, uids(&[2]));
    let record = fixture.store.record(ACCOUNT, fixture.inbox, uid(2)).await;
    assert!(matches!(record, Err(sterna_storage_types::Error::NotFound(_))), "{record:?}");
    assert_eq!(fixture.store.summary(ACCOUNT, fixture.inbox, uid(2)).await.expect("reads"), None);
    let record = fixture.store.record_with_expunged(ACCOUNT, fixture.inbox, uid(2)).await.expect("is kept");
    let reader = fixture.store.read(&record).await.expect("opens");
    assert!(reader.read_all(0..1000).await.expect("reads").ends_with(b"message 1"));
    assert!(
        fixture.store.summary_with_expunged(ACCOUNT, fixture.inbox, uid(2)).await.expect("reads").is_some()
    );
    let newer = view.snapshot();
    assert_eq!(told.diff(&newer).expunged, [2]);
    assert_eq!(told.without_expunges(&newer).len(), 3);
    assert_eq!(fixture.store.expunge(ACCOUNT, fixture.inbox, None).await.expect("expunges"), uids(&[1, 3]));
    let vanished = fixture.store.vanished(ACCOUNT, fixture.inbox, ModSeq(0)).await.expect("reads");
    assert_eq!(vanished, (uids(&[1, 2, 3]), true));
    fixture.check().await;
}

#[tokio::test]
async fn copy_shares_body_and_move_removes_source() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 4, &tagged("$Work")).await;
    let from = fixture.inbox;
    let to = fixture.archive;
    let copied =
        fixture.store.copy(mailbox_key(from), to, &uids(&[1, 3, 9]), Quota::default()).await.expect("copies");
    assert_eq!((copied.source, copied.target), (vec![uid(1), uid(3)], vec![uid(1), uid(2)]));
    let moved = fixture.store.move_messages(ACCOUNT, from, to, &uids(&[2, 3])).await.expect("moves");
    assert_eq!((moved.source, moved.target), (vec![uid(2), uid(3)], vec![uid(3), uid(4)]));
    let record = fixture.store.record(ACCOUNT, fixture.archive, uid(2)).await.expect("is there");
    assert_eq!(record.flags, tagged("$Work"));
    assert_eq!(
        record.body,
        fixture.store.record_with_expunged(ACCOUNT, fixture.inbox, uid(3)).await.expect("is kept").body
    );
    // Messages copied or moved within one mailbox get new UIDs.
    let from = fixture.inbox;
    let to = fixture.inbox;
    let again =
        fixture.store.copy(mailbox_key(from), to, &UidSet::all(), Quota::default()).await.expect("copies");
    assert_eq!((again.source.len(), again.target), (2, vec![uid(5), uid(6)]));
    let again = fixture.store.move_messages(ACCOUNT, from, to, &uids(&[1])).await.expect("moves");
    assert_eq!(again.target, [uid(7)]);
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens").snapshot();
    assert_eq!(view.messages().map(|message| message.uid.get()).collect::<Vec<_>>(), [4, 5, 6, 7]);
    fixture.check().await;
}

#[tokio::test]
async fn large_copy_becomes_visible_atomically() {
    const COUNT: usize = 2_500;
    let fixture = Fixture::new().await;
    let message = fixture.message("the same body", seen()).await;
    let mut messages = vec![message; COUNT];
    messages[COUNT - 1].flags = tagged("$Last");
    let appended =
        fixture.store.append(ACCOUNT, fixture.inbox, messages, Quota::default()).await.expect("appends");
    assert_eq!(appended.uids.len(), COUNT);
    let view = fixture.store.open(ACCOUNT, fixture.archive).await.expect("opens");
    let store = fixture.store.clone();
    let archive = fixture.archive;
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
    let from = fixture.inbox;
    let to = fixture.archive;
    let all = UidSet::all();
    let copy = fixture.store.copy(mailbox_key(from), to, &all, Quota::default());
    let mut meanwhile = delivery(fixture.message("meanwhile", Flags::default()).await);
    meanwhile.target = MailboxTarget::SpecialUse(SpecialUse::Archive);
    let (copied, delivered) = tokio::join!(copy, fixture.store.deliver(meanwhile));
    let copied = copied.expect("copies");
    let delivered = delivered.expect("delivers");
    assert_eq!((copied.target.len(), delivered.mailbox), (COUNT, fixture.archive));
    let snapshot = watched.await.expect("joins");
    assert_eq!(snapshot.by_uid(copied.target[COUNT - 1]).expect("there").flags.keywords.len(), 1);
    fixture.check().await;
}

#[tokio::test]
async fn remote_view_catches_up_from_change_log() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 1_200, &Flags::default()).await;
    let other = fixture.other_node();
    let view = other.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let before = view.snapshot();
    let add = FlagChange::Add(tagged("$New"));
    fixture.store.store_flags(ACCOUNT, fixture.inbox, &uids(&[5]), &add, None).await.expect("stores");
    let add = FlagChange::Add(deleted());
    fixture.store.store_flags(ACCOUNT, fixture.inbox, &uids(&[5, 6]), &add, None).await.expect("stores");
    fixture.store.expunge(ACCOUNT, fixture.inbox, Some(&uids(&[6]))).await.expect("expunges");
    fixture.deliver("more").await;
    assert!(Arc::ptr_eq(&before, &view.snapshot()));
    let after = view.refresh().await.expect("reads");
    let changes = before.diff(&after);
    assert_eq!((changes.expunged, changes.flags, changes.added), (vec![6], vec![5], 1));
    // The mailbox was not loaded again: the unchanged chunks are shared with the earlier snapshot.
    assert!(after.chunks.iter().any(|chunk| before.chunks.iter().any(|known| Arc::ptr_eq(chunk, known))));
    let own = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens").snapshot();
    assert_eq!(flat(&after), flat(&own));
}

#[tokio::test]
async fn subscribers_wake_on_commit() {
    let fixture = Fixture::new().await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let mut newest = view.subscribe();
    let delivered = fixture.deliver("wake up").await;
    // The view is updated before the caller gets the result.
    assert!(newest.has_changed().expect("view is open"));
    newest.mark_unchanged();
    assert!(view.snapshot().by_uid(delivered.uid).is_some());
}

#[tokio::test]
async fn open_view_knows_keywords_of_failed_commands() {
    let fixture = Fixture::new().await;
    let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens");
    let flags = tagged("$Label");
    let change = FlagChange::Add(flags.clone());
    let none = fixture.store.store_flags(ACCOUNT, fixture.inbox, &uids(&[1]), &change, None).await;
    assert_eq!(none.expect("stores"), StoreFlagsResult::default());
    // Simulate a bulk insert that was rolled back after it had added the keyword.
    let filling = fixture.db.run(async |tx| {
        let mut keywords = crate::mailstore::write::mailbox_edit::KeywordTableEdit::default();
        keywords.store(tx, mailbox_key(fixture.inbox), &flags).await?;
        drop(keywords.save(tx, mailbox_key(fixture.inbox)));
        Ok(())
    });
    filling.await.expect("commits");
    fixture.append(fixture.inbox, 1, &flags).await;
    let snapshot = view.refresh().await.expect("reads");
    let seen: Vec<_> = snapshot.messages().map(|message| Flags::clone(message.flags)).collect();
    assert_eq!(seen, [flags]);
}

#[tokio::test]
async fn batch_read_returns_same_messages() {
    let fixture = Fixture::new().await;
    let mut records = Vec::new();
    for (mailbox, kind) in [(fixture.inbox, "in"), (fixture.archive, "archived")] {
        let mut messages = Vec::new();
        for number in 0..150 {
            let mut message = fixture.message(&format!("text {number}"), Flags::default()).await;
            let prefix = if number % 5 == 3 { String::new() } else { format!("X-Kind: {kind} {number}\r\n") };
            message.local_header = prefix.into();
            messages.push(message);
        }
        fixture.store.append(ACCOUNT, mailbox, messages, Quota::default()).await.expect("appends");
        let listed: Vec<_> =
            fixture.store.records(ACCOUNT, mailbox, Uid::MIN..=Uid::MAX).try_collect().await.expect("reads");
        records.extend(listed.into_iter().map(|(_, record)| record));
    }
    // Expunged messages remain readable; the two mailboxes have the same UIDs.
    let change = FlagChange::Add(deleted());
    fixture
        .store
        .store_flags(ACCOUNT, fixture.inbox, &uids(&[1, 40, 41]), &change, None)
        .await
        .expect("stores");
    fixture.store.expunge(ACCOUNT, fixture.inbox, None).await.expect("expunges");
    records.sort_by_key(|record| record.uid);
    for order in [records.iter().collect::<Vec<_>>(), records.iter().rev().collect()] {
        let many: Vec<MessageReader> =
            fixture.store.read_many(&order, 4_000).try_collect().await.expect("reads");
        assert_eq!(many.len(), 300);
        for (record, reader) in order.iter().zip(many) {
            let alone = fixture.store.read(record).await.expect("reads");
            let octets = reader.read_all(0..u64::MAX).await.expect("reads");
            assert_eq!((reader.len(), reader.prefix()), (record.size_octets, alone.prefix()));
            assert_eq!(octets, alone.read_all(0..u64::MAX).await.expect("reads"));
        }
    }
    let gone = MessageMetadata { body: sterna_storage_types::BodyId([0; 16]), ..records[0].clone() };
    let outcomes: Vec<_> = fixture.store.read_many(&[&gone, &records[1]], 4_000).collect().await;
    assert!(matches!(outcomes[..], [Err(sterna_storage_types::Error::NotFound(_)), Ok(_)]));
}

#[tokio::test]
async fn replace_counts_only_growth() {
    let fixture = Fixture::new().await;
    let old = fixture.append(fixture.archive, 2, &seen()).await[0];
    let used = fixture.store.usage(ACCOUNT).await.expect("reads").octets;
    let message = fixture.message("message 9", Flags::default()).await;
    let limits = Quota { account_octets: Some(used), domain_octets: None };
    let replace = async |from, uid, to| {
        let replacement = Replacement { from, uid, to, message: message.clone() };
        fixture.store.replace(ACCOUNT, replacement, limits).await
    };
    let added = replace(fixture.archive, old, fixture.archive).await.expect("the same size");
    assert_eq!(added.uids, [uid(3)]);
    assert!(matches!(replace(fixture.archive, old, fixture.inbox).await, Err(Error::NotFound(_))));
    let moved = replace(fixture.archive, uid(3), fixture.inbox).await.expect("the same size");
    assert_eq!(moved.uids, [uid(1)]);
    let left = fixture.store.status(ACCOUNT, fixture.archive).await.expect("exists").messages;
    assert_eq!((left, fixture.store.usage(ACCOUNT).await.expect("reads").octets), (1, used));
    let larger = fixture.message("a longer message", Flags::default()).await;
    let refused = fixture
        .store
        .replace(
            ACCOUNT,
            Replacement { from: fixture.inbox, uid: uid(1), to: fixture.inbox, message: larger },
            limits,
        )
        .await;
    assert!(matches!(refused, Err(Error::OverQuota(_))));
    fixture.check().await;
}

#[tokio::test]
async fn retained_file_is_read_but_not_listed() {
    let fixture = Fixture::over(Database::new(MemoryEngine::new()), MailStoreConfig::default()).await;
    let before = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("reads");
    let file = fixture.message("a file", Flags::default()).await;
    let uid = fixture.store.retain(ACCOUNT, fixture.inbox, file).await.expect("stored");
    assert!(fixture.store.record(ACCOUNT, fixture.inbox, uid).await.is_err());
    let record = fixture.store.record_with_expunged(ACCOUNT, fixture.inbox, uid).await.expect("is there");
    let text = fixture.store.read(&record).await.expect("opens").read_all(0..u64::MAX).await.expect("reads");
    assert!(text.ends_with(b"a file"), "{text:?}");
    let after = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("reads");
    assert_eq!((after.messages, after.highest_modseq), (before.messages, before.highest_modseq));
    let next = fixture.append(fixture.inbox, 1, &Flags::default()).await;
    assert!(!next.contains(&uid), "the upload's UID is not reused");
    assert_eq!(fixture.store.copies(ACCOUNT, record.body).await.expect("reads"), []);
    fixture.check().await;
}

#[tokio::test]
async fn changes_are_listed_by_commit() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &Flags::default()).await;
    let since = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("reads").highest_modseq;
    let flagged = FlagChange::Add(Flags::system(&[SystemFlag::Flagged]));
    fixture.store.store_flags(ACCOUNT, fixture.inbox, &uids(&[2]), &flagged, None).await.expect("stored");
    fixture.store.move_messages(ACCOUNT, fixture.inbox, fixture.archive, &uids(&[1])).await.expect("moved");
    let changes =
        fixture.store.changes(ACCOUNT, fixture.inbox, since).await.expect("reads").expect("complete");
    let seen: Vec<_> = changes.iter().map(|change| (change.first, change.last, change.is_expunged)).collect();
    assert_eq!(seen, [(2, 2, false), (1, 1, true)]);
    assert!(changes[0].modseq < changes[1].modseq);
}

#[tokio::test]
async fn store_of_many_messages_rewrites_no_record() {
    let fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 300, &Flags::default()).await;
    let all = MESSAGES.of(mailbox_key(fixture.inbox)).range();
    let records =
        async || fixture.db.begin().range(all.clone(), Default::default()).collect().await.expect("reads");
    let store = async |uids: UidSet, change| {
        fixture.store.store_flags(ACCOUNT, fixture.inbox, &uids, &change, None).await.expect("stores");
        fixture.check().await;
    };
    let before = records().await;
    store(UidSet::all(), FlagChange::Add(seen())).await;
    store(uids(&[10, 11, 12]), FlagChange::Remove(seen())).await;
    assert!(records().await == before);
    // These go into the records: one is alone, and the others would make too many ranges.
    store(uids(&[11, 20, 21, 23, 24]), FlagChange::Replace(deleted())).await;
    fixture
        .store
        .move_messages(ACCOUNT, fixture.inbox, fixture.archive, &UidSet::all())
        .await
        .expect("moves");
    let moved = fixture.store.status(ACCOUNT, fixture.archive).await.expect("exists");
    assert_eq!((moved.messages, moved.unseen, moved.deleted), (300, 7, 5));
    fixture.check().await;
}
