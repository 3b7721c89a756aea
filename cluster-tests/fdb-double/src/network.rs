//! The network thread, which completes the futures.

use std::collections::VecDeque;

use parking_lot::{Condvar, Mutex};
use sterna_fdb_server::errors::{self, Code};

type Task = Box<dyn FnOnce() + Send>;

struct Network {
    stage: Stage,
    tasks: VecDeque<Task>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    New,
    Ready,
    Stopping,
    Over,
}

static NETWORK: Mutex<Network> = Mutex::new(Network { stage: Stage::New, tasks: VecDeque::new() });
static CHANGED: Condvar = Condvar::new();

/// Runs the task on the network thread, after all earlier ones.
pub(crate) fn spawn(task: impl FnOnce() + Send + 'static) {
    let mut network = NETWORK.lock();
    if network.stage == Stage::Over {
        return;
    }
    network.tasks.push_back(Box::new(task));
    CHANGED.notify_one();
}

/// `fdb_setup_network`.
pub(crate) fn set_up() -> Result<(), Code> {
    let mut network = NETWORK.lock();
    match network.stage {
        Stage::New => network.stage = Stage::Ready,
        Stage::Ready => return Err(errors::NETWORK_ALREADY_SETUP),
        Stage::Stopping | Stage::Over => return Err(errors::NETWORK_CANNOT_BE_RESTARTED),
    }
    Ok(())
}

/// `fdb_run_network`: runs tasks until the network is stopped.
pub(crate) fn run() -> Result<(), Code> {
    let mut network = NETWORK.lock();
    if network.stage == Stage::New {
        return Err(errors::NETWORK_NOT_SETUP);
    }
    while network.stage == Stage::Ready {
        match network.tasks.pop_front() {
            None => CHANGED.wait(&mut network),
            Some(task) => parking_lot::MutexGuard::unlocked(&mut network, task),
        }
    }
    network.stage = Stage::Over;
    let tasks = std::mem::take(&mut network.tasks);
    drop(network);
    // Dropping a task may schedule another task, and scheduling needs the lock.
    drop(tasks);
    Ok(())
}

/// Returns whether the network thread has ended.
pub(crate) fn is_over() -> bool {
    NETWORK.lock().stage == Stage::Over
}

/// `fdb_stop_network`.
pub(crate) fn stop() -> Result<(), Code> {
    let mut network = NETWORK.lock();
    if network.stage == Stage::New {
        return Err(errors::NETWORK_NOT_SETUP);
    }
    network.stage = Stage::Stopping;
    CHANGED.notify_one();
    Ok(())
}
