//! Steps through the pairs of a range one by one, so that two ranges can be compared.

use std::collections::VecDeque;

use bytes::Bytes;
use sterna_storage_types::Result;

use crate::test_limits::lowered;
use crate::{Database, KeyRange, PageOptions, Pager};

/// Pairs that a merge reads in one transaction.
const MERGE_PAGE_PAIRS: u64 = 4096;

/// Returns the options of such a read.
pub(super) fn merge_page() -> PageOptions {
    PageOptions::pairs(lowered("merged_pairs", MERGE_PAGE_PAIRS).max(1) as usize)
}

/// The pairs of a range, in key order.
pub(super) struct Pairs {
    database: Database,
    pager: Pager,
    read: VecDeque<(Bytes, Bytes)>,
}

impl Pairs {
    pub(super) fn new(database: &Database, range: KeyRange) -> Self {
        Self { database: database.clone(), pager: Pager::new(range, merge_page()), read: VecDeque::new() }
    }

    /// Returns the next key, and does not move past it.
    pub(super) async fn peek(&mut self) -> Result<Option<Bytes>> {
        if self.read.is_empty() {
            self.read = self.pager.next(&self.database).await?.unwrap_or_default().into();
        }
        Ok(self.read.front().map(|(key, _)| key.clone()))
    }

    /// Returns the next value and moves past it, if the key that [`Self::peek`] has returned is `key`.
    pub(super) fn take(&mut self, key: &Bytes) -> Option<Bytes> {
        self.read.front().filter(|(next, _)| next == key)?;
        self.read.pop_front().map(|(_, value)| value)
    }
}
