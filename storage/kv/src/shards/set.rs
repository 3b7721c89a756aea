//! The 256 shards, and the node that owns each. Nodes of different releases must agree on these functions.

use sterna_storage_types::AccountId;

/// One of the parts into which each kind of background work is divided.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shard(pub u8);

impl Shard {
    /// Returns all shards.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..=u8::MAX).map(Self)
    }

    /// Returns the shard of an account's work.
    pub fn of_account(account: AccountId) -> Self {
        Self(account.0 as u8)
    }

    /// Returns the shard of a key that ends with a random id.
    pub fn of_id(key: &[u8]) -> Self {
        Self(key.last().copied().unwrap_or(0))
    }

    /// Returns the shard of a job that is not divided.
    pub fn of_job(name: &str) -> Self {
        Self(crc32c::crc32c(name.as_bytes()) as u8)
    }

    /// Chooses the owner by rendezvous hashing: a node that comes or goes moves only its own shards.
    pub(super) fn owner(self, nodes: impl Iterator<Item = u64>) -> Option<u64> {
        nodes.max_by_key(|node| mix(mix(*node) ^ u64::from(self.0)))
    }
}

/// The finalizer of SplitMix64.
fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ bits >> 31
}

/// A set of shards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ShardSet([u64; 4]);

impl ShardSet {
    /// All shards.
    pub const ALL: Self = Self([u64::MAX; 4]);

    /// Returns the shards that `node` owns if it shares them with `others`, which may include it.
    pub fn of_node(node: u64, others: &[u64]) -> Self {
        Shard::all().filter(|shard| shard.owner(others.iter().copied().chain([node])) == Some(node)).collect()
    }

    /// Returns whether the shard is in the set.
    pub fn contains(self, Shard(number): Shard) -> bool {
        self.0[usize::from(number / 64)] >> (number % 64) & 1 == 1
    }

    /// Returns whether the account's shard is in the set.
    pub fn has_account(self, account: AccountId) -> bool {
        self.contains(Shard::of_account(account))
    }

    /// Returns whether the set has no shard.
    pub fn is_empty(self) -> bool {
        self == Self::default()
    }

    /// Returns the shards in ascending order.
    pub fn iter(self) -> impl Iterator<Item = Shard> {
        Shard::all().filter(move |shard| self.contains(*shard))
    }
}

impl FromIterator<Shard> for ShardSet {
    fn from_iter<I: IntoIterator<Item = Shard>>(shards: I) -> Self {
        let mut set = Self::default();
        for Shard(number) in shards {
            set.0[usize::from(number / 64)] |= 1 << (number % 64);
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_nodes_get_similar_and_stable_shares() {
        for first in 1..200 {
            let nodes = first..first + 5;
            for node in nodes.clone() {
                let owned: ShardSet =
                    Shard::all().filter(|shard| shard.owner(nodes.clone()) == Some(node)).collect();
                assert!((25..80).contains(&owned.iter().count()), "node {node} of {nodes:?}");
                assert!(
                    node == first
                        || owned.iter().all(|shard| shard.owner(nodes.clone().skip(1)) == Some(node))
                );
            }
        }
    }
}
