//! The interface of the directory that receives imported accounts and aliases.

use std::collections::BTreeMap;

use sterna_node_api::client::Refusal;
use sterna_node_api::{AccountChange, AccountDetails, AliasView};
use sterna_storage_types::{Address, boxed};

use crate::directory_files::account_line::FileAccount;

/// An account that has been read without an error.
pub struct ValidLine {
    /// Number of its first line.
    pub number: u64,
    /// The account.
    pub account: FileAccount,
}

/// The result for a batch of accounts.
#[derive(Debug, Default)]
pub struct Created {
    /// Accounts that are new.
    pub made: u64,
    /// Accounts that existed, and are not changed.
    pub existed: u64,
    /// Why each of the others is rejected, by its index in the batch.
    pub refused: BTreeMap<usize, String>,
}

/// What an administrator learns about a line.
#[derive(Debug, Clone, Copy)]
pub enum Event<'a> {
    /// The line is rejected, for this reason.
    Rejected(&'a str),
    /// The file locks this account, but it exists and is enabled.
    StaysEnabled(&'a Address),
    /// This further address of an account does not become an alias.
    LeftOut(&'a Address, &'a Refusal),
    /// This address exists, and does not lead to all targets of the line.
    OtherTargets(&'a Address),
    /// The line's alias is accepted.
    Alias {
        /// The alias as the file has it.
        alias: &'a AliasView,
        /// Whether it has changed the directory.
        is_new: bool,
    },
}

/// A directory, and the administrator's view of the import. A [`Refusal`] from a method for aliases concerns only
/// that alias. Any other error ends the import.
#[boxed]
pub trait Target: Send {
    /// Creates those accounts that do not exist. Their addresses differ. The server hashes plaintext passwords, since
    /// only it can derive their SCRAM keys.
    async fn create_accounts(&mut self, lines: &[ValidLine]) -> anyhow::Result<Created>;

    /// Returns the account at an address, which may be in a domain alias. Fails for a domain of others.
    async fn account(&mut self, address: &Address) -> anyhow::Result<Option<AccountDetails>>;

    /// Sets the forwarding of an account.
    async fn change_account(&mut self, address: &Address, change: AccountChange) -> anyhow::Result<()>;

    /// Fails unless the administrator may import this alias. Precedes a call of `alias`, so that its
    /// result tells nothing about a domain of others. A target that checks each call needs no such check.
    async fn check_alias(&mut self, _alias: &AliasView) -> anyhow::Result<()> {
        Ok(())
    }

    /// Returns the alias at an address.
    async fn alias(&mut self, address: &Address) -> anyhow::Result<Option<AliasView>>;

    /// Checks and creates aliases in one transaction. Returns a result for each: false if an account, alias or group has
    /// its address.
    async fn create_aliases(&mut self, aliases: Vec<AliasView>) -> anyhow::Result<Vec<anyhow::Result<bool>>>;

    /// Tells the administrator about a line.
    fn report(&mut self, line: u64, event: Event<'_>) -> anyhow::Result<()>;
}
