//! Checks the records of a segment's file while the log is in use, one record at a time.

use std::io::{self, ErrorKind, Read};

use super::record::{HEADER_OCTETS, Header, SYNC_MARKER};
use super::segment::{self, LOG_ENTRY_OCTETS, SEGMENT_HEADER_OCTETS};
use super::segment_list::SegmentList;
use crate::disk_reader::READ_OCTETS;

/// The check of the records that a segment had when the check began.
pub(crate) struct SegmentCheck {
    first_index: u64,
    /// The end of the last record, or of the zeros behind it.
    end: u64,
    /// The index behind the last entry. It is unknown for a file that is kept only for its values.
    end_index: Option<u64>,
    truncations: u64,
    offset: u64,
    next_index: u64,
    is_in_zeros: bool,
}

impl SegmentCheck {
    /// Returns `None` if the log has no such file.
    pub(super) fn new(segments: &SegmentList, first_index: u64) -> Option<Self> {
        let at = segments.list.iter().position(|segment| segment.first_index == first_index)?;
        let next = segments.list.get(at + 1).map_or(segments.last_index + 1, |next| next.first_index);
        Some(Self {
            first_index,
            end: segments.list[at].end,
            end_index: (!segments.list[at].is_retained).then_some(next),
            truncations: segments.truncations,
            offset: 0,
            next_index: first_index,
            is_in_zeros: false,
        })
    }

    /// Returns whether the log still has the file, and has overwritten no record since the check began.
    pub(super) fn is_current(&self, segments: &SegmentList) -> bool {
        segments.truncations == self.truncations
            && segments.list.iter().any(|segment| segment.first_index == self.first_index)
    }

    /// Checks the next records, and returns their size; `None` at the end. Damage is an error of the kind
    /// `InvalidData` or `UnexpectedEof`.
    pub(crate) fn step(&mut self, file: &mut dyn Read) -> io::Result<Option<u64>> {
        let begin = self.offset;
        if begin == 0 {
            if read(file, SEGMENT_HEADER_OCTETS)? != segment::header(self.first_index) {
                return Err(self.damaged("damaged file header"));
            }
            self.offset = SEGMENT_HEADER_OCTETS as u64;
        } else if begin >= self.end {
            let is_whole = self.end_index.is_none_or(|index| index == self.next_index);
            return if is_whole { Ok(None) } else { Err(self.damaged("missing entries")) };
        }
        while self.offset < self.end && self.offset - begin < READ_OCTETS as u64 {
            self.offset += self.check_next(file)? as u64;
        }
        Ok(Some(self.offset - begin))
    }

    /// Checks one record, or some of the zeros behind the last one. Returns how much it has read.
    fn check_next(&mut self, file: &mut dyn Read) -> io::Result<usize> {
        let wanted = if self.is_in_zeros { READ_OCTETS } else { HEADER_OCTETS };
        let mut record = read(file, (self.end - self.offset).min(wanted as u64) as usize)?;
        if record.iter().all(|octet| *octet == 0) {
            self.is_in_zeros = true;
            return Ok(record.len());
        }
        let header = Header::read(&record).filter(|header| {
            let is_expected = header.index == SYNC_MARKER || header.index == self.next_index;
            is_expected && header.length <= LOG_ENTRY_OCTETS && header.header_is_valid(&record)
        });
        let header = header.filter(|_| !self.is_in_zeros).ok_or_else(|| self.damaged("damaged record"))?;
        record.resize(HEADER_OCTETS + header.length, 0);
        file.read_exact(&mut record[HEADER_OCTETS..])?;
        if !header.checks(&record) {
            return Err(self.damaged("damaged record"));
        }
        self.next_index += u64::from(header.index != SYNC_MARKER);
        Ok(record.len())
    }

    fn damaged(&self, what: &str) -> io::Error {
        io::Error::new(ErrorKind::InvalidData, format!("{what} at offset {}", self.offset))
    }
}

fn read(file: &mut dyn Read, length: usize) -> io::Result<Vec<u8>> {
    let mut octets = vec![0; length];
    file.read_exact(&mut octets)?;
    Ok(octets)
}
