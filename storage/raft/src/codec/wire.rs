//! Binary encoding for network and disk: numbers are little-endian, and octet strings are prefixed with their
//! length. Decoding checks lengths against the input before it allocates, does not copy octet strings, and
//! never panics.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{BufMut, Bytes, BytesMut};
use sterna_storage_kv::damage::OTHER_RELEASE;
use sterna_storage_types::{Error, Result};

/// Encodes a record.
pub(crate) struct Writer(BytesMut);

/// Decodes a record.
pub(crate) struct Reader(Bytes);

/// A value with a binary encoding.
pub(crate) trait Wire: Sized {
    fn put(&self, out: &mut Writer);
    /// Returns `Corrupt` if the input was not written by [`Wire::put`].
    fn take(input: &mut Reader) -> Result<Self>;
}

/// Encodes a record, prefixed with one octet that holds its format number.
pub(crate) fn encode<T: Wire>(format: u8, record: &T) -> Bytes {
    let mut out = Writer::default();
    out.octet(format);
    record.put(&mut out);
    out.finish()
}

/// Decodes a record of this format; nothing may follow it. Fails with `Corrupt` if the record has a different
/// format, as written by another release.
pub(crate) fn decode<T: Wire>(format: u8, octets: &Bytes) -> Result<T> {
    let mut input = Reader::new(octets.clone());
    match input.octet()? {
        found if found == format => {}
        found => {
            let text = format!("record of format {found}, expected {format}: {OTHER_RELEASE} it");
            return Err(Error::Corrupt(text.into()));
        }
    }
    let record = T::take(&mut input)?;
    input.end()?;
    Ok(record)
}

impl Default for Writer {
    /// Has room for most requests and responses, so that the buffer seldom grows.
    fn default() -> Self {
        Self(BytesMut::with_capacity(512))
    }
}

impl Writer {
    pub(crate) fn octet(&mut self, octet: u8) {
        self.0.put_u8(octet);
    }

    /// Writes an octet string, prefixed with its length.
    pub(crate) fn octets(&mut self, octets: &[u8]) {
        self.0.put_u32_le(octets.len() as u32);
        self.0.put_slice(octets);
    }

    pub(crate) fn finish(self) -> Bytes {
        self.0.freeze()
    }
}

impl Reader {
    pub(crate) fn new(octets: Bytes) -> Self {
        Self(octets)
    }

    pub(crate) fn octet(&mut self) -> Result<u8> {
        self.fixed::<1>().map(|[octet]| octet)
    }

    pub(crate) fn octets(&mut self) -> Result<Bytes> {
        let length = u32::take(self)? as usize;
        if length > self.0.len() {
            return Err(ends_early());
        }
        Ok(self.0.split_to(length))
    }

    /// Fails if octets are left.
    pub(crate) fn end(&self) -> Result<()> {
        if self.0.is_empty() { Ok(()) } else { Err(corrupt("unexpected octets after a record")) }
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N]> {
        let head = *self.0.first_chunk().ok_or_else(ends_early)?;
        bytes::Buf::advance(&mut self.0, N);
        Ok(head)
    }

    /// Reads the number of items that follow. Each item takes at least one octet, so a number greater than
    /// the remaining input is `Corrupt`.
    fn count(&mut self) -> Result<usize> {
        let count = u32::take(self)? as usize;
        if count > self.0.len() { Err(ends_early()) } else { Ok(count) }
    }
}

pub(crate) fn corrupt(text: &'static str) -> Error {
    Error::Corrupt(text.into())
}

fn ends_early() -> Error {
    corrupt("truncated record")
}

macro_rules! numbers {
    ($($number:ty)*) => {$(
        impl Wire for $number {
            fn put(&self, out: &mut Writer) {
                out.0.put_slice(&self.to_le_bytes());
            }

            fn take(input: &mut Reader) -> Result<Self> {
                input.fixed().map(<$number>::from_le_bytes)
            }
        }
    )*};
}

numbers!(u8 u32 u64 i64);

