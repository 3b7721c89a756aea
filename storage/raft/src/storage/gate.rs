//! Counts the tasks that change a group's folder. Closing waits for them and admits no new tasks.

use std::sync::Arc;

use parking_lot::{Condvar, Mutex};
use sterna_storage_types::{Error, Result};

/// Counts the tasks that are changing a folder, and rejects new ones once it is closed.
#[derive(Default)]
pub(crate) struct Gate {
    state: Mutex<Passed>,
    left: Condvar,
}

#[derive(Default)]
struct Passed {
    inside: usize,
    is_closed: bool,
}

/// Permission to change the folder. It lasts until this value is dropped.
pub(crate) struct GateGuard(Arc<Gate>);

impl Gate {
    /// Returns `Closed` once the gate is closed.
    pub(crate) fn enter(self: &Arc<Self>) -> Result<GateGuard> {
        let mut state = self.state.lock();
        if state.is_closed {
            return Err(Error::Closed);
        }
        state.inside += 1;
        Ok(GateGuard(self.clone()))
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    /// Admits no more tasks and waits until the admitted tasks have finished. This call blocks.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        self.left.wait_while(&mut state, |state| state.inside > 0);
    }
}

impl Drop for GateGuard {
    fn drop(&mut self) {
        self.0.state.lock().inside -= 1;
        self.0.left.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    #[test]
    fn close_waits_for_active_operations() {
        let gate = Arc::<Gate>::default();
        let pass = gate.enter().expect("open");
        let (ended, end) = mpsc::channel();
        let closing = gate.clone();
        let thread = std::thread::spawn(move || {
            closing.close();
            ended.send(()).expect("sends");
        });
        while !gate.is_closed() {
            std::thread::yield_now();
        }
        assert!(matches!(gate.enter(), Err(Error::Closed)));
        assert!(end.try_recv().is_err());
        drop(pass);
        end.recv_timeout(Duration::from_secs(60)).expect("ends");
        thread.join().expect("joins");
    }
}
