//! Keys of the index. All begin with `j`, the account and a kind.
//!
//! | kind | rest of the key | value |
//! | --- | --- | --- |
//! | 0 | | [`super::records::Head`] |
//! | 1 | mailbox | [`super::records::Cursor`] |
//! | 2 | Email key | [`super::records::EmailRecord`] |
//! | 3 | tag of an Email id | Email key |
//! | 4 | mailbox, UID | Email key |
//! | 5 | Email key, mailbox, UID | flags of a copy that does not fit into the Email's record |
//! | 6 | mailbox, Email key | Thread |
//! | 7 | hash of a keyword, Email key | Thread |
//! | 8 | Email key of an Email without `\Seen` | Thread |
//! | 9 | Thread | [`super::records::ThreadRecord`] |
//! | 10 | Thread, Email key | empty: a member that does not fit into the Thread's record |
//! | 11 | thread hash | Thread |
//! | 12 | position after the last change | `LogRecord` of `email_index` |
//! | 13 | mailbox, MODSEQ, user, first UID | [`super::records::SeenChange`] |
//! | 14 | one of the kinds 0 to 12, and its key | the same in the index for other users |
//!
//! Account 0 does not exist. Its keys list the accounts that are due for indexing.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyWriter};
use sterna_storage_types::{AccountId, Flags, MailboxId, MailboxKey, Result, SystemFlag, Timestamp, Uid};

use crate::mailstore::varint::corrupt;

/// The system flags that have a list of their Emails. Most Emails have `\Seen`, so the others are listed instead.
const LISTED_FLAGS: [SystemFlag; 3] = [SystemFlag::Answered, SystemFlag::Draft, SystemFlag::Flagged];

/// Stands for account 0.
const NO_ACCOUNT: IndexId = IndexId::owners(AccountId(0));

/// Identifies one of the two indexes of an account. They differ in their Threads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::mailstore) struct IndexId {
    pub(in crate::mailstore) account: AccountId,
    /// Whether this is the index for other users, in which a message's own header decides its Thread.
    pub(in crate::mailstore) is_shared: bool,
}

impl IndexId {
    /// Returns the owner's index, which every account has.
    pub(in crate::mailstore) const fn owners(account: AccountId) -> Self {
        Self { account, is_shared: false }
    }

    /// Returns the index for other users. The first of them that reads it creates it.
    pub(in crate::mailstore) const fn shared(account: AccountId) -> Self {
        Self { account, is_shared: true }
    }
}

/// Identifies an Email in the index. Keys are ordered by the time of arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EmailKey([u8; 16]);

impl EmailKey {
    /// Lower than the key of any Email.
    pub const MIN: Self = Self([0; 16]);
    /// Higher than the key of any Email.
    pub const MAX: Self = Self([0xff; 16]);

    pub(in crate::mailstore) fn new(received: Timestamp, id: &[u8; 24]) -> Self {
        Self::from_number(Self::first_at(received).number() | u128::from(hash(id)))
    }

    /// Returns the lowest key of an Email that was received at this time.
    pub fn first_at(received: Timestamp) -> Self {
        Self::from_number(u128::from((received.as_millis() ^ i64::MIN).cast_unsigned()) << 64)
    }

    /// Returns the Email's INTERNALDATE.
    pub fn received(self) -> Timestamp {
        Timestamp::from_millis(((self.number() >> 64) as u64).cast_signed() ^ i64::MIN)
    }

    /// Returns the next higher key.
    pub fn next(self) -> Self {
        Self::from_number(self.number().saturating_add(1))
    }

    fn number(self) -> u128 {
        u128::from_be_bytes(self.0)
    }

    fn from_number(number: u128) -> Self {
        Self(number.to_be_bytes())
    }

    pub(in crate::mailstore) fn encode(self) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }

    /// Reads the key at the end of a stored key or value.
    pub(in crate::mailstore) fn at_end(octets: &[u8]) -> Result<Self> {
        octets.last_chunk().copied().map(Self).ok_or_else(corrupt)
    }
}

/// A list of Emails in the order of their keys. It contains no Email of which all copies have `\Deleted`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EmailList {
    /// The Emails in a mailbox.
    Mailbox(MailboxId),
    /// The Emails with a flag; see [`Self::of_flags`].
    Flag(u64),
    /// The Emails without `\Seen`.
    Unseen,
}

impl EmailList {
    /// Returns the lists of the Emails with these flags. `\Seen` has none.
    pub fn of_flags(flags: &Flags) -> impl Iterator<Item = Self> {
        let system = (0..).zip(LISTED_FLAGS).filter(|(_, flag)| flags.contains(*flag));
        let keywords = flags.keywords.iter().map(|one| hash(one.as_str().to_ascii_lowercase().as_bytes()));
        system.map(|(number, _)| number).chain(keywords).map(Self::Flag)
    }
}

pub(in crate::mailstore) fn hash(octets: &[u8]) -> u64 {
    u64::from_be_bytes(*blake3::hash(octets).as_bytes().first_chunk().expect("the hash has 32 octets"))
}

/// Reads the number at the end of a stored key or value.
pub(in crate::mailstore) fn number_at_end(octets: &[u8]) -> Result<u64> {
    octets.last_chunk().copied().map(u64::from_be_bytes).ok_or_else(corrupt)
}

