//! One key of a table, which knows the type of its value.

use std::marker::PhantomData;

use bytes::Bytes;
use sterna_storage_types::Result;

use super::value::{Counter, Value};
use crate::transaction::Transaction;

/// A key whose value is a `V`.
#[must_use]
pub struct Row<V> {
    key: Bytes,
    value: PhantomData<fn() -> V>,
}

impl<V: Value> Row<V> {
    pub(super) fn new(key: Bytes) -> Self {
        Self { key, value: PhantomData }
    }

    /// Returns the key.
    pub fn key(self) -> Bytes {
        self.key
    }

    /// Returns the key, and the stored form of a value.
    pub fn pair(self, value: &V) -> (Bytes, Bytes) {
        (self.key, value.to_value())
    }

    /// Reads the value, with a read conflict.
    pub async fn get(&self, tx: &mut Transaction) -> Result<Option<V>> {
        tx.get(&self.key).await?.as_ref().map(V::from_value).transpose()
    }

    /// Reads the value without a read conflict.
    pub async fn get_snapshot(&self, tx: &mut Transaction) -> Result<Option<V>> {
        tx.get_snapshot(&self.key).await?.as_ref().map(V::from_value).transpose()
    }

    /// Returns whether the key exists, with a read conflict. Does not decode the value.
    pub async fn exists(&self, tx: &mut Transaction) -> Result<bool> {
        Ok(tx.get(&self.key).await?.is_some())
    }

    /// Writes the value.
    pub fn set(self, tx: &mut Transaction, value: &V) {
        tx.set(self.key, value.to_value());
    }

    /// Deletes the key.
    pub fn clear(self, tx: &mut Transaction) {
        tx.clear(self.key);
    }
}

impl Row<Counter> {
    /// Adds to the counter; see [`Transaction::add`].
    pub fn add(self, tx: &mut Transaction, delta: i64) {
        tx.add(self.key, delta);
    }
}
