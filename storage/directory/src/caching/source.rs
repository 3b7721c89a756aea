//! Reads single keys for a lookup, from the database or from this node's local replica.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::engine::{ChunkLimit, RANGE_CHUNK_OCTETS};
use sterna_storage_kv::{Database, KeyRange, LocalReplica, RangeOptions};
use sterna_storage_types::{Error, Result};

use super::cache::Cache;

/// How long a backup region waits for the primary region's directory before it reads its own replica.
const REMOTE_DIRECTORY_TIMEOUT: Duration = Duration::from_secs(1);

/// Where a lookup reads.
pub(crate) enum ReadSource {
    /// The database, which is current.
    Database(Database),
    /// The local replica, which may be out of date.
    Replica(Arc<dyn LocalReplica>),
    /// The database in another region, and the local replica if that region does not answer in time.
    Remote(Arc<RemoteSource>),
}

pub(crate) struct RemoteSource {
    pub(crate) database: Database,
    pub(crate) replica: Arc<dyn LocalReplica>,
    pub(crate) cache: Cache,
    pub(crate) used_replica: AtomicBool,
}

impl RemoteSource {
    /// Returns the result of a read of the database, or `None` if the replica must be read instead.
    async fn attempt<T>(&self, read: impl Future<Output = Result<T>>) -> Option<Result<T>> {
        if self.used_replica.load(Ordering::Relaxed) {
            return None;
        }
        match tokio::time::timeout(REMOTE_DIRECTORY_TIMEOUT, Box::pin(read)).await {
            Err(_) | Ok(Err(Error::Unavailable(_))) => {
                self.used_replica.store(true, Ordering::Relaxed);
                self.cache.mark_unavailable();
                // This also keeps the replica's answer out of the cache.
                self.cache.forget_all();
                None
            }
            Ok(result) => Some(result),
        }
    }
}

impl ReadSource {
    pub(crate) async fn value(&self, key: &[u8]) -> Result<Option<Bytes>> {
        let replica = match self {
            Self::Database(database) => return read_value(database, key).await,
            Self::Replica(replica) => replica,
            Self::Remote(remote) => match remote.attempt(read_value(&remote.database, key)).await {
                Some(result) => return result,
                None => &remote.replica,
            },
        };
        replica.get(key).await
    }

    /// Returns the values in a range. The range must not contain more than `most` keys.
    pub(crate) async fn values(&self, range: KeyRange, most: usize) -> Result<Vec<Bytes>> {
        Ok(self
            .pairs(range, most, RangeOptions::SNAPSHOT)
            .await?
            .into_iter()
            .map(|(_, value)| value)
            .collect())
    }

    /// Returns the first key of the range.
    pub(crate) async fn first_key(&self, range: KeyRange) -> Result<Option<Bytes>> {
        let options = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
        Ok(self.pairs(range, 1, options).await?.pop().map(|(key, _)| key))
    }

    /// Reads the database with `options`, or at most `most` pairs of the replica.
    pub(crate) async fn pairs(
        &self,
        range: KeyRange,
        most: usize,
        options: RangeOptions,
    ) -> Result<Vec<(Bytes, Bytes)>> {
        let replica = match self {
            Self::Database(database) => return read_pairs(database, range, options).await,
            Self::Replica(replica) => replica,
            Self::Remote(remote) => {
                match remote.attempt(read_pairs(&remote.database, range.clone(), options)).await {
                    Some(result) => return result,
                    None => &remote.replica,
                }
            }
        };
        let limit = ChunkLimit { pairs: most, octets: RANGE_CHUNK_OCTETS, reverse: options.reverse };
        Ok(replica.range(range, limit).await?.pairs)
    }
}

async fn read_value(database: &Database, key: &[u8]) -> Result<Option<Bytes>> {
    database.begin().get_snapshot(key).await
}

async fn read_pairs(
    database: &Database,
    range: KeyRange,
    options: RangeOptions,
) -> Result<Vec<(Bytes, Bytes)>> {
    database.begin().range(range, options).collect().await
}
