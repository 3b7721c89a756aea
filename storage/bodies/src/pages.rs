//! Reads the part of an index that is in this node's shards, page by page.

use bytes::Bytes;
use sterna_storage_kv::shards::{Duty, Shard};
use sterna_storage_kv::{KeyRange, PageOptions, RangeOptions};
use sterna_storage_types::Result;

use super::config::BODIES_BATCH;
use super::store::BodyStore;

/// A page of any table of the body store.
pub(crate) const PAGE: PageOptions = PageOptions::new(BODIES_BATCH, usize::MAX);
/// Maximum keys that one transaction reads to find those of this node's shards.
const SCANNED_KEYS: usize = 16 * BODIES_BATCH;

impl BodyStore {
    /// Reads the next pairs of an index that are in this node's shards, and advances the start of `left` past
    /// them. The page may be empty although `left` is not.
    pub(super) async fn own_page(
        &self,
        left: &mut KeyRange,
        duty: Duty,
        shard_of: fn(&[u8], &[u8]) -> Shard,
    ) -> Result<Vec<(Bytes, Bytes)>> {
        let owned = self.owned(duty);
        let mut page = Vec::new();
        let mut tx = self.inner.db.begin();
        let mut pairs = tx.range(left.clone(), RangeOptions::SNAPSHOT);
        let mut scanned = 0;
        while !owned.is_empty()
            && let Some((key, value)) = pairs.next().await?
        {
            if page.len() == BODIES_BATCH || scanned == SCANNED_KEYS {
                left.begin = key;
                return Ok(page);
            }
            scanned += 1;
            if owned.contains(shard_of(&key, &value)) {
                page.push((key, value));
            }
        }
        left.begin = left.end.clone();
        Ok(page)
    }

    /// Like [`Self::own_page`], for an index of garbage collection. Its keys end with an id.
    pub(super) async fn collected_page(&self, left: &mut KeyRange) -> Result<Vec<(Bytes, Bytes)>> {
        self.own_page(left, Duty::GarbageCollection, |key, _| Shard::of_id(key)).await
    }
}
