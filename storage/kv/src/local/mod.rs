//! Storage engine of a single machine: commits are checked for conflicts, written to the durable log, and
//! applied to an LSM tree that uses this log as its write-ahead log. The parts shared with Raft groups are in
//! `kv/lsm`.
//!
//! Reading order: `pipeline` (the commit thread), `engine` (opens the folder, implements
//! [`crate::Engine`]).

mod engine;
mod pipeline;

pub use engine::{LocalConfig, LocalEngine, UNFINISHED_SALVAGE};

#[cfg(test)]
mod tests;

pub use engine::REOPEN_FREE_SEGMENTS;
