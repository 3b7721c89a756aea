//! Counts and hashes the key-value pairs of each subspace, separately for the source and the target. The
//! checksums prove to administrators that both sides are equal.

use std::collections::BTreeMap;

use bytes::Bytes;

/// Checksums of the source or the target, keyed by subspace (the first octet of the keys).
#[derive(Default)]
pub struct Checksums(BTreeMap<u8, Counted>);

#[derive(Default)]
struct Counted {
    pairs: u64,
    octets: u64,
    hash: blake3::Hasher,
}

/// Checksum of one subspace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubspaceChecksum {
    /// The first octet of its keys.
    pub subspace: u8,
    /// Number of key-value pairs.
    pub pairs: u64,
    /// Octets of keys and values.
    pub octets: u64,
    /// BLAKE3 hash of all pairs in key order. Each key and each value is preceded by its length.
    pub hash: [u8; 32],
}

impl Checksums {
    /// Adds pairs, which must be in key order.
    pub(super) fn add(&mut self, pairs: &[(Bytes, Bytes)]) {
        for (key, value) in pairs {
            let counted = self.0.entry(key[0]).or_default();
            counted.pairs += 1;
            for part in [key, value] {
                counted.octets += part.len() as u64;
                counted.hash.update(&(part.len() as u64).to_be_bytes()).update(part);
            }
        }
    }

    /// Returns the checksums in the order of subspaces.
    pub fn sums(&self) -> Vec<SubspaceChecksum> {
        let sum = |(subspace, counted): (&u8, &Counted)| SubspaceChecksum {
            subspace: *subspace,
            pairs: counted.pairs,
            octets: counted.octets,
            hash: *counted.hash.finalize().as_bytes(),
        };
        self.0.iter().map(sum).collect()
    }
}
