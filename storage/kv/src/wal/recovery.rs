//! Opens a log: reads its tail, and cuts off what is torn. Fails if synced data of the tail is lost.

use std::path::Path;

use sterna_storage_types::{Error, Result};

use super::file_system::FileSystem;
use super::scan::{Parse, first_record, recover};
use super::segment::{self, Recovered, SEGMENT_HEADER_OCTETS};
use super::segment_list::{Segment, SegmentList};
use super::synced_end::EndFile;
use super::writer::ActiveSegment;

/// Opens all segments, and recovers the last one that has entries and any that follows it. Segments that end
/// before the first required entry are not read. Changes no content.
pub(super) fn recover_all(
    files: &dyn FileSystem,
    folder: &Path,
    first_needed: u64,
    parse: Parse,
) -> Result<SegmentList> {
    let names = files.list(folder)?;
    let mut firsts: Vec<u64> = names.iter().filter_map(|name| segment::first_index_of(name)).collect();
    firsts.sort_unstable();
    let live_from = firsts.partition_point(|first| *first <= first_needed).saturating_sub(1);
    let mut segments = SegmentList {
        list: Vec::with_capacity(firsts.len()),
        first_index: first_needed,
        last_index: first_needed.saturating_sub(1),
        last_term: 0,
        truncations: 0,
    };
    let mut next = None;
    let mut has_entries = false;
    for (at, first_index) in firsts.iter().copied().enumerate().rev() {
        let file = files.open(&segment::path(folder, first_index), false)?;
        let mut opened = Segment::new(first_index, file.clone(), Vec::new(), file.length()?);
        if at < live_from {
            opened.keep_for_values();
        } else if has_entries && let Some(record) = first_record(&*file, first_index)? {
            opened.offsets.push(record.start as u32);
            opened.unscanned = Some(record.end as u64);
        } else {
            let Recovered { offsets, end, last_term, .. } = recover(&file, first_index, next, parse)?;
            if next.is_none() {
                segments.last_index = (first_index + offsets.len() as u64).saturating_sub(1);
            }
            segments.last_term = segments.last_term.max(last_term);
            has_entries |= !offsets.is_empty();
            opened = Segment::new(first_index, file, offsets, end);
        }
        if at == live_from {
            segments.first_index = first_index;
        }
        segments.list.push(opened);
        next = Some(first_index);
    }
    segments.list.reverse();
    Ok(segments)
}

/// Fails with `Corrupt` unless the log contains the entry, or ends directly before it.
pub(super) fn check_reaches(segments: &SegmentList, index: u64) -> Result<()> {
    let text = match segments.list.last() {
        None if index > 1 => format!("the log is empty, but must begin at entry {index}"),
        _ if segments.first_index > index => {
            format!("the file with entry {index} is missing before {}", segment::name(segments.first_index))
        }
        Some(last) if segments.last_index + 1 < index => {
            format!("{} ends before entry {}", segment::name(last.first_index), index - 1)
        }
        _ => return Ok(()),
    };
    Err(Error::Corrupt(text.into()))
}

/// Reopens the last segment. Before anything is appended, durably clears everything after the last record, so
/// that old data is never mistaken for an entry.
pub(super) fn reopen_last(
    system: &dyn FileSystem,
    folder: &Path,
    segment_octets: u64,
    segments: &mut SegmentList,
    end_file: &mut EndFile,
) -> Result<Option<ActiveSegment>> {
    let Some(last) = segments.list.last().filter(|last| !last.is_retained).cloned() else { return Ok(None) };
    if last.end < SEGMENT_HEADER_OCTETS as u64 {
        segments.list.pop();
        system.remove(&segment::path(folder, last.first_index))?;
        system.sync_folder(folder)?;
        return reopen_last(system, folder, segment_octets, segments, end_file);
    }
    let allocated = segment_octets.max(last.end);
    end_file.zero_tail(&*last.file, last.end, allocated)?;
    let Segment { first_index, file, end, .. } = last;
    Ok(Some(ActiveSegment { first_index, file, end, synced: end, allocated, needs_sync_marker: true }))
}
