//! Workload of messages in a mailbox. Their bodies are staged, packed and garbage-collected. Long bodies
//! are stored as separate objects. Some messages are later expunged.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::TryStreamExt;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, VerifyOptions};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine};
use sterna_storage_mail::mailstore::{
    Counters, Delivered, Delivery, MailStore, MailStoreConfig, MailboxTarget, NewMessage, Quota,
};
use sterna_storage_types::{
    AccountId, DomainId, Error, Flags, MailboxId, OperationId, Secret, SystemFlag, Timestamp, Uid, UidSet,
};

use crate::Task;
use crate::speech::say;

const ACCOUNT: AccountId = AccountId(7);
const DOMAIN: DomainId = DomainId(3);
/// Number of concurrent deliveries.
const CLIENTS: u64 = 4;
/// Bodies up to this size are staged; longer ones are stored as separate objects.
const STAGING_OCTETS: usize = 8 << 10;

/// The stores.
#[derive(Clone)]
struct Stores {
    seed: u64,
    database: Database,
    bodies: BodyStore,
    store: MailStore,
    inbox: MailboxId,
}

/// Opens the stores, checks their content, then delivers.
pub(crate) async fn run(task: Task) -> Result<()> {
    let engine = LocalConfig { transaction_life: Duration::from_millis(200), ..task.engine() };
    let database = Database::new(LocalEngine::open(engine).await.context("opening the metadata")?);
    let stores = loop {
        match Stores::open(&task, &database).await {
            Ok(stores) => break stores,
            // The check may need a retry, because the store's own maintenance commits concurrently and
            // versions expire quickly with the test's settings.
            Err(error) if error.downcast_ref().is_some_and(Error::is_retryable) => {}
            Err(error) => return Err(error),
        }
    };
    say("ready");
    let share = Arc::new(AtomicU64::new(0));
    let is_over = tokio_util::sync::CancellationToken::new();
    let upkeep = tokio::spawn(stores.clone().keep_up(is_over.clone()));
    let clients: Vec<_> = (0..CLIENTS)
        .map(|client| {
            // Each run and each client has its own range of message numbers, so no number is reused.
            let first = task.life * 1_000_000 + client * 10_000;
            tokio::spawn(stores.clone().deliver(first, share.clone(), task.commits))
        })
        .collect();
    for client in clients {
        client.await??;
    }
    is_over.cancel();
    upkeep.await?;
    stores.database.close().await;
    Ok(())
}

/// Reports an error, unless it is retryable. Retryable errors are expected on a slow machine, because
/// versions expire quickly with the test's settings.
fn complain(number: u64, error: &Error) {
    if !error.is_retryable() && !matches!(error, Error::Overloaded(_)) {
        say(&format!("failed {number} {error:?}"));
    }
}

impl Stores {
    /// Opens the stores and checks their content.
    async fn open(task: &Task, database: &Database) -> Result<Self> {
        let objects =
            BodyStore::local_folder(task.folder.join("bodies")).await.context("opening the objects")?;
        let settings = BodyStoreConfig {
            staging_octets: STAGING_OCTETS,
            segment_octets: 24 << 10,
            part_octets: 16 << 10,
            deletion_delay: Duration::ZERO,
            single_node: true,
            ..BodyStoreConfig::default()
        };
        let key = Secret::new([42; 32]);
        let bodies =
            BodyStore::open(database.clone(), objects, key, settings).await.context("opening the bodies")?;
        let settings = MailStoreConfig {
            restore_window: Duration::ZERO,
            single_node: true,
            ..MailStoreConfig::default()
        };
        let store = MailStore::new(database.clone(), bodies.clone(), settings);
        let name = "INBOX".parse().context("a name")?;
        let inbox = match store.mailbox(ACCOUNT, &name).await {
            Err(Error::NotFound(_)) => {
                let create = async |tx: &mut sterna_storage_kv::Transaction| {
                    store.init_account_in(tx, ACCOUNT, DOMAIN);
                    Ok(())
                };
                database.run(create).await.context("creating the account")?;
                store.mailbox(ACCOUNT, &name).await?
            }
            found => found?,
        };
        let stores = Self { seed: task.seed, database: database.clone(), bodies, store, inbox: inbox.id };
        stores.check().await?;
        Ok(stores)
    }

