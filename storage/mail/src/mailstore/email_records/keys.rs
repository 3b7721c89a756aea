//! The parts of the index's keys.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::table::{Part, PartRole, Value};
use sterna_storage_kv::{KeyReader, KeyWriter, key_part};
use sterna_storage_types::{AccountId, Flags, MailboxId, Result, SystemFlag, Timestamp};

use crate::mailstore::varint::corrupt;

/// The system flags that have a list of their Emails. Most Emails have `\Seen`, so the others are listed instead.
const LISTED_FLAGS: [SystemFlag; 3] = [SystemFlag::Answered, SystemFlag::Draft, SystemFlag::Flagged];

/// Follows the account in the keys of the index for other users. No table has this octet there.
const SHARED: u8 = 14;

/// Identifies one of the two indexes of an account. They differ in their Threads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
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

impl Part for IndexId {
    type Given<'a> = Self;
    type Parsed = Self;
    const OCTETS: Option<usize> = None;
    const ROLE: PartRole = PartRole::Account;

    fn write(key: KeyWriter, index: Self) -> KeyWriter {
        let key = key.u64(index.account.0);
        if index.is_shared { key.u8(SHARED) } else { key }
    }

    fn read(key: &mut KeyReader<'_>) -> Result<Self> {
        let account = AccountId(key.u64()?);
        Ok(Self { account, is_shared: key.expect(&[SHARED]).is_ok() })
    }
}

/// Identifies an Email in the index. Keys are ordered by the time of arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EmailKey([u8; 16]);

key_part!(EmailKey([u8; 16]));

impl Value for EmailKey {
    fn to_value(&self) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Self::at_end(value)
    }
}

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
