//! The index of Emails agrees with the mailboxes after any changes, and its log with its states.

use std::collections::{BTreeMap, BTreeSet};

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::shards::{Outcome, Shards};
use sterna_storage_kv::{KeyRange, RangeOptions};
use sterna_storage_types::FlagMask;

use super::*;
use crate::mailstore::email_records::keys::IndexId;
use crate::mailstore::email_records::tables::{INDEX_HEADS, THREAD_HASHES, THREADS};

type Id = [u8; 24];
/// The flags of each visible copy of each Email.
type Emails = BTreeMap<Id, BTreeMap<(MailboxId, Uid), Flags>>;

/// The summary of these tests lists the thread hashes of the message.
fn describe(message: &MessageMetadata, _: &[u8], summary: &[u8], _: Option<&[u8]>) -> Option<EmailFacts> {
    let thread_hashes = summary.iter().copied().map(u64::from).collect();
    Some(EmailFacts {
        id: id_of(message),
        thread_hashes,
        former_thread: 999,
        sent_s: 0,
        has_attachment: false,
    })
}

fn id_of(message: &MessageMetadata) -> Id {
    std::array::from_fn(|at| message.body.0[at % 16])
}

async fn fixture() -> Fixture {
    let config = MailStoreConfig { describe_email: Some(describe), ..config() };
    Fixture::over(Database::new(MemoryEngine::new()), config).await
}

impl Fixture {
    async fn add_with_hashes(&self, mailbox: MailboxId, thread_hashes: &[u8]) -> Uid {
        let message = NewMessage {
            summary: thread_hashes.to_vec().into(),
            ..self.message("text", Flags::default()).await
        };
        self.store.append(ACCOUNT, mailbox, vec![message], Quota::default()).await.expect("appends").uids[0]
    }

    async fn index(&self) -> EmailIndex {
        self.store.email_index(EmailView::whole(ACCOUNT)).await.expect("opens")
    }

    /// Opens the index for another user that may read all mailboxes.
    async fn shared_index(&self) -> EmailIndex {
        let all = self.store.mailboxes(ACCOUNT).await.expect("lists");
        let mailboxes = all.iter().map(|mailbox| (mailbox.id, false)).collect();
        let shared = Some(SharedView { user: AccountId(8), mailboxes });
        self.store.email_index(EmailView { account: ACCOUNT, shared }).await.expect("opens")
    }

    async fn thread(&self, uid: Uid) -> u64 {
        self.index().await.threads_of_messages(self.inbox, &[uid]).await.expect("reads")[&uid]
    }

    async fn index_keys(&self) -> Vec<Bytes> {
        let range = INDEX_HEADS.schema().owned_range(ACCOUNT.0).expect("begins with the account");
        let pairs = self.db.begin().range(range, RangeOptions::SNAPSHOT).collect().await.expect("reads");
        pairs.into_iter().map(|(key, _)| key).collect()
    }

    async fn stored_emails(&self) -> Emails {
        let mut emails = Emails::new();
        for mailbox in self.store.mailboxes(ACCOUNT).await.expect("lists") {
            let records = self.store.records(ACCOUNT, mailbox.id, Uid::MIN..=Uid::MAX);
            for (uid, record) in records.try_collect::<Vec<_>>().await.expect("reads") {
                emails.entry(id_of(&record)).or_default().insert((mailbox.id, uid), record.flags);
            }
        }
        emails
    }

    async fn change_at_random(&self, random: &mut StdRng) {
        let store = &self.store;
        let mailboxes = store.mailboxes(ACCOUNT).await.expect("lists");
        let from = mailboxes.choose(random).expect("has INBOX").clone();
        let to = mailboxes.choose(random).expect("has INBOX").id;
        let last = store.status(ACCOUNT, from.id).await.expect("exists").uid_next;
        let some: UidSet = (1..last).filter(|_| random.random_bool(0.4)).map(uid).collect();
        let keyword = Flags { keywords: ["Tag".parse().expect("valid")].into(), ..Flags::default() };
        let flags = [seen(), deleted(), keyword, Flags::system(&[SystemFlag::Draft])];
        let flags = flags.choose(random).expect("not empty").clone();
        let name = named(&format!("A{}", random.random::<u32>()));
        match random.random_range(0..24) {
            0..8 => {
                self.add_with_hashes(to, &[random.random_range(0..40), random.random_range(0..8)]).await;
            }
            8..12 => drop(
                store
                    .store_flags(ACCOUNT, from.id, &some, &FlagChange::Add(flags), None)
                    .await
                    .expect("stores"),
            ),
            12..14 => drop(
                store
                    .store_flags(ACCOUNT, from.id, &some, &FlagChange::Remove(flags), None)
                    .await
                    .expect("stores"),
            ),
            14..16 => drop(store.move_messages(ACCOUNT, from.id, to, &some).await.expect("moves")),
            16..19 => {
                let to =
                    CopyTarget { mailbox: mailbox_key(to), flags: FlagMask::ALL, limits: Quota::default() };
                store.copy_to(mailbox_key(from.id), to, &some).await.expect("copies");
            }
            19..21 => drop(store.expunge(ACCOUNT, from.id, None).await.expect("expunges")),
            21 => drop(store.create_mailbox(ACCOUNT, &name, Some(SpecialUse::Trash)).await.expect("creates")),
            22 if !from.name.is_inbox() => store.delete_mailbox(ACCOUNT, &from.name).await.expect("deletes"),
            _ => store.rename_mailbox(ACCOUNT, &from.name, &name).await.expect("renames"),
        }
    }
}

