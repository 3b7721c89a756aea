//! A mounted disk with faults, on which a test runs programs one after another.

use std::io;
use std::path::Path;
use std::process::Child;
use std::sync::Arc;

use fuser::{BackgroundSession, MountOption};
use parking_lot::Mutex;
use rustix::process::Pid;

use super::fuse::Server;
use super::plan::{Action, DiskFaults};
use super::state::{State, Tally};

/// A separate disk, mounted at its own folder until it is dropped.
pub struct Disk {
    state: Arc<Mutex<State>>,
    /// Unmounts the disk when it is dropped, before the folder is removed. Its thread is not joined: a mount namespace
    /// that was created meanwhile, such as a pod's, keeps the mount and the thread until that removal.
    _session: BackgroundSession,
    folder: tempfile::TempDir,
}

impl Disk {
    /// Mounts an empty disk. Returns an error where mounting is not allowed.
    pub fn mount() -> io::Result<Self> {
        let folder = tempfile::tempdir()?;
        let state = Arc::new(Mutex::new(State::new()));
        let mut config = fuser::Config::default();
        config.mount_options = vec![MountOption::FSName("sterna-faulty-disk".into()), MountOption::NoAtime];
        let session = fuser::spawn_mount(Server(state.clone()), folder.path(), &config)?;
        Ok(Self { state, _session: session, folder })
    }

    /// Returns the mount point. Only child processes may access it. The test's own process serves the FUSE
    /// requests, so an access from that process would deadlock.
    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Empties the disk. No program may be running on the disk at that time.
    pub fn format(&self) {
        self.state.lock().format();
    }

    /// Starts a program with planned faults. At a power cut the program is killed before it gets the result
    /// of its current disk action.
    pub fn start(
        &self,
        plan: DiskFaults,
        start: impl FnOnce(&Path) -> io::Result<Child>,
    ) -> io::Result<Child> {
        // Hold the lock, so that the program's requests wait until its process id is known.
        let mut state = self.state.lock();
        let child = start(self.path())?;
        state.begin(plan, Pid::from_child(&child));
        Ok(child)
    }

    /// Changes the capacity while a program runs.
    pub fn set_capacity(&self, octets: Option<u64>) {
        self.state.lock().volume_mut().capacity = octets;
    }

    /// Blocks all writes and syncs until the returned guard is dropped. Reads continue. A program that waits
    /// for a blocked request cannot be killed meanwhile.
    pub fn freeze(&self) -> Frozen<'_> {
        self.state.lock().held = Some(Vec::new());
        Frozen(self)
    }

    /// Returns the size of all files.
    pub fn used(&self) -> u64 {
        self.state.lock().volume().used()
    }

    /// Whether the planned power cut has happened.
    pub fn is_cut(&self) -> bool {
        !self.state.lock().has_power
    }

    /// Returns the number of actions since the program was started.
    pub fn actions(&self) -> u64 {
        self.state.lock().actions
    }

    /// Returns the action that failed as planned, if the fault has occurred.
    pub fn failed(&self) -> Option<Action> {
        self.state.lock().failed
    }

    /// Simulates a power loss, in which unsynced changes may be lost. Call it after the program has ended.
    pub fn lose_power(&self) {
        self.state.lock().lose_power();
    }

    /// Ends the run of a program without a power loss.
    pub fn keep_power(&self) {
        self.state.lock().keep_power();
    }

    /// Returns the counts of disk operations since the last call.
    pub fn take_tally(&self) -> Tally {
        std::mem::take(&mut self.state.lock().tally)
    }
}

/// Guard that blocks the disk's writes and syncs until it is dropped.
pub struct Frozen<'a>(&'a Disk);

impl Drop for Frozen<'_> {
    fn drop(&mut self) {
        let held = self.0.state.lock().held.take();
        held.into_iter().flatten().for_each(|request| request());
    }
}
