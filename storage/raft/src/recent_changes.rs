//! The keys that the latest log entries have changed, as fingerprints. Voters keep them for the change feed,
//! and its readers keep them for watches that begin at an earlier version.

use std::collections::{BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use sterna_storage_kv::key::table_prefix;
use sterna_storage_kv::lsm::write_batch::WriteBatch;
use sterna_storage_kv::{KeyRange, Version};

use crate::codec::wire::wire_fields;

/// How long changes are kept: longer than a reader takes to move from a silent voter to another one.
const KEPT_TIME: Duration = Duration::from_secs(30);
/// Maximum size of the kept changes, in octets.
const KEPT_OCTETS: usize = 8 << 20;
/// Memory for the changes of a log entry or for a range, without the keys, in octets.
const OVERHEAD_OCTETS: usize = 80;

/// Returns a key's subspace, followed by 24 bits of its hash. If two keys share a fingerprint, a watch merely
/// completes without need.
pub(crate) fn fingerprint(key: &[u8]) -> u32 {
    subspace_bits(key) | crc32c::crc32c(key) >> 8
}

/// Returns the fingerprints that the keys of a range can have.
pub(crate) fn fingerprints_in(range: &KeyRange) -> RangeInclusive<u32> {
    let first = subspace_bits(&range.begin);
    first..=first.max(subspace_bits(&range.end)) | u32::MAX >> 8
}

fn subspace_bits(key: &[u8]) -> u32 {
    key.first().map_or(0, |subspace| u32::from(*subspace) << 24)
}

/// What one log entry has changed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ChangedKeys {
    /// Version of the entry's last transaction.
    pub(crate) version: Version,
    /// Of the written keys, and of their tables. A voter of 1.1 leaves out the tables.
    pub(crate) fingerprints: Vec<u32>,
    pub(crate) cleared: Vec<KeyRange>,
}

wire_fields!(ChangedKeys { version, fingerprints, cleared });

impl ChangedKeys {
    pub(crate) fn of(batch: &WriteBatch) -> Self {
        let mut fingerprints = Vec::with_capacity(batch.transactions.iter().map(Vec::len).sum());
        let mut cleared = Vec::new();
        let mut tables = BTreeSet::new();
        for write in batch.transactions.iter().flatten() {
            match write.target() {
                (key, None) => {
                    fingerprints.push(fingerprint(key));
                    tables.insert(table_prefix(key));
                }
                (begin, Some(end)) => cleared.push(KeyRange::new(begin.to_vec(), end.to_vec())),
            }
        }
        fingerprints.extend(tables.into_iter().map(fingerprint));
        Self { version: batch.last(), fingerprints, cleared }
    }

    pub(crate) fn may_include(&self, key: &[u8]) -> bool {
        self.fingerprints.contains(&fingerprint(key)) || self.cleared.iter().any(|range| range.contains(key))
    }

    /// Returns whether a key with one of these fingerprints may have changed.
    pub(crate) fn may_touch(&self, watched: &BTreeSet<u32>) -> bool {
        self.fingerprints.iter().any(|fingerprint| watched.contains(fingerprint))
            || self.cleared.iter().any(|range| watched.range(fingerprints_in(range)).next().is_some())
    }

    fn octets(&self) -> usize {
        let cleared: usize = self.cleared.iter().map(|range| OVERHEAD_OCTETS + range.octets()).sum();
        OVERHEAD_OCTETS + size_of_val(&self.fingerprints[..]) + cleared
    }
}

/// All changes after a version.
pub(crate) struct RecentChanges {
    floor: Version,
    entries: VecDeque<(Instant, ChangedKeys)>,
    octets: usize,
}

impl RecentChanges {
    /// Begins with the changes after `floor`.
    pub(crate) fn new(floor: Version) -> Self {
        Self { floor, entries: VecDeque::new(), octets: 0 }
    }

    /// Returns the version up to which the changes are known.
    pub(crate) fn newest(&self) -> Version {
        self.entries.back().map_or(self.floor, |(_, changed)| changed.version)
    }

    /// Adds the changes of the next log entry, and drops those beyond the limits.
    pub(crate) fn push(&mut self, changed: ChangedKeys, now: Instant) {
        self.octets += changed.octets();
        self.entries.push_back((now, changed));
        while let Some((at, oldest)) = self.entries.front()
            && (self.octets > KEPT_OCTETS || now.duration_since(*at) > KEPT_TIME)
        {
            self.octets -= oldest.octets();
            self.floor = oldest.version;
            self.entries.pop_front();
        }
    }

    /// Returns the changes after a version, or `None` if some of them were dropped.
    pub(crate) fn after(&self, version: Version) -> Option<impl Iterator<Item = &ChangedKeys>> {
        let first = self.entries.partition_point(|(_, changed)| changed.version <= version);
        (version >= self.floor).then(|| self.entries.range(first..).map(|(_, changed)| changed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_changes_are_reported_as_gap() {
        let changed = |version, keys| ChangedKeys {
            version: Version(version),
            fingerprints: vec![0; keys],
            cleared: Vec::new(),
        };
        let counts =
            |recent: &RecentChanges| [0, 1, 2, 3].map(|at| recent.after(Version(at)).map(Iterator::count));
        let now = Instant::now();
        let mut recent = RecentChanges::new(Version(1));
        recent.push(changed(2, 1), now);
        assert_eq!(counts(&recent), [None, Some(1), Some(0), Some(0)]);
        recent.push(changed(3, KEPT_OCTETS / 8), now + 2 * KEPT_TIME);
        assert_eq!(counts(&recent), [None, None, Some(1), Some(0)]);
        recent.push(changed(4, KEPT_OCTETS / 8), now + 2 * KEPT_TIME);
        assert_eq!(counts(&recent), [None, None, None, Some(1)]);
    }
}
