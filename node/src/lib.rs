//! The command line of `sterna`, and its demo.

pub mod cli;
pub mod demo;
