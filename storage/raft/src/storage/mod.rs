//! What a member keeps on disk: hard state, identity, log, and the tree that entries are applied to.

pub(crate) mod entry_cache;
pub(crate) mod gate;
pub(crate) mod hard_state;
pub(crate) mod identity;
pub(crate) mod log_retention;
pub(crate) mod log_store;
pub(crate) mod open_folder;
pub(crate) mod openraft_log;
pub(crate) mod replica_folder;
mod small_file;
pub(crate) mod state_machine;
pub(crate) mod trees;
