//! Planned disk faults.

use std::collections::BTreeSet;

use fuser::Errno;

/// An operation that changes the disk or makes data durable. Actions are counted; reads are not actions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    /// Write to a file.
    Write,
    /// fsync or fdatasync of a file.
    Sync,
    /// fsync of a folder.
    SyncFolder,
    /// Create a file.
    Create,
    /// Create a folder.
    CreateFolder,
    /// Rename a file or folder.
    Rename,
    /// Remove a file or folder.
    Remove,
    /// ftruncate.
    SetLength,
    /// fallocate.
    Allocate,
}

impl Action {
    /// All actions.
    pub const ALL: [Self; 9] = [
        Self::Write,
        Self::Sync,
        Self::SyncFolder,
        Self::Create,
        Self::CreateFolder,
        Self::Rename,
        Self::Remove,
        Self::SetLength,
        Self::Allocate,
    ];
}

/// How an action fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    /// The action returns an error and has no effect. A failed sync also loses the data that it should
    /// have written.
    Error(Errno),
    /// Only half of the data is written. If the fault repeats, the following writes return this error.
    Short(Errno),
}

/// A planned fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// Kinds of actions that are counted for `at`.
    pub actions: BTreeSet<Action>,
    /// Position of the first failing action among the counted ones, starting at 1.
    pub at: u64,
    /// Number of consecutive failures.
    pub times: u64,
    /// How the actions fail.
    pub failure: Failure,
}

/// Faults while a program runs. By default there are none.
#[derive(Debug, Clone, Default)]
pub struct DiskFaults {
    /// Cuts the power at this action, counted from 1. The seed decides whether the action is still carried
    /// out; the program never gets its result.
    pub cut_at: Option<u64>,
    /// Seed for all random choices, such as which unsynced data survives a power cut.
    pub seed: u64,
    /// A fault of the disk.
    pub fault: Option<Fault>,
    /// Capacity for all files together, in octets.
    pub capacity: Option<u64>,
}
