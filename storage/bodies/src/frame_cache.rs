//! Cache of decrypted frames, with a limit on its memory.

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::cache_requests::CacheRequests;
use sterna_storage_types::{BodyId, Cache};

/// Estimated memory overhead of an entry, in octets.
const ENTRY_OCTETS: usize = 150;

/// Size of the bitmap that records which bodies were read in a scan. A scan reads many bodies once each, for
/// example to download or index a mailbox.
const SCANNED_BITS: usize = 1 << 20;

/// Policy for admitting a body to the cache after it was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    Always,
    /// Cache the body only if it was also read a short time ago. This way the first download or indexing of a
    /// mailbox neither evicts the bodies in use nor allocates cache memory.
    SecondRead,
}

/// Bitmap of the bodies that scans have read recently. Two bodies can map to the same bit, but the only
/// effect is that one of them is cached on its first read.
#[derive(Default)]
struct Scanned {
    /// Empty until the first scan.
    bits: Vec<u64>,
    count: usize,
}

impl Scanned {
    /// Records a body. Returns whether it was recorded already.
    fn record(&mut self, id: BodyId) -> bool {
        if self.bits.is_empty() || self.count >= SCANNED_BITS / 16 {
            *self = Self { bits: vec![0; SCANNED_BITS / 64], count: 0 };
        }
        // The last bits of an id are random.
        let position = u128::from_be_bytes(id.0) as usize % SCANNED_BITS;
        let word = &mut self.bits[position / 64];
        let bit = 1 << (position % 64);
        let was_set = *word & bit != 0;
        *word |= bit;
        self.count += usize::from(!was_set);
        was_set
    }
}

/// A decrypted frame.
#[derive(Clone)]
pub(crate) struct Frame {
    pub(crate) plain: Bytes,
    pub(crate) last: bool,
}

/// Cache of frames, keyed by body and frame number. Evicts the least useful frames.
pub(crate) struct FrameCache {
    frames: Cache<(BodyId, u32), Frame>,
    scanned: Mutex<Scanned>,
    requests: CacheRequests,
}

impl FrameCache {
    /// Creates a cache for at most this many octets.
    pub(crate) fn new(octets: u64) -> Self {
        let weigh = |_: &(BodyId, u32), frame: &Frame| (frame.plain.len() + ENTRY_OCTETS) as u32;
        let frames = Cache::builder().max_capacity(octets).weigher(weigh).build();
        Self { frames, scanned: Mutex::default(), requests: CacheRequests::new("bodies") }
    }

    pub(crate) fn frame(&self, id: BodyId, number: u32) -> Option<Frame> {
        self.requests.count(self.frames.get(&(id, number)))
    }

    pub(crate) fn contains(&self, id: BodyId, number: u32) -> bool {
        self.frames.contains_key(&(id, number))
    }

    /// Returns a whole body if it has a single frame and that frame is cached.
    pub(crate) fn whole(&self, id: BodyId) -> Option<Bytes> {
        let whole = self.frames.get(&(id, 0)).filter(|frame| frame.last);
        self.requests.count(whole).map(|frame| frame.plain)
    }

    /// Returns whether [`Self::whole`] would find nothing. Does not count as a request.
    pub(crate) fn lacks_whole(&self, id: BodyId) -> bool {
        self.frames.get(&(id, 0)).is_none_or(|frame| !frame.last)
    }

    pub(crate) fn insert(&self, id: BodyId, number: u32, frame: Frame) {
        self.frames.insert((id, number), frame);
    }

    /// Offers a single-frame body to the cache. `admission` decides whether the body is cached.
    pub(crate) fn offer(&self, id: BodyId, frame: &Frame, admission: Admission) {
        if admission == Admission::Always || self.scanned.lock().record(id) {
            self.insert(id, 0, frame.clone());
        }
    }

    pub(crate) fn clear(&self) {
        self.frames.invalidate_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scan_caches_body_at_second_read() {
        let cache = FrameCache::new(1 << 20);
        let id = BodyId::random();
        let frame = Frame { plain: Bytes::from_static(b"text"), last: true };
        cache.offer(id, &frame, Admission::SecondRead);
        assert_eq!(cache.whole(id), None);
        cache.offer(id, &frame, Admission::SecondRead);
        assert_eq!(cache.whole(id), Some(frame.plain));
    }
}
