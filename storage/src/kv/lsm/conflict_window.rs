//! Conflict window: for each recently written key, records the version of the last write. It is used to
//! reject transactions that have read outdated values.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::kv::engine::{CommitRequest, Mutation, Version};
use crate::kv::range::KeyRange;
use crate::{Error, Result, limits};

/// Recent writes. Transactions with a read version before `floor` cannot be checked any more.
pub(crate) struct ConflictWindow {
    floor: u64,
    /// Last version that wrote each key.
    points: BTreeMap<Bytes, u64>,
    /// Written ranges, ascending by version.
    ranges: VecDeque<(u64, KeyRange)>,
    /// The keys that each version wrote, in ascending order of version.
    history: VecDeque<(u64, Vec<Bytes>)>,
}

impl ConflictWindow {
    /// Creates an empty window. The caller must record every write after version `floor` in it.
    pub(crate) fn new(floor: Version) -> Self {
        Self { floor: floor.0, points: BTreeMap::new(), ranges: VecDeque::new(), history: VecDeque::new() }
    }

    /// Fails with `Conflict` if anything that the transaction read has been written since its read version.
    /// Fails with `TooOld` if the read version is before `floor`.
    pub(crate) fn check(&self, commit: &CommitRequest) -> Result<()> {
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
        // The keys are copied, because in a request from another node, each key is a slice of the request's
        // buffer. Keeping the slice would keep that whole buffer in memory, including the values.
        let own = |key: &Bytes| Bytes::copy_from_slice(key);
        let own_range = |range: &KeyRange| KeyRange { begin: own(&range.begin), end: own(&range.end) };
        let mut keys = Vec::with_capacity(commit.mutations.len());
        for mutation in &commit.mutations {
            match mutation {
                Mutation::Set(key, _) | Mutation::Clear(key) => keys.push(own(key)),
                Mutation::Add(key, _) | Mutation::Max(key, _) | Mutation::Min(key, _) => keys.push(own(key)),
                Mutation::SetVersionstampedValue { key, .. } => keys.push(own(key)),
                Mutation::ClearRange(range) => self.ranges.push_back((version, own_range(range))),
                Mutation::SetVersionstampedKey { key, offset, .. } => {
                    self.ranges.push_back((version, stamped_range(&own(key), *offset)));
                }
            }
        }
        for range in &commit.write_conflicts {
            match range.as_key() {
                Some(key) => keys.push(own(key)),
                None => self.ranges.push_back((version, own_range(range))),
            }
        }
        for key in &keys {
            self.points.insert(key.clone(), version);
        }
        self.history.push_back((version, keys));
        while self.points.len() + self.ranges.len() > limits::CONFLICT_WINDOW_KEYS && self.history.len() > 1 {
            let oldest = self.history.front().map_or(self.floor, |(version, _)| *version);
            self.expire(Version(oldest));
        }
    }

    /// Drops writes up to `floor`. From now on, transactions with an earlier read version fail with `TooOld`.
    pub(crate) fn expire(&mut self, Version(floor): Version) {
        self.floor = self.floor.max(floor);
        while let Some((version, keys)) = self.history.pop_front_if(|(version, _)| *version <= floor) {
            for key in keys {
                if self.points.get(&key).is_some_and(|last| *last == version) {
                    self.points.remove(&key);
                }
            }
        }
        while self.ranges.pop_front_if(|(version, _)| *version <= floor).is_some() {}
    }

    /// Rolls back the versions later than `applied`. These versions were not committed and will be reused.
    /// Their keys stay in the window, but now count as written at `applied`, so a read at `applied` does not
    /// conflict. A read at an older version may conflict needlessly, because the window no longer knows when
    /// those keys were really last written.
    pub(crate) fn roll_back(&mut self, Version(applied): Version) {
        self.points.values_mut().for_each(|version| *version = applied.min(*version));
        self.ranges.iter_mut().for_each(|(version, _)| *version = applied.min(*version));
        self.history.iter_mut().for_each(|(version, _)| *version = applied.min(*version));
    }

    fn was_written(&self, range: &KeyRange, since: u64) -> bool {
        let point = match range.as_key() {
            Some(key) => self.points.get(key).is_some_and(|version| *version > since),
            None => {
                !range.is_empty()
                    && self
                        .points
                        .range::<Bytes, _>(&range.begin..&range.end)
                        .any(|(_, version)| *version > since)
            }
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
        assert!(window.points.is_empty() && window.history.is_empty());
    }

    #[test]
    fn reads_before_conflict_window_return_too_old() {
        let mut window = ConflictWindow::new(Version(0));
        window.record(Version(5), &commit(0, &[], &["b"]));
        window.expire(Version(5));
        assert!(matches!(window.check(&commit(4, &[], &[])), Err(Error::TooOld)));
        assert!(window.points.is_empty() && window.history.is_empty());
    }
}
