//! Background work: its workers, and the shards in which the live nodes share it (`docs/develop/decisions.md#shards`).
//!
//! Reading order: `set` (shards and their owners), `duty` (kinds of work, and a worker's handle), `work` (a round),
//! `worker` (when rounds run), `runner` (the loop), `sharing` (the leases of the nodes), `shard_key` and `reader` (a
//! node's part of a list), `expiry` (its part of expired data), `conversion` (old data),
//! `fair_slots` and `fair_tasks` (work in which customers take turns).

pub(crate) mod conversion;
mod duty;
mod expiry;
mod fair_slots;
mod fair_tasks;
mod reader;
mod runner;
mod set;
mod shard_key;
pub(crate) mod sharing;
mod work;
mod worker;

pub use conversion::{Conversion, StepFn};
pub use duty::{Duty, Shards, describe_metrics};
pub use fair_slots::{FairSlot, FairSlots};
pub use fair_tasks::FairTasks;
pub use reader::ShardPager;
pub use set::{Shard, ShardSet};
pub use shard_key::{Locate, ShardKey};
pub use sharing::{Renewal, WorkSharing};
pub use work::{Outcome, RoundFn, Work, wait_for_watch};
pub use worker::{FailureLog, TaskLists, Worker};
