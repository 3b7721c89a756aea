//! A stable sort that takes little machine code.

use std::cmp::Ordering;

/// Sorts as `sort_by` and `sort_by_key` do. Those take several kilobytes of machine code at each call; these share
/// theirs, and are slower. Use them unless a list is long and sorted often.
pub trait CompactSort<T> {
    /// Sorts by a comparison. Equal items keep their order.
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts by a key. Items with equal keys keep their order.
    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|one, other| key(one).cmp(&key(other)));
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        if self.len() > 1 {
            let origins = sorted_positions(self.len(), &mut |one, other| compare(&self[one], &self[other]));
            rearrange(origins, &mut |one, other| self.swap(one, other));
        }
    }
}

#[inline(never)]
fn sorted_positions(length: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..length).collect();
    positions.sort_by(|one, other| compare(*one, *other));
    positions
}

/// Moves the item from `origins[at]` to each position `at`, cycle by cycle.
#[inline(never)]
fn rearrange(mut origins: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..origins.len() {
        let mut at = start;
        while origins[at] != start {
            let origin = std::mem::replace(&mut origins[at], at);
            swap(at, origin);
            at = origin;
        }
        origins[at] = at;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn order_is_that_of_standard_sort(items in proptest::collection::vec((0..5u8, any::<u8>()), 0..40)) {
            let mut found = items.clone();
            let mut expected = items;
            found.compact_sort_by_key(|item| item.0);
            expected.sort_by_key(|item| item.0);
            prop_assert_eq!(found, expected);
        }
    }
}
