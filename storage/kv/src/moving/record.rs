//! The phase of a move, which both databases store.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_types::{Result, boxed};

use crate::record::Record;
use crate::table::presets;
use crate::transaction::Transaction;
use crate::{key_part, tables};

tables! {
    /// The last move that a database has taken part in.
    pub MOVES: MoveRecord {
        key: [b"wm", role: DatabaseRole],
        database: Each, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// In the new database: how far the copy has come, as its copier encodes it. Without this key, nothing may be copied.
    pub COPY_PROGRESS: Bytes {
        key: [b"wp", role: DatabaseRole],
        database: Each, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
}

/// A database of an installation. One engine can hold both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DatabaseRole {
    /// Contains mailboxes, bodies and the queue.
    Mail = 0,
    /// Contains the directory of domains and accounts.
    Config = 1,
}

key_part!(DatabaseRole { Mail, Config });

/// What a database does in a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The old database serves, and its commits are listed in a journal.
    Copying,
    /// Commits to the old database wait. The number identifies the attempt to switch.
    Frozen(u64),
    /// The old database is retired.
    Moved,
    /// The new database is incomplete.
    Filling,
    /// The new database serves.
    Arrived,
}

/// The last move that a database has taken part in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveRecord {
    /// The same in both databases, and higher than the id of each earlier move.
    pub id: u64,
    /// What this database does.
    pub phase: Phase,
}

impl Record for MoveRecord {
    const VERSION: u8 = 1;
}

#[boxed]
impl MoveRecord {
    /// Reads the record, with a read conflict.
    pub async fn read(tx: &mut Transaction, role: DatabaseRole) -> Result<Option<Self>> {
        MOVES.at(role).get(tx).await
    }

    /// Returns the record of the same move in another phase.
    #[must_use]
    pub fn with(self, phase: Phase) -> Self {
        Self { phase, ..self }
    }

    /// Returns whether the database is being copied to another one.
    pub fn is_leaving(self) -> bool {
        matches!(self.phase, Phase::Copying | Phase::Frozen(_))
    }
}