    /// Reads and reports each message, and checks that counters, usage and bodies agree with the messages.
    async fn check(&self) -> Result<()> {
        let kept = self.store.status(ACCOUNT, self.inbox).await?;
        let mut counted = Counters::new(kept.uid_validity);
        (counted.uid_next, counted.highest_modseq) = (kept.uid_next, kept.highest_modseq);
        let records = self.store.records(ACCOUNT, self.inbox, Uid::MIN..=Uid::MAX);
        let records: Vec<_> = records.try_collect().await?;
        for (uid, record) in &records {
            ensure!(
                uid.get() < kept.uid_next && record.modseq <= kept.highest_modseq,
                "{record:?}, {kept:?}"
            );
            counted.add(record.flags.system, record.size_octets);
            let text = self.store.read(record).await?.read_all(0..u64::MAX).await?;
            let number = text.split(|octet| *octet == b'\n').next().unwrap_or_default();
            let number: u64 = std::str::from_utf8(number)?.parse()?;
            ensure!(text == self.text(number), "message {number} differs from the delivered text");
            say(&format!("has {number}@{uid}"));
        }
        ensure!(kept == counted, "counters {kept:?}, recounted {counted:?}");
        let usage = self.store.usage(ACCOUNT).await?;
        let counted = (u64::from(counted.messages), counted.size_octets);
        ensure!((usage.messages, usage.octets) == counted, "usage {usage:?}, recounted {counted:?}");
        let report = self.bodies.verify(VerifyOptions { read_bodies: true }, |_| ()).await?;
        ensure!(report.problem_count == 0, "bodies: {:?}", report.problems);
        Ok(())
    }

    /// Returns the text of message `number`: the number in the first line, then incompressible octets.
    fn text(&self, number: u64) -> Vec<u8> {
        let mut random = StdRng::seed_from_u64(self.seed << 32 ^ number);
        let longest = if random.random_bool(0.1) { 5 * STAGING_OCTETS } else { STAGING_OCTETS / 2 };
        let mut text = format!("{number}\n").into_bytes();
        text.extend((0..random.random_range(0..longest)).map(|_| random.random::<u8>()));
        text
    }

    /// Packs and garbage-collects bodies, and runs deferred work.
    async fn keep_up(self, is_over: tokio_util::sync::CancellationToken) {
        while !is_over.is_cancelled() {
            for outcome in [
                self.bodies.pack_once().await.map(drop),
                self.store.run_due_tasks(Timestamp::now()).await.map(drop),
                self.bodies.run_gc().await.map(drop),
            ] {
                if let Err(error) = outcome
                    && !error.is_temporary()
                {
                    say(&format!("damage upkeep: {error:?}"));
                }
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    async fn deliver(self, first: u64, share: Arc<AtomicU64>, commits: u64) -> Result<()> {
        let mut number = first;
        while share.fetch_add(1, Ordering::Relaxed) < commits {
            number += 1;
            let is_short_lived = number.is_multiple_of(4);
            let delivered = self.deliver_one(number, is_short_lived).await;
            say(&format!("ack {number}@{}", delivered.uid));
            if is_short_lived {
                self.expunge(number, delivered.uid).await;
            }
        }
        Ok(())
    }

    async fn deliver_one(&self, number: u64, is_short_lived: bool) -> Delivered {
        let flags = if is_short_lived { Flags::system(&[SystemFlag::Deleted]) } else { Flags::default() };
        let operation = OperationId::derived(&[&number.to_le_bytes()]);
        loop {
            let attempt = async {
                let message = NewMessage {
                    body: self.bodies.write(DOMAIN, &self.text(number)).await?.into(),
                    local_header: bytes::Bytes::new(),
                    summary: bytes::Bytes::from_static(b"summary"),
                    flags: flags.clone(),
                    internal_date: Timestamp::from_secs(1_700_000_000),
                };
                let target = MailboxTarget::Inbox;
                let limits = Quota::default();
                self.store
                    .deliver(Delivery { operation, account: ACCOUNT, target, message, limits, arrival: None })
                    .await
            };
            match attempt.await {
                Ok(delivered) => return delivered,
                Err(error) => complain(number, &error),
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }

    async fn expunge(&self, number: u64, uid: Uid) {
        say(&format!("drop {number}@{uid}"));
        let uids: UidSet = [uid].into_iter().collect();
        while let Err(error) = self.store.expunge(ACCOUNT, self.inbox, Some(&uids)).await {
            complain(number, &error);
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        say(&format!("gone {number}@{uid}"));
    }
}
