//! Reads a damaged log record by record, past the damage, and changes no file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use sterna_storage_types::Result;

use super::record::{Entry, HEADER_OCTETS, Header, Position, SYNC_MARKER};
use super::segment::{self, LOG_ENTRY_OCTETS, SEGMENT_HEADER_OCTETS};
use super::synced_end::{END_OCTETS, SyncedEnd, is_marked_lost};
use crate::damaged_file::{self, correct_bit, looks_zeroed};

/// Longest payload in which a flipped bit is corrected, in octets. Other damage passes for such a bit in one of
/// 2^32 cases for each bit of the payload.
const CORRECTED_PAYLOAD_OCTETS: usize = 1 << 20;
/// Zeros are skipped in steps of this many octets.
const STEP: usize = 512;
/// The polynomial of CRC-32C, reflected.
const POLYNOMIAL: u32 = 0x82f6_3b78;

/// What is known about the entries after the last readable one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LogEnd {
    /// None was acknowledged.
    Whole,
    /// Nothing shows any, but the file that would is lost.
    Unverified,
    /// Some are lost.
    Lost,
}

/// What follows the last readable entry of a segment.
#[derive(Debug, Clone, Copy, Default)]
struct Tail {
    /// Whether there is more than sync markers and zeros.
    has_damage: bool,
    /// The index of the last damaged entry that was written completely, or 0.
    damaged_index: u64,
    /// Whether the file ends without zeros.
    is_open: bool,
}

/// The files of a damaged log.
pub(crate) struct DamagedLog {
    folder: PathBuf,
    /// The first index of each segment, ascending.
    pub(crate) segments: Vec<u64>,
    /// The files in which damage was seen.
    pub(crate) damaged: BTreeSet<PathBuf>,
    /// The right values of octets that have a flipped bit.
    corrections: BTreeMap<Position, u8>,
    /// That of the newest segment.
    tail: Tail,
}

impl DamagedLog {
    pub(crate) fn open(folder: &Path) -> Result<Self> {
        Ok(Self {
            folder: folder.to_owned(),
            segments: damaged_file::numbers_in(folder, segment::first_index_of)?,
            damaged: BTreeSet::new(),
            corrections: BTreeMap::new(),
            tail: Tail::default(),
        })
    }

    /// Reads a part of a segment, with the corrections that [`Self::entries`] has found.
    pub(crate) fn read_at(&self, position: Position, length: usize) -> Result<Vec<u8>> {
        let path = segment::path(&self.folder, position.segment);
        let mut octets = damaged_file::read(&path, position.offset, length)?;
        let end = Position { offset: position.offset + octets.len() as u64, ..position };
        for (at, octet) in self.corrections.range(position..end) {
            octets[(at.offset - position.offset) as usize] = *octet;
        }
        Ok(octets)
    }

    /// Returns the readable entries of a segment, each with the position of its payload.
    pub(crate) fn entries(&mut self, first_index: u64) -> Result<Vec<(Entry, Position)>> {
        let position = |at: usize| Position { segment: first_index, offset: at as u64 };
        let octets = self.read_at(position(0), u32::MAX as usize)?;
        let is_damaged = !octets.starts_with(&segment::header(first_index));
        let mut scan =
            Scan { octets, found: Vec::new(), corrected: Vec::new(), tail: Tail::default(), is_damaged };
        scan.run(first_index);
        if scan.is_damaged || !scan.corrected.is_empty() {
            self.damaged.insert(segment::path(&self.folder, first_index));
        }
        self.corrections.extend(scan.corrected.iter().map(|at| (position(*at), scan.octets[*at])));
        if self.segments.last() == Some(&first_index) {
            self.tail = scan.tail;
        }
        let octets = Bytes::from(scan.octets);
        let entry = |(header, at): (Header, usize)| {
            let payload = octets.slice(at..at + header.length);
            (Entry { index: header.index, term: header.term, payload }, position(at))
        };
        Ok(scan.found.into_iter().map(entry).collect())
    }

    /// Returns whether entries after `reached` are lost. The newest segment must have been read.
    pub(crate) fn end_after(&mut self, reached: u64) -> Result<LogEnd> {
        let path = self.folder.with_extension("end");
        let decode = |octets: &[u8]| SyncedEnd::decode(octets.try_into().ok()?);
        let mut octets = damaged_file::read(&path, 0, END_OCTETS)?;
        if decode(&octets).is_none() {
            self.damaged.insert(path);
            correct_bit(&mut octets, &|octets| decode(octets).is_some());
        }
        let Tail { has_damage, damaged_index, is_open } = self.tail;
        let newest = self.segments.last().copied().unwrap_or_default();
        let length = damaged_file::length(&segment::path(&self.folder, newest))?;
        // After a power loss the recorded end can lack the last entries, so other signs count too.
        Ok(match decode(&octets) {
            _ if damaged_index > reached || is_marked_lost(&self.folder) => LogEnd::Lost,
            None if has_damage => LogEnd::Lost,
            None => LogEnd::Unverified,
            Some(end) if end.index > reached => LogEnd::Lost,
            Some(end) if end.segment > newest || (is_open && length < end.allocated) => LogEnd::Unverified,
            Some(_) => LogEnd::Whole,
        })
    }
}

