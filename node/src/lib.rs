//! The command line of `sterna`, its demo, and the witness.

pub mod cli;
pub mod demo;
mod run;
pub mod runtime;
pub mod witness;

pub use run::run;
