//! Deferred tasks: keys that name work for later, such as purging a deleted mailbox.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{AccountId, MailboxId, MailboxKey, Result};

use crate::mailstore::varint;

/// A deferred task, which is stored as a key. Only [`Self::BulkInsert`] and [`Self::Renumber`] keep data in the
/// key's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::mailstore) enum DeferredTask {
    /// Delete the messages expunged from the mailbox on that day (days since 1970), once the restore window
    /// is over.
    Purge { day: u32, mailbox: MailboxKey },
    /// Empty the deleted mailbox.
    Drain { mailbox: MailboxKey },
    /// Remove all data of the deleted account.
    Erase { account: AccountId },
    /// Roll back the bulk insert in progress if it was abandoned.
    BulkInsert { mailbox: MailboxKey },
    /// Trim the change log, which may have grown too long.
    Trim { mailbox: MailboxKey },
    /// Rewrite the checkpoint if it is too old.
    Checkpoint { mailbox: MailboxKey },
    /// Move the messages to a new mailbox of the same name, because few UIDs are left. The task's value is
    /// the id of the new mailbox as a little-endian number, or 0 until that mailbox exists.
    Renumber { mailbox: MailboxKey },
}

const PURGE: u8 = 1;
const DRAIN: u8 = 2;
const ERASE: u8 = 3;
const BULK_INSERT: u8 = 4;
const TRIM: u8 = 5;
const CHECKPOINT: u8 = 6;
const RENUMBER: u8 = 7;

impl DeferredTask {
    pub(in crate::mailstore) fn key(self) -> Bytes {
        let key = KeyWriter::new(subspace::WORK);
        let of = |kind, mailbox: MailboxKey| put_mailbox(KeyWriter::new(subspace::WORK).u8(kind), mailbox);
        match self {
            Self::Purge { day, mailbox } => put_mailbox(key.u8(PURGE).u32(day), mailbox),
            Self::Drain { mailbox } => of(DRAIN, mailbox),
            Self::Erase { account } => key.u8(ERASE).u64(account.0).finish(),
            Self::BulkInsert { mailbox } => of(BULK_INSERT, mailbox),
            Self::Trim { mailbox } => of(TRIM, mailbox),
            Self::Checkpoint { mailbox } => of(CHECKPOINT, mailbox),
            Self::Renumber { mailbox } => of(RENUMBER, mailbox),
        }
    }

    /// Returns the account that the task concerns.
    pub(in crate::mailstore) fn account(self) -> AccountId {
        match self {
            Self::Erase { account } => account,
            Self::Purge { mailbox, .. }
            | Self::Drain { mailbox }
            | Self::BulkInsert { mailbox }
            | Self::Trim { mailbox }
            | Self::Checkpoint { mailbox }
            | Self::Renumber { mailbox } => mailbox.account,
        }
    }

    /// Returns the keys of the purge tasks for messages that were expunged on or before `day`.
    pub(in crate::mailstore) fn due_purges(day: u32) -> KeyRange {
        let purge = KeyWriter::new(subspace::WORK).u8(PURGE);
        let after = KeyWriter::new(subspace::WORK).u8(PURGE).u32(day.saturating_add(1)).finish();
        KeyRange::new(purge.finish(), after)
    }

    /// Returns the keys of all tasks other than purges. These tasks are always due.
    pub(in crate::mailstore) fn others() -> KeyRange {
        let others = KeyWriter::new(subspace::WORK).u8(DRAIN).finish();
        KeyRange::new(others, KeyRange::prefix(&[subspace::WORK]).end)
    }

    /// Returns the keys of all bulk inserts, abandoned ones included.
    pub(in crate::mailstore) fn bulk_inserts() -> KeyRange {
        KeyRange::prefix(&KeyWriter::new(subspace::WORK).u8(BULK_INSERT).finish())
    }

    pub(in crate::mailstore) fn decode(key: &[u8]) -> Result<Self> {
        let mut key = KeyReader::new(key, subspace::WORK)?;
        let kind = key.u8()?;
        let day = if kind == PURGE { key.u32()? } else { 0 };
        let account = AccountId(key.u64()?);
        if kind == ERASE {
            return Ok(Self::Erase { account });
        }
        let mailbox = MailboxKey { account, mailbox: MailboxId(key.u64()?) };
        match kind {
            PURGE => Ok(Self::Purge { day, mailbox }),
            DRAIN => Ok(Self::Drain { mailbox }),
            BULK_INSERT => Ok(Self::BulkInsert { mailbox }),
            TRIM => Ok(Self::Trim { mailbox }),
            CHECKPOINT => Ok(Self::Checkpoint { mailbox }),
            RENUMBER => Ok(Self::Renumber { mailbox }),
            _ => Err(varint::corrupt()),
        }
    }
}

fn put_mailbox(key: KeyWriter, mailbox: MailboxKey) -> Bytes {
    key.u64(mailbox.account.0).u64(mailbox.mailbox.0).finish()
}
