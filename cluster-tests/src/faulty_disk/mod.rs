//! A disk that can lose its power, be full, and fail: a file system in memory, mounted by FUSE and served by
//! the test's own process. The program under test runs in another process.
//!
//! Reading order: `volume` (files and folders, and which of their changes are durable), `power_loss` (what
//! remains after a power cut), `plan` (planned faults), `state` (a program's actions on the disk), `fuse`
//! (the kernel's requests), `disk` (what tests use).

mod disk;
mod fuse;
mod plan;
mod power_loss;
mod state;
mod volume;

pub use disk::{Disk, Frozen};
pub use plan::{Action, DiskFaults, Failure, Fault};
pub use state::Tally;
