//! The stores of mail: mailboxes, the queue, submissions, and the index of accounts.
//! Contains no mail protocol and no listeners.

pub mod account_index;
mod account_objects;
mod all_tables;
pub mod consistency;
pub mod former_changes;
pub mod mailstore;
pub mod metrics;
pub mod queue;
pub mod submissions;

pub use all_tables::TABLES;
