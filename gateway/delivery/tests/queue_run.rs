//! Tests of the queue worker with real stores, a name server and Postfix's smtp-sink.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_delivery::deliver::envelope::{DeliveryTarget, Envelope, Forward, Origin, Recipient};
use sterna_gateway_delivery::deliver::paths::DeliveryPath;
use sterna_gateway_delivery::deliver::routes::{Route, Routes};
use sterna_gateway_delivery::deliver::{Deliverer, DelivererParts, PreparedMessage};
use sterna_gateway_delivery::dkim;
use sterna_gateway_delivery::outbound::{Outbound, OutboundConfig};
use sterna_gateway_delivery::queue::{Worker, WorkerConfig, WorkerParts};
use sterna_gateway_delivery::scripts::MailFilter;
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::dns::test_zone::TestZone;
use sterna_gateway_net::dns::{DnsConfig, Resolver};
use sterna_gateway_smtp::codec::parameter::Notify;
use sterna_require::{needs, require};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Owner, StagedBody, VerifyOptions};
use sterna_storage_directory::{Account, Directory, DkimAlgorithm, NewAccount, NewDomain};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::testing::intercepted::InterceptedEngine;
use sterna_storage_kv::{Database, KeyRange, MemoryEngine, RangeOptions};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig, MailboxName};
use sterna_storage_mail::queue::{Entry, Queue, QueueConfig};
use sterna_storage_types::{DomainId, Error, QueueId, Secret, Timestamp};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::server::TIMEOUT;

pub(crate) struct TestQueue {
    pub(crate) database: Database,
    pub(crate) directory: Directory,
    bodies: BodyStore,
    pub(crate) mail: MailStore,
    pub(crate) queue: Queue,
    deliverer: Deliverer,
    budget: Budget,
    pub(crate) drain: Drain,
    ann: Arc<Account>,
    bob: Arc<Account>,
    _zone: TestZone,
    folder: tempfile::TempDir,
}

impl TestQueue {
    /// Creates the domain `us.test` with the accounts `ann` and `bob`, and a worker that delivers to `port`.
    pub(crate) async fn new(port: u16, records: &[&str]) -> Self {
        Self::over(Database::new(MemoryEngine::new()), port, records).await
    }

    async fn over(database: Database, port: u16, records: &[&str]) -> Self {
        Self::with_worker(database, port, records, &WorkerConfig::default()).await
    }

    async fn with_worker(database: Database, port: u16, records: &[&str], worker: &WorkerConfig) -> Self {
        Self::with_directory(database.clone(), database, port, records, worker).await
    }

