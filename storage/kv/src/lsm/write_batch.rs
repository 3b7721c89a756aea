//! Encoding of a log entry: a write batch. It holds transactions that were checked for conflicts together and
//! have consecutive versions.
//!
//! ```text
//! format u8 (1)   first version u64   transactions u32
//! per transaction: mutations u32
//! per mutation: kind u8   key length u16   key   value length u32   value    (little-endian)
//! ```

use bytes::{BufMut, Bytes, BytesMut};
use sterna_storage_types::{Error, Result};

use crate::atomic::Atomic;
use crate::engine::{Mutation, Version, Versionstamp};
use crate::range::KeyRange;

const FORMAT: u8 = 1;

/// A single write in a write batch.
#[derive(Debug, Clone, PartialEq)]
pub enum WriteOp {
    /// Sets a key to a value. The number is the value's offset in the batch.
    Set(Bytes, Bytes, usize),
    /// Like `Set`, but the value is stored inline in the tree, even if it is long.
    SetInline(Bytes, Bytes),
    /// Deletes a key.
    Clear(Bytes),
    /// Deletes all keys of a range.
    ClearRange(KeyRange),
    /// See [`Mutation::Add`].
    Add(Bytes, i64),
    /// See [`Mutation::Max`].
    Max(Bytes, u64),
    /// See [`Mutation::Min`].
    Min(Bytes, u64),
}

impl WriteOp {
    /// Returns the written key, or the begin and the end of a cleared range.
    pub fn target(&self) -> (&[u8], Option<&[u8]>) {
        match self {
            Self::Set(key, ..) | Self::SetInline(key, _) | Self::Clear(key) => (key, None),
            Self::Add(key, _) | Self::Max(key, _) | Self::Min(key, _) => (key, None),
            Self::ClearRange(range) => (&range.begin, Some(&range.end)),
        }
    }

    /// Returns the key and the operation if this is an atomic operation.
    pub(crate) fn as_atomic(&self) -> Option<(&Bytes, Atomic)> {
        match self {
            Self::Add(key, delta) => Some((key, Atomic::Add(*delta))),
            Self::Max(key, value) => Some((key, Atomic::Max(*value))),
            Self::Min(key, value) => Some((key, Atomic::Min(*value))),
            _ => None,
        }
    }
}

/// Encodes a write batch.
pub struct WriteBatchBuilder {
    out: BytesMut,
    // Offset in `out` at which the prefix ends and the batch begins.
    begin: usize,
    transactions: u32,
}

impl WriteBatchBuilder {
    /// Starts a batch whose first transaction gets the given version. The entry begins with `prefix`, which
    /// must be removed before the batch is decoded.
    pub fn new(prefix: &[u8], Version(first): Version) -> Self {
        let mut out = BytesMut::with_capacity(16 * 1024);
        out.put_slice(prefix);
        out.put_u8(FORMAT);
        out.put_u64_le(first);
        out.put_u32_le(0);
        Self { out, begin: prefix.len(), transactions: 0 }
    }

    /// Adds the writes of a transaction. With `inline`, its values are stored in the tree even if they are
    /// long.
    pub fn push(&mut self, mutations: &[Mutation], version: Version, inline: bool) {
        self.out.put_u32_le(mutations.len() as u32);
        for mutation in mutations {
            self.put(mutation, version, inline);
        }
        self.transactions += 1;
    }

    /// Returns the encoded batch, in a buffer of at most twice its length: caches count only that length.
    pub fn finish(mut self) -> Bytes {
        let count = self.begin + 9..self.begin + 13;
        self.out[count].copy_from_slice(&self.transactions.to_le_bytes());
        let is_sparse = self.out.capacity() > 2 * self.out.len();
        if is_sparse { Bytes::copy_from_slice(&self.out) } else { self.out.freeze() }
    }

    fn put(&mut self, mutation: &Mutation, version: Version, inline: bool) {
        let stamp = Versionstamp::new(version, 0);
        match mutation {
            Mutation::Set(key, value) => self.part(if inline { b'I' } else { b'S' }, key, value),
            Mutation::Clear(key) => self.part(b'C', key, &[]),
            Mutation::ClearRange(range) => self.part(b'R', &range.begin, &range.end),
            Mutation::Add(key, delta) => self.part(b'+', key, &delta.to_le_bytes()),
            Mutation::Max(key, value) => self.part(b'>', key, &value.to_le_bytes()),
            Mutation::Min(key, value) => self.part(b'<', key, &value.to_le_bytes()),
            Mutation::SetVersionstampedKey { key, offset, value } => {
                let key = stamp.fill_placeholder(key, *offset);
                self.part(b'S', &key, value);
            }
            Mutation::SetVersionstampedValue { key, value, offset } => {
                let value = stamp.fill_placeholder(value, *offset);
                self.part(b'S', key, &value);
            }
        }
    }

    fn part(&mut self, kind: u8, key: &[u8], value: &[u8]) {
        self.out.reserve(7 + key.len() + value.len());
        self.out.put_u8(kind);
        self.out.put_u16_le(key.len() as u16);
        self.out.put_slice(key);
        self.out.put_u32_le(value.len() as u32);
        self.out.put_slice(value);
    }
}

/// A decoded write batch.
#[derive(Debug, PartialEq)]
pub struct WriteBatch {
    /// Version of the first transaction.
    pub(crate) first: Version,
    /// Writes of each transaction, ascending by version.
    pub transactions: Vec<Vec<WriteOp>>,
}

