//! The orders and states by which accounts are listed, and their counts.

use serde::{Deserialize, Serialize};

/// What a list of accounts is sorted by. The numbers are part of stored keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccountOrder {
    /// The address, ignoring case.
    Address = 1,
    /// The used storage.
    Storage = 2,
    /// The used share of the account's quota. Accounts without a quota are lowest.
    Fullness = 3,
    /// The time of the last login. Accounts without any login are lowest.
    LastLogin = 4,
    /// The time of creation.
    Created = 5,
}

impl AccountOrder {
    pub(super) const ALL: [Self; 5] =
        [Self::Address, Self::Storage, Self::Fullness, Self::LastLogin, Self::Created];
}

/// A state that selects accounts. An account can be in several.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccountState {
    /// Neither suspended nor a shared mailbox.
    Active,
    /// Not enabled.
    Suspended,
    /// A shared mailbox.
    Shared,
    /// Has a role.
    Administrator,
    /// Not a shared mailbox, and without a login for [`UNUSED_AFTER`](super::UNUSED_AFTER).
    Unused,
}

/// A combination of states, one bit for each. Every account is in exactly one class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Class(pub(super) u8);

impl Class {
    pub(super) const SUSPENDED: u8 = 1;
    pub(super) const SHARED: u8 = 2;
    pub(super) const ADMINISTRATOR: u8 = 4;
    pub(super) const UNUSED: u8 = 8;

    pub(super) fn all() -> impl Iterator<Item = Self> {
        (0..16).map(Self)
    }

    pub(super) fn has(self, state: AccountState) -> bool {
        match state {
            AccountState::Active => self.0 & (Self::SUSPENDED | Self::SHARED) == 0,
            AccountState::Suspended => self.0 & Self::SUSPENDED != 0,
            AccountState::Shared => self.0 & Self::SHARED != 0,
            AccountState::Administrator => self.0 & Self::ADMINISTRATOR != 0,
            AccountState::Unused => self.0 & Self::UNUSED != 0,
        }
    }
}

/// Numbers of accounts by [state](AccountState).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AccountCounts {
    /// All accounts, except deleted ones.
    pub all: u64,
    /// See [`AccountState::Active`].
    pub active: u64,
    /// See [`AccountState::Suspended`].
    pub suspended: u64,
    /// See [`AccountState::Shared`].
    pub shared: u64,
    /// See [`AccountState::Administrator`].
    pub administrators: u64,
    /// See [`AccountState::Unused`].
    pub unused: u64,
    /// Storage that all these accounts use.
    pub octets: u64,
}

impl AccountCounts {
    pub(super) fn add(&mut self, class: Class, accounts: u64) {
        let in_state = |state| if class.has(state) { accounts } else { 0 };
        self.all += accounts;
        self.active += in_state(AccountState::Active);
        self.suspended += in_state(AccountState::Suspended);
        self.shared += in_state(AccountState::Shared);
        self.administrators += in_state(AccountState::Administrator);
        self.unused += in_state(AccountState::Unused);
    }
}
