//! A set of UIDs in limited memory. Past the limit it grows by the UIDs between its ranges.

/// Most ranges in a finished set.
const RANGES: usize = 1_000;

#[derive(Default)]
pub(super) struct UidRanges(Vec<(u32, u32)>);

impl UidRanges {
    pub(super) fn add(&mut self, first: u32, last: u32) {
        self.0.push((first, last));
        if self.0.len() >= 2 * RANGES {
            self.0 = std::mem::take(self).finish();
        }
    }

    /// Returns the first and the last UID of each range, ascending.
    pub(super) fn finish(self) -> Vec<(u32, u32)> {
        let Self(mut ranges) = self;
        ranges.sort_unstable();
        ranges.dedup_by(|next, kept| {
            let is_adjacent = next.0 <= kept.1.saturating_add(1);
            if is_adjacent {
                kept.1 = kept.1.max(next.1);
            }
            is_adjacent
        });
        let joined = ranges.chunks(ranges.len().div_ceil(RANGES).max(1));
        joined.map(|some| (some[0].0, some[some.len() - 1].1)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_joined_and_never_dropped() {
        let mut uids = UidRanges::default();
        [(9, u32::MAX), (3, 3), (1, 2), (5, 6), (10, 11)]
            .into_iter()
            .for_each(|(first, last)| uids.add(first, last));
        assert_eq!(uids.finish(), [(1, 3), (5, 6), (9, u32::MAX)]);

        let mut uids = UidRanges::default();
        let all = (1..20_000).step_by(3);
        all.clone().for_each(|uid| uids.add(uid, uid));
        let ranges = uids.finish();
        assert!(ranges.len() <= RANGES);
        assert!(
            all.into_iter().all(|uid| ranges.iter().any(|(first, last)| (*first..=*last).contains(&uid)))
        );
    }
}
