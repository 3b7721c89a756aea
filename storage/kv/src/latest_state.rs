//! Reads an engine like a replica: each read at a new version.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use crate::engine::{Chunk, ChunkLimit, Engine, LocalReplica};
use crate::range::KeyRange;

pub(crate) struct LatestState(pub(crate) Arc<dyn Engine>);

#[boxed]
impl LocalReplica for LatestState {
    async fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        self.0.get(self.0.read_version().await?, key).await
    }

    async fn range(&self, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.0.range(self.0.read_version().await?, range, limit).await
    }
}
