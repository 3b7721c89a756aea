//! Reads a range of any size, with one transaction for each batch.

use std::collections::VecDeque;

use bytes::Bytes;
use sterna_storage_types::Result;

use crate::{Database, KeyRange, RangeOptions};

/// Maximum pairs of a batch.
const BATCH_PAIRS: usize = 4096;
/// Octets of values at which a batch ends.
const BATCH_VALUE_OCTETS: usize = 1 << 20;

/// Reads the first pairs of `rest`, and removes them from that range. The result is empty at its end.
pub(super) async fn next_batch(database: &Database, rest: &mut KeyRange) -> Result<Vec<(Bytes, Bytes)>> {
    let mut pairs = Vec::new();
    if rest.is_empty() {
        return Ok(pairs);
    }
    let mut tx = database.begin();
    let mut reader =
        tx.range(rest.clone(), RangeOptions { limit: Some(BATCH_PAIRS), ..RangeOptions::SNAPSHOT });
    let mut octets = 0;
    while octets < BATCH_VALUE_OCTETS
        && let Some((key, value)) = reader.next().await?
    {
        octets += value.len();
        pairs.push((key, value));
    }
    rest.begin = pairs.last().map_or_else(|| rest.end.clone(), |(last, _)| KeyRange::key(last).end);
    Ok(pairs)
}

/// The pairs of a range, in key order.
pub(super) struct Pairs {
    database: Database,
    rest: KeyRange,
    read: VecDeque<(Bytes, Bytes)>,
}

impl Pairs {
    pub(super) fn new(database: &Database, range: KeyRange) -> Self {
        Self { database: database.clone(), rest: range, read: VecDeque::new() }
    }

    /// Returns the next key, and does not move past it.
    pub(super) async fn peek(&mut self) -> Result<Option<Bytes>> {
        if self.read.is_empty() {
            self.read = next_batch(&self.database, &mut self.rest).await?.into();
        }
        Ok(self.read.front().map(|(key, _)| key.clone()))
    }

    /// Returns the next value and moves past it, if the key that [`Self::peek`] has returned is `key`.
    pub(super) fn take(&mut self, key: &Bytes) -> Option<Bytes> {
        self.read.front().filter(|(next, _)| next == key)?;
        self.read.pop_front().map(|(_, value)| value)
    }
}
