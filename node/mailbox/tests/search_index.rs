//! Checks that random searches find the same messages in four situations: with the index, without the index,
//! after index parts were merged, and after the index's objects were lost.

mod download;
mod partial_search;
mod renewal;

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};
use sterna_gateway_message::Summary;
use sterna_gateway_message::search::{TEXT_VERSION, TextMatch, TextNeedle};
use sterna_node_mailbox::search::{Indexer, MessageText, TextSection, has_documents};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_mail::mailstore::{
    FlagChange, IndexPart, IndexReason, MailStore, MailStoreConfig, MailboxName, NewMessage, Quota,
    SearchPattern, TextQuery,
};
use sterna_storage_types::{
    AccountId, DomainId, Flags, MailboxKey, Secret, SystemFlag, SystemFlags, Timestamp, Uid, UidSet,
};

const ACCOUNT: AccountId = AccountId(1);

const WORDS: [&str; 18] = [
    "alpha",
    "beta",
    "gamma",
    "alphabet",
    "first.user@example.org",
    "Grüße",
    "中文字",
    "x-ray",
    "2026-12-24",
    "a",
    "->",
    "C:\\path\\file",
    "caf\u{e9}",
    "cafe\u{301}",
    "ΠΡΟΣ",
    "<b>bo</b>ld",
    "&amp;",
    "supercalifragilisticexpialidociousword",
];

struct TestMailbox {
    db: Database,
    folder: PathBuf,
    bodies: BodyStore,
    store: MailStore,
    mailbox: MailboxKey,
    seed: u64,
    random: StdRng,
}

async fn open(db: &Database, folder: &Path) -> (BodyStore, MailStore) {
    let objects = BodyStore::local_folder(folder).await.expect("a folder");
    let config = BodyStoreConfig { single_node: true, ..BodyStoreConfig::default() };
    let bodies = BodyStore::open(db.clone(), objects, Secret::new([7; 32]), config).await.expect("opens");
    let store = MailStore::new(
        db.clone(),
        bodies.clone(),
        MailStoreConfig { has_documents, ..MailStoreConfig::default() },
    );
    (bodies, store)
}

impl TestMailbox {
    async fn create(folder: &Path) -> Self {
        Self::create_in(Database::new(MemoryEngine::new()), folder).await
    }

    async fn create_in(db: Database, folder: &Path) -> Self {
        let seed = rand::random();
        let (bodies, store) = open(&db, folder).await;
        store.init_account(ACCOUNT, DomainId(1)).await.expect("commits");
        let inbox = store.mailbox(ACCOUNT, &MailboxName::inbox()).await.expect("exists").id;
        let mailbox = MailboxKey { account: ACCOUNT, mailbox: inbox };
        Self {
            db,
            folder: folder.to_owned(),
            bodies,
            store,
            mailbox,
            seed,
            random: StdRng::seed_from_u64(seed),
        }
    }

    /// Opens the stores again, with empty caches.
    async fn reopen(&mut self) {
        (self.bodies, self.store) = open(&self.db, &self.folder).await;
    }

    fn text(&mut self, most: usize) -> String {
        let count = self.random.random_range(1..=most);
        let mut text = String::new();
        for _ in 0..count {
            text.push_str(WORDS.choose(&mut self.random).expect("not empty"));
            text.push_str([" ", " ", " ", "\r\n", "", ", "].choose(&mut self.random).expect("not empty"));
        }
        text
    }

    async fn add(&mut self, count: usize) {
        self.add_with(count, |mailbox| mailbox.text(60)).await;
    }

