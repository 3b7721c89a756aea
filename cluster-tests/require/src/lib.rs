//! Skips a test if the machine lacks what the test needs, such as a program or root's rights. The tests of
//! all packages use it.
//!
//! A test begins with `require!(needs::root(), needs::program("curl"))`. A skipped test prints its name and
//! the reason. If `STERNA_NO_SKIPS` is set, as in CI, the test fails instead.

pub mod needs;
mod skip;

pub use skip::{Missing, Need, enclosing_function, skips};
