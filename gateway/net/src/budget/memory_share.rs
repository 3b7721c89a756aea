//! The part of a pool of memory that one payer may hold.
//!
//! The task that has held part of the share for the longest time may exceed it, up to the limit of a task.
//! So a single message of any allowed size fits, and tasks that each hold a part and wait for more do not block
//! each other.

use std::pin::pin;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Identifies a metered task on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TaskId(pub(super) u64);

/// One payer's share of a pool, in the pool's units.
#[derive(Debug)]
pub(super) struct MemoryShare {
    limit: usize,
    /// What all reservations of one task may hold together.
    task_limit: usize,
    /// The units that each task holds, oldest holder first.
    holders: Mutex<Vec<(TaskId, usize)>>,
    released: Notify,
}

/// How much of its share a payer holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Usage {
    /// Up to a sixth.
    Low,
    High,
    /// More than the share.
    Excess,
}

/// Units of a share that one reservation holds; released when dropped.
#[derive(Debug)]
pub(super) struct Charge {
    share: Arc<MemoryShare>,
    task: TaskId,
    units: usize,
}

impl MemoryShare {
    pub(super) fn new(limit: usize, task_limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, task_limit, holders: Mutex::default(), released: Notify::new() })
    }

    /// Returns a charge of no units for this task.
    pub(super) fn charge(self: &Arc<Self>, task: TaskId) -> Charge {
        Charge { share: Arc::clone(self), task, units: 0 }
    }

    /// Returns how many more units a task could get if no other task held any.
    fn left_for(&self, task: TaskId) -> usize {
        self.task_limit - held_by(task, &self.holders.lock())
    }

    pub(super) fn is_unused(self: &Arc<Self>) -> bool {
        Arc::strong_count(self) == 1
    }
}

fn held_by(task: TaskId, holders: &[(TaskId, usize)]) -> usize {
    holders.iter().find(|(holder, _)| *holder == task).map_or(0, |(_, units)| *units)
}

impl Charge {
    /// Returns the units to which the charge can grow while its task keeps its other charges.
    pub(super) fn max_units(&self) -> usize {
        self.units + self.share.left_for(self.task)
    }

    /// Returns how much of its share the payer holds.
    pub(super) fn usage(&self) -> Usage {
        match self.share.holders.lock().iter().map(|(_, units)| units).sum::<usize>() {
            held if held > self.share.limit => Usage::Excess,
            held if held > self.share.limit / 6 => Usage::High,
            _ => Usage::Low,
        }
    }

    /// Grows the charge to `units` if the share allows it now.
    pub(super) fn try_grow_to(&mut self, units: usize) -> bool {
        let more = units.saturating_sub(self.units);
        if more == 0 {
            return true;
        }
        let mut holders = self.share.holders.lock();
        let held: usize = holders.iter().map(|(_, units)| units).sum();
        let is_oldest = holders.first().is_none_or(|(task, _)| *task == self.task);
        let fits_task = held_by(self.task, &holders) + more <= self.share.task_limit;
        if !fits_task || held + more > self.share.limit && !is_oldest {
            return false;
        }
        match holders.iter_mut().find(|(task, _)| *task == self.task) {
            Some((_, held)) => *held += more,
            None => holders.push((self.task, more)),
        }
        self.units = units;
        true
    }

    /// Grows the charge to `units`, waiting until the share allows it.
    pub(super) async fn grow_to(&mut self, units: usize) {
        while !self.try_grow_to(units) {
            let share = Arc::clone(&self.share);
            let released = pin!(share.released.notified());
            if !self.try_grow_to(units) {
                released.await;
            }
        }
    }

    /// Releases all but `units`.
    pub(super) fn shrink_to(&mut self, units: usize) {
        let less = self.units.saturating_sub(units);
        if less == 0 {
            return;
        }
        self.units = units;
        self.share.holders.lock().retain_mut(|(task, held)| {
            if *task == self.task {
                *held -= less;
            }
            *held > 0
        });
        self.share.released.notify_waiters();
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}
