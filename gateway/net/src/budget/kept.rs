//! Memory that sessions keep between their commands, such as the snapshots of open mailboxes.
//!
//! It is counted for each payer, apart from the pool of reservations: a session keeps it for hours, so no
//! message could wait for it. A part that several sessions keep counts once.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use sterna_storage_types::boxed;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Parts that a payer may load at once. The size of a part is known only when it is in memory.
const PARALLEL_LOADS: usize = 4;

/// The sessions of a payer would keep more than its share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the account's sessions keep too much memory (limits.session_octets)")]
pub struct KeepsTooMuch;

/// A piece of memory that sessions may share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeptPart {
    /// Identifies the part for as long as it is kept, such as its address.
    pub id: usize,
    /// Its present size.
    pub octets: usize,
}

/// What the sessions of one payer keep.
#[derive(Debug)]
pub(super) struct KeptShare {
    limit_octets: usize,
    /// The size of each part, and the number of sessions that keep it.
    parts: Mutex<HashMap<usize, (usize, usize)>>,
    loads: Arc<Semaphore>,
}

/// What one session keeps; released when dropped.
#[derive(Debug)]
pub struct Kept {
    share: Arc<KeptShare>,
    ids: Vec<usize>,
}

impl KeptShare {
    pub(super) fn new(limit_octets: usize) -> Arc<Self> {
        Arc::new(Self {
            limit_octets,
            parts: Mutex::default(),
            loads: Arc::new(Semaphore::new(PARALLEL_LOADS)),
        })
    }
}

fn release(ids: &mut Vec<usize>, parts: &mut HashMap<usize, (usize, usize)>) {
    for id in ids.drain(..) {
        if let Some((_, sessions)) = parts.get_mut(&id) {
            *sessions -= 1;
            if *sessions == 0 {
                parts.remove(&id);
            }
        }
    }
}

#[boxed]
impl Kept {
    pub(super) fn new(share: Arc<KeptShare>) -> Self {
        Self { share, ids: Vec::new() }
    }

    /// Waits until the payer may load another part. Hold the permit until the part is counted or dropped.
    pub async fn load_permit(&self) -> OwnedSemaphorePermit {
        Arc::clone(&self.share.loads).acquire_owned().await.expect("the semaphore is never closed")
    }

    /// Replaces what the session keeps. Fails if the payer then exceeds its share and the session has added to
    /// it. The session then counts as keeping nothing, and must drop its parts.
    ///
    /// The payer's two largest parts are free, so that one mailbox of any size can be open while it changes.
    pub fn set(&mut self, wanted: &[KeptPart]) -> Result<(), KeepsTooMuch> {
        let total = |parts: &HashMap<usize, (usize, usize)>| parts.values().map(|part| part.0).sum::<usize>();
        let mut parts = self.share.parts.lock();
        let before = total(&parts);
        let earlier: Vec<_> =
            wanted.iter().map(|part| parts.get(&part.id).map_or(0, |known| known.0)).collect();
        release(&mut self.ids, &mut parts);
        for part in wanted {
            let known = parts.entry(part.id).or_default();
            *known = (part.octets, known.1 + 1);
            self.ids.push(part.id);
        }
        let after = total(&parts);
        let two_largest = |(first, second): (usize, usize), part: &(usize, usize)| {
            (first.max(part.0), second.max(first.min(part.0)))
        };
        let (first, second) = parts.values().fold((0, 0), two_largest);
        if after > before && after - first - second > self.share.limit_octets {
            // The other sessions that keep a grown part must notice its growth too.
            for (part, octets) in wanted.iter().zip(earlier) {
                parts.entry(part.id).and_modify(|known| known.0 = octets);
            }
            release(&mut self.ids, &mut parts);
            return Err(KeepsTooMuch);
        }
        Ok(())
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        release(&mut self.ids, &mut self.share.parts.lock());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kept_parts_count_once_and_largest_fit() {
        let share = KeptShare::new(10);
        let keep = |id, octets| {
            let mut kept = Kept::new(Arc::clone(&share));
            kept.set(&[KeptPart { id, octets }]).map(|()| kept)
        };
        let _largest = [keep(1, 1000).expect("free"), keep(2, 1000).expect("free")];
        let shared = [keep(3, 10).expect("fits"), keep(3, 10).expect("counts once")];
        assert!(keep(4, 1).is_err());
        drop(shared);
        let mut grown = [keep(4, 10).expect("released"), keep(4, 10).expect("counts once")];
        for kept in &mut grown {
            assert!(kept.set(&[KeptPart { id: 4, octets: 11 }]).is_err());
        }
        assert!(keep(5, 10).is_ok());
    }
}
