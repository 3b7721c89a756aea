//! Simulated file and disk that lose unsynced writes, for tests.

#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod disk;
#[cfg(any(test, fuzzing, feature = "faults"))]
pub mod file;
