//! What the index of staged bodies stores of each.

use bytes::Bytes;
use sterna_storage_kv::shards::Shard;
use sterna_storage_kv::table::Value;
use sterna_storage_types::Result;

use super::body::Owner;

/// A body that is not packed yet.
pub(crate) struct StagedRecord {
    /// Number of its sealed octets.
    pub(crate) octets: u64,
    /// The shard of its account, if it has one.
    pub(crate) shard: Option<Shard>,
}

impl StagedRecord {
    pub(crate) fn new(octets: u64, owner: Owner) -> Self {
        Self { octets, shard: owner.mailbox().map(|mailbox| Shard::of_account(mailbox.account)) }
    }

    /// Never fails, so that a damaged value does not stop packing.
    pub(crate) fn decode(value: &[u8]) -> Self {
        let octets = value.first_chunk().map_or(0, |octets| u64::from_be_bytes(*octets));
        Self { octets, shard: value.get(size_of::<u64>()).copied().map(Shard) }
    }
}

impl Value for StagedRecord {
    fn to_value(&self) -> Bytes {
        self.octets.to_be_bytes().into_iter().chain(self.shard.map(|shard| shard.0)).collect()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Ok(Self::decode(value))
    }
}
