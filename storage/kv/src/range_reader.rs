//! Range reads in steps, merged with the transaction's own writes. Holds one chunk of limited size in memory.

use std::cmp::Ordering;
use std::ops::Bound;

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use super::engine::ChunkLimit;
use super::range::{KeyRange, Page, PageOptions, RangeOptions, key_after};
use super::transaction::Transaction;
use crate::engine::{RANGE_CHUNK_OCTETS, RANGE_CHUNK_PAIRS};

#[boxed]
impl Transaction {
    /// Reads a range in steps. See [`RangeReader`].
    pub fn range(&mut self, range: KeyRange, options: RangeOptions) -> RangeReader<'_> {
        self.update_overlay();
        RangeReader::new(self, range, options)
    }

    /// Reads the first page of a range. [`Pager`](crate::Pager) reads one after the other.
    pub async fn page(&mut self, range: &KeyRange, options: PageOptions) -> Result<Page> {
        let read = RangeOptions { limit: Some(options.pairs), reverse: false, snapshot: options.snapshot };
        let mut reader = self.range(range.clone(), read);
        let mut pairs = Vec::new();
        let mut octets = 0;
        while let Some((key, value)) = reader.next().await? {
            octets += key.len() + value.len();
            let is_full = pairs.len() + 1 == options.pairs || octets >= options.octets;
            let next = is_full.then(|| key_after(&key));
            pairs.push((key, value));
            if let Some(next) = next {
                return Ok(Page { pairs, rest: KeyRange::new(next, range.end.clone()) });
            }
        }
        Ok(Page { pairs, rest: KeyRange::new(range.end.clone(), range.end.clone()) })
    }
}

/// A range read in progress. Only the part read so far becomes a read conflict, so a reader that stops early
/// does not conflict with writes further on.
#[must_use = "a reader does nothing until `next` or `collect` is called"]
pub struct RangeReader<'t> {
    transaction: &'t mut Transaction,
    range: KeyRange,
    options: RangeOptions,
    returned: usize,
    // Last key that was processed, whether or not it was returned to the caller.
    last_key: Option<Bytes>,
    ended: bool,
    // `unfetched` is the part of the range not fetched yet. `chunk` holds the fetched pairs, in reverse
    // order.
    unfetched: Option<KeyRange>,
    chunk: Vec<(Bytes, Bytes)>,
}

#[boxed]
impl<'t> RangeReader<'t> {
    fn new(transaction: &'t mut Transaction, range: KeyRange, options: RangeOptions) -> Self {
        let unfetched = (!range.is_empty()).then(|| range.clone());
        Self {
            transaction,
            range,
            options,
            returned: 0,
            last_key: None,
            ended: false,
            unfetched,
            chunk: Vec::new(),
        }
    }

    /// Returns the next pair; `None` at the end or once the limit is reached.
    pub async fn next(&mut self) -> Result<Option<(Bytes, Bytes)>> {
        while !self.ended && self.options.limit.is_none_or(|limit| self.returned < limit) {
            if self.chunk.is_empty() && self.unfetched.is_some() {
                self.fetch().await?;
                continue;
            }
            let Some((key, value)) = self.merge_one()? else {
                self.ended = true;
                break;
            };
            self.last_key = Some(key.clone());
            if let Some(value) = value {
                self.returned += 1;
                return Ok(Some((key, value)));
            }
        }
        Ok(None)
    }

    /// Reads all remaining pairs into memory. Use it only if the range is known to be small or the read has a
    /// limit.
    pub async fn collect(mut self) -> Result<Vec<(Bytes, Bytes)>> {
        let mut pairs = Vec::new();
        while let Some(pair) = self.next().await? {
            pairs.push(pair);
        }
        Ok(pairs)
    }

