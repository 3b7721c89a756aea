//! Domain keys. They are stored in wrapped form in the metadata. A copy in the object store allows recovery
//! without the metadata. Erasing a domain's keys deletes both copies. After a rotation of the cluster key, a
//! domain gets a new key before its next body is written.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::key_arrival::wait_for_rotation;
use sterna_storage_kv::key_ring::{KeyRing, KeyRings, PlainKey, RingFormat};
use sterna_storage_kv::{Database, KeyRange, PageOptions, Pager};
use sterna_storage_types::{BodyId, ClusterKey, DomainId, Error, Result, Timestamp};

use super::encryption::keys::{BodyKey, DomainKey, WrappedKey, open_with_any};
use super::records::object_name::ObjectName;
use super::records::wrapped_keys::{DOMAIN_KEY_COPY_OCTETS, WrappedKeys, no_key};
use crate::config::BODIES_BATCH;
use crate::gc_state::may_have_orphans;
use crate::objects::ObjectClient;
use crate::records::body::Header;
use crate::records::pending_object::PendingObject;
use crate::records::tables::{DOMAIN_KEYS, KEY_CHECK_VALUE, PENDING_OBJECTS};

/// Domain id of the check value. The check value is a wrapped key that is stored only to detect a wrong
/// cluster key. No real domain has this id.
pub(crate) const NO_DOMAIN: DomainId = DomainId(u64::MAX);

/// Stores a ring as [`WrappedKeys`]. A damaged one is an error, because a new ring would not open the stored bodies.
struct BodyRings;

impl RingFormat for BodyRings {
    fn key(&self, domain: DomainId) -> Bytes {
        DOMAIN_KEYS.key(domain)
    }

    fn all(&self) -> KeyRange {
        DOMAIN_KEYS.all()
    }

    fn rotations(&self, domain: DomainId, value: &[u8]) -> Result<u16> {
        Ok(WrappedKeys::decode(domain, value)?.rotations)
    }

    fn open(&self, cluster_key: &ClusterKey, domain: DomainId, value: &[u8]) -> Result<Vec<PlainKey>> {
        WrappedKeys::decode(domain, value)?.open(cluster_key, domain)
    }

    fn seal(&self, cluster_key: &ClusterKey, ring: &KeyRing) -> Bytes {
        WrappedKeys::new(cluster_key, ring.domain, &ring.keys).encode()
    }
}

/// Creates, caches and erases domain keys.
pub(crate) struct DomainKeys {
    db: Database,
    cluster_key: ClusterKey,
    rings: KeyRings,
    /// [`WrappedKeys::rotations`] of the copies that this process has written.
    copied: Mutex<HashMap<DomainId, u16>>,
}

impl DomainKeys {
    /// Checks the cluster key against the store. Fails with `Invalid` if the store needs another cluster key.
    pub(crate) async fn open(db: Database, cluster_key: ClusterKey) -> Result<Self> {
        check(&db, &cluster_key).await?;
        let rings = KeyRings::new(db.clone(), cluster_key.clone(), &BodyRings);
        Ok(Self { db, cluster_key, rings, copied: Mutex::default() })
    }

    /// Returns the ring for new bodies. No key is added to it before the keys of lost commits are back.
    async fn for_writing(&self, objects: &ObjectClient, domain: DomainId) -> Result<Arc<KeyRing>> {
        let is_current = |ring: &Arc<KeyRing>| ring.rotations >= self.cluster_key.rotations();
        if let Some(ring) = self.rings.cached(domain).filter(is_current) {
            return Ok(ring);
        }
        if let Some(ring) = self.rings.load(&self.db, domain).await?.filter(is_current) {
            return Ok(ring);
        }
        Box::pin(self.regain_lost(objects, domain)).await?;
        self.rings.for_writing(domain).await
    }

