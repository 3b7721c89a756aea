//! Reads a table block by block, past any damage. It needs neither the table's index nor its trailer, because each
//! block has a header with checksums, and the blocks of data come first.

use std::path::PathBuf;

use lsm_tree::coding::{Decode, Encode};
use lsm_tree::table::block::decoder::ParsedItem;
use lsm_tree::table::block::{Block, BlockType, Header};
use lsm_tree::table::data_block::DataBlock;
use lsm_tree::{CompressionType, InternalValue, Slice};
use sterna_storage_types::Result;

use crate::damaged_file::{self, correct_bit, looks_zeroed};
use crate::lsm::manifest::checksum;

const HEADER_OCTETS: usize = Header::serialized_len();
/// The first octets of each header.
const MAGIC: &[u8; 4] = b"LSM\x03";
/// No block of data is longer, in octets: it ends with the value that fills it.
const DATA_OCTETS: u32 = 4 << 20;
/// Octets that are searched for a header at a time.
const SEARCH_OCTETS: usize = 64 << 10;
/// Longest block in which a flipped bit is searched, in octets. The time grows with the square of the length.
pub(super) const CORRECTED_OCTETS: usize = 32 << 10;
/// The search in a table ends after this many blocks that had other damage.
const FAILED_CORRECTIONS: u32 = 8;

/// Keys of a table that cannot be read. `None` is the table's beginning or end.
pub(super) struct LostKeys {
    pub(super) after: Option<Slice>,
    /// The next readable item, whose newer versions may be lost.
    pub(super) through: Option<InternalValue>,
}

/// Returns the readable items of a table in order.
pub(super) struct TableScan {
    pub(super) path: PathBuf,
    offset: u64,
    items: std::vec::IntoIter<InternalValue>,
    /// The first and the last key of the blocks that were read.
    pub(super) first: Option<Slice>,
    pub(super) last: Option<Slice>,
    pub(super) lost: Vec<LostKeys>,
    /// Whether there was any damage, even if it was corrected.
    pub(super) is_damaged: bool,
    /// Whether something was skipped since the last block.
    has_skipped: bool,
    has_ended: bool,
    failed_corrections: u32,
}

impl TableScan {
    pub(super) fn new(path: PathBuf) -> Self {
        Self {
            path,
            offset: 0,
            items: Vec::new().into_iter(),
            first: None,
            last: None,
            lost: Vec::new(),
            is_damaged: false,
            has_skipped: false,
            has_ended: false,
            failed_corrections: 0,
        }
    }

    pub(super) fn next(&mut self) -> Result<Option<InternalValue>> {
        while self.items.len() == 0 && !self.has_ended {
            match self.next_header()? {
                Some(header) if header.block_type == BlockType::Data => self.read_block(header)?,
                other => {
                    self.has_skipped |= other.is_none();
                    self.has_ended = true;
                    self.end_skip(None);
                }
            }
        }
        Ok(self.items.next())
    }

    fn end_skip(&mut self, through: Option<InternalValue>) {
        if std::mem::take(&mut self.has_skipped) {
            self.is_damaged = true;
            self.lost.push(LostKeys { after: self.last.clone(), through });
        }
    }

    /// Moves to the next sound header. Returns `None` at the end of the file.
    fn next_header(&mut self) -> Result<Option<Header>> {
        let mut octets = damaged_file::read(&self.path, self.offset, HEADER_OCTETS)?;
        if header_of(&octets).is_none() {
            self.is_damaged = true;
            correct_bit(&mut octets, &|octets| header_of(octets).is_some());
        }
        if let Some(header) = header_of(&octets) {
            return Ok(Some(header));
        }
        self.has_skipped = true;
        loop {
            let octets = damaged_file::read(&self.path, self.offset, SEARCH_OCTETS + HEADER_OCTETS - 1)?;
            if octets.len() < HEADER_OCTETS {
                return Ok(None);
            }
            let found =
                (0..).zip(octets.windows(HEADER_OCTETS)).find_map(|(at, part)| Some((at, header_of(part)?)));
            self.offset += found.map_or(SEARCH_OCTETS as u64, |(at, _)| at);
            if let Some((_, header)) = found {
                return Ok(Some(header));
            }
        }
    }

    fn read_block(&mut self, header: Header) -> Result<()> {
        let begin = self.offset + HEADER_OCTETS as u64;
        let mut data = damaged_file::read(&self.path, begin, header.data_length as usize)?;
        self.offset = begin + u64::from(header.data_length);
        let items = if self.correct(header, &mut data) { decode(header, &data) } else { Vec::new() };
        let keys =
            items.first().zip(items.last()).map(|(first, last)| (&first.key.user_key, &last.key.user_key));
        // A block that is out of order belongs elsewhere, or is part of a value.
        let Some((first, last)) = keys.filter(|(first, _)| Some(*first) >= self.last.as_ref()) else {
            self.has_skipped = true;
            return Ok(());
        };
        self.end_skip(items.first().cloned());
        self.first.get_or_insert_with(|| first.clone());
        self.last = Some(last.clone());
        self.items = items.into_iter();
        Ok(())
    }

    /// Returns whether the data has its checksum, perhaps after the correction of one bit.
    fn correct(&mut self, header: Header, data: &mut [u8]) -> bool {
        let is_right = |data: &[u8]| checksum(data) == header.checksum.into_u128();
        if is_right(data) {
            return true;
        }
        self.is_damaged = true;
        let is_whole = data.len() == header.data_length as usize && !looks_zeroed(data);
        if !is_whole || data.len() > CORRECTED_OCTETS || self.failed_corrections == FAILED_CORRECTIONS {
            return false;
        }
        let is_corrected = correct_bit(data, &is_right).is_some();
        self.failed_corrections += u32::from(!is_corrected);
        is_corrected
    }
}

fn header_of(mut octets: &[u8]) -> Option<Header> {
    let header = octets.starts_with(MAGIC).then(|| Header::decode_from(&mut octets).ok())??;
    let longest = header.data_length.max(header.uncompressed_length);
    (header.block_type != BlockType::Data || longest <= DATA_OCTETS).then_some(header)
}

/// Returns the items of a block; none if it cannot be decompressed.
fn decode(header: Header, data: &[u8]) -> Vec<InternalValue> {
    // Only the end of the table states the compression. But a plain block begins with the type of a value, which is
    // below 16, and LZ4 begins with 16 times a number of literals.
    let is_compressed = data.first().is_some_and(|first| *first >= 16);
    let compression = if is_compressed { CompressionType::Lz4 } else { CompressionType::None };
    let stored = [&header.encode_into_vec()[..], data].concat();
    let Ok(block) = Block::from_reader(&mut &stored[..], compression) else { return Vec::new() };
    let block = DataBlock::new(block);
    block.iter().map(|item| item.materialize(block.as_slice())).collect()
}
