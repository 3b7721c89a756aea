//! The keys with which a store encrypts the data of each domain. The cluster key wraps them. After a rotation of
//! the cluster key, a domain gets a new key before its next write, and keeps the earlier ones for reading.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_types::{Cache, ClusterKey, DomainId, Error, Result, Secret, boxed};

use crate::database::Database;
use crate::key_arrival::wait_for_rotation;
use crate::range::{KeyRange, PageOptions};
use crate::transaction::Transaction;

/// Maximum domains in the cache, about 200 octets each, and 32 more for each rotation.
const CACHED_DOMAINS: u64 = 10_000;
/// How long a node may still use a key that another node has erased.
const KEY_LIFETIME: Duration = Duration::from_secs(60);
/// The rings that a rotation renews in one transaction.
const RENEWAL_PAGE: PageOptions = PageOptions::new(256, 1 << 20);

/// A key of a domain.
pub type PlainKey = Secret<[u8; 32]>;

/// The plain keys of a domain.
pub struct KeyRing {
    /// The domain.
    pub domain: DomainId,
    /// Number of rotations of the cluster key before the newest key was made.
    pub rotations: u16,
    /// Newest first; never empty.
    pub keys: Vec<PlainKey>,
}

/// Where and how a store keeps its rings.
pub trait RingFormat: Send + Sync {
    /// Returns the key under which a ring is stored. It ends with the domain's id.
    fn key(&self, domain: DomainId) -> Bytes;

    /// Returns the range of those keys.
    fn all(&self) -> KeyRange;

    /// Fails if not all nodes can read a ring yet.
    fn check_writable(&self, _tx: &Transaction) -> Result<()> {
        Ok(())
    }

    /// Returns [`KeyRing::rotations`] of a stored value. Fails with `NotFound` if it marks erased keys.
    fn rotations(&self, domain: DomainId, value: &[u8]) -> Result<u16>;

    /// Decrypts a stored value. Returns no keys if the value is damaged and a new ring may replace it.
    fn open(&self, cluster_key: &ClusterKey, domain: DomainId, value: &[u8]) -> Result<Vec<PlainKey>>;

    /// Returns the value to store. `cluster_key` has been rotated as often as `ring` says.
    fn seal(&self, cluster_key: &ClusterKey, ring: &KeyRing) -> Bytes;
}

/// Creates, caches and renews the rings of one store.
pub struct KeyRings {
    db: Database,
    cluster_key: ClusterKey,
    format: &'static dyn RingFormat,
    opened: Cache<DomainId, Arc<KeyRing>>,
}

#[boxed]
impl KeyRings {
    /// Creates an empty cache of the rings in `db`.
    pub fn new(db: Database, cluster_key: ClusterKey, format: &'static dyn RingFormat) -> Self {
        let opened = Cache::builder().max_capacity(CACHED_DOMAINS).time_to_live(KEY_LIFETIME).build();
        Self { db, cluster_key, format, opened }
    }

    /// Returns the cached ring. It may lack a key that another node has added; [`Self::load`] finds that key.
    pub fn cached(&self, domain: DomainId) -> Option<Arc<KeyRing>> {
        self.opened.get(&domain)
    }

    /// Evicts a ring that was erased.
    pub fn evict(&self, domain: DomainId) {
        self.opened.invalidate(&domain);
    }

    /// Reads and caches a ring. `from` is the database of the rings, or its replica.
    pub async fn load(&self, from: &Database, domain: DomainId) -> Result<Option<Arc<KeyRing>>> {
        let stored = from.begin().get_snapshot(&self.format.key(domain)).await?;
        Ok(self.open(domain, stored).await?.map(|ring| self.keep(ring)))
    }

    /// Returns a ring whose first key no replaced cluster key has ever wrapped.
    pub async fn for_writing(&self, domain: DomainId) -> Result<Arc<KeyRing>> {
        if let Some(ring) = self.cached(domain).filter(|ring| ring.rotations >= self.cluster_key.rotations())
        {
            return Ok(ring);
        }
        let key = self.format.key(domain);
        let renew = async |tx: &mut Transaction| {
            let stored = tx.get(&key).await?;
            self.renew_in(tx, &key, domain, stored).await
        };
        let ring = self.db.run_idempotent(renew).await?;
        Ok(self.keep(ring))
    }

