//! Transaction interface: ordered byte keys, strict serializability, optimistic transactions that read their
//! own writes. Modelled on FoundationDB, so that code written against it runs on every engine.
//!
//! Read the modules in this order:
//!
//! 1. [`key`], [`record`] and [`range`] encode keys, values and key ranges.
//! 2. [`engine`] is the interface of an engine, and `validation` checks the limits of a transaction.
//! 3. [`transaction`], `overlay` and [`range_reader`] are what callers use. `read_ahead`,
//!    `command_version` and [`leader_call`] save round trips.
//! 4. [`clock`] decides when stored data expires, and `data_loss` skips ids after a data loss.
//! 5. [`idempotency`] stores results under operation ids.
//! 6. [`data_format`] says which formats of stored data all nodes can read. [`release`] names their releases.
//! 7. [`database`] and `retry` run transaction closures. `commit_activity` tracks whether commits succeed.
//! 8. [`shards`] runs background work and divides it among the nodes.
//!    [`lease`] elects a node for undivided work.
//! 9. The engines implement [`engine`].
//! 10. `replica_database` reads the local replica like a database. `replica_observer` reports its changes.
//! 11. [`commit_journal`] lists written keys, [`bookmark`] says since when a backup needs them, and [`moving`]
//!     changes the engine of a running node.
//! 12. [`table`] declares what is stored. [`Pager`], [`mark`] and [`reseal`] work on any table.
//! 13. [`damage_record`] lists the damaged files and objects of the whole installation. [`small_files`] and
//!     [`spare_copy`] repair the small files of a data folder.
//! 14. [`consistency`] compares derived data with its sources.

mod all_tables;
pub mod cache_requests;
pub mod clock_sync;
pub mod key;
pub mod key_arrival;
pub mod key_ring;
pub mod mark;
pub mod merge;
mod pager;
pub mod range;
pub mod record;
mod record_fields;
pub mod reseal;
pub mod table;
pub mod testing;

pub mod atomic;
pub mod data_loss;
pub mod liveness;
pub mod lsm;
mod overlay;
mod read_ahead;
pub(crate) mod replica_database;
pub mod replica_observer;
mod retry;
pub mod validation;
pub mod watches;

pub mod bookmark;
pub mod clock;
mod command_version;
mod commit_activity;
pub mod commit_journal;
#[cfg(any(test, feature = "testing"))]
pub mod conformance;
pub mod consistency;
pub mod data_format;
pub mod database;
pub mod engine;
pub mod foundationdb;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
pub mod idempotency;
mod latest_state;
pub mod leader_call;
pub mod lease;
pub mod local;
pub mod memory;
pub mod metrics;
pub mod moving;
pub mod priority;
pub mod range_reader;
pub mod release;
pub mod shards;
pub mod test_limits;
pub mod transaction;

pub mod checked_file;
pub mod damage;
pub mod damage_record;
pub mod damaged_file;
mod disk_reader;
pub mod durable_fs;
pub mod late_rewrite;
pub mod simulation;
pub mod small_files;
pub mod spare_copy;
pub mod store_health;
pub mod wal;

pub use all_tables::TABLES;
pub use clock::Clock;
pub use commit_activity::CommitActivity;
pub use data_format::{CommonFormat, DataFormat};
pub use data_loss::record_data_loss;
pub use database::Database;
pub use engine::{Committed, Engine, LocalReplica, PairScan, Read, Version, Versionstamp, Watch};
pub use foundationdb::FoundationDbConfig;
#[cfg(feature = "foundationdb")]
pub use foundationdb::FoundationDbEngine;
pub use key::{KeyReader, KeyWriter};
pub use lease::Lease;
pub use local::{LocalConfig, LocalEngine};
pub use lsm::commit_queue::WRITE_BATCH_OCTETS;
pub use lsm::read::CLEAR_RANGE_KEYS;
pub use lsm::store::VALUE_SEPARATION_OCTETS;
pub use memory::MemoryEngine;
pub use pager::Pager;
pub use priority::in_background;
pub use range::{KeyRange, Page, PageOptions, RangeOptions};
pub use range_reader::RangeReader;
pub use replica_database::read_replica;
pub use transaction::Transaction;
pub use validation::{KEY_OCTETS, TRANSACTION_OCTETS, VALUE_OCTETS};