    /// Takes over the keys that only the copy has after a data loss. Otherwise a new key would replace them there,
    /// and the lost mail could not be recovered. Without orphans there is no such mail.
    async fn regain_lost(&self, objects: &ObjectClient, domain: DomainId) -> Result<()> {
        if !may_have_orphans(&self.db).await? {
            return Ok(());
        }
        let Some(copy) = sound_copy(objects, domain).await? else { return Ok(()) };
        let Ok(copied) = copy.open(&self.cluster_key, domain) else { return Ok(()) };
        let is_copied = |own: &PlainKey| copied.iter().any(|key| key.expose() == own.expose());
        let is_older = |value: &[u8]| {
            let own = WrappedKeys::decode(domain, value).ok().filter(|own| own.rotations < copy.rotations);
            own.is_some_and(|own| {
                own.open(&self.cluster_key, domain).is_ok_and(|own| own.iter().all(is_copied))
            })
        };
        let key = DOMAIN_KEYS.key(domain);
        let regain = self.db.run_idempotent(async |tx| {
            if tx.get(&key).await?.is_none_or(|value| is_older(&value[..])) {
                tx.set(key.clone(), copy.encode());
            }
            Ok(())
        });
        regain.await
    }

    /// Creates a key for a body, and wraps it with a domain key that no replaced cluster key has ever
    /// wrapped. Fails with `NotFound` if the domain's keys were erased.
    pub(crate) async fn new_body_key(
        &self,
        objects: &ObjectClient,
        domain: DomainId,
        body: BodyId,
    ) -> Result<(BodyKey, WrappedKey)> {
        let ring = self.for_writing(objects, domain).await?;
        Ok(DomainKey(ring.keys[0].clone()).new_body_key(body))
    }

    /// Unwraps a body's key. Fails with `NotFound` if the domain's keys were erased or never created.
    pub(crate) async fn open_body_key(
        &self,
        domain: DomainId,
        body: BodyId,
        wrapped: &WrappedKey,
    ) -> Result<BodyKey> {
        if let Some(Ok(key)) = self.rings.cached(domain).map(|ring| open_with_any(&ring.keys, body, wrapped))
        {
            return Ok(key);
        }
        let ring = self.rings.load(&self.db, domain).await?.ok_or_else(|| no_key(domain))?;
        open_with_any(&ring.keys, body, wrapped)
    }

    /// Returns the key in a body's header, wrapped by the key of another domain.
    pub(crate) async fn wrap_for(
        &self,
        objects: &ObjectClient,
        domain: DomainId,
        body: BodyId,
        header: &Header,
    ) -> Result<WrappedKey> {
        let former = self.rings.load(&self.db, header.domain).await?.ok_or_else(|| no_key(header.domain))?;
        let ring = self.for_writing(objects, domain).await?;
        DomainKey(ring.keys[0].clone()).wrap_again(&former.keys, body, &header.key)
    }

    /// Reads and unwraps the stored keys, even if they are cached. Fails with `Corrupt` if they are damaged.
    pub(crate) async fn reload(&self, domain: DomainId) -> Result<()> {
        self.rings.load(&self.db, domain).await.map(drop)
    }

    /// Returns the domains with a record that this node's present cluster keys do not open.
    pub(crate) async fn unopenable(&self) -> Result<Vec<DomainId>> {
        let mut domains = Vec::new();
        let mut pager = Pager::new(DOMAIN_KEYS.all(), PageOptions::pairs(BODIES_BATCH));
        while let Some(page) = pager.next(&self.db).await? {
            for (key, value) in page {
                let Ok(domain) = DOMAIN_KEYS.parse(&key) else { continue };
                if matches!(self.decode_sound(domain, &value), Err(Error::Corrupt(_))) {
                    domains.push(domain);
                }
            }
        }
        Ok(domains)
    }

    /// Decodes a record. Fails with `Corrupt` unless it opens, and with `NotFound` if the keys were erased.
    pub(crate) fn decode_sound(&self, domain: DomainId, value: &[u8]) -> Result<WrappedKeys> {
        let keys = WrappedKeys::decode(domain, value)?;
        keys.open(&self.cluster_key, domain).map(|_| keys)
    }

