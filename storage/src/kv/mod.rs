//! Transaction interface: ordered byte keys, strict serializability, optimistic transactions that read their
//! own writes. Modelled on FoundationDB, so that code written against it runs on every engine.
//!
//! Reading order: [`key`] and [`record`] (encoding of keys and values), [`range`] (key ranges), [`engine`]
//! (interface of an engine), `validation` (limits of a transaction), [`transaction`] with `overlay` and
//! [`range_reader`] (what callers use), [`clock`] (the clock by which stored data expires), `data_loss` (ids
//! skipped after a data loss), [`idempotency`] (results stored under operation ids), [`data_format`] (which
//! formats of stored data all nodes can read), [`database`] with `retry` (runs transaction closures) and
//! `commit_activity` (tracks whether commits succeed), [`lease`] (elects a node for background work), the
//! engines, `replica_database` (reads the local replica like a database) and `replica_observer` (observes the
//! changes of that replica).

pub mod key;
pub mod range;
pub mod record;
mod record_fields;
pub mod testing;

pub(crate) mod atomic;
pub(crate) mod data_loss;
pub(crate) mod liveness;
pub(crate) mod lsm;
mod overlay;
pub(crate) mod replica_database;
pub(crate) mod replica_observer;
mod retry;
pub(crate) mod validation;
pub(crate) mod watches;

pub mod clock;
mod commit_activity;
#[cfg(any(test, feature = "conformance"))]
pub mod conformance;
pub mod data_format;
pub mod database;
pub mod engine;
pub mod foundationdb;
pub mod idempotency;
pub mod lease;
pub mod local;
pub mod memory;
pub mod range_reader;
pub mod transaction;

pub use clock::Clock;
pub use commit_activity::CommitActivity;
pub use data_format::{CommonFormat, DataFormat};
pub use data_loss::record_data_loss;
pub use database::Database;
pub use engine::{Committed, Engine, LocalReplica, PairScan, Version, Versionstamp, Watch};
pub use foundationdb::FoundationDbConfig;
#[cfg(feature = "foundationdb")]
pub use foundationdb::FoundationDbEngine;
pub use key::{KeyReader, KeyWriter};
pub use lease::Lease;
pub use local::{LocalConfig, LocalEngine};
pub use memory::MemoryEngine;
pub use range::{KeyRange, RangeOptions};
pub use range_reader::RangeReader;
pub use replica_database::read_replica;
pub use transaction::Transaction;