async fn listed(index: &mut EmailIndex, list: Option<EmailList>) -> Vec<IndexedEmail> {
    let (page, _) = index.page(list, EmailKey::MIN..EmailKey::MAX, false, 10_000).await.expect("reads");
    let keys: Vec<_> = page.iter().map(|one| one.key).collect();
    let emails = index.emails(&keys).await.expect("reads");
    assert!(list.is_none() || emails.iter().all(Option::is_some), "{list:?} has a stale entry");
    emails.into_iter().flatten().collect()
}

fn mailboxes_of(email: &IndexedEmail) -> BTreeSet<MailboxId> {
    email.copies.iter().map(|copy| copy.mailbox).collect()
}

/// Compares the Emails with the messages. The index lists four copies of an Email in these tests.
fn check_copies(emails: &[IndexedEmail], mut stored: Emails) {
    for email in emails {
        let mut copies = stored.remove(&email.id).expect("the Email has a message");
        let is_complete = copies.len() <= 4;
        for copy in &email.copies {
            assert_eq!(copies.remove(&(copy.mailbox, copy.uid)).as_ref(), Some(&*copy.flags));
        }
        assert!(!is_complete || copies.values().all(|flags| flags.contains(SystemFlag::Deleted)));
    }
    for copies in stored.values().filter(|copies| copies.len() <= 4) {
        assert!(copies.values().all(|flags| flags.contains(SystemFlag::Deleted)), "{copies:?} are missing");
    }
}

