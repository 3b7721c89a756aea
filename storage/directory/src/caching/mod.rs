//! The cache of records, its invalidation by the change log, and notifications of changed accounts.

pub(crate) mod account_notifier;
pub(crate) mod applied_changes;
pub(crate) mod cache;
pub(crate) mod cache_invalidator;
pub(crate) mod source;
