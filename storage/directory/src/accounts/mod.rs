//! Accounts, the marks that tell other stores of their changes, and the end of their rights.

pub(crate) mod account;
pub(crate) mod account_shards;
pub(crate) mod changed_accounts;
pub(crate) mod create_accounts;
mod devices;
pub(crate) mod given_password;
mod identity;
pub(crate) mod old_server;
pub(crate) mod pause;
pub(crate) mod recent_changes;
pub(crate) mod rehash;
pub(crate) mod requester;
pub(crate) mod revocation;
pub(crate) mod tenure;
pub(crate) mod unsettled;
mod untold;