    /// Returns the next key and its value, from either the engine or the overlay. The value is `None` if the
    /// key is deleted.
    fn merge_one(&mut self) -> Result<Option<(Bytes, Option<Bytes>)>> {
        let mut begin = Bound::Included(&self.range.begin[..]);
        let mut end = Bound::Excluded(&self.range.end[..]);
        match &self.last_key {
            Some(passed) if self.options.reverse => end = Bound::Excluded(passed),
            Some(passed) => begin = Bound::Excluded(passed),
            None => {}
        }
        let Some((key, entry)) = self.transaction.overlay.next(begin, end, self.options.reverse) else {
            return Ok(self.chunk.pop().map(|(key, value)| (key, Some(value))));
        };
        let order = self.chunk.last().map_or(Ordering::Greater, |(beneath, _)| {
            if self.options.reverse { key.cmp(beneath) } else { beneath.cmp(key) }
        });
        // `order` compares the engine's next key with the overlay's, in reading direction.
        let beneath = match order {
            Ordering::Less => return Ok(self.chunk.pop().map(|(key, value)| (key, Some(value)))),
            Ordering::Equal => self.chunk.pop().map(|(_, value)| value),
            Ordering::Greater => None,
        };
        Ok(Some((key.clone(), entry.apply_to(beneath)?)))
    }

    /// Fetches the next chunk of the range, skipping the parts that this transaction has cleared.
    async fn fetch(&mut self) -> Result<()> {
        // `unfetched` stays unchanged until the chunk has arrived, so that the next call can continue after
        // an error or a cancellation.
        let Some(unread) = self.unfetched.clone() else { return Ok(()) };
        let reverse = self.options.reverse;
        let Some(part) = self.transaction.overlay.uncleared(&unread, reverse) else {
            self.unfetched = None;
            return Ok(());
        };
        let wanted = self.options.limit.map_or(usize::MAX, |limit| limit - self.returned);
        let limit = ChunkLimit { pairs: wanted.min(RANGE_CHUNK_PAIRS), octets: RANGE_CHUNK_OCTETS, reverse };
        let chunk = self.transaction.read_chunk(part.clone(), limit).await?;
        let last = chunk.pairs.last().filter(|_| chunk.more).map(|(key, _)| key.clone());
        let rest = match (reverse, last) {
            (false, Some(last)) => KeyRange::new(key_after(&last), unread.end),
            (false, None) => KeyRange::new(part.end, unread.end),
            (true, Some(last)) => KeyRange::new(unread.begin, last),
            (true, None) => KeyRange::new(unread.begin, part.begin),
        };
        self.unfetched = (!rest.is_empty()).then_some(rest);
        self.chunk = chunk.pairs;
        self.chunk.reverse();
        Ok(())
    }
}

impl Drop for RangeReader<'_> {
    fn drop(&mut self) {
        if self.options.snapshot || self.range.is_empty() {
            return;
        }
        let range = match &self.last_key {
            _ if self.ended => self.range.clone(),
            Some(passed) if self.options.reverse => KeyRange::new(passed.clone(), self.range.end.clone()),
            Some(passed) => KeyRange::new(self.range.begin.clone(), key_after(passed)),
            None => return,
        };
        self.transaction.add_read_conflict(range);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

    use sterna_storage_types::Error;

    use super::*;
    use crate::testing::intercepted::InterceptedEngine;
    use crate::{Database, MemoryEngine};

    #[tokio::test]
    async fn reader_continues_after_failed_read() {
        let is_away = Arc::<AtomicBool>::default();
        let away = is_away.clone();
        let engine =
            InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |_| match away.load(SeqCst) {
                true => Err(Error::Unavailable("the store".into())),
                false => Ok(()),
            });
        let database = Database::new(engine);
        let write = async |tx: &mut Transaction| {
            tx.set("a", "1");
            Ok(())
        };
        database.run(write).await.expect("written");
        let mut transaction = database.begin();
        transaction.get(b"b").await.expect("reads");
        let mut reader = transaction.range(KeyRange::prefix(b"a"), RangeOptions::default());
        is_away.store(true, SeqCst);
        reader.next().await.expect_err("the store is unavailable");
        is_away.store(false, SeqCst);
        assert!(reader.next().await.expect("reads").is_some());
    }
}
