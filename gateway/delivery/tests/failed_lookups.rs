//! Queued mail for groups and relay domains while a read of the directory fails. No domain has a mail host
//! in DNS, so Ann gets a bounce if the queue takes a recipient for one at another system.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use bytes::Bytes;
use sterna_gateway_delivery::deliver::envelope::{DeliveryTarget, Recipient};
use sterna_gateway_delivery::deliver::signatures;
use sterna_gateway_delivery::dkim::SignerCache;
use sterna_gateway_delivery::queue::WorkerConfig;
use sterna_storage_directory::{Alias, Directory, DomainRelay, GroupSenders, NewDomain, NewGroup};
use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_types::{DomainName, Error, QueueId};
use tokio::net::TcpListener;

use crate::queue_run::{TestQueue, take_mail, until};
use crate::server::{TIMEOUT, address};

/// More reads than an attempt needs to find out where a recipient goes.
const READS: i64 = 8;

struct FaultyQueue {
    queue: TestQueue,
    /// The directory's reads that succeed before one fails. None fails if the number is negative.
    good_reads: Arc<AtomicI64>,
}

impl FaultyQueue {
    async fn new() -> Self {
        let good_reads = Arc::new(AtomicI64::new(-1));
        let left = good_reads.clone();
        let memory = MemoryEngine::new();
        let faulty = InterceptedEngine::with_sync_hook(memory.clone(), move |call| {
            match call == EngineCall::Get && left.fetch_sub(1, Ordering::SeqCst) == 0 {
                true => Err(Error::Unavailable("the store".into())),
                false => Ok(()),
            }
        });
        let worker = WorkerConfig { retry_first_s: 1, ..WorkerConfig::default() };
        let queue = TestQueue::with_directory(Database::new(memory), Database::new(faulty), 1, &[], &worker);
        Self { queue: queue.await, good_reads }
    }

    /// Queues a message from Ann, and waits until the queue is empty.
    async fn deliver(&self, to: &str, good_reads: i64) {
        let queue = &self.queue;
        let now = queue.queue.now();
        let envelope =
            queue.envelope(Recipient::new(to.parse().expect("valid"), DeliveryTarget::Remote, now));
        self.good_reads.store(good_reads, Ordering::SeqCst);
        queue.put_as(QueueId::new(now), &envelope).await;
        until(async || queue.queue.list(None, 1).await.expect("read").is_empty()).await;
        assert!(queue.drain.shut_down(TIMEOUT).await);
    }
}

/// Sends a message to `to`, with a server for `relay.test` that takes all mail, and returns the number of
/// bounces. `out@us.test` is an alias for an address in that domain.
async fn bounces_with_relay_domain(to: &str, good_reads: i64) -> u64 {
    let listener = TcpListener::bind("127.0.2.4:0").await.expect("loopback");
    let port = listener.local_addr().expect("bound").port();
    let taking = tokio::spawn(take_mail(listener, Arc::default()));
    let faulty = FaultyQueue::new().await;
    let directory = &faulty.queue.directory;
    let relay = Some(DomainRelay { host: "127.0.2.4".into(), port, any_recipient: true });
    let domain = NewDomain { relay, ..NewDomain::named("relay.test".parse().expect("a name")) };
    directory.create_domain(domain).await.expect("made");
    let alias = Alias::new(address("out@us.test"), vec![address("eve@relay.test")]);
    directory.create_alias(&alias).await.expect("made");
    faulty.deliver(to, good_reads).await;
    taking.abort();
    faulty.queue.in_inbox().await
}

#[tokio::test]
async fn group_gets_mail_whichever_lookup_fails() {
    for good_reads in 0..READS {
        let faulty = FaultyQueue::new().await;
        let queue = &faulty.queue;
        let group = address("team@us.test");
        let new = NewGroup { address: group.clone(), is_list: false, owners: vec![address("bob@us.test")] };
        queue.directory.create_group(new).await.expect("made");
        queue
            .directory
            .update_group(&group, |group| group.senders = GroupSenders::Anyone)
            .await
            .expect("opened");
        queue.directory.add_group_members(&group, &[address("ann@us.test")]).await.expect("added");
        faulty.deliver("team@us.test", good_reads).await;
        assert_eq!(queue.in_inbox().await, 1, "after {good_reads} reads");
        let text = queue.first_in_inbox().await;
        assert!(!text.contains("delivery-status"), "after {good_reads} reads: {text}");
    }
}

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn relay_domain_gets_mail_whichever_lookup_fails() {
    for good_reads in 0..READS {
        let bounces = bounces_with_relay_domain("eve@relay.test", good_reads).await;
        assert_eq!(bounces, 0, "after {good_reads} reads");
    }
}

#[tokio::test]
async fn queued_alias_reaches_server_of_relay_domain() {
    assert_eq!(bounces_with_relay_domain("out@us.test", -1).await, 0);
}

#[tokio::test]
async fn failed_lookup_does_not_count_as_domain_without_keys() {
    let is_away = Arc::new(AtomicBool::new(false));
    let fails = is_away.clone();
    let engine =
        InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |_| match fails.load(Ordering::SeqCst) {
            true => Err(Error::Unavailable("the store".into())),
            false => Ok(()),
        });
    let directory = Directory::open(Database::new(engine)).await.expect("opens");
    is_away.store(true, Ordering::SeqCst);
    let name: DomainName = "us.test".parse().expect("a name");
    let message = Bytes::from_static(b"From: ann@us.test\r\n\r\n");
    let signed = signatures::sign(&directory, &SignerCache::default(), &name, message).await;
    assert!(matches!(signed, Err(Error::Unavailable(_))), "{signed:?}");
}