    /// Adds a key to the ring under `key`, if it has none since the last rotation. Otherwise the ring is not
    /// decrypted, so that damage to it does not stop a rotation.
    pub async fn renew(&self, key: Bytes, domain: DomainId) -> Result<()> {
        let renew = async |tx: &mut Transaction| {
            let stored = tx.get(&key).await?;
            self.renew_if_old(tx, &key, domain, stored).await
        };
        self.db.run_idempotent(renew).await
    }

    /// Renews all rings, so that only the newest cluster key wraps them. Safe to repeat. Returns the domains
    /// that have keys.
    pub async fn renew_all(&self) -> Result<Vec<DomainId>> {
        let mut domains = Vec::new();
        let mut rest = self.format.all();
        while !rest.is_empty() {
            let (renewed, next) = self.db.run_idempotent(async |tx| self.renew_page(tx, &rest).await).await?;
            domains.extend(renewed);
            rest = next;
        }
        Ok(domains)
    }

    /// Renews the first rings of a range. Returns their domains, and the rest of the range.
    async fn renew_page(&self, tx: &mut Transaction, range: &KeyRange) -> Result<(Vec<DomainId>, KeyRange)> {
        let page = tx.page(range, RENEWAL_PAGE.conflicting()).await?;
        let mut domains = Vec::new();
        for (key, value) in page.pairs {
            let id = key.last_chunk::<8>().ok_or_else(|| Error::Corrupt("key of a key ring".into()))?;
            let domain = DomainId(u64::from_be_bytes(*id));
            match self.renew_if_old(tx, &key, domain, Some(value)).await {
                Ok(()) => domains.push(domain),
                Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok((domains, page.rest))
    }

    async fn renew_if_old(
        &self,
        tx: &mut Transaction,
        key: &Bytes,
        domain: DomainId,
        stored: Option<Bytes>,
    ) -> Result<()> {
        if let Some(value) = &stored
            && self.format.rotations(domain, value)? >= self.cluster_key.rotations()
        {
            return Ok(());
        }
        self.renew_in(tx, key, domain, stored).await.map(drop)
    }

    async fn renew_in(
        &self,
        tx: &mut Transaction,
        key: &Bytes,
        domain: DomainId,
        stored: Option<Bytes>,
    ) -> Result<KeyRing> {
        self.format.check_writable(tx)?;
        let stored = self.open(domain, stored).await?;
        let cluster_key = self.cluster_key.snapshot();
        let rotations = cluster_key.rotations();
        let mut keys = match stored {
            Some(ring) if ring.rotations >= rotations => return Ok(ring),
            Some(ring) => ring.keys,
            None => Vec::new(),
        };
        keys.insert(0, Secret::new(rand::random::<[u8; 32]>()));
        let ring = KeyRing { domain, rotations, keys };
        tx.set(key.clone(), self.format.seal(&cluster_key, &ring));
        Ok(ring)
    }

    async fn open(&self, domain: DomainId, stored: Option<Bytes>) -> Result<Option<KeyRing>> {
        let Some(value) = stored else { return Ok(None) };
        let rotations = self.format.rotations(domain, &value)?;
        wait_for_rotation(&self.cluster_key, rotations).await?;
        let keys = self.format.open(&self.cluster_key, domain, &value)?;
        Ok((!keys.is_empty()).then_some(KeyRing { domain, rotations, keys }))
    }

    fn keep(&self, ring: KeyRing) -> Arc<KeyRing> {
        let ring = Arc::new(ring);
        self.opened.insert(ring.domain, ring.clone());
        ring
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::memory::MemoryEngine;
    use crate::testing::intercepted::{EngineCall, InterceptedEngine};

    /// Stores the number of rotations, then the plain keys. An empty value marks erased keys.
    struct Unwrapped;

    impl RingFormat for Unwrapped {
        fn key(&self, domain: DomainId) -> Bytes {
            [b"k".as_slice(), &domain.0.to_be_bytes()].concat().into()
        }

        fn all(&self) -> KeyRange {
            KeyRange::prefix(b"k")
        }

        fn rotations(&self, _: DomainId, value: &[u8]) -> Result<u16> {
            value.first().map(|first| u16::from(*first)).ok_or_else(|| Error::NotFound("keys".into()))
        }

        fn open(&self, _: &ClusterKey, _: DomainId, value: &[u8]) -> Result<Vec<PlainKey>> {
            let (keys, rest) = value[1..].as_chunks::<32>();
            if !rest.is_empty() {
                return Err(Error::Corrupt("keys".into()));
            }
            Ok(keys.iter().copied().map(Secret::new).collect())
        }

        fn seal(&self, _: &ClusterKey, ring: &KeyRing) -> Bytes {
            let mut value = vec![ring.rotations as u8];
            ring.keys.iter().for_each(|key| value.extend_from_slice(key.expose()));
            value.into()
        }
    }

    #[tokio::test]
    async fn rotation_adds_one_key_and_spares_erased_rings() {
        let db = Database::new(MemoryEngine::new());
        let cluster_key = ClusterKey::random();
        let node = || KeyRings::new(db.clone(), cluster_key.clone(), &Unwrapped);
        let writer = node();
        let first = writer.for_writing(DomainId(1)).await.unwrap();
        let mut tx = db.begin();
        tx.set(Unwrapped.key(DomainId(2)), Bytes::new());
        tx.commit().await.unwrap();
        cluster_key.adopt(&cluster_key.rotated().unwrap(), || Ok(())).unwrap();
        for _ in 0..2 {
            assert_eq!(node().renew_all().await.unwrap(), [DomainId(1)]);
        }
        let second = writer.for_writing(DomainId(1)).await.unwrap();
        assert_eq!((second.rotations, second.keys.len()), (1, 2));
        assert_eq!(second.keys[1].expose(), first.keys[0].expose());
        assert!(matches!(writer.for_writing(DomainId(2)).await, Err(Error::NotFound(_))));
        assert!(writer.load(&db, DomainId(3)).await.unwrap().is_none());
    }

    #[tokio::test]
    async fn rotation_commits_many_rings_at_once() {
        let commits = Arc::new(AtomicUsize::new(0));
        let counted = commits.clone();
        let db = Database::new(InterceptedEngine::new(MemoryEngine::new(), move |call| {
            counted.fetch_add(usize::from(call == EngineCall::Commit), Ordering::Relaxed);
            Box::pin(async { Ok(()) })
        }));
        let cluster_key = ClusterKey::random();
        let rings = KeyRings::new(db, cluster_key.clone(), &Unwrapped);
        for domain in 0..600 {
            rings.for_writing(DomainId(domain)).await.unwrap();
        }
        cluster_key.adopt(&cluster_key.rotated().unwrap(), || Ok(())).unwrap();
        for expected in [3, 0] {
            commits.store(0, Ordering::Relaxed);
            assert_eq!(rings.renew_all().await.unwrap().len(), 600);
            assert_eq!(commits.load(Ordering::Relaxed), expected);
        }
    }

    #[tokio::test]
    async fn damaged_current_ring_does_not_stop_rotation() {
        let db = Database::new(MemoryEngine::new());
        let cluster_key = ClusterKey::random();
        let rings = KeyRings::new(db.clone(), cluster_key.clone(), &Unwrapped);
        rings.for_writing(DomainId(2)).await.unwrap();
        cluster_key.adopt(&cluster_key.rotated().unwrap(), || Ok(())).unwrap();
        let mut tx = db.begin();
        tx.set(Unwrapped.key(DomainId(1)), Bytes::from_static(&[1, 0]));
        tx.commit().await.unwrap();
        assert_eq!(rings.renew_all().await.unwrap(), [DomainId(1), DomainId(2)]);
        assert_eq!(rings.load(&db, DomainId(2)).await.unwrap().map(|ring| ring.rotations), Some(1));
        assert!(matches!(rings.for_writing(DomainId(1)).await, Err(Error::Corrupt(_))));
    }
}
