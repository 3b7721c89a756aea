//! Identifies the sender of a delivery, to choose its source address and to count its deliveries.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use sterna_gateway_smtp::codec::ReversePath;

/// Hash of a reverse-path. The hash is the same on all nodes that run the same release.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct SenderKey(u64);

impl SenderKey {
    pub(super) fn of(sender: &ReversePath) -> Self {
        Self(BuildHasherDefault::<DefaultHasher>::default().hash_one(sender))
    }

    /// Returns the index that this sender gets among `count` choices; 0 if `count` is 0.
    pub(super) fn choose(self, count: usize) -> usize {
        (self.0 % count.max(1) as u64) as usize
    }
}
