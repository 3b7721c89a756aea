//! Finds and checks the records of a segment's file. A finished segment is scanned only when one of its entries is
//! needed, because a log that is kept for lagging voters can have gigabytes.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::RwLock;
use sterna_storage_types::{Error, Result};

use super::file_system::File;
use super::segment::{self, Recovered};
use super::segment_list::{Segment, SegmentList};

/// Octets that are read of a finished segment to find its first record, which may follow some sync markers.
const HEAD_OCTETS: usize = 512;

/// [`segment::recover`] or [`segment::recover_shortened`].
pub(super) type Parse = fn(&[u8], u64, bool) -> Result<Recovered>;

/// Returns where the first record of a finished segment is, or `None` if only a scan can find out.
pub(super) fn first_record(file: &dyn File, first_index: u64) -> Result<Option<Range<usize>>> {
    let mut octets = [0; HEAD_OCTETS];
    let read = file.read_at(&mut octets, 0)?;
    Ok(segment::first_record(&octets[..read], first_index))
}

/// Scans the segment of this entry, unless that is done already. Appends do not wait for the scan.
pub(super) fn scan_segment_of(segments: &RwLock<SegmentList>, index: u64) -> Result<()> {
    let unscanned = segments.read().unscanned_with(index);
    let Some((Segment { first_index, file, .. }, next)) = unscanned else { return Ok(()) };
    let recovered = recover(&file, first_index, Some(next), segment::recover);
    let mut segments = segments.write();
    // The file may have been purged meanwhile, or scanned by another thread and then truncated.
    let found = segments.list.iter_mut().find(|segment| segment.first_index == first_index);
    if let Some(found) = found.filter(|found| found.unscanned.is_some()) {
        let Recovered { offsets, end, .. } = recovered?;
        *found = Segment::new(first_index, file, offsets, end);
    }
    Ok(())
}

/// Recovers one segment. `next` is the first index of the following one. Rewrites unsynced records of the last
/// segment, because after a failed sync the kernel treats their pages as clean and never writes them back.
/// The caller then syncs the records.
pub(super) fn recover(
    file: &Arc<dyn File>,
    first_index: u64,
    next: Option<u64>,
    parse: Parse,
) -> Result<Recovered> {
    let mut octets = vec![0; file.length()? as usize];
    file.read_at(&mut octets, 0)?;
    let recovered = parse(&octets, first_index, next.is_none())?;
    let after = first_index + recovered.offsets.len() as u64;
    match next {
        None => {
            file.write_at(&octets[recovered.synced as usize..recovered.end as usize], recovered.synced)?
        }
        Some(next) if next == after => {}
        Some(next) => {
            let [short, missing] = [first_index, after].map(segment::name);
            let gap =
                format!("gap in the log before entry {next}: {short} ends early, or {missing} is missing");
            return Err(Error::Corrupt(gap.into()));
        }
    }
    Ok(recovered)
}
