//! The scans that a voter holds for other nodes. Each keeps its version until its reader ends it or stops calling,
//! or the disk is nearly full.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_kv::durable_fs::disk_has_free;
use sterna_storage_kv::engine::{Chunk, PairScan, RANGE_CHUNK_OCTETS, RANGE_CHUNK_PAIRS, Version};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::range::KeyRange;
use sterna_storage_types::{Error, Result, spawn_blocking, spawn_detached};
use tokio::time::{Instant, sleep};

/// Scans that a voter holds for other nodes in one group. A backup needs one; the others may be abandoned.
const HELD_SCANS: usize = 8;
/// A scan ends after this time without a call, because it keeps old files on the disk.
pub(crate) const SCAN_IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// How often a voter checks whether a scan that it holds must end.
const SCAN_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The scans of one group, by the ids that their readers have chosen.
#[derive(Default)]
pub(crate) struct HeldScans(Mutex<HashMap<u64, Arc<HeldScan>>>);

struct HeldScan {
    scan: Mutex<PairScan>,
    /// Whether the reader has called since the last check.
    is_used: AtomicBool,
}

impl HeldScans {
    /// Holds a scan while the disk of `folder` has `reserve_octets` free, and returns its version.
    pub(crate) fn hold(
        self: &Arc<Self>,
        id: u64,
        scan: PairScan,
        folder: PathBuf,
        reserve_octets: u64,
    ) -> Result<Version> {
        let version = scan.version();
        let mut scans = self.0.lock();
        if scans.len() >= HELD_SCANS {
            return Err(Error::Overloaded("too many scans of other nodes".into()));
        }
        scans.insert(id, Arc::new(HeldScan { scan: Mutex::new(scan), is_used: AtomicBool::new(false) }));
        spawn_detached(end_when_due(Arc::downgrade(self), id, folder, reserve_octets));
        Ok(version)
    }

    /// Reads the first pairs of a range. Fails with `TooOld` if the scan has ended.
    pub(crate) async fn read(&self, id: u64, range: KeyRange) -> Result<Chunk> {
        let held = self.0.lock().get(&id).cloned().ok_or(Error::TooOld)?;
        held.is_used.store(true, Ordering::Relaxed);
        let range = KeyRange::new(range.begin, range.end.min(Bytes::from_static(&[subspace::ENGINE])));
        spawn_blocking(move || held.read(&range)).await.unwrap_or(Err(Error::Closed))
    }

    pub(crate) fn end(&self, id: u64) {
        self.0.lock().remove(&id);
    }

    pub(crate) fn end_all(&self) {
        self.0.lock().clear();
    }

    /// Returns whether a scan was used since the last call, or `None` if it has ended.
    fn take_use(&self, id: u64) -> Option<bool> {
        self.0.lock().get(&id).map(|held| held.is_used.swap(false, Ordering::Relaxed))
    }
}

impl HeldScan {
    /// Blocks the thread.
    fn read(&self, range: &KeyRange) -> Result<Chunk> {
        let mut scan = self.scan.lock();
        scan.seek(range);
        let mut pairs = Vec::new();
        let mut octets = 0;
        while pairs.len() < RANGE_CHUNK_PAIRS && octets < RANGE_CHUNK_OCTETS {
            let Some((key, value)) = scan.next().transpose()? else {
                return Ok(Chunk { pairs, more: false });
            };
            octets += key.len() + value.len();
            pairs.push((key, value));
        }
        Ok(Chunk { pairs, more: true })
    }
}

/// Ends a scan once it is idle, or the disk is nearly full. The scan itself checks the disk only while it reads pairs,
/// but a reader that waits for its backup target reads none.
async fn end_when_due(scans: Weak<HeldScans>, id: u64, folder: PathBuf, reserve_octets: u64) {
    let mut used_at = Instant::now();
    loop {
        sleep(SCAN_CHECK_INTERVAL).await;
        let Some(scans) = scans.upgrade() else { return };
        let Some(is_used) = scans.take_use(id) else { return };
        if is_used {
            used_at = Instant::now();
        }
        if used_at.elapsed() >= SCAN_IDLE_INTERVAL || !disk_has_free(&folder, reserve_octets) {
            scans.end(id);
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::engine::{Scan, WrittenRanges};

    use super::*;

    struct EmptyScan;

    impl Iterator for EmptyScan {
        type Item = Result<(Bytes, Bytes)>;

        fn next(&mut self) -> Option<Self::Item> {
            None
        }
    }

    impl Scan for EmptyScan {
        fn seek(&mut self, _: &KeyRange) {}

        fn version(&self) -> Version {
            Version(1)
        }

        fn written_since(&self, _: Version) -> WrittenRanges {
            Box::new(std::iter::empty())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn idle_reader_or_full_disk_ends_scan() {
        let folder = tempfile::tempdir().expect("a folder");
        let scans = Arc::new(HeldScans::default());
        for (id, reserve_octets) in [(1, 0), (2, 0), (3, u64::MAX)] {
            scans.hold(id, Box::new(EmptyScan), folder.path().to_owned(), reserve_octets).expect("holds");
        }
        let is_held = async |id: u64| scans.read(id, KeyRange::new("", "")).await.is_ok();
        for _ in 0..4 {
            sleep(SCAN_IDLE_INTERVAL / 2).await;
            assert_eq!([is_held(1).await, is_held(3).await], [true, false]);
        }
        assert!(!is_held(2).await);
    }
}
