//! A merge sees a record as a set of facts: one for each field, or for each element of a list. Only the digests
//! of facts are stored, so a baseline has no secrets to encrypt and no addresses to delete.

use std::collections::BTreeSet;
use std::fmt::Debug;

use bytes::Bytes;
use sterna_storage_types::Result;

use crate::KeyRange;
use crate::moving::DatabaseRole;

/// Name of the fact that every record has.
pub(super) const EXISTS: &str = "";

/// Returns the facts of a key and its value, or `None` for a pair that a merge ignores, such as an index entry.
pub type ReadFacts = fn(&[u8], &[u8]) -> Result<Option<Facts>>;

/// The records in one subspace that a merge compares.
#[derive(Clone, Copy)]
pub struct Table {
    pub role: DatabaseRole,
    /// Start of all keys.
    pub prefix: &'static [u8],
    pub read: ReadFacts,
}

impl Table {
    pub(super) fn range(&self) -> KeyRange {
        KeyRange::prefix(self.prefix)
    }

    /// Returns no facts for a missing or ignored record. A record that cannot be decoded is compared as a whole.
    pub(super) fn facts(&self, key: &[u8], value: Option<&Bytes>) -> Facts {
        let read = |value: &Bytes| (self.read)(key, value).unwrap_or_else(|_| Some(Facts::whole(value)));
        value.and_then(read).unwrap_or_default()
    }
}

#[derive(Clone, Copy)]
pub(super) struct Fact {
    /// What a report calls the field.
    pub(super) name: &'static str,
    pub(super) digest: u64,
    pub(super) is_reported: bool,
}

/// The facts of a record. The default stands for a record that does not exist.
#[derive(Clone, Default)]
pub struct Facts {
    pub(super) list: Vec<Fact>,
    /// Identifies a record whose key can change.
    pub(super) identity: Option<Bytes>,
}

/// Hashes the `Debug` text, which must show all of the value: expose secrets first.
pub fn digest(name: &str, value: &dyn Debug) -> u64 {
    let hash = blake3::hash(format!("{name}={value:?}").as_bytes());
    u64::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 octets"))
}

impl Facts {
    /// Returns the facts of a record without fields.
    pub fn existing() -> Self {
        Self::default().with(EXISTS, ())
    }

    /// Returns the facts of a record that is compared as a whole.
    pub fn whole(value: &[u8]) -> Self {
        Self::existing().with("content", blake3::hash(value).as_bytes())
    }

    pub fn with(mut self, name: &'static str, value: impl Debug) -> Self {
        self.list.push(Fact { name, digest: digest(name, &value), is_reported: true });
        self
    }

    pub fn with_each(self, name: &'static str, values: impl IntoIterator<Item: Debug>) -> Self {
        values.into_iter().fold(self, |facts, value| facts.with(name, value))
    }

    /// Adds a fact that no report names, such as a counter.
    pub fn with_unreported(mut self, name: &'static str, value: impl Debug) -> Self {
        self.list.push(Fact { name, digest: digest(name, &value), is_reported: false });
        self
    }

    /// Keeps the whole record out of reports.
    pub fn unreported(mut self) -> Self {
        self.list.iter_mut().for_each(|fact| fact.is_reported = false);
        self
    }

    pub fn identified_by(self, identity: Bytes) -> Self {
        Self { identity: Some(identity), ..self }
    }

    pub(super) fn digests(&self) -> BTreeSet<u64> {
        self.list.iter().map(|fact| fact.digest).collect()
    }
}
