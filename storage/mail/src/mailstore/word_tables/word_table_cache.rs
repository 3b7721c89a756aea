//! Cache of opened word tables, limited by memory.

use std::sync::Arc;

use sterna_storage_kv::cache_requests::CacheRequests;
use sterna_storage_types::{BodyId, Cache, Result};
use tokio::sync::Semaphore;

use super::word_table::WordTable;

/// Maximum parts of the search index that one search opens concurrently, and large parts that a node does. Further parts
/// wait.
pub(in crate::mailstore) const INDEX_LOADS_CONCURRENCY: usize = 4;
/// A word table takes a permit for each such length, in octets. So a node opens many small ones at once, which mostly
/// wait for the bucket.
const PERMIT_OCTETS: u64 = 512 * 1024;
/// Permits of a large table.
const TABLE_PERMITS: u64 = 16;

/// Word tables, keyed by the id of the body that contains them.
pub(in crate::mailstore) struct WordTableCache {
    tables: Cache<BodyId, Arc<WordTable>>,
    requests: CacheRequests,
    // Limits the memory for tables that are being opened.
    loads: Semaphore,
}

impl WordTableCache {
    /// Creates a cache that holds at most `octets` octets.
    pub(in crate::mailstore) fn new(octets: u64) -> Self {
        let weigh =
            |_: &BodyId, table: &Arc<WordTable>| u32::try_from(table.memory_octets()).unwrap_or(u32::MAX);
        let tables = Cache::builder().max_capacity(octets).weigher(weigh).build();
        let loads = Semaphore::new(INDEX_LOADS_CONCURRENCY * TABLE_PERMITS as usize);
        Self { tables, requests: CacheRequests::new("search"), loads }
    }

    /// Returns whether the table of a body is in the cache.
    pub(in crate::mailstore) fn contains(&self, id: BodyId) -> bool {
        self.tables.contains_key(&id)
    }

    /// Returns the table of a body; runs `load`, which reads `octets`, if it is not in the cache.
    pub(in crate::mailstore) async fn get_or_load(
        &self,
        id: BodyId,
        octets: u64,
        load: impl Future<Output = Result<WordTable>>,
    ) -> Result<Arc<WordTable>> {
        if let Some(table) = self.requests.count(self.tables.get(&id)) {
            return Ok(table);
        }
        let permits = octets.div_ceil(PERMIT_OCTETS).clamp(1, TABLE_PERMITS) as u32;
        let _permits = self.loads.acquire_many(permits).await.map_err(std::io::Error::other)?;
        // Another search may have opened the table meanwhile.
        if let Some(table) = self.tables.get(&id) {
            return Ok(table);
        }
        let table = Arc::new(load.await?);
        self.tables.insert(id, Arc::clone(&table));
        Ok(table)
    }
}
