//! What an open store knows about damage in its own tables and log (invariant I14).
//!
//! A read that fails a checksum only makes the store suspect: the read may not know the file, and the fault may
//! have been in memory. A check of the files on the disk then names the damaged ones, or ends the suspicion. A
//! record that has a sound checksum but does not decode is the same on all replicas, and is not noted here. Wrong
//! content with sound checksums is found by a comparison with other replicas.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_types::{Error, Result};

use crate::damage;
use crate::small_files::Checked;

/// A file of a store. A scrub reads the files in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum StoreFile {
    /// The file of the log that begins with this entry.
    Log(u64),
    /// The table with this number.
    Table(u64),
    /// The manifest with this number, and the file that points to it.
    Manifest(u64),
}

/// The files of a store on this node's disk. This handle does not keep the store open.
pub trait StoreFiles: Send + Sync {
    /// Returns what is known about damage.
    fn health(&self) -> &StoreHealth;

    /// Returns whether the store is still open.
    fn is_open(&self) -> bool;

    /// Returns the files that are in use, in ascending order.
    fn list(&self) -> Vec<StoreFile>;

    /// Prepares the check of a file; `None` if the file is no longer in use.
    fn check(&self, file: StoreFile) -> Option<Box<dyn FileCheck>>;

    /// Returns the damaged files that are still in use, each with what is wrong.
    fn damaged(&self) -> BTreeMap<PathBuf, String>;

    /// Like [`Self::list`], with only the damaged files.
    fn list_damaged(&self) -> Vec<StoreFile>;

    /// Checks the files beside the tables and the log, and repairs them. This call blocks.
    fn scrub_small_files(&self) -> Checked;
}

/// Reads one file from the disk, past all caches, and compares its checksums.
pub trait FileCheck: Send {
    /// Reads the next part, and returns its size in octets. At the end it notes the result in the [`StoreHealth`],
    /// and returns `None`. Damage is no error. This call blocks.
    fn step(&mut self) -> Result<Option<u64>>;
}

/// What an open store knows about damage.
#[derive(Debug)]
pub struct StoreHealth {
    folder: PathBuf,
    state: Mutex<State>,
    differs: AtomicBool,
    is_outvoted: AtomicBool,
    is_rewrite_late: AtomicBool,
    comparisons: Mutex<Checks>,
}

/// The complete checks of one kind, for which another node or a finding can wait.
#[derive(Debug, Default)]
pub struct Checks {
    is_requested: bool,
    /// When the latest one began.
    begun: Option<Instant>,
    /// When the latest complete one began.
    checked: Option<Instant>,
}

impl Checks {
    /// Returns whether a complete check has begun within the last `age`. Requests one otherwise.
    pub fn ensure(&mut self, age: Duration) -> bool {
        let is_recent = |at: Option<Instant>| at.is_some_and(|at| at.elapsed() <= age);
        self.is_requested |= !is_recent(self.begun);
        is_recent(self.checked)
    }

    /// Returns whether [`Self::ensure`] waits for a check that has not begun, or has not ended.
    pub fn is_requested(&self) -> bool {
        self.is_requested || self.begun != self.checked
    }

    /// Notes that a check begins.
    pub fn begin(&mut self) {
        self.is_requested = false;
        self.begun = Some(Instant::now());
    }

    /// Notes that this check has its result.
    pub fn end(&mut self) {
        self.checked = self.begun;
    }
}

/// What the check of a file has found.
#[derive(Debug)]
pub(crate) struct Fault {
    pub(crate) text: String,
    /// Whether the device has refused the read, which says nothing about the file's content.
    pub(crate) is_refusal: bool,
}

#[derive(Debug)]
struct DamagedFile {
    fault: Fault,
    /// When the first and the latest of the checks have failed.
    failures: (Instant, Instant),
}

#[derive(Debug, Default)]
struct State {
    damaged: BTreeMap<PathBuf, DamagedFile>,
    /// When a read last failed a checksum, unless a whole check has followed.
    suspected: Option<Instant>,
    file_checks: Checks,
    /// When an administrator last asked for a scrub.
    scrub_requested: Option<Instant>,
}

impl StoreHealth {
    pub(crate) fn new(folder: &Path) -> Self {
        Self {
            folder: folder.to_owned(),
            state: Mutex::default(),
            differs: AtomicBool::new(false),
            is_outvoted: AtomicBool::new(false),
            is_rewrite_late: AtomicBool::new(false),
            comparisons: Mutex::default(),
        }
    }

    /// Returns the store's folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Notes that a read has met damage in a file, or in some file of a folder. Returns the error for that read.
    pub(crate) fn suspect(&self, path: &Path, finding: impl Display) -> Error {
        let mut state = self.state.lock();
        state.suspected = Some(Instant::now());
        let mut known = state.damaged.keys().filter(|file| file.starts_with(path));
        match (known.next(), known.next()) {
            (Some(file), None) => damage::refusal(file, finding),
            _ => damage::refusal(path, finding),
        }
    }

