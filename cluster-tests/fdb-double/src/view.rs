//! What a transaction reads: the store at the transaction's read version, merged with the transaction's own
//! writes. Also resolves key selectors and reads ranges.

use std::cmp::Ordering;
use std::iter::Peekable;

use crate::errors::{self, Code};
use crate::history::{History, Value};
use crate::overlay::Overlay;

/// End of the range of user keys.
pub(crate) const END: &[u8] = b"\xff";

/// Keys with their values.
pub(crate) type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

/// The store at a version, merged with a transaction's writes unless `overlay` is `None`.
pub(crate) struct View<'v> {
    pub(crate) history: &'v History,
    pub(crate) at: i64,
    pub(crate) overlay: Option<&'v Overlay>,
}

/// FoundationDB's key selector. It starts at the last key that is less than `key` (with `or_equal`: less than
/// or equal to `key`), and moves `offset` keys forward.
#[derive(Debug, Clone)]
pub(crate) struct Selector {
    pub(crate) key: Vec<u8>,
    pub(crate) or_equal: bool,
    pub(crate) offset: i32,
}

/// Limits of one range read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) pairs: usize,
    pub(crate) octets: usize,
}

impl Limits {
    /// Creates limits from the C function's arguments. The sizes per streaming mode are those of
    /// FoundationDB's client library.
    pub(crate) fn new(pairs: i32, octets: i32, mode: i32, iteration: i32) -> Result<Self, Code> {
        const ITERATOR: [usize; 10] =
            [4096, 6144, 9216, 13_824, 20_736, 31_104, 46_656, 69_984, 80_000, 120_000];
        if pairs < 0 || octets < 0 {
            return Err(errors::RANGE_LIMITS_INVALID);
        }
        let of_mode = match mode {
            -1 if iteration <= 0 => return Err(errors::CLIENT_INVALID_OPERATION),
            -1 => ITERATOR[(iteration as usize).min(ITERATOR.len()) - 1],
            0 if pairs == 0 => return Err(errors::EXACT_MODE_WITHOUT_LIMITS),
            0 => usize::MAX,
            1 => 256,
            2 => 1000,
            3 => 4096,
            -2 | 4 => 80_000,
            _ => return Err(errors::CLIENT_INVALID_OPERATION),
        };
        let or_none = |limit: i32| if limit == 0 { usize::MAX } else { limit as usize };
        Ok(Self { pairs: or_none(pairs), octets: of_mode.min(or_none(octets)) })
    }
}

impl View<'_> {
    /// Returns the key's value.
    pub(crate) fn value(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Code> {
        let beneath = self.history.value(self.at, key).map(|value| &value[..]);
        match self.overlay {
            Some(overlay) => overlay.value(key, beneath),
            None => Ok(beneath.map(<[u8]>::to_vec)),
        }
    }

    /// Visits the pairs of the range in order until `visit` returns false.
    fn scan(
        &self,
        (begin, end): (&[u8], &[u8]),
        reverse: bool,
        visit: impl FnMut(&[u8], Vec<u8>) -> bool,
    ) -> Result<(), Code> {
        let nothing = Overlay::default();
        let beneath = self.history.pairs(self.at, (begin, end));
        let overlay = self.overlay.unwrap_or(&nothing);
        if overlay.is_unreadable((begin, end)) {
            return Err(errors::ACCESSED_UNREADABLE);
        }
        let own = overlay.keys((begin, end));
        if reverse {
            let order = |one: &[u8], other: &[u8]| other.cmp(one);
            merge(overlay, (beneath.rev().peekable(), own.rev().peekable()), order, visit)
        } else {
            let order = |one: &[u8], other: &[u8]| one.cmp(other);
            merge(overlay, (beneath.peekable(), own.peekable()), order, visit)
        }
    }

    /// Resolves a selector to a key. Returns the empty key if the selector points before the first key, and
    /// [`END`] if it points after the last key.
    pub(crate) fn resolve(&self, selector: &Selector) -> Result<Vec<u8>, Code> {
        let Selector { key, or_equal, offset } = selector;
        let border = if *or_equal { crate::history::after(key) } else { key.clone() };
        let reverse = *offset < 1;
        let (range, mut left) = if reverse {
            ((&b""[..], &border[..]), 1 - i64::from(*offset))
        } else {
            ((&border[..], END), i64::from(*offset))
        };
        let mut found = if reverse { Vec::new() } else { END.to_vec() };
        self.scan(range, reverse, |key, _| {
            left -= 1;
            if left == 0 {
                found = key.to_vec();
            }
            left > 0
        })?;
        Ok(found)
    }

    /// Returns the first pairs of the range, and whether a limit was reached. A limit can be reached even if
    /// no more pairs follow.
    pub(crate) fn range(
        &self,
        range: (&[u8], &[u8]),
        limits: Limits,
        reverse: bool,
    ) -> Result<(Pairs, bool), Code> {
        let mut pairs = Vec::new();
        let mut octets = 0;
        let mut more = false;
        self.scan(range, reverse, |key, value| {
            octets += key.len() + value.len();
            pairs.push((key.to_vec(), value));
            more = pairs.len() >= limits.pairs || octets >= limits.octets;
            !more
        })?;
        Ok((pairs, more))
    }
}

