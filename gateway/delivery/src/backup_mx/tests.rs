//! Tests how a backup region holds messages and hands them over. Each region has its own in-memory database.

mod damage;
mod merge;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Budget;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::{Directory, NewDomain};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, MemoryEngine, record_data_loss};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_transfer::standby::{self, Confirmer, Standbys};
use sterna_storage_types::{AccountId, DomainId, OperationId, QueueId, Result, Secret, Timestamp};

use super::primary::HAND_OVER_RETENTION;
use super::*;
use crate::deliver::envelope::{DeliveryTarget, Journal, Origin, Recipient};
use crate::deliver::{Envelope, PreparedMessage};
use crate::trace::Trace;

const DOMAIN: DomainId = DomainId(3);
const KEY: [u8; 32] = [1; 32];
const TIMEOUT: Duration = Duration::from_secs(60);

/// A region of one node.
struct Alone;

impl Peers for Alone {
    fn is_backup(&self) -> bool {
        true
    }

    fn nodes(&self) -> BoxFuture<'_, Result<Vec<u64>>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn call(&self, node: u64, _: Bytes, _: Duration) -> BoxFuture<'_, Result<Bytes, PeerError>> {
        panic!("the region has no node {node}")
    }
}

struct Region {
    database: Database,
    bodies: BodyStore,
    queue: Queue,
    directory: Directory,
    folder: tempfile::TempDir,
}

impl Region {
    async fn new() -> Self {
        Self::over(Database::new(MemoryEngine::new())).await
    }

    async fn over(database: Database) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let key = Secret::new(KEY);
        let bodies = BodyStore::open(database.clone(), objects, key, BodyStoreConfig::default());
        let bodies = bodies.await.expect("opens");
        let queue = Queue::open(database.clone(), bodies.clone(), QueueConfig::default());
        let queue = queue.await.expect("opens");
        let directory = Directory::open(database.clone()).await.expect("opens");
        Self { database, bodies, queue, directory, folder }
    }

    fn stores(&self) -> PrimaryStores {
        let database = self.database.clone();
        let bodies = self.bodies.clone();
        let queue = self.queue.clone();
        let mail = MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default());
        PrimaryStores { database, bodies, queue, mail, directory: self.directory.clone() }
    }

    /// Returns the id, envelope and message of each queue entry.
    async fn queued(&self) -> Vec<(QueueId, Envelope, Vec<u8>)> {
        let mut found = Vec::new();
        for listed in self.queue.list(None, 100).await.expect("lists") {
            let reader = self.bodies.open_body(listed.entry.body).await.expect("the body exists");
            let message = reader.read_all(0..reader.len()).await.expect("readable").to_vec();
            let envelope = Envelope::decode(&listed.entry.payload).expect("own record");
            found.push((listed.entry.id, envelope, message));
        }
        found
    }
}

fn envelope() -> Envelope {
    let now = Timestamp::from_secs(1_800_000_000);
    let target = DeliveryTarget::Local { account: AccountId(7), domain: DOMAIN };
    let origin = Origin {
        peer: Some("192.0.2.1".parse().expect("an address")),
        helo_name: "client".into(),
        protocol: "ESMTPS".into(),
        tls: Some("TLS1.3 TLS13_AES_256_GCM_SHA384".into()),
        ..Origin::here(now)
    };
    let sender = Some("far@elsewhere.test".parse().expect("valid"));
    let recipients = vec![Recipient::new("x@us.test".parse().expect("valid"), target, now)];
    let added_header = "Received: by mx.us.test\r\n".into();
    Envelope { added_header, ..Envelope::new(sender, recipients, DOMAIN, origin) }
}

async fn backup_of(region: &Region, drain: &Drain) -> BackupMx {
    let store = HoldingStore::new(region.database.clone(), region.bodies.clone(), region.queue.clone());
    BackupMx::new(store, Primary::default(), Arc::new(Alone), Budget::new(64 << 20), drain.clone())
}

async fn accept(mx: &BackupMx, id: QueueId, text: &'static str) {
    let message = PreparedMessage {
        id,
        envelope: envelope(),
        octets: text.into(),
        memory: None,
        sent: None,
        journal: Vec::new(),
        submission: None,
    };
    mx.accept(message).await.expect("accepted");
}

async fn until_handed_over(mx: &BackupMx) {
    let emptied = async {
        while mx.store().counts().await.expect("counts").messages > 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, emptied).await.expect("the hand-over finishes before the timeout");
}

