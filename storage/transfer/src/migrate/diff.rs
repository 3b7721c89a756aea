//! Merges the sorted pairs of the source and the target, and computes the writes that make the target equal
//! to the source.

use std::cmp::Ordering;

use bytes::Bytes;
use sterna_storage_kv::{Database, Transaction};

/// Size of one transaction in the target, in octets.
const BATCH_OCTETS: usize = 1_200_000;

/// The writes that make the target equal to the source.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Difference {
    /// Pairs that the target lacks, or for which it has a different value.
    pub(super) set: Vec<(Bytes, Bytes)>,
    /// Keys that the source does not have.
    pub(super) cleared: Vec<Bytes>,
}

impl Difference {
    /// Compares two ascending lists of pairs.
    pub(super) fn between(source: &[(Bytes, Bytes)], target: &[(Bytes, Bytes)]) -> Self {
        let mut difference = Self::default();
        let mut wanted = source.iter().peekable();
        let mut found = target.iter().peekable();
        loop {
            let order = match (wanted.peek(), found.peek()) {
                (None, None) => return difference,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some((wanted, _)), Some((found, _))) => wanted.cmp(found),
            };
            let pair = if order.is_le() { wanted.next() } else { None };
            let other = if order.is_ge() { found.next() } else { None };
            match (pair, other) {
                (None, Some((key, _))) => difference.cleared.push(key.clone()),
                (Some(pair), other) if Some(pair) != other => difference.set.push(pair.clone()),
                _ => {}
            }
        }
    }

    /// Divides the writes among transactions of the target.
    pub(super) fn into_batches(self, target: &Database) -> Vec<Self> {
        let most = target.batch_limit(BATCH_OCTETS);
        let set = self.set.into_iter().map(|(key, value)| (key, Some(value)));
        let mut batches = Vec::new();
        let mut batch = Self::default();
        let mut octets = 0;
        for (key, value) in set.chain(self.cleared.into_iter().map(|key| (key, None))) {
            octets += 32 + key.len() + value.as_ref().map_or(0, Bytes::len);
            batch.push(key, value);
            if octets >= most {
                batches.push(std::mem::take(&mut batch));
                octets = 0;
            }
        }
        batches.extend((!batch.is_empty()).then_some(batch));
        batches
    }

    /// Adds the write that gives a key this value.
    pub(super) fn push(&mut self, key: Bytes, value: Option<Bytes>) {
        match value {
            Some(value) => self.set.push((key, value)),
            None => self.cleared.push(key),
        }
    }

    pub(super) fn write(&self, tx: &mut Transaction) {
        self.set.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
        self.cleared.iter().for_each(|key| tx.clear(key.clone()));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.set.is_empty() && self.cleared.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::btree_map;
    use proptest::prelude::*;

    use super::*;

    fn pairs(map: &BTreeMap<Vec<u8>, u8>) -> Vec<(Bytes, Bytes)> {
        map.iter().map(|(key, value)| (key.clone().into(), vec![*value].into())).collect()
    }

    proptest! {
        #[test]
        fn difference_is_minimal_and_makes_sides_equal(
            source in btree_map(proptest::collection::vec(0..4u8, 1..4), 0..3u8, 0..30),
            target in btree_map(proptest::collection::vec(0..4u8, 1..4), 0..3u8, 0..30),
        ) {
            let difference = Difference::between(&pairs(&source), &pairs(&target));
            let mut made = target.clone();
            for key in &difference.cleared {
                prop_assert!(made.remove(&key[..]).is_some());
            }
            for (key, value) in &difference.set {
                prop_assert!(target.get(&key[..]) != Some(&value[0]));
                made.insert(key.to_vec(), value[0]);
            }
            prop_assert_eq!(&made, &source);
            prop_assert_eq!(difference.is_empty(), source == target);
        }
    }
}
