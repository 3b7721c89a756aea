//! Exports what a user has set in an account, and adds such settings to another account.

pub(crate) mod export;
pub(crate) mod import;
