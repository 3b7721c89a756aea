//! Conflict window: remembers which keys were written recently, and at which version. It is used to reject
//! transactions that have read outdated values.

use std::collections::VecDeque;

use bytes::Bytes;
use sterna_storage_types::{Error, Result};

use super::written_keys::WrittenKeys;
use crate::engine::{CommitRequest, Mutation, Version};
use crate::range::KeyRange;

/// Maximum writes in the conflict window, about 150 octets each. Beyond it the oldest versions are dropped
/// early, and transactions that read at them fail with `TooOld`.
const CONFLICT_WINDOW_KEYS: usize = 150_000;

/// A generation with this many keys takes no further commits.
const GENERATION_KEYS: usize = CONFLICT_WINDOW_KEYS / 16;

/// Recent writes. Transactions with a read version before `floor` cannot be checked any more.
pub(crate) struct ConflictWindow {
    floor: u64,
    /// Written keys, in generations that ascend by version. A generation is dropped as a whole, which costs
    /// much less than removing its keys one by one.
    generations: VecDeque<WrittenKeys>,
    /// Written ranges, ascending by version.
    ranges: VecDeque<(u64, KeyRange)>,
}

impl ConflictWindow {
    /// Creates an empty window. The caller must record every write after version `floor` in it.
    pub(crate) fn new(floor: Version) -> Self {
        Self { floor: floor.0, generations: VecDeque::new(), ranges: VecDeque::new() }
    }

    /// Fails with `Conflict` if anything that the transaction read has been written since its read version.
    /// Fails with `TooOld` if the read version is before `floor`.
    pub(crate) fn check(&mut self, commit: &CommitRequest) -> Result<()> {
        let Some(Version(read)) = commit.read_version else { return Ok(()) };
        if read < self.floor {
            return Err(Error::TooOld);
        }
        if commit.read_conflicts.iter().any(|range| self.was_written(range, read)) {
            return Err(Error::Conflict);
        }
        Ok(())
    }

    /// Adds the writes of a transaction that passed the check.
    pub(crate) fn record(&mut self, Version(version): Version, commit: &CommitRequest) {
        // The ranges are copied, because in a request from another node, each key is a slice of the request's
        // buffer. Keeping the slice would keep that whole buffer in memory, including the values.
        let own = |key: &Bytes| Bytes::copy_from_slice(key);
        let own_range = |range: &KeyRange| KeyRange { begin: own(&range.begin), end: own(&range.end) };
        let mut keys = self.generations.pop_back_if(|last| last.len() < GENERATION_KEYS).unwrap_or_default();
        for mutation in &commit.mutations {
            match mutation {
                Mutation::Set(key, _)
                | Mutation::Clear(key)
                | Mutation::Add(key, _)
                | Mutation::Max(key, _)
                | Mutation::Min(key, _)
                | Mutation::SetVersionstampedValue { key, .. } => keys.push(version, key),
                Mutation::ClearRange(range) => self.ranges.push_back((version, own_range(range))),
                Mutation::SetVersionstampedKey { key, offset, .. } => {
                    self.ranges.push_back((version, stamped_range(&own(key), *offset)));
                }
            }
        }
        for range in &commit.write_conflicts {
            match range.as_key() {
                Some(key) => keys.push(version, key),
                None => self.ranges.push_back((version, own_range(range))),
            }
        }
        if keys.len() > 0 {
            self.generations.push_back(keys);
        }
        self.keep_within_limit(version);
    }

    /// Drops the oldest writes while there are too many, but none of version `newest`.
    fn keep_within_limit(&mut self, newest: u64) {
        while self.len() > CONFLICT_WINDOW_KEYS {
            let keys = self.generations.front().map(WrittenKeys::last_version);
            let range = self.ranges.front().map(|(version, _)| *version);
            match keys.into_iter().chain(range).min() {
                Some(oldest) if oldest < newest => self.expire(Version(oldest)),
                _ => return,
            }
        }
    }

    /// Returns the number of keys and ranges.
    fn len(&self) -> usize {
        self.generations.iter().map(WrittenKeys::len).sum::<usize>() + self.ranges.len()
    }

    /// Drops writes up to `floor`. From now on, transactions with an earlier read version fail with `TooOld`.
    pub(crate) fn expire(&mut self, Version(floor): Version) {
        self.floor = self.floor.max(floor);
        while self.generations.pop_front_if(|keys| keys.last_version() <= floor).is_some() {}
        while self.ranges.pop_front_if(|(version, _)| *version <= floor).is_some() {}
    }

    /// Rolls back the versions later than `applied`. These versions were not committed and will be reused.
    /// Their keys stay in the window, but now count as written at `applied`, so a read at `applied` does not
    /// conflict. A read at an older version may conflict needlessly, because the window no longer knows when
    /// those keys were really last written.
    pub(crate) fn roll_back(&mut self, Version(applied): Version) {
        // A full window may have dropped uncommitted writes. A read at `applied` does not depend on them.
        self.floor = self.floor.min(applied);
        self.generations.iter_mut().for_each(|keys| keys.limit_versions(applied));
        self.ranges.iter_mut().for_each(|(version, _)| *version = applied.min(*version));
    }

