//! Checks all derived data against its sources, and repairs it after pairs were lost or replaced by older ones
//! (`docs/develop/decisions.md#tables`). Each store has the knowledge in a module of this name; `run` has their order.

mod run;
#[cfg(test)]
mod tests;

pub use run::{Stores, check, repair};
pub use sterna_storage_kv::consistency::{Fault, Finding, Loss, Lost, Report, Subject};
