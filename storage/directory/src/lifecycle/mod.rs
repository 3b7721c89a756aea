//! Accounts that are renamed, moved to another domain, deleted or restored, and domains that are deleted.

pub(crate) mod alias_removal;
pub(crate) mod closed;
pub(crate) mod deletion;
pub(crate) mod domain_deletion;
pub(crate) mod domain_moves;
pub(crate) mod erasures;
pub(crate) mod last_access;
pub(crate) mod lines;
pub(crate) mod recreate;
pub(crate) mod rename;
pub(crate) mod targets;