    /// Gives the directory a handle of its own on the database, so that its reads can fail alone.
    pub(crate) async fn with_directory(
        database: Database,
        of_directory: Database,
        port: u16,
        records: &[&str],
        worker: &WorkerConfig,
    ) -> Self {
        let zone = TestZone::start(records).await;
        let folder = tempfile::tempdir().expect("a temporary folder");
        let objects = BodyStore::local_folder(folder.path().join("bodies")).await.expect("a folder");
        let key = Secret::new([1; 32]);
        let bodies =
            BodyStore::open(database.clone(), objects, key, BodyStoreConfig::default()).await.expect("opens");
        let queue =
            Queue::open(database.clone(), bodies.clone(), QueueConfig::default()).await.expect("opens");
        let mail = MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default());
        let directory = Directory::open(of_directory).await.expect("opens");
        let key = dkim::generate("e1", DkimAlgorithm::Ed25519Sha256, Timestamp::now()).expect("a key");
        let domain = NewDomain { dkim: vec![key], ..NewDomain::named("us.test".parse().expect("a name")) };
        directory.create_domain(domain).await.expect("made");
        let account = async |address: &str| {
            let new = NewAccount::at(address.parse().expect("an address"));
            directory.create_account(new, |id, domain| mail.init_account(id, domain)).await.expect("made")
        };
        let ann = account("ann@us.test").await;
        let bob = account("bob@us.test").await;
        let drain = Drain::new();
        let deliverer = Deliverer::new(DelivererParts {
            database: database.clone(),
            bodies: bodies.clone(),
            mail: mail.clone(),
            queue: queue.clone(),
            drain: drain.clone(),
            trace: Trace::default(),
        });
        let dns = DnsConfig { servers: vec![zone.address], loopback: true, ..DnsConfig::default() };
        let config = OutboundConfig { host: "mx.us.test".into(), port, ..OutboundConfig::default() };
        let outbound = Outbound::new(Resolver::new(&dns).expect("a resolver"), config).expect("cryptography");
        let budget = Budget::new(1 << 20);
        let parts = WorkerParts {
            database: database.clone(),
            bodies: bodies.clone(),
            queue: queue.clone(),
            directory: directory.clone(),
            deliverer: deliverer.clone(),
            outbound: outbound.into(),
            budget: budget.clone(),
            filter: MailFilter::new(
                directory.clone(),
                mail.clone(),
                deliverer.clone(),
                "mx.us.test".parse().expect("a name"),
            ),
            unsubscribe_url: Some("https://mx.us.test/lists".into()),
        };
        let worker = Worker::new(parts, worker.clone().into());
        let running = drain.clone();
        drain.spawn(async move { worker.run(running).await });
        Self {
            database,
            directory,
            bodies,
            mail,
            queue,
            deliverer,
            budget,
            drain,
            ann,
            bob,
            _zone: zone,
            folder,
        }
    }

    /// Submits a message from Ann to the remote address `to`.
    pub(crate) async fn send(&self, to: &str, text: &str) {
        let now = self.queue.now();
        let envelope =
            self.envelope(Recipient::new(to.parse().expect("an address"), DeliveryTarget::Remote, now));
        let message = Bytes::from(format!("From: ann@us.test\r\nSubject: {text}\r\n\r\n{text}\r\n"));
        self.deliverer
            .accept(PreparedMessage {
                id: QueueId::new(now),
                envelope,
                octets: message,
                memory: None,
                sent: None,
                journal: Vec::new(),
                submission: None,
            })
            .await
            .expect("accepted");
    }

    /// Queues a message for Ann's INBOX, as after a failed first delivery.
    async fn put_local(&self, octets: &[u8]) {
        let now = self.queue.now();
        let target = DeliveryTarget::Local { account: self.ann.id, domain: self.ann.domain };
        let envelope = self.envelope(Recipient::new("ann@us.test".parse().expect("an address"), target, now));
        let staged = self.bodies.write(self.ann.domain, octets).await.expect("staged");
        self.put(envelope, &staged).await;
    }

    /// Queues a short message under this id.
    pub(crate) async fn put_as(&self, id: QueueId, envelope: &Envelope) {
        let octets = b"From: ann@us.test\r\n\r\n";
        let staged = self.bodies.write(self.ann.domain, octets).await.expect("staged");
        self.put_entry(&Entry { id, ..self.entry(envelope, &staged) }, &staged).await;
    }

    async fn put(&self, envelope: Envelope, staged: &StagedBody) {
        self.put_entry(&self.entry(&envelope, staged), staged).await;
    }

    async fn put_entry(&self, entry: &Entry, staged: &StagedBody) {
        let put = self.database.run(async |tx| {
            staged.commit_into(tx, Owner::Queue(entry.id)).await?;
            self.queue.put(tx, entry)
        });
        put.await.expect("put");
    }

    /// Returns a queue entry that is due now.
    fn entry(&self, envelope: &Envelope, staged: &StagedBody) -> Entry {
        let now = self.queue.now();
        Entry {
            id: QueueId::new(now),
            created: now,
            due: now,
            body: staged.id,
            body_size: staged.size,
            payload: envelope.encode(),
            held: false,
        }
    }

    fn remote_recipient(&self) -> Recipient {
        let address = "bob@away.test".parse().expect("an address");
        Recipient::new(address, DeliveryTarget::Remote, self.queue.now())
    }

    pub(crate) fn envelope(&self, recipient: Recipient) -> Envelope {
        let sender = Some("ann@us.test".parse().expect("an address"));
        let origin = Origin { account: Some(self.ann.id), ..Origin::here(Timestamp::now()) };
        let added_header = "Received: by mx.us.test\r\n".into();
        let routes = Some(Routes::new(Route::from_client(DeliveryPath::Submission, origin.account)));
        Envelope { added_header, routes, ..Envelope::new(sender, vec![recipient], self.ann.domain, origin) }
    }

    async fn queued(&self) -> usize {
        self.queue.list(None, 10).await.expect("read").len()
    }

    /// Returns the first recipient of the first queue entry, or `None` if the queue is empty or the entry is
    /// claimed.
    async fn first_recipient(&self) -> Option<Recipient> {
        let listed = self.queue.list(None, 1).await.expect("read");
        let waiting = listed.into_iter().find(|entry| !entry.claimed)?;
        Envelope::decode(&waiting.entry.payload).expect("valid").recipients.into_iter().next()
    }

    pub(crate) async fn in_inbox(&self) -> u64 {
        let name = MailboxName::inbox();
        let inbox = self.mail.mailbox(self.ann.id, &name).await.expect("exists");
        self.mail.status(self.ann.id, inbox.id).await.expect("read").messages.into()
    }

    /// Returns the text of the first message in Ann's INBOX.
    pub(crate) async fn first_in_inbox(&self) -> String {
        let inbox = self.mail.mailbox(self.ann.id, &MailboxName::inbox()).await.expect("exists");
        let record = self.mail.record(self.ann.id, inbox.id, sterna_storage_types::Uid::MIN).await;
        let reader = self.mail.read(&record.expect("filed")).await.expect("read");
        String::from_utf8(reader.read_all(0..u64::MAX).await.expect("read").to_vec()).expect("text")
    }
}

