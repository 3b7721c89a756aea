//! Counts the keys and octets of each table, by reading all metadata page by page.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::{Database, PageOptions, Pager};
use sterna_storage_types::Result;

use crate::all_tables::ALL_TABLES;
use crate::migrate::{InstallationDatabases, all_ranges};

/// What one transaction reads.
const COUNTED_PAGE: PageOptions = PageOptions::pairs(2_000);
/// The name for keys of no table. A later release may have written them.
const UNKNOWN_TABLE: &str = "UNKNOWN";

/// The size of a table, before compression and replication.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TableSize {
    /// Number of keys.
    pub keys: u64,
    /// Length of all keys.
    pub key_octets: u64,
    /// Length of all values.
    pub value_octets: u64,
}

/// A running count. Each page has a transaction of its own, so the sizes are of no single moment.
pub struct TableSizes {
    unread: Vec<(Database, Pager)>,
    sizes: BTreeMap<&'static str, TableSize>,
}

impl TableSizes {
    /// Begins a count.
    pub fn new(databases: &InstallationDatabases) -> Self {
        let pager = |(range, role)| {
            let database = match role {
                DatabaseRole::Mail => &databases.mail,
                DatabaseRole::Config => &databases.config,
            };
            (database.clone(), Pager::new(range, COUNTED_PAGE))
        };
        Self { unread: all_ranges().into_iter().map(pager).collect(), sizes: BTreeMap::new() }
    }

    /// Counts the next page. Returns the number of keys so far, or `None` once all are counted.
    pub async fn step(&mut self) -> Result<Option<u64>> {
        while let Some((database, pager)) = self.unread.last_mut() {
            let Some(page) = pager.next(database).await? else {
                self.unread.pop();
                continue;
            };
            for (key, value) in page {
                let name = ALL_TABLES.find(&key).map_or(UNKNOWN_TABLE, |table| table.name);
                let size = self.sizes.entry(name).or_default();
                size.keys += 1;
                size.key_octets += key.len() as u64;
                size.value_octets += value.len() as u64;
            }
            return Ok(Some(self.sizes.values().map(|size| size.keys).sum()));
        }
        Ok(None)
    }

    /// Returns the names and sizes of the tables that have keys, the largest first.
    pub fn largest_first(self) -> Vec<(&'static str, TableSize)> {
        let ordered: BTreeMap<_, _> = (self.sizes.into_iter())
            .map(|(name, size)| ((Reverse(size.key_octets + size.value_octets), name), size))
            .collect();
        ordered.into_iter().map(|((_, name), size)| (name, size)).collect()
    }
}
