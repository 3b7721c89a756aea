//! A set of UIDs as ascending, disjoint, non-adjacent ranges: the form that commands and replies use.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::Uid;

/// A set of UIDs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Hash, Serialize, Deserialize)]
pub struct UidSet {
    // Invariant: ascending and disjoint, with at least one UID missing between neighbours.
    ranges: Vec<(u32, u32)>,
}

impl UidSet {
    /// Creates an empty set.
    pub const fn new() -> Self {
        Self { ranges: Vec::new() }
    }

    /// Creates the set of all possible UIDs.
    pub fn all() -> Self {
        Self { ranges: vec![(1, u32::MAX)] }
    }

    /// Adds one UID.
    pub fn insert(&mut self, uid: Uid) {
        self.insert_range(uid..=uid);
    }

    /// Adds a range. Its ends may be in either order.
    pub fn insert_range(&mut self, range: RangeInclusive<Uid>) {
        let start = range.start().get();
        let end = range.end().get();
        let mut low = start.min(end);
        let mut high = start.max(end);
        if let Some(last) = self.ranges.last_mut()
            && low >= last.0
            && low <= last.1.saturating_add(1)
        {
            last.1 = last.1.max(high);
            return;
        }
        let first = self.ranges.partition_point(|range| range.1.saturating_add(1) < low);
        let after = self.ranges.partition_point(|range| range.0 <= high.saturating_add(1));
        if first < after {
            low = low.min(self.ranges[first].0);
            high = high.max(self.ranges[after - 1].1);
        }
        self.ranges.splice(first..after, [(low, high)]);
    }

    /// Whether the UID is in the set.
    #[inline]
    pub fn contains(&self, uid: Uid) -> bool {
        let at = self.ranges.partition_point(|range| range.1 < uid.get());
        self.ranges.get(at).is_some_and(|range| range.0 <= uid.get())
    }

    /// Returns the UIDs that are in both sets.
    pub fn intersection(&self, other: &Self) -> Self {
        let mut ours = &self.ranges[..];
        let mut theirs = &other.ranges[..];
        let mut ranges = Vec::new();
        while let ([first, after @ ..], [second, after_second @ ..]) = (ours, theirs) {
            let common = (first.0.max(second.0), first.1.min(second.1));
            if common.0 <= common.1 {
                ranges.push(common);
            }
            if first.1 < second.1 {
                ours = after;
            } else {
                theirs = after_second;
            }
        }
        Self { ranges }
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Returns the number of UIDs.
    pub fn len(&self) -> u64 {
        self.ranges.iter().map(|range| u64::from(range.1 - range.0) + 1).sum()
    }

    /// Returns the ranges in ascending order.
    pub fn ranges(&self) -> impl DoubleEndedIterator<Item = RangeInclusive<Uid>> + '_ {
        let uid = |value| Uid::new(value).expect("a range never holds 0");
        self.ranges.iter().map(move |range| uid(range.0)..=uid(range.1))
    }

    /// Returns all UIDs in ascending order. There may be four billion, so first intersect the set with the
    /// UIDs that exist in the mailbox.
    pub fn iter(&self) -> impl Iterator<Item = Uid> + '_ {
        self.ranges.iter().flat_map(|range| (range.0..=range.1).filter_map(Uid::new))
    }
}

impl FromIterator<Uid> for UidSet {
    fn from_iter<I: IntoIterator<Item = Uid>>(uids: I) -> Self {
        let mut set = Self::new();
        set.extend(uids);
        set
    }
}

impl Extend<Uid> for UidSet {
    fn extend<I: IntoIterator<Item = Uid>>(&mut self, uids: I) {
        uids.into_iter().for_each(|uid| self.insert(uid));
    }
}

/// Formats the set as a `sequence-set` (RFC 9051 §9), such as `1:4,7`.
impl fmt::Display for UidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (low, high)) in self.ranges.iter().enumerate() {
            let comma = if position > 0 { "," } else { "" };
            if low == high {
                write!(f, "{comma}{low}")?;
            } else {
                write!(f, "{comma}{low}:{high}")?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn uid_set_agrees_with_plain_set(ranges in prop::collection::vec((1u32..200, 1u32..200), 0..20)) {
            let mut set = UidSet::new();
            let mut model = BTreeSet::new();
            for (start, end) in ranges {
                set.insert_range(Uid::new(start).expect("not 0")..=Uid::new(end).expect("not 0"));
                model.extend(start.min(end)..=start.max(end));
            }
            prop_assert_eq!(set.iter().map(Uid::get).collect::<Vec<_>>(), model.iter().copied().collect::<Vec<_>>());
            prop_assert_eq!(set.len(), model.len() as u64);
            let odd: UidSet = (0..120).filter_map(|half| Uid::new(half * 2 + 1)).collect();
            let common: UidSet = model.iter().filter(|uid| **uid % 2 == 1).filter_map(|uid| Uid::new(*uid)).collect();
            prop_assert_eq!(set.intersection(&odd), common.clone());
            prop_assert_eq!(odd.intersection(&set), common);
            for value in 1..210 {
                prop_assert_eq!(set.contains(Uid::new(value).expect("not 0")), model.contains(&value));
            }
            for pair in set.ranges.windows(2) {
                prop_assert!(pair[0].1 + 1 < pair[1].0);
            }
        }
    }
}
