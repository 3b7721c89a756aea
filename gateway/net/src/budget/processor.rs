//! The processor time that one payer may use.
//!
//! Long work runs beside the async workers, and needs a turn. A payer has few turns, however many connections
//! it has. A payer that has kept the async workers busy is in debt, and needs a turn for all its work.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Notify;

/// A payer may use one part in this many of an async worker's time without getting into debt.
const WORKER_TIME_DIVISOR: u32 = 8;
/// Time that a payer may use on the async workers at once before it is in debt.
const WORKER_TIME_BURST: Duration = Duration::from_millis(50);
/// Longest time for which a debt lasts after the payer's last long poll.
const LONGEST_DEBT: Duration = Duration::from_secs(30);
/// Turns of a node for each processor. Above one turn for each processor, only payers without a turn get one.
const TURNS_PER_PROCESSOR: usize = 8;
/// Interval at which a waiter tries again without a notification. The notification can go to a future that
/// its task does not poll for a long time, for example because the task waits for a slow client.
const TURN_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Turns in use, by a payer or on the whole node.
#[derive(Debug, Default)]
struct Turns {
    taken: AtomicUsize,
    released: Notify,
}

impl Turns {
    /// Takes a turn if fewer than `limit` are taken. Returns how many were taken before.
    fn try_take(&self, limit: usize) -> Option<usize> {
        let next = |taken: usize| (taken < limit).then_some(taken + 1);
        self.taken.fetch_update(Ordering::AcqRel, Ordering::Acquire, next).ok()
    }

    fn release(&self) {
        self.taken.fetch_sub(1, Ordering::AcqRel);
        self.released.notify_one();
    }
}

/// The processors of a node.
#[derive(Debug)]
pub(super) struct Processors {
    count: usize,
    turns: Turns,
}

/// One payer's share of the processors.
#[derive(Debug)]
pub(super) struct ProcessorShare {
    processors: Arc<Processors>,
    turns: Turns,
    /// Whether the limits for a single payer apply.
    is_limited: bool,
    /// When the time that the payer has used on the async workers is paid off.
    paid_at: Mutex<Instant>,
}

/// The right to compute on one thread; released when dropped.
#[derive(Debug)]
pub(super) struct Turn(Arc<ProcessorShare>);

impl Processors {
    pub(super) fn new(count: usize) -> Arc<Self> {
        Arc::new(Self { count: count.max(2), turns: Turns::default() })
    }

    pub(super) fn share(self: &Arc<Self>, is_limited: bool) -> Arc<ProcessorShare> {
        let paid_at = Mutex::new(Instant::now());
        Arc::new(ProcessorShare {
            processors: Arc::clone(self),
            turns: Turns::default(),
            is_limited,
            paid_at,
        })
    }
}

impl ProcessorShare {
    /// Charges time that the payer has used outside of declared long work.
    pub(super) fn charge(&self, used: Duration, now: Instant) {
        let mut paid_at = self.paid_at.lock();
        *paid_at = ((*paid_at).max(now) + used * WORKER_TIME_DIVISOR).min(now + LONGEST_DEBT);
    }

    pub(super) fn is_in_debt(&self, now: Instant) -> bool {
        self.is_limited && *self.paid_at.lock() > now + WORKER_TIME_BURST * WORKER_TIME_DIVISOR
    }

    /// Takes a turn, or returns the turns at which none is free. A payer gets half of the processors, and at
    /// least two turns, so that one long command does not stop its other connections.
    fn try_take(self: &Arc<Self>) -> Result<Turn, &Turns> {
        let Processors { count, turns: of_node } = &*self.processors;
        let own_limit = if self.is_limited { (count / 2).max(2) } else { usize::MAX };
        let is_first = self.turns.try_take(own_limit).ok_or(&self.turns)? == 0;
        let node_limit = if is_first { count * TURNS_PER_PROCESSOR } else { *count };
        if of_node.try_take(node_limit).is_none() {
            self.turns.taken.fetch_sub(1, Ordering::AcqRel);
            // A payer that has a turn gets the next one when it releases that turn.
            return Err(if is_first { of_node } else { &self.turns });
        }
        Ok(Turn(Arc::clone(self)))
    }

    /// Waits for a turn. A turn is never handed to a waiter, which might not be polled: the waiter takes it.
    pub(super) async fn turn(self: Arc<Self>) -> Turn {
        loop {
            match self.try_take() {
                Ok(turn) => return turn,
                Err(turns) => {
                    drop(tokio::time::timeout(TURN_RETRY_INTERVAL, turns.released.notified()).await)
                }
            }
        }
    }
}

impl Turn {
    pub(super) fn is_of(&self, share: &Arc<ProcessorShare>) -> bool {
        Arc::ptr_eq(&self.0, share)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.0.processors.turns.release();
        self.0.turns.release();
    }
}
