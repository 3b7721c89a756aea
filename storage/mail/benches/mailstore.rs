//! Speed of the mail store on the local engine and a real disk:
//! `cargo bench -p sterna-storage --bench mailstore`. Prints one line per measurement. With `-- memory` it
//! instead measures the memory needed for a million messages in a thousand mailboxes of one account.
//! `-- memory 10` does the same for ten million messages.

#![allow(clippy::print_stdout, reason = "a benchmark prints its numbers")]
#![allow(clippy::unwrap_used, reason = "a benchmark may panic on any error")]

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::TryStreamExt;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, Transaction};
use sterna_storage_mail::mailstore::{
    Delivery, FlagChange, MailStore, MailStoreConfig, MailboxName, MailboxTarget, NewMessage, Quota,
};
use sterna_storage_types::{
    AccountId, DomainId, Flags, MailboxId, MailboxKey, OperationId, Secret, SystemFlag, Timestamp, Uid,
    UidSet,
};

const DOMAIN: DomainId = DomainId(1);
const ACCOUNT: AccountId = AccountId(1);
const MESSAGES: usize = 100_000;

fn report(what: &str, count: usize, took: Duration) {
    let rate = count as f64 / took.as_secs_f64();
    println!("{what:<44} {count:>8} in {took:>10.1?}  {rate:>12.0}/s");
}

async fn timed<T>(what: &str, count: usize, work: impl Future<Output = T>) -> T {
    let begin = Instant::now();
    let value = work.await;
    report(what, count, begin.elapsed());
    value
}

struct Fixture {
    db: Database,
    bodies: BodyStore,
    store: MailStore,
}

impl Fixture {
    async fn new(path: &std::path::Path) -> Self {
        let config = LocalConfig { path: path.join("kv"), ..LocalConfig::default() };
        let db = Database::new(LocalEngine::open(config).await.unwrap());
        let bodies = Self::bodies(path, &db).await;
        let store = Self::store(&db, &bodies);
        for account in 1..=64 {
            let create = async |tx: &mut Transaction| {
                store.init_account_in(tx, AccountId(account), DOMAIN);
                Ok(())
            };
            db.run(create).await.unwrap();
        }
        Self { db, bodies, store }
    }

    async fn bodies(path: &std::path::Path, db: &Database) -> BodyStore {
        let objects = BodyStore::local_folder(path.join("objects")).await.unwrap();
        BodyStore::open(db.clone(), objects, Secret::new([1; 32]), BodyStoreConfig::default()).await.unwrap()
    }

    fn store(db: &Database, bodies: &BodyStore) -> MailStore {
        let config = MailStoreConfig { single_node: true, ..MailStoreConfig::default() };
        MailStore::new(db.clone(), bodies.clone(), config)
    }

    async fn message(&self, octets: usize) -> NewMessage {
        // Random letters, which compress about as well as mail.
        let text: Vec<u8> = (0..octets).map(|_| b'a' + rand::random::<u8>() % 16).collect();
        NewMessage {
            body: self.bodies.write(DOMAIN, &text).await.unwrap().into(),
            local_header: Bytes::from_static(b"Delivered-To: someone@example.org\r\n"),
            summary: Bytes::from(vec![b's'; 700]),
            flags: Flags::default(),
            internal_date: Timestamp::now(),
        }
    }

    async fn deliver(&self, accounts: u64, tasks: usize, each: usize) {
        let work = (0..tasks).map(|task| async move {
            for _ in 0..each {
                let delivery = Delivery {
                    arrival: None,
                    operation: OperationId::random(),
                    account: AccountId(1 + task as u64 % accounts),
                    target: MailboxTarget::Inbox,
                    message: self.message(4_000).await,
                    limits: Quota::default(),
                };
                self.store.deliver(delivery).await.unwrap();
            }
        });
        futures::future::join_all(work).await;
    }

    /// Reads INBOX with cold caches, as after a restart: first one message at a time, then with read-ahead.
    async fn read_inbox(&self, path: &std::path::Path, place: &str) {
        let inbox = self.mailbox("INBOX").await;
        let records = self.store.records(ACCOUNT, inbox, Uid::MIN..=Uid::MAX);
        let records: Vec<_> = records.map_ok(|(_, record)| record).try_collect().await.unwrap();
        let cold = Self::store(&self.db, &Self::bodies(path, &self.db).await);
        let one_by_one = async {
            for record in &records {
                let message = cold.read(record).await.unwrap();
                message.read_all(0..u64::MAX).await.unwrap();
            }
        };
        timed(&format!("read one by one, {place}"), records.len(), one_by_one).await;
        let cold = Self::store(&self.db, &Self::bodies(path, &self.db).await);
        let ahead = async {
            for records in records.chunks(256) {
                let records: Vec<_> = records.iter().collect();
                let mut messages = std::pin::pin!(cold.read_many(&records, 512 << 10));
                while let Some(message) = messages.try_next().await.unwrap() {
                    message.read_all(0..u64::MAX).await.unwrap();
                }
            }
        };
        timed(&format!("read ahead, {place}"), records.len(), ahead).await;
    }

    async fn mailbox(&self, name: &str) -> MailboxId {
        let name: MailboxName = name.parse().unwrap();
        self.store.mailbox(ACCOUNT, &name).await.unwrap().id
    }
}

fn resident_megabytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.split_whitespace().next().unwrap().parse::<u64>().unwrap() / 1024
}

