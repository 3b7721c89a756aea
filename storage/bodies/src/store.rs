//! Handle of the body store.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::join_all;
use object_store::ObjectStore;
use sterna_storage_kv::Database;
use sterna_storage_kv::priority::is_background;
use sterna_storage_kv::shards::{Duty, ShardSet, WorkSharing};
use sterna_storage_types::{AccountId, ClusterKey, DomainId, Error, Result, boxed};
use tokio::sync::Semaphore;

use super::config::BodyStoreConfig;
use super::disk_cache::DiskCache;
use super::domain_keys::DomainKeys;
use super::frame_cache::FrameCache;
use super::gathered_bodies::GatheredBodies;
use super::gc_state::GcState;
use super::objects::capabilities::ABANDONED_OBJECT_CLEANUP;
use super::objects::{self, Bucket, BucketReport, ExpectedOwner, Fallback, ObjectClient, ObjectSource};
use super::pack_trigger::PackTrigger;
use super::request_shares::RequestShares;
use super::suspects::Suspects;
use super::transfer_window::TransferWindow;
use super::uncopied::UncopiedObjects;

/// Domains of which a rotation copies the keys to the object store in parallel.
const KEY_COPIES_CONCURRENCY: usize = 16;

/// The body store; cheap to clone.
#[derive(Clone)]
pub struct BodyStore {
    pub(super) inner: Arc<Inner>,
    /// The account whose share of the requests to the bucket this handle uses.
    pub(super) account: Option<AccountId>,
    /// The account whose reads the cache on the disk prefers; see [`BodyStore::for_account`].
    pub(super) reader: Option<AccountId>,
}

pub(super) struct Inner {
    pub(super) db: Database,
    pub(super) objects: Arc<ObjectClient>,
    pub(super) request_shares: RequestShares,
    pub(super) transfer_window: TransferWindow,
    pub(super) domains: DomainKeys,
    pub(super) cache: FrameCache,
    pub(super) disk_cache: Option<Arc<DiskCache>>,
    pub(super) config: BodyStoreConfig,
    /// Memory for uploads, in octets.
    pub(super) upload_memory: Arc<Semaphore>,
    /// Whether a check of the bucket has succeeded.
    pub(super) is_checked: AtomicBool,
    pub(super) pack_hint: PackTrigger,
    pub(super) gathered: GatheredBodies,
    pub(super) suspects: Suspects,
    /// Whether the last wait for the standbys timed out. Of several consecutive timeouts, only the first is
    /// logged.
    pub(super) is_standby_slow: AtomicBool,
    /// Serializes packing: two concurrent runs would do the same work twice.
    pub(super) packing: tokio::sync::Mutex<()>,
    pub(super) collecting: tokio::sync::Mutex<GcState>,
    /// Set when the background tasks start.
    pub(super) sharing: OnceLock<WorkSharing>,
}

#[boxed]
impl BodyStore {
    /// Opens the body store, without sending a request to the bucket. Fails with `Invalid` if the store was
    /// created with another cluster key, or if a setting is out of range.
    pub async fn open(
        db: Database,
        bucket: impl Into<Bucket>,
        cluster_key: impl Into<ClusterKey>,
        config: BodyStoreConfig,
    ) -> Result<Self> {
        config.check()?;
        let claim = objects::claim(&db, config.new_owner_id).await?;
        let store = Self::open_owned(db, bucket.into(), cluster_key.into(), config, Some(claim)).await?;
        store
            .inner
            .objects
            .fallback
            .get_or_init(|| Fallback { uncopied: store.uncopied(), backup: OnceLock::new() });
        Ok(store)
    }

    /// Opens the bodies of a backup for reading only. The bucket needs no ownership marker.
    pub async fn open_copy(
        db: Database,
        bucket: Bucket,
        cluster_key: ClusterKey,
        config: BodyStoreConfig,
    ) -> Result<Self> {
        Self::open_owned(db, bucket, cluster_key, config, None).await
    }

    #[boxed]
    async fn open_owned(
        db: Database,
        bucket: Bucket,
        cluster_key: ClusterKey,
        config: BodyStoreConfig,
        owner: Option<ExpectedOwner>,
    ) -> Result<Self> {
        let inner = Inner {
            domains: DomainKeys::open(db.clone(), cluster_key).await?,
            request_shares: RequestShares::new(bucket.concurrent_requests()),
            transfer_window: TransferWindow::default(),
            objects: ObjectClient::new(bucket, config.retry_timeout, owner),
            cache: FrameCache::new(config.cache_octets),
            disk_cache: config.disk_cache.clone().map(DiskCache::new),
            upload_memory: Arc::new(Semaphore::new(config.upload_octets)),
            is_checked: AtomicBool::new(false),
            gathered: GatheredBodies::default(),
            suspects: Suspects::default(),
            pack_hint: PackTrigger::new(config.segment_octets as u64),
            is_standby_slow: AtomicBool::new(false),
            packing: tokio::sync::Mutex::default(),
            collecting: tokio::sync::Mutex::default(),
            sharing: OnceLock::new(),
            db,
            config,
        };
        Ok(Self { inner: Arc::new(inner), account: None, reader: None })
    }

