//! The ranges of keys that a merge compares.

use bytes::Bytes;

use crate::KeyRange;
use crate::moving::DatabaseRole;
use crate::table::facts::{Facts, ReadFacts};

/// The keys with one beginning, which are compared in their order. They may be of several tables.
#[derive(Clone, Copy)]
pub struct ComparedRange {
    /// The database that has them.
    pub role: DatabaseRole,
    /// Start of all keys.
    pub prefix: &'static [u8],
    /// Returns the facts of a pair; usually by [`Tables::facts`](crate::table::Tables::facts).
    pub read: ReadFacts,
}

impl ComparedRange {
    pub(super) fn range(&self) -> KeyRange {
        KeyRange::prefix(self.prefix)
    }

    /// Returns no facts for a missing or ignored record. A record that cannot be decoded is compared as a whole.
    pub(super) fn facts(&self, key: &[u8], value: Option<&Bytes>) -> Facts {
        let read = |value: &Bytes| (self.read)(key, value).unwrap_or_else(|_| Some(Facts::whole(value)));
        value.and_then(read).unwrap_or_default()
    }
}
