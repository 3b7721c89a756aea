//! PARTIAL: a page of the results of SEARCH, SORT or UID FETCH (RFC 9394).

use std::fmt;
use std::ops::Range;

use sterna_storage_types::{Uid, UidSet};

use super::cursor::{Cursor, Parse, SyntaxError};

/// `partial-range`: positions among the results, counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartialRange {
    /// First number as written.
    first: u32,
    /// Second number as written. It may be smaller than `first`.
    second: u32,
    /// Whether positions count from the last result.
    from_end: bool,
}

impl PartialRange {
    /// Returns the zero-based positions that this range selects among `count` results.
    pub fn of(self, count: usize) -> Range<usize> {
        let position = |number: u32| usize::try_from(number).unwrap_or(usize::MAX);
        let start = position(self.first.min(self.second) - 1).min(count);
        let end = position(self.first.max(self.second)).min(count);
        if self.from_end { count - end..count - start } else { start..end }
    }

    /// Returns the members of `set` that this range selects.
    pub fn page(self, set: &UidSet) -> UidSet {
        let wanted = self.of(usize::try_from(set.len()).unwrap_or(usize::MAX));
        let mut before = 0;
        let mut page = UidSet::new();
        for range in set.ranges() {
            let low = range.start().get();
            let high = range.end().get();
            let count = (high - low) as usize + 1;
            let start = wanted.start.max(before);
            let end = wanted.end.min(before + count);
            if start < end {
                let uid = |at: usize| Uid::new(low + (at - before) as u32);
                if let (Some(first), Some(last)) = (uid(start), uid(end - 1)) {
                    page.insert_range(first..=last);
                }
            }
            before += count;
        }
        page
    }
}

/// Formats the range as the client wrote it.
impl fmt::Display for PartialRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.from_end { "-" } else { "" };
        write!(f, "{sign}{}:{sign}{}", self.first, self.second)
    }
}

impl Cursor<'_> {
    /// Parses a `partial-range`.
    pub(super) fn partial_range(&mut self) -> Parse<PartialRange> {
        const WRONG: &str = "a range expected, as 1:100 or -1:-100";
        let from_end = self.take(b'-');
        let first = self.nonzero().map_err(|_| SyntaxError(WRONG))?.get();
        self.expect(b':', WRONG)?;
        if self.take(b'-') != from_end {
            return Err(SyntaxError(WRONG));
        }
        let second = self.nonzero().map_err(|_| SyntaxError(WRONG))?.get();
        Ok(PartialRange { first, second, from_end })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn page_agrees_with_plain_list(
            uids in prop::collection::btree_set(1u32..60, 0..30), ends in (1u32..40, 1u32..40), from_end: bool
        ) {
            let sign = if from_end { "-" } else { "" };
            let text = format!("{sign}{}:{sign}{}", ends.0, ends.1);
            let range = Cursor::new(text.as_bytes()).partial_range().expect("valid");
            prop_assert_eq!(range.to_string(), text);
            let low = ends.0.min(ends.1) as usize;
            let high = ends.0.max(ends.1) as usize;
            let mut all: Vec<u32> = uids.iter().copied().collect();
            if from_end { all.reverse() }
            let mut expected: Vec<u32> = all.iter().copied().skip(low - 1).take(high - low + 1).collect();
            expected.sort_unstable();
            let set: UidSet = uids.iter().filter_map(|uid| Uid::new(*uid)).collect();
            prop_assert_eq!(range.page(&set).iter().map(Uid::get).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn malformed_ranges_are_rejected() {
        for bad in ["1", "0:1", "1:*", "-1:2", "1:-2", ":", "1:4294967296"] {
            assert!(Cursor::new(bad.as_bytes()).partial_range().is_err(), "{bad}");
        }
    }
}