async fn memory(fixture: &Fixture, millions: usize) {
    const MAILBOXES: u64 = 1_000;
    let each = 1_000 * millions;
    println!("fresh: {} MB", resident_megabytes());
    let messages = vec![fixture.message(4_000).await; each];
    let mut mailboxes = Vec::new();
    let begin = Instant::now();
    for number in 0..MAILBOXES {
        let name: MailboxName = format!("box{number}").parse().unwrap();
        let mailbox = fixture.store.create_mailbox(ACCOUNT, &name, None).await.unwrap().id;
        fixture.store.append(ACCOUNT, mailbox, messages.clone(), Quota::default()).await.unwrap();
        mailboxes.push(mailbox);
    }
    report("append", MAILBOXES as usize * each, begin.elapsed());
    println!("after the load: {} MB", resident_megabytes());
    let begin = Instant::now();
    let mut open = Vec::new();
    for mailbox in &mailboxes {
        open.push(fixture.store.open(ACCOUNT, *mailbox).await.unwrap());
    }
    report("open all", open.len(), begin.elapsed());
    println!("with all open: {} MB", resident_megabytes());
    drop(open);
    timed("deliver, one at a time", 200, fixture.deliver(1, 1, 200)).await;
    timed("list the mailboxes", MAILBOXES as usize, fixture.store.mailboxes(ACCOUNT)).await.unwrap();
    fixture.store.run_due_tasks(Timestamp::now()).await.unwrap();
    // Wait until old versions of the engine's key-value tree have expired.
    tokio::time::sleep(Duration::from_secs(20)).await;
    println!("idle: {} MB", resident_megabytes());
}

#[tokio::main(worker_threads = 2)]
async fn main() {
    let folder = tempfile::tempdir().unwrap();
    let fixture = Fixture::new(folder.path()).await;
    let mut arguments = std::env::args().skip_while(|argument| argument != "memory").skip(1);
    let is_memory = std::env::args().any(|argument| argument == "memory");
    let millions = arguments.find_map(|argument| argument.parse().ok()).unwrap_or(1);
    match is_memory {
        true => memory(&fixture, millions).await,
        false => speed(&fixture, folder.path()).await,
    }
    fixture.db.close().await;
}

async fn speed(fixture: &Fixture, folder: &std::path::Path) {
    let message = fixture.message(4_000).await;
    timed("deliver, one at a time", 200, fixture.deliver(1, 1, 200)).await;
    timed("deliver, 64 tasks, one mailbox", 6_400, fixture.deliver(1, 64, 100)).await;
    timed("deliver, 64 tasks, 64 mailboxes", 6_400, fixture.deliver(64, 64, 100)).await;

    fixture.read_inbox(folder, "staged").await;
    timed("pack", 13_000, fixture.bodies.pack_once()).await.unwrap();
    fixture.read_inbox(folder, "packed").await;

    let archive = fixture.mailbox("Archive").await;
    let messages = vec![message; MESSAGES];
    let append = fixture.store.append(ACCOUNT, archive, messages, Quota::default());
    timed("append at once (bulk insert)", MESSAGES, append).await.unwrap();
    let cold = Fixture::store(&fixture.db, &fixture.bodies);
    timed("open, cold, from message records", MESSAGES, cold.open(ACCOUNT, archive)).await.unwrap();
    timed("write checkpoints", 1, fixture.store.run_due_tasks(Timestamp::now())).await.unwrap();
    let view = timed("open, cold, from the checkpoint", MESSAGES, fixture.store.open(ACCOUNT, archive))
        .await
        .unwrap();

    let begin = Instant::now();
    let snapshot = view.snapshot();
    let seen = snapshot.messages().filter(|message| message.flags.contains(SystemFlag::Seen)).count();
    report("flags from the view", MESSAGES - seen, begin.elapsed());

    let first = snapshot.by_sequence(1).unwrap().uid;
    let mut ten_thousand = UidSet::new();
    ten_thousand.insert_range(first..=snapshot.by_sequence(10_000).unwrap().uid);
    for flag in [SystemFlag::Seen, SystemFlag::Flagged, SystemFlag::Deleted] {
        let change = FlagChange::Add(Flags::system(&[flag]));
        let store = fixture.store.store_flags(ACCOUNT, archive, &ten_thousand, &change, None);
        let stored = timed("store", 10_000, store).await.unwrap();
        assert_eq!(stored.changed.len(), 10_000);
    }
    timed("expunge", 10_000, fixture.store.expunge(ACCOUNT, archive, None)).await.unwrap();

    // Simulates a day's use: every hundredth message is changed by a separate command.
    for number in 0..500 {
        let uid = view.snapshot().by_sequence(1 + number * 100).unwrap().uid;
        let change = FlagChange::Add(Flags::system(&[SystemFlag::Seen]));
        fixture
            .store
            .store_flags(ACCOUNT, archive, &[uid].into_iter().collect(), &change, None)
            .await
            .unwrap();
    }
    let cold = Fixture::store(&fixture.db, &fixture.bodies);
    timed("open, cold, 504 commits later", 90_000, cold.open(ACCOUNT, archive)).await.unwrap();

    let begin = Instant::now();
    let changes = snapshot.diff(&view.snapshot());
    report("differences", changes.expunged.len(), begin.elapsed());

    let trash = fixture.mailbox("Trash").await;
    let all = UidSet::all();
    let copy =
        fixture.store.copy(MailboxKey { account: ACCOUNT, mailbox: archive }, trash, &all, Quota::default());
    timed("copy at once (bulk insert)", MESSAGES - 10_000, copy).await.unwrap();
    timed("move", MESSAGES - 10_000, fixture.store.move_messages(ACCOUNT, archive, trash, &all))
        .await
        .unwrap();
}