    /// Replaces a damaged record by `copy`, if that opens and has the key of the last rotation.
    pub(crate) async fn restore(&self, domain: DomainId, copy: &WrappedKeys) -> Result<()> {
        let open = |keys: &WrappedKeys| keys.open(&self.cluster_key, domain).map(drop);
        if copy.rotations != self.cluster_key.rotations() || open(copy).is_err() {
            return Ok(());
        }
        let key = DOMAIN_KEYS.key(domain);
        let replace = self.db.run_idempotent(async |tx| {
            let Some(value) = tx.get(&key).await? else { return Ok(()) };
            let is_damaged = match WrappedKeys::decode(domain, &value) {
                // Another node may have used a cluster key that this one has not got yet.
                Ok(stored) => stored.rotations <= copy.rotations && open(&stored).is_err(),
                Err(error) => matches!(error, Error::Corrupt(_)),
            };
            if is_damaged {
                tx.set(key.clone(), copy.encode());
            }
            Ok(())
        });
        replace.await
    }

    /// Makes the next [`Self::back_up`] write the copy again.
    pub(crate) fn forget_copy(&self, domain: DomainId) {
        self.copied.lock().remove(&domain);
    }

    async fn load(&self, domain: DomainId) -> Result<WrappedKeys> {
        match self.db.begin().get_snapshot(&DOMAIN_KEYS.key(domain)).await? {
            Some(value) => WrappedKeys::decode(domain, &value),
            None => Err(no_key(domain)),
        }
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
    pub(crate) async fn renew_all(&self, objects: &ObjectClient) -> Result<Vec<DomainId>> {
        let mut pager = Pager::new(DOMAIN_KEYS.all(), PageOptions::pairs(BODIES_BATCH));
        while let Some(page) = pager.next(&self.db).await? {
            for (key, value) in page {
                let Ok(domain) = DOMAIN_KEYS.parse(&key) else { continue };
                if WrappedKeys::decode(domain, &value)
                    .is_ok_and(|own| own.rotations < self.cluster_key.rotations())
                {
                    Box::pin(self.regain_lost(objects, domain)).await?;
                }
            }
        }
        self.rings.renew(KEY_CHECK_VALUE.key(), NO_DOMAIN).await?;
        self.rings.renew_all().await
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
                tx.set(DOMAIN_KEYS.key(domain), WrappedKeys::erased());
                // Another node may be writing the copy right now, so the copy is deleted repeatedly until the
                // time `until`.
                PENDING_OBJECTS.at(name).set(tx, &PendingObject::Abandoned(until));
                Ok(())
            })
            .await?;
        self.rings.evict(domain);
        self.forget_copy(domain);
        objects.delete(name).await
    }
}

async fn check(db: &Database, cluster_key: &ClusterKey) -> Result<()> {
    let stored = db.run_idempotent(async |tx| {
        if let Some(value) = tx.get(&KEY_CHECK_VALUE.key()).await? {
            return WrappedKeys::decode(NO_DOMAIN, &value);
        }
        let wrapped = WrappedKeys::new(cluster_key, NO_DOMAIN, &[DomainKey::random().0]);
        tx.set(KEY_CHECK_VALUE.key(), wrapped.encode());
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
    Err(Error::Invalid(format!("wrong cluster key: {reason}; check the file cluster.key").into()))
}

/// Returns the copy of a domain's keys, unless it is damaged or missing.
pub(crate) async fn sound_copy(objects: &ObjectClient, domain: DomainId) -> Result<Option<WrappedKeys>> {
    let name = ObjectName::DomainKey(domain);
    let Some(octets) = objects.size(name).await? else { return Ok(None) };
    let mut copy = None;
    if (1..=DOMAIN_KEY_COPY_OCTETS).contains(&octets) {
        let decoded = WrappedKeys::decode_copy(&objects.get(name, 0..octets).await?);
        copy = decoded.ok().and_then(|(owner, keys)| (owner == domain).then_some(keys));
    }
    if copy.is_none() {
        // Meaning: the scrub has found it, and writes it again from the metadata.
        // Remedy: check the disk or the service of the bodies.
        tracing::warn!(object = %name.path(), "damaged copy of a domain's keys");
    }
    Ok(copy)
}
