//! Immutable lists of a mailbox's messages, and how commits change them.

pub(in crate::mailstore) mod chunk;
pub(in crate::mailstore) mod commit_delta;
pub(in crate::mailstore) mod diff;
pub(in crate::mailstore) mod flag_sets;
pub(in crate::mailstore) mod own_seen;
pub(in crate::mailstore) mod run;
pub(in crate::mailstore) mod snapshot;
#[cfg(test)]
pub(in crate::mailstore) mod tests;
pub(in crate::mailstore) mod update;
