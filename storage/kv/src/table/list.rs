//! Lists of tables: those of a file, of a crate, or of the whole product.

use sterna_storage_types::Result;

use super::facts::Facts;
use super::fate::Merge;
use super::schema::Schema;

/// A list of tables.
#[derive(Debug)]
pub enum Tables {
    /// The tables of one file. [`tables!`](crate::tables) makes such a list.
    Declared(&'static [&'static Schema]),
    /// The tables of several lists.
    Joined(&'static [&'static Tables]),
}

impl Tables {
    /// Returns the tables in the order of their declarations.
    pub fn to_vec(&self) -> Vec<&'static Schema> {
        match self {
            Self::Declared(tables) => tables.to_vec(),
            Self::Joined(lists) => lists.iter().flat_map(|list| list.to_vec()).collect(),
        }
    }

    /// Returns the table that has a key. A table that has reserved the key goes before the others.
    pub fn find(&self, key: &[u8]) -> Option<&'static Schema> {
        let is_general = |table: &&'static Schema| table.reserved.is_empty();
        match self {
            Self::Declared(tables) => {
                tables.iter().copied().filter(|table| table.has(key)).min_by_key(is_general)
            }
            Self::Joined(lists) => lists.iter().filter_map(|list| list.find(key)).min_by_key(is_general),
        }
    }

    /// Returns the facts that a merge compares of a pair, or `None` if it does not compare the pair. A pair of no table
    /// is compared as a whole, since a later release may have written it.
    pub fn facts(&self, key: &[u8], value: &[u8]) -> Result<Option<Facts>> {
        match self.find(key).map(|table| table.fates.merge) {
            Some(Merge::Applied(read) | Merge::Reported(read)) => read(key, value),
            Some(Merge::By(_) | Merge::Derived(_) | Merge::Dropped(_)) => Ok(None),
            None => Ok(Some(Facts::whole(value))),
        }
    }
}
