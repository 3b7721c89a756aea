//! The moves of domains from other mail servers (`docs/develop/decisions.md#domain-moves`).
//!
//! Reading order: `problem`, `job` (the move of a domain), `account` (that of one account), `summary`, `tables`,
//! `store`.

mod account;
mod job;
mod problem;
mod store;
mod summary;
pub(crate) mod tables;
#[cfg(test)]
mod tests;

pub use account::{AccountReport, MovingAccount, Shortfall, Stage};
pub use job::{AdminScope, DomainMove, Encryption, Halt, MoveOwner, MoveSnapshot, MoveSource};
pub use problem::{Problem, ProblemKind};
pub use store::{Claim, DomainMoveStore, MoveSecrets, is_mailbox_of_another};
pub use summary::MoveSummary;
