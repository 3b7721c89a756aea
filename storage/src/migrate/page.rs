//! Reads a database page by page, in key order.

use bytes::Bytes;

use crate::kv::range::key_after;
use crate::kv::{Database, KeyRange, RangeOptions};
use crate::{Result, limits};

/// The key-value pairs from the start of a range up to, but not including, the key `end`.
pub(super) struct Page {
    pub(super) pairs: Vec<(Bytes, Bytes)>,
    /// First key that was not read.
    pub(super) end: Bytes,
}

impl Page {
    /// Reads the first pairs of `range` at one version.
    pub(super) async fn read(db: &Database, range: &KeyRange) -> Result<Self> {
        let options = RangeOptions {
            limit: Some(limits::MIGRATION_PAGE_PAIRS),
            snapshot: true,
            ..RangeOptions::default()
        };
        db.run(async |tx| {
            let mut reader = tx.range(range.clone(), options);
            let (mut pairs, mut octets) = (Vec::new(), 0);
            let mut end = range.end.clone();
            while let Some((key, value)) = reader.next().await? {
                octets += key.len() + value.len();
                let is_full = octets >= limits::MIGRATION_PAGE_OCTETS
                    || pairs.len() + 1 == limits::MIGRATION_PAGE_PAIRS;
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

    /// Drops the pairs from `end` on.
    pub(super) fn cut(&mut self, end: &Bytes) {
        let kept = self.pairs.partition_point(|(key, _)| key < end);
        self.pairs.truncate(kept);
        self.end = end.clone();
    }
}
