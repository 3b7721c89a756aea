//! Background work in shards, which the live nodes share (`docs/develop/decisions/0026`).
//!
//! Reading order: `set` (shards and their owners), `duty` (kinds of work, and a worker's handle), `sharing`
//! (the leases of the nodes).

mod duty;
mod set;
mod sharing;

pub use duty::{Duty, Shards, describe_metrics};
pub use set::{Shard, ShardSet};
pub use sharing::WorkSharing;
