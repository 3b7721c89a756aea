//! A merge sees a record as a set of facts: one for each field, or for each element of a list. Only the digests
//! of facts are stored, so a baseline has no secrets to encrypt and no addresses to delete.

use std::collections::BTreeSet;
use std::fmt::Debug;

use bytes::Bytes;
use sterna_storage_types::Result;

/// Name of the fact that every record has.
pub(crate) const EXISTS: &str = "";

/// Returns the facts of a key and its value, or `None` for a pair that a merge ignores, such as an index entry.
pub type ReadFacts = fn(&[u8], &[u8]) -> Result<Option<Facts>>;

/// Returns the facts of a pair of which only the existence matters.
pub fn existence(_: &[u8], _: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::existing()))
}

/// Returns the facts of a pair whose value is compared as a whole.
pub fn whole_value(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::whole(value)))
}

#[derive(Clone, Copy)]
pub(crate) struct Fact {
    /// What a report calls the field.
    pub(crate) name: &'static str,
    pub(crate) digest: u64,
    pub(crate) is_reported: bool,
}

/// The facts of a record. The default stands for a record that does not exist.
#[derive(Clone, Default)]
pub struct Facts {
    pub(crate) list: Vec<Fact>,
    /// Identifies a record whose key can change.
    pub identity: Option<Bytes>,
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

    /// Adds the fact that the field `name` has this value.
    pub fn with(mut self, name: &'static str, value: impl Debug) -> Self {
        self.list.push(Fact { name, digest: digest(name, &value), is_reported: true });
        self
    }

    /// Adds one fact for each element of a list.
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

    /// Gives the record an identity that outlasts a change of its key.
    pub fn identified_by(self, identity: Bytes) -> Self {
        Self { identity: Some(identity), ..self }
    }

    pub(crate) fn digests(&self) -> BTreeSet<u64> {
        self.list.iter().map(|fact| fact.digest).collect()
    }
}
