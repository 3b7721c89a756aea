//! Measures how many octets each thread writes to the disk per octet of mail, including packing and
//! compaction: `cargo bench -p sterna-storage --bench disk -- [messages] [octets each] [tasks]`.
//!
//! Bodies are random octets, so compression has no effect. The numbers come from the kernel, which counts the
//! pages that each thread dirties. A page that is dirtied again after a sync therefore counts twice. The file
//! system's own journal is not included.

#![allow(clippy::print_stdout, reason = "a benchmark prints its numbers")]
#![allow(clippy::unwrap_used, reason = "a benchmark may panic on any error")]

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rand::RngCore;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_kv::shards::{Duty, WorkSharing};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, Transaction};
use sterna_storage_mail::mailstore::{
    Delivery, MailStore, MailStoreConfig, MailboxTarget, NewMessage, Quota,
};
use sterna_storage_types::{AccountId, DomainId, Flags, OperationId, Secret, Timestamp};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

const DOMAIN: DomainId = DomainId(1);
const ACCOUNTS: u64 = 64;

/// Returns the octets that each thread has written to the disk, by thread name.
fn written() -> BTreeMap<String, u64> {
    let mut sums = BTreeMap::new();
    for task in std::fs::read_dir("/proc/self/task").unwrap().flatten() {
        // A thread may end while this loop runs, so a failed read counts as an empty file.
        let read = |name: &str| std::fs::read_to_string(task.path().join(name)).unwrap_or_default();
        let octets = read("io").lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok());
        *sums.entry(read("comm").trim().to_owned()).or_default() += octets.unwrap_or(0);
    }
    sums
}

fn all_written() -> u64 {
    let io = std::fs::read_to_string("/proc/self/io").unwrap();
    io.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok()).unwrap()
}

async fn deliver(store: &MailStore, bodies: &BodyStore, task: u64, messages: usize, octets: usize) {
    for _ in 0..messages {
        let mut text = vec![0; octets];
        rand::rng().fill_bytes(&mut text);
        let message = NewMessage {
            body: bodies.write(DOMAIN, &text).await.unwrap().into(),
            local_header: Bytes::from_static(b"Delivered-To: someone@example.org\r\n"),
            summary: Bytes::from(text[..700].to_vec()),
            flags: Flags::default(),
            internal_date: Timestamp::now(),
        };
        let delivery = Delivery {
            arrival: None,
            operation: OperationId::random(),
            account: AccountId(1 + task % ACCOUNTS),
            target: MailboxTarget::Inbox,
            message,
            limits: Quota::default(),
        };
        store.deliver(delivery).await.unwrap();
    }
}

#[tokio::main(worker_threads = 2)]
async fn main() {
    let mut arguments = std::env::args().skip(1).filter_map(|text| text.parse::<usize>().ok());
    let messages = arguments.next().unwrap_or(6_400);
    let octets = arguments.next().unwrap_or(20_000).max(700);
    let tasks = arguments.next().unwrap_or(64);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let local = LocalConfig { path: path.join("kv"), ..LocalConfig::default() };
    let db = Database::new(LocalEngine::open(local).await.unwrap());
    let objects = BodyStore::local_folder(path.join("objects")).await.unwrap();
    let config = BodyStoreConfig { single_node: true, ..BodyStoreConfig::default() };
    let bodies = BodyStore::open(db.clone(), objects, Secret::new([1; 32]), config).await.unwrap();
    let config = MailStoreConfig { single_node: true, ..MailStoreConfig::default() };
    let store = MailStore::new(db.clone(), bodies.clone(), config);
    for account in 1..=ACCOUNTS {
        let create = async |tx: &mut Transaction| {
            store.init_account_in(tx, AccountId(account), DOMAIN);
            Ok(())
        };
        db.run(create).await.unwrap();
    }
    let tracker = TaskTracker::new();
    let stop = CancellationToken::new();
    let sharing = WorkSharing::alone(&Duty::ALL);
    sharing.spawn(bodies.workers(&sharing), &tracker, &stop);
    sharing.spawn(store.workers(), &tracker, &stop);

    let before = written();
    let all_before = all_written();
    let begin = Instant::now();
    let work = (0..tasks as u64).map(|task| deliver(&store, &bodies, task, messages / tasks, octets));
    futures::future::join_all(work).await;
    let took = begin.elapsed();
    bodies.pack_once().await.unwrap();
    // Wait until packing, flushing and compaction have finished and the disk is quiet.
    let mut last = all_written();
    let mut quiet = Instant::now();
    while quiet.elapsed() < Duration::from_secs(15) {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let now = all_written();
        // The background workers write a few pages now and then.
        if now - last > 64 * 1024 {
            quiet = Instant::now();
        }
        last = now;
    }
    let mail = (messages / tasks * tasks * octets) as f64;
    let rate = (messages / tasks * tasks) as f64 / took.as_secs_f64();
    println!("{messages} messages of {octets} octets, {tasks} tasks: {rate:.0}/s");
    println!("{:<20} {:>10} {:>22}", "thread", "MB written", "octets per mail octet");
    let all = (all_written() - all_before) as f64;
    let mut ended = all;
    let row = |thread: &str, octets: f64| {
        println!("{thread:<20} {:>10.1} {:>22.2}", octets / 1e6, octets / mail);
    };
    for (thread, octets) in written() {
        let octets = octets.saturating_sub(before.get(&thread).copied().unwrap_or(0)) as f64;
        ended -= octets;
        if octets > 0.0 {
            row(&thread, octets);
        }
    }
    // Threads that write segments are short-lived, so their writes appear only in the total of the process.
    row("threads that ended", ended);
    row("all", all);
    stop.cancel();
    tracker.close();
    tracker.wait().await;
    db.close().await;
}
