//! An engine that the check of histories must reject.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use crate::KeyRange;
use crate::engine::{Chunk, ChunkLimit, CommitRequest, Committed, Engine, Version, Watch};

/// Engine with a deliberate bug: it drops read conflicts.
pub struct ConflictBlindEngine(pub Arc<dyn Engine>);

#[boxed]
impl Engine for ConflictBlindEngine {
    async fn read_version(&self) -> Result<Version> {
        self.0.read_version().await
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.0.get(at, key).await
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.0.range(at, range, limit).await
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.0.commit(CommitRequest { read_conflicts: Vec::new(), ..commit }).await
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        self.0.watch(key, at)
    }

    async fn close(&self) {
        self.0.close().await;
    }
}