    async fn add_with(&mut self, count: usize, mut body: impl FnMut(&mut Self) -> String) {
        let mut messages = Vec::new();
        for _ in 0..count {
            let kind = ["plain", "html"][self.random.random_range(0..2)];
            let subject = self.text(4).replace("\r\n", " ");
            let number = self.random.random::<u64>();
            let message = format!(
                "Subject: {subject}\r\nMessage-ID: <{number}@example.org>\r\nMIME-Version: 1.0\r\n\
                 Content-Type: text/{kind}; charset=utf-8\r\n\r\n{}\r\n",
                body(self)
            );
            let summary = Summary::from_message(message.as_bytes()).encode().expect("short");
            let body = self.bodies.write(DomainId(1), message.as_bytes()).await.expect("stages").into();
            let local_header = Bytes::from_static(b"Delivered-To: ann@example.org\r\n");
            let flags = Flags::default();
            let internal_date = Timestamp::now();
            messages.push(NewMessage { body, local_header, summary, flags, internal_date });
        }
        let MailboxKey { account, mailbox } = self.mailbox;
        self.store.append(account, mailbox, messages, Quota::default()).await.expect("commits");
    }

    async fn index(&self) {
        Indexer::new(self.store.clone(), None)
            .index_mailbox(self.mailbox, IndexReason::NewMessages)
            .await
            .expect("indexes");
    }

    /// Advances the store clock to the midnight 30 days after the start of today, then indexes the mailbox.
    async fn index_after_month(&self) {
        const DAY: Duration = Duration::from_secs(24 * 60 * 60);
        let today = Duration::from_secs(self.db.now().await.expect("reads").as_secs() as u64 % DAY.as_secs());
        self.db.advance_clock(DAY * 30 - today).await.expect("commits");
        Indexer::new(self.store.clone(), None)
            .index_mailbox(self.mailbox, IndexReason::ExpungedText)
            .await
            .expect("indexes");
    }

    async fn expunge(&self, uids: std::ops::Range<u32>) {
        let MailboxKey { account, mailbox } = self.mailbox;
        let deleted: UidSet = uids.filter_map(Uid::new).collect();
        let flag = Flags { system: SystemFlags::EMPTY.with(SystemFlag::Deleted), ..Flags::default() };
        let change = FlagChange::Add(flag);
        self.store.store_flags(account, mailbox, &deleted, &change, None).await.expect("commits");
        self.store.expunge(account, mailbox, None).await.expect("commits");
    }

    /// Returns how many messages have their text in the index.
    async fn indexed(&self) -> u32 {
        let parts = self.store.index_parts(self.mailbox).await.expect("reads");
        parts.iter().map(IndexPart::messages).sum()
    }

    /// Searches every message without the index. The `bool` of a needle says whether to search the header
    /// too. Returns the matching messages for each needle.
    async fn search_directly(&self, needles: &[(TextNeedle, bool)]) -> Vec<UidSet> {
        let MailboxKey { account, mailbox } = self.mailbox;
        let mut matches = vec![UidSet::new(); needles.len()];
        let mut records = std::pin::pin!(self.store.records(account, mailbox, Uid::MIN..=Uid::MAX));
        while let Some(record) = records.next().await {
            let (uid, record) = record.expect("reads");
            let reader = self.store.read(&record).await.expect("reads");
            let stored = self.store.summary(account, mailbox, uid).await.expect("reads").expect("stored");
            let summary = Summary::decode(&stored).expect("a valid summary");
            let message = MessageText {
                reader: &reader,
                summary: &summary,
                local_header_octets: record.local_header_octets,
            };
            let mut searches: Vec<_> =
                needles.iter().map(|(needle, with_header)| (*with_header, TextMatch::new(needle))).collect();
            let search = |section: TextSection, text: &str| {
                let searched = |with_header| with_header || section == TextSection::Body;
                searches.iter_mut().filter(|one| searched(one.0)).for_each(|one| one.1.push(text));
                true
            };
            message.read(true, search).await.expect("reads");
            for (matches, (_, search)) in matches.iter_mut().zip(searches) {
                if search.is_found() {
                    matches.insert(uid);
                }
            }
        }
        matches
    }

