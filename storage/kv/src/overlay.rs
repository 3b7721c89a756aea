//! A transaction's own writes, merged over what it reads from the engine.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use smallvec::{SmallVec, smallvec};
use sterna_storage_types::{Error, Result};

use super::atomic::Atomic;
use super::engine::Mutation;
use super::range::KeyRange;

/// Effect of the transaction on one key.
#[derive(Debug)]
pub(super) enum Entry {
    /// The key has this value, whatever the engine has stored.
    Value(Bytes),
    /// The key is deleted.
    Cleared,
    /// These operations are applied, in order, to the stored value.
    Atomic(SmallVec<[Atomic; 1]>),
    /// The value is unknown until the commit.
    Unreadable,
}

impl Entry {
    /// Returns the key's value, given the value that the engine has stored.
    pub(super) fn apply_to(&self, beneath: Option<Bytes>) -> Result<Option<Bytes>> {
        match self {
            Self::Value(value) => Ok(Some(value.clone())),
            Self::Cleared => Ok(None),
            Self::Atomic(operations) => Ok(operations
                .iter()
                .fold(beneath, |value, operation| Some(operation.apply(value.as_deref())))),
            Self::Unreadable => {
                Err(Error::Invalid("cannot read a versionstamped value before the commit".into()))
            }
        }
    }
}

/// All writes of the transaction.
#[derive(Debug, Default)]
pub(super) struct Overlay {
    entries: BTreeMap<Bytes, Entry>,
    // Cleared ranges, as a map from `begin` to `end`. The ranges are disjoint, and adjacent ones are merged.
    // `entries` takes precedence over this map.
    cleared: BTreeMap<Bytes, Bytes>,
    // Number of mutations that were added.
    mutations: usize,
}

impl Overlay {
    /// Adds the mutations that the overlay does not contain yet. `mutations` are all of the transaction's
    /// mutations. This is done before a read, because most writes are never followed by one.
    pub(super) fn catch_up(&mut self, mutations: &[Mutation]) {
        for mutation in &mutations[self.mutations..] {
            match mutation {
                Mutation::Set(key, value) => self.put(key, Entry::Value(value.clone())),
                Mutation::Clear(key) => self.put(key, Entry::Cleared),
                Mutation::ClearRange(range) => self.clear_range(range),
                Mutation::Add(key, delta) => self.fold(key.clone(), Atomic::Add(*delta)),
                Mutation::Max(key, value) => self.fold(key.clone(), Atomic::Max(*value)),
                Mutation::Min(key, value) => self.fold(key.clone(), Atomic::Min(*value)),
                Mutation::SetVersionstampedKey { .. } => {}
                Mutation::SetVersionstampedValue { key, .. } => self.put(key, Entry::Unreadable),
            }
        }
        self.mutations = mutations.len();
    }

    fn put(&mut self, key: &Bytes, entry: Entry) {
        self.entries.insert(key.clone(), entry);
    }

    fn fold(&mut self, key: Bytes, operation: Atomic) {
        let cleared = self.is_cleared(&key);
        let entry = match self.entries.get_mut(&key) {
            Some(Entry::Atomic(operations)) => return operations.push(operation),
            Some(Entry::Unreadable) => return,
            Some(Entry::Value(value)) => Entry::Value(operation.apply(Some(value))),
            Some(Entry::Cleared) => Entry::Value(operation.apply(None)),
            None if cleared => Entry::Value(operation.apply(None)),
            None => Entry::Atomic(smallvec![operation]),
        };
        self.entries.insert(key, entry);
    }

    fn clear_range(&mut self, range: &KeyRange) {
        if range.is_empty() {
            return;
        }
        let inside: Vec<Bytes> = self.within(range).map(|(key, _)| key.clone()).collect();
        for key in inside {
            self.entries.remove(&key);
        }
        let KeyRange { mut begin, mut end } = range.clone();
        while let Some((first, last)) = self.cleared.range(..=end.clone()).next_back()
            && *last >= begin
        {
            let first = first.clone();
            let last = self.cleared.remove(&first).expect("just found");
            begin = begin.min(first);
            end = end.max(last);
        }
        self.cleared.insert(begin, end);
    }

    /// Returns the transaction's effect on this key, ignoring cleared ranges.
    pub(super) fn entry(&self, key: &[u8]) -> Option<&Entry> {
        self.entries.get(key)
    }

