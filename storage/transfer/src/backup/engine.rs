//! Implements the transaction interface over a table of a backup, so that the stores can open the table like
//! a database.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use sterna_storage_kv::engine::{Chunk, ChunkLimit, CommitRequest, Committed, Engine, Version, Watch};
use sterna_storage_kv::range::KeyRange;
use sterna_storage_types::{Cache, Error, Result};

use super::records::ChunkEntry;
use super::sealing::BlobId;
use super::table::Pair;
use super::target::BackupTarget;

/// Pieces of metadata that an open backup keeps in memory.
const BACKUP_CHUNKS_CACHED: u64 = 64;

/// Read-only engine over the pieces of a table.
pub(super) struct BackupEngine {
    target: BackupTarget,
    chunks: Vec<ChunkEntry>,
    cache: Cache<BlobId, Arc<Vec<Pair>>>,
}

impl BackupEngine {
    pub(super) async fn open(target: &BackupTarget, table: BlobId) -> Result<Arc<Self>> {
        let chunks = target.table(table).await?.chunks;
        let cache = Cache::new(BACKUP_CHUNKS_CACHED);
        Ok(Arc::new(Self { target: target.clone(), chunks, cache }))
    }

    async fn pairs(&self, chunk: &ChunkEntry) -> Result<Arc<Vec<Pair>>> {
        let read = async { self.target.pairs(chunk.id).await.map(Arc::new) };
        self.cache.try_load(chunk.id, read).await.map_err(|error| Error::clone(&error))
    }
}

#[async_trait]
impl Engine for BackupEngine {
    async fn read_version(&self) -> Result<Version> {
        Ok(Version(1))
    }

    async fn get(&self, _: Version, key: &[u8]) -> Result<Option<Bytes>> {
        let after = self.chunks.partition_point(|chunk| &chunk.first[..] <= key);
        let Some(chunk) = after.checked_sub(1).map(|at| &self.chunks[at]) else { return Ok(None) };
        let pairs = self.pairs(chunk).await?;
        let found = pairs.binary_search_by(|(other, _)| other[..].cmp(key));
        Ok(found.ok().map(|at| pairs[at].1.clone()))
    }

    async fn range(&self, _: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        let mut result = Chunk::default();
        if range.is_empty() {
            return Ok(result);
        }
        let first = self.chunks.partition_point(|chunk| chunk.first[..] <= range.begin[..]).saturating_sub(1);
        let end = self.chunks.partition_point(|chunk| chunk.first[..] < range.end[..]);
        let mut order: Vec<_> = (first..end).collect();
        if limit.reverse {
            order.reverse();
        }
        let mut octets = 0;
        for at in order {
            let pairs = self.pairs(&self.chunks[at]).await?;
            let begin = pairs.partition_point(|(key, _)| *key < range.begin);
            let end = pairs.partition_point(|(key, _)| *key < range.end);
            let within = &pairs[begin..end];
            for number in 0..within.len() {
                if result.pairs.len() >= limit.pairs || (octets >= limit.octets && octets > 0) {
                    result.more = true;
                    return Ok(result);
                }
                let pair = &within[if limit.reverse { within.len() - 1 - number } else { number }];
                octets += pair.0.len() + pair.1.len();
                result.pairs.push(pair.clone());
            }
        }
        Ok(result)
    }

    async fn commit(&self, _: CommitRequest) -> Result<Committed> {
        Err(Error::Invalid("a backup cannot be changed".into()))
    }

    /// Never completes: a backup does not change.
    fn watch(&self, _: Bytes, _: Version) -> Watch {
        Box::pin(std::future::pending())
    }

    async fn close(&self) {}
}
