//! Lists of accounts, and their aliases, groups, filters and shares.

pub(in crate::http) mod account_list;
pub(in crate::http) mod alias;
pub(in crate::http) mod deleted_account;
pub(in crate::http) mod filter;
pub(in crate::http) mod forwarding;
pub(in crate::http) mod group;
pub(crate) mod personal_alias;
pub(in crate::http) mod share;
pub(in crate::http) mod sync;
