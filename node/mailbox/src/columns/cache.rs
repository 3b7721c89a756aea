//! A cache with a memory limit for columns. A `Column` holds one value, such as the subject, for each of many
//! messages.

use std::hash::RandomState;
use std::sync::Arc;
use std::time::Duration;

use sterna_storage_types::{Cache, MailboxKey};

use super::column::Column;
use super::kind::ColumnKind;

/// Size of a node's cache of columns (the values by which SEARCH, SORT and THREAD compare messages), in
/// octets.
const COLUMN_CACHE_OCTETS: u64 = 64 << 20;
/// Maximum memory for one column of one mailbox: enough for the subjects of about half a million messages.
pub(crate) const COLUMN_OCTETS: usize = 32 << 20;
/// Columns that no command has used for this long are evicted.
const COLUMN_IDLE: Duration = Duration::from_secs(3_600);

/// Memory that a cache entry takes in addition to its values.
const ENTRY_OCTETS: usize = 512;

/// Identifies a column. The key includes UIDVALIDITY, because a UID names the same message only within one
/// UIDVALIDITY.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct ColumnKey {
    pub(crate) mailbox: MailboxKey,
    pub(crate) uid_validity: u32,
    pub(crate) kind: ColumnKind,
}

/// The columns that the sessions of this node have used recently. Cheap to clone; clones share it.
#[derive(Clone)]
pub struct ColumnCache {
    columns: Cache<ColumnKey, Arc<Column>>,
    /// The hasher that THREAD uses for message identifiers and subjects. Its seed is random, so that a sender
    /// cannot craft a collision. Among a million messages with ten references each, the probability of any
    /// collision is one in 300,000.
    pub(crate) hashes: RandomState,
}

impl Default for ColumnCache {
    fn default() -> Self {
        let columns = Cache::builder()
            .max_capacity(COLUMN_CACHE_OCTETS)
            .weigher(|_, column: &Arc<Column>| (ENTRY_OCTETS + column.octets()) as u32)
            .least_recently_used()
            .time_to_idle(COLUMN_IDLE);
        Self { columns: columns.build(), hashes: RandomState::new() }
    }
}

impl ColumnCache {
    /// Returns the cached column, or an empty column if none is cached.
    pub(crate) fn get(&self, key: &ColumnKey) -> Arc<Column> {
        self.columns.get(key).unwrap_or_default()
    }

    /// Caches a column, unless it is too large.
    pub(crate) fn insert(&self, key: ColumnKey, column: &Arc<Column>) {
        if column.octets() <= COLUMN_OCTETS {
            self.columns.insert(key, Arc::clone(column));
        }
    }
}
