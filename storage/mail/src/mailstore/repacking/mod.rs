//! Repacks the older mail of each account, in the order of its mailboxes and UIDs
//! (`docs/develop/decisions.md#repacking`).
//!
//! Reading order: `records`, `account` (one step of an account), `sweep` (the accounts of a shard take turns),
//! `worker` (the shards take turns), `requests` (what an administrator can do).

mod account;
pub(super) mod records;
pub(super) mod requests;
mod sweep;
pub(super) mod worker;

#[cfg(test)]
mod tests;
