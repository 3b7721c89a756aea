//! Builds and reads the keys of the index. A scope is the id of a domain, or 0 for the whole server.
//!
//! | key | value |
//! | --- | --- |
//! | `z e account` | what is indexed of the account |
//! | `z o spread scope class order position` | empty. The position is the sorted value, then the account |
//! | `z o spread scope class 0 position` | empty. The position is a search term, then the account |
//! | `z n scope class` | number of accounts |
//! | `z n scope FF` | their used storage |
//! | `z d account`, `z w account`, `z b account` | empty; see [`Mark`] |
//! | `z s` | progress of the build |
//!
//! `spread` is an octet that follows from scope and order. It selects the stripe on FoundationDB, so that the lists of a
//! large scope are in different ranges, while each list is still read from one.

use bytes::Bytes;
use sterna_storage_kv::key::subspace::ACCOUNT_INDEX;
use sterna_storage_kv::range::key_after;
use sterna_storage_kv::{KeyRange, KeyWriter};
use sterna_storage_types::{AccountId, Error, Result};

use super::model::{AccountOrder, Class};
use crate::mailstore::ACTIVITY_MARK;

/// The scope that has all accounts. No domain has this id.
pub(super) const SERVER: u64 = 0;
/// The number that stands in place of an order in the keys of search terms.
pub(super) const TERMS: u8 = 0;
/// Length of a key's part before the position.
pub(super) const LIST_OCTETS: usize = 13;
/// The number that stands in place of a class in the key of the used storage.
pub(super) const STORAGE: u8 = 0xff;

const ENTRY: u8 = b'e';

/// Why the entry of an account must be refreshed.
#[derive(Debug, Clone, Copy)]
pub(super) enum Mark {
    /// The mail store has changed its storage or logins.
    Active,
    /// A worker has collected the mark [`Self::Active`], or the account has become unused.
    Collected,
    /// The build has reached it.
    Build,
}

impl Mark {
    fn kind(self) -> u8 {
        match self {
            Self::Active => ACTIVITY_MARK,
            Self::Collected => b'w',
            Self::Build => b'b',
        }
    }

    pub(super) fn key(self, account: AccountId) -> Bytes {
        writer(self.kind()).u64(account.0).finish()
    }

    /// Returns the marks of the accounts with ids after `after`.
    pub(super) fn after(self, after: Option<AccountId>) -> KeyRange {
        accounts_after(self.kind(), after)
    }
}

fn writer(kind: u8) -> KeyWriter {
    KeyWriter::new(ACCOUNT_INDEX).u8(kind)
}

fn accounts_after(kind: u8, after: Option<AccountId>) -> KeyRange {
    let mut range = KeyRange::prefix(&writer(kind).finish());
    if let Some(after) = after {
        range.begin = key_after(&writer(kind).u64(after.0).finish());
    }
    range
}

pub(super) fn entry(account: AccountId) -> Bytes {
    writer(ENTRY).u64(account.0).finish()
}

/// Returns the entries of the accounts with ids after `after`.
pub(super) fn entries(after: Option<AccountId>) -> KeyRange {
    accounts_after(ENTRY, after)
}

/// Reads the account at the end of a position, or of the key of an entry or mark.
pub(super) fn read_account(key: &[u8]) -> Result<AccountId> {
    let id = key.last_chunk().ok_or_else(|| Error::Corrupt("short key in the index of accounts".into()))?;
    Ok(AccountId(u64::from_be_bytes(*id)))
}

/// Returns the key of a position in one list. `order` is the number of an order, or [`TERMS`].
pub(super) fn listed(scope: u64, class: Class, order: u8, position: &[u8]) -> Bytes {
    let lists_per_scope = AccountOrder::ALL.len() as u8 + 1;
    // The server's lists avoid the first stripes, which have all keys without a rule.
    let spread = (scope as u8).wrapping_add(1).wrapping_mul(lists_per_scope).wrapping_add(order);
    [&writer(b'o').u8(spread).u64(scope).u8(class.0).u8(order).finish()[..], position].concat().into()
}

pub(super) fn number_position(value: u64, account: AccountId) -> Bytes {
    KeyWriter::default().u64(value).u64(account.0).finish()
}

pub(super) fn text_position(value: &str, account: AccountId) -> Bytes {
    KeyWriter::default().text(value).u64(account.0).finish()
}

/// Returns the key of a counter. `counted` is the number of a class, or [`STORAGE`].
pub(super) fn counter(scope: u64, counted: u8) -> Bytes {
    writer(b'n').u64(scope).u8(counted).finish()
}

pub(super) fn counters(scope: u64) -> KeyRange {
    KeyRange::prefix(&writer(b'n').u64(scope).finish())
}

pub(super) fn build_state() -> Bytes {
    writer(b's').finish()
}