    /// Runs random searches with and without the index, and compares the results. Returns how many messages
    /// the index covers.
    async fn compare(&mut self) -> u64 {
        let mut needles = vec![("".to_owned(), true), ("ann@".to_owned(), true), ("ann@".to_owned(), false)];
        for _ in 0..60 {
            let text = self.text(3);
            let from = text.floor_char_boundary(self.random.random_range(0..=text.len() / 2));
            let to = text.ceil_char_boundary(self.random.random_range(from..=text.len()));
            needles.push((text[from..to].to_owned(), self.random.random()));
        }
        let needles: Vec<_> =
            needles.iter().map(|(text, with_header)| (TextNeedle::new(text), *with_header)).collect();
        let expected = self.search_directly(&needles).await;
        let queries: Vec<_> = needles
            .iter()
            .map(|(needle, with_header)| TextQuery {
                pattern: SearchPattern::new(needle.folded()),
                earlier_pattern: SearchPattern::new(needle.unsimplified()),
                with_header: *with_header,
            })
            .collect();
        let present = self.store.uids(self.mailbox, Uid::MIN..=Uid::MAX).await.expect("reads");
        let answer =
            self.store.search_index(self.mailbox, TEXT_VERSION, &queries, &present).await.expect("searches");
        let covered = answer.covered.intersection(&present);
        for ((needle, expected), found) in needles.iter().zip(&expected).zip(&answer.matches) {
            let expected = expected.intersection(&covered);
            let found = found.intersection(&covered);
            assert_eq!(found, expected, "{needle:?}, seed {}", self.seed);
        }
        covered.len()
    }
}

#[tokio::test]
async fn index_finds_what_direct_search_finds() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut mailbox = TestMailbox::create(folder.path()).await;
    mailbox.add(300).await;
    assert_eq!(mailbox.compare().await, 0);
    assert_eq!(mailbox.store.due_for_indexing(10, false).await.expect("reads").len(), 1);
    mailbox.index().await;
    assert_eq!(mailbox.compare().await, 300);
    mailbox.add(20).await;
    mailbox.index().await;
    assert_eq!(mailbox.compare().await, 300, "a few new messages are searched directly");

    for _ in 0..7 {
        mailbox.add(130).await;
        mailbox.index().await;
    }
    assert_eq!(
        mailbox.store.index_parts(mailbox.mailbox).await.expect("reads").len(),
        1,
        "the parts are merged"
    );
    let all = 300 + 20 + 7 * 130;
    mailbox.expunge(5..50).await;
    assert_eq!(mailbox.compare().await, all - 45);

    mailbox.reopen().await;
    assert_eq!(mailbox.compare().await, all - 45);
    let delete_objects = || {
        let objects = std::fs::read_dir(folder.path().join("bodies")).expect("the merged part is an object");
        let deleted =
            objects.map(|object| std::fs::remove_file(object.expect("reads").path()).expect("deletes"));
        assert!(deleted.count() > 0);
    };
    delete_objects();
    mailbox.reopen().await;
    assert_eq!(mailbox.compare().await, 0, "a missing part is not used");
    assert_eq!(mailbox.store.due_for_indexing(10, false).await.expect("reads").len(), 1);
    mailbox.index().await;
    assert_eq!(mailbox.compare().await, all - 45);

    mailbox.expunge(50..60).await;
    mailbox.index().await;
    assert_eq!(u64::from(mailbox.indexed().await), all - 45);
    mailbox.index_after_month().await;
    assert_eq!(u64::from(mailbox.indexed().await), all - 55, "the text of expunged messages is gone");
    delete_objects();
    mailbox.reopen().await;
    mailbox.index_after_month().await;
    assert_eq!(mailbox.compare().await, all - 55, "a damaged part is replaced in the same run");

    mailbox.store.delete_account(ACCOUNT).await.expect("commits");
    let later = Timestamp::now().plus(Duration::from_secs(60 + 61 * 24 * 60 * 60));
    mailbox.store.run_due_tasks(later).await.expect("runs");
    assert!(mailbox.store.index_parts(mailbox.mailbox).await.expect("reads").is_empty());
}

