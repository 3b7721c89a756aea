//! Finds the keys that have many versions in the memtable, such as counters. An iterator of `lsm_tree` steps over
//! every version of a key, so a range read goes around these keys and looks each one up. Its result is the same
//! whichever keys are listed here.

use std::collections::BTreeSet;
use std::hash::BuildHasher;
use std::ops::Bound;

use bytes::Bytes;
use foldhash::fast::FixedState;
use parking_lot::{Mutex, RwLock};

use crate::range::KeyRange;

// Stepping over so many versions takes longer than opening another iterator. The number is a prime, so that keys that
// share a counter and are written in turn are all listed.
const HOT_WRITES: u8 = 61;
const COUNTERS: usize = 65_536;

/// The keys that were written often since the memtable was rotated. There is at most one for `HOT_WRITES` writes.
pub(super) struct HotKeys {
    // Numbers of writes, by the hash of the key.
    writes: Mutex<Vec<u8>>,
    keys: RwLock<BTreeSet<Bytes>>,
}

impl HotKeys {
    pub(super) fn new() -> Self {
        Self { writes: Mutex::new(vec![0; COUNTERS]), keys: RwLock::default() }
    }

    pub(super) fn count_write(&self, key: &[u8]) {
        let at = FixedState::default().hash_one(key) as usize % COUNTERS;
        let mut writes = self.writes.lock();
        writes[at] = (writes[at] + 1) % HOT_WRITES;
        if writes[at] == 0 {
            self.keys.write().insert(Bytes::copy_from_slice(key));
        }
    }

    pub(super) fn clear(&self) {
        self.writes.lock().fill(0);
        self.keys.write().clear();
    }

    /// Returns the first hot key of a range in the direction of a read, and the parts that are read before and after it.
    pub(super) fn split(&self, range: &KeyRange, reverse: bool) -> Option<(KeyRange, Bytes, KeyRange)> {
        if range.is_empty() {
            return None;
        }
        let keys = self.keys.read();
        let bounds = (Bound::Included(&range.begin[..]), Bound::Excluded(&range.end[..]));
        let mut within = keys.range::<[u8], _>(bounds);
        let first = if reverse { within.next_back() } else { within.next() };
        let key = first?.clone();
        let below = KeyRange::new(range.begin.clone(), key.clone());
        let above = range.clone().after(Some(&key[..]));
        Some(if reverse { (above, key, below) } else { (below, key, above) })
    }
}
