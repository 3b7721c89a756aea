//! Mail filter scripts of accounts and domains.

pub(crate) mod script_set;
pub(crate) mod scripts;
