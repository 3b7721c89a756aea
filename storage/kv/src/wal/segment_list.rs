//! The log's files, and where each entry's record is in them. Shared by the writer and readers.

use std::sync::Arc;

use bytes::Bytes;
use sterna_storage_types::{Error, Result};

use super::file_system::File;
use super::record::{Entry, HEADER_OCTETS, Header};
use super::segment::name;
use crate::damage::DAMAGED_RECORD;

/// The log's files, shared with readers.
pub(super) struct SegmentList {
    /// The files, ascending by first index. The last file is the active one.
    pub(super) list: Vec<Segment>,
    /// Index of the first entry that is not purged.
    pub(super) first_index: u64,
    pub(super) last_index: u64,
    pub(super) last_term: u64,
    /// How often the log was truncated since it was opened.
    pub(super) truncations: u64,
}

/// A file of the log.
#[derive(Clone)]
pub(super) struct Segment {
    pub(super) first_index: u64,
    pub(super) file: Arc<dyn File>,
    /// Offset of each record; empty for a file that is kept only for separated values.
    pub(super) offsets: Vec<u32>,
    /// End of the last record.
    pub(super) end: u64,
    /// Whether the file is kept only for separated values.
    pub(super) is_retained: bool,
    /// The end of the first record, for a finished file that has not been scanned since the log was opened.
    /// `offsets` then has only that record, and `end` is the length of the file.
    pub(super) unscanned: Option<u64>,
}

impl Segment {
    /// Returns a file in which the offsets of all records are known.
    pub(super) fn new(first_index: u64, file: Arc<dyn File>, offsets: Vec<u32>, end: u64) -> Self {
        Self { first_index, file, offsets, end, is_retained: false, unscanned: None }
    }

    /// Keeps the file only for its separated values.
    pub(super) fn keep_for_values(&mut self) {
        self.is_retained = true;
        self.offsets = Vec::new();
        self.unscanned = None;
    }
}

/// Location of an entry's record.
pub(super) struct RecordLocation {
    /// Index of the file's first entry, which is also the file's name.
    pub(super) segment: u64,
    /// Offset of the record in the file.
    pub(super) begin: u64,
    index: u64,
    file: Arc<dyn File>,
    end: u64,
}

impl SegmentList {
    /// Returns the location of an entry's record. Fails with `NotFound` if it was purged or is not written
    /// yet, or if its file must be scanned first.
    pub(super) fn locate(&self, index: u64) -> Result<RecordLocation> {
        let missing = || Error::NotFound(format!("log entry {index}").into());
        let after = self.list.partition_point(|segment| segment.first_index <= index);
        let segment = after.checked_sub(1).and_then(|at| self.list.get(at)).ok_or_else(missing)?;
        let place = (index - segment.first_index) as usize;
        let begin = u64::from(*segment.offsets.get(place).ok_or_else(missing)?);
        let last_end = segment.unscanned.unwrap_or(segment.end);
        let end = segment.offsets.get(place + 1).map_or(last_end, |next| u64::from(*next));
        Ok(RecordLocation { segment: segment.first_index, begin, index, file: segment.file.clone(), end })
    }

    /// If the entry's file has not been scanned, returns that file and the first index of the next one.
    pub(super) fn unscanned_with(&self, index: u64) -> Option<(Segment, u64)> {
        let after = self.list.partition_point(|segment| segment.first_index <= index);
        let segment = self.list.get(after.checked_sub(1)?).filter(|segment| segment.unscanned.is_some())?;
        Some((segment.clone(), self.list.get(after)?.first_index))
    }

    /// Returns an entry's term; 0 for the position before the first entry.
    pub(super) fn term_of(&self, index: u64) -> Result<u64> {
        if index < self.first_index { Ok(0) } else { Ok(self.locate(index)?.read()?.term) }
    }
}

impl RecordLocation {
    /// Reads the entry. Fails with `Corrupt` if a different record is at this location.
    pub(super) fn read(&self) -> Result<Entry> {
        let Self { index, begin, end, .. } = *self;
        let mut octets = vec![0; (end - begin) as usize];
        let read = self.file.read_at(&mut octets, begin)?;
        match Header::read(&octets).filter(|header| read == octets.len() && header.checks(&octets)) {
            Some(Header { term, length, index: found, .. }) if found == index => {
                // A sync marker may follow the record.
                octets.truncate(HEADER_OCTETS + length);
                Ok(Entry { index, term, payload: Bytes::from(octets).slice(HEADER_OCTETS..) })
            }
            _ => Err(Error::Corrupt(
                format!("{DAMAGED_RECORD} of log entry {index} in {}", name(self.segment)).into(),
            )),
        }
    }
}