impl Wire for bool {
    fn put(&self, out: &mut Writer) {
        out.octet(u8::from(*self));
    }

    fn take(input: &mut Reader) -> Result<Self> {
        match input.octet()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(corrupt("invalid boolean")),
        }
    }
}

impl Wire for () {
    fn put(&self, _: &mut Writer) {}

    fn take(_: &mut Reader) -> Result<Self> {
        Ok(())
    }
}

impl Wire for Bytes {
    fn put(&self, out: &mut Writer) {
        out.octets(self);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        input.octets()
    }
}

impl Wire for String {
    fn put(&self, out: &mut Writer) {
        out.octets(self.as_bytes());
    }

    fn take(input: &mut Reader) -> Result<Self> {
        String::from_utf8(input.octets()?.into()).map_err(|_| corrupt("text is not UTF-8"))
    }
}

impl<T: Wire> Wire for Option<T> {
    fn put(&self, out: &mut Writer) {
        self.is_some().put(out);
        if let Some(value) = self {
            value.put(out);
        }
    }

    fn take(input: &mut Reader) -> Result<Self> {
        bool::take(input)?.then(|| T::take(input)).transpose()
    }
}

impl<T: Wire> Wire for Vec<T> {
    fn put(&self, out: &mut Writer) {
        (self.len() as u32).put(out);
        self.iter().for_each(|part| part.put(out));
    }

    fn take(input: &mut Reader) -> Result<Self> {
        (0..input.count()?).map(|_| T::take(input)).collect()
    }
}

impl<T: Wire + Ord> Wire for BTreeSet<T> {
    fn put(&self, out: &mut Writer) {
        (self.len() as u32).put(out);
        self.iter().for_each(|part| part.put(out));
    }

    fn take(input: &mut Reader) -> Result<Self> {
        (0..input.count()?).map(|_| T::take(input)).collect()
    }
}

impl<K: Wire + Ord, V: Wire> Wire for BTreeMap<K, V> {
    fn put(&self, out: &mut Writer) {
        (self.len() as u32).put(out);
        for (key, value) in self {
            key.put(out);
            value.put(out);
        }
    }

    fn take(input: &mut Reader) -> Result<Self> {
        (0..input.count()?).map(|_| Ok((K::take(input)?, V::take(input)?))).collect()
    }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    fn put(&self, out: &mut Writer) {
        self.0.put(out);
        self.1.put(out);
    }

    fn take(input: &mut Reader) -> Result<Self> {
        Ok((A::take(input)?, B::take(input)?))
    }
}

/// Encodes a struct field by field, in the given order.
macro_rules! wire_fields {
    ($name:ty { $($field:ident),* $(,)? }) => {
        impl $crate::codec::wire::Wire for $name {
            fn put(&self, out: &mut $crate::codec::wire::Writer) {
                $($crate::codec::wire::Wire::put(&self.$field, out);)*
            }

            fn take(input: &mut $crate::codec::wire::Reader) -> sterna_storage_types::Result<Self> {
                $(let $field = $crate::codec::wire::Wire::take(input)?;)*
                Ok(Self { $($field),* })
            }
        }
    };
}

/// Encodes an enum: an octet for the variant, then the variant's only field.
macro_rules! wire_variants {
    ($name:ty { $($octet:literal => $variant:ident),* $(,)? }) => {
        impl $crate::codec::wire::Wire for $name {
            fn put(&self, out: &mut $crate::codec::wire::Writer) {
                match self {
                    $(Self::$variant(part) => {
                        out.octet($octet);
                        $crate::codec::wire::Wire::put(part, out);
                    })*
                }
            }

            fn take(input: &mut $crate::codec::wire::Reader) -> sterna_storage_types::Result<Self> {
                match input.octet()? {
                    $($octet => Ok(Self::$variant($crate::codec::wire::Wire::take(input)?)),)*
                    _ => Err($crate::codec::wire::corrupt("unknown variant")),
                }
            }
        }
    };
}

pub(crate) use {wire_fields, wire_variants};
