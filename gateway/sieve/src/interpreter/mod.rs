//! Runs a script.

pub(crate) mod actions;
mod conditions;
mod fields;
mod flags;
pub(crate) mod keys;
mod run;
pub(crate) mod state;

pub use run::{ChainOutcome, ChainRun, PendingQuestion, ScriptResult, run};
