//! Variable-length numbers (LEB128) for the mail store's own record formats. Small values take one octet, and
//! reading does not allocate.

pub(in crate::mailstore) use sterna_storage_types::varint::put;
use sterna_storage_types::varint::take;
use sterna_storage_types::{Error, Result};

/// Appends a signed number in zigzag encoding, which keeps small magnitudes short.
pub(in crate::mailstore) fn put_signed(out: &mut Vec<u8>, value: i64) {
    put(out, ((value << 1) ^ (value >> 63)) as u64);
}

/// Reads from the front of the remaining octets. Every method fails with `Corrupt` if too few octets are
/// left.
pub(in crate::mailstore) struct Reader<'a>(pub(in crate::mailstore) &'a [u8]);

impl<'a> Reader<'a> {
    /// Checks the version octet and returns a reader for the rest.
    pub(in crate::mailstore) fn versioned(value: &'a [u8], version: u8) -> Result<Self> {
        match value.split_first() {
            Some((first, rest)) if *first == version => Ok(Self(rest)),
            _ => Err(corrupt()),
        }
    }

    pub(in crate::mailstore) fn u8(&mut self) -> Result<u8> {
        let (first, rest) = self.0.split_first().ok_or_else(corrupt)?;
        self.0 = rest;
        Ok(*first)
    }

    pub(in crate::mailstore) fn number(&mut self) -> Result<u64> {
        take(&mut self.0).ok_or_else(corrupt)
    }

    pub(in crate::mailstore) fn small<T: TryFrom<u64>>(&mut self) -> Result<T> {
        T::try_from(self.number()?).map_err(|_| corrupt())
    }

    pub(in crate::mailstore) fn signed(&mut self) -> Result<i64> {
        let value = self.number()?;
        Ok((value >> 1) as i64 ^ -((value & 1) as i64))
    }

    pub(in crate::mailstore) fn fixed<const N: usize>(&mut self) -> Result<[u8; N]> {
        let (head, rest) = self.0.split_first_chunk().ok_or_else(corrupt)?;
        self.0 = rest;
        Ok(*head)
    }

    pub(in crate::mailstore) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

pub(in crate::mailstore) fn corrupt() -> Error {
    Error::Corrupt("mail store record".into())
}
