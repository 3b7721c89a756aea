//! Background work: its workers, and the shards in which the live nodes share it (`docs/develop/decisions/0026`).
//!
//! Reading order: `set` (shards and their owners), `duty` (kinds of work, and a worker's handle), `work` (a round),
//! `worker` (when rounds run), `runner` (the loop), `sharing` (the leases of the nodes), `conversion` (old data),
//! `fair_slots` and `fair_tasks` (work in which customers take turns).

pub(crate) mod conversion;
mod duty;
mod fair_slots;
mod fair_tasks;
mod runner;
mod set;
pub(crate) mod sharing;
mod work;
mod worker;

pub use conversion::{Conversion, StepFn};
pub use duty::{Duty, Shards, describe_metrics};
pub use fair_slots::{FairSlot, FairSlots};
pub use fair_tasks::FairTasks;
pub use set::{Shard, ShardSet};
pub use sharing::WorkSharing;
pub use work::{Outcome, RoundFn, Work, wait_for_watch};
pub use worker::{FailureLog, Worker};