pub(in crate::mailstore) fn number_value(number: u64) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

fn of(index: IndexId, kind: u8) -> KeyWriter {
    let account = KeyWriter::new(subspace::EMAIL_INDEX).u64(index.account.0);
    if index.is_shared { account.u8(14).u8(kind) } else { account.u8(kind) }
}

fn all(prefix: KeyWriter) -> KeyRange {
    KeyRange::prefix(&prefix.finish())
}

pub(in crate::mailstore) fn head(index: IndexId) -> Bytes {
    of(index, 0).finish()
}

pub(in crate::mailstore) fn cursor(index: IndexId, mailbox: MailboxId) -> Bytes {
    of(index, 1).u64(mailbox.0).finish()
}

pub(in crate::mailstore) fn cursors(index: IndexId) -> KeyRange {
    all(of(index, 1))
}

pub(in crate::mailstore) fn email(index: IndexId, key: EmailKey) -> Bytes {
    of(index, 2).fixed(&key.0).finish()
}

pub(in crate::mailstore) fn id(index: IndexId, id: &[u8; 24]) -> Bytes {
    of(index, 3).u64(hash(id)).finish()
}

pub(in crate::mailstore) fn copy(index: IndexId, mailbox: MailboxId, uid: u32) -> Bytes {
    of(index, 4).u64(mailbox.0).u32(uid).finish()
}

/// Returns the keys of the copies with the UIDs `first` to `last`, both included.
pub(in crate::mailstore) fn copies(index: IndexId, mailbox: MailboxId, first: u32, last: u32) -> KeyRange {
    KeyRange::new(copy(index, mailbox, first), KeyRange::key(&copy(index, mailbox, last)).end)
}

pub(in crate::mailstore) fn further_copy(
    index: IndexId,
    key: EmailKey,
    mailbox: MailboxId,
    uid: Uid,
) -> Bytes {
    of(index, 5).fixed(&key.0).u64(mailbox.0).u32(uid.get()).finish()
}

pub(in crate::mailstore) fn further_copies(index: IndexId, key: EmailKey) -> KeyRange {
    all(of(index, 5).fixed(&key.0))
}

/// Reads the mailbox and the UID from a key of [`further_copies`].
pub(in crate::mailstore) fn further_copy_of(key: &[u8]) -> Result<(MailboxId, Uid)> {
    let mailbox = number_at_end(&key[..key.len().saturating_sub(4)])?;
    Ok((MailboxId(mailbox), crate::mailstore::keys::uid_of(key)?))
}

pub(in crate::mailstore) fn listed(index: IndexId, list: EmailList, key: EmailKey) -> Bytes {
    let prefix = match list {
        EmailList::Mailbox(mailbox) => of(index, 6).u64(mailbox.0),
        EmailList::Flag(flag) => of(index, 7).u64(flag),
        EmailList::Unseen => of(index, 8),
    };
    prefix.fixed(&key.0).finish()
}

pub(in crate::mailstore) fn thread(index: IndexId, thread: u64) -> Bytes {
    of(index, 9).u64(thread).finish()
}

pub(in crate::mailstore) fn further_member(index: IndexId, thread: u64, key: EmailKey) -> Bytes {
    of(index, 10).u64(thread).fixed(&key.0).finish()
}

pub(in crate::mailstore) fn further_members(index: IndexId, thread: u64) -> KeyRange {
    all(of(index, 10).u64(thread))
}

pub(in crate::mailstore) fn thread_hash(index: IndexId, thread_hash: u64) -> Bytes {
    of(index, 11).u64(thread_hash).finish()
}

pub(in crate::mailstore) fn log(index: IndexId, end: u64) -> Bytes {
    of(index, 12).u64(end).finish()
}

/// Returns the keys of the changes from `position` on.
pub(in crate::mailstore) fn log_from(index: IndexId, position: u64) -> KeyRange {
    KeyRange::new(log(index, position.saturating_add(1)), all(of(index, 12)).end)
}

pub(in crate::mailstore) fn seen_change(
    mailbox: MailboxKey,
    modseq: u64,
    user: AccountId,
    first_uid: u32,
) -> Bytes {
    of(IndexId::owners(mailbox.account), 13)
        .u64(mailbox.mailbox.0)
        .u64(modseq)
        .u64(user.0)
        .u32(first_uid)
        .finish()
}

pub(in crate::mailstore) fn seen_changes(account: AccountId) -> KeyRange {
    all(of(IndexId::owners(account), 13))
}

/// Holds the progress of scheduling the accounts that earlier releases have created.
pub(in crate::mailstore) fn scheduled() -> Bytes {
    of(NO_ACCOUNT, 0).finish()
}

pub(in crate::mailstore) fn due(account: AccountId) -> Bytes {
    of(NO_ACCOUNT, 1).u64(account.0).finish()
}

pub(in crate::mailstore) fn all_due() -> KeyRange {
    all(of(NO_ACCOUNT, 1))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn keys_are_ordered_by_arrival(one: i64, other: i64, id: [u8; 24], other_id: [u8; 24]) {
            let key = EmailKey::new(Timestamp::from_millis(one), &id);
            prop_assert_eq!(key.received().as_millis(), one);
            prop_assume!(one != other);
            prop_assert_eq!(key < EmailKey::new(Timestamp::from_millis(other), &other_id), one < other);
        }
    }
}