    fn was_written(&mut self, range: &KeyRange, since: u64) -> bool {
        let mut generations =
            self.generations.iter_mut().rev().take_while(|keys| keys.last_version() > since);
        let point = match range.as_key() {
            Some(key) => generations.any(|keys| keys.has_key(key, since)),
            None => !range.is_empty() && generations.any(|keys| keys.has_key_in(range, since)),
        };
        let recent = self.ranges.iter().rev().take_while(|(version, _)| *version > since);
        point || recent.map(|(_, written)| written).any(|written| written.overlaps(range))
    }
}

/// Returns the range of all keys that a versionstamped key can become. Any read that overlaps this range
/// conflicts with the write.
fn stamped_range(key: &Bytes, offset: usize) -> KeyRange {
    let mut end = key[..offset].to_vec();
    end.extend_from_slice(&[0xff; 11]);
    KeyRange::new(key.slice(..offset), end)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(read: u64, reads: &[KeyRange], writes: &'static [&'static str]) -> CommitRequest {
        let set = |key: &&'static str| Mutation::Set(Bytes::from_static(key.as_bytes()), Bytes::new());
        CommitRequest {
            read_version: Some(Version(read)),
            read_conflicts: reads.to_vec(),
            write_conflicts: Vec::new(),
            mutations: writes.iter().map(set).collect(),
        }
    }

    #[test]
    fn only_reads_before_write_conflict() {
        let mut window = ConflictWindow::new(Version(0));
        window.record(Version(5), &commit(0, &[], &["b"]));
        let key = [KeyRange::key(b"b")];
        let range = [KeyRange::new("a", "c")];
        assert!(matches!(window.check(&commit(4, &key, &[])), Err(Error::Conflict)));
        assert!(matches!(window.check(&commit(4, &range, &[])), Err(Error::Conflict)));
        assert!(window.check(&commit(5, &key, &[])).is_ok());
        assert!(window.check(&commit(4, &[KeyRange::new("c", "d")], &[])).is_ok());
    }

    #[test]
    fn reverted_commit_conflicts_only_with_older_reads() {
        let mut window = ConflictWindow::new(Version(0));
        window.record(Version(5), &commit(0, &[], &["b"]));
        window.record(Version(6), &commit(0, &[], &["b", "c"]));
        window.roll_back(Version(5));
        let keys = [KeyRange::key(b"b"), KeyRange::new("c", "d")];
        assert!(window.check(&commit(5, &keys, &[])).is_ok());
        assert!(matches!(window.check(&commit(4, &keys, &[])), Err(Error::Conflict)));
        window.expire(Version(5));
        assert_eq!(window.len(), 0);
    }

    #[test]
    fn reverted_huge_commit_leaves_window_usable() {
        let mut window = ConflictWindow::new(Version(4));
        let mut huge = commit(4, &[], &[]);
        let clear = |key: usize| Mutation::Clear(Bytes::copy_from_slice(&key.to_be_bytes()));
        huge.mutations = (0..CONFLICT_WINDOW_KEYS).map(clear).collect();
        window.record(Version(5), &huge);
        window.record(Version(6), &commit(4, &[], &["b"]));
        window.roll_back(Version(4));
        assert!(window.check(&commit(4, &[KeyRange::key(b"b")], &[])).is_ok());
    }

    #[test]
    fn reads_before_conflict_window_return_too_old() {
        let mut window = ConflictWindow::new(Version(0));
        window.record(Version(5), &commit(0, &[], &["b"]));
        window.expire(Version(5));
        assert!(matches!(window.check(&commit(4, &[], &[])), Err(Error::TooOld)));
        assert_eq!(window.len(), 0);
    }

    #[test]
    fn full_window_drops_only_oldest_writes() {
        let mut window = ConflictWindow::new(Version(0));
        window.record(Version(1), &commit(0, &[], &["a"]));
        let newest = 2 * CONFLICT_WINDOW_KEYS as u64;
        let middle = newest - CONFLICT_WINDOW_KEYS as u64 / 2;
        for version in 2..=newest {
            window.record(Version(version), &commit(0, &[], if version == middle { &["a"] } else { &["z"] }));
        }
        assert!(window.len() <= CONFLICT_WINDOW_KEYS);
        for read in [[KeyRange::key(b"a")], [KeyRange::new("a", "c")]] {
            assert!(matches!(window.check(&commit(0, &read, &[])), Err(Error::TooOld)));
            assert!(matches!(window.check(&commit(middle - 1, &read, &[])), Err(Error::Conflict)));
            assert!(window.check(&commit(middle, &read, &[])).is_ok());
        }
    }
}
