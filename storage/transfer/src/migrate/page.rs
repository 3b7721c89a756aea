//! Reads a database page by page, in key order.

use bytes::Bytes;
use sterna_storage_kv::{Database, KeyRange, PageOptions, TRANSACTION_OCTETS, VALUE_OCTETS};
use sterna_storage_types::Result;

use super::diff::Difference;

/// Maximum pairs on a page that a migration compares. Together with [`MIGRATION_PAGE_OCTETS`], this limits
/// the memory for one page of the source and one page of the target. Fewer in unit tests, which have small
/// installations.
const MIGRATION_PAGE_PAIRS: usize = if cfg!(test) { 8 } else { 4096 };
/// Size at which a page of a migration ends, in octets. The writes for two pages add up to less than a third
/// of `TRANSACTION_OCTETS`.
const MIGRATION_PAGE_OCTETS: usize = 1_000_000;
const _: () = assert!(
    3 * (2 * (MIGRATION_PAGE_OCTETS + VALUE_OCTETS) + 64 * MIGRATION_PAGE_PAIRS) < TRANSACTION_OCTETS
);
const MIGRATION_PAGE: PageOptions = PageOptions::new(MIGRATION_PAGE_PAIRS, MIGRATION_PAGE_OCTETS);

/// The key-value pairs from the start of a range up to, but not including, the key `end`.
pub(super) struct Page {
    pub(super) pairs: Vec<(Bytes, Bytes)>,
    /// First key that was not read.
    pub(super) end: Bytes,
}

impl Page {
    /// Reads the first pairs of `range` at one version.
    pub(super) async fn read(db: &Database, range: &KeyRange) -> Result<Self> {
        let page = db.run(async |tx| tx.page(range, MIGRATION_PAGE).await).await?;
        Ok(Self { pairs: page.pairs, end: page.rest.begin })
    }

    /// Ends two pages with the same start at the earlier of their ends. Returns the writes that make `found`
    /// equal to `wanted`.
    pub(super) fn compare(wanted: &mut Self, found: &mut Self) -> Difference {
        let end = wanted.end.clone().min(found.end.clone());
        for page in [&mut *wanted, &mut *found] {
            page.pairs.truncate(page.pairs.partition_point(|(key, _)| *key < end));
            page.end = end.clone();
        }
        Difference::between(&wanted.pairs, &found.pairs)
    }
}
