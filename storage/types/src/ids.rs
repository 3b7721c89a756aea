//! Identifiers. Each type states what it guarantees.

use std::fmt;
use std::num::NonZeroU32;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

use super::Timestamp;

macro_rules! numbered {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

numbered!(
    /// Id of an account. Never reused, not even after the account is deleted.
    AccountId
);
numbered!(
    /// Id of a domain. Never reused. Bodies are encrypted under the domain's key.
    DomainId
);
numbered!(
    /// Id of a mailbox in its account. Never reused within that account. Renaming the mailbox does not change
    /// it.
    MailboxId
);
numbered!(
    /// A modification sequence (RFC 7162 §3.1). Ascends with each change of a mailbox; 0 precedes all
    /// changes.
    ModSeq
);

/// Identifies a mailbox among those of all accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MailboxKey {
    /// Account that owns it.
    pub account: AccountId,
    /// Its id in that account.
    pub mailbox: MailboxId,
}

/// Unique identifier of a message in its mailbox (RFC 9051 §2.3.1.1): never 0, strictly ascending, never
/// reused as long as the mailbox exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Uid(pub NonZeroU32);

impl Uid {
    /// The first UID of a new mailbox.
    pub const MIN: Self = Self(NonZeroU32::MIN);
    /// The highest possible UID.
    pub const MAX: Self = Self(NonZeroU32::MAX);

    /// Returns `None` for 0, which is not a valid UID.
    pub fn new(value: u32) -> Option<Self> {
        NonZeroU32::new(value).map(Self)
    }

    /// Returns the number.
    pub fn get(self) -> u32 {
        self.0.get()
    }
}

impl fmt::Display for Uid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Id of an encrypted body: its arrival time in milliseconds, then 80 random bits. Unique without
/// coordination. Because ids sort by time, bodies that arrive together are stored together and can be read
/// together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BodyId(pub [u8; 16]);

impl BodyId {
    /// Returns when the body was written.
    pub fn time(self) -> Timestamp {
        Timestamp::from_millis((u128::from_be_bytes(self.0) >> 80) as i64)
    }

    /// Creates an id for a body that arrives at `now`.
    pub fn new(now: Timestamp) -> Self {
        let time = (now.as_millis().max(0) as u128) << 80;
        Self((time | rand::random::<u128>() >> 48).to_be_bytes())
    }

    /// Creates an id for a body that arrives now.
    pub fn random() -> Self {
        Self::new(Timestamp::now())
    }
}

/// Hash that identifies an imported message. The caller chooses the input of the hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ImportId(pub [u8; 16]);

/// Idempotency key: an operation that is retried with the same id takes effect once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OperationId(pub [u8; 16]);

impl OperationId {
    /// Creates a random id.
    pub fn random() -> Self {
        Self(rand::random())
    }

    /// Derives an id from `parts`, whose order matters. A retry on another node derives the same id, and so
    /// finds the result of the first attempt.
    pub fn derived(parts: &[&[u8]]) -> Self {
        let mut hasher = blake3::Hasher::new();
        for part in parts {
            hasher.update(&(part.len() as u64).to_be_bytes());
            hasher.update(part);
        }
        let mut id = [0; 16];
        id.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
        Self(id)
    }
}

/// Id of a queue entry, as reported in the SMTP `250` reply: 44 bits of milliseconds and 36 random bits. Its
/// text form is 16 letters and digits (Crockford's base 32), and sorts by time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueueId(pub [u8; 10]);

const BASE32: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

impl QueueId {
    /// Creates an id for a message that arrived at `now`.
    pub fn new(now: Timestamp) -> Self {
        Self::with_bits(now, rand::random())
    }

    /// Creates an id that is the same for each call with these arguments.
    pub fn derived(time: Timestamp, hash: OperationId) -> Self {
        Self::with_bits(time, u64::from_be_bytes(std::array::from_fn(|at| hash.0[at])))
    }

    fn with_bits(time: Timestamp, bits: u64) -> Self {
        let time = (time.as_millis().max(0) as u128) << 36;
        let value = (time | u128::from(bits >> 28)) & ((1 << 80) - 1);
        let mut id = [0; 10];
        id.copy_from_slice(&value.to_be_bytes()[6..]);
        Self(id)
    }

    /// Returns the next id in sort order.
    pub fn successor(mut self) -> Self {
        for octet in self.0.iter_mut().rev() {
            *octet = octet.wrapping_add(1);
            if *octet != 0 {
                break;
            }
        }
        self
    }

    /// Returns the time that the id contains.
    pub fn time(self) -> Timestamp {
        let mut value = [0; 16];
        value[6..].copy_from_slice(&self.0);
        Timestamp::from_millis(i64::try_from(u128::from_be_bytes(value) >> 36).unwrap_or(i64::MAX))
    }
}

impl fmt::Display for QueueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.0.iter().fold(0u128, |value, byte| value << 8 | u128::from(*byte));
        let digits: [u8; 16] = std::array::from_fn(|at| BASE32[(value >> ((15 - at) * 5)) as usize & 31]);
        f.write_str(str::from_utf8(&digits).map_err(|_| fmt::Error)?)
    }
}

impl FromStr for QueueId {
    type Err = crate::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let invalid = || crate::Error::Invalid("queue id: 16 letters and digits expected".into());
        if text.len() != 16 {
            return Err(invalid());
        }
        let mut value = 0u128;
        for byte in text.bytes() {
            let upper = byte.to_ascii_uppercase();
            let digit = BASE32.iter().position(|known| *known == upper).ok_or_else(invalid)?;
            value = value << 5 | digit as u128;
        }
        let mut id = [0; 10];
        id.copy_from_slice(&value.to_be_bytes()[6..]);
        Ok(Self(id))
    }
}

macro_rules! printed_in_hex {
    ($name:ident) => {
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                HEXLOWER.encode_write(&self.0, f)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self)
            }
        }
    };
}
printed_in_hex!(BodyId);
printed_in_hex!(OperationId);

impl fmt::Debug for QueueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "QueueId({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_ids_round_trip_and_sort_chronologically() {
        let early = QueueId::new(Timestamp::from_millis(1_700_000_000_000));
        let late = QueueId::new(Timestamp::from_millis(1_700_000_000_001));
        assert_eq!(early.to_string().parse::<QueueId>().expect("parses"), early);
        assert_eq!(late.time(), Timestamp::from_millis(1_700_000_000_001));
        assert!(early < late && early.to_string() < late.to_string());
    }

    #[test]
    fn derived_operation_ids_distinguish_part_boundaries() {
        assert_ne!(OperationId::derived(&[b"ab", b"c"]), OperationId::derived(&[b"a", b"bc"]));
        assert_eq!(OperationId::derived(&[b"a"]), OperationId::derived(&[b"a"]));
    }
}
