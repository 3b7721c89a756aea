//! Stored records of the search index, and their keys.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::Owner;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{AccountId, BodyId, MailboxId, MailboxKey, Result, Timestamp, Uid};

use crate::mailstore::varint;

const PART: u8 = b'p';
const DUE: u8 = b'd';
const DOCUMENTS: u8 = b'n';
const SCHEDULED: u8 = b's';
const ORIGIN: u8 = b'o';
const LEASE: u8 = b'l';

/// `x p account mailbox first-UID`: a part, and the range of UIDs that it covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct PartRecord {
    /// The body with the texts and the word table.
    pub(in crate::mailstore) body: BodyId,
    pub(in crate::mailstore) last_uid: u32,
    pub(in crate::mailstore) messages: u32,
    /// `octets` is the length of the body; `text_octets` is the length of the texts at the start of the body.
    pub(in crate::mailstore) octets: u64,
    pub(in crate::mailstore) text_octets: u64,
    /// Version of the function that extracted the texts from the messages.
    pub(in crate::mailstore) text_version: u8,
    pub(in crate::mailstore) written_at: Timestamp,
    /// Whether an operator has asked for a rebuild. The part is searched until it is replaced.
    #[serde(default)]
    pub(in crate::mailstore) is_stale: bool,
}

impl Record for PartRecord {
    const VERSION: u8 = 1;
}

/// `x s`: the version of the text extraction for which all mailboxes have been scheduled for indexing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct ScheduledRecord {
    pub(in crate::mailstore) text_version: u8,
    /// The version for which the scheduling has begun. A mailbox stays due while it has earlier parts.
    #[serde(default)]
    pub(in crate::mailstore) wanted_version: u8,
}

impl Record for ScheduledRecord {
    const VERSION: u8 = 1;
}

/// `x o account mailbox body`: the message from which this body was copied into the mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct OriginRecord {
    pub(in crate::mailstore) account: u64,
    pub(in crate::mailstore) mailbox: u64,
    pub(in crate::mailstore) uid: u32,
}

impl Record for OriginRecord {
    const VERSION: u8 = 1;
}

/// A part of a mailbox's search index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IndexPart {
    pub(in crate::mailstore) mailbox: MailboxKey,
    pub(in crate::mailstore) first: Uid,
    pub(in crate::mailstore) record: PartRecord,
}

impl IndexPart {
    /// Returns the first UID that the part covers.
    pub fn first(&self) -> Uid {
        self.first
    }

    /// Returns the last UID that the part covers.
    pub fn last(&self) -> Uid {
        Uid::new(self.record.last_uid).unwrap_or(self.first)
    }

    /// Returns the number of messages in the part, expunged ones included.
    pub fn messages(&self) -> u32 {
        self.record.messages
    }

    /// Returns the length of the part in octets, before compression.
    pub fn octets(&self) -> u64 {
        self.record.octets
    }

    /// Returns the version of the text extraction with which the part was written.
    pub fn text_version(&self) -> u8 {
        self.record.text_version
    }

    /// Returns whether an operator has asked for the part to be written again.
    pub fn is_stale(&self) -> bool {
        self.record.is_stale
    }

    /// Returns whether the part must be replaced by one of this version of the text extraction.
    pub fn is_outdated(&self, text_version: u8) -> bool {
        self.record.is_stale || self.record.text_version < text_version
    }

    pub(in crate::mailstore) fn owner(&self) -> Owner {
        Owner::SearchIndex { mailbox: self.mailbox, uid: self.first }
    }

    pub(in crate::mailstore) fn key(&self) -> Bytes {
        part(self.mailbox, self.first)
    }

    pub(in crate::mailstore) fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut key = KeyReader::new(key, subspace::SEARCH)?;
        key.u8()?;
        let mailbox = MailboxKey { account: AccountId(key.u64()?), mailbox: MailboxId(key.u64()?) };
        let first = Uid::new(key.u32()?).ok_or_else(varint::corrupt)?;
        Ok(Self { mailbox, first, record: PartRecord::decode(value)? })
    }
}

fn of_kind(kind: u8) -> KeyWriter {
    KeyWriter::new(subspace::SEARCH).u8(kind)
}