/// Merges the stored keys with the keys that the transaction wrote, in the given order and without
/// duplicates.
fn merge<'m>(
    overlay: &Overlay,
    (mut beneath, mut own): (
        Peekable<impl Iterator<Item = (&'m [u8], &'m Value)>>,
        Peekable<impl Iterator<Item = &'m [u8]>>,
    ),
    order: impl Fn(&[u8], &[u8]) -> Ordering,
    mut visit: impl FnMut(&[u8], Vec<u8>) -> bool,
) -> Result<(), Code> {
    loop {
        let turn = match (beneath.peek(), own.peek()) {
            (None, None) => return Ok(()),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some((key, _)), Some(written)) => order(key, written),
        };
        let under = if turn == Ordering::Greater { None } else { beneath.next() };
        let over = if turn == Ordering::Less { None } else { own.next() };
        let key = under.map(|(key, _)| key).or(over).expect("at least one side has a next key");
        let value = overlay.value(key, under.map(|(_, value)| &value[..]))?;
        if value.is_some_and(|value| !visit(key, value)) {
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Commit, Mutation};

    fn store(keys: &[&str]) -> (History, i64) {
        let mut history = History::default();
        let mutations = keys.iter().map(|key| Mutation::Set(key.as_bytes().to_vec(), vec![7])).collect();
        let version = history.next_version();
        history.apply(version, 0, Commit { mutations, ..Commit::default() });
        (history, version)
    }

    #[test]
    fn key_selectors_resolve_by_offset() {
        let (history, at) = store(&["b", "d", "f"]);
        let view = View { history: &history, at, overlay: None };
        let resolve = |key: &str, or_equal, offset| {
            view.resolve(&Selector { key: key.into(), or_equal, offset }).expect("resolves")
        };
        // The four selectors: first greater or equal, first greater, last less, and last less or equal.
        assert_eq!((resolve("d", false, 1), resolve("d", true, 1)), (b"d".to_vec(), b"f".to_vec()));
        assert_eq!((resolve("d", false, 0), resolve("d", true, 0)), (b"b".to_vec(), b"d".to_vec()));
        assert_eq!((resolve("a", false, 3), resolve("c", false, 2)), (b"f".to_vec(), b"f".to_vec()));
        assert_eq!((resolve("z", false, 1), resolve("a", true, 0)), (END.to_vec(), Vec::new()));
        assert_eq!(resolve("f", true, -1), b"d".to_vec());
    }

    #[test]
    fn ranges_merge_own_writes_and_stop_at_limits() {
        let (history, at) = store(&["b", "d", "f"]);
        let mut overlay = Overlay::default();
        overlay.push(&Mutation::Clear(b"b".to_vec()));
        overlay.push(&Mutation::Set(b"c".to_vec(), vec![1]));
        let view = View { history: &history, at, overlay: Some(&overlay) };
        let read = |pairs, octets, reverse| {
            let (found, more) = view.range((b"a", b"z"), Limits { pairs, octets }, reverse).expect("reads");
            (
                found.into_iter().map(|(key, _)| String::from_utf8(key).expect("text")).collect::<String>(),
                more,
            )
        };
        assert_eq!(read(9, 99, false), ("cdf".into(), false));
        assert_eq!(read(9, 99, true), ("fdc".into(), false));
        assert_eq!(read(2, 99, false), ("cd".into(), true));
        assert_eq!(read(9, 1, true), ("f".into(), true));
        assert_eq!(Limits::new(0, 0, 0, 1).err(), Some(errors::EXACT_MODE_WITHOUT_LIMITS));
        assert_eq!(Limits::new(0, 500, 3, 1).expect("valid").octets, 500);
    }
}
