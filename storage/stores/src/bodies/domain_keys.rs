//! Domain keys. Each is stored in wrapped form in the metadata. A copy in the object store allows recovery
//! without the metadata. Erasing a key deletes both copies.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{DomainId, Error, Result, Secret, Timestamp};

use super::encryption::keys::{ClusterKey, DomainKey, WRAPPED_DOMAIN_KEY_OCTETS, WrappedDomainKey};
use super::records::object_name::ObjectName;
use crate::bodies::objects::ObjectClient;
use crate::bodies::records::body::corrupt;
use crate::bodies::records::keys;
use crate::bodies::records::pending_object::PendingObject;

/// Maximum domain keys in the cache, about 100 octets each.
const DOMAIN_KEYS_CACHED: u64 = 10_000;

/// How long an unwrapped key is cached. After a key is erased, other nodes can still use it for this long.
const KEPT: Duration = Duration::from_secs(60);
/// First octets of a domain key's copy in the object store.
const MAGIC: &[u8; 8] = b"sternaK1";

/// Length of a domain key's copy: magic number, domain, wrapped key, CRC-32C.
pub(in crate::bodies) const DOMAIN_KEY_COPY_OCTETS: u64 =
    (MAGIC.len() + 8 + WRAPPED_DOMAIN_KEY_OCTETS + 4) as u64;
const VERSION: u8 = 1;

/// Creates, caches and erases domain keys.
pub(in crate::bodies) struct DomainKeys {
    db: Database,
    cluster: ClusterKey,
    opened: moka::sync::Cache<DomainId, Arc<DomainKey>>,
    copied: Mutex<HashSet<DomainId>>,
}

impl DomainKeys {
    /// Checks the cluster key against the store. Fails with `Invalid` if the store was created with another
    /// cluster key.
    pub(in crate::bodies) async fn open(db: Database, cluster_key: &Secret<[u8; 32]>) -> Result<Self> {
        let cluster = ClusterKey::new(cluster_key);
        check(&db, &cluster).await?;
        let opened = moka::sync::Cache::builder().max_capacity(DOMAIN_KEYS_CACHED).time_to_live(KEPT).build();
        Ok(Self { db, cluster, opened, copied: Mutex::default() })
    }

    /// Returns the domain's key; creates it if there is none. Fails with `NotFound` if it was erased.
    pub(in crate::bodies) async fn get_or_create(&self, domain: DomainId) -> Result<Arc<DomainKey>> {
        if let Some(key) = self.opened.get(&domain) {
            return Ok(key);
        }
        let wrapped = self.db.run_idempotent(async |tx| self.load_or_make(tx, domain).await).await?;
        self.keep(domain, &wrapped)
    }

    async fn load_or_make(&self, tx: &mut Transaction, domain: DomainId) -> Result<WrappedDomainKey> {
        if let Some(value) = tx.get(&keys::domain_key(domain)).await? {
            return decode(domain, &value);
        }
        let wrapped = self.cluster.wrap(domain, &DomainKey::random());
        tx.set(keys::domain_key(domain), encode(Some(&wrapped)));
        Ok(wrapped)
    }

    /// Returns the domain's key. Fails with `NotFound` if it was erased or never created.
    pub(in crate::bodies) async fn get(&self, domain: DomainId) -> Result<Arc<DomainKey>> {
        if let Some(key) = self.opened.get(&domain) {
            return Ok(key);
        }
        let wrapped = self.load(domain).await?;
        self.keep(domain, &wrapped)
    }

    async fn load(&self, domain: DomainId) -> Result<WrappedDomainKey> {
        match self.db.begin().get_snapshot(&keys::domain_key(domain)).await? {
            Some(value) => decode(domain, &value),
            None => Err(erased(domain)),
        }
    }

    fn keep(&self, domain: DomainId, wrapped: &WrappedDomainKey) -> Result<Arc<DomainKey>> {
        let key = Arc::new(self.cluster.unwrap(domain, wrapped)?);
        self.opened.insert(domain, key.clone());
        Ok(key)
    }

