//! LSM tree over the write-ahead log, shared by the local engine and Raft groups: log entries are write
//! batches, which are applied to the tree.
//!
//! Reading order: [`write_batch`] (encoding of a log entry), `values` (encoding of values in the tree),
//! [`store`] (applies entries), [`read`] with `value_cache` (reads at versions), [`commit_queue`] and
//! [`resolver`] (turn queued transactions into a log entry), `conflict_window` with `written_keys` (finds
//! conflicts), `flush` with `value_gc` and `compaction` (maintenance), [`workers`] (the maintenance
//! threads), [`bulk_load`] (fills a tree from another store).

pub mod bulk_load;
pub mod commit_queue;
mod compaction;
pub(crate) mod conflict_window;
mod flush;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
pub mod read;
pub mod resolver;
pub mod scan;
pub mod store;
mod value_cache;
mod value_gc;
pub(crate) mod values;
mod worker_signal;
pub mod workers;
pub mod write_batch;
mod written_keys;