/// Compares the lists and counts with the Emails.
async fn check_derived(index: &mut EmailIndex, emails: &[IndexedEmail]) {
    let select =
        |test: &dyn Fn(&IndexedEmail) -> bool| emails.iter().filter(|one| test(one)).cloned().collect();
    let threads = |emails: &[IndexedEmail]| emails.iter().map(|one| one.thread).collect::<BTreeSet<_>>();
    assert_eq!(index.totals(), Some((emails.len() as u64, threads(emails).len() as u64)));
    let unseen: Vec<_> = select(&|one| !one.flags().contains(SystemFlag::Seen));
    assert_eq!(listed(index, Some(EmailList::Unseen)).await, unseen);
    let tag = Flags { keywords: ["tAG".parse().expect("valid")].into(), ..Flags::default() };
    assert_eq!(
        listed(index, EmailList::of_flags(&tag).next()).await,
        select(&|one| !one.flags().keywords.is_empty())
    );
    let trash = index.trash();
    for (mailbox, _) in index.mailboxes().collect::<Vec<_>>() {
        let inside = select(&|one| mailboxes_of(one).contains(&mailbox));
        assert_eq!(listed(index, Some(EmailList::Mailbox(mailbox))).await, inside);
        let is_on_same_side = |other: &MailboxId| (Some(*other) == trash) == (Some(mailbox) == trash);
        let unread = select(&|one| one.is_unread() && mailboxes_of(one).iter().any(is_on_same_side));
        let counts = EmailCounts {
            emails: inside.len() as u32,
            unread_emails: inside.iter().filter(|one| one.is_unread()).count() as u32,
            threads: threads(&inside).len() as u32,
            unread_threads: threads(&inside).intersection(&threads(&unread)).count() as u32,
        };
        assert_eq!(index.counts(mailbox), counts);
    }
    for email in emails {
        assert!(index.members(&[email.thread]).await.expect("reads")[0].contains(&email.key));
        assert_eq!(index.keys_of_ids(&[email.id]).await.expect("reads"), [Some(email.key)]);
    }
}

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn index_and_log_follow_random_changes() {
    let first: u64 = std::env::var("PROPTEST_RNG_SEED").map_or(5321, |seed| seed.parse().expect("a number"));
    for seed in first..first + 6 {
        let mut random = StdRng::seed_from_u64(seed);
        let fixture = fixture().await;
        let mut followed = BTreeMap::<Id, Vec<MailboxId>>::new();
        let mut before = BTreeMap::<Id, IndexedEmail>::new();
        let mut position = 0;
        for _ in 0..30 {
            for _ in 0..random.random_range(1..9) {
                fixture.change_at_random(&mut random).await;
            }
            let mut index = fixture.index().await;
            let emails = listed(&mut index, None).await;
            check_copies(&emails, fixture.stored_emails().await);
            check_derived(&mut index, &emails).await;
            let mut changed = BTreeSet::new();
            while position < index.positions().next {
                for change in index.changes(position).await.expect("reads") {
                    let known = followed.insert(change.id, change.after).unwrap_or_default();
                    assert_eq!(known, change.before, "seed {seed}");
                    changed.insert(change.id);
                    position += 1;
                }
            }
            followed.retain(|_, mailboxes| !mailboxes.is_empty());
            assert_eq!(
                followed,
                emails.iter().map(|one| (one.id, mailboxes_of(one).into_iter().collect())).collect()
            );
            for (old, new) in emails.iter().filter_map(|new| Some((before.get(&new.id)?, new))) {
                assert_eq!(old.thread, new.thread, "seed {seed}");
                assert!(old.flags() == new.flags() || changed.contains(&new.id), "seed {seed}");
            }
            before = emails.into_iter().map(|one| (one.id, one)).collect();
        }
        for mailbox in fixture.store.mailboxes(ACCOUNT).await.expect("lists") {
            let end = Timestamp::from_millis(i64::MAX);
            let time = crate::mailstore::ExpiryTime { wall: end, store: end };
            fixture.store.expire(ACCOUNT, mailbox.id, time, false).await.expect("expires");
        }
        fixture.index().await;
        // Only the head, the cursors and the log are left.
        assert!(fixture.index_keys().await.iter().all(|key| [0, 1, 12].contains(&key[9])), "seed {seed}");
    }
}

#[tokio::test]
async fn threads_grow_in_any_order_and_never_merge() {
    let fixture = fixture().await;
    let inbox = fixture.inbox;
    let reply = fixture.add_with_hashes(inbox, &[2, 1]).await;
    let apart = fixture.add_with_hashes(inbox, &[4, 3]).await;
    let threads = [fixture.thread(reply).await, fixture.thread(apart).await];
    assert_ne!(threads[0], threads[1]);
    let first = fixture.add_with_hashes(inbox, &[1]).await;
    let between = fixture.add_with_hashes(inbox, &[3, 2]).await;
    assert_eq!([fixture.thread(first).await, fixture.thread(between).await], threads);
    assert_eq!([fixture.thread(reply).await, fixture.thread(apart).await], threads);
    // A reply to a removed message still finds its Thread.
    let gone = uids(&[reply.get()]);
    fixture
        .store
        .store_flags(ACCOUNT, inbox, &gone, &FlagChange::Add(deleted()), None)
        .await
        .expect("stores");
    fixture.store.expunge(ACCOUNT, inbox, None).await.expect("expunges");
    fixture.index().await;
    let late = fixture.add_with_hashes(inbox, &[5, 2]).await;
    assert_eq!(fixture.thread(late).await, threads[0]);
}

#[tokio::test]
async fn living_thread_loses_hashes_of_removed_email() {
    let fixture = fixture().await;
    let first = fixture.add_with_hashes(fixture.inbox, &[1]).await;
    let thread = fixture.thread(first).await;
    let gone = uids(&[fixture.add_with_hashes(fixture.inbox, &[2, 1]).await.get()]);
    fixture.index().await;
    let change = FlagChange::Add(deleted());
    fixture.store.store_flags(ACCOUNT, fixture.inbox, &gone, &change, None).await.expect("stores");
    fixture.store.expunge(ACCOUNT, fixture.inbox, None).await.expect("expunges");
    fixture.index().await;
    let index = IndexId::owners(ACCOUNT);
    for is_kept in [true, false] {
        fixture.store.expire_thread_hashes(ACCOUNT).await.expect("reviews");
        let mut tx = fixture.db.begin();
        assert_eq!(THREAD_HASHES.at(index, 2).get(&mut tx).await.expect("reads").is_some(), is_kept);
        let record = THREADS.at(index, thread).get(&mut tx).await.expect("reads").expect("exists");
        assert_eq!(record.thread_hashes.contains(&2), is_kept);
    }
    let reply = fixture.add_with_hashes(fixture.inbox, &[1, 3]).await;
    assert_eq!(fixture.thread(reply).await, thread);
}

