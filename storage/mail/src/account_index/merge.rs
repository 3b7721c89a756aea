//! Reads several lists of the index as one, in the order of their positions.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use sterna_storage_kv::range::key_after;
use sterna_storage_kv::{KeyRange, RangeOptions, Read, Transaction};
use sterna_storage_types::Result;

use super::keys::LIST_OCTETS;

/// A read of several lists.
pub(super) struct Merge {
    lists: Vec<List>,
    /// The next position of each list that has one, with the number of the list.
    heads: BTreeSet<(Bytes, usize)>,
    is_descending: bool,
}

struct List {
    /// The keys that are not read yet; `None` at the end.
    unread: Option<KeyRange>,
    positions: VecDeque<Bytes>,
    /// Number of keys to read next. It doubles with each read.
    step: usize,
}

impl Merge {
    /// Reads the beginning of each range. All of these reads together return about twice `expected` keys.
    pub(super) async fn open(
        tx: &mut Transaction,
        ranges: Vec<KeyRange>,
        expected: usize,
        is_descending: bool,
    ) -> Result<Self> {
        let step = (2 * expected / ranges.len().max(1)).min(expected).max(2);
        let first_read = |range: &KeyRange| {
            let mut read = Read::first(range.clone(), step);
            if let Read::Range(_, limit) = &mut read {
                limit.reverse = is_descending;
            }
            read
        };
        tx.read_ahead(|| ranges.iter().map(first_read));
        let list = |range| List { unread: Some(range), positions: VecDeque::new(), step };
        let lists = ranges.into_iter().map(list).collect();
        let mut merge = Self { lists, heads: BTreeSet::new(), is_descending };
        for number in 0..merge.lists.len() {
            merge.advance(tx, number).await?;
        }
        Ok(merge)
    }

    /// Returns the next positions, which are fewer than `count` only at the end.
    pub(super) async fn take(&mut self, tx: &mut Transaction, count: usize) -> Result<Vec<Bytes>> {
        let mut positions = Vec::new();
        while positions.len() < count {
            let head = if self.is_descending { self.heads.pop_last() } else { self.heads.pop_first() };
            let Some((position, number)) = head else { break };
            positions.push(position);
            self.advance(tx, number).await?;
        }
        Ok(positions)
    }

    pub(super) fn has_more(&self) -> bool {
        !self.heads.is_empty()
    }

    /// Moves the next position of a list to `heads`.
    async fn advance(&mut self, tx: &mut Transaction, number: usize) -> Result<()> {
        let reverse = self.is_descending;
        let list = &mut self.lists[number];
        if list.positions.is_empty()
            && let Some(range) = list.unread.take()
        {
            let options = RangeOptions { limit: Some(list.step), reverse, snapshot: true };
            let pairs = tx.range(range.clone(), options).collect().await?;
            let last = pairs.last().filter(|_| pairs.len() == list.step);
            list.unread = last.and_then(|(key, _)| beyond(&range, key, reverse));
            list.positions.extend(pairs.iter().map(|(key, _)| key.slice(LIST_OCTETS..)));
            list.step *= 2;
        }
        self.heads.extend(list.positions.pop_front().map(|position| (position, number)));
        Ok(())
    }
}

/// Returns the part of a range that follows a key in the direction of reading, if there is one.
pub(super) fn beyond(range: &KeyRange, key: &Bytes, is_descending: bool) -> Option<KeyRange> {
    range.intersection(&match is_descending {
        true => KeyRange::new(range.begin.clone(), key.clone()),
        false => KeyRange::new(key_after(key), range.end.clone()),
    })
}
