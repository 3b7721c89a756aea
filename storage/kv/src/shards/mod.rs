//! Background work: its workers, and the shards in which the live nodes share it (`docs/develop/decisions/0026`).
//!
//! Reading order: `set` (shards and their owners), `duty` (kinds of work, and a worker's handle), `work` (a round),
//! `worker` (when rounds run), `runner` (the loop), `sharing` (the leases of the nodes), `conversion` (old data).

pub(crate) mod conversion;
mod duty;
mod runner;
mod set;
pub(crate) mod sharing;
mod work;
mod worker;

pub use conversion::{Conversion, StepFn};
pub use duty::{Duty, Shards, describe_metrics};
pub use set::{Shard, ShardSet};
pub use sharing::WorkSharing;
pub use work::{Outcome, RoundFn, Work, wait_for_watch};
pub use worker::{FailureLog, Worker};
