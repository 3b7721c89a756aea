//! A table with the types of its key and value.

use std::marker::PhantomData;

use bytes::Bytes;
use sterna_storage_types::Result;

use super::part::{Leading, Part, PartRole, Parts};
use super::prefix::{Next, Prefix};
use super::row::Row;
use super::schema::Schema;
use super::value::Value;
use crate::range::KeyRange;
use crate::transaction::Transaction;

/// A table whose keys have the parts `K`, and whose values are a `V`. [`tables!`](crate::tables) declares one.
pub struct Table<K, V> {
    schema: Schema,
    types: PhantomData<fn() -> (K, V)>,
}

impl<K: Parts, V: Value> Table<K, V> {
    #[doc(hidden)]
    pub const fn new(schema: Schema) -> Self {
        Self { schema, types: PhantomData }
    }

    /// Returns the declaration.
    pub const fn schema(&self) -> &Schema {
        &self.schema
    }

    /// Returns all keys; see [`Schema::range`].
    pub fn all(&self) -> KeyRange {
        self.schema.range()
    }

    /// Returns whether a key is of this table.
    pub fn has(&self, key: &[u8]) -> bool {
        self.schema.has(key)
    }

    /// Begins a key or a range, without any part.
    #[inline]
    pub fn prefix(&self) -> Prefix<K, V> {
        Prefix::new(&self.schema)
    }

    /// Returns the parts of a key. Fails with `Corrupt` unless the key is of this table.
    pub fn parse(&self, key: &[u8]) -> Result<K::Parsed> {
        let mut reader = self.schema.reader(key)?;
        let parts = K::read(&mut reader, self.schema.columns)?;
        reader.expect_end().map(|()| parts)
    }

    /// Returns the parts of the keys of these pairs.
    pub fn keys(&self, pairs: &[(Bytes, Bytes)]) -> Result<Vec<K::Parsed>> {
        pairs.iter().map(|(key, _)| self.parse(key)).collect()
    }

    /// Returns the values of these pairs.
    pub fn values(&self, pairs: &[(Bytes, Bytes)]) -> Result<Vec<V>> {
        pairs.iter().map(|(_, value)| V::from_value(value)).collect()
    }

    /// Returns the parts of the key and the value of each pair.
    pub fn entries(&self, pairs: &[(Bytes, Bytes)]) -> Result<Vec<(K::Parsed, V)>> {
        pairs.iter().map(|(key, value)| Ok((self.parse(key)?, V::from_value(value)?))).collect()
    }

    /// Writes a pair whose key has a `Versionstamp`, which the commit replaces by its own.
    pub fn set_versionstamped(&self, tx: &mut Transaction, row: Row<V>, value: &V) {
        tx.set_versionstamped_key(row.key(), versionstamp_offset(&self.schema), value.to_value());
    }
}

impl<K: Leading, V: Value> Table<K, V> {
    /// Begins a key or a range with the first part.
    #[inline]
    pub fn of(&self, first: Next<'_, K>) -> Prefix<K::Others, V> {
        self.prefix().and(first)
    }

    /// Returns the keys whose first part is greater than `last`, or all for `None`.
    pub fn after(&self, last: Option<Next<'_, K>>) -> KeyRange {
        self.prefix().after(last)
    }
}

macro_rules! complete_keys {
    ($([$($argument:ident: $part:ident),*])+) => {$(
        impl<$($part: Part,)* V: Value> Table<($($part,)*), V> {
            /// Returns the key with these parts.
            pub fn key(&self, $($argument: $part::Given<'_>),*) -> Bytes {
                self.prefix()$(.and($argument))*.key()
            }

            /// Returns the key with these parts, for reading or writing its value.
            #[inline]
            pub fn at(&self, $($argument: $part::Given<'_>),*) -> Row<V> {
                Row::new(self.key($($argument),*))
            }
        }
    )+};
}

// A key with more parts is built with `of` and `and`.
complete_keys! {
    []
    [first: A]
    [first: A, second: B]
    [first: A, second: B, third: C]
    [first: A, second: B, third: C, fourth: D]
}

fn versionstamp_offset(schema: &Schema) -> usize {
    let position = schema.columns.iter().position(|column| column.role == PartRole::Versionstamp);
    position
        .and_then(|position| schema.offset_of(position))
        .expect("the key has a versionstamp at a fixed offset")
}