pub(in crate::mailstore) fn part(mailbox: MailboxKey, first: Uid) -> Bytes {
    of_kind(PART).u64(mailbox.account.0).u64(mailbox.mailbox.0).u32(first.get()).finish()
}

/// Returns the keys of all parts.
pub(in crate::mailstore) fn all_parts() -> KeyRange {
    KeyRange::prefix(&of_kind(PART).finish())
}

pub(in crate::mailstore) fn parts_of_mailbox(mailbox: MailboxKey) -> KeyRange {
    KeyRange::prefix(&of_kind(PART).u64(mailbox.account.0).u64(mailbox.mailbox.0).finish())
}

pub(in crate::mailstore) fn parts_of_account(account: AccountId) -> KeyRange {
    KeyRange::prefix(&of_kind(PART).u64(account.0).finish())
}

/// `x d day account mailbox`: the mailbox is due for indexing on that day (days since 1970). Day 0 means
/// immediately.
pub(in crate::mailstore) fn due(day: u32, mailbox: MailboxKey) -> Bytes {
    of_kind(DUE).u32(day).u64(mailbox.account.0).u64(mailbox.mailbox.0).finish()
}

/// Returns the keys of the mailboxes that are due on or before the day.
pub(in crate::mailstore) fn due_until(day: u32) -> KeyRange {
    KeyRange::new(of_kind(DUE).finish(), of_kind(DUE).u32(day.saturating_add(1)).finish())
}

/// `x n is_later account mailbox`: the mailbox may have attached documents that are not indexed. `is_later`
/// is 0 if the mailbox's index is being rebuilt or documents were copied to it, and 1 if the mailbox has new
/// documents. The urgent cases therefore sort first, and are processed first.
pub(in crate::mailstore) fn documents(is_later: bool, mailbox: MailboxKey) -> Bytes {
    of_kind(DOCUMENTS).u8(u8::from(is_later)).u64(mailbox.account.0).u64(mailbox.mailbox.0).finish()
}

/// Returns the keys of the mailboxes that may have unindexed documents. Keys with `is_later` set are included
/// only if `with_later` is true.
pub(in crate::mailstore) fn all_documents(with_later: bool) -> KeyRange {
    match with_later {
        true => KeyRange::prefix(&of_kind(DOCUMENTS).finish()),
        false => KeyRange::prefix(&of_kind(DOCUMENTS).u8(0).finish()),
    }
}

/// Returns the mailbox of a `x n` key.
pub(in crate::mailstore) fn read_documents(key: &[u8]) -> Result<MailboxKey> {
    let mut key = KeyReader::new(key, subspace::SEARCH)?;
    key.u8()?;
    key.u8()?;
    Ok(MailboxKey { account: AccountId(key.u64()?), mailbox: MailboxId(key.u64()?) })
}

/// Returns day and mailbox of a `x d` key.
pub(in crate::mailstore) fn read_due(key: &[u8]) -> Result<(u32, MailboxKey)> {
    let mut key = KeyReader::new(key, subspace::SEARCH)?;
    key.u8()?;
    let day = key.u32()?;
    Ok((day, MailboxKey { account: AccountId(key.u64()?), mailbox: MailboxId(key.u64()?) }))
}

pub(in crate::mailstore) fn origin(mailbox: MailboxKey, body: BodyId) -> Bytes {
    of_kind(ORIGIN).u64(mailbox.account.0).u64(mailbox.mailbox.0).fixed(&body.0).finish()
}

pub(in crate::mailstore) fn origins_of_mailbox(mailbox: MailboxKey) -> KeyRange {
    KeyRange::prefix(&of_kind(ORIGIN).u64(mailbox.account.0).u64(mailbox.mailbox.0).finish())
}

pub(in crate::mailstore) fn origins_of_account(account: AccountId) -> KeyRange {
    KeyRange::prefix(&of_kind(ORIGIN).u64(account.0).finish())
}

pub(in crate::mailstore) fn scheduled() -> Bytes {
    of_kind(SCHEDULED).finish()
}

/// `x l`: lease under which earlier releases write the index.
pub(in crate::mailstore) fn lease() -> Bytes {
    of_kind(LEASE).finish()
}
