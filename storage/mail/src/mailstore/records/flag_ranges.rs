//! Flags that a STORE has set on ranges of messages, without rewriting their records. A range applies to each
//! record in it that has a lower MODSEQ, so every reader of flags must decode records through [`FlagRanges`].

use bytes::Bytes;
use sterna_storage_kv::table::Value;
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{MailboxKey, Result, Uid};

use super::keywords::{KeywordTable, StoredFlags};
use super::message::{StoredMessage, put_flags, take_flags};
use crate::mailstore::fates::beside;
use crate::mailstore::varint::{self, Reader};

tables! {
    /// The keywords of a mailbox.
    pub(in crate::mailstore) KEYWORD_TABLES: KeywordTable {
        key: [b"K", mailbox: MailboxKey],
        database: Mail, stripe: Offset(8), owner: Account,
        export: Mail,
        ..beside("MESSAGES")
    }
    /// The ranges of a mailbox.
    pub(in crate::mailstore) FLAG_RANGES: FlagRanges {
        key: [b"K", mailbox: MailboxKey, b"\0"],
        database: Mail, stripe: Offset(8), owner: Account,
        export: Mail,
        ..beside("MESSAGES")
    }
}

const VERSION: u8 = 1;
/// Maximum ranges of a mailbox. With about 12 octets each, they stay cheap to read for every command.
const RANGES: usize = if cfg!(test) { 4 } else { 128 };

/// The flags of all messages from one UID to another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::mailstore) struct FlagRange {
    pub(in crate::mailstore) first: u32,
    pub(in crate::mailstore) last: u32,
    pub(in crate::mailstore) modseq: u64,
    pub(in crate::mailstore) flags: StoredFlags,
}

/// The ranges of a mailbox. They ascend and do not overlap.
#[derive(Debug, Default)]
pub(in crate::mailstore) struct FlagRanges(Vec<FlagRange>);

impl FlagRanges {
    /// Reads the ranges of a mailbox. `snapshot` must be the same as for the records.
    pub(in crate::mailstore) async fn read(
        tx: &mut Transaction,
        mailbox: MailboxKey,
        snapshot: bool,
    ) -> Result<Self> {
        let key = FLAG_RANGES.key(mailbox);
        let value = if snapshot { tx.get_snapshot(&key).await? } else { tx.get(&key).await? };
        value.map_or_else(|| Ok(Self::default()), |value| Self::decode(&value))
    }

    /// Decodes the record of a message, with its present flags and MODSEQ.
    pub(in crate::mailstore) fn message(&self, uid: Uid, value: &[u8]) -> Result<StoredMessage> {
        let message = StoredMessage::decode(value)?;
        Ok(match self.newer(uid.get(), message.modseq) {
            Some(range) => StoredMessage { flags: range.flags.clone(), modseq: range.modseq, ..message },
            None => message,
        })
    }

    /// Returns the range that replaces the flags of a record with this UID and MODSEQ.
    pub(in crate::mailstore) fn newer(&self, uid: u32, modseq: u64) -> Option<&FlagRange> {
        let range = self.0.get(self.0.partition_point(|range| range.last < uid));
        range.filter(|range| range.first <= uid && range.modseq > modseq)
    }

    /// Returns the highest MODSEQ of a range; 0 if there is none.
    pub(in crate::mailstore) fn last_modseq(&self) -> u64 {
        self.0.iter().map(|range| range.modseq).max().unwrap_or(0)
    }

    /// Adds a range in place of those that it overlaps. Returns false if that would leave too many.
    pub(in crate::mailstore) fn insert(&mut self, new: FlagRange) -> bool {
        let below = self.0.iter().filter(|old| old.first < new.first);
        let below = below.map(|old| FlagRange { last: old.last.min(new.first - 1), ..old.clone() });
        let above = self.0.iter().filter(|old| old.last > new.last);
        let above = above.map(|old| FlagRange { first: old.first.max(new.last + 1), ..old.clone() });
        let all: Vec<_> = below.chain([new.clone()]).chain(above).collect();
        let fits = all.len() <= RANGES;
        if fits {
            self.0 = all;
        }
        fits
    }

    pub(in crate::mailstore) fn encode(&self) -> Bytes {
        let mut out = vec![VERSION];
        for range in &self.0 {
            for number in [range.first.into(), range.last.into(), range.modseq] {
                varint::put(&mut out, number);
            }
            put_flags(&mut out, &range.flags);
        }
        out.into()
    }

    pub(in crate::mailstore) fn decode(value: &[u8]) -> Result<Self> {
        let mut from = Reader::versioned(value, VERSION)?;
        let mut ranges = Vec::new();
        while !from.0.is_empty() {
            ranges.push(FlagRange {
                first: from.small()?,
                last: from.small()?,
                modseq: from.number()?,
                flags: take_flags(&mut from)?,
            });
        }
        Ok(Self(ranges))
    }
}

impl Value for FlagRanges {
    fn to_value(&self) -> Bytes {
        self.encode()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Self::decode(value)
    }
}