#[tokio::test]
async fn chain_through_other_mailbox_forms_one_thread() {
    let fixture = fixture().await;
    let first = fixture.add_with_hashes(fixture.inbox, &[1]).await;
    let third = fixture.add_with_hashes(fixture.inbox, &[3, 2]).await;
    fixture.add_with_hashes(fixture.archive, &[2, 1]).await;
    assert_eq!(fixture.thread(third).await, fixture.thread(first).await);
}

#[tokio::test]
async fn shared_index_threads_by_last_hash_alone() {
    let fixture = fixture().await;
    fixture.add_with_hashes(fixture.archive, &[2, 1]).await;
    let first = fixture.add_with_hashes(fixture.inbox, &[1]).await;
    let third = fixture.add_with_hashes(fixture.inbox, &[3, 2]).await;
    let mut index = fixture.shared_index().await;
    let threads = index.threads_of_messages(fixture.inbox, &[first, third]).await.expect("reads");
    assert_eq!([threads[&first], threads[&third]], [1, 2]);
    assert_eq!(fixture.thread(third).await, 1);
    let mut random = StdRng::seed_from_u64(5321);
    for _ in 0..20 {
        for _ in 0..4 {
            fixture.change_at_random(&mut random).await;
        }
        let mut index = fixture.shared_index().await;
        let emails = listed(&mut index, None).await;
        check_copies(&emails, fixture.stored_emails().await);
        check_derived(&mut index, &emails).await;
    }
}

#[tokio::test]
async fn worker_keeps_shared_index_current() {
    let fixture = fixture().await;
    fixture.shared_index().await;
    fixture.add_with_hashes(fixture.inbox, &[1]).await;
    assert!(fixture.store.email_index_conversion().advance().await.expect("begins"));
    while fixture.store.email_index_conversion().advance().await.expect("schedules") {}
    while fixture.store.index_due_accounts(&Shards::all()).await.expect("indexes") == Outcome::MORE {}
    let indexed = fixture.index_keys().await;
    assert_eq!(fixture.shared_index().await.totals(), Some((1, 1)));
    assert_eq!(fixture.index_keys().await, indexed, "the reader has found nothing to do");
}

#[tokio::test]
async fn worker_converts_account_and_keeps_thread_ids() {
    let fixture = fixture().await;
    let mut old = Vec::new();
    for thread_hash in 0..12 {
        old.push(fixture.add_with_hashes(fixture.inbox, &[thread_hash]).await);
    }
    // An earlier release has written no key of the index.
    fixture.db.clear_range_in_batches(KeyRange::prefix(&[subspace::EMAIL_INDEX])).await.expect("clears");
    assert!(fixture.store.email_index_conversion().advance().await.expect("begins"));
    while fixture.store.email_index_conversion().advance().await.expect("schedules") {}
    while fixture.store.index_due_accounts(&Shards::all()).await.expect("indexes") == Outcome::MORE {}
    let converted = fixture.index_keys().await;
    assert_eq!(fixture.thread(old[11]).await, 999);
    assert_eq!(fixture.index_keys().await, converted, "the reader has found nothing to do");
    let reply = fixture.add_with_hashes(fixture.inbox, &[50, 3]).await;
    let new = fixture.add_with_hashes(fixture.inbox, &[51]).await;
    assert_eq!([fixture.thread(reply).await, fixture.thread(new).await], [999, 51]);
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("runs");
    assert_eq!(fixture.index_keys().await, Vec::<Bytes>::new());
}

#[tokio::test]
async fn log_drops_oldest_changes_beyond_its_limit() {
    let fixture = fixture().await;
    fixture.append(fixture.inbox, 500, &Flags::default()).await;
    for round in 0..11 {
        fixture.index().await;
        let change = if round % 2 == 0 { FlagChange::Add(seen()) } else { FlagChange::Remove(seen()) };
        fixture
            .store
            .store_flags(ACCOUNT, fixture.inbox, &UidSet::all(), &change, None)
            .await
            .expect("stores");
    }
    let mut index = fixture.index().await;
    let IndexPositions { first, next, .. } = index.positions();
    assert!(next == 6_000 && (990..=1_000).contains(&first), "{first} to {next}");
    assert!(index.changes(first).await.is_ok());
    assert!(matches!(index.changes(first - 1).await, Err(sterna_storage_types::Error::NotFound(_))));
}
