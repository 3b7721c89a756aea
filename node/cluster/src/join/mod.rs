//! Adds nodes to a cluster: the join request, the admission of a new node, and the creation of the first
//! node.

pub mod admission;
pub mod bootstrap;
pub(crate) mod candidate;
pub mod client;
pub(crate) mod server;
mod unused_folder;
