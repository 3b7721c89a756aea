//! Checks the commands and tests of a script, and translates them for the interpreter.

mod actions;
mod conditions;
mod control;
mod scope;

pub(super) use control::compile;
pub(super) use scope::{Author, CAPABILITIES};
