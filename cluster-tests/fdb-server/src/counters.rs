//! Counts what clients ask of the database.

use crate::protocol::{Commit, Mutation, Pairs};

/// Requests since the counters were reset.
#[derive(Debug, Clone, Default)]
pub struct Counters {
    /// Requests for a read version with batch priority.
    pub batch_versions: u64,
    /// Reads of a key or a range.
    pub reads: u64,
    /// Size of the largest commit, in octets.
    pub largest_commit: usize,
    /// For each range of keys: the mutations.
    pub writes: Vec<u64>,
    /// For each range of keys: the octets of the mutations.
    pub written_octets: Vec<u64>,
    /// First key of each range after the first.
    boundaries: Vec<Vec<u8>>,
}

impl Counters {
    /// Returns counters for this many ranges, which have equal parts of the octets of `stored`.
    pub(crate) fn for_ranges(stored: &Pairs, ranges: usize) -> Self {
        let total: usize = stored.iter().map(|(key, value)| key.len() + value.len()).sum();
        let mut boundaries = Vec::new();
        let mut passed = 0;
        for (key, value) in stored {
            if passed * ranges >= total * (boundaries.len() + 1) {
                boundaries.push(key.clone());
            }
            passed += key.len() + value.len();
        }
        Self { writes: vec![0; ranges], written_octets: vec![0; ranges], boundaries, ..Self::default() }
    }

    /// Counts a commit, which has this versionstamp.
    pub(crate) fn add_commit(&mut self, commit: &Commit, stamp: [u8; 10]) {
        self.largest_commit = self.largest_commit.max(commit.octets());
        for mutation in &commit.mutations {
            let (key, value) = mutation.parts();
            let mut key = key.to_vec();
            if let Mutation::StampedKey(_, at, _) = *mutation {
                key[at..at + stamp.len()].copy_from_slice(&stamp);
            }
            let range = self.boundaries.partition_point(|boundary| *boundary <= key);
            self.writes[range] += 1;
            self.written_octets[range] += (key.len() + value.len()) as u64;
        }
    }
}
