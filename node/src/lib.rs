//! The command line of `sterna`, its demo, and the witness.

pub mod cli;
pub mod demo;
pub mod witness;
