//! The parts of keys. Their octets sort in the same order as their values.

use bytes::Bytes;
use sterna_storage_types::{
    AccountId, BodyId, DomainId, DomainName, Error, ImportId, MailboxId, MailboxKey, ModSeq, OperationId,
    QueueId, Result, Timestamp, Uid,
};

use crate::engine::Versionstamp;
use crate::key::{KeyReader, KeyWriter};
use crate::key_part;

/// What the first octets of a part mean to code that does not know its type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartRole {
    /// The id of an account.
    Account,
    /// The id of a domain.
    Domain,
    /// A versionstamp, which the commit fills in.
    Versionstamp,
    /// Anything else.
    Other,
}

/// A part of a key. For wrappers and enums, see [`key_part!`](crate::key_part).
pub trait Part: 'static {
    /// What the part is written from.
    type Given<'a>;
    /// What it is read as.
    type Parsed;
    /// Its length, if that is fixed.
    const OCTETS: Option<usize>;
    /// What its first octets mean.
    const ROLE: PartRole = PartRole::Other;

    /// Appends the part to a key.
    fn write(key: KeyWriter, value: Self::Given<'_>) -> KeyWriter;

    /// Reads the part. Fails with `Corrupt` if the key does not continue with such a part.
    fn read(key: &mut KeyReader<'_>) -> Result<Self::Parsed>;
}

/// A text of any length. The part after it must not begin with `FF`.
pub struct Text;

/// All remaining octets of a key.
pub struct Rest;

macro_rules! parts {
    ($($part:ty: $given:ty => $parsed:ty, $octets:expr, $role:ident, $write:expr, $read:expr;)+) => {$(
        impl Part for $part {
            type Given<'a> = $given;
            type Parsed = $parsed;
            const OCTETS: Option<usize> = $octets;
            const ROLE: PartRole = PartRole::$role;

            #[inline]
            fn write(key: KeyWriter, value: Self::Given<'_>) -> KeyWriter {
                let write: fn(KeyWriter, Self::Given<'_>) -> KeyWriter = $write;
                write(key, value)
            }

            fn read(key: &mut KeyReader<'_>) -> Result<$parsed> {
                let read: fn(&mut KeyReader<'_>) -> Result<$parsed> = $read;
                read(key)
            }
        }
    )+};
}

parts! {
    u8: u8 => u8, Some(1), Other, KeyWriter::u8, |key| key.u8();
    u16: u16 => u16, Some(2), Other,
        |key, number| key.fixed(&number.to_be_bytes()), |key| key.fixed().map(u16::from_be_bytes);
    u32: u32 => u32, Some(4), Other, KeyWriter::u32, |key| key.u32();
    u64: u64 => u64, Some(8), Other, KeyWriter::u64, |key| key.u64();
    Text: &'a str => String, None, Other, |key, text| key.text(text), |key| key.text();
    Rest: &'a [u8] => Bytes, None, Other, |key, rest| key.raw(rest), |key| Ok(Bytes::copy_from_slice(key.take_rest()));
    DomainName: &'a DomainName => DomainName, None, Other,
        |key, name| key.text(name.as_str()),
        |key| key.text()?.parse().map_err(|_| Error::Corrupt("invalid domain name in a key".into()));
    Uid: Uid => Uid, Some(4), Other,
        |key, uid| key.u32(uid.get()), |key| Uid::new(key.u32()?).ok_or(Error::Corrupt("UID 0 in a key".into()));
    MailboxKey: MailboxKey => MailboxKey, Some(16), Account,
        |key, mailbox| key.u64(mailbox.account.0).u64(mailbox.mailbox.0),
        |key| Ok(MailboxKey { account: AccountId(key.u64()?), mailbox: MailboxId(key.u64()?) });
    // A time before 1970 is written as 0, so that it sorts first.
    Timestamp: Timestamp => Timestamp, Some(8), Other,
        |key, time| key.u64(time.as_millis().max(0).cast_unsigned()),
        |key| Ok(Timestamp::from_millis(key.u64()?.cast_signed()));
}

impl<const N: usize> Part for [u8; N] {
    type Given<'a> = Self;
    type Parsed = Self;
    const OCTETS: Option<usize> = Some(N);

    #[inline]
    fn write(key: KeyWriter, value: Self) -> KeyWriter {
        key.fixed(&value)
    }

    fn read(key: &mut KeyReader<'_>) -> Result<Self> {
        key.fixed()
    }
}

key_part!(AccountId(u64), Account);
key_part!(DomainId(u64), Domain);
key_part!(MailboxId(u64));
key_part!(ModSeq(u64));
key_part!(BodyId([u8; 16]));
key_part!(ImportId([u8; 16]));
key_part!(OperationId([u8; 16]));
key_part!(QueueId([u8; 10]));
key_part!(Versionstamp([u8; 10]), Versionstamp);

/// A part of a table's key, without its type.
#[derive(Debug, Clone, Copy)]
pub struct Column {
    /// Its name in the declaration.
    pub name: &'static str,
    /// Its type, as the declaration writes it.
    pub type_name: &'static str,
    /// Its length, if that is fixed.
    pub octets: Option<usize>,
    /// What its first octets mean.
    pub role: PartRole,
    /// Fixed octets that follow it.
    pub suffix: &'static [u8],
    /// Decodes the part, and discards it.
    pub skip: fn(&mut KeyReader<'_>) -> Result<()>,
}

impl Column {
    /// Describes a part.
    pub const fn new<P: Part>(name: &'static str, type_name: &'static str) -> Self {
        Self {
            name,
            type_name,
            octets: P::OCTETS,
            role: P::ROLE,
            suffix: &[],
            skip: |key| P::read(key).map(drop),
        }
    }

    /// Lets fixed octets follow the part.
    #[must_use]
    pub const fn followed_by(self, suffix: &'static [u8]) -> Self {
        Self { suffix, ..self }
    }
}

/// All parts of a key: a tuple of at most six.
pub trait Parts: 'static {
    /// What the parts are read as: a tuple, or the value itself if there is only one.
    type Parsed;

    /// Reads the parts. `columns` describes them.
    fn read(key: &mut KeyReader<'_>, columns: &[Column]) -> Result<Self::Parsed>;
}

/// Parts of which there is at least one.
pub trait Leading: Parts {
    /// The first part.
    type First: Part;
    /// The parts after it.
    type Others: Parts;
}

impl Parts for () {
    type Parsed = ();

    fn read(_: &mut KeyReader<'_>, _: &[Column]) -> Result<()> {
        Ok(())
    }
}

macro_rules! tuples {
    ($($first:ident $($other:ident)*;)+) => {$(
        #[allow(unused_parens, clippy::double_parens)]
        impl<$first: Part, $($other: Part),*> Parts for ($first, $($other,)*) {
            type Parsed = ($first::Parsed $(, $other::Parsed)*);

            fn read(key: &mut KeyReader<'_>, mut columns: &[Column]) -> Result<Self::Parsed> {
                let parts = (read_part::<$first>(key, &mut columns)? $(, read_part::<$other>(key, &mut columns)?)*);
                Ok(parts)
            }
        }

        impl<$first: Part, $($other: Part),*> Leading for ($first, $($other,)*) {
            type First = $first;
            type Others = ($($other,)*);
        }
    )+};
}

tuples! { A; A B; A B C; A B C D; A B C D E; A B C D E F; }

/// Reads the part that the first of `columns` describes, with its suffix, and removes that column.
fn read_part<P: Part>(key: &mut KeyReader<'_>, columns: &mut &[Column]) -> Result<P::Parsed> {
    let part = P::read(key)?;
    let column = columns.split_off_first().expect("a table has a column for each part");
    key.expect(column.suffix).map(|()| part)
}
