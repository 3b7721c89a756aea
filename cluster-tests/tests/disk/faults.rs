//! A test program, the crash writer, runs a fixed workload on a faulty disk. Each trial injects a fault at a
//! different disk action: the disk is full, returns an error, or writes only half of the data. The program
//! may continue or abort. In some trials the power is cut afterwards. Everything that was acknowledged must
//! still exist, and the stored counters must match the data. See `sterna_cluster_tests::faulty_disk`.
//!
//! The program retries each failed operation until the operation succeeds. So if the program completes the
//! workload, it has recovered without a restart.
//!
//! `STERNA_DISK_FAULTS` sets how many fault positions are tried for each kind of fault and each workload. The
//! positions are spread over the workload; if the number is large enough, every disk action is tried.
//! `STERNA_DISK_FAULT_AT` selects a single position. A failed trial prints the command that repeats it. The
//! program's threads run in no fixed order, so reproducing a failure may take several runs.

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt as _;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use fuser::Errno;
use sterna_cluster_tests::crash_writer::{self, ExpectedState, RunReport, Task};
use sterna_cluster_tests::faulty_disk::{Action, Disk, DiskFaults, Failure, Fault};
use sterna_cluster_tests::test_env::{print_uncaptured, setting};
use sterna_cluster_tests::{needs, require};

use super::disks::{disks, on_each, spread, victim};

/// Number of faults that CI tries for each kind of fault and each workload.
const FAULTS: u64 = 24;
/// SIGABRT.
const ABORTED: i32 = 6;

/// A fixed workload with the smallest memtables and log files. It causes some flushes, a compaction, and
/// several new log files.
#[derive(Debug, Clone, Copy)]
struct Work {
    seed: u64,
    has_mail: bool,
    commits: u64,
}

const SMALL_VALUES: Work = Work { seed: 32, has_mail: false, commits: 40 };
const VALUES_IN_THE_LOG: Work = Work { seed: 16, has_mail: false, commits: 40 };
const MAIL: Work = Work { seed: 64, has_mail: true, commits: 16 };

/// A kind of fault: how an action fails, how many actions fail in a row, and which actions are affected.
#[derive(Clone)]
struct Kind {
    failure: Failure,
    times: u64,
    actions: BTreeSet<Action>,
}

impl Kind {
    fn new(failure: Failure, times: u64, actions: &[Action]) -> Self {
        Self { failure, times, actions: actions.iter().copied().collect() }
    }

    /// Returns whether `text` describes the temporary error that is expected for this fault.
    fn is_told_by(&self, text: &str) -> bool {
        let (Failure::Error(error) | Failure::Short(error)) = self.failure;
        let is_full = text.contains("Full(") || text.contains("no room left");
        let is_away = text.contains("Unavailable(") || text.contains("unavailable");
        if error == Errno::ENOSPC { is_full } else { is_away }
    }
}

/// A data folder on a disk with a fault, and the data that the folder must contain.
struct Trial<'a> {
    disk: &'a Disk,
    work: Work,
    ledger: ExpectedState,
}

impl<'a> Trial<'a> {
    fn new(disk: &'a Disk, work: Work) -> Self {
        disk.format();
        Self { disk, work, ledger: ExpectedState::default() }
    }

    fn live(&self, life: u64, commits: u64, fault: Option<Fault>) -> Result<RunReport, String> {
        let Work { seed, has_mail, .. } = self.work;
        let plan = DiskFaults { fault, seed, ..DiskFaults::default() };
        let task = Task { binary: victim(), seed, life, has_mail, commits, acks_early: false };
        crash_writer::run(self.disk, plan, task).map_err(|error| error.to_string())
    }

    /// Runs the program three times. The first run has the workload with a fault, the second has a shorter
    /// workload without faults, and the third only checks the data. Returns the disk action that failed.
    fn bear(mut self, kind: &Kind, at: u64) -> Result<Option<Action>, String> {
        let Kind { failure, times, actions } = kind.clone();
        let told = self.live(0, self.work.commits, Some(Fault { actions, at, times, failure }))?;
        let failed = self.disk.failed();
        let is_sync = matches!(failed, Some(Action::Sync | Action::SyncFolder));
        let has_ended = is_sync && told.status.signal() == Some(ABORTED);
        let is_refused = failed.is_some() && told.refused.is_some();
        let said =
            format!("{failed:?}, {}: {:?}, {:?}: {}", told.status, told.refused, told.failed, told.log);
        if !(told.is_done && told.status.success() || has_ended || is_refused) {
            return Err(format!("the program neither continued nor reported the fault: {said}"));
        }
        if !told.failed.iter().chain(&told.refused).all(|text| kind.is_told_by(text)) {
            return Err(format!("the error does not name its cause: {said}"));
        }
        self.ledger.settle(told).map_err(|error| format!("{error}; {said}"))?;
        // In half of the trials the power stays on, because a machine usually keeps running after an
        // unnoticed disk error. The next run can then still read data that never reached the disk, as it
        // could from a real page cache.
        if at.is_multiple_of(2) {
            self.disk.keep_power()
        } else {
            self.disk.lose_power()
        }
        for (life, commits) in [(1, self.work.commits / 4), (2, 0)] {
            let told = self.live(life, commits, None)?;
            if !told.is_done || !told.failed.is_empty() {
                let later = format!(
                    "{}, {:?}, {:?}, {:?}, {}",
                    told.status, told.refused, told.failed, told.damage, told.log
                );
                return Err(format!("start {life}: {later}; before: {said}"));
            }
            self.ledger.settle(told).map_err(|error| format!("start {life}: {error}; before: {said}"))?;
            self.disk.lose_power();
        }
        Ok(failed)
    }
}

