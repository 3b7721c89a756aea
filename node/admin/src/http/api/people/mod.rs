//! Lists of accounts, and their aliases, groups, filters and shares.

pub(crate) mod account_list;
pub(crate) mod alias;
pub(crate) mod deleted_account;
pub(crate) mod filter;
pub(crate) mod forwarding;
pub(crate) mod group;
pub(crate) mod personal_alias;
pub(crate) mod remains;
pub(crate) mod share;
pub(crate) mod sync;
