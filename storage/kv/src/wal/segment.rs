//! One file of the log (segment): a header with the index of its first entry, records, and zeros up to the
//! preallocated end. Recovery works on byte slices, so that it can be tested and fuzzed without files.

use std::ops::Range;
use std::path::{Path, PathBuf};

use sterna_storage_types::{Error, Result};

use super::record::{HEADER_OCTETS, Header, SYNC_MARKER};
use crate::damage::DAMAGED_RECORD;
use crate::validation::TRANSACTION_OCTETS;

/// Longest log entry, in octets: a full transaction with its framing. On opening, a record that claims to be
/// longer is treated as the end of the log.
pub(super) const LOG_ENTRY_OCTETS: usize = 2 * TRANSACTION_OCTETS;

/// Length of a segment's header: magic, index of the first entry, checksum, zeros.
pub const SEGMENT_HEADER_OCTETS: usize = 32;
/// The last octet is the version of the format.
const MAGIC: &[u8; 8] = b"STERNLG2";
/// Unit that a disk writes completely or not at all.
const SECTOR_OCTETS: usize = 512;
const SUFFIX: &str = ".log";
/// Part of each error after which the log can continue with its earlier entries.
pub(super) const LOST_END: &str = "the log has lost its end";

/// Encodes a segment's header.
pub fn header(first_index: u64) -> [u8; SEGMENT_HEADER_OCTETS] {
    let mut octets = [0; SEGMENT_HEADER_OCTETS];
    octets[..8].copy_from_slice(MAGIC);
    octets[8..16].copy_from_slice(&first_index.to_le_bytes());
    let crc = crc32c::crc32c(&octets[..16]);
    octets[16..20].copy_from_slice(&crc.to_le_bytes());
    octets
}

/// Returns a segment's path.
pub fn path(folder: &Path, first_index: u64) -> PathBuf {
    folder.join(name(first_index))
}

/// Returns the name of a segment's file.
pub fn name(first_index: u64) -> String {
    format!("{first_index:020}{SUFFIX}")
}

/// Returns the index of the first entry from a file name, or `None` if the name is not that of a segment.
pub fn first_index_of(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(SUFFIX)?;
    (digits.len() == 20).then(|| digits.parse().ok())?
}

/// Content of a segment.
#[derive(Debug, PartialEq, Eq)]
pub struct Recovered {
    /// Offset of each record, in order of the entries.
    pub offsets: Vec<u32>,
    /// End of the last good record. A torn tail or zeros follow.
    pub end: u64,
    /// How many octets of the file were synced, according to the records' headers. After a failed sync, data
    /// beyond this length may exist only in the page cache.
    pub synced: u64,
    /// Term of the last record.
    pub last_term: u64,
    /// Whether a torn tail follows: data that was never acknowledged.
    pub torn: bool,
}

/// Recovers a segment from its octets. Only the last segment of the log may have a torn tail. Returns
/// `Corrupt` if synced data is lost, because damaged data that was synced must never be cut off silently.
pub fn recover(octets: &[u8], first_index: u64, is_last: bool) -> Result<Recovered> {
    let recovered = recover_shortened(octets, first_index, is_last)?;
    let end = recovered.end as usize;
    if recovered.torn && end >= SEGMENT_HEADER_OCTETS && !is_torn_write(octets, end) {
        return Err(corrupt(first_index, end, &format!("damaged last record, so {LOST_END}")));
    }
    Ok(recovered)
}

/// Like [`recover`], but takes a damaged last record for a torn tail.
pub(super) fn recover_shortened(octets: &[u8], first_index: u64, is_last: bool) -> Result<Recovered> {
    let mut recovered = Recovered { offsets: Vec::new(), end: 0, synced: 0, last_term: 0, torn: false };
    if octets.get(..SEGMENT_HEADER_OCTETS) != Some(&header(first_index)[..]) {
        return recover_without_header(octets, first_index, is_last, recovered);
    }
    let mut at = SEGMENT_HEADER_OCTETS;
    while let Some(header) = record_at(octets, at) {
        let expected = first_index + recovered.offsets.len() as u64;
        if header.index == expected && header.term >= recovered.last_term {
            recovered.offsets.push(u32::try_from(at).map_err(|_| corrupt(first_index, at, "file too long"))?);
            recovered.last_term = header.term;
        } else if header.index != SYNC_MARKER {
            break;
        }
        recovered.synced = header.synced.clamp(recovered.synced, at as u64);
        at += HEADER_OCTETS + header.length;
    }
    recovered.end = at as u64;
    let tail = &octets[at..];
    recovered.torn = !is_zeros(tail);
    if recovered.torn && !is_last {
        return Err(corrupt(first_index, at, &format!("{DAMAGED_RECORD} in a finished file")));
    }
    if recovered.torn && was_synced(octets, at, first_index + recovered.offsets.len() as u64) {
        return Err(corrupt(first_index, at, &format!("{DAMAGED_RECORD} before the last synced one")));
    }
    Ok(recovered)
}