    /// Copies the wrapped key to the object store, once per domain and process. Must be called before the
    /// domain's first body is written to the object store, because bodies cannot be recovered from the bucket
    /// without the key.
    pub(in crate::bodies) async fn back_up(&self, objects: &ObjectClient, domain: DomainId) -> Result<()> {
        if self.copied.lock().contains(&domain) {
            return Ok(());
        }
        let wrapped = self.load(domain).await?;
        let mut octets = MAGIC.to_vec();
        octets.extend_from_slice(&domain.0.to_be_bytes());
        octets.extend_from_slice(&wrapped.0);
        let crc = crc32c::crc32c(&octets);
        octets.extend_from_slice(&crc.to_be_bytes());
        objects.put(ObjectName::DomainKey(domain), octets.into()).await?;
        self.copied.lock().insert(domain);
        Ok(())
    }

    /// Erases the domain's key in the metadata and in the object store, which makes its bodies unreadable for
    /// good. Other nodes may use a cached copy for up to another minute.
    pub(in crate::bodies) async fn erase(
        &self,
        objects: &ObjectClient,
        domain: DomainId,
        until: Timestamp,
    ) -> Result<()> {
        let name = ObjectName::DomainKey(domain);
        self.db
            .run(async |tx| {
                tx.set(keys::domain_key(domain), encode(None));
                // Another node may be writing the copy right now, so the copy is deleted repeatedly until the
                // time `until`.
                tx.set(name.key(), PendingObject::Abandoned(until).encode());
                Ok(())
            })
            .await?;
        self.opened.invalidate(&domain);
        self.copied.lock().remove(&domain);
        objects.delete(name).await
    }
}

/// Decodes the object store's copy of a domain's key.
pub(in crate::bodies) fn decode_copy(mut octets: &[u8]) -> Result<(DomainId, WrappedDomainKey)> {
    const OCTETS: usize = DOMAIN_KEY_COPY_OCTETS as usize - 4;
    let wrong = || corrupt("copy of a domain's key");
    if octets.len() != OCTETS + 4 || !octets.starts_with(MAGIC) {
        return Err(wrong());
    }
    if crc32c::crc32c(&octets[..OCTETS]).to_be_bytes() != octets[OCTETS..] {
        return Err(wrong());
    }
    octets = &octets[MAGIC.len()..];
    let domain = DomainId(u64::from_be_bytes(crate::bodies::records::body::take(&mut octets)?));
    Ok((domain, WrappedDomainKey(crate::bodies::records::body::take(&mut octets)?)))
}

/// Domain id of the check value. The check value is a wrapped key that is stored only to detect a wrong
/// cluster key. No real domain has this id.
const NO_DOMAIN: DomainId = DomainId(u64::MAX);

async fn check(db: &Database, cluster: &ClusterKey) -> Result<()> {
    db.run_idempotent(async |tx| {
        let Some(value) = tx.get(&keys::key_check_value()).await? else {
            let wrapped = cluster.wrap(NO_DOMAIN, &DomainKey::random());
            tx.set(keys::key_check_value(), encode(Some(&wrapped)));
            return Ok(());
        };
        let opened = cluster.unwrap(NO_DOMAIN, &decode(NO_DOMAIN, &value)?);
        opened
            .map(|_| ())
            .map_err(|_| Error::Invalid("wrong cluster key: the store was created with another one".into()))
    })
    .await
}

fn encode(wrapped: Option<&WrappedDomainKey>) -> Bytes {
    let mut out = vec![VERSION];
    if let Some(wrapped) = wrapped {
        out.extend_from_slice(&wrapped.0);
    }
    out.into()
}

fn decode(domain: DomainId, value: &[u8]) -> Result<WrappedDomainKey> {
    match value {
        [VERSION] => Err(erased(domain)),
        [VERSION, wrapped @ ..] if wrapped.len() == WRAPPED_DOMAIN_KEY_OCTETS => {
            let wrapped = wrapped.try_into().map_err(|_| corrupt("key of a domain"))?;
            Ok(WrappedDomainKey(wrapped))
        }
        _ => Err(corrupt("key of a domain")),
    }
}

fn erased(domain: DomainId) -> Error {
    Error::NotFound(format!("key of domain {domain}").into())
}
