//! Tests of the whole mail store, on real engines and a real folder.

mod after_loss;
mod checkpoints;
mod commands;
mod concurrency;
mod deferred;
mod deleted;
mod devices;
mod email_index;
mod following;
mod former;
mod import;
mod keys;
mod mailboxes;
mod maildrop_lock;
mod metadata;
mod model;
mod model_run;
mod own_seen;
mod packed_headers;
mod recent;
mod searches;
mod sharing;
mod unknown_commits;
mod views;
mod withheld;

use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, MemoryEngine};
use sterna_storage_types::{
    AccountId, DomainId, Flags, ImportId, MailboxId, MailboxKey, OperationId, Secret, SystemFlag, Timestamp,
    Uid, UidSet,
};
use tempfile::TempDir;

use super::views::load;
use super::*;
use crate::mailstore::checkpoint::CHECKPOINT_HEADERS;

pub(super) const ACCOUNT: AccountId = AccountId(7);
pub(super) const DOMAIN: DomainId = DomainId(3);

/// A mail store with one account.
pub(super) struct Fixture {
    pub(super) store: MailStore,
    pub(super) bodies: BodyStore,
    pub(super) db: Database,
    pub(super) inbox: MailboxId,
    pub(super) archive: MailboxId,
    _folder: TempDir,
    _engine: Option<TempDir>,
}

pub(super) fn config() -> MailStoreConfig {
    MailStoreConfig { restore_window: Duration::ZERO, ..MailStoreConfig::default() }
}

impl Fixture {
    pub(super) async fn new() -> Self {
        Self::over(Database::new(MemoryEngine::new()), config()).await
    }

