//! Caches the newest values of keys that are read often, such as the record and the counters of a mailbox.
//! A lookup in the tree searches every memtable and the filters of several tables, and costs many times more.
//!
//! The cache never changes the result of a read. Every write passes through it before the write's version
//! becomes readable, and each cached value knows from which version on it is valid.

use std::hash::BuildHasher;

use bytes::Bytes;
use foldhash::fast::RandomState;
use parking_lot::Mutex;
use sterna_storage_types::Result;

use super::values::StoredValue;

/// Maximum pairs in the cache of frequently read keys. The number also decides for how long a miss is remembered,
/// which must be longer than the pauses of an active account.
const VALUE_CACHE_PAIRS: usize = 32_768;
/// Maximum octets of a key and its value in that cache.
const VALUE_CACHE_PAIR_OCTETS: usize = 256;

/// A table in which each key has exactly one possible slot.
pub(super) struct ValueCache {
    hasher: RandomState,
    slots: Box<[Mutex<Slot>]>,
}

#[derive(Default)]
struct Slot {
    /// Last version that wrote any of the slot's keys.
    written: u64,
    /// Hash of the last key that was not found here. A key is cached at its second miss in a row, so that
    /// keys that are read only once evict nothing.
    missed: u64,
    pair: Option<Box<CachedPair>>,
}

struct CachedPair {
    key: Box<[u8]>,
    /// `None` if the key has no value.
    value: Option<Bytes>,
    /// The key has this value at all versions from this one on.
    since: u64,
}

impl ValueCache {
    pub(super) fn new() -> Self {
        Self::with_slots(VALUE_CACHE_PAIRS)
    }

    fn with_slots(count: usize) -> Self {
        Self { hasher: RandomState::default(), slots: (0..count).map(|_| Mutex::default()).collect() }
    }

    /// Returns the key's value at version `at`. Calls `load` if the value is not cached. All writes up to
    /// that version must have been applied, unless the caller is the thread that applies them.
    pub(super) fn get(
        &self,
        at: u64,
        key: &[u8],
        load: impl FnOnce() -> Result<Option<StoredValue>>,
    ) -> Result<Option<StoredValue>> {
        let (hash, slot) = self.slot(key);
        let is_frequent = {
            let mut slot = slot.lock();
            if let Some(pair) = slot.pair.as_ref().filter(|pair| pair.since <= at && *pair.key == *key) {
                return Ok(pair.value.clone().map(StoredValue::Inline));
            }
            std::mem::replace(&mut slot.missed, hash) == hash
        };
        let loaded = load()?;
        let value = match &loaded {
            None => None,
            Some(StoredValue::Inline(value)) => Some(value),
            Some(StoredValue::Place(_)) => return Ok(loaded),
        };
        if is_frequent && fits(key, value.map(|value| &value[..])) {
            let mut slot = slot.lock();
            // After a later write, the loaded value may no longer be the newest.
            if slot.written <= at {
                slot.pair = Some(Box::new(CachedPair { key: key.into(), value: value.cloned(), since: at }));
            }
        }
        Ok(loaded)
    }

    /// Notes that `version` has set the key, or has deleted it if `value` is `None`. The tree must already
    /// contain the write.
    pub(super) fn write(&self, version: u64, key: &[u8], value: Option<&[u8]>) {
        let mut slot = self.slot(key).1.lock();
        slot.written = version;
        match &mut slot.pair {
            Some(pair) if *pair.key != *key => {}
            Some(pair) if fits(key, value) => {
                (pair.value, pair.since) = (value.map(Bytes::copy_from_slice), version);
            }
            pair => *pair = None,
        }
    }

    fn slot(&self, key: &[u8]) -> (u64, &Mutex<Slot>) {
        let hash = self.hasher.hash_one(key);
        (hash, &self.slots[hash as usize % self.slots.len()])
    }
}

fn fits(key: &[u8], value: Option<&[u8]>) -> bool {
    key.len() + value.map_or(0, <[u8]>::len) <= VALUE_CACHE_PAIR_OCTETS
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn inline(value: &'static str) -> Option<StoredValue> {
        Some(StoredValue::Inline(value.into()))
    }

    #[test]
    fn key_is_cached_after_two_reads() {
        let cache = ValueCache::with_slots(1);
        for _ in 0..2 {
            cache.get(1, b"often", || Ok(inline("a"))).expect("loads");
        }
        assert_eq!(cache.get(1, b"once", || Ok(None)).expect("loads"), None);
        assert_eq!(cache.get(1, b"often", || panic!("not cached")).expect("cached"), inline("a"));
        cache.write(2, b"often", Some(b"b"));
        assert_eq!(cache.get(2, b"often", || panic!("not cached")).expect("cached"), inline("b"));
    }

    #[test]
    fn keys_of_active_accounts_are_cached_among_single_reads() {
        let cache = ValueCache::new();
        let mut single = 1_000_000u32..;
        let mut loads = 0;
        for _ in 0..6 {
            loads = 0;
            for key in 0..4_000u32 {
                let load = || {
                    loads += 1;
                    Ok(None)
                };
                cache.get(1, &key.to_be_bytes(), load).expect("loads");
                for key in single.by_ref().take(3) {
                    cache.get(1, &key.to_be_bytes(), || Ok(None)).expect("loads");
                }
            }
        }
        assert!(loads < 1_500, "{loads} of 4,000 keys were loaded in the last round");
    }

    #[test]
    fn value_overwritten_while_loading_is_not_cached() {
        let cache = ValueCache::with_slots(1);
        cache.get(1, b"key", || Ok(inline("old"))).expect("loads");
        let overtaken = || {
            cache.write(2, b"key", Some(b"new"));
            Ok(inline("old"))
        };
        assert_eq!(cache.get(1, b"key", overtaken).expect("loads"), inline("old"));
        assert_eq!(cache.get(2, b"key", || Ok(inline("new"))).expect("loads"), inline("new"));
    }

    proptest! {
        /// Each step writes a key, and then reads keys at versions that are up to three steps old.
        #[test]
        fn reads_equal_those_without_cache(steps in proptest::collection::vec(
            (0..4u8, 0..4usize, proptest::collection::vec((0..4u8, 0..4u64), 0..6)),
            1..40,
        )) {
            let cache = ValueCache::with_slots(2);
            let mut writes = Vec::new();
            for (version, (key, kind, reads)) in (1..).zip(steps) {
                let length = [None, Some(1), Some(2), Some(VALUE_CACHE_PAIR_OCTETS)][kind];
                let value = length.map(|length| Bytes::from(vec![version as u8; length]));
                cache.write(version, &[key], value.as_deref());
                writes.push((version, key, value));
                for (key, age) in reads {
                    let at = version.saturating_sub(age);
                    let last = writes.iter().rfind(|write| write.0 <= at && write.1 == key);
                    let load = || last.and_then(|write| write.2.clone()).map(StoredValue::Inline);
                    prop_assert_eq!(cache.get(at, &[key], || Ok(load())).expect("loads"), load());
                }
            }
        }
    }
}
