//! Format of a log record: a header of 32 octets, then the entry's payload. All numbers are little-endian.
//!
//! ```text
//! crc32c of the payload, seeded with the crc32c of the header                  u32
//! length of the payload                                                        u32
//! index                                                                        u64
//! term                                                                         u64
//! synced: how many octets of this file were synced when the record was written u32
//! crc32c of the header, from the length up to here                             u32
//! ```
//!
//! After a crash, the last record may be incomplete. Recovery cuts off such a torn tail, but must report
//! damage to synced data. It distinguishes the two cases as follows:
//!
//! - If `synced` in any later record is greater than the offset of the damaged record, the damaged record had
//!   been synced. Octets in a payload may look like a record, so recovery also checks the index of a later
//!   record. Unless that record is a sync marker, its index must be at least that of the first missing entry,
//!   and all entries in between must fit into the space between the two records.
//! - If no later record exists, recovery examines the sectors of the damaged record. A torn write leaves
//!   whole sectors unwritten, and those still contain zeros. So the record is a torn tail if one of its
//!   sectors contains only zeros; otherwise it is damaged. The header has its own checksum, so recovery can
//!   trust the length of a record even if its payload is damaged.
//! - Damage that cuts off the last records, or fills their sectors with zeros, looks like a torn tail here.
//!   The module `synced_end` detects it.

use std::ops::Range;

use bytes::Bytes;

/// Octets of a record's header.
pub const HEADER_OCTETS: usize = 32;

/// Range of the header that the header checksum covers.
const HEADER_CRC_OF: Range<usize> = 4..28;

/// Index of a sync marker: a record without payload that only states how much was synced.
pub const SYNC_MARKER: u64 = 0;

/// A log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// One more than the previous entry's index.
    pub index: u64,
    /// Not less than the previous entry's term.
    pub term: u64,
    /// Content, opaque to the log.
    pub payload: Bytes,
}

/// Position of data in the log's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// The file, identified by the index of its first entry.
    pub segment: u64,
    /// Offset in the file.
    pub offset: u64,
}

/// Header of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Header {
    crc: u32,
    header_crc: u32,
    /// Length of the payload in octets.
    pub length: usize,
    /// Index of the entry.
    pub index: u64,
    /// Term of the entry.
    pub term: u64,
    /// How many octets of the file were synced when the record was written.
    pub synced: u64,
}

impl Header {
    /// Reads a header without checking it. Returns `None` if there are too few octets.
    pub fn read(octets: &[u8]) -> Option<Self> {
        let (octets, _) = octets.split_first_chunk::<HEADER_OCTETS>()?;
        let u32_at =
            |at: usize| u32::from_le_bytes([octets[at], octets[at + 1], octets[at + 2], octets[at + 3]]);
        let u64_at = |at: usize| u64::from(u32_at(at)) | u64::from(u32_at(at + 4)) << 32;
        Some(Self {
            crc: u32_at(0),
            header_crc: u32_at(28),
            length: u32_at(4) as usize,
            index: u64_at(8),
            term: u64_at(16),
            synced: u64::from(u32_at(24)),
        })
    }

    /// Returns whether `octets` begin with this header and the header checksum is correct. Does not check the
    /// payload.
    pub fn header_is_valid(&self, octets: &[u8]) -> bool {
        octets.get(HEADER_CRC_OF).is_some_and(|octets| crc32c::crc32c(octets) == self.header_crc)
    }

    /// Returns whether `octets` begin with a complete and undamaged record with this header.
    pub fn checks(&self, octets: &[u8]) -> bool {
        let payload = octets.get(HEADER_OCTETS..).and_then(|rest| rest.get(..self.length));
        self.header_is_valid(octets) && payload.is_some_and(|payload| self.checksum_difference(payload) == 0)
    }

    /// Returns the bits in which the checksum of `payload` differs from the stored one.
    pub(super) fn checksum_difference(&self, payload: &[u8]) -> u32 {
        crc32c::crc32c_append(self.header_crc, payload) ^ self.crc
    }
}

/// Appends a sync marker to `out`.
pub fn encode_sync_marker(out: &mut Vec<u8>, synced: u64) {
    write(out, &Entry { index: SYNC_MARKER, term: 0, payload: Bytes::new() }, synced);
}

/// Appends an entry's record to `out`.
pub fn write(out: &mut Vec<u8>, entry: &Entry, synced: u64) {
    let begin = out.len();
    out.extend_from_slice(&[0; 4]);
    out.extend_from_slice(&(entry.payload.len() as u32).to_le_bytes());
    out.extend_from_slice(&entry.index.to_le_bytes());
    out.extend_from_slice(&entry.term.to_le_bytes());
    // `synced` fits into 32 bits, because files are shorter than 4 GiB. Even for a longer file, capping it
    // would be safe: the record would only understate how much is synced.
    out.extend_from_slice(&u32::try_from(synced).unwrap_or(u32::MAX).to_le_bytes());
    let header_crc = crc32c::crc32c(&out[begin..][HEADER_CRC_OF]);
    out.extend_from_slice(&header_crc.to_le_bytes());
    out.extend_from_slice(&entry.payload);
    let crc = crc32c::crc32c_append(header_crc, &entry.payload);
    out[begin..begin + 4].copy_from_slice(&crc.to_le_bytes());
}
