//! An installation in memory, whose pairs a test can copy and change.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt as _;
use parking_lot::Mutex;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Bucket};
use sterna_storage_directory::{Directory, NewAccount, NewDomain};
use sterna_storage_groupware::GroupwareStore;
use sterna_storage_kv::table::Backup;
use sterna_storage_kv::{Database, KeyRange, MemoryEngine, RangeOptions, record_data_loss};
use sterna_storage_mail::mailstore::{
    AccountAfterLoss, EmailFacts, MailStore, MailStoreConfig, MessageMetadata, NewMessage, Quota,
};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_types::{AccountId, ClusterKey, Flags, MailboxKey, Result, Timestamp, Uid};
use tempfile::TempDir;

use crate::ALL_TABLES;
use crate::consistency::{Finding, Stores, check, repair};
use crate::migrate::InstallationDatabases;

pub(super) type Pairs = BTreeMap<Bytes, Bytes>;

pub(super) const LOCAL_HEADER: &[u8] = b"Received: by test\r\n";

/// Keeps the objects that stale records name. After a repair there is no grace period, so that a wrong deletion shows.
const GRACE: Duration = Duration::from_secs(24 * 60 * 60);

pub(super) struct Installation {
    pub(super) db: Database,
    pub(super) key: ClusterKey,
    pub(super) bodies: BodyStore,
    pub(super) mail: MailStore,
    pub(super) directory: Directory,
    pub(super) groupware: GroupwareStore,
    pub(super) queue: Queue,
    folder: TempDir,
}

/// The pairs of an installation that does not run, with its objects.
pub(super) struct Stopped {
    pub(super) databases: InstallationDatabases,
    pub(super) key: ClusterKey,
    folder: TempDir,
}

fn describe(message: &MessageMetadata, _: &[u8], _: &[u8], _: Option<&[u8]>) -> Option<EmailFacts> {
    let mut id = [0; 24];
    id[..16].copy_from_slice(&message.body.0);
    let thread = message.size_octets % 3;
    Some(EmailFacts {
        id,
        thread_hashes: vec![thread],
        former_thread: thread,
        sent_s: 0,
        has_attachment: false,
    })
}

fn link_files(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        match entry.path().is_dir() {
            true => link_files(&entry.path(), &to.join(entry.file_name())),
            false => fs::hard_link(entry.path(), to.join(entry.file_name())).unwrap(),
        }
    }
}

async fn bucket(folder: &TempDir) -> Bucket {
    BodyStore::local_folder(folder.path()).await.unwrap().into()
}

/// Returns the pairs that a copy of the database has.
pub(super) async fn pairs(db: &Database) -> Pairs {
    let all = KeyRange::new(vec![0], vec![0xff]);
    let pairs = db.begin().range(all, RangeOptions::SNAPSHOT).collect().await.unwrap();
    pairs
        .into_iter()
        .filter(|(key, _)| ALL_TABLES.find(key).unwrap().fates.backup == Backup::Copied)
        .collect()
}