/// Returns how many actions of these kinds the workload makes when there are no faults.
fn count(disk: &Disk, work: Work, actions: &BTreeSet<Action>) -> u64 {
    disk.take_tally();
    let told = Trial::new(disk, work).live(0, work.commits, None).expect("runs");
    assert!(told.is_done && told.failed.is_empty(), "{:?}: {}", told.failed, told.log);
    disk.keep_power();
    let asked = disk.take_tally().actions;
    actions.iter().filter_map(|action| asked.get(action)).sum()
}

/// Runs the workload once for each position of the fault.
fn befall(kind: &Kind, work: Work) {
    let disks = disks();
    let first = &disks[0];
    let thread = std::thread::current();
    let test = thread.name().unwrap_or_default();
    let count = count(first, work, &kind.actions);
    let begun = Instant::now();
    let places =
        spread(setting("STERNA_DISK_FAULTS").unwrap_or(FAULTS), count, setting("STERNA_DISK_FAULT_AT"));
    let faults = places.len();
    let came = AtomicU64::new(0);
    let failures = Mutex::new(Vec::new());
    on_each(&disks, places.into_iter(), |disk, at| match Trial::new(disk, work).bear(kind, at) {
        Ok(failed) => drop(came.fetch_add(u64::from(failed.is_some()), Ordering::Relaxed)),
        Err(error) => {
            let again = format!("STERNA_DISK_FAULT_AT={at} cargo test -p sterna-cluster-tests -- {test}");
            failures.lock().expect("not poisoned").push(format!("{again}: {error}"));
        }
    });
    let failures = failures.into_inner().expect("not poisoned");
    let came = came.into_inner();
    let seconds = begun.elapsed().as_secs();
    let said = format!("{test}: tried {faults} of {count} fault points, {came} faults occurred, {seconds} s");
    print_uncaptured(&said);
    assert!(failures.is_empty(), "{said}; {} trials failed:\n{}", failures.len(), failures.join("\n"));
    assert!(came > 0, "{said}");
}

/// Returns the fault of a full disk. The disk may also report the error late, at a sync.
fn full() -> Kind {
    let actions = [Action::Write, Action::Create, Action::Allocate, Action::CreateFolder, Action::Sync];
    Kind::new(Failure::Error(Errno::ENOSPC), 1, &actions)
}

fn error() -> Kind {
    Kind::new(Failure::Error(Errno::EIO), 1, &Action::ALL)
}

/// Returns a fault in which one write stores half of its data, and the next write fails with `error`.
fn short(error: Errno) -> Kind {
    Kind::new(Failure::Short(error), 2, &[Action::Write])
}

#[test]
fn small_values_survive_full_disk() {
    require!(needs::fuse());
    befall(&full(), SMALL_VALUES);
}

#[test]
fn logged_values_survive_full_disk() {
    require!(needs::fuse());
    befall(&full(), VALUES_IN_THE_LOG);
}

#[test]
fn mail_survives_full_disk() {
    require!(needs::fuse());
    befall(&full(), MAIL);
}

#[test]
fn small_values_survive_io_errors() {
    require!(needs::fuse());
    befall(&error(), SMALL_VALUES);
}

#[test]
fn logged_values_survive_io_errors() {
    require!(needs::fuse());
    befall(&error(), VALUES_IN_THE_LOG);
}

#[test]
fn mail_survives_io_errors() {
    require!(needs::fuse());
    befall(&error(), MAIL);
}

#[test]
fn small_values_survive_short_writes() {
    require!(needs::fuse());
    befall(&short(Errno::ENOSPC), SMALL_VALUES);
}

#[test]
fn logged_values_survive_short_writes() {
    require!(needs::fuse());
    befall(&short(Errno::EIO), VALUES_IN_THE_LOG);
}

#[test]
fn mail_survives_short_writes() {
    require!(needs::fuse());
    befall(&short(Errno::ENOSPC), MAIL);
}
