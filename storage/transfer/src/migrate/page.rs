//! Reads a database page by page, in key order.

use bytes::Bytes;
use sterna_storage_kv::range::key_after;
use sterna_storage_kv::{Database, KeyRange, RangeOptions, TRANSACTION_OCTETS, VALUE_OCTETS};
use sterna_storage_types::Result;

use super::diff::Difference;

/// Maximum pairs on a page that a migration compares. Together with [`MIGRATION_PAGE_OCTETS`], this limits
/// the memory for one page of the source and one page of the target. Fewer in unit tests, which have small
/// installations.
pub(super) const MIGRATION_PAGE_PAIRS: usize = if cfg!(test) { 8 } else { 4096 };
/// Size at which a page of a migration ends, in octets. The writes for two pages add up to less than a third
/// of `TRANSACTION_OCTETS`.
const MIGRATION_PAGE_OCTETS: usize = 1_000_000;
const _: () = assert!(
    3 * (2 * (MIGRATION_PAGE_OCTETS + VALUE_OCTETS) + 64 * MIGRATION_PAGE_PAIRS) < TRANSACTION_OCTETS
);

/// The key-value pairs from the start of a range up to, but not including, the key `end`.
pub(super) struct Page {
    pub(super) pairs: Vec<(Bytes, Bytes)>,
    /// First key that was not read.
    pub(super) end: Bytes,
}

impl Page {
    /// Reads the first pairs of `range` at one version.
    pub(super) async fn read(db: &Database, range: &KeyRange) -> Result<Self> {
        let options =
            RangeOptions { limit: Some(MIGRATION_PAGE_PAIRS), snapshot: true, ..RangeOptions::default() };
        db.run(async |tx| {
            let mut reader = tx.range(range.clone(), options);
            let mut pairs = Vec::new();
            let mut octets = 0;
            let mut end = range.end.clone();
            while let Some((key, value)) = reader.next().await? {
                octets += key.len() + value.len();
                let is_full = octets >= MIGRATION_PAGE_OCTETS || pairs.len() + 1 == MIGRATION_PAGE_PAIRS;
                pairs.push((key, value));
                if is_full {
                    end = pairs.last().map(|(key, _)| key_after(key)).unwrap_or_default();
                    break;
                }
            }
            Ok(Self { pairs, end })
        })
        .await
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
