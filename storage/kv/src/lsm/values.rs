//! Encoding of values in the tree: the value itself, or a pointer to it in the log. This module also defines
//! the engine's internal keys.

use bytes::Bytes;
use smallvec::SmallVec;
use sterna_storage_types::{Error, Result};

use crate::key::subspace;
use crate::wal::Position;

const INLINE: u8 = 0;
const PLACE: u8 = 1;

/// Pointer to a separated value in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ValuePointer {
    pub(crate) position: Position,
    pub(crate) length: u32,
    pub(crate) crc: u32,
}

/// A value as the tree holds it.
#[derive(Debug, PartialEq)]
pub(crate) enum StoredValue {
    Inline(Bytes),
    Place(ValuePointer),
}

impl ValuePointer {
    pub(crate) fn encode(&self) -> [u8; 25] {
        let mut out = [PLACE; 25];
        out[1..9].copy_from_slice(&self.position.segment.to_le_bytes());
        out[9..17].copy_from_slice(&self.position.offset.to_le_bytes());
        out[17..21].copy_from_slice(&self.length.to_le_bytes());
        out[21..25].copy_from_slice(&self.crc.to_le_bytes());
        out
    }
}

/// Encodes a value that the tree itself holds.
pub(crate) fn inline(value: &[u8]) -> SmallVec<[u8; 128]> {
    let mut out = SmallVec::with_capacity(1 + value.len());
    out.push(INLINE);
    out.extend_from_slice(value);
    out
}

/// Decodes a value of the tree.
pub(crate) fn decode(stored: &[u8]) -> Result<StoredValue> {
    let corrupt = || Error::Corrupt("malformed value in the tree".into());
    match stored.split_first() {
        Some((&INLINE, value)) => Ok(StoredValue::Inline(Bytes::copy_from_slice(value))),
        Some((&PLACE, rest)) => {
            let (numbers, _) = rest.split_first_chunk::<24>().ok_or_else(corrupt)?;
            let u32_at = |at: usize| {
                u32::from_le_bytes([numbers[at], numbers[at + 1], numbers[at + 2], numbers[at + 3]])
            };
            let u64_at = |at: usize| u64::from(u32_at(at)) | u64::from(u32_at(at + 4)) << 32;
            let position = Position { segment: u64_at(0), offset: u64_at(8) };
            Ok(StoredValue::Place(ValuePointer { position, length: u32_at(16), crc: u32_at(20) }))
        }
        _ => Err(corrupt()),
    }
}

/// Internal key of the applied position: index, version and term of the last entry in the tree.
pub(crate) const APPLIED: [u8; 2] = [subspace::ENGINE, b'a'];

/// Returns the internal key that maps a log position to the user key whose value was written there.
pub(crate) fn pointer_index_key(position: Position) -> [u8; 18] {
    let mut key = [0; 18];
    key[..2].copy_from_slice(&[subspace::ENGINE, b'v']);
    key[2..10].copy_from_slice(&position.segment.to_be_bytes());
    key[10..].copy_from_slice(&position.offset.to_be_bytes());
    key
}

/// Returns the log position that a key from [`pointer_index_key`] contains.
pub(crate) fn pointer_position(key: &[u8]) -> Option<Position> {
    let (segment, offset) = key.get(2..18)?.split_at(8);
    let number = |octets: &[u8]| octets.try_into().ok().map(u64::from_be_bytes);
    Some(Position { segment: number(segment)?, offset: number(offset)? })
}