impl Installation {
    /// Creates the domains `a.example` and `b.example`.
    pub(super) async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let it = Self::open(Database::new(MemoryEngine::new()), ClusterKey::random(), folder, GRACE).await;
        for name in ["a.example", "b.example"] {
            it.directory.create_domain(NewDomain::named(name.parse().unwrap())).await.unwrap();
        }
        while it.directory.referrers_conversion().advance().await.unwrap() {}
        while it.directory.alias_index_conversion().advance().await.unwrap() {}
        while it.directory.domain_shards_conversion().advance().await.unwrap() {}
        it
    }

    async fn open(db: Database, key: ClusterKey, folder: TempDir, deletion_delay: Duration) -> Self {
        let config = BodyStoreConfig { deletion_delay, single_node: true, ..BodyStoreConfig::default() };
        let bodies = BodyStore::open(db.clone(), bucket(&folder).await, key.clone(), config).await.unwrap();
        let config = MailStoreConfig {
            describe_email: Some(describe),
            single_node: true,
            ..MailStoreConfig::default()
        };
        let mail = MailStore::new(db.clone(), bodies.clone(), config);
        let directory = Directory::open(db.clone()).await.unwrap().with_cluster_key(key.clone());
        mail.use_groups_of(directory.clone());
        let groupware = GroupwareStore::new(mail.clone(), key.clone());
        let config = QueueConfig { single_node: true, ..QueueConfig::default() };
        let queue = Queue::open(db.clone(), bodies.clone(), config).await.unwrap();
        Self { db, key, bodies, mail, directory, groupware, queue, folder }
    }

    /// Returns an installation with these pairs, and a copy of this one's objects.
    pub(super) async fn with_pairs(&self, pairs: &Pairs) -> Stopped {
        let folder = tempfile::tempdir().unwrap();
        link_files(self.folder.path(), folder.path());
        let db = Database::new(MemoryEngine::new());
        let mut tx = db.begin();
        pairs.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
        tx.commit().await.unwrap();
        let databases = InstallationDatabases { mail: db.clone(), config: db };
        Stopped { databases, key: self.key.clone(), folder }
    }

    /// Returns the findings of a check, as lines.
    pub(super) async fn check(&self) -> Vec<String> {
        self.with_pairs(&pairs(&self.db).await).await.check().await
    }

    pub(super) async fn create_account(&self, address: &str) -> Result<AccountId> {
        let init = |id, domain| self.mail.init_account(id, domain);
        Ok(self.directory.create_account(NewAccount::at(address.parse().unwrap()), init).await?.id)
    }

    pub(super) async fn append(&self, mailbox: MailboxKey, text: &[u8], flags: Flags) -> Uid {
        let domain = self.directory.current_domain_of(mailbox.account).await.unwrap().unwrap();
        let message = NewMessage {
            body: self.bodies.write(domain, text).await.unwrap().into(),
            local_header: Bytes::from_static(LOCAL_HEADER),
            summary: Bytes::from_static(b"summary"),
            flags,
            internal_date: Timestamp::from_secs(1_000_000),
        };
        self.mail
            .append(mailbox.account, mailbox.mailbox, vec![message], Quota::default())
            .await
            .unwrap()
            .uids[0]
    }

    /// Returns the text and the flags of each message of a mailbox.
    pub(super) async fn messages(&self, mailbox: MailboxKey) -> BTreeMap<Uid, (Bytes, Flags)> {
        let records = self.mail.records(mailbox.account, mailbox.mailbox, Uid::MIN..=Uid::MAX);
        let mut messages = BTreeMap::new();
        for (uid, record) in records.try_collect::<Vec<_>>().await.unwrap() {
            let text = self.mail.read(&record).await.unwrap().read_all(0..u64::MAX).await.unwrap();
            assert_eq!(text.len() as u64, record.size_octets);
            messages.insert(uid, (text, record.flags));
        }
        messages
    }
}

impl Stopped {
    /// Returns the findings of a check, as lines, and asserts that it has written nothing.
    pub(super) async fn check(&self) -> Vec<String> {
        let before = pairs(&self.databases.mail).await;
        let stores = Stores { databases: &self.databases, cluster_key: &self.key, bucket: None, gaps: &[] };
        let found = Mutex::new(Vec::new());
        check(&stores, &|finding| found.lock().push(finding.to_string())).await.unwrap();
        assert!(before == pairs(&self.databases.mail).await, "the check has written");
        found.into_inner()
    }

    pub(super) async fn repair(&self, gaps: &[KeyRange]) -> Result<Vec<Finding>> {
        let bucket = Some(bucket(&self.folder).await);
        let stores = Stores { databases: &self.databases, cluster_key: &self.key, bucket, gaps };
        let found = Mutex::new(Vec::new());
        let count = repair(&stores, &|finding| found.lock().push(finding)).await?;
        assert_eq!(count, found.lock().len() as u64);
        Ok(found.into_inner())
    }

    /// Records a data loss, and recovers from it as a server does.
    pub(super) async fn start(self) -> Installation {
        record_data_loss(&self.databases.mail).await.unwrap();
        let it = Installation::open(self.databases.mail, self.key, self.folder, Duration::ZERO).await;
        it.directory.skip_lost_ids().await.unwrap();
        for account in it.directory.accounts_by_id(None, 1_000).await.unwrap() {
            match it.mail.remains_of(account.id).await.unwrap() {
                AccountAfterLoss::Intact => it.mail.settle_after_loss(&it.directory, &account).await.unwrap(),
                _ => it.directory.delete_account(account.id).await.unwrap(),
            }
        }
        it.mail.skip_lost_ids().await.unwrap();
        it
    }
}
