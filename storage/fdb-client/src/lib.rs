//! Loads FoundationDB's client library at run time, so that neither building nor running Sterna requires it.
//!
//! The `foundationdb` crate expects to be linked against the library's C functions. This crate defines
//! functions with the same names. Each one forwards the call to its counterpart in the library that [`start`]
//! loaded. A process that never calls [`start`] loads nothing and runs no extra thread.

mod ffi;
mod network;

pub use network::{StartError, start, stop, stop_before_exit_functions_of_library};
