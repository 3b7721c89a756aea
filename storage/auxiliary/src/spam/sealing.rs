//! Encrypts the spam filter's records with keys of their domain, which the cluster key wraps. As with bodies, a
//! rotation adds a key, and erasing a domain's keys makes its records unreadable. The keys of bodies cannot
//! serve, because a backup region has no copy of them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::key_arrival::wait_for_rotation;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, Database, RangeOptions, Transaction, read_replica};
use sterna_storage_types::{Cache, ClusterKey, DomainId, Error, Result, Secret, sealed};
use zeroize::Zeroizing;

use super::keys;
use super::records::KeysRecord;

/// Maximum domains whose keys are cached.
const CACHED_DOMAINS: u64 = 10_000;
/// How long a node may still use a key that another node has erased.
const KEY_LIFETIME: Duration = Duration::from_secs(60);
/// Domains that a rotation reads at once.
const RENEWAL_BATCH: usize = 100;

/// The plain keys of a domain.
pub(super) struct DomainKeys {
    domain: DomainId,
    rotations: u16,
    /// Newest first; never empty.
    keys: Vec<Secret<[u8; 32]>>,
}

impl DomainKeys {
    /// Returns the value to store under `key`: the domain's id, then the encrypted octets.
    pub(super) fn seal(&self, key: &[u8], octets: &[u8]) -> Bytes {
        [&self.domain.0.to_be_bytes()[..], &sealed::seal(&self.keys[0], key, octets)].concat().into()
    }

    pub(super) fn set(&self, tx: &mut Transaction, key: Bytes, record: &impl Record) {
        let value = self.seal(&key, &record.encode());
        tx.set(key, value);
    }

    fn open(&self, key: &[u8], sealed: &[u8]) -> Option<Secret<Vec<u8>>> {
        self.keys.iter().find_map(|one| sealed::open(one, key, sealed))
    }
}

/// Returns the domain that has encrypted a value, and the encrypted octets.
pub(super) fn split(value: &[u8]) -> Option<(DomainId, &[u8])> {
    value.split_first_chunk().map(|(domain, sealed)| (DomainId(u64::from_be_bytes(*domain)), sealed))
}

pub(super) struct Sealer {
    config: Database,
    cluster_key: ClusterKey,
    opened: Cache<DomainId, Arc<DomainKeys>>,
}

impl Sealer {
    pub(super) fn new(config: Database, cluster_key: ClusterKey) -> Self {
        let opened = Cache::builder().max_capacity(CACHED_DOMAINS).time_to_live(KEY_LIFETIME).build();
        Self { config, cluster_key, opened }
    }

    /// Returns this node's replica of the directory's database, or else that database.
    pub(super) fn nearest(&self) -> Database {
        self.config.local_replica().map_or_else(|| self.config.clone(), read_replica)
    }

    /// Returns the keys for writing. Adds one if the domain has none since the last rotation.
    pub(super) async fn for_writing(&self, domain: DomainId) -> Result<Arc<DomainKeys>> {
        if let Some(keys) = self.opened.get(&domain).filter(|it| it.rotations >= self.cluster_key.rotations())
        {
            return Ok(keys);
        }
        let keys = Arc::new(self.config.run_idempotent(async |tx| self.renew(tx, domain).await).await?);
        self.opened.insert(domain, keys.clone());
        Ok(keys)
    }

    async fn renew(&self, tx: &mut Transaction, domain: DomainId) -> Result<DomainKeys> {
        if !tx.may_write(DataFormat::SPAM_LEARNING) {
            return Err(Error::Unavailable("the spam filter waits until all nodes run this release".into()));
        }
        let key = keys::domain_keys(domain);
        let cluster_key = self.cluster_key.snapshot();
        let rotations = cluster_key.rotations();
        let earlier = match self.unwrap(domain, tx.get(&key).await?).await? {
            Some(stored) if stored.rotations >= rotations => return Ok(stored),
            stored => stored.map(|stored| stored.keys).unwrap_or_default(),
        };
        let keys: Vec<_> = [Secret::new(rand::random::<[u8; 32]>())].into_iter().chain(earlier).collect();
        let plain = Zeroizing::new(keys.iter().flat_map(|key| *key.expose()).collect::<Vec<u8>>());
        let record = KeysRecord { rotations, sealed: cluster_key.seal(&key, &plain) };
        tx.set(key, record.encode());
        Ok(DomainKeys { domain, rotations, keys })
    }