    /// Notes the result of a file's check: what is wrong, or `None`.
    pub(crate) fn note(&self, path: &Path, fault: Option<Fault>) {
        let mut state = self.state.lock();
        let Some(fault) = fault else {
            state.damaged.remove(path);
            return;
        };
        let now = Instant::now();
        let first = state.damaged.get(path).map_or(now, |known| known.failures.0);
        let finding = fault.text.clone();
        if state.damaged.insert(path.to_owned(), DamagedFile { fault, failures: (first, now) }).is_none() {
            // Meaning: a table or a file of the log differs from what was written. Reads of that part fail, or
            // go to another voter.
            // Remedy: check the disk, and see [damaged files](docs/operate/damage.md#while-the-server-runs).
            tracing::error!(file = %path.display(), finding, "damaged file in the data folder");
        }
    }

    /// Forgets the files that are no longer in use, and returns the other damaged ones.
    pub(crate) fn damaged_among(&self, in_use: &[PathBuf]) -> BTreeMap<PathBuf, String> {
        let mut state = self.state.lock();
        state.damaged.retain(|path, _| in_use.contains(path));
        state.damaged.iter().map(|(path, file)| (path.clone(), file.fault.text.clone())).collect()
    }

    /// Returns whether a check has found a damaged file.
    pub fn is_damaged(&self) -> bool {
        !self.state.lock().damaged.is_empty()
    }

    /// Returns whether all known damage may be an outage of the device: it has only refused reads, and no file has
    /// failed for as long as `outage`.
    pub fn may_be_outage(&self, outage: Duration) -> bool {
        let state = self.state.lock();
        let is_brief =
            |file: &DamagedFile| file.fault.is_refusal && file.failures.1 - file.failures.0 < outage;
        !state.damaged.is_empty() && state.damaged.values().all(is_brief)
    }

    /// Returns whether the content differs from that of another replica. It must then not be written to others.
    pub fn differs(&self) -> bool {
        self.differs.load(Ordering::SeqCst)
    }

    /// Returns whether a majority of the replicas has shown that the content of this one is wrong.
    pub fn is_outvoted(&self) -> bool {
        self.is_outvoted.load(Ordering::SeqCst)
    }

    /// Notes that the content differs, and whether it is outvoted. `None` ends the difference.
    pub fn set_difference(&self, is_outvoted: Option<bool>) {
        self.differs.store(is_outvoted.is_some(), Ordering::SeqCst);
        self.is_outvoted.store(is_outvoted == Some(true), Ordering::SeqCst);
    }

    /// Returns whether the files keep deleted values for longer than they should: see [`crate::lsm::rewrite`].
    pub fn is_rewrite_late(&self) -> bool {
        self.is_rewrite_late.load(Ordering::Relaxed)
    }

    pub(crate) fn set_rewrite_late(&self, is_late: bool) {
        self.is_rewrite_late.store(is_late, Ordering::Relaxed);
    }

    /// Returns the complete comparisons with other replicas that something waits for.
    pub fn comparisons(&self) -> &Mutex<Checks> {
        &self.comparisons
    }

    /// Asks for a regular scrub before its time.
    pub fn request_scrub(&self) {
        self.state.lock().scrub_requested = Some(Instant::now());
    }

    /// Returns when [`Self::request_scrub`] was last called.
    pub fn scrub_requested(&self) -> Option<Instant> {
        self.state.lock().scrub_requested
    }

    /// Returns whether the store is damaged or outvoted, or a read has met damage that no check has looked for yet.
    pub fn is_suspect(&self) -> bool {
        let state = self.state.lock();
        state.suspected.is_some() || !state.damaged.is_empty() || self.is_outvoted()
    }

    /// Returns whether a read has met damage that no damaged file and no difference explains yet.
    pub fn has_unexplained_failure(&self) -> bool {
        let state = self.state.lock();
        state.suspected.is_some() && state.damaged.is_empty() && !self.differs()
    }

    /// Returns whether a complete check of all files has begun within the last `age`. Requests one otherwise.
    pub fn ensure_checked(&self, age: Duration) -> bool {
        self.state.lock().file_checks.ensure(age)
    }

    /// Returns whether [`Self::ensure_checked`] waits for a check that has not begun, or was given up.
    pub fn is_check_requested(&self) -> bool {
        self.state.lock().file_checks.is_requested()
    }

    /// Notes that a check of all files begins.
    pub fn begin_check(&self) {
        self.state.lock().file_checks.begin();
    }

    /// Notes that this check has read all files.
    pub fn end_check(&self) {
        let mut state = self.state.lock();
        state.file_checks.end();
        if state.suspected <= state.file_checks.begun {
            state.suspected = None;
        }
    }
}
