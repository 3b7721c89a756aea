//! Notices that simulated time stands still while real time passes, as with an endless loop in a server.

use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

/// The real time in which a run must reach its next simulated second.
pub(super) const PATIENCE: Duration = Duration::from_secs(90);
/// The watchdog counts its looks instead of reading a clock, so that a suspended run has not stalled.
const LOOKS: u32 = 30;

#[derive(Default)]
struct Progress {
    /// The simulated second, and the looks since it was reached.
    second: u64,
    looks: u32,
    /// The process that has its turn.
    turn: Option<Pid>,
    has_stalled: bool,
}

/// Watches one run from a thread, which ends after the watchdog is dropped.
pub(super) struct Watchdog(Arc<Mutex<Progress>>);

impl Watchdog {
    pub(super) fn start(patience: Duration) -> Self {
        let progress = Arc::default();
        let watched = Arc::downgrade(&progress);
        thread::spawn(move || watch(&watched, patience));
        Self(progress)
    }

    /// Notes the simulated time. Returns `false` if the run has stalled.
    pub(super) fn advance(&self, now: Duration) -> bool {
        let mut progress = self.progress();
        if now.as_secs() > progress.second {
            (progress.second, progress.looks) = (now.as_secs(), 0);
        }
        !progress.has_stalled
    }

    /// Runs the turn of a process, and kills the process if the run stalls meanwhile. `turn` must not reap it.
    pub(super) fn during<T>(&self, process: Pid, turn: impl FnOnce() -> T) -> T {
        self.progress().turn = Some(process);
        let result = turn();
        self.progress().turn = None;
        result
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.0.lock().expect("no panic")
    }
}

fn watch(watched: &Weak<Mutex<Progress>>, patience: Duration) {
    while let Some(progress) = watched.upgrade() {
        let mut locked = progress.lock().expect("no panic");
        locked.looks += 1;
        locked.has_stalled |= locked.looks > LOOKS;
        if let Some(process) = locked.turn.filter(|_| locked.has_stalled) {
            // It may have ended by itself.
            let _ = kill_process(process, Signal::KILL);
        }
        drop(locked);
        thread::park_timeout(patience / LOOKS);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn endless_turn_is_ended() {
        let mut child = Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut output = child.stdout.take().unwrap();
        let watchdog = Watchdog::start(Duration::from_millis(10));
        assert_eq!(watchdog.during(Pid::from_child(&child), || output.read(&mut [0])).unwrap(), 0);
        assert!(!watchdog.advance(Duration::from_secs(1)));
        assert!(!child.wait().unwrap().success());
    }
}
