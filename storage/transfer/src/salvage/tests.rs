//! Salvages a small store that has lost a withdrawal of access, or the count of its data losses.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use sterna_storage_auxiliary::webhooks::{Webhook, WebhookStore};
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Bucket};
use sterna_storage_directory::{AppPassword, Directory, NewAccount, NewDomain, Restrictions};
use sterna_storage_kv::data_loss::{IdAllocator, PendingSkip};
use sterna_storage_kv::lsm::salvage::Remains;
use sterna_storage_kv::testing::damaged_files::{files_below, record_bounds};
use sterna_storage_kv::{Database, LocalConfig, LocalEngine, MemoryEngine, Transaction, record_data_loss};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_types::{AccountId, ClusterKey, DomainId, Secret, Timestamp};
use tempfile::TempDir;

use super::*;

const LOG: &str = "log/00000000000000000001.log";
/// All data of a test fits into a memtable of this size.
const MEMTABLE_OCTETS: u64 = 256 << 10;
const APP_PASSWORD: [u8; 16] = [1; 16];

/// A closed store. Ann has a password and an app password. Bob has a password, and is suspended.
struct Store {
    folder: TempDir,
    key: ClusterKey,
    ann: AccountId,
}

/// What a salvage has made of it.
struct Outcome {
    database: Database,
    doubts: Vec<String>,
    /// The kinds of the entries that concern passwords, each with its account.
    locked: Vec<(LossKind, String)>,
    /// The same for webhooks.
    webhooks: Vec<(LossKind, Option<String>)>,
    has_password: bool,
    has_app_password: bool,
}

