//! The command line.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command's output")]

mod arguments;
mod child;
mod dispatch;
mod host;
mod reach;
mod replay;
mod search;
mod shrink;

pub(crate) use dispatch::main;
