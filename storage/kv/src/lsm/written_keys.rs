//! One generation of the conflict window: the keys that consecutive commits wrote.
//!
//! Most transactions read single keys, which a hash table answers. The few that read ranges are usually
//! short, so that few keys were written meanwhile, and those are scanned. The keys are sorted only once the
//! scans have cost about as much as sorting does.

use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::ops::Bound;

use foldhash::{fast, quality};

use crate::range::KeyRange;

/// Inserting a key into a sorted map costs about as much as scanning this many keys.
const SCANS_PER_INSERT: usize = 32;

/// Written keys with their versions.
#[derive(Default)]
pub(super) struct WrittenKeys {
    /// All keys, one after another.
    octets: Vec<u8>,
    /// Ascending by version.
    writes: Vec<Write>,
    hasher: quality::RandomState,
    /// Last version of each key, by the key's hash. If two keys share a hash, a transaction is merely
    /// retried without need.
    by_hash: HashMap<u64, u64, fast::RandomState>,
    /// Last version of each key in `writes[..sorted_writes]`.
    sorted: BTreeMap<Box<[u8]>, u64>,
    sorted_writes: usize,
    /// Number of keys that were scanned so far.
    scanned: usize,
}

struct Write {
    version: u64,
    /// Position of the key in `octets`.
    key: std::ops::Range<usize>,
}

impl WrittenKeys {
    /// Adds a write. Its version must not be lower than that of the previous write.
    pub(super) fn push(&mut self, version: u64, key: &[u8]) {
        let begin = self.octets.len();
        self.octets.extend_from_slice(key);
        self.writes.push(Write { version, key: begin..self.octets.len() });
        self.by_hash.insert(self.hasher.hash_one(key), version);
    }

    /// Returns the number of writes.
    pub(super) fn len(&self) -> usize {
        self.writes.len()
    }

    /// Returns the version of the last write, or 0 if there is none.
    pub(super) fn last_version(&self) -> u64 {
        self.writes.last().map_or(0, |write| write.version)
    }

    /// Returns whether the key was written after version `since`.
    pub(super) fn has_key(&self, key: &[u8], since: u64) -> bool {
        self.by_hash.get(&self.hasher.hash_one(key)).is_some_and(|version| *version > since)
    }

    /// Returns whether a key in the range was written after version `since`. The range must not be empty.
    pub(super) fn has_key_in(&mut self, range: &KeyRange, since: u64) -> bool {
        if self.scanned < SCANS_PER_INSERT * self.writes.len() {
            let later = &self.writes[self.writes.partition_point(|write| write.version <= since)..];
            self.scanned += later.len();
            return later.iter().any(|write| range.contains(&self.octets[write.key.clone()]));
        }
        for write in &self.writes[self.sorted_writes..] {
            self.sorted.insert(self.octets[write.key.clone()].into(), write.version);
        }
        self.sorted_writes = self.writes.len();
        let bounds = (Bound::Included(&range.begin[..]), Bound::Excluded(&range.end[..]));
        self.sorted.range::<[u8], _>(bounds).any(|(_, version)| *version > since)
    }

    /// Lowers all versions above `most` to `most`.
    pub(super) fn limit_versions(&mut self, most: u64) {
        let writes = self.writes.iter_mut().map(|write| &mut write.version);
        for version in writes.chain(self.by_hash.values_mut()).chain(self.sorted.values_mut()) {
            *version = most.min(*version);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Each step writes a key, and then asks for ranges often enough to end the scanning.
        #[test]
        fn scanned_and_sorted_keys_agree_with_list(
            steps in proptest::collection::vec((0..12u8, 0..12u8, 1..4u8, 0..40u64, 0..80usize), 1..40),
        ) {
            let mut keys = WrittenKeys::default();
            let mut list = Vec::new();
            for (version, (written, begin, length, since, times)) in (1..).zip(steps) {
                keys.push(version, &[written]);
                list.push((version, written));
                let range = KeyRange::new(vec![begin], vec![begin + length]);
                let later: Vec<u8> = list.iter().filter(|write| write.0 > since).map(|write| write.1).collect();
                prop_assert_eq!(keys.has_key(&[begin], since), later.contains(&begin));
                let expected = later.iter().any(|key| range.contains(&[*key]));
                for _ in 0..times {
                    prop_assert_eq!(keys.has_key_in(&range, since), expected);
                }
            }
        }
    }

    #[test]
    fn frequent_range_reads_end_the_scanning() {
        let mut keys = WrittenKeys::default();
        (1..=100).for_each(|key| keys.push(u64::from(key), &[key]));
        assert!((0..1_000).all(|_| !keys.has_key_in(&KeyRange::new(vec![101], vec![102]), 0)));
        assert_eq!(keys.scanned, SCANS_PER_INSERT * 100);
        keys.limit_versions(50);
        let last = KeyRange::new(vec![100], vec![101]);
        assert!(keys.has_key_in(&last, 49) && !keys.has_key_in(&last, 50));
    }
}
