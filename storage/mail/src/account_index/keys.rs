//! The lists, counters and marks of the index. A scope is a domain, or [`SERVER`].
//!
//! Each account is listed in two scopes, its domain and the server, and in one class, which is its
//! combination of states. Each scope and class has a counter, a list for each order, and a list of search
//! terms. A page merges the lists that the caller's domains and the filter select, and a total is a sum of
//! counters.

use bytes::Bytes;
use sterna_storage_kv::table::{Counter, Rest, Table, presets};
use sterna_storage_kv::tables;
use sterna_storage_types::{AccountId, DomainId, Error, Result};

use super::model::{AccountOrder, Class};
use crate::mailstore::ACTIVITY_MARKS;

/// The scope that has all accounts. No domain has this id.
pub(super) const SERVER: DomainId = DomainId(0);
/// The number that stands in place of an order in the keys of search terms.
pub(super) const TERMS: u8 = 0;
/// Length of a key's part before the position.
pub(super) const LIST_OCTETS: usize = 13;
/// The number that stands in place of a class in the key of the used storage.
pub(super) const STORAGE: u8 = 0xff;

tables! {
    /// The accounts of a scope and a class in one order. A position is the sorted value or a search term, then the
    /// account. `spread` follows from scope and order, so that the lists of a large scope are in different stripes,
    /// while each list is still read from one.
    pub(super) ACCOUNT_LISTS: () {
        key: [b"zo", spread: u8, scope: DomainId, class: u8, order: u8, position: Rest],
        database: Mail, stripe: Part("spread"), owner: Account,
        ..presets::follows("INDEXED_ACCOUNTS")
    }
    /// The number of a scope's accounts in a class, or with [`STORAGE`] the used storage of all.
    pub(super) ACCOUNT_COUNTS: Counter {
        key: [b"zn", scope: DomainId, counted: u8],
        database: Mail, stripe: Part("scope"), owner: Domain,
        deletion: By("AccountIndex::forget_domain"),
        ..presets::follows("INDEXED_ACCOUNTS")
    }
    /// See [`Mark::Collected`].
    pub(super) COLLECTED_MARKS: () {
        key: [b"zw", account: AccountId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..presets::TASK
    }
    /// See [`Mark::Build`].
    pub(super) BUILD_MARKS: () {
        key: [b"zb", account: AccountId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..presets::TASK
    }
}

/// Why the entry of an account must be refreshed. These marks have no token: a read conflict protects them.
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
    pub(super) fn table(self) -> &'static Table<(AccountId,), ()> {
        match self {
            Self::Active => &ACTIVITY_MARKS,
            Self::Collected => &COLLECTED_MARKS,
            Self::Build => &BUILD_MARKS,
        }
    }
}

/// Reads the account at the end of a position, or of the key of an entry or mark.
pub(super) fn read_account(key: &[u8]) -> Result<AccountId> {
    let id = key.last_chunk().ok_or_else(|| Error::Corrupt("short key in the index of accounts".into()))?;
    Ok(AccountId(u64::from_be_bytes(*id)))
}

/// Returns the key of a position in one list. `order` is the number of an order, or [`TERMS`].
pub(super) fn listed(scope: DomainId, class: Class, order: u8, position: &[u8]) -> Bytes {
    let lists_per_scope = AccountOrder::ALL.len() as u8 + 1;
    // The server's lists avoid the first stripes, which have all keys without a rule.
    let spread = (scope.0 as u8).wrapping_add(1).wrapping_mul(lists_per_scope).wrapping_add(order);
    ACCOUNT_LISTS.of(spread).and(scope).and(class.0).and(order).and(position).key()
}

pub(super) fn number_position(value: u64, account: AccountId) -> Bytes {
    [value.to_be_bytes(), account.0.to_be_bytes()].concat().into()
}

/// Writes the text as in a key, so that it sorts before all longer texts that begin with it.
pub(super) fn text_position(value: &str, account: AccountId) -> Bytes {
    let escaped = value.bytes().flat_map(|octet| [octet].into_iter().chain((octet == 0).then_some(0xff)));
    escaped.chain([0]).chain(account.0.to_be_bytes()).collect()
}
