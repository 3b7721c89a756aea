//! The digest of a range of keys at one version.
//!
//! It covers what a transaction would read, so it does not depend on tombstones, compaction, the place of long
//! values, or the engine's own keys. All releases must compute the same digest: another hash or other limits need a
//! new request.

use bytes::Bytes;
use sterna_storage_kv::engine::{Chunk, ChunkLimit};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::lsm::store::LsmStore;
use sterna_storage_kv::range::{KeyRange, key_after};
use sterna_storage_types::Result;

use crate::rpc::message::DigestRequest;

/// Where a range ends. Reading it takes milliseconds, while a version stays readable for seconds.
const RANGE_LIMIT: ChunkLimit = ChunkLimit { pairs: 10_000, octets: 512 << 10, reverse: false };

/// The digest of a range. The default value stands for malformed content, and equals no other one.
#[derive(Debug, Default)]
pub(crate) struct Digest {
    pub(crate) hash: Bytes,
    /// Where the next range begins; `None` after the last one.
    pub(crate) next: Option<Bytes>,
    /// Size of the keys and values.
    pub(crate) octets: u64,
}

impl Digest {
    /// Reads the range. The store must have applied the version. This call blocks.
    pub(crate) fn read(store: &LsmStore, request: DigestRequest) -> Result<Self> {
        let rest = KeyRange::new(request.begin, Bytes::from_static(&[subspace::ENGINE]));
        Ok(Self::of(&store.range(request.at, &rest, RANGE_LIMIT)?))
    }

    fn of(chunk: &Chunk) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&[u8::from(chunk.more)]);
        let mut octets = 0;
        for part in chunk.pairs.iter().flat_map(|(key, value)| [key, value]) {
            hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
            octets += part.len() as u64;
        }
        let next = chunk.pairs.last().filter(|_| chunk.more).map(|(key, _)| key_after(key));
        Self { hash: Bytes::copy_from_slice(hasher.finalize().as_bytes()), next, octets }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_is_that_of_released_versions() {
        let digest = Digest::of(&Chunk { pairs: vec![("ab".into(), "c".into())], more: true });
        assert_eq!(
            digest.hash[..],
            blake3::hash(b"\x01\x02\0\0\0\0\0\0\0ab\x01\0\0\0\0\0\0\0c").as_bytes()[..]
        );
        assert_eq!(digest.next.as_deref(), Some(&b"ab\0"[..]));
        assert_eq!((RANGE_LIMIT.pairs, RANGE_LIMIT.octets), (10_000, 524_288));
    }
}
