//! Exposes the local replica through the transaction interface, so that code written for a `Database` can
//! read it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_types::{Error, Result, boxed};

use super::database::Database;
use super::engine::{Chunk, ChunkLimit, CommitRequest, Committed, Engine, LocalReplica, Version, Watch};
use super::range::KeyRange;

/// Read-only engine over a replica. Each read sees the replica's latest state, so two reads in one
/// transaction may see different states.
struct ReplicaEngine(Arc<dyn LocalReplica>);

/// Returns a read-only database with the content of this replica. The reads of a transaction may see
/// different versions.
pub fn read_replica(replica: Arc<dyn LocalReplica>) -> Database {
    Database::new(Arc::new(ReplicaEngine(replica)))
}

#[boxed]
impl Engine for ReplicaEngine {
    async fn read_version(&self) -> Result<Version> {
        Ok(Version(1))
    }

    async fn get(&self, _: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.0.get(key).await
    }

    async fn range(&self, _: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.0.range(range, limit).await
    }

    async fn commit(&self, _: CommitRequest) -> Result<Committed> {
        Err(Error::Invalid("a replica cannot be changed".into()))
    }

    /// Never completes: callers read the replica again when they need it.
    fn watch(&self, _: Bytes, _: Version) -> Watch {
        Box::pin(std::future::pending())
    }

    fn transaction_lifetime(&self) -> Duration {
        Duration::MAX
    }

    async fn close(&self) {}
}
