//! Encrypts an account's data with keys of its own, which the cluster key wraps. A rotation adds a key. The keys are
//! read in the same transaction as the data, and stay when the account moves to another domain.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Sealed;
use sterna_storage_types::{ClusterKey, Error, Result, Secret, boxed, sealed};

use crate::model::leading;
use crate::records::Digest;

#[derive(Serialize, Deserialize)]
pub(crate) struct KeysRecord {
    /// Number of rotations of the cluster key before the newest key was made.
    pub(crate) rotations: u16,
    /// The keys in a row, oldest first.
    sealed: Vec<u8>,
}

impl Record for KeysRecord {
    const VERSION: u8 = 1;
}

/// The plain keys of an account.
pub(crate) struct Keys {
    rotations: u16,
    /// Oldest first; never empty.
    keys: Vec<Secret<[u8; 32]>>,
}

impl Keys {
    pub(crate) fn random(cluster_key: &ClusterKey) -> Self {
        Self { rotations: cluster_key.rotations(), keys: vec![Secret::new(rand::random())] }
    }

    /// Decrypts the record that is stored under `key`.
    pub(crate) fn open(cluster_key: &ClusterKey, key: &[u8], record: &KeysRecord) -> Result<Self> {
        let plain = cluster_key.open(key, &record.sealed).filter(|plain| plain.expose().len() >= 32);
        let plain = plain.ok_or_else(undecryptable)?;
        let keys = plain.expose().as_chunks::<32>().0.iter().copied().map(Secret::new).collect();
        Ok(Self { rotations: record.rotations, keys })
    }

    /// Adds a key if there is none since the last rotation. Returns whether it did.
    pub(crate) fn renew(&mut self, cluster_key: &ClusterKey) -> bool {
        let rotations = cluster_key.rotations();
        let is_old = self.rotations < rotations;
        if is_old {
            self.keys.push(Secret::new(rand::random()));
            self.rotations = rotations;
        }
        is_old
    }

    /// Returns the record to store under `key`. `cluster_key` must not have been rotated since the last key was made.
    pub(crate) fn record(&self, cluster_key: &ClusterKey, key: &[u8]) -> KeysRecord {
        let plain = Secret::new(self.keys.iter().flat_map(|key| *key.expose()).collect::<Vec<u8>>());
        KeysRecord { rotations: self.rotations, sealed: cluster_key.seal(key, plain.expose()) }
    }

    /// Encrypts octets, and binds them to the key of their pair.
    pub(crate) fn seal(&self, key: &[u8], octets: &[u8]) -> Vec<u8> {
        let newest = self.keys.len() - 1;
        [&(newest as u16).to_be_bytes()[..], &sealed::seal(&self.keys[newest], key, octets)].concat()
    }

    pub(crate) fn unseal(&self, key: &[u8], value: &[u8]) -> Result<Secret<Vec<u8>>> {
        let (number, octets) = value.split_first_chunk().ok_or_else(undecryptable)?;
        let used = self.keys.get(usize::from(u16::from_be_bytes(*number)));
        used.and_then(|used| sealed::open(used, key, octets)).ok_or_else(undecryptable)
    }

    pub(crate) fn unseal_record<R: Record>(&self, key: &[u8], value: &[u8]) -> Result<R> {
        R::decode(self.unseal(key, value)?.expose())
    }

    /// Returns what stands for a name or a UID in an index. No rotation changes it.
    pub(crate) fn digest(&self, text: &str) -> Digest {
        let key = Secret::new(blake3::derive_key("sterna groupware index", self.keys[0].expose()));
        leading(&blake3::keyed_hash(key.expose(), text.as_bytes()))
    }
}

/// Gives an account a new key after a rotation, and wraps all its keys with the newest cluster key.
#[boxed]
pub(crate) async fn reseal_keys(pair: Sealed<'_>) -> Result<Option<Bytes>> {
    let cluster_key = pair.cluster_key.snapshot();
    let record = KeysRecord::decode(pair.value)?;
    if record.rotations >= cluster_key.rotations() {
        return Ok(None);
    }
    let mut keys = Keys::open(&cluster_key, pair.key, &record)?;
    keys.renew(&cluster_key);
    Ok(Some(keys.record(&cluster_key, pair.key).encode()))
}

fn undecryptable() -> Error {
    Error::Corrupt("cannot decrypt a calendar or an address book".into())
}