impl Store {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut store = Self { folder, key: ClusterKey::random(), ann: AccountId(0) };
        let bucket = store.bucket().await;
        let create = async |database: &Database, directory: &Directory| {
            let bodies =
                BodyStore::open(database.clone(), bucket, store.key.clone(), BodyStoreConfig::default());
            let mail = MailStore::new(database.clone(), bodies.await.unwrap(), MailStoreConfig::default());
            directory.create_domain(NewDomain::named("a.example".parse().unwrap())).await.unwrap();
            let account = async |address: &str, enabled| {
                let password_hash = Some(Secret::new("$argon2id$hash".into()));
                let new = NewAccount { password_hash, enabled, ..NewAccount::at(address.parse().unwrap()) };
                directory.create_account(new, |id, domain| mail.init_account(id, domain)).await.unwrap().id
            };
            let ann = account("ann@a.example", true).await;
            account("bob@a.example", false).await;
            let password = AppPassword {
                id: APP_PASSWORD,
                name: "phone".into(),
                created: Timestamp::from_secs(1),
                last_used: None,
                scram: None,
                restrictions: Restrictions::default(),
            };
            directory.put_app_password(ann, &password).await.unwrap();
            ann
        };
        store.ann = store.change(create).await;
        store
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join("store").join(name)
    }

    fn config(&self) -> LocalConfig {
        let path = self.folder.path().join("store");
        LocalConfig { path, log_segment_octets: 4 << 20, ..LocalConfig::default() }
    }

    async fn bucket(&self) -> Bucket {
        BodyStore::local_folder(&self.folder.path().join("bodies")).await.unwrap().into()
    }

    async fn change<T>(&self, change: impl AsyncFnOnce(&Database, &Directory) -> T) -> T {
        let database = Database::new(LocalEngine::open_single_server(self.config()).await.unwrap());
        let directory = Directory::open(database.clone()).await.unwrap().with_cluster_key(self.key.clone());
        let result = change(&database, &directory).await;
        drop(directory);
        self.close(database).await;
        result
    }

    /// Waits until no background task has the store open any more.
    async fn close(&self, database: Database) {
        database.close().await;
        drop(database);
        let unlocked = async {
            while Remains::lock(&self.config().path).is_err() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), unlocked).await.unwrap();
    }

    /// Adds a webhook for each domain, or for the whole server.
    async fn add_webhooks(&self, domains: impl IntoIterator<Item = Option<DomainId>>) {
        let add = async |database: &Database, _: &Directory| {
            let webhooks = WebhookStore::new(database.clone(), self.key.clone());
            for domain in domains {
                let webhook =
                    Webhook::new(domain, "https://b.example/".into(), "x".repeat(1_000), Vec::new());
                webhooks.create(&webhook).await.unwrap();
            }
        };
        self.change(add).await;
    }

    /// Makes a change, and then removes it from the log.
    async fn lose(&self, change: impl AsyncFnOnce(&Database, &Directory)) {
        let log = fs::read(self.path(LOG)).unwrap();
        self.change(change).await;
        fs::write(self.path(LOG), log).unwrap();
    }

    /// Writes all changes to a new table, and returns its path.
    async fn flush(&self) -> PathBuf {
        let fill = async |database: &Database, _: &Directory| {
            let write = async |tx: &mut Transaction| {
                for key in (0..MEMTABLE_OCTETS / 2_000).map(|number| format!("~{number}")) {
                    tx.set(key, vec![1; 2_000]);
                }
                Ok(())
            };
            database.run(write).await.unwrap();
        };
        self.change(fill).await;
        let config = LocalConfig { memtable_octets: MEMTABLE_OCTETS, ..self.config() };
        self.close(Database::new(LocalEngine::open(config).await.unwrap())).await;
        files_below(&self.path("tree/tables")).into_iter().max().unwrap()
    }

    /// Erases the records that precede the last filler, as a purge of the log would.
    fn purge(&self) {
        let mut log = fs::read(self.path(LOG)).unwrap();
        let filler = log.windows(2_000).rposition(|part| part == [1; 2_000]).unwrap();
        let mut records = record_bounds(&log);
        records.retain(|at| *at < filler);
        records.pop();
        records.into_iter().for_each(|at| log[at..at + 32].fill(0));
        fs::write(self.path(LOG), log).unwrap();
    }

    async fn salvage(&self, access: AccessChoice, noted_losses: u64) -> Outcome {
        let scratch = tempfile::tempdir().unwrap();
        let reading = Reading::new(&self.config().path, scratch.path(), None).await.unwrap();
        let doubts = reading.access_doubts.clone();
        let database = Database::new(MemoryEngine::new());
        let salvage = Salvage {
            to: &database,
            cluster_key: &self.key,
            bucket: self.bucket().await,
            backups: None,
            access,
            noted_losses,
            progress: &|_| {},
        };
        let losses = salvage.run(reading).await.unwrap().losses.into_iter();
        let webhooks = losses.clone().filter(|loss| loss.table == Some("STORED_WEBHOOKS"));
        let locked =
            losses.filter(|loss| [LossKind::AccountLocked, LossKind::PasswordRemoved].contains(&loss.kind));
        let directory = Directory::open(database.clone()).await.unwrap();
        let ann = directory.account(self.ann).await.unwrap().unwrap();
        assert_eq!(ann.enabled, ann.password_hash.is_some());
        Outcome {
            database,
            doubts,
            locked: locked.map(|loss| (loss.kind, loss.account.unwrap())).collect(),
            webhooks: webhooks.map(|loss| (loss.kind, loss.account)).collect(),
            has_password: ann.password_hash.is_some(),
            has_app_password: directory.app_password(self.ann, APP_PASSWORD).await.unwrap().is_some(),
        }
    }

    /// Asserts that the salvage has one doubt, which contains `reason`, and that it then follows each choice.
    async fn assert_choices(&self, reason: &str, is_app_password_doubted: bool) {
        let outcome = self.salvage(AccessChoice::LockAccounts, 0).await;
        assert!(matches!(&outcome.doubts[..], [doubt] if doubt.contains(reason)), "{:?}", outcome.doubts);
        assert_eq!((outcome.has_password, outcome.has_app_password), (false, !is_app_password_doubted));
        let locked = [
            (LossKind::AccountLocked, "ann@a.example".into()),
            (LossKind::PasswordRemoved, "bob@a.example".into()),
        ];
        assert_eq!(outcome.locked, locked);
        let outcome = self.salvage(AccessChoice::KeepPasswords, 0).await;
        assert_eq!((outcome.has_password, outcome.has_app_password), (true, !is_app_password_doubted));
        let outcome = self.salvage(AccessChoice::KeepAccess, 0).await;
        assert!(outcome.has_password && outcome.has_app_password && outcome.locked.is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_end_of_log_needs_choice() {
    let store = Store::new().await;
    store.lose(async |_, directory| directory.revoke_credentials(store.ann, None).await.unwrap()).await;
    store.assert_choices("commits are lost", true).await;
    fs::remove_file(store.path("log.end")).unwrap();
    store.assert_choices("the end of the log", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_manifest_needs_choice_without_whole_log() {
    let store = Store::new().await;
    store.flush().await;
    store
        .change(async |_, directory| directory.delete_app_password(store.ann, APP_PASSWORD).await.unwrap())
        .await;
    let revocation = store.flush().await;
    store.flush().await;
    let manifests = files_below(&store.path("tree")).into_iter();
    let mut lost = manifests.filter(|path| *path == revocation || path.parent() == Some(&store.path("tree")));
    lost.try_for_each(fs::remove_file).unwrap();

    let outcome = store.salvage(AccessChoice::LockAccounts, 0).await;
    assert!(outcome.doubts.is_empty() && outcome.has_password && !outcome.has_app_password);
    store.purge();
    store.assert_choices("the manifest is lost", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_change_of_domain_needs_choice() {
    let store = Store::new().await;
    store.flush().await;
    let disable = async |_: &Database, directory: &Directory| {
        let name = "a.example".parse().unwrap();
        let disabled = directory.update_domain(&name, |domain| {
            domain.enabled = false;
            Ok(())
        });
        disabled.await.unwrap();
    };
    store.change(disable).await;
    let table = store.flush().await;
    store.purge();
    let mut octets = fs::read(&table).unwrap();
    octets[..256].fill(0);
    fs::write(table, octets).unwrap();
    store.assert_choices("DOMAINS", false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_webhook_of_server_names_no_domain() {
    let store = Store::new().await;
    store.add_webhooks([None, Some(DomainId(1))]).await;
    store.lose(async |_, directory| directory.revoke_credentials(store.ann, None).await.unwrap()).await;
    let listed = store.salvage(AccessChoice::KeepPasswords, 0).await.webhooks;
    assert_eq!(listed, [None, Some("a.example".into())].map(|domain| (LossKind::AccessRemoved, domain)));
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_webhook_of_server_is_listed() {
    let store = Store::new().await;
    store.flush().await;
    // With those of other domains, the first block has only a part of the webhooks.
    store.add_webhooks((100..160).map(|id| Some(DomainId(id))).chain([None])).await;
    let table = store.flush().await;
    store.purge();
    let mut octets = fs::read(&table).unwrap();
    octets[..256].fill(0);
    fs::write(table, octets).unwrap();
    let outcome = store.salvage(AccessChoice::KeepAccess, 0).await;
    let webhooks = WebhookStore::new(outcome.database, store.key.clone());
    assert!(webhooks.of_domain(None).await.unwrap().is_empty());
    assert!(outcome.webhooks.contains(&(LossKind::Records, None)), "{:?}", outcome.webhooks);
}

#[tokio::test(flavor = "multi_thread")]
async fn noted_losses_replace_lost_count() {
    let store = Store::new().await;
    store.lose(async |database, _| record_data_loss(database).await.unwrap()).await;
    let database = store.salvage(AccessChoice::KeepAccess, 1).await.database;
    let pending = PendingSkip::of(&mut database.begin(), IdAllocator::Mail).await.unwrap();
    assert_eq!(pending.unwrap().skips, 2);
}