/// Returns where the record of the first entry is, given the first octets of a segment. Returns `None` if they
/// are damaged or too few. The payload is not checked.
pub(super) fn first_record(octets: &[u8], first_index: u64) -> Option<Range<usize>> {
    let mut rest = octets.strip_prefix(&header(first_index)[..])?;
    while record_at(rest, 0).is_some_and(|header| header.index == SYNC_MARKER) {
        rest = &rest[HEADER_OCTETS..];
    }
    let first = Header::read(rest).filter(|header| header.header_is_valid(rest))?;
    let begin = octets.len() - rest.len();
    let is_first = first.index == first_index && first.length <= LOG_ENTRY_OCTETS;
    is_first.then(|| begin..begin + HEADER_OCTETS + first.length)
}

/// Handles a segment without a valid header. Its creation is assumed to have been interrupted, unless a
/// record in it states that something was synced.
fn recover_without_header(
    octets: &[u8],
    first_index: u64,
    is_last: bool,
    mut recovered: Recovered,
) -> Result<Recovered> {
    let (version, name) = MAGIC.split_last().expect("not empty");
    if octets.starts_with(name) && octets.get(name.len()) != Some(version) {
        return Err(corrupt(
            first_index,
            0,
            "unknown format version: another release wrote this file; start the node with that release",
        ));
    }
    if !is_last || was_synced(octets, 0, first_index) {
        return Err(corrupt(first_index, 0, "damaged file header"));
    }
    recovered.torn = true;
    Ok(recovered)
}

/// Returns whether a later record states that the data at offset `damaged` had been synced.
/// `next` is the index of the first entry that is missing.
fn was_synced(octets: &[u8], damaged: usize, next: u64) -> bool {
    let used = octets.iter().rposition(|octet| *octet != 0).map_or(0, |at| at + HEADER_OCTETS);
    let last = used.min(octets.len()).saturating_sub(HEADER_OCTETS);
    (damaged + 1..=last).any(|at| {
        // Payloads contain untrusted text, which may look like a record. So a record counts only if its index
        // is possible at this position.
        let most = next + ((at - damaged) / HEADER_OCTETS) as u64;
        let fits = |header: &Header| header.index == SYNC_MARKER || (next..=most).contains(&header.index);
        let candidate = Header::read(&octets[at..]).filter(|header| header.synced > damaged as u64);
        // Do the cheap checks before the checksum. A valid record's `synced` is never greater than its own
        // offset.
        candidate.is_some_and(|header| {
            header.synced <= at as u64 && fits(&header) && whole(&header, &octets[at..])
        })
    })
}

/// Returns whether a power loss explains the damage at `at`: at least one sector of the unsynced record is
/// all zeros.
pub(super) fn is_torn_write(octets: &[u8], at: usize) -> bool {
    let rest = &octets[at..];
    let header = Header::read(rest).filter(|header| header.header_is_valid(rest));
    // Without a valid header the record's length is unknown.
    let end = at + HEADER_OCTETS + header.map_or(0, |header| header.length);
    if end > octets.len() {
        return true;
    }
    let end = end.next_multiple_of(SECTOR_OCTETS).min(octets.len());
    let (first, others) = octets[at..end].split_at((SECTOR_OCTETS - at % SECTOR_OCTETS).min(end - at));
    std::iter::once(first).chain(others.chunks(SECTOR_OCTETS)).any(is_zeros)
}

pub(super) fn is_zeros(octets: &[u8]) -> bool {
    // A file can end with megabytes of zeros, so whole sectors are compared at once.
    const ZEROS: [u8; SECTOR_OCTETS] = [0; SECTOR_OCTETS];
    octets.chunks(SECTOR_OCTETS).all(|sector| *sector == ZEROS[..sector.len()])
}

fn record_at(octets: &[u8], at: usize) -> Option<Header> {
    let rest = octets.get(at..)?;
    Header::read(rest).filter(|header| whole(header, rest))
}

fn whole(header: &Header, octets: &[u8]) -> bool {
    header.length <= LOG_ENTRY_OCTETS
        && (header.index != SYNC_MARKER || header.length == 0)
        && header.checks(octets)
}

fn corrupt(first_index: u64, at: usize, what: &str) -> Error {
    Error::Corrupt(format!("log file {}, offset {at}: {what}", name(first_index)).into())
}
