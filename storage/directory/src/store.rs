//! The `Directory` handle, with its settings and the helpers for making changes, allocating ids and listing
//! in pages.

use std::net::IpAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::data_loss::{IdAllocator, PendingSkip};
use sterna_storage_kv::database::TransactionFn;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, KeyRange, PageOptions, Pager, Transaction};
use sterna_storage_types::{AccountId, ClusterKey, DomainId, Error, Live, OperationId, Result, boxed};
use tokio::sync::{Mutex, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::change_log::{self, LogPosition};
use super::model::{Page, Settings};
use super::records::SettingsRecord;
use super::revision::Precondition;
use crate::acts::{Actor, Acts};
use crate::caching::account_notifier::AccountNotifier;
use crate::caching::applied_changes::AppliedChanges;
use crate::caching::cache::Cache;
use crate::caching::cache_invalidator::CacheInvalidator;
use crate::records::CacheKey;
use crate::tables::{LATEST_CHANGE, NEXT_ID, SETTINGS};

/// Ids that a node reserves at once, so that concurrent account creations do not wait for each other.
pub(super) const DIRECTORY_IDS_TAKEN: u64 = 64;
/// Ids that the directory skips after a data loss: more than the lost commits can have assigned.
pub(super) const SKIPPED_IDS: u64 = 1 << 20;
/// Maximum size of one directory record, in octets: well below `VALUE_OCTETS`.
///
/// Past the limit: the admin API rejects the domain, account or alias: `413`.
pub(super) const DIRECTORY_RECORD_OCTETS: usize = 64 << 10;
/// Maximum items on one page of a directory listing.
///
/// Past the limit: a page of the admin API has no more items; `next` leads to the rest.
pub const DIRECTORY_PAGE_ITEMS: usize = 1000;

/// Number of targets, forwarding addresses, owners and named senders at which a page of a list ends. This
/// keeps a page below a few megabytes.
///
/// Past the limit: the page ends.
pub const PAGE_ADDRESSES: usize = 10_000;
/// Number of states of listings that a node caches. Each takes about 200 octets.
const CACHED_LISTING_STATES: u64 = 10_000;
/// What one transaction reads of a list.
pub(super) const DIRECTORY_PAGE: PageOptions = PageOptions::pairs(DIRECTORY_PAGE_ITEMS);

/// A handle on the directory; cheap to clone. Lookups are cached. When any node makes a change, the affected
/// cache entries are dropped within milliseconds. For a change made on this node, they are dropped before the
/// call returns.
#[derive(Clone)]
pub struct Directory {
    pub(super) shared: Arc<Shared>,
    /// See [`Directory::only_if`].
    pub(super) precondition: Precondition,
    /// See [`Directory::in_session`].
    pub(super) session: Option<[u8; 16]>,
    /// See [`Directory::approving`].
    pub(super) is_approving: bool,
}

/// Settings of the directory on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DirectoryConfig {
    /// How long logins are accepted from the local replica while the directory database is unavailable.
    /// The period starts at the last moment at which this node was up to date with the directory.
    pub stale_login_limit: Duration,
    /// Whether all domains belong to one organization. Otherwise each may be another customer's.
    pub is_one_organization: bool,
}

impl Default for DirectoryConfig {
    fn default() -> Self {
        Self { stale_login_limit: Duration::from_secs(60 * 60), is_one_organization: false }
    }
}

/// Returns whether no other region can have taken over from the one that has the directory's database.
pub type LeaseCheck = Arc<dyn Fn() -> bool + Send + Sync>;

/// Stands for the changes that lookups on this node reflect. See [`Directory::generation`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Generation {
    /// The versions of the new database can repeat those of the old one.
    is_after_move: bool,
    version: u64,
    own_changes: u64,
}

pub(super) struct Shared {
    pub(super) config: Live<DirectoryConfig>,
    /// Key that encrypts DKIM keys, SCRAM keys, second factor secrets and the configuration. Tests may leave it unset.
    pub(super) cluster_key: OnceLock<ClusterKey>,
    pub(super) database: Database,
    /// Whether the database is in another region.
    pub(super) is_remote: bool,
    /// See [`Directory::with_lease_check`].
    pub(super) lease_check: OnceLock<LeaseCheck>,
    pub(super) cache: Cache,
    pub(super) acts: Arc<Acts>,
    /// For a domain at a position of the change log: the hash of its listing, and whether that covers all entries.
    pub(super) listing_states: sterna_storage_types::Cache<(DomainId, LogPosition), (String, bool)>,
    applied: AppliedChanges,
    /// Number of changes made on this node. `applied` includes each only some milliseconds later.
    own_changes: AtomicU64,
    notifier: AccountNotifier,
    /// Ids reserved in the database and not used yet.
    ids: Mutex<Range<u64>>,
    /// Stops the [`CacheInvalidator`] when the last handle is dropped.
    _stop: DropGuard,
}

