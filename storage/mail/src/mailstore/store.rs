//! The mail store's handle and settings.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use sterna_storage_bodies::BodyStore;
use sterna_storage_directory::Directory;
use sterna_storage_kv::{Database, Read, Transaction};
use sterna_storage_types::{AccountId, Cache, DomainId, Error, MailboxId, MailboxKey, Result, boxed};
use tokio::sync::watch;

use super::delivery_batches::DeliveryBatches;
use super::email_records::records::DescribeEmail;
use super::email_records::remembered::CurrentIndexes;
use super::flag_changes::WaitingStores;
use super::locks::MailboxLocks;
use super::quota::{DOMAIN_USAGES, QuotaHeadroom, USED_OCTETS, domain_octets};
use super::recent_marks::RecentMarks;
use super::records::mailbox::{MAILBOX_NAMES, find_id, read_account};
use super::views::cache::ViewCache;
use super::views::load;
use super::views::view::View;
use super::word_tables::word_table_cache::WordTableCache;
use super::{Counters, MailboxName, Quota, Usage};
use crate::submissions::SubmissionStore;

/// The mail store's settings.
#[derive(Debug, Clone)]
pub struct MailStoreConfig {
    /// How long an expunged message is retained for restore.
    pub restore_window: Duration,
    /// Maximum number of views. A view is the in-memory state of an open mailbox. At the limit, another
    /// mailbox can be opened only if an idle view can be evicted.
    pub max_views: usize,
    /// Memory limit for all views, in octets. Above the limit, idle views are evicted; views that sessions
    /// use are never evicted. A view takes 2 KiB plus 16 octets per message.
    pub view_cache_octets: u64,
    /// True if only this node commits to the store (engine `local`). Views then need not check the store for
    /// other commits.
    pub single_node: bool,
    /// How often deferred tasks are run.
    pub task_interval: Duration,
    /// Memory for opened parts of the search index, in octets.
    pub index_cache_octets: u64,
    /// Returns whether a message with this summary has attached documents, which can be searched only through
    /// the search index.
    pub has_documents: fn(&[u8]) -> bool,
    /// Describes messages for the index of Emails. Without it, the store cannot write that index.
    pub describe_email: Option<DescribeEmail>,
    /// Whether the search index is switched on.
    pub has_index: bool,
    /// Whether rights can be granted to accounts of other domains than the owner's.
    pub shares_across_domains: bool,
}

impl Default for MailStoreConfig {
    fn default() -> Self {
        Self {
            restore_window: Duration::from_secs(14 * 24 * 60 * 60),
            max_views: 100_000,
            view_cache_octets: 32 << 20,
            single_node: false,
            task_interval: Duration::from_secs(10),
            index_cache_octets: 64 << 20,
            has_documents: |_| false,
            describe_email: None,
            has_index: true,
            shares_across_domains: false,
        }
    }
}

/// The mail store; cheap to clone.
#[derive(Clone)]
pub struct MailStore {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) db: Database,
    pub(super) bodies: BodyStore,
    pub(super) config: MailStoreConfig,
    pub(super) directory: OnceLock<Directory>,
    pub(super) views: ViewCache,
    pub(super) locks: Arc<MailboxLocks>,
    // Locks of mailboxes with a bulk insert in progress.
    pub(super) bulk_insert_locks: Arc<MailboxLocks>,
    // Locks of accounts whose index of Emails is being written.
    pub(super) email_index_locks: Arc<MailboxLocks>,
    pub(super) current_indexes: CurrentIndexes,
    // Distinguishes this process's bulk inserts from those of an earlier process.
    pub(super) incarnation: u64,
    pub(super) lanes: DeliveryBatches,
    pub(super) waiting_stores: WaitingStores,
    pub(super) messages_handled: AtomicU64,
    // An entry may be out of date, since an account can move. It only says which keys to read ahead.
    pub(super) domains: Cache<AccountId, DomainId>,
    // An entry may be out of date, so check it in the transaction that uses it.
    pub(super) inboxes: Cache<AccountId, MailboxId>,
    // An entry may be out of date. It only says for which view a SELECT asks the leader for changes.
    pub(super) opened: Cache<(AccountId, MailboxName), MailboxId>,
    pub(super) word_tables: WordTableCache,
    pub(super) recent: RecentMarks,
    // Counts the messages with a calendar part that this process has delivered.
    pub(super) invitations: watch::Sender<u64>,
}

const ACCOUNTS_CACHED: u64 = 100_000;
/// Free quota above which a recent read version suffices at RCPT, in octets. It exceeds the mail that other nodes
/// deliver while a version is recent.
const QUOTA_MARGIN_OCTETS: u64 = 256 << 20;

