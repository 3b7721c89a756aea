//! Exports what a user has set in an account, and adds such settings to another account.

pub(in crate::http) mod export;
pub(in crate::http) mod import;