#[boxed]
impl Directory {
    /// Opens the directory with default settings. A background task reads the change log until the last
    /// handle is dropped.
    pub async fn open(database: Database) -> Result<Self> {
        Self::open_with(database, Live::default()).await
    }

    /// Like [`Directory::open`], with the given settings.
    pub async fn open_with(database: Database, config: Live<DirectoryConfig>) -> Result<Self> {
        let cache = Cache::new();
        let seen = change_log::latest(&mut database.begin()).await?;
        Ok(Self::start(database, config, cache, seen))
    }

    /// Like [`Directory::open_with`], but does not wait for the database. Until the database answers, lookups
    /// read the local replica. Fails with `Unavailable` if there is no readable replica.
    pub async fn open_from_replica(database: Database, config: Live<DirectoryConfig>) -> Result<Self> {
        let replica = database.local_replica();
        let replica =
            replica.ok_or_else(|| Error::Unavailable("no local replica of the directory".into()))?;
        let cache = Cache::new();
        let seen = change_log::stamp(replica.get(&LATEST_CHANGE.key()).await?);
        cache.mark_never_synced();
        Ok(Self::start(database, config, cache, seen))
    }

    /// Returns the database that has the directory.
    pub fn database(&self) -> &Database {
        &self.shared.database
    }

    /// Starts the background task that reads the change log. `cache` must be empty. `seen` is the
    /// versionstamp of the latest change at the time the cache was created.
    fn start(database: Database, config: Live<DirectoryConfig>, cache: Cache, seen: [u8; 10]) -> Self {
        // Only a backup region starts without an answer from the database.
        let is_remote = cache.is_cut_off();
        let notifier = AccountNotifier::new();
        let stop = CancellationToken::new();
        let follower = CacheInvalidator::new(database.clone(), cache.clone(), notifier.clone(), seen);
        let applied = follower.applied();
        tokio::spawn(follower.run(stop.clone()));
        let _stop = stop.drop_guard();
        let ids = Mutex::default();
        Self {
            shared: Arc::new(Shared {
                config,
                cluster_key: OnceLock::new(),
                database,
                is_remote,
                lease_check: OnceLock::new(),
                cache,
                acts: Arc::default(),
                listing_states: sterna_storage_types::Cache::new(CACHED_LISTING_STATES),
                applied,
                own_changes: AtomicU64::new(0),
                notifier,
                ids,
                _stop,
            }),
            precondition: Precondition::default(),
            session: None,
            is_approving: false,
        }
    }

    /// Returns a handle for conditional changes to an account, role, script, domain, alias, group or the
    /// settings. An update, rename or deletion through this handle fails with `Changed` unless the object
    /// meets the precondition. Every method except [`Directory::delete_group`] checks the precondition in the
    /// same transaction that makes the change.
    pub fn only_if(&self, precondition: Precondition) -> Self {
        Self { precondition, ..self.clone() }
    }

    /// Returns a handle that records whether an administrator saves an account's scripts in its own name.
    pub fn approving(&self, is_approving: bool) -> Self {
        Self { is_approving, ..self.clone() }
    }

    /// Returns a handle that stores the credentials which an account makes in its browser session. That fails with
    /// `Denied` if the session has ended, and records whether the credential ends with the password.
    pub fn in_session(&self, session: Option<[u8; 16]>) -> Self {
        Self { session, ..self.clone() }
    }

    /// Returns the actor for the commands of a client.
    pub fn actor(&self, user: AccountId, protocol: &'static str, source: IpAddr) -> Actor {
        Actor::new(self.shared.acts.clone(), user, protocol, source)
    }

    /// Returns the acts that wait for the audit log.
    pub fn acts(&self) -> &Acts {
        &self.shared.acts
    }

