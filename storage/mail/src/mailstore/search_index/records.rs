//! Stored records of the search index, and their tables.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_bodies::Owner;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{key_part, tables};
use sterna_storage_types::{BodyId, MailboxKey, Result, Timestamp, Uid};

use crate::mailstore::fates::COMPUTED;

tables! {
    /// A part of the index of a mailbox, by the first UID that it covers.
    pub(in crate::mailstore) INDEX_PARTS: PartRecord {
        key: [b"xp", mailbox: MailboxKey, first: Uid],
        database: Mail, stripe: Offset(9), owner: Account,
        deletion: By("remove_index"),
        ..COMPUTED
    }
    /// The mailboxes that are due for indexing on a day (days since 1970). Day 0 means immediately.
    pub(in crate::mailstore) DUE_INDEXES: () {
        key: [b"xd", day: u32, mailbox: MailboxKey],
        database: Mail, stripe: Offset(13), owner: Account,
        ..presets::TASK
    }
    /// The mailboxes that may have attached documents that are not indexed. The urgent ones come first.
    pub(in crate::mailstore) DUE_DOCUMENTS: () {
        key: [b"xn", urgency: Urgency, mailbox: MailboxKey],
        database: Mail, stripe: Offset(10), owner: Account,
        ..presets::TASK
    }
    /// The recent copies with documents in a mailbox.
    pub(in crate::mailstore) COPY_ORIGINS: OriginRecord {
        key: [b"xo", mailbox: MailboxKey, body: BodyId],
        database: Mail, stripe: Kind, owner: Account,
        ..COMPUTED
    }
    /// How far existing mail is scheduled for indexing.
    pub(in crate::mailstore) INDEX_SCHEDULE: ScheduledRecord {
        key: [b"xs"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
    /// The lease under which earlier releases write the index.
    pub(in crate::mailstore) FORMER_INDEX_LEASE: Bytes {
        key: [b"xl"],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::INTERNAL
    }
}

/// When the documents of a mailbox are indexed. The numbers are stored in keys.
#[derive(Debug, Clone, Copy)]
pub(in crate::mailstore) enum Urgency {
    /// The mailbox's index is being rebuilt, or documents were copied to it.
    Now = 0,
    /// The mailbox has new documents, or several new messages.
    Later = 1,
}

key_part!(Urgency { Now, Later });

/// A part, and the range of UIDs that it covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct PartRecord {
    /// The body with the texts, the word table and the packed headers.
    pub(in crate::mailstore) body: BodyId,
    pub(in crate::mailstore) last_uid: u32,
    pub(in crate::mailstore) messages: u32,
    /// `octets` is where the word table ends; `text_octets` is the length of the texts at the start of the body.
    pub(in crate::mailstore) octets: u64,
    pub(in crate::mailstore) text_octets: u64,
    /// Version of the function that extracted the texts from the messages.
    pub(in crate::mailstore) text_version: u8,
    pub(in crate::mailstore) written_at: Timestamp,
    /// Whether an operator has asked for a rebuild. The part is searched until it is replaced.
    #[serde(default)]
    pub(in crate::mailstore) is_stale: bool,
    /// The lengths of the packed headers, which follow the word table, and of their directory. If an earlier
    /// release drops them, the headers are read from the bodies of the messages.
    #[serde(default)]
    pub(in crate::mailstore) header_octets: u64,
    #[serde(default)]
    pub(in crate::mailstore) directory_octets: u64,
    /// When a rebuild last wrote this part, or one that it has replaced. If an earlier release drops this, the
    /// next rebuild may come sooner.
    #[serde(default)]
    pub(in crate::mailstore) rebuilt_at: Option<Timestamp>,
}

impl Record for PartRecord {
    const VERSION: u8 = 1;
}

/// The version of the text extraction for which all mailboxes have been scheduled for indexing.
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

/// The message from which this body was copied into the mailbox.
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
        self.record.octets + self.record.header_octets + self.record.directory_octets
    }

    /// Returns the length of the part's word table in octets.
    pub fn table_octets(&self) -> u64 {
        self.record.octets.saturating_sub(self.record.text_octets)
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
        INDEX_PARTS.key(self.mailbox, self.first)
    }

    pub(in crate::mailstore) fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let (mailbox, first) = INDEX_PARTS.parse(key)?;
        Ok(Self { mailbox, first, record: PartRecord::decode(value)? })
    }
}
