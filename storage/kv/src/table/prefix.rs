//! The beginning of a table's keys, from which ranges and whole keys are built.

use std::marker::PhantomData;

use bytes::Bytes;
use sterna_storage_types::{AccountId, DomainName, MailboxKey};

use super::part::{Column, Leading, Part, Rest, Text};
use super::row::Row;
use super::schema::Schema;
use super::value::Value;
use crate::key::KeyWriter;
use crate::range::{KeyRange, key_after};

/// The first parts of a key. `K` are the parts that are still missing, and `V` is the table's value.
#[must_use]
pub struct Prefix<K, V> {
    written: Written,
    types: PhantomData<fn() -> (K, V)>,
}

/// A prefix without its types, so that the code for ranges is compiled once.
struct Written {
    key: KeyWriter,
    missing: &'static [Column],
}

impl Written {
    /// Continues after the next part, which `key` ends with.
    #[inline]
    fn advanced(key: KeyWriter, missing: &'static [Column]) -> Self {
        let (written, missing) = missing.split_first().expect("a table has a column for each part");
        Self { key: key.raw(written.suffix), missing }
    }

    fn range(&self) -> KeyRange {
        KeyRange::prefix(self.key.as_slice())
    }

    /// Returns the first key that has a greater next part than `key`, which ends with that part.
    fn past(&self, key: KeyWriter) -> Bytes {
        match self.missing {
            [last] if last.suffix.is_empty() => key_after(key.as_slice()),
            // A longer text continues with `FF` where this one ends, and no part after a text begins with `FF`.
            [Column { octets: None, .. }, ..] => key.u8(0xff).finish(),
            _ => KeyRange::prefix(key.as_slice()).end,
        }
    }
}

impl<K, V> Prefix<K, V> {
    #[inline]
    pub(super) fn new(schema: &Schema) -> Self {
        let key = KeyWriter::default().raw(schema.prefix);
        Self { written: Written { key, missing: schema.columns }, types: PhantomData }
    }

    /// Returns the keys that begin with these parts.
    pub fn range(&self) -> KeyRange {
        self.written.range()
    }

    /// Like [`Self::range`], without the key that consists of these parts alone, which another table has.
    pub fn longer(&self) -> KeyRange {
        KeyRange::new(key_after(self.written.key.as_slice()), self.range().end)
    }
}

impl<V: Value> Prefix<(), V> {
    /// Returns the complete key.
    #[inline]
    pub fn key(self) -> Bytes {
        self.written.key.finish()
    }

    /// Returns the complete key, for reading or writing its value.
    #[inline]
    pub fn row(self) -> Row<V> {
        Row::new(self.key())
    }
}

/// What the next part is written from.
pub(super) type Next<'a, K> = <<K as Leading>::First as Part>::Given<'a>;

impl<K: Leading, V> Prefix<K, V> {
    /// Appends the next part.
    #[inline]
    pub fn and(self, next: Next<'_, K>) -> Prefix<K::Others, V> {
        let Written { key, missing } = self.written;
        Prefix { written: Written::advanced(K::First::write(key, next), missing), types: PhantomData }
    }

    fn with(&self, next: Next<'_, K>) -> KeyWriter {
        K::First::write(self.written.key.clone(), next)
    }

    /// Returns the keys with this next part, also those of the tables that differ from this one only after it.
    pub fn sharing(&self, next: Next<'_, K>) -> KeyRange {
        KeyRange::prefix(self.with(next).as_slice())
    }

    /// Returns the keys whose next part is greater than `last`, or all for `None`.
    pub fn after(&self, last: Option<Next<'_, K>>) -> KeyRange {
        let all = self.range();
        KeyRange::new(last.map_or(all.begin, |last| self.written.past(self.with(last))), all.end)
    }

    /// Returns the keys whose next part is at least `first`.
    pub fn since(&self, first: Next<'_, K>) -> KeyRange {
        KeyRange::new(self.with(first).finish(), self.range().end)
    }

    /// Returns the keys whose next part is less than `end`.
    pub fn before(&self, end: Next<'_, K>) -> KeyRange {
        KeyRange::new(self.written.key.clone().finish(), self.with(end).finish())
    }

    /// Returns the keys whose next part is at most `last`.
    pub fn through(&self, last: Next<'_, K>) -> KeyRange {
        KeyRange::new(self.written.key.clone().finish(), self.written.past(self.with(last)))
    }

    /// Returns the keys whose next part is from `first` to `last`, both included.
    pub fn between(&self, first: Next<'_, K>, last: Next<'_, K>) -> KeyRange {
        KeyRange::new(self.with(first).finish(), self.written.past(self.with(last)))
    }
}

/// A part of which the beginning can be given.
pub trait Divisible: Part {
    /// The beginning.
    type Start<'a>;

    /// Returns the keys that continue `key` with a part that has this beginning.
    fn starting(key: KeyWriter, start: Self::Start<'_>) -> KeyRange;
}

impl Divisible for Text {
    type Start<'a> = &'a str;

    fn starting(key: KeyWriter, start: &str) -> KeyRange {
        let key = key.text(start);
        // Leaves out the octet that ends the text.
        KeyRange::prefix(&key.as_slice()[..key.as_slice().len() - 1])
    }
}

impl Divisible for DomainName {
    type Start<'a> = &'a str;

    fn starting(key: KeyWriter, start: &str) -> KeyRange {
        Text::starting(key, start)
    }
}

impl Divisible for Rest {
    type Start<'a> = &'a [u8];

    fn starting(key: KeyWriter, start: &[u8]) -> KeyRange {
        KeyRange::prefix(key.raw(start).as_slice())
    }
}

impl Divisible for MailboxKey {
    type Start<'a> = AccountId;

    fn starting(key: KeyWriter, account: AccountId) -> KeyRange {
        KeyRange::prefix(key.u64(account.0).as_slice())
    }
}

impl<K: Leading<First: Divisible>, V> Prefix<K, V> {
    /// Returns the keys in which `start` is a prefix of the next part, such as the account of a mailbox id.
    pub fn starting(&self, start: <K::First as Divisible>::Start<'_>) -> KeyRange {
        K::First::starting(self.written.key.clone(), start)
    }
}
