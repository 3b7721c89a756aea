//! Changes the primary region while the nodes run (`docs/develop/decisions.md#failover`,
//! `docs/develop/decisions.md#role-changes`).
//! A node takes a new role by restarting, so each step is also the recovery from a crash at that step.
//!
//! Reading order: `calls` (between nodes), `bodies_home` (which bucket is in use), `observe` (follows the
//! topology), `switch`, `promotion` with `agreement` and `offline_steps`, `lease` with `named_standbys` and `lease_check`,
//! `takeover` (promotion without an operator), `votes` (for standbys that have missed it), `tasks`, `status`.

mod agreement;
mod bodies_home;
mod calls;
mod lease;
mod lease_check;
mod named_standbys;
mod observe;
mod offline_steps;
mod promotion;
pub(crate) mod region_peers;
pub mod rejoin;
mod status;
mod switch;
mod takeover;
mod tasks;
mod votes;

pub use offline_steps::{continue_promotion, record_promotion};
pub use status::{FailoverStatus, RegionStatus};
