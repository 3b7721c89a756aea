//! State of a disk while a program runs on it: counts the program's actions, carries them out, and injects
//! the planned faults.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};

use fuser::{Errno, FileAttr, FileType};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use rustix::process::{Pid, Signal, kill_process};

use super::plan::{Action, DiskFaults, Failure};
use super::volume::{Inode, Volume};

/// Operations on a disk since the last call of [`Disk::take_tally`](super::Disk::take_tally).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    /// Number of requests for each action.
    pub actions: BTreeMap<Action, u64>,
    /// Files created, by the name of their folder.
    pub made: BTreeMap<String, u64>,
    /// Files and folders removed, by the name of their folder.
    pub removed: BTreeMap<String, u64>,
}

/// State of the disk while a program runs on it.
pub(super) struct State {
    volume: Volume,
    plan: DiskFaults,
    random: StdRng,
    /// Actions since the program was started.
    pub(super) actions: u64,
    /// Actions that count for the planned fault.
    counted: u64,
    /// The first action that failed.
    pub(super) failed: Option<Action>,
    victim: Option<Pid>,
    pub(super) has_power: bool,
    pub(super) tally: Tally,
    /// Names of folders, for the tally.
    folders: BTreeMap<Inode, OsString>,
    /// Writes and syncs that wait while the disk is frozen; `None` while it works.
    pub(super) held: Option<Vec<HeldRequest>>,
}

/// A request that is answered once the disk works again.
pub(super) type HeldRequest = Box<dyn FnOnce() + Send>;

impl Tally {
    /// Adds the counts of another tally.
    pub fn add(&mut self, other: &Self) {
        let both = [(&mut self.made, &other.made), (&mut self.removed, &other.removed)];
        for (mine, others) in both {
            others.iter().for_each(|(folder, count)| *mine.entry(folder.clone()).or_default() += count);
        }
        other.actions.iter().for_each(|(action, count)| *self.actions.entry(*action).or_default() += count);
    }
}

impl State {
    pub(super) fn new() -> Self {
        Self {
            volume: Volume::new(),
            plan: DiskFaults::default(),
            random: StdRng::seed_from_u64(0),
            actions: 0,
            counted: 0,
            failed: None,
            victim: None,
            has_power: true,
            tally: Tally::default(),
            folders: BTreeMap::new(),
            held: None,
        }
    }

    pub(super) fn volume(&self) -> &Volume {
        &self.volume
    }

    pub(super) fn volume_mut(&mut self) -> &mut Volume {
        &mut self.volume
    }

    /// Removes all files.
    pub(super) fn format(&mut self) {
        self.volume.format();
        self.folders.clear();
    }

    /// Begins the run of a program with planned faults.
    pub(super) fn begin(&mut self, plan: DiskFaults, victim: Pid) {
        self.random = StdRng::seed_from_u64(plan.seed);
        self.volume.capacity = plan.capacity;
        (self.plan, self.victim) = (plan, Some(victim));
        (self.actions, self.counted, self.failed, self.has_power) = (0, 0, None, true);
    }

    /// Ends the run and loses what is not durable.
    pub(super) fn lose_power(&mut self) {
        self.volume.lose_power(&mut self.random);
        self.end();
    }

    /// Ends the run and keeps everything.
    pub(super) fn keep_power(&mut self) {
        self.volume.keep_all();
        self.end();
    }

    fn end(&mut self) {
        (self.victim, self.has_power, self.plan) = (None, true, DiskFaults::default());
    }

    pub(super) fn check_power(&self) -> Result<(), Errno> {
        if self.has_power { Ok(()) } else { Err(Errno::EIO) }
    }

    /// Counts an action and runs `body`, which carries it out. If the action is planned to fail, `body` is
    /// given the failure to simulate.
    pub(super) fn act<T>(
        &mut self,
        action: Action,
        body: impl FnOnce(&mut Volume, Option<Failure>) -> Result<T, Errno>,
    ) -> Result<T, Errno> {
        self.check_power()?;
        self.actions += 1;
        *self.tally.actions.entry(action).or_default() += 1;
        if self.plan.cut_at == Some(self.actions) {
            if self.random.random_bool(0.5) {
                // The program never gets the result.
                let _ = body(&mut self.volume, None);
            }
            self.cut();
            return Err(Errno::EIO);
        }
        let failure = self.failure_of(action);
        body(&mut self.volume, failure)
    }

    /// Cuts the power: kills the program before the action returns, so that the program cannot report the
    /// result.
    fn cut(&mut self) {
        self.has_power = false;
        if let Some(victim) = self.victim {
            // The program may have exited already. The signal cannot hit another process, because the id
            // stays reserved until the test has waited for the program.
            let _ = kill_process(victim, Signal::KILL);
        }
    }

    fn failure_of(&mut self, action: Action) -> Option<Failure> {
        let fault = self.plan.fault.as_ref().filter(|fault| fault.actions.contains(&action))?;
        self.counted += 1;
        let failure = match fault.failure {
            _ if self.counted < fault.at || self.counted - fault.at >= fault.times => return None,
            Failure::Short(error) if self.counted > fault.at => Failure::Error(error),
            failure => failure,
        };
        self.failed.get_or_insert(action);
        Some(failure)
    }

    pub(super) fn note_made(&mut self, folder: Inode, name: &OsStr, made: &FileAttr) {
        if made.kind == FileType::Directory {
            self.folders.insert(made.ino.0, name.to_owned());
        } else {
            *self.tally.made.entry(self.folder_name(folder)).or_default() += 1;
        }
    }

    pub(super) fn note_removed(&mut self, folder: Inode) {
        *self.tally.removed.entry(self.folder_name(folder)).or_default() += 1;
    }

    fn folder_name(&self, folder: Inode) -> String {
        self.folders.get(&folder).map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
    }
}
