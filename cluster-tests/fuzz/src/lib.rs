//! The fuzz targets, and their helpers: these split input into pieces, limit the memory that a closure uses,
//! check the output of each protocol, and run Sieve scripts.
//!
//! The library is empty in an ordinary build, because the targets need modules that the other packages have
//! only for tests and fuzzing.

#[cfg(any(test, fuzzing))]
pub mod memory;
#[cfg(any(test, fuzzing))]
pub mod nested;
#[cfg(any(test, fuzzing))]
pub mod replies;
#[cfg(any(test, fuzzing))]
pub mod sieve;
#[cfg(any(test, fuzzing))]
pub mod targets;
#[cfg(test)]
mod tests;
#[cfg(any(test, fuzzing))]
pub mod wire;
