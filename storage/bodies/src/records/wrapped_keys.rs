//! The keys of a domain as they are stored in the metadata, and as they are copied to the object store. A
//! domain has one key at first, and gets another one with each rotation of the cluster key.

use bytes::Bytes;
use sterna_storage_kv::key_ring::PlainKey;
use sterna_storage_types::{ClusterKey, DomainId, Error, Result};

use super::body::{corrupt, take};
use crate::encryption::keys::{DomainKey, WRAPPED_DOMAIN_KEY_OCTETS, WrappedDomainKey, WrappingKey};

/// Version of the value before the first rotation: one wrapped key follows, or none if it was erased.
const SINGLE: u8 = 1;
/// Version of the value after a rotation: the number of rotations follows, then the wrapped keys.
const ROTATED: u8 = 2;
/// First octets of a copy with one key, and of a copy after a rotation. The domain's id, the wrapped keys and
/// a CRC-32C follow.
const SINGLE_MAGIC: &[u8; 8] = b"sternaK1";
const ROTATED_MAGIC: &[u8; 8] = b"sternaK2";

/// Longest copy of a domain's keys that is read, in octets. It holds the keys of all possible rotations.
pub(crate) const DOMAIN_KEY_COPY_OCTETS: u64 = 1 << 16;

/// The keys of a domain, all wrapped by the same cluster key.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct WrappedKeys {
    /// Number of the rotation that has made the wrapping key.
    pub(crate) rotations: u16,
    /// Newest first; never empty.
    keys: Vec<WrappedDomainKey>,
}

impl WrappedKeys {
    /// Wraps the keys of a domain with the newest cluster key.
    pub(crate) fn new(cluster_key: &ClusterKey, domain: DomainId, keys: &[PlainKey]) -> Self {
        let cluster_key = cluster_key.snapshot();
        let wrapping = WrappingKey::new(&cluster_key.newest());
        let keys = keys.iter().map(|key| wrapping.wrap(domain, &DomainKey(key.clone()))).collect();
        Self { rotations: cluster_key.rotations(), keys }
    }

    /// Returns the plain keys, newest first. Fails with `Corrupt` if another cluster key has wrapped them.
    pub(crate) fn open(&self, cluster_key: &ClusterKey, domain: DomainId) -> Result<Vec<PlainKey>> {
        let mut opened = Err(corrupt("key of a domain"));
        for key in cluster_key.all().iter().rev() {
            let wrapping = WrappingKey::new(key);
            opened =
                self.keys.iter().map(|wrapped| wrapping.unwrap(domain, wrapped).map(|key| key.0)).collect();
            if opened.is_ok() {
                break;
            }
        }
        opened
    }

    /// Returns the value that replaces erased keys.
    pub(crate) fn erased() -> Bytes {
        vec![SINGLE].into()
    }

    /// Encodes the value in the metadata.
    pub(crate) fn encode(&self) -> Bytes {
        let mut octets = vec![if self.rotations == 0 { SINGLE } else { ROTATED }];
        self.append_to(&mut octets);
        octets.into()
    }

    /// Decodes the value in the metadata. Fails with `NotFound` if the keys were erased.
    pub(crate) fn decode(domain: DomainId, value: &[u8]) -> Result<Self> {
        match value {
            [SINGLE] => Err(no_key(domain)),
            [version @ (SINGLE | ROTATED), rest @ ..] => Self::read(*version == ROTATED, rest),
            _ => Err(corrupt("key of a domain")),
        }
    }

    /// Encodes the copy in the object store.
    pub(crate) fn encode_copy(&self, domain: DomainId) -> Bytes {
        let mut octets = if self.rotations == 0 { SINGLE_MAGIC } else { ROTATED_MAGIC }.to_vec();
        octets.extend_from_slice(&domain.0.to_be_bytes());
        self.append_to(&mut octets);
        let crc = crc32c::crc32c(&octets);
        octets.extend_from_slice(&crc.to_be_bytes());
        octets.into()
    }

    /// Decodes the copy in the object store.
    pub(crate) fn decode_copy(octets: &[u8]) -> Result<(DomainId, Self)> {
        let wrong = || corrupt("copy of a domain's key");
        let (mut octets, crc) = octets.split_last_chunk::<4>().ok_or_else(wrong)?;
        if crc32c::crc32c(octets).to_be_bytes() != *crc {
            return Err(wrong());
        }
        let magic: [u8; 8] = take(&mut octets)?;
        if ![SINGLE_MAGIC, ROTATED_MAGIC].contains(&&magic) {
            return Err(wrong());
        }
        let domain = DomainId(u64::from_be_bytes(take(&mut octets)?));
        Ok((domain, Self::read(&magic == ROTATED_MAGIC, octets)?))
    }

    fn append_to(&self, octets: &mut Vec<u8>) {
        if self.rotations > 0 {
            octets.extend_from_slice(&self.rotations.to_be_bytes());
        }
        self.keys.iter().for_each(|key| octets.extend_from_slice(&key.0));
    }

    fn read(is_rotated: bool, mut octets: &[u8]) -> Result<Self> {
        let rotations = if is_rotated { u16::from_be_bytes(take(&mut octets)?) } else { 0 };
        let (keys, rest) = octets.as_chunks::<WRAPPED_DOMAIN_KEY_OCTETS>();
        if !rest.is_empty() || !(1..=usize::from(rotations) + 1).contains(&keys.len()) {
            return Err(corrupt("key of a domain"));
        }
        Ok(Self { rotations, keys: keys.iter().copied().map(WrappedDomainKey).collect() })
    }
}

/// Returns the error for a domain whose keys were erased or never created.
pub(crate) fn no_key(domain: DomainId) -> Error {
    Error::NotFound(format!("key of domain {domain}").into())
}
