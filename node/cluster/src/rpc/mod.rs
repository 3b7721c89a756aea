//! Calls between nodes.

pub(crate) mod call_queue;
pub mod client;
pub(crate) mod connect;
pub(crate) mod connected_nodes;
pub(crate) mod connection;
pub(crate) mod handshake;
mod late_writer;
pub(crate) mod pending;
pub(crate) mod reach;
mod silence_limit;
pub(crate) mod single_request;