#[boxed]
impl MailStore {
    /// Creates the mail store over the metadata and body stores.
    pub fn new(db: Database, bodies: BodyStore, config: MailStoreConfig) -> Self {
        let views =
            ViewCache::new(db.clone(), config.max_views, config.view_cache_octets, config.single_node);
        let word_tables = WordTableCache::new(config.index_cache_octets);
        let inner = Inner {
            db,
            bodies,
            config,
            directory: OnceLock::new(),
            views,
            locks: Arc::default(),
            bulk_insert_locks: Arc::default(),
            email_index_locks: Arc::default(),
            current_indexes: CurrentIndexes::new(),
            incarnation: rand::random::<u64>() | 1,
            lanes: DeliveryBatches::default(),
            waiting_stores: WaitingStores::default(),
            messages_handled: AtomicU64::new(0),
            domains: Cache::new(ACCOUNTS_CACHED),
            inboxes: Cache::new(ACCOUNTS_CACHED),
            opened: Cache::new(ACCOUNTS_CACHED),
            word_tables,
            recent: RecentMarks::default(),
            invitations: watch::Sender::new(0),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Sets the directory that knows the members of groups. Without it, rights of groups apply to no user.
    pub fn use_groups_of(&self, directory: Directory) {
        self.inner.directory.get_or_init(|| directory);
    }

    /// Runs `work` as one command of a client; see [`Database::command`].
    pub fn command<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        self.inner.db.command(work)
    }

    /// Returns whether bodies are read over the network.
    pub fn has_remote_bodies(&self) -> bool {
        self.inner.bodies.bucket().is_shared()
    }

    /// Returns the number of messages that this process has tried to store or has served, as a measure of its load.
    pub fn messages_handled(&self) -> u64 {
        self.inner.messages_handled.load(Ordering::Relaxed)
    }

    /// Counts a message in [`Self::messages_handled`] because a client downloads it.
    pub fn count_served_message(&self) {
        self.inner.messages_handled.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the database of the mailboxes, which also has the queue.
    pub fn database(&self) -> &Database {
        &self.inner.db
    }

    /// Returns the submissions of the accounts.
    pub fn submissions(&self) -> SubmissionStore {
        SubmissionStore::new(self.inner.db.clone())
    }

    /// Returns the node's shared view of the mailbox, current as of this call. Keep it while the mailbox is
    /// selected. Fails with `NotFound` if the mailbox does not exist, and with `Overloaded` if too many
    /// mailboxes are open.
    pub async fn open(&self, account: AccountId, mailbox: MailboxId) -> Result<Arc<View>> {
        let mailbox = MailboxKey { account, mailbox };
        self.inner.views.open(mailbox).await
    }

    /// Reads the mailbox's counters (STATUS, RFC 9051 §6.3.11).
    pub async fn status(&self, account: AccountId, mailbox: MailboxId) -> Result<Counters> {
        let mailbox = MailboxKey { account, mailbox };
        load::read_counters(&mut self.inner.db.begin(), mailbox).await
    }

    /// Reads the account's usage.
    pub async fn usage(&self, account: AccountId) -> Result<Usage> {
        Usage::read(&mut self.inner.db.begin(), account).await
    }

    /// Reads how many octets all accounts of the domain use.
    pub async fn domain_usage(&self, domain: DomainId) -> Result<u64> {
        domain_octets(&mut self.inner.db.begin(), domain).await
    }

    /// Like [`Self::check_quota`], for the check at RCPT, which is out of date anyway when the message arrives.
    /// An account that is far from its limits needs no new read version. A refusal always rests on one.
    pub async fn precheck_quota(&self, account: AccountId, octets: u64, limits: Quota) -> Result<()> {
        let with_margin = async {
            let mut tx = self.inner.db.begin();
            // The account's record has to be read, and the delivery's lookup of INBOX can travel with it.
            let inbox = (!self.inner.domains.contains_key(&account)).then(MailboxName::inbox);
            tx.read_ahead(|| inbox.iter().map(|name| MAILBOX_NAMES.key(account, name)));
            self.check_quota_in(&mut tx, account, octets.saturating_add(QUOTA_MARGIN_OCTETS), limits).await?;
            if let Some(name) = &inbox
                && let Ok(Some(found)) = find_id(&mut tx, account, name).await
            {
                self.inner.inboxes.insert(account, found);
            }
            Ok::<(), Error>(())
        };
        match self.inner.db.optimistic(with_margin).await {
            Err(Error::OverQuota(_) | Error::NotFound(_) | Error::TooOld) => {
                self.check_quota(account, octets, limits).await
            }
            outcome => outcome,
        }
    }

    /// Returns `OverQuota` if adding `octets` would exceed a limit.
    pub async fn check_quota(&self, account: AccountId, octets: u64, limits: Quota) -> Result<()> {
        self.check_quota_in(&mut self.inner.db.begin(), account, octets, limits).await
    }

    async fn check_quota_in(
        &self,
        tx: &mut Transaction,
        account: AccountId,
        octets: u64,
        limits: Quota,
    ) -> Result<()> {
        tx.read_ahead(|| limits.account_octets.map(|_| USED_OCTETS.key(account)));
        let domain = match self.inner.domains.get(&account) {
            Some(known) if limits.domain_octets.is_none() => known,
            known => {
                tx.read_ahead(|| known.map(|domain| Read::range(DOMAIN_USAGES.of(domain).range())));
                self.domain(tx, account).await?
            }
        };
        QuotaHeadroom::read(tx, account, domain, limits).await?.reserve(octets)
    }

    /// Returns the account's domain. Fails with `NotFound` if the account is missing or closed. The commit
    /// conflicts with a change of the domain, which keeps the usage of domains exact.
    pub(super) async fn domain(&self, tx: &mut Transaction, account: AccountId) -> Result<DomainId> {
        let domain =
            read_account(tx, account).await?.open_domain().ok_or(Error::NotFound("account".into()))?;
        if self.inner.domains.get(&account) != Some(domain) {
            self.inner.domains.insert(account, domain);
        }
        Ok(domain)
    }
}
