//! The bookmark of a database says which of its states the last backup has. Engines keep the list of the keys that
//! were written since (`docs/develop/decisions.md#backups`).

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_types::{Error, Result, boxed};

use crate::engine::Version;
use crate::table::{Value, presets};
use crate::tables;
use crate::transaction::Transaction;

/// Commits after the bookmark at which an embedded engine gives up its list, so that it cannot fill the disk when no
/// more backups are made.
pub(crate) const JOURNAL_COMMITS: u64 = if cfg!(test) { 20 } else { 10_000_000 };

tables! {
    /// The bookmark. No copy of the database has it, because versions have a meaning only in their own database.
    pub(crate) BOOKMARK: Bookmark {
        key: [b"wb"],
        database: Each, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
}

/// A state of a database. An id is stored only after its state was read. So a database that has this id descends
/// from that state, and not from another one with the same version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bookmark {
    /// A random number.
    pub id: [u8; 16],
    /// The version of the state.
    pub version: u64,
}

impl Value for Bookmark {
    fn to_value(&self) -> Bytes {
        [&self.id[..], &self.version.to_be_bytes()].concat().into()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        let malformed = || Error::Corrupt("malformed bookmark".into());
        let (id, rest) = value.split_first_chunk::<16>().ok_or_else(malformed)?;
        let version = rest.first_chunk::<8>().ok_or_else(malformed)?;
        Ok(Self { id: *id, version: u64::from_be_bytes(*version) })
    }
}

#[boxed]
impl Bookmark {
    /// Returns the key under which a database has its bookmark.
    pub fn key() -> Bytes {
        BOOKMARK.key()
    }

    /// Stores a new bookmark, so that the engine begins to keep the list of written keys. Does nothing if it keeps one
    /// already. A promotion skips so many versions that it gives the list up.
    pub async fn place(tx: &mut Transaction) -> Result<()> {
        let stored = tx.get(&Self::key()).await?.and_then(|value| Self::from_value(&value).ok());
        let version = tx.read_version().await?.0 & !Version::MOVED;
        // The versions of an external engine count time, and its journal goes on without a bookmark.
        let is_given_up =
            |old: Self| !tx.is_external() && version.saturating_sub(old.version) >= JOURNAL_COMMITS;
        if stored.is_none_or(is_given_up) {
            BOOKMARK.at().set(tx, &Self { id: rand::random(), version });
        }
        Ok(())
    }

    /// Stores this bookmark in place of the one with the id `former`. Does nothing if the database has another
    /// one or none, as after a move.
    pub async fn replace(self, tx: &mut Transaction, former: [u8; 16]) -> Result<()> {
        if BOOKMARK.at().get(tx).await?.is_some_and(|stored| stored.id == former) {
            BOOKMARK.at().set(tx, &self);
        }
        Ok(())
    }
}
