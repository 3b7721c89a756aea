//! Checks the commands and tests of a script, and translates them for the interpreter.

mod actions;
mod conditions;
mod control;
mod scope;

pub(super) use control::compile;
pub use scope::CONSOLE_HEAD;
pub(super) use scope::{Author, CAPABILITIES};