    pub(super) async fn over(db: Database, config: MailStoreConfig) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let objects = BodyStore::local_folder(folder.path().join("objects")).await.expect("a folder");
        let key = Secret::new([42; 32]);
        let bodies =
            BodyStore::open(db.clone(), objects, key, BodyStoreConfig::default()).await.expect("opens");
        let store = MailStore::new(db.clone(), bodies.clone(), config);
        let create = async |tx: &mut sterna_storage_kv::Transaction| {
            store.init_account_in(tx, ACCOUNT, DOMAIN);
            Ok(())
        };
        db.run(create).await.expect("creates");
        let id =
            async |name: &str| store.mailbox(ACCOUNT, &named(name)).await.expect("a standard mailbox").id;
        let inbox = id("INBOX").await;
        let archive = id("Archive").await;
        Self { store, bodies, db, inbox, archive, _folder: folder, _engine: None }
    }

    /// Uses the durable engine, with its data in a temporary folder.
    pub(super) async fn on_disk() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let local = LocalConfig { path: folder.path().join("kv"), ..LocalConfig::default() };
        let db = Database::new(LocalEngine::open(local).await.expect("opens"));
        Self { _engine: Some(folder), ..Self::over(db, config()).await }
    }

    /// Returns another node's mail store over the same database.
    pub(super) fn other_node(&self) -> MailStore {
        MailStore::new(self.db.clone(), self.bodies.clone(), config())
    }

    pub(super) async fn message(&self, text: &str, flags: Flags) -> NewMessage {
        NewMessage {
            body: self.bodies.write(DOMAIN, text.as_bytes()).await.expect("stages").into(),
            local_header: Bytes::from_static(b"Delivered-To: a@example.org\r\n"),
            summary: Bytes::from(format!("summary of {text}")),
            flags,
            internal_date: Timestamp::from_secs(1_700_000_000),
        }
    }

    pub(super) async fn append(&self, mailbox: MailboxId, count: usize, flags: &Flags) -> Vec<Uid> {
        let mut messages = Vec::new();
        for number in 0..count {
            messages.push(self.message(&format!("message {number}"), flags.clone()).await);
        }
        self.store.append(ACCOUNT, mailbox, messages, Quota::default()).await.expect("appends").uids
    }

    pub(super) async fn deliver(&self, text: &str) -> Delivered {
        let message = self.message(text, Flags::default()).await;
        self.store.deliver(delivery(message)).await.expect("delivers")
    }

    /// Checks that counters, usage, records and views of all mailboxes agree.
    pub(super) async fn check(&self) {
        let mut usage = Usage::default();
        for mailbox in self.store.mailboxes(ACCOUNT).await.expect("lists") {
            let counters = self.recount(mailbox.id).await;
            assert_eq!(self.store.status(ACCOUNT, mailbox.id).await.expect("exists"), counters);
            usage.octets += counters.size_octets;
            usage.messages += u64::from(counters.messages);
            let view = self.store.open(ACCOUNT, mailbox.id).await.expect("opens").snapshot();
            let fresh = self.other_node().open(ACCOUNT, mailbox.id).await.expect("opens").snapshot();
            assert_eq!(flat(&view), flat(&fresh));
            if let Some(stored) = self.read_checkpoint(mailbox.id).await {
                assert_eq!(flat(&stored), flat(&view));
                assert_eq!((stored.uid_next, stored.highest_modseq), (view.uid_next, view.highest_modseq));
            }
            assert_eq!((view.len(), view.unseen()), (counters.messages, counters.unseen));
            assert_eq!((view.uid_next, view.highest_modseq), (fresh.uid_next, fresh.highest_modseq));
            assert_eq!(view.uid_validity, mailbox.uid_validity);
        }
        assert_eq!(self.store.usage(ACCOUNT).await.expect("reads"), usage);
        assert_eq!(self.store.domain_usage(DOMAIN).await.expect("reads"), usage.octets);
    }

    /// Returns the mailbox as read from its checkpoint, if it has one.
    pub(super) async fn read_checkpoint(&self, mailbox: MailboxId) -> Option<Snapshot> {
        let mut tx = self.db.begin();
        let counters = load::read_counters(&mut tx, mailbox_key(mailbox)).await.expect("exists");
        load::from_checkpoint(&mut tx, mailbox_key(mailbox), counters)
            .await
            .expect("agrees with the counters")
    }

    /// Writes the checkpoint, whether it is due or not.
    pub(super) async fn write_checkpoint(&self, mailbox: MailboxId) {
        let head = CHECKPOINT_HEADERS.key(mailbox_key(mailbox));
        let known = self.db.begin().get(&head).await.expect("reads");
        self.store.write_checkpoint(mailbox_key(mailbox), known).await.expect("writes");
    }

    // Calculates the counters from the message records.
    async fn recount(&self, mailbox: MailboxId) -> Counters {
        let kept = self.store.status(ACCOUNT, mailbox).await.expect("exists");
        let mut counted = Counters::new(kept.uid_validity);
        (counted.uid_next, counted.highest_modseq) = (kept.uid_next, kept.highest_modseq);
        let records = self.store.records(ACCOUNT, mailbox, Uid::MIN..=Uid::MAX);
        let records: Vec<_> = records.try_collect().await.expect("reads");
        for (uid, record) in &records {
            assert!(uid.get() < kept.uid_next && record.modseq <= kept.highest_modseq);
            counted.add(record.flags.system, record.size_octets);
        }
        counted
    }
}

pub(super) fn delivery(message: NewMessage) -> Delivery {
    let operation = OperationId::random();
    let target = MailboxTarget::Inbox;
    let limits = Quota::default();
    Delivery { operation, account: ACCOUNT, target, message, limits, arrival: None }
}

/// Returns the key of a mailbox of [`ACCOUNT`].
pub(super) fn mailbox_key(mailbox: MailboxId) -> MailboxKey {
    MailboxKey { account: ACCOUNT, mailbox }
}

pub(super) fn named(name: &str) -> MailboxName {
    name.parse().expect("a valid name")
}

pub(super) fn uid(value: u32) -> Uid {
    Uid::new(value).expect("not 0")
}

pub(super) fn uids(values: &[u32]) -> UidSet {
    values.iter().map(|value| uid(*value)).collect()
}

pub(super) fn seen() -> Flags {
    Flags::system(&[SystemFlag::Seen])
}

pub(super) fn deleted() -> Flags {
    Flags::system(&[SystemFlag::Deleted])
}

/// Returns UID, MODSEQ and flags of all messages of a snapshot.
pub(super) fn flat(snapshot: &Snapshot) -> Vec<(u32, u64, Flags)> {
    let flat = |message: MessageEntry<'_>| (message.uid.get(), message.modseq.0, Flags::clone(message.flags));
    snapshot.messages().map(flat).collect()
}
