//! A table without its types: what operations and tests need to handle the pairs of any table.

use bytes::Bytes;
use sterna_storage_types::Result;

use super::fate::Fates;
use super::part::{Column, PartRole};
use super::value::Value;
use crate::key::KeyReader;
use crate::range::KeyRange;

/// Length of the id of an account or domain.
const ID_OCTETS: usize = 8;

/// The database that has a table. One engine can hold several.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DatabaseKind {
    /// That of mailboxes, bodies and the queue.
    Mail,
    /// That of the directory and the cluster.
    Config,
    /// Each database has its own pairs. Backups and migrations take those of the mail database.
    Each,
    /// A private database of one node, which no operation copies.
    Node,
}

/// The octet of a key that selects its stripe on FoundationDB. A test compares it with the stored format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stripe {
    /// The first: all keys are in one stripe.
    Subspace,
    /// The second.
    Kind,
    /// The last one of the part with this name.
    Part(&'static str),
    /// The one at this offset.
    Offset(usize),
}

/// Whose data a table has. The owner of a pair is the first id of that kind in its key, if there is one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OwnerKind {
    /// An account's.
    Account,
    /// A domain's.
    Domain,
    /// The whole installation's.
    Installation,
}

/// Decodes a value, and encodes it again.
type Recode = fn(&Bytes) -> Result<Bytes>;

/// The declaration of a table; see [`tables!`](crate::tables).
#[derive(Debug)]
pub struct Schema {
    /// Name of its static.
    pub name: &'static str,
    /// The source file that declares it.
    pub file: &'static str,
    /// The octets with which all its keys begin.
    pub prefix: &'static [u8],
    /// The parts after them.
    pub columns: &'static [Column],
    /// Why other tables never have this table's fixed octets in their parts; usually empty.
    pub reserved: &'static str,
    /// Where it is stored.
    pub database: DatabaseKind,
    /// How it is spread on FoundationDB.
    pub stripe: Stripe,
    /// Whose data it has.
    pub owner: OwnerKind,
    /// What the operations do with it.
    pub fates: Fates,
    /// Decodes a value, and encodes it again. Only builds for tests and fuzzing have it.
    pub recode: Option<Recode>,
    /// Decodes a value, and discards it.
    pub validate: fn(&Bytes) -> Result<()>,
}

impl Schema {
    /// Returns [`Self::recode`] for a type of value.
    pub const fn recoder<V: Value>() -> Option<Recode> {
        match cfg!(any(test, fuzzing, feature = "testing")) {
            true => Some(|value| Ok(V::from_value(value)?.to_value())),
            false => None,
        }
    }

    /// Returns [`Self::validate`] for a type of value.
    pub const fn validator<V: Value>() -> fn(&Bytes) -> Result<()> {
        |value| V::from_value(value).map(drop)
    }

    /// Returns the keys that begin with the table's prefix. Other tables may have keys among them: see [`Self::has`].
    pub fn range(&self) -> KeyRange {
        KeyRange::prefix(self.prefix)
    }

    /// Returns whether a key has the form of this table's keys.
    pub fn has(&self, key: &[u8]) -> bool {
        key.starts_with(self.prefix) && self.skip(key, self.columns).is_ok_and(|rest| rest.is_empty())
    }

    /// Returns the id of the account or domain that owns a key of this table, if the key has it.
    pub fn owner_of(&self, key: &[u8]) -> Option<u64> {
        key[self.owner_offset(key)?..].first_chunk().copied().map(u64::from_be_bytes)
    }

    /// Returns the key that the same pair has for another owner, if the key has the owner's id.
    pub fn with_owner(&self, key: &[u8], owner: u64) -> Option<Bytes> {
        let (head, rest) = key.split_at(self.owner_offset(key)?);
        Some([head, &owner.to_be_bytes(), rest.get(ID_OCTETS..)?].concat().into())
    }

    /// Returns the keys of one owner, if the table's first part begins with its id. The range also has the keys of
    /// tables that differ from this one only after a further part.
    pub fn owned_range(&self, owner: u64) -> Option<KeyRange> {
        let first = self.owner_column().filter(|position| *position == 0).map(|_| self.columns[0])?;
        let suffix = if first.octets == Some(ID_OCTETS) { first.suffix } else { &[] };
        Some(KeyRange::prefix(&[self.prefix, &owner.to_be_bytes(), suffix].concat()))
    }

    /// Returns the offset of a part, if all parts before it have a fixed length.
    pub fn offset_of(&self, position: usize) -> Option<usize> {
        let lengths =
            self.columns[..position].iter().map(|column| Some(column.octets? + column.suffix.len()));
        Some(self.prefix.len() + lengths.sum::<Option<usize>>()?)
    }

    fn owner_column(&self) -> Option<usize> {
        let role = match self.owner {
            OwnerKind::Account => PartRole::Account,
            OwnerKind::Domain => PartRole::Domain,
            OwnerKind::Installation => return None,
        };
        self.columns.iter().position(|column| column.role == role)
    }

    fn owner_offset(&self, key: &[u8]) -> Option<usize> {
        Some(key.len() - self.skip(key, &self.columns[..self.owner_column()?]).ok()?.len())
    }

    /// Returns what follows the prefix and these parts in a key.
    fn skip<'k>(&self, key: &'k [u8], columns: &[Column]) -> Result<&'k [u8]> {
        let mut reader = self.reader(key)?;
        for column in columns {
            (column.skip)(&mut reader)?;
            reader.expect(column.suffix)?;
        }
        Ok(reader.rest())
    }

    /// Returns a reader for what follows the prefix.
    pub(super) fn reader<'k>(&self, key: &'k [u8]) -> Result<KeyReader<'k>> {
        let mut reader = KeyReader::whole(key);
        reader.expect(self.prefix).map(|()| reader)
    }
}