#[tokio::test]
async fn many_words_end_part_within_batch() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut mailbox = TestMailbox::create(folder.path()).await;
    let mut words = (100_000..).map(|number| format!("w{number}\r\n"));
    mailbox.add_with(4, |_| words.by_ref().take(105_000).collect()).await;
    mailbox.add(300).await;
    mailbox.index().await;
    let parts = mailbox.store.index_parts(mailbox.mailbox).await.expect("reads");
    assert_eq!(parts.iter().map(IndexPart::messages).collect::<Vec<_>>(), [3, 301]);
}

#[tokio::test]
async fn index_shrinks_after_a_third_is_purged() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut mailbox = TestMailbox::create(folder.path()).await;
    mailbox.add(400).await;
    mailbox.add(400).await;
    mailbox.index().await;
    for due in mailbox.store.due_for_indexing(10, false).await.expect("reads") {
        mailbox.store.indexing_finished(&due, 801).await.expect("commits");
    }
    mailbox.expunge(1..271).await;
    assert!(mailbox.store.due_for_indexing(10, false).await.expect("reads").is_empty());
    let later = Timestamp::now().plus(Duration::from_secs(61 * 24 * 60 * 60));
    mailbox.store.run_due_tasks(later).await.expect("runs");
    assert_eq!(mailbox.store.due_for_indexing(10, false).await.expect("reads").len(), 1);
    mailbox.index().await;
    assert_eq!(mailbox.indexed().await, 530);
}

#[tokio::test]
async fn index_of_earlier_text_version_is_rebuilt() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut test = TestMailbox::create(folder.path()).await;
    test.add(300).await;
    let store = test.store.clone();
    let last = Uid::new(300).expect("not zero");
    store.schedule_existing_mail(TEXT_VERSION - 1).await.expect("commits");
    let mut old = store.write_index_part(test.mailbox, Uid::MIN, TEXT_VERSION - 1).await.expect("begins");
    old.push(Uid::MIN, "earlier header".into(), "earlier text".into()).await.expect("adds");
    old.commit(Uid::MIN..=last, &[]).await.expect("commits");
    for due in store.due_for_indexing(9, true).await.expect("reads") {
        store.indexing_finished(&due, 301).await.expect("commits");
    }
    assert!(store.due_for_indexing(9, true).await.expect("reads").is_empty());

    store.schedule_existing_mail(TEXT_VERSION).await.expect("commits");
    for due in store.due_for_indexing(9, true).await.expect("reads") {
        Indexer::new(store.clone(), None).index_mailbox(due.mailbox, due.reason).await.expect("indexes");
    }
    assert_eq!(test.compare().await, 300);
}

#[tokio::test]
async fn postponed_mailbox_gets_its_documents_indexed() {
    let folder = tempfile::tempdir().expect("a folder");
    let test = TestMailbox::create(folder.path()).await;
    let message: &[u8] = b"MIME-Version: 1.0\r\nContent-Type: application/pdf\r\n\r\n%PDF-1.4\r\n";
    let summary = Summary::from_message(message).encode().expect("short");
    let body = test.bodies.write(DomainId(1), message).await.expect("stages").into();
    let flags = Flags::default();
    let internal_date = Timestamp::now();
    let new = NewMessage { body, local_header: Bytes::new(), summary, flags, internal_date };
    test.store.append(ACCOUNT, test.mailbox.mailbox, vec![new], Quota::default()).await.expect("commits");
    test.store.rebuild_index(Some(ACCOUNT)).await.expect("commits");
    for due in test.store.due_for_indexing(9, true).await.expect("reads") {
        assert_eq!(due.reason, IndexReason::Documents);
        test.store.postpone_indexing(&due).await.expect("commits");
    }
    test.db.advance_clock(Duration::from_secs(24 * 60 * 60)).await.expect("commits");
    let indexer = Indexer::new(test.store.clone(), None);
    for due in test.store.due_for_indexing(9, true).await.expect("reads") {
        indexer.index_mailbox(due.mailbox, due.reason).await.expect("indexes");
    }
    assert_eq!(test.indexed().await, 1);
}