impl WriteBatch {
    /// Returns the version of the last transaction.
    pub fn last(&self) -> Version {
        Version(self.first.0 + (self.transactions.len() as u64).saturating_sub(1))
    }

    /// Decodes a batch without copying. Fails with `Corrupt` if [`WriteBatchBuilder`] did not write it.
    pub fn decode(payload: &Bytes) -> Result<Self> {
        let mut reader = Reader { payload, at: 0 };
        if reader.fixed()? != [FORMAT] {
            return Err(Error::Corrupt("unknown format of a log entry".into()));
        }
        let first = Version(u64::from_le_bytes(reader.fixed()?));
        let count = u32::from_le_bytes(reader.fixed()?);
        let transactions = (0..count).map(|_| reader.transaction()).collect::<Result<_>>()?;
        if reader.at != payload.len() || first.0 == 0 || first.0 > u64::MAX >> 8 {
            return Err(Error::Corrupt("malformed log entry".into()));
        }
        Ok(Self { first, transactions })
    }
}

struct Reader<'a> {
    payload: &'a Bytes,
    at: usize,
}

impl Reader<'_> {
    fn fixed<const N: usize>(&mut self) -> Result<[u8; N]> {
        let octets = self.payload.get(self.at..).and_then(|rest| rest.first_chunk());
        self.at += N;
        octets.copied().ok_or_else(|| Error::Corrupt("log entry ends early".into()))
    }

    fn octets(&mut self, length: usize) -> Result<Bytes> {
        let end = self.at + length;
        if end > self.payload.len() {
            return Err(Error::Corrupt("log entry ends early".into()));
        }
        let octets = self.payload.slice(self.at..end);
        self.at = end;
        Ok(octets)
    }

    fn transaction(&mut self) -> Result<Vec<WriteOp>> {
        let count = u32::from_le_bytes(self.fixed()?);
        (0..count).map(|_| self.write()).collect()
    }

    fn write(&mut self) -> Result<WriteOp> {
        let [kind] = self.fixed()?;
        let key_length = u16::from_le_bytes(self.fixed()?);
        let key = self.octets(usize::from(key_length))?;
        let length = u32::from_le_bytes(self.fixed()?) as usize;
        let at = self.at;
        let value = self.octets(length)?;
        let number = || {
            let octets = value.first_chunk().filter(|_| length == 8);
            octets
                .map(|octets| u64::from_le_bytes(*octets))
                .ok_or_else(|| Error::Corrupt("malformed operand in a log entry".into()))
        };
        match kind {
            _ if key.is_empty() => Err(Error::Corrupt("empty key in a log entry".into())),
            b'S' => Ok(WriteOp::Set(key, value, at)),
            b'I' => Ok(WriteOp::SetInline(key, value)),
            b'C' => Ok(WriteOp::Clear(key)),
            b'R' => Ok(WriteOp::ClearRange(KeyRange::new(key, value))),
            b'+' => Ok(WriteOp::Add(key, number()?.cast_signed())),
            b'>' => Ok(WriteOp::Max(key, number()?)),
            b'<' => Ok(WriteOp::Min(key, number()?)),
            _ => Err(Error::Corrupt("unknown kind of write in a log entry".into())),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn log_entries_round_trip() {
        let key = Bytes::from_static(b"key");
        let mutations = [
            Mutation::Set(key.clone(), Bytes::from_static(b"value")),
            Mutation::Clear(key.clone()),
            Mutation::ClearRange(KeyRange::new("a", "b")),
            Mutation::Add(key.clone(), -5),
            Mutation::Max(key.clone(), 6),
            Mutation::Min(key.clone(), 7),
            Mutation::SetVersionstampedKey { key: vec![1; 11].into(), offset: 1, value: key.clone() },
        ];
        let mut builder = WriteBatchBuilder::new(&[], Version(9));
        builder.push(&mutations, Version(9), false);
        builder.push(&mutations[..1], Version(10), true);
        let payload = builder.finish();
        let batch = WriteBatch::decode(&payload).expect("decodes");
        assert_eq!((batch.first, batch.last()), (Version(9), Version(10)));
        let [first, second] = &batch.transactions[..] else { panic!("expected two transactions") };
        let WriteOp::Set(_, value, at) = &first[0] else { panic!("expected a `Set`") };
        assert_eq!(&payload[*at..*at + value.len()], b"value");
        assert_eq!(first[3], WriteOp::Add(key.clone(), -5));
        let stamped = [&[1][..], &Versionstamp::new(Version(9), 0).0].concat();
        assert!(matches!(&first[6], WriteOp::Set(found, ..) if *found == stamped));
        assert_eq!(second[0], WriteOp::SetInline(key, Bytes::from_static(b"value")));
    }

    #[test]
    fn short_batch_keeps_no_long_buffer() {
        let mut builder = WriteBatchBuilder::new(&[], Version(1));
        builder.push(&[Mutation::Set("key".into(), "value".into())], Version(1), false);
        let buffer = builder.finish().try_into_mut().expect("the only reference");
        assert!(buffer.capacity() <= 2 * buffer.len(), "{} octets", buffer.capacity());
    }

    proptest! {
        #[test]
        fn arbitrary_log_entries_never_panic(octets in proptest::collection::vec(any::<u8>(), 0..300), formatted: bool) {
            let mut octets = octets;
            if let (true, Some(first)) = (formatted, octets.first_mut()) {
                *first = FORMAT;
            }
            if let Ok(batch) = WriteBatch::decode(&octets.into()) {
                prop_assert!(batch.first.0 > 0);
            }
        }
    }
}
