//! Reads single keys for a lookup, from the database or from this node's local replica.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_kv::engine::{ChunkLimit, RANGE_CHUNK_OCTETS};
use sterna_storage_kv::{Database, KeyRange, LocalReplica, RangeOptions};
use sterna_storage_types::Result;

/// Where a lookup reads.
pub(super) enum ReadSource {
    /// The database, which is current.
    Database(Database),
    /// The local replica, which may be out of date.
    Replica(Arc<dyn LocalReplica>),
}

impl ReadSource {
    pub(super) async fn value(&self, key: &[u8]) -> Result<Option<Bytes>> {
        match self {
            Self::Database(database) => database.begin().get_snapshot(key).await,
            Self::Replica(copy) => copy.get(key).await,
        }
    }

    /// Returns the values in a range. The range must not contain more than `most` keys.
    pub(super) async fn values(&self, range: KeyRange, most: usize) -> Result<Vec<Bytes>> {
        let pairs = match self {
            Self::Database(database) => {
                let mut tx = database.begin();
                tx.range(range, RangeOptions::SNAPSHOT).collect().await?
            }
            Self::Replica(copy) => {
                let limit = ChunkLimit { pairs: most, octets: RANGE_CHUNK_OCTETS, reverse: false };
                copy.range(range, limit).await?.pairs
            }
        };
        Ok(pairs.into_iter().map(|(_, value)| value).collect())
    }

    /// Returns the first key of the range.
    pub(super) async fn first_key(&self, range: KeyRange) -> Result<Option<Bytes>> {
        let first = match self {
            Self::Database(database) => {
                let mut tx = database.begin();
                let options = RangeOptions { limit: Some(1), snapshot: true, ..RangeOptions::default() };
                tx.range(range, options).next().await?
            }
            Self::Replica(copy) => {
                let limit = ChunkLimit { pairs: 1, octets: RANGE_CHUNK_OCTETS, reverse: false };
                copy.range(range, limit).await?.pairs.into_iter().next()
            }
        };
        Ok(first.map(|(key, _)| key))
    }
}