    /// Lets unknown addresses and login names count as in a local replica while `check` returns false. The database
    /// of a former primary region still answers, but lacks what was created since (invariant I6).
    #[must_use]
    pub fn with_lease_check(self, check: Option<LeaseCheck>) -> Self {
        if let Some(check) = check {
            self.shared.lease_check.get_or_init(|| check);
        }
        self
    }

    /// Returns the version of the latest change in the local replica, or `None` if there is no readable
    /// replica.
    pub async fn replica_version(&self) -> Option<u64> {
        let stamp = self.shared.database.local_replica()?.get(&LATEST_CHANGE.key()).await.ok()?;
        Some(change_log::version_of(change_log::stamp(stamp)))
    }

    /// Returns how long ago this node was last known to be up to date. Returns [`Duration::MAX`] if the
    /// database has not answered yet.
    pub fn age(&self) -> Duration {
        self.shared.cache.age()
    }

    /// Returns how full this node's cache is, in percent. Visits each entry.
    pub fn cache_percent(&self) -> usize {
        self.shared.cache.percent()
    }

    /// Returns whether the database was unavailable at the last attempt, so that lookups read the local replica.
    pub fn is_cut_off(&self) -> bool {
        self.shared.cache.is_cut_off()
    }

    /// Subscribes to the version of the latest change that this node has applied.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        let mut versions = self.shared.applied.versions.clone();
        versions.mark_unchanged();
        versions
    }

    /// Returns the changes that this node has applied, to wait for one.
    pub fn applied(&self) -> AppliedChanges {
        self.shared.applied.clone()
    }

    /// Subscribes to changes of the account. Occasionally the receiver is also notified when a different
    /// account changes.
    pub fn subscribe_to(&self, account: AccountId) -> watch::Receiver<()> {
        self.shared.notifier.subscribe(account)
    }

    /// Returns the version of the latest change that this node has applied.
    pub fn version(&self) -> u64 {
        self.shared.applied.version()
    }

    /// Returns a value that differs after each change, so that a caller can skip lookups while it is the same. Unlike
    /// [`Directory::version`], it reflects a change made on this node before that change returns.
    pub fn generation(&self) -> Generation {
        Generation {
            is_after_move: self.shared.applied.moved.is_cancelled(),
            version: self.version(),
            own_changes: self.shared.own_changes.load(Ordering::Acquire),
        }
    }

    /// Returns the version of the latest change in the database, even if this node has not applied it yet.
    pub async fn latest_version(&self) -> Result<u64> {
        let stamp = change_log::latest(&mut self.shared.database.begin()).await?;
        Ok(change_log::version_of(stamp))
    }

    /// Changes the settings of the whole system.
    pub async fn update_settings(&self, update: impl Fn(&mut Settings) + Send + Sync) -> Result<Settings> {
        self.change(async |tx| {
            let mut settings = settings_in(tx).await?;
            self.precondition.check("the set of global settings", &settings)?;
            update(&mut settings);
            SETTINGS.at().set(tx, &SettingsRecord::from(&settings));
            change_log::append(tx, vec![CacheKey::Settings]).await
        })
        .await?;
        self.settings().await.map(|settings| settings.as_ref().clone())
    }

    /// Makes a change exactly once, and drops the affected entries from this node's cache before returning.
    /// The closure must end with [`change_log::append`].
    pub(super) async fn change<F>(&self, body: F) -> Result<()>
    where
        F: AsyncFn(&mut Transaction) -> Result<Vec<CacheKey>> + for<'t> TransactionFn<'t, Vec<CacheKey>>,
    {
        let touched = self.shared.database.run_once(OperationId::random(), body).await?;
        self.shared.cache.forget(&touched);
        self.shared.own_changes.fetch_add(1, Ordering::Release);
        Ok(())
    }

    /// Returns an id that was never assigned before, and that no node will assign again.
    pub(super) async fn new_id(&self) -> Result<u64> {
        let mut ids = self.shared.ids.lock().await;
        if let Some(id) = ids.next() {
            return Ok(id);
        }
        *ids = self.reserve_ids(DIRECTORY_IDS_TAKEN).await?;
        ids.next().ok_or_else(|| Error::Unavailable("no directory ids reserved".into()))
    }

    /// Skips the ids that may have been assigned before data was lost; does nothing if there was no loss.
    /// Must be called before this node assigns its first id.
    pub async fn skip_lost_ids(&self) -> Result<()> {
        let pass_over = async |tx: &mut Transaction| {
            let Some(pending) = PendingSkip::of(tx, IdAllocator::Directory).await? else { return Ok(()) };
            let count = SKIPPED_IDS * u64::from(pending.skips);
            pending.save_progress(tx, None);
            next_ids(tx, count).await.map(drop)
        };
        self.shared.database.run_idempotent(pass_over).await
    }

    /// Reserves a range of ids.
    pub(super) async fn reserve_ids(&self, count: u64) -> Result<Range<u64>> {
        let taken =
            self.shared.database.run_once(OperationId::random(), async |tx| next_ids(tx, count).await);
        let first = taken.await?;
        Ok(first..first + count)
    }

    /// Returns one page of a range, with at most `limit` items. `read` converts a key-value pair into a
    /// paging cursor and an item, or returns `None` to skip the pair.
    pub(super) async fn page<T>(
        &self,
        range: KeyRange,
        limit: usize,
        read: impl AsyncFn(&mut Transaction, &[u8], &[u8]) -> Result<Option<(String, T)>>,
    ) -> Result<Page<T>> {
        self.page_with_addresses(range, limit, PageItems::counted_by(|_| 0), read).await
    }

    /// Like [`Self::page`], for items that hold lists of addresses. The page also ends once its items have
    /// [`PAGE_ADDRESSES`] addresses.
    pub(super) async fn page_with_addresses<T>(
        &self,
        range: KeyRange,
        limit: usize,
        items: PageItems<T>,
        read: impl AsyncFn(&mut Transaction, &[u8], &[u8]) -> Result<Option<(String, T)>>,
    ) -> Result<Page<T>> {
        let mut addresses = 0;
        let limit = limit.clamp(1, DIRECTORY_PAGE_ITEMS);
        let mut page = Page { items: Vec::new(), next: None };
        let mut pager = Pager::new(range, DIRECTORY_PAGE);
        let mut last = None;
        loop {
            // `read` may skip most of the range, and transactions have a time limit, so each batch gets its
            // own transaction.
            let mut tx = self.shared.database.begin();
            let Some(pairs) = pager.next_in(&mut tx).await? else { return Ok(page) };
            // One more item decides whether another page follows.
            let wanted = limit + 1 - page.items.len();
            tx.read_ahead(|| pairs.iter().filter_map(|(_, value)| (items.record_key)(value)).take(wanted));
            for (key, value) in &pairs {
                let Some((cursor, item)) = read(&mut tx, key, value).await? else { continue };
                if page.items.len() == limit || addresses >= PAGE_ADDRESSES {
                    page.next = last;
                    return Ok(page);
                }
                addresses += (items.count_addresses)(&item);
                page.items.push(item);
                last = Some(cursor);
            }
        }
    }
}