#[tokio::test]
async fn held_messages_reach_primary_in_order() {
    let here = Region::new().await;
    let primary = Region::new().await;
    let drain = Drain::new();
    let mx = backup_of(&here, &drain).await;
    let ids = [1, 2, 3].map(|second| QueueId::new(Timestamp::from_secs(1_800_000_000 + second)));
    for (id, text) in ids.into_iter().zip(["one", "two", "three"]) {
        accept(&mx, id, text).await;
    }
    assert_eq!(mx.store().counts().await.expect("counts").messages, 3);
    drain.spawn(mx.clone().run(drain.clone()));
    mx.primary().opened(primary.stores());
    until_handed_over(&mx).await;
    let queued = primary.queued().await;
    assert_eq!(queued.iter().map(|(id, ..)| *id).collect::<Vec<_>>(), ids);
    assert!(queued.iter().all(|(_, one, _)| one.holds_on_failure && one.origin == envelope().origin));
    assert_eq!(queued[1].2, b"two");
    accept(&mx, QueueId::new(Timestamp::from_secs(1_800_000_009)), "direct").await;
    let queued = primary.queued().await;
    assert!(queued[3].2 == b"direct" && !queued[3].1.holds_on_failure, "must be queued before the reply");
    assert!(drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn repeated_hand_over_adds_message_once() {
    let here = Region::new().await;
    let primary = Region::new().await;
    let drain = Drain::new();
    let mx = backup_of(&here, &drain).await;
    mx.primary().opened(primary.stores());
    let id = QueueId::new(Timestamp::from_secs(1_800_000_000));
    let held = mx.store().put(id, &envelope(), &"one".into()).await.expect("held");
    for _ in 0..2 {
        mx.primary().commit(&held, envelope(), &"one".into()).await.expect("committed");
    }
    assert_eq!(primary.queued().await.len(), 1);
    // Another backup node has generated the same queue id.
    let elsewhere = Region::new().await;
    let other = backup_of(&elsewhere, &drain).await;
    let other = other.store().put(id, &envelope(), &"two".into()).await.expect("held");
    mx.primary().commit(&other, envelope(), &"two".into()).await.expect("committed");
    let texts: Vec<_> = primary.queued().await.into_iter().map(|(.., message)| message).collect();
    assert!(texts.len() == 2 && texts.contains(&b"one".to_vec()) && texts.contains(&b"two".to_vec()));
}

#[tokio::test]
async fn repeated_hand_over_adds_archive_copy_once() {
    let here = Region::new().await;
    let primary = Region::new().await;
    let drain = Drain::new();
    let mx = backup_of(&here, &drain).await;
    mx.primary().opened(primary.stores());
    let [archive, postmaster] = ["all@far.test", "postmaster@us.test"].map(|one| one.parse().expect("valid"));
    let recipients = vec!["x@us.test".parse().expect("valid")];
    let archives = [(archive, postmaster)].into();
    let journal = Some(Box::new(Journal { archives, recipients, ..Journal::default() }));
    let id = QueueId::new(Timestamp::from_secs(1_800_000_000));
    let held = mx.store().put(id, &Envelope { journal, ..envelope() }, &"one".into()).await.expect("held");
    for _ in 0..2 {
        let stored = Envelope::decode(&held.payload).expect("own record");
        mx.primary().commit(&held, stored, &"one".into()).await.expect("committed");
    }
    let queued = primary.queued().await;
    assert_eq!(queued.len(), 2);
    assert!(queued.iter().all(|(_, one, message)| one.journal.is_none() && message == b"one"));
    let (_, copy, _) = queued.iter().find(|(other, ..)| *other != id).expect("a copy");
    assert_eq!(copy.logged_recipients(), "all@far.test");
    assert!(copy.added_header.contains("X-Envelope-To: <x@us.test>"), "{}", copy.added_header);
}

#[tokio::test]
async fn refused_message_is_handed_over_to_recreated_domain() {
    let here = Region::new().await;
    let primary = Region::new().await;
    let mx = backup_of(&here, &Drain::new()).await;
    let id = some_id();
    accept(&mx, id, "one").await;
    primary.bodies.erase_domain_key(DOMAIN).await.expect("erased");
    mx.primary().opened(primary.stores());
    assert_eq!(mx.hand_over_held().await.expect("tried"), 0);
    assert_eq!(mx.store().counts().await.expect("counts").refused, 1);

    let new = NewDomain::named("us.test".parse().expect("a name"));
    let domain = primary.directory.create_domain(new).await.expect("made");
    mx.retry(id).await.expect("released");
    assert_eq!(mx.hand_over_held().await.expect("handed over"), 1);
    let queued = primary.queued().await;
    assert_eq!((queued[0].1.body_domain, &queued[0].2[..]), (domain.id, &b"one"[..]));
}

const STANDBY: u64 = 4;

/// Returns a backup MX that is connected to `primary`, in a cluster whose nodes are `members`.
async fn keeping(here: &Region, primary: &Region, members: &'static [u64]) -> BackupMx {
    let store = HoldingStore::new(here.database.clone(), here.bodies.clone(), here.queue.clone());
    let connected = Primary::new(Trace::default(), Standbys::new(None, |node| members.contains(&node)));
    connected.opened(primary.stores());
    standby::register(&primary.database, STANDBY, true).await.expect("registered");
    BackupMx::new(store, connected, Arc::new(Alone), Budget::new(64 << 20), Drain::new())
}

/// Hands over and releases what is due. Returns the numbers of held and of kept messages.
async fn settle(mx: &BackupMx) -> (u64, u64) {
    mx.check_kept().await.expect("checked");
    mx.hand_over_held().await.expect("handed over");
    mx.check_kept().await.expect("checked");
    (mx.store().counts().await.expect("counts").messages, mx.store().count_kept().await.expect("counts"))
}

/// Answers the requests as a standby whose replica is current. `records` lists the objects that it has
/// copied.
async fn confirm(primary: &Region, records: Option<&Database>) {
    let standby =
        Confirmer { node: STANDBY, metadata: &primary.database, replica: &primary.database, records };
    standby.answer_requests().await.expect("answered");
}

fn some_id() -> QueueId {
    QueueId::new(Timestamp::from_secs(1_800_000_000))
}

#[tokio::test]
async fn message_is_kept_until_standby_has_it() {
    let here = Region::new().await;
    let primary = Region::new().await;
    let mx = keeping(&here, &primary, &[STANDBY]).await;
    accept(&mx, some_id(), "one").await;
    assert_eq!(settle(&mx).await, (1, 1));
    let nothing_copied = Database::new(MemoryEngine::new());
    confirm(&primary, Some(&nothing_copied)).await;
    assert_eq!(settle(&mx).await, (0, 1), "packing may still move the body out of the replica");
    primary.bodies.pack_once().await.expect("packs");
    confirm(&primary, Some(&nothing_copied)).await;
    assert_eq!(settle(&mx).await, (0, 1));
    confirm(&primary, None).await;
    assert_eq!((settle(&mx).await, primary.queued().await.len()), ((0, 0), 1));
    assert_eq!(here.bodies.run_gc().await.expect("collects").bodies, 1);
}

#[tokio::test]
async fn removed_standby_is_not_awaited() {
    let here = Region::new().await;
    let primary = Region::new().await;
    accept(&keeping(&here, &primary, &[STANDBY]).await, some_id(), "one").await;
    assert_eq!(settle(&keeping(&here, &primary, &[]).await).await, (0, 0));
}

#[tokio::test]
async fn kept_message_outlives_its_operation_id() {
    let here = Region::new().await;
    let primary = Region::new().await;
    accept(&keeping(&here, &primary, &[STANDBY]).await, some_id(), "one").await;
    let later = primary.queue.now().plus(HAND_OVER_RETENTION * 2);
    assert!(primary.database.delete_expired_results(later).await.expect("trims") > 0);
    let restarted = keeping(&here, &primary, &[STANDBY]).await;
    assert_eq!((settle(&restarted).await, primary.queued().await.len()), ((1, 1), 1));
    record_data_loss(&primary.database).await.expect("recorded");
    assert_eq!((settle(&restarted).await, primary.queued().await.len()), ((0, 0), 1));
}

#[tokio::test]
async fn hand_over_of_earlier_release_is_not_repeated() {
    let here = Region::new().await;
    let primary = Region::new().await;
    let mx = keeping(&here, &primary, &[STANDBY]).await;
    let as_earlier_release = async |held: &sterna_storage_mail::queue::Entry| {
        let operation = OperationId::derived(&[b"hand over", &held.body.0]);
        primary.database.run_once(operation, async |_| Ok(())).await.expect("commits");
    };
    as_earlier_release(&mx.store().put(some_id(), &envelope(), &"one".into()).await.expect("held")).await;
    assert_eq!((settle(&mx).await, primary.queued().await.len()), ((1, 1), 0));
    // After a downgrade, that release reads the result of this one.
    let held = mx.store().put(some_id(), &envelope(), &"two".into()).await.expect("held");
    assert_eq!((settle(&mx).await, primary.queued().await.len()), ((2, 2), 1));
    as_earlier_release(&held).await;
    confirm(&primary, None).await;
    assert_eq!(settle(&mx).await, (0, 0));
}
