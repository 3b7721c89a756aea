//! Background tasks that keep the list of nodes and their certificates current.

pub(crate) mod frontends;
pub mod node_sync;
pub mod renewal;
