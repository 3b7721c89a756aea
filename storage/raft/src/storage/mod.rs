//! What a member keeps on disk: hard state, identity, log, and the tree that entries are applied to.

pub(crate) mod confirmed_tree;
pub(crate) mod difference;
pub(crate) mod entry_cache;
pub(super) mod event;
pub(crate) mod folder_check;
pub(crate) mod gate;
pub(crate) mod hard_state;
pub(crate) mod identity;
mod last_vote;
pub(crate) mod log_retention;
pub(crate) mod log_store;
pub(super) mod member_history;
pub(crate) mod open_folder;
pub(crate) mod openraft_log;
mod partial_snapshot;
pub(crate) mod replica_folder;
pub(crate) mod small_file;
pub(super) mod snapshot;
pub(super) mod snapshot_receiver;
pub(crate) mod state_machine;
pub(crate) mod trees;