    /// Whether a cleared range contains the key.
    pub(super) fn is_cleared(&self, key: &[u8]) -> bool {
        let before = self.cleared.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back();
        before.is_some_and(|(_, end)| key < end.as_ref())
    }

    /// Returns the first entry within the bounds, in reading direction.
    pub(super) fn next(
        &self,
        begin: Bound<&[u8]>,
        end: Bound<&[u8]>,
        reverse: bool,
    ) -> Option<(&Bytes, &Entry)> {
        if self.entries.is_empty() || is_void(begin, end) {
            return None;
        }
        let mut entries = self.entries.range::<[u8], _>((begin, end));
        if reverse { entries.next_back() } else { entries.next() }
    }

    /// Returns the first subrange, in reading direction, that the transaction has not cleared.
    pub(super) fn uncleared(&self, range: &KeyRange, reverse: bool) -> Option<KeyRange> {
        let KeyRange { mut begin, mut end } = range.clone();
        if reverse {
            let before = |key: &Bytes| self.cleared.range::<Bytes, _>(..key).next_back();
            if let Some((first, last)) = before(&end)
                && *last >= end
            {
                end = first.clone();
            }
            if let Some((_, last)) = before(&end) {
                begin = begin.max(last.clone());
            }
        } else {
            if let Some((_, last)) = self.cleared.range::<Bytes, _>(..=&begin).next_back() {
                begin = begin.max(last.clone());
            }
            if let Some((first, _)) = self.cleared.range::<Bytes, _>(&begin..).next() {
                end = end.min(first.clone());
            }
        }
        (begin < end).then_some(KeyRange { begin, end })
    }

    fn within(&self, range: &KeyRange) -> impl Iterator<Item = (&Bytes, &Entry)> {
        self.entries.range::<Bytes, _>(&range.begin..&range.end)
    }
}

/// Whether no key can be within the bounds. `BTreeMap::range` panics on some of these empty intervals.
fn is_void(begin: Bound<&[u8]>, end: Bound<&[u8]>) -> bool {
    match (begin, end) {
        (Bound::Included(begin), Bound::Excluded(end)) => begin >= end,
        (Bound::Excluded(begin), Bound::Excluded(end)) => begin >= end,
        (Bound::Included(begin) | Bound::Excluded(begin), Bound::Included(end)) => begin > end,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(begin: &'static str, end: &'static str) -> KeyRange {
        KeyRange::new(begin, end)
    }

    #[test]
    fn touching_cleared_ranges_merge() {
        let mut overlay = Overlay::default();
        for (begin, end) in [("b", "d"), ("f", "h"), ("d", "f"), ("x", "y"), ("a", "z")] {
            overlay.clear_range(&range(begin, end));
        }
        assert_eq!(overlay.cleared.len(), 1);
        assert!(overlay.is_cleared(b"a") && overlay.is_cleared(b"y") && !overlay.is_cleared(b"z"));
    }

    #[test]
    fn gaps_are_found_in_both_directions() {
        let mut overlay = Overlay::default();
        overlay.clear_range(&range("b", "d"));
        overlay.clear_range(&range("f", "h"));
        let whole = range("a", "z");
        assert_eq!(overlay.uncleared(&whole, false), Some(range("a", "b")));
        assert_eq!(overlay.uncleared(&range("b", "z"), false), Some(range("d", "f")));
        assert_eq!(overlay.uncleared(&whole, true), Some(range("h", "z")));
        assert_eq!(overlay.uncleared(&range("a", "g"), true), Some(range("d", "f")));
        assert_eq!(overlay.uncleared(&range("b", "d"), true), None);
        assert_eq!(overlay.uncleared(&range("b", "c"), false), None);
    }

    #[test]
    fn atomic_operations_combine_with_earlier_writes() {
        let mut overlay = Overlay::default();
        let key = || Bytes::from_static(b"k");
        let read = |overlay: &Overlay, base| {
            overlay.entry(b"k").expect("written").apply_to(base).expect("readable").map(|value| value[0])
        };
        overlay.fold(key(), Atomic::Add(2));
        overlay.fold(key(), Atomic::Max(7));
        assert_eq!(read(&overlay, Some(Bytes::from_static(&[9]))), Some(11));
        assert_eq!(read(&overlay, None), Some(7));
        overlay.clear_range(&range("a", "z"));
        overlay.fold(key(), Atomic::Add(3));
        assert_eq!(read(&overlay, Some(Bytes::from_static(&[9]))), Some(3));
    }
}
