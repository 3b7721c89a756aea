//! Domain keys. They are stored in wrapped form in the metadata. A copy in the object store allows recovery
//! without the metadata. Erasing a domain's keys deletes both copies. After a rotation of the cluster key, a
//! domain gets a new key before its next body is written.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_kv::key_arrival::wait_for_rotation;
use sterna_storage_kv::{Database, KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{BodyId, Cache, ClusterKey, DomainId, Error, Result, Timestamp};

use super::config::BODIES_BATCH;
use super::encryption::keys::{BodyKey, DomainKey, WrappedKey, open_with_any};
use super::records::object_name::ObjectName;
use super::records::wrapped_keys::{WrappedKeys, no_key};
use crate::objects::ObjectClient;
use crate::records::keys;
use crate::records::pending_object::PendingObject;

/// Maximum domains in the cache, about 100 octets each, and 32 more for each rotation.
const DOMAIN_KEYS_CACHED: u64 = 10_000;

/// How long an unwrapped key is cached. After a key is erased, other nodes can still use it for this long.
const KEPT: Duration = Duration::from_secs(60);

/// Domain id of the check value. The check value is a wrapped key that is stored only to detect a wrong
/// cluster key. No real domain has this id.
const NO_DOMAIN: DomainId = DomainId(u64::MAX);

/// Creates, caches and erases domain keys.
pub(crate) struct DomainKeys {
    db: Database,
    cluster_key: ClusterKey,
    opened: Cache<DomainId, Arc<OpenedKeys>>,
    /// [`WrappedKeys::rotations`] of the copies that this process has written.
    copied: Mutex<HashMap<DomainId, u16>>,
}

/// The plain keys of a domain.
struct OpenedKeys {
    rotations: u16,
    /// Newest first; never empty.
    keys: Vec<DomainKey>,
}

impl DomainKeys {
    /// Checks the cluster key against the store. Fails with `Invalid` if the store needs another cluster key.
    pub(crate) async fn open(db: Database, cluster_key: ClusterKey) -> Result<Self> {
        check(&db, &cluster_key).await?;
        let opened = Cache::builder().max_capacity(DOMAIN_KEYS_CACHED).time_to_live(KEPT).build();
        Ok(Self { db, cluster_key, opened, copied: Mutex::default() })
    }

    /// Creates a key for a body, and wraps it with a domain key that no replaced cluster key has ever
    /// wrapped. Fails with `NotFound` if the domain's keys were erased.
    pub(crate) async fn new_body_key(&self, domain: DomainId, body: BodyId) -> Result<(BodyKey, WrappedKey)> {
        let cached = self.opened.get(&domain).filter(|it| it.rotations >= self.cluster_key.rotations());
        let opened = match cached {
            Some(opened) => opened,
            None => {
                let key = keys::domain_key(domain);
                let wrapped = self.db.run_idempotent(async |tx| self.renew(tx, &key, domain).await).await?;
                self.keep(domain, &wrapped).await?
            }
        };
        Ok(opened.keys[0].new_body_key(body))
    }

    /// Returns the keys that are stored under `key`. First adds a new one if there is none since the last
    /// rotation.
    async fn renew(&self, tx: &mut Transaction, key: &[u8], domain: DomainId) -> Result<WrappedKeys> {
        let earlier = match tx.get(key).await?.map(|value| WrappedKeys::decode(domain, &value)).transpose()? {
            Some(stored) if stored.rotations >= self.cluster_key.rotations() => return Ok(stored),
            Some(stored) => stored.open(&self.cluster_key, domain)?,
            None => Vec::new(),
        };
        let wrapped = WrappedKeys::with_new_key(&self.cluster_key, domain, earlier);
        tx.set(key.to_vec(), wrapped.encode());
        Ok(wrapped)
    }

    /// Unwraps a body's key. Fails with `NotFound` if the domain's keys were erased or never created.
    pub(crate) async fn open_body_key(
        &self,
        domain: DomainId,
        body: BodyId,
        wrapped: &WrappedKey,
    ) -> Result<BodyKey> {
        // The cache may lack a key that another node has added.
        if let Some(Ok(key)) = self.opened.get(&domain).map(|it| open_with_any(&it.keys, body, wrapped)) {
            return Ok(key);
        }
        let opened = self.keep(domain, &self.load(domain).await?).await?;
        open_with_any(&opened.keys, body, wrapped)
    }

    async fn load(&self, domain: DomainId) -> Result<WrappedKeys> {
        match self.db.begin().get_snapshot(&keys::domain_key(domain)).await? {
            Some(value) => WrappedKeys::decode(domain, &value),
            None => Err(no_key(domain)),
        }
    }

    async fn keep(&self, domain: DomainId, wrapped: &WrappedKeys) -> Result<Arc<OpenedKeys>> {
        wait_for_rotation(&self.cluster_key, wrapped.rotations).await?;
        let keys = wrapped.open(&self.cluster_key, domain)?;
        let opened = Arc::new(OpenedKeys { rotations: wrapped.rotations, keys });
        self.opened.insert(domain, opened.clone());
        Ok(opened)
    }

    /// Copies the wrapped keys to the object store, once per domain, rotation and process. Must be called
    /// before a body of the domain is written to the object store, because bodies cannot be recovered from the
    /// bucket without the keys.
    pub(crate) async fn back_up(&self, objects: &ObjectClient, domain: DomainId) -> Result<()> {
        let mut copied = self.copied.lock().get(&domain).copied();
        if copied >= Some(self.cluster_key.rotations()) {
            return Ok(());
        }
        // The keys are read again after a write, because that write may have replaced a newer copy.
        loop {
            let wrapped = self.load(domain).await?;
            if copied == Some(wrapped.rotations) {
                self.copied.lock().insert(domain, wrapped.rotations);
                return Ok(());
            }
            objects.put(ObjectName::DomainKey(domain), wrapped.encode_copy(domain).into()).await?;
            copied = Some(wrapped.rotations);
        }
    }

    /// Gives each domain a new key, and wraps its keys with the newest cluster key, unless that was done
    /// before. From then on the store opens only with that cluster key. Returns the domains that have keys.
    pub(crate) async fn renew_all(&self) -> Result<Vec<DomainId>> {
        let check = keys::key_check_value();
        self.db.run_idempotent(async |tx| self.renew(tx, &check, NO_DOMAIN).await).await?;
        let mut domains = Vec::new();
        let mut rest = keys::domain_keys();
        loop {
            let options = RangeOptions { limit: Some(BODIES_BATCH), ..RangeOptions::SNAPSHOT };
            let page = self.db.run(async |tx| tx.range(rest.clone(), options).collect().await).await?;
            let Some((last, _)) = page.last() else { return Ok(domains) };
            rest.begin = KeyRange::key(last).end;
            for (key, _) in &page {
                let domain = keys::domain_of(key)?;
                match self.db.run_idempotent(async |tx| self.renew(tx, key, domain).await).await {
                    Ok(_) => domains.push(domain),
                    Err(Error::NotFound(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
    }

    /// Erases the domain's keys in the metadata and in the object store, which makes its bodies unreadable for
    /// good. Other nodes may use a cached copy for up to another minute.
    pub(crate) async fn erase(
        &self,
        objects: &ObjectClient,
        domain: DomainId,
        until: Timestamp,
    ) -> Result<()> {
        let name = ObjectName::DomainKey(domain);
        self.db
            .run(async |tx| {
                tx.set(keys::domain_key(domain), WrappedKeys::erased());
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

async fn check(db: &Database, cluster_key: &ClusterKey) -> Result<()> {
    let stored = db.run_idempotent(async |tx| {
        if let Some(value) = tx.get(&keys::key_check_value()).await? {
            return WrappedKeys::decode(NO_DOMAIN, &value);
        }
        let wrapped = WrappedKeys::with_new_key(cluster_key, NO_DOMAIN, Vec::new());
        tx.set(keys::key_check_value(), wrapped.encode());
        Ok(wrapped)
    });
    let stored = stored.await?;
    let reason = if wait_for_rotation(cluster_key, stored.rotations).await.is_err() {
        "the store needs the key of a later rotation"
    } else if stored.open(cluster_key, NO_DOMAIN).is_err() {
        "the store was created with another one"
    } else {
        return Ok(());
    };
    Err(Error::Invalid(format!("wrong cluster key: {reason}").into()))
}
