//! Machines, their processes and the network between them, on simulated time. Nothing here depends on Sterna.
//!
//! Reading order: `state` and `events`, then `machine`, `process`, `network`, `stream`, `power_loss`, and `handle`, through
//! which tasks use all of it.

mod events;
mod handle;
mod machine;
mod network;
mod power_loss;
mod process;
mod record;
mod state;
mod stream;
mod turns;
mod watchdog;

pub(crate) use handle::World;
pub(crate) use machine::MachineId;
pub(crate) use power_loss::files_below;
pub(crate) use process::{ProcessId, Program};
pub(crate) use record::{Detail, Entry, Finding};
pub(crate) use state::Physics;
pub(crate) use stream::Stream;
