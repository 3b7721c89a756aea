//! Wakes and stops the background threads of a tree.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// Interval at which the threads run if nothing wakes them.
pub(super) const TICK: Duration = Duration::from_millis(500);

/// Flags that the threads wait for.
#[derive(Default)]
pub struct WorkerSignal {
    state: Mutex<SignalState>,
    rung: Condvar,
}

#[derive(Default)]
pub(super) struct SignalState {
    pub(super) flush: bool,
    pub(super) compact: bool,
    is_closing: bool,
}

impl WorkerSignal {
    pub fn wake_flush(&self) {
        self.state.lock().flush = true;
        self.rung.notify_all();
    }

    pub(crate) fn close(&self) {
        self.state.lock().is_closing = true;
        self.rung.notify_all();
    }

    /// Waits for a signal, but at most for [`TICK`]. Does not wait if the flag that `take` selects is already
    /// set. Clears that flag. Returns false once the threads have been asked to stop.
    pub(super) fn wait(&self, take: impl Fn(&mut SignalState) -> &mut bool) -> bool {
        let mut rung = self.state.lock();
        if !*take(&mut rung) && !rung.is_closing {
            self.rung.wait_for(&mut rung, TICK);
        }
        *take(&mut rung) = false;
        !rung.is_closing
    }

    pub(super) fn wake_compaction(&self) {
        self.state.lock().compact = true;
        self.rung.notify_all();
    }
}