/// Waits until the condition holds, for at most a minute.
pub(crate) async fn until(mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting).await.expect("the condition holds before the timeout");
}

/// Postfix's smtp-sink: accepts all mail and writes it to files.
struct Sink(Child);

impl Sink {
    fn start(address: &str, folder: &Path) -> Option<Self> {
        let program = Path::new("/usr/sbin/smtp-sink");
        if !program.exists() {
            return None;
        }
        std::fs::create_dir_all(folder).expect("a folder");
        let mut command = Command::new(program);
        command.args(["-u", "root", "-d", "mail."]).arg(address).arg("10");
        let child = command.current_dir(folder).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        Some(Self(child.expect("smtp-sink starts")))
    }
}

impl Drop for Sink {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn files(folder: &Path) -> Vec<String> {
    let Ok(entries) = std::fs::read_dir(folder) else { return Vec::new() };
    entries.filter_map(|entry| std::fs::read_to_string(entry.ok()?.path()).ok()).collect()
}

async fn free_port() -> u16 {
    let probe = tokio::net::TcpListener::bind("127.0.2.3:0").await.expect("loopback");
    probe.local_addr().expect("bound").port()
}

#[tokio::test]
async fn queued_mail_reaches_second_mx() {
    require!(needs::root(), needs::file("/usr/sbin/smtp-sink"));
    let port = free_port().await;
    let queue =
        TestQueue::new(port, &["away MX 10 one", "away MX 20 two", "one A 127.0.2.2", "two A 127.0.2.3"])
            .await;
    let folder = queue.folder.path().join("sink");
    let Some(_sink) = Sink::start(&format!("127.0.2.3:{port}"), &folder) else {
        panic!("smtp-sink (Debian: postfix) is needed by this test");
    };
    until(async || tokio::net::TcpStream::connect(format!("127.0.2.3:{port}")).await.is_ok()).await;
    queue.send("bob@away.test", "hello").await;
    until(async || queue.queued().await == 0).await;
    until(async || files(&folder).iter().any(|text| text.contains("Subject: hello"))).await;
    let text = files(&folder).concat();
    assert!(text.contains("Received: by mx.us.test") && text.contains("bob@away.test"), "{text}");
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn undeliverable_mail_returns_to_sender() {
    let queue = TestQueue::new(1, &["null MX 0 ."]).await;
    queue.send("bob@null.test", "lost").await;
    until(async || queue.queued().await == 0 && queue.in_inbox().await == 1).await;
    let name = MailboxName::inbox();
    let inbox = queue.mail.mailbox(queue.ann.id, &name).await.expect("exists");
    let uid = sterna_storage_types::Uid::MIN;
    let record = queue.mail.record(queue.ann.id, inbox.id, uid).await.expect("filed");
    let reader = queue.mail.read(&record).await.expect("read");
    let text = String::from_utf8(reader.read_all(0..u64::MAX).await.expect("read").to_vec()).expect("text");
    assert!(text.starts_with("Return-Path: <>\r\n"), "{text}");
    for part in ["bob@null.test", "Status: 5.1.10", "Action: failed", "Subject: lost", "accepts no mail"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    // The report is from mailer-daemon@mx.us.test. For DMARC, a signature of us.test aligns with that
    // address.
    assert!(text.contains("DKIM-Signature: ") && text.contains("; d=us.test;"), "{text}");
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn forwarded_copy_names_address_that_forwards() {
    require!(needs::root(), needs::file("/usr/sbin/smtp-sink"));
    let port = free_port().await;
    let queue = TestQueue::new(port, &["away A 127.0.2.3"]).await;
    let folder = queue.folder.path().join("sink");
    let Some(_sink) = Sink::start(&format!("127.0.2.3:{port}"), &folder) else {
        panic!("smtp-sink (Debian: postfix) is needed by this test");
    };
    until(async || tokio::net::TcpStream::connect(format!("127.0.2.3:{port}")).await.is_ok()).await;
    let recipients = ["bob@away.test", "carl@away.test"].map(|address| Recipient {
        address: address.parse().expect("an address"),
        ..queue.remote_recipient()
    });
    let forward = Forward { address: "team@us.test".parse().expect("an address"), recipients: vec![1] };
    let [first, _] = recipients.clone();
    let envelope =
        Envelope { recipients: recipients.into(), forwards: vec![forward], ..queue.envelope(first) };
    let staged = queue.bodies.write(queue.ann.domain, b"Subject: x\r\n\r\nhello\r\n").await.expect("staged");
    queue.put(envelope, &staged).await;
    until(async || queue.queued().await == 0 && files(&folder).len() == 2).await;
    let is_marked = |text: &String| text.contains("Delivered-To: team@us.test\n");
    for text in files(&folder) {
        assert_eq!(is_marked(&text.replace('\r', "")), text.contains("carl@away.test"), "{text}");
    }
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn report_to_other_system_names_only_forwarding_address() {
    assert_report_names_only_forwarding_address(false).await;
}

#[tokio::test]
async fn report_to_local_sender_names_only_forwarding_address() {
    assert_report_names_only_forwarding_address(true).await;
}

async fn assert_report_names_only_forwarding_address(is_from_account: bool) {
    let queue = TestQueue::new(1, &["null MX 0 ."]).await;
    let recipients = ["bob@null.test", "carl@null.test"].map(|address| Recipient {
        address: address.parse().expect("an address"),
        ..queue.remote_recipient()
    });
    let forward = Forward { address: "team@us.test".parse().expect("an address"), recipients: vec![0, 1] };
    let [first, _] = recipients.clone();
    let mut envelope = queue.envelope(first);
    (envelope.recipients, envelope.forwards, envelope.origin.account) =
        (recipients.into(), vec![forward], is_from_account.then_some(queue.ann.id));
    let staged = queue.bodies.write(queue.ann.domain, b"Subject: x\r\n\r\nhello\r\n").await.expect("staged");
    queue.put(envelope, &staged).await;
    until(async || queue.queued().await == 0 && queue.in_inbox().await == 1).await;
    let text = queue.first_in_inbox().await;
    assert_eq!(text.matches("Final-Recipient: rfc822; team@us.test").count(), 1, "{text}");
    assert!(!text.contains("null.test"), "{text}");
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn slow_destinations_do_not_delay_other_mail() {
    let port = free_port().await;
    let records = ["slow A 127.0.2.4", "silent A 127.0.2.5", "quick A 127.0.2.6"];
    let config = WorkerConfig { entries: 20, ..WorkerConfig::default() };
    let queue = TestQueue::with_worker(Database::new(MemoryEngine::new()), port, &records, &config).await;
    // These two hosts accept connections, but never send a greeting.
    let mut silent = Vec::new();
    for host in ["127.0.2.4", "127.0.2.5"] {
        silent.push(TcpListener::bind((host, port)).await.expect("a free port"));
    }
    for _ in 0..20 {
        queue.send("bob@slow.test", "waits").await;
        queue.send("bob@silent.test", "waits").await;
    }
    until(async || queue.queue.list(None, 50).await.expect("read").iter().all(|one| one.claimed)).await;
    let quick = TcpListener::bind(("127.0.2.6", port)).await.expect("a free port");
    tokio::spawn(take_mail(quick, Arc::default()));
    queue.send("bob@quick.test", "hello").await;
    until(async || queue.queue.list(None, 50).await.expect("read").len() == 40).await;
    let waiting = queue.queue.list(None, 50).await.expect("read");
    assert!(waiting.iter().all(|one| one.claimed), "the message has waited for the end of a slow attempt");
}

#[tokio::test]
async fn mail_without_a_turn_is_reported_late_and_expires() {
    /// Deliveries that begin without an answer.
    const BEGUN: usize = 64;
    let port = free_port().await;
    let config = WorkerConfig { report_delay_after_s: 2, give_up_after_s: 8, ..WorkerConfig::default() };
    let database = Database::new(MemoryEngine::new());
    let queue = TestQueue::with_worker(database, port, &["silent A 127.0.2.5"], &config).await;
    let _silent = TcpListener::bind(("127.0.2.5", port)).await.expect("a free port");
    for _ in 0..=BEGUN {
        queue.send("bob@silent.test", "waits").await;
    }
    until(async || queue.in_inbox().await == 2).await;
    let warning = queue.first_in_inbox().await;
    assert!(warning.contains("Action: delayed"), "{warning}");
    until(async || queue.queue.list(None, 100).await.expect("read").len() == BEGUN).await;
    let left = queue.queue.list(None, 100).await.expect("read");
    assert!(left.iter().all(|one| one.claimed), "the message has waited for the end of a slow attempt");
}

#[tokio::test]
async fn temporary_failure_keeps_mail_queued() {
    let queue = TestQueue::new(1, &["down A 127.0.2.9"]).await;
    queue.send("bob@down.test", "later").await;
    let tried = async || {
        let listed = queue.queue.list(None, 10).await.expect("read");
        let entry = &listed[0].entry;
        let envelope = Envelope::decode(&entry.payload).expect("a valid envelope");
        envelope.recipients[0].attempts == 1 && entry.due > queue.queue.now() && !listed[0].claimed
    };
    until(tried).await;
    assert_eq!(queue.in_inbox().await, 0);
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn report_to_dead_address_expires_after_a_day() {
    let queue = TestQueue::new(1, &["away A 127.0.2.9"]).await;
    let yesterday = queue.queue.now().minus(Duration::from_secs(25 * 60 * 60));
    for sender in ["ann@us.test", "sterna-reports@us.test"] {
        let mut recipient = queue.remote_recipient();
        recipient.notify = Some(Notify::NEVER);
        let sender = Some(sender.parse().expect("an address"));
        let envelope = Envelope { sender, ..queue.envelope(recipient) };
        let staged = queue.bodies.write(queue.ann.domain, b"Subject: old\r\n\r\n").await.expect("staged");
        let entry = Entry { created: yesterday, ..queue.entry(&envelope, &staged) };
        queue.put_entry(&entry, &staged).await;
    }
    until(async || queue.queued().await == 1).await;
    until(async || queue.first_recipient().await.is_some_and(|recipient| recipient.attempts == 1)).await;
    let listed = queue.queue.list(None, 2).await.expect("read");
    let left = Envelope::decode(&listed[0].entry.payload).expect("valid");
    assert_eq!((listed.len(), left.logged_sender()), (1, "ann@us.test".to_owned()));
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn requested_retry_reaches_host_that_has_just_returned() {
    require!(needs::root(), needs::file("/usr/sbin/smtp-sink"));
    let port = free_port().await;
    let queue = TestQueue::new(port, &["away A 127.0.2.3"]).await;
    queue.send("bob@away.test", "hello").await;
    until(async || queue.first_recipient().await.is_some_and(|bob| bob.attempts == 1)).await;
    let folder = queue.folder.path().join("sink");
    let Some(_sink) = Sink::start(&format!("127.0.2.3:{port}"), &folder) else {
        panic!("smtp-sink (Debian: postfix) is needed by this test");
    };
    until(async || tokio::net::TcpStream::connect(format!("127.0.2.3:{port}")).await.is_ok()).await;
    let [waiting] = &queue.queue.list(None, 2).await.expect("read")[..] else { panic!("expected 1 entry") };
    queue.queue.retry_now(waiting.entry.id, queue.queue.now()).await.expect("waiting");
    until(async || queue.queued().await == 0).await;
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn queued_mail_for_new_local_domain_is_delivered() {
    let queue =
        TestQueue::new(1, &["moved MX 10 elsewhere", "moved MX 20 mx.us", "elsewhere A 127.0.2.9"]).await;
    queue.send("carl@moved.test", "waits").await;
    let was_tried = async |times: u32| {
        let listed = queue.queue.list(None, 10).await.expect("read");
        let envelope = Envelope::decode(&listed[0].entry.payload).expect("a valid envelope");
        envelope.recipients[0].attempts == times && !listed[0].claimed
    };
    let try_now = async || {
        let id = queue.queue.list(None, 10).await.expect("read")[0].entry.id;
        queue.queue.retry_now(id, queue.queue.now()).await.expect("there");
    };
    until(async || was_tried(1).await).await;
    queue
        .directory
        .create_domain(NewDomain::named("moved.test".parse().expect("a name")))
        .await
        .expect("made");
    try_now().await;
    until(async || was_tried(2).await).await;
    let new = NewAccount::at("carl@moved.test".parse().expect("an address"));
    let carl = queue.directory.create_account(new, |id, domain| queue.mail.init_account(id, domain)).await;
    let carl = carl.expect("made");
    try_now().await;
    until(async || queue.queued().await == 0).await;
    let inbox = queue.mail.mailbox(carl.id, &MailboxName::inbox()).await.expect("exists");
    assert_eq!(queue.mail.status(carl.id, inbox.id).await.expect("read").messages, 1);
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn queued_local_delivery_waits_for_memory() {
    let queue = TestQueue::new(1, &[]).await;
    let all = queue.budget.max_reservation_octets();
    let held = queue.budget.reserve(all, Duration::ZERO).await.expect("no memory is reserved yet");
    queue.put_local(b"Subject: later\r\n\r\nlater\r\n").await;
    until(async || queue.queue.list(None, 1).await.expect("read").iter().any(|listed| listed.claimed)).await;
    assert_eq!(queue.in_inbox().await, 0);
    drop(held);
    until(async || queue.in_inbox().await == 1 && queue.queued().await == 0).await;
    assert_eq!(queue.budget.available_octets(), all);
    // A message that is larger than the whole budget must not wait for memory forever.
    let large = b"a line of forty octets, so many of them.\r\n".repeat(all / 40);
    queue.put_local(&[b"Subject: large\r\n\r\n".as_slice(), &large].concat()).await;
    until(async || queue.in_inbox().await == 2).await;
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn queued_recipients_of_other_domain_share_body() {
    let queue = TestQueue::new(1, &[]).await;
    let now = queue.queue.now();
    let recipient = |account: &Account| {
        let target = DeliveryTarget::Local { account: account.id, domain: account.domain };
        Recipient::new("x@us.test".parse().expect("an address"), target, now)
    };
    let elsewhere = DomainId(99);
    let envelope = Envelope {
        body_domain: elsewhere,
        recipients: vec![recipient(&queue.ann), recipient(&queue.bob)],
        ..queue.envelope(recipient(&queue.ann))
    };
    let staged = queue.bodies.write(elsewhere, b"Subject: later\r\n\r\nlater\r\n").await.expect("staged");
    queue.put(envelope, &staged).await;
    until(async || queue.queued().await == 0).await;
    assert_eq!(queue.in_inbox().await, 1);
    queue.bodies.run_gc().await.expect("collects");
    let verified = queue.bodies.verify(VerifyOptions::default(), |_| ()).await.expect("walks");
    assert_eq!((verified.bodies, verified.references), (1, 2));
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn delivery_results_are_stored_before_report_is_sent() {
    let queue = TestQueue::new(1, &["null MX 0 ."]).await;
    let to = Recipient::new(
        "bob@null.test".parse().expect("an address"),
        DeliveryTarget::Remote,
        queue.queue.now(),
    );
    let objects = queue.folder.path().join("bodies");
    let away = queue.folder.path().join("away");
    let long = b"a line of forty octets, so many of them.\r\n".repeat(10_000);
    let staged = queue.bodies.write(queue.ann.domain, &long).await.expect("staged");
    std::fs::rename(&objects, &away).expect("moved");
    queue.put(queue.envelope(to), &staged).await;
    let is_written = async || {
        let listed = queue.queue.list(None, 10).await.expect("read");
        let envelope = Envelope::decode(&listed[0].entry.payload).expect("a valid envelope");
        let recipient = &envelope.recipients[0];
        listed[0].claimed && recipient.is_final() && !recipient.reported
    };
    until(is_written).await;
    assert_eq!(queue.in_inbox().await, 0);
    let _ = std::fs::remove_dir_all(&objects);
    std::fs::rename(&away, &objects).expect("moved back");
    until(async || queue.queued().await == 0 && queue.in_inbox().await == 1).await;
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn sender_receives_report_for_missing_message() {
    let queue = TestQueue::new(1, &[]).await;
    let put = async |to: Recipient, created: Timestamp| {
        let envelope = queue.envelope(to);
        let staged = queue.bodies.write(queue.ann.domain, b"Subject: lost\r\n\r\n").await.expect("staged");
        let entry = Entry { created, ..queue.entry(&envelope, &staged) };
        // The body is never committed.
        queue.database.run(async |tx| queue.queue.put(tx, &entry)).await.expect("put");
    };
    put(queue.remote_recipient(), Timestamp::from_secs(0)).await;
    until(async || queue.queued().await == 0 && queue.in_inbox().await == 1).await;
    // A missing body is not the recipient's fault. If the message was queued recently, its delivery is
    // retried instead of failing at once.
    let bob = DeliveryTarget::Local { account: queue.bob.id, domain: queue.bob.domain };
    let bob = Recipient::new("bob@us.test".parse().expect("an address"), bob, queue.queue.now());
    put(bob, queue.queue.now()).await;
    until(async || queue.first_recipient().await.is_some_and(|bob| bob.attempts == 1)).await;
    assert!(!queue.first_recipient().await.expect("waits").is_final());
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

/// The worker must record which recipients the remote server has accepted before it creates the delivery
/// report. Otherwise a node that takes over the queue entry in the meantime would send the message again.
#[tokio::test]
async fn accepted_recipients_are_stored_before_report_is_created() {
    let listener = TcpListener::bind("127.0.2.4:0").await.expect("loopback");
    let port = listener.local_addr().expect("bound").port();
    let queue = TestQueue::new(port, &["away A 127.0.2.4"]).await;
    let recipients = ["bob@away.test", "gone@away.test"].map(|address| Recipient {
        address: address.parse().expect("an address"),
        ..queue.remote_recipient()
    });
    let envelope = Envelope { recipients: recipients.into(), ..queue.envelope(queue.remote_recipient()) };
    let staged = queue.bodies.write(queue.ann.domain, b"Subject: x\r\n\r\nhello\r\n").await.expect("staged");
    queue.put(envelope, &staged).await;
    let (connection, _) = listener.accept().await.expect("accepts");
    let mut connection = BufReader::new(connection);
    connection.write_all(b"220 away.test\r\n").await.expect("sends");
    let mut line = String::new();
    let mut is_text = false;
    let mut held = None;
    while held.is_none() && connection.read_line(&mut line).await.expect("reads") > 0 {
        let reply = match std::mem::take(&mut line).trim_end() {
            "." => {
                // Reserve the whole memory budget, so that the delivery report has to wait for memory.
                let all = queue.budget.max_reservation_octets();
                held = Some(
                    queue
                        .budget
                        .reserve(all, TIMEOUT)
                        .await
                        .expect("the worker frees its memory after sending the message"),
                );
                "250 taken\r\n"
            }
            _ if is_text => continue,
            "DATA" => {
                is_text = true;
                "354 go on\r\n"
            }
            line if line.contains("gone@") => "550 5.1.1 unknown\r\n",
            _ => "250 fine\r\n",
        };
        connection.write_all(reply.as_bytes()).await.expect("sends");
    }
    let is_stored = async || {
        let listed = queue.queue.list(None, 1).await.expect("read");
        let envelope = Envelope::decode(&listed[0].entry.payload).expect("a valid envelope");
        listed[0].claimed && envelope.recipients.iter().all(Recipient::is_final)
    };
    // This timeout expires before the report gives up waiting for memory.
    tokio::time::timeout(TIMEOUT / 4, until(is_stored)).await.expect("stored while the report waits");
    assert_eq!(queue.in_inbox().await, 0);
    drop(held);
    until(async || queue.queued().await == 0 && queue.in_inbox().await == 1).await;
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

/// Acts as a remote SMTP server that accepts all mail, one connection at a time. Sets `is_away` from DATA on
/// the first connection until that connection closes. A test can use the flag to make the store unavailable
/// during that time.
pub(crate) async fn take_mail(listener: TcpListener, is_away: Arc<AtomicBool>) {
    for is_first in std::iter::once(true).chain(std::iter::repeat(false)) {
        let (connection, _) = listener.accept().await.expect("accepts");
        let mut connection = BufReader::new(connection);
        connection.write_all(b"220 away.test\r\n").await.expect("sends");
        let mut line = String::new();
        let mut is_text = false;
        // The client is the queue worker. It disconnects in the middle of the message if it cannot confirm
        // its claim on the queue entry.
        while connection.read_line(&mut line).await.is_ok_and(|octets| octets > 0) {
            let reply = match std::mem::take(&mut line).trim_end() {
                "." => "250 taken\r\n",
                _ if is_text => continue,
                "DATA" => {
                    is_text = true;
                    is_away.store(is_first, Ordering::SeqCst);
                    "354 go on\r\n"
                }
                _ => "250 fine\r\n",
            };
            if connection.write_all(reply.as_bytes()).await.is_err() {
                break;
            }
        }
        is_away.store(false, Ordering::SeqCst);
    }
}

#[tokio::test]
async fn failed_claim_check_does_not_abort_delivery() {
    let is_away = Arc::<AtomicBool>::default();
    let away = is_away.clone();
    let engine =
        InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |_| match away.load(Ordering::SeqCst) {
            true => Err(Error::Unavailable("the store".into())),
            false => Ok(()),
        });
    let listener = TcpListener::bind("127.0.2.4:0").await.expect("loopback");
    let port = listener.local_addr().expect("bound").port();
    let queue = TestQueue::over(Database::new(engine), port, &["away A 127.0.2.4"]).await;
    let taking = tokio::spawn(take_mail(listener, is_away));
    queue.send("bob@away.test", "hello").await;
    until(async || queue.queue.list(None, 10).await.is_ok_and(|left| left.is_empty())).await;
    taking.abort();
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
#[ignore = "slow: .ci/test runs it"]
async fn sender_receives_report_for_unreadable_message() {
    let queue = TestQueue::new(1, &[]).await;
    let envelope = queue.envelope(queue.remote_recipient());
    let staged = queue.bodies.write(queue.ann.domain, b"Subject: damaged\r\n\r\n").await.expect("staged");
    let entry = Entry { created: Timestamp::from_secs(0), ..queue.entry(&envelope, &staged) };
    let put = queue.database.run(async |tx| {
        staged.commit_into(tx, Owner::Queue(entry.id)).await?;
        let pairs = tx.range(KeyRange::prefix(&[subspace::BODY]), RangeOptions::default()).collect().await?;
        pairs.into_iter().for_each(|(key, _)| tx.set(key, "damaged"));
        queue.queue.put(tx, &entry)
    });
    put.await.expect("put");
    until(async || queue.queued().await == 0 && queue.in_inbox().await == 1).await;
    assert!(queue.drain.shut_down(TIMEOUT).await);
}

/// A queue entry in a newer format must not be put on hold. During an upgrade the nodes run two different
/// releases, so an upgraded node may be able to read the entry.
#[tokio::test]
async fn entry_of_newer_release_is_not_held() {
    let queue = TestQueue::new(1, &[]).await;
    let envelope = queue.envelope(queue.remote_recipient());
    let staged = queue.bodies.write(queue.ann.domain, b"Subject: new\r\n\r\n").await.expect("staged");
    let mut payload = envelope.encode().to_vec();
    payload[0] = Envelope::VERSION + 1;
    let entry = Entry { payload: payload.into(), ..queue.entry(&envelope, &staged) };
    let put = queue.database.run(async |tx| {
        staged.commit_into(tx, Owner::Queue(entry.id)).await?;
        queue.queue.put(tx, &entry)
    });
    put.await.expect("put");
    let seen = async || queue.queue.entry(entry.id).await.expect("is there");
    until(async || {
        let listed = seen().await;
        !listed.claimed && (listed.entry.held || listed.entry.due > entry.due)
    })
    .await;
    let left = seen().await.entry;
    assert_eq!(left, Entry { due: left.due, ..entry });
    assert!(queue.drain.shut_down(TIMEOUT).await);
}
