//! Validates keys, values and the size of transactions. The same checks apply to all engines, and to commits
//! received from other nodes.

use sterna_storage_types::{Error, Result};

use super::engine::{CommitRequest, Mutation, Read};
use super::key::subspace;
use super::range::KeyRange;

/// Longest key, in octets: FoundationDB's limit of 10,000, minus the prefix and suffix that the FoundationDB
/// engine adds.
pub const KEY_OCTETS: usize = 9_900;
/// Longest value, in octets. FoundationDB's own limit.
pub const VALUE_OCTETS: usize = 100_000;
/// Maximum size of a transaction (keys, values and conflict ranges), in octets. FoundationDB's own limit.
pub const TRANSACTION_OCTETS: usize = 10_000_000;

/// Octets counted for each mutation or conflict range in addition to its content.
pub(crate) const OVERHEAD_OCTETS: usize = 16;

impl Mutation {
    /// Returns the number of octets that count towards the transaction's size limit.
    pub(crate) fn octets(&self) -> usize {
        let octets = match self {
            Self::Set(key, value) => key.len() + value.len(),
            Self::SetVersionstampedKey { key, value, .. } => key.len() + value.len(),
            Self::SetVersionstampedValue { key, value, .. } => key.len() + value.len(),
            Self::Clear(key) => key.len(),
            Self::ClearRange(range) => range.octets(),
            Self::Add(key, _) | Self::Max(key, _) | Self::Min(key, _) => key.len() + size_of::<u64>(),
        };
        octets + OVERHEAD_OCTETS
    }

    /// Fails with `TooLarge` or `Invalid` if this mutation is not allowed in a transaction.
    pub(crate) fn check(&self) -> Result<()> {
        match self {
            Self::Set(key, value) => check_value(value).and_then(|()| check_key(key)),
            Self::SetVersionstampedKey { key, offset, value } => {
                check_value(value).and_then(|()| check_key(key)).and_then(|()| check_stamp(key, *offset))
            }
            Self::SetVersionstampedValue { key, value, offset } => {
                check_value(value).and_then(|()| check_key(key)).and_then(|()| check_stamp(value, *offset))
            }
            Self::ClearRange(range) => check_key(&range.begin).and_then(|()| check_end(&range.end)),
            Self::Clear(key) | Self::Add(key, _) | Self::Max(key, _) | Self::Min(key, _) => check_key(key),
        }
    }
}

impl CommitRequest {
    /// Fails with `TooLarge` or `Invalid` if this commit breaks a rule that [`super::Transaction`] enforces.
    pub fn check(&self) -> Result<()> {
        self.mutations.iter().try_for_each(Mutation::check)?;
        let conflicts = self.read_conflicts.iter().chain(&self.write_conflicts);
        let conflicts = conflicts.map(|range| range.octets() + OVERHEAD_OCTETS);
        check_total(self.mutations.iter().map(Mutation::octets).chain(conflicts).sum())
    }
}

/// Checks the size of a whole transaction.
pub(crate) fn check_total(octets: usize) -> Result<()> {
    check_length("transaction", octets, TRANSACTION_OCTETS)
}

/// Checks a key that is read or written.
pub fn check_key(key: &[u8]) -> Result<()> {
    match key.first() {
        None => Err(Error::Invalid("empty key".into())),
        Some(&subspace::ENGINE) => Err(Error::Invalid("key in the engine's own subspace".into())),
        Some(_) => check_length("key", key.len(), KEY_OCTETS),
    }
}

/// Checks both bounds of a range to be read.
pub(crate) fn check_read(range: &KeyRange) -> Result<()> {
    check_end(&range.begin).and_then(|()| check_end(&range.end))
}

/// Checks a bound of a range. Unlike a key, a bound may equal the first key reserved for the engine.
fn check_end(end: &[u8]) -> Result<()> {
    check_end_length(end)?;
    match end {
        [subspace::ENGINE, _, ..] => Err(Error::Invalid("range into the engine's own subspace".into())),
        _ => Ok(()),
    }
}

/// A bound may be one octet longer than a key.
fn check_end_length(end: &[u8]) -> Result<()> {
    check_length("end of a range", end.len(), KEY_OCTETS + 1)
}

fn check_value(value: &[u8]) -> Result<()> {
    check_length("value", value.len(), VALUE_OCTETS)
}

fn check_stamp(octets: &[u8], offset: usize) -> Result<()> {
    match offset.checked_add(10) {
        Some(end) if end <= octets.len() => Ok(()),
        _ => Err(Error::Invalid("versionstamp outside of its key or value".into())),
    }
}

fn check_length(what: &str, octets: usize, bound: usize) -> Result<()> {
    if octets <= bound {
        return Ok(());
    }
    Err(Error::TooLarge(format!("{what} of {octets} octets, at most {bound}").into()))
}

impl Read {
    /// Fails if the key or range may not be read.
    pub fn check(&self) -> Result<()> {
        match self {
            Self::Key(key) => check_key(key),
            Self::Range(range, _) => check_read(range),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn engine_keys_cannot_be_read() {
        let all = KeyRange::new(&[0][..], &[subspace::ENGINE][..]);
        check_read(&all).expect("the largest range is valid");
        for end in [&[subspace::ENGINE, 0][..], &[subspace::ENGINE, b'z']] {
            let refused = check_read(&KeyRange::new(&[0][..], end));
            assert!(matches!(refused, Err(Error::Invalid(_))), "{refused:?}");
        }
    }

    #[test]
    fn invalid_or_oversized_commit_is_rejected() {
        let key = |length: usize| Bytes::from(vec![b'k'; length]);
        let of = |mutations: Vec<Mutation>| CommitRequest { mutations, ..CommitRequest::default() };
        let set = |key: Bytes, octets: usize| Mutation::Set(key, vec![0; octets].into());
        let clear = |begin: Bytes, end: Bytes| Mutation::ClearRange(KeyRange { begin, end });
        let allowed = [set(key(KEY_OCTETS), VALUE_OCTETS), clear(key(1), key(KEY_OCTETS + 1))];
        of(allowed.to_vec()).check().expect("the longest keys and values are valid");
        let invalid = [
            set(Bytes::new(), 1),
            set(Bytes::from_static(b"\xffa"), 1),
            Mutation::Add(Bytes::new(), 1),
            clear(Bytes::new(), key(1)),
            clear(key(1), Bytes::from_static(b"\xff\x01")),
            Mutation::SetVersionstampedKey { key: key(9), offset: 0, value: key(1) },
            Mutation::SetVersionstampedValue { key: key(1), offset: 1, value: key(10) },
        ];
        for mutation in invalid {
            let refused = of(vec![mutation.clone()]).check();
            assert!(matches!(refused, Err(Error::Invalid(_))), "{mutation:?}: {refused:?}");
        }
        let large = [
            of(vec![Mutation::Clear(key(70_000))]),
            of(vec![set(key(1), VALUE_OCTETS + 1)]),
            of(vec![clear(key(1), key(KEY_OCTETS + 2))]),
            of(vec![set(key(1), VALUE_OCTETS); 101]),
            CommitRequest {
                read_conflicts: vec![KeyRange::new("a", key(10_000_000))],
                ..CommitRequest::default()
            },
        ];
        for commit in large {
            let refused = commit.check();
            assert!(matches!(refused, Err(Error::TooLarge(_))), "{refused:?}");
        }
    }
}