    /// Returns a handle that reads for a user of this account. The cache on the disk prefers such bodies, up to
    /// the account's allowance. It does not prefer what other handles, scans and background work read.
    #[must_use]
    pub fn for_account(&self, account: AccountId) -> Self {
        Self { reader: (!is_background()).then_some(account), ..self.for_scan(account) }
    }

    /// Like [`Self::for_account`], for work that reads many bodies once each, such as an export.
    #[must_use]
    pub fn for_scan(&self, account: AccountId) -> Self {
        Self { inner: self.inner.clone(), account: Some(account), reader: None }
    }

    /// Fails with `Invalid` if the store was created with another cluster key.
    pub async fn check_cluster_key(db: Database, cluster_key: &ClusterKey) -> Result<()> {
        DomainKeys::open(db, cluster_key.clone()).await.map(drop)
    }

    /// Opens a local folder as an object store. Writes are durable when they return: file and folder are
    /// synced.
    pub async fn local_folder(path: impl AsRef<Path>) -> Result<Arc<dyn ObjectStore>> {
        objects::local_folder(path.as_ref()).await
    }

    /// Checks that the bucket belongs to this cluster and has all features that the body store needs. Fails
    /// with `Invalid` for a problem that only an operator can fix (wrong credentials, missing bucket, another
    /// cluster's bucket, missing feature). If the check fails with `Unavailable`, the background tasks repeat
    /// it, and new bodies stay staged meanwhile. Returns `None` for a folder; for a shared folder, only the
    /// owner is checked.
    pub async fn check_bucket(&self) -> Result<Option<BucketReport>> {
        let report = self.inner.objects.check().await?;
        if self.bucket().is_shared() {
            objects::record_marked(&self.inner.db).await?;
        }
        self.inner.is_checked.store(true, Ordering::Relaxed);
        Ok(report)
    }

    /// Returns this node's shards of a duty: all of them, unless it runs the background tasks.
    pub(super) fn owned(&self, duty: Duty) -> ShardSet {
        self.inner.sharing.get().map_or(ShardSet::ALL, |sharing| sharing.shards(duty).owned())
    }

    /// Returns the bucket or folder that holds the objects.
    pub fn bucket(&self) -> &Bucket {
        self.inner.objects.bucket()
    }

    /// Returns the client of that bucket or folder.
    pub fn objects(&self) -> &Arc<ObjectClient> {
        &self.inner.objects
    }

    /// Returns how long an object is kept after its last reference is gone.
    pub fn deletion_delay(&self) -> Duration {
        self.inner.config.deletion_delay
    }

    /// Returns the objects that a restore has still to copy.
    pub fn uncopied(&self) -> UncopiedObjects {
        UncopiedObjects(self.inner.db.clone())
    }

    /// Sets the backup in which those objects are read. Until then, their reads fail with `Unavailable`.
    pub fn read_uncopied_in(&self, backup: Arc<dyn ObjectSource>) {
        if let Some(fallback) = self.inner.objects.fallback.get() {
            fallback.backup.get_or_init(|| backup);
        }
    }

    /// Returns whether reads from the object store, or writes to it, currently fail.
    pub fn is_unavailable(&self) -> bool {
        self.inner.objects.is_away() || self.is_denied()
    }

    /// Returns whether the object store has refused the credentials of the last read.
    pub fn is_denied(&self) -> bool {
        self.inner.objects.is_denied()
    }

    /// Gives each domain a new key after a rotation of the cluster key, and wraps all domain keys with the new
    /// cluster key. Safe to repeat. Returns the domains that have keys.
    pub async fn renew_domain_keys(&self) -> Result<Vec<DomainId>> {
        self.inner.domains.renew_all(&self.inner.objects).await
    }

    /// Replaces the object store's copies of these domains' keys, if they are from before the last rotation.
    pub async fn copy_domain_keys(&self, domains: &[DomainId]) -> Result<()> {
        for domains in domains.chunks(KEY_COPIES_CONCURRENCY) {
            let copies: Vec<_> = domains
                .iter()
                .map(|domain| self.inner.domains.back_up(&self.inner.objects, *domain))
                .collect();
            for copied in join_all(copies).await {
                match copied {
                    // The keys were erased meanwhile.
                    Ok(()) | Err(Error::NotFound(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Erases the domain's key, which makes the domain's bodies permanently unreadable. Other nodes may have
    /// the key cached for up to another minute. A [`crate::KeyRelease`] must have found that no body needs it.
    pub async fn erase_domain_key(&self, domain: DomainId) -> Result<()> {
        let until = self.inner.db.now().await?.plus(ABANDONED_OBJECT_CLEANUP);
        let erased = self.inner.domains.erase(&self.inner.objects, domain, until).await;
        self.inner.cache.clear();
        erased
    }
}