/// The search for records in one segment.
struct Scan {
    octets: Vec<u8>,
    /// The sound entries, each with the offset of its payload.
    found: Vec<(Header, usize)>,
    /// The offsets of corrected octets.
    corrected: Vec<usize>,
    tail: Tail,
    is_damaged: bool,
}

impl Scan {
    fn run(&mut self, mut next_index: u64) {
        let used = self.octets.chunks(STEP).rposition(|part| !segment::is_zeros(part)).map_or(0, |at| at + 1);
        let used = (used * STEP).min(self.octets.len());
        // The end of the last record with a sound header.
        let mut end = SEGMENT_HEADER_OCTETS;
        while end < used && !segment::is_zeros(&self.octets[end..used]) {
            self.correct_header(end);
            let is_used =
                |at: &usize| !segment::is_zeros(&self.octets[*at..used.min(at + STEP + HEADER_OCTETS)]);
            let mut places = (end..used).step_by(STEP).filter(is_used).flat_map(|at| at..used.min(at + STEP));
            let found = places.find_map(|at| Some((self.header_at(at, end, next_index)?, at)));
            self.tail.has_damage |= found.is_none_or(|(_, at)| at > end);
            self.is_damaged |= self.tail.has_damage;
            let Some((header, at)) = found else { break };
            end = at + HEADER_OCTETS + header.length;
            if header.index == SYNC_MARKER {
                continue;
            }
            next_index = header.index + 1;
            if header.checks(&self.octets[at..]) || self.correct_payload(at, header.length) {
                self.found.push((header, at + HEADER_OCTETS));
                self.tail = Tail::default();
            } else {
                if !segment::is_torn_write(&self.octets, at) {
                    self.tail.damaged_index = header.index;
                }
                self.tail.has_damage = true;
                self.is_damaged = true;
            }
        }
        self.tail.is_open = end + HEADER_OCTETS > self.octets.len();
    }

    /// Returns the header at `at`. Payloads contain untrusted text, which may look like a record. So an entry counts
    /// only if those that are missing before it fit into the space since `end`.
    fn header_at(&self, at: usize, end: usize, next_index: u64) -> Option<Header> {
        let rest = &self.octets[at..];
        Header::read(rest).filter(|header| {
            let fits = match header.index {
                SYNC_MARKER => at == end && header.length == 0,
                index => (next_index..=next_index + ((at - end) / HEADER_OCTETS) as u64).contains(&index),
            };
            fits && header.length <= LOG_ENTRY_OCTETS
                && header.synced <= at as u64
                && header.header_is_valid(rest)
        })
    }

    fn correct_header(&mut self, at: usize) {
        let is_right =
            |octets: &[u8]| Header::read(octets).is_some_and(|found| found.header_is_valid(octets));
        let Some(header) = self.octets.get_mut(at..at + HEADER_OCTETS) else { return };
        if !is_right(header) {
            self.corrected.extend(correct_bit(header, &is_right).map(|offset| at + offset));
        }
    }

    /// Corrects one flipped bit in the payload or in its checksum. Returns whether there was one.
    fn correct_payload(&mut self, at: usize, length: usize) -> bool {
        let Some(record) = self.octets.get_mut(at..at + HEADER_OCTETS + length) else { return false };
        let Some(header) = Header::read(record) else { return false };
        let difference = header.checksum_difference(&record[HEADER_OCTETS..]);
        let bit = if difference.is_power_of_two() {
            Some(difference.trailing_zeros() as usize)
        } else if length <= CORRECTED_PAYLOAD_OCTETS && !looks_zeroed(record) {
            // A CRC is linear: the difference depends only on the distance of the bit from the end.
            let step = |value: &u32| Some((value >> 1) ^ (POLYNOMIAL * (value & 1)));
            let mut differences = std::iter::successors(Some(POLYNOMIAL), step).take(8 * length);
            differences.position(|value| value == difference).map(|distance| 8 * record.len() - 1 - distance)
        } else {
            None
        };
        let Some(bit) = bit else { return false };
        record[bit / 8] ^= 1 << (bit % 8);
        self.corrected.push(at + bit / 8);
        true
    }
}
