//! The state of a simulated process.

use std::collections::BTreeMap;

use rand::SeedableRng;
use rand::rngs::StdRng;
use sterna_simulator_wire::{Disk, Start};

use crate::descriptors::Descriptors;
use crate::link::Link;
use crate::threads::Threads;

/// A real file or folder that the process has open.
#[derive(Debug, Clone)]
pub(crate) struct OpenFile {
    /// Relative to the machine's folder, at the time of opening.
    pub(crate) path: String,
    pub(crate) is_append: bool,
}

pub(crate) struct Kernel {
    pub(crate) start: Start,
    pub(crate) link: Link,
    pub(crate) threads: Threads,
    pub(crate) descriptors: Descriptors,
    pub(crate) files: BTreeMap<i32, OpenFile>,
    pub(crate) disk: Disk,
    /// The program's random numbers.
    pub(crate) entropy: StdRng,
    /// The address of the program's handler for each signal.
    pub(crate) handlers: BTreeMap<i32, u64>,
    /// Signals that wait for the main thread.
    pub(crate) signals: Vec<i32>,
    /// Number of files that the process has removed or replaced.
    pub(crate) removals: u64,
}

impl Kernel {
    pub(crate) fn new(start: Start, link: Link) -> Self {
        Self {
            link,
            threads: Threads::new(!start.seed),
            descriptors: Descriptors::default(),
            files: BTreeMap::new(),
            disk: Disk::default(),
            entropy: StdRng::seed_from_u64(start.seed),
            handlers: BTreeMap::new(),
            signals: Vec::new(),
            removals: 0,
            start,
        }
    }
}
