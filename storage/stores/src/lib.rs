//! The stores on top of the transaction interface: bodies, directory, mailboxes, queue, and the small stores
//! of single features. Contains no mail protocol and no listeners.

pub mod account_index;
pub mod auxiliary;
pub mod bodies;
pub mod directory;
pub mod former_changes;
pub mod former_pairs;
pub mod mailstore;
pub mod merge;
pub mod metrics;
mod object_keys;
pub mod queue;
pub mod spam;
pub mod submissions;
