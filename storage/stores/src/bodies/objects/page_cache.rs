//! Reads files on the calling thread if the kernel has them in memory. That saves two switches between
//! threads, which can take longer than the read itself.

use std::io::IoSliceMut;
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::path::Path;

use bytes::Bytes;
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags};
use rustix::io::{Errno, ReadWriteFlags};

/// Longest read from the page cache that runs on a thread of the runtime, in octets.
const PAGE_CACHE_READ_OCTETS: u64 = 1024 * 1024;

/// Magic numbers of ext4, XFS and Btrfs. On a network file system, even opening a cached file can block.
const LOCAL_FILE_SYSTEMS: [u32; 3] = [0xEF53, 0x5846_5342, 0x9123_683E];

/// Returns whether [`read`] can be used in this folder. It needs a local file system and Linux 5.12.
pub(super) fn is_supported(folder: &Path) -> bool {
    rustix::fs::statfs(folder).is_ok_and(|found| LOCAL_FILE_SYSTEMS.contains(&(found.f_type as u32)))
        && matches!(open(folder), Ok(_) | Err(Errno::AGAIN))
}

/// Opens a file. Fails with `AGAIN` if its path is not in the kernel's cache.
fn open(path: &Path) -> rustix::io::Result<OwnedFd> {
    rustix::fs::openat2(CWD, path, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty(), ResolveFlags::CACHED)
}

/// Reads ranges of a file. Returns `None` if that would need the disk or take long, and after any error.
pub(super) fn read(path: &Path, ranges: &[Range<u64>]) -> Option<Vec<Bytes>> {
    let length_of = |range: &Range<u64>| range.end.saturating_sub(range.start);
    if ranges.iter().map(length_of).sum::<u64>() > PAGE_CACHE_READ_OCTETS {
        return None;
    }
    let file = open(path).ok()?;
    let read = |range: &Range<u64>| {
        let mut octets = vec![0; length_of(range) as usize];
        let buffers = &mut [IoSliceMut::new(&mut octets)];
        let length = rustix::io::preadv2(&file, buffers, range.start, ReadWriteFlags::NOWAIT).ok()?;
        (length == octets.len()).then(|| octets.into())
    };
    ranges.iter().map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_ranges_are_returned() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("file");
        std::fs::write(&path, "0123456789").expect("writes");
        if is_supported(folder.path()) {
            assert_eq!(read(&path, &[1..3, 8..10]), Some(vec![Bytes::from("12"), Bytes::from("89")]));
        }
        assert_eq!(read(&path, &[1..3, 8..11]), None);
        assert_eq!(read(&folder.path().join("missing"), &[1..3, 8..10]), None);
    }
}
