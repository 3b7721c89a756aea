//! A column stores one property, such as the subject, for many messages. The values are ordered by the UIDs
//! of the messages.

use std::ops::Range;

use sterna_storage_types::{Uid, UidSet};

/// Values of some messages of a mailbox. A column may lack some messages, and may still contain expunged
/// ones.
#[derive(Debug, Default)]
pub(crate) struct Column {
    /// UIDs of the messages, in ascending order.
    uids: Vec<Uid>,
    /// All values, concatenated in one buffer. `ends` contains the end offset of each value.
    values: Vec<u8>,
    ends: Vec<usize>,
    /// For each message, a number that sorts in the same order as its value. Empty unless the column is for
    /// SORT.
    ranks: Vec<u32>,
}

impl Column {
    /// Adds a message. Its UID must be higher than all UIDs in the column. `write` appends the message's
    /// value to the buffer.
    pub(crate) fn push(&mut self, uid: Uid, write: impl FnOnce(&mut Vec<u8>)) {
        write(&mut self.values);
        self.uids.push(uid);
        self.ends.push(self.values.len());
    }

    /// Returns the number of messages.
    pub(crate) fn len(&self) -> usize {
        self.uids.len()
    }

    /// Returns the memory that the column takes.
    pub(crate) fn octets(&self) -> usize {
        (self.uids.capacity() + self.ranks.capacity()) * size_of::<u32>()
            + self.ends.capacity() * size_of::<usize>()
            + self.values.capacity()
    }

    /// Returns the value at a position.
    pub(crate) fn value(&self, at: usize) -> &[u8] {
        &self.values[at.checked_sub(1).map_or(0, |before| self.ends[before])..self.ends[at]]
    }

    /// Returns the rank of the value at a position.
    pub(crate) fn rank(&self, at: usize) -> u32 {
        self.ranks[at]
    }

    /// Returns the position and UID of each message that is both in the set and in the column, in ascending
    /// order.
    pub(crate) fn entries<'c>(&'c self, set: &'c UidSet) -> impl Iterator<Item = (usize, Uid)> + 'c {
        self.spans(set).flatten().map(|at| (at, self.uids[at]))
    }

    /// Returns the messages that are both in the set and in the column.
    pub(crate) fn covered(&self, set: &UidSet) -> UidSet {
        if self.covers(set) { set.clone() } else { self.entries(set).map(|(_, uid)| uid).collect() }
    }

    /// Returns whether the column contains all messages of a set.
    pub(crate) fn covers(&self, set: &UidSet) -> bool {
        self.spans(set).map(|span| span.len() as u64).sum::<u64>() == set.len()
    }

    /// Returns whether the column contains this message.
    pub(crate) fn contains(&self, uid: Uid) -> bool {
        self.uids.binary_search(&uid).is_ok()
    }

    fn spans<'c>(&'c self, set: &'c UidSet) -> impl Iterator<Item = Range<usize>> + 'c {
        let before = |is_before: &dyn Fn(&Uid) -> bool| self.uids.partition_point(is_before);
        set.ranges().map(move |range| before(&|uid| uid < range.start())..before(&|uid| uid <= range.end()))
    }

    /// Merges this column and `added` into a new column. A message of this column is included only if `keep`
    /// is true for it. The two columns must not have a message in common. If `is_ranked` is set, this column
    /// must have ranks, and the result gets ranks too.
    pub(crate) fn merged(&self, keep: impl Fn(Uid) -> bool, added: &Self, is_ranked: bool) -> Self {
        let mut merged = Self::default();
        merged.uids.reserve_exact(self.len() + added.len());
        merged.ends.reserve_exact(self.len() + added.len());
        merged.values.reserve_exact(self.values.len() + added.values.len());
        let mut kept = (0..self.len()).filter(|at| keep(self.uids[*at])).peekable();
        let mut new = (0..added.len()).peekable();
        // For each message, its rank before the merge and its position in the merged column. An unranked
        // message gets `u32::MAX`.
        let mut order = Vec::new();
        loop {
            let is_next = |at: &usize| new.peek().is_none_or(|new| self.uids[*at] < added.uids[*new]);
            let (from, at) = match kept.next_if(is_next) {
                Some(at) => (self, at),
                None => match new.next() {
                    Some(at) => (added, at),
                    None => break,
                },
            };
            if is_ranked {
                order.push((from.ranks.get(at).copied().unwrap_or(u32::MAX), merged.len() as u32));
            }
            merged.push(from.uids[at], |out| out.extend_from_slice(from.value(at)));
        }
        merged.ranks = merged.ranks_from(order);
        merged
    }

    fn ranks_from(&self, mut order: Vec<(u32, u32)>) -> Vec<u32> {
        let value = |(_, at): &(u32, u32)| self.value(*at as usize);
        // Sort by former rank first, which is cheap. That puts the messages that had a rank in the order of
        // their values. The second sort, by value, recognizes this sorted run, and compares each message in
        // it only once.
        order.sort_unstable();
        order.sort_by(|left, right| value(left).cmp(value(right)));
        let mut ranks = vec![0; order.len()];
        for (rank, equal) in (0..).zip(order.chunk_by(|left, right| value(left) == value(right))) {
            equal.iter().for_each(|(_, at)| ranks[*at as usize] = rank);
        }
        ranks
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn merged_columns_agree_with_a_map(
            steps in prop::collection::vec((prop::collection::btree_map(1u32..40, "[ab]{0,3}", 0..12), 2u32..9), 1..6),
        ) {
            let mut column = Column::default();
            let mut model = BTreeMap::new();
            for (messages, divisor) in steps {
                let keep = |uid: Uid| !uid.get().is_multiple_of(divisor);
                model.retain(|uid, _| keep(*uid));
                let mut added = Column::default();
                for (uid, value) in messages {
                    let uid = Uid::new(uid).expect("not 0");
                    if !column.contains(uid) {
                        added.push(uid, |out| out.extend_from_slice(value.as_bytes()));
                        model.insert(uid, value);
                    }
                }
                column = column.merged(keep, &added, true);
                let all: Vec<_> = column.entries(&UidSet::all()).collect();
                prop_assert_eq!(column.covered(&UidSet::all()), model.keys().copied().collect());
                for (at, uid) in &all {
                    prop_assert_eq!(column.value(*at), model[uid].as_bytes());
                    for (other_at, other) in &all {
                        prop_assert_eq!(column.rank(*at).cmp(&column.rank(*other_at)), model[uid].cmp(&model[other]));
                    }
                }
            }
        }
    }
}