    /// Returns `None` if the keys are missing or damaged.
    async fn unwrap(&self, domain: DomainId, value: Option<Bytes>) -> Result<Option<DomainKeys>> {
        let Some(KeysRecord { rotations, sealed }) = value.map(|value| decode(&value)).transpose()?.flatten()
        else {
            return Ok(None);
        };
        wait_for_rotation(&self.cluster_key, rotations).await?;
        let Some(plain) = self.cluster_key.open(&keys::domain_keys(domain), &sealed) else { return Ok(None) };
        let keys: Vec<_> = plain.expose().as_chunks::<32>().0.iter().copied().map(Secret::new).collect();
        Ok((!keys.is_empty()).then_some(DomainKeys { domain, rotations, keys }))
    }

    /// Decrypts the value of `key`. Returns `None` if it is damaged, or its domain's keys were erased. `config`
    /// is the directory's database or its replica, and at least as new as the value.
    pub(super) async fn open(
        &self,
        config: &Database,
        key: &[u8],
        value: &[u8],
    ) -> Result<Option<Secret<Vec<u8>>>> {
        let Some((domain, sealed)) = split(value) else { return Ok(None) };
        // The cache may lack a key that another node has added.
        if let Some(octets) = self.opened.get(&domain).and_then(|keys| keys.open(key, sealed)) {
            return Ok(Some(octets));
        }
        let stored = config.begin().get_snapshot(&keys::domain_keys(domain)).await?;
        let Some(keys) = self.unwrap(domain, stored).await?.map(Arc::new) else { return Ok(None) };
        self.opened.insert(domain, keys.clone());
        Ok(keys.open(key, sealed))
    }

    /// Reads an encrypted record. A damaged one counts as empty, so that learning replaces it.
    pub(super) async fn get<R: Record + Default>(&self, tx: &mut Transaction, key: &[u8]) -> Result<R> {
        let Some(value) = tx.get(key).await? else { return Ok(R::default()) };
        let octets = self.open(&self.config, key, &value).await?;
        let record = octets.map(|octets| decode(octets.expose())).transpose()?.flatten();
        Ok(record.unwrap_or_else(|| {
            tracing::warn!(key = %key.escape_ascii(), "record of the spam filter is damaged, treated as empty");
            R::default()
        }))
    }

    /// Wraps all keys with the newest cluster key, and gives each domain a new one. Safe to repeat.
    pub(super) async fn renew_all(&self) -> Result<()> {
        let mut rest = keys::all_domain_keys();
        let options = RangeOptions { limit: Some(RENEWAL_BATCH), ..RangeOptions::SNAPSHOT };
        loop {
            let page = self.config.begin().range(rest.clone(), options).collect().await?;
            let Some((last, _)) = page.last() else { return Ok(()) };
            rest.begin = sterna_storage_kv::range::key_after(last);
            for id in page.iter().filter_map(|(key, _)| key.last_chunk()) {
                self.for_writing(DomainId(u64::from_be_bytes(*id))).await?;
            }
        }
    }

    pub(super) async fn erase(&self, domain: DomainId) -> Result<()> {
        let erase = async |tx: &mut Transaction| {
            tx.clear(keys::domain_keys(domain));
            Ok(())
        };
        self.config.run_idempotent(erase).await?;
        self.opened.invalidate(&domain);
        Ok(())
    }
}

/// Returns `None` for a damaged record. Fails for one that a newer release has written, which must stay.
pub(super) fn decode<R: Record>(octets: &[u8]) -> Result<Option<R>> {
    match R::decode(octets) {
        Err(error) if R::is_newer(octets) => Err(error),
        decoded => Ok(decoded.ok()),
    }
}
