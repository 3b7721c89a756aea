//! Moves an installation to another engine while it serves (`docs/develop/decisions.md#migration`).
//!
//! Reading order: `phases` (the steps of a move, each safe at any time and on any node), `checks` (what must hold
//! before them), `control` (what an operator asks for), `worker` (the task of each node).

mod checks;
mod control;
pub(crate) mod phases;
#[cfg(test)]
mod tests;
mod worker;

pub use control::{MoveStage, MoveStatus};
pub use phases::OnlineMove;