/// Describes the items of a page.
pub(super) struct PageItems<T> {
    pub(super) count_addresses: fn(&T) -> usize,
    /// Returns the key that is read for a value of the range, so that the reads of a page travel together.
    pub(super) record_key: fn(&[u8]) -> Option<Bytes>,
}

impl<T> PageItems<T> {
    /// Describes items without an announced read.
    pub(super) fn counted_by(count_addresses: fn(&T) -> usize) -> Self {
        Self { count_addresses, record_key: |_| None }
    }
}

pub(super) async fn settings_in(tx: &mut Transaction) -> Result<Settings> {
    Ok(SETTINGS.at().get(tx).await?.map(Settings::from).unwrap_or_default())
}

/// Reserves `count` ids and returns the first one.
async fn next_ids(tx: &mut Transaction, count: u64) -> Result<u64> {
    let first = NEXT_ID.at().get(tx).await?.unwrap_or(1);
    NEXT_ID.at().set(tx, &(first + count));
    Ok(first)
}

/// Encodes a record. Fails with `TooLarge` if it exceeds the limit.
pub(super) fn encode_bounded<R: Record>(record: &R) -> Result<Bytes> {
    let value = record.encode();
    if value.len() > DIRECTORY_RECORD_OCTETS {
        let is = value.len();
        let most = DIRECTORY_RECORD_OCTETS;
        return Err(Error::TooLarge(format!("directory record of {is} octets, at most {most}").into()));
    }
    Ok(value)
}
