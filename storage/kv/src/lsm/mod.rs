//! LSM tree over the write-ahead log, shared by the local engine and Raft groups: log entries are write
//! batches, which are applied to the tree.
//!
//! Reading order: [`write_batch`] (encoding of a log entry), `values` (encoding of values in the tree),
//! [`store`] (applies entries), [`read`] with `value_cache`, `hot_keys` and `disk_waits` (reads at versions),
//! [`commit_queue`] and [`resolver`] (turn queued transactions into a log entry), `conflict_window` with
//! `written_keys` (finds conflicts), `flush` with `value_gc` (maintenance), `compaction` with
//! `compaction_plan`, `reclaim`, [`rewrite`] and `interrupt`, [`workers`] (the maintenance threads), [`bulk_load`] (fills a
//! tree from another store), [`resources`] (sizes for a machine), [`scan`] with `key_journal` (for backups),
//! [`manifest`] and [`stored_tree`] (the checks before a store opens), [`scrub`] (those of an open store),
//! [`salvage`] (reads a damaged one).

pub mod bulk_load;
pub mod commit_queue;
mod compaction;
mod compaction_plan;
pub(crate) mod conflict_window;
mod disk_waits;
mod flush;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod hot_keys;
mod interrupt;
mod key_journal;
pub mod manifest;
pub mod read;
mod reclaim;
pub mod resolver;
pub mod resources;
pub mod rewrite;
pub mod salvage;
pub mod scan;
pub mod scrub;
pub mod store;
pub mod stored_tree;
#[cfg(any(test, feature = "faults"))]
pub mod tampering;
mod value_cache;
mod value_gc;
pub(crate) mod values;
mod worker_signal;
pub mod workers;
pub mod write_batch;
mod written_keys;

#[cfg(test)]
mod tests;
