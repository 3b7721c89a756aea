//! Storage layer: directory, metadata and message bodies, and the types that all layers share. Contains no
//! mail protocol and no listeners.

pub mod backup;
pub mod bodies;
pub mod certificates;
pub mod cluster;
pub mod counters;
pub mod directory;
pub mod doctor;
pub mod durable_fs;
mod error;
#[cfg(any(test, fuzzing))]
pub mod fuzzing;
pub mod kv;
pub mod limits;
pub mod mailstore;
pub mod metrics;
pub mod migrate;
pub mod observations;
pub mod policy_cache;
pub mod queue;
pub mod raft;
pub mod reports;
pub mod simulation;
pub mod spans;
pub mod standby;
pub mod trace;
pub mod types;
pub mod wal;

pub use error::{Error, Result};
