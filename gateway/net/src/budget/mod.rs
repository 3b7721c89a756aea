//! One budget for the memory and the processor time that users and senders can make a node spend (invariant
//! I9, `docs/develop/decisions.md#budget`).
//!
//! Reading order:
//!
//! - `payer`: the account, client or domain that work is charged to.
//! - `memory_share`, `kept`, `processor`, `write_share`: what one payer may use.
//! - `pool`: the [`Budget`] of a node, with the shares of all payers.
//! - `task`: the payer of the running task.
//! - `memory`: a [`Reservation`] of memory, taken before the memory is allocated.
//! - `work`: metered tasks, and long work that leaves the async workers.
//! - `jobs`: slots for work that outlasts its request.
//! - `writes`: commits and copies that wait for their payer's share, and deliveries that wait for a slot.

mod jobs;
mod kept;
mod memory;
mod memory_share;
mod payer;
mod pool;
mod processor;
mod task;
#[cfg(test)]
mod tests;
mod work;
mod write_share;
mod writes;

pub use jobs::JobSlot;
pub use kept::{KeepsTooMuch, Kept, KeptPart};
pub use memory::{Exhausted, Reservation};
pub use payer::Payer;
pub use pool::Budget;
pub use task::{charge_to, charge_to_client, use_turns_of};
pub use work::{Metered, compute, long_work, on_behalf_of, spawn_compute};
pub use writes::{committing, copying, delivering};
