//! Keeps long commands from delaying other sessions. Reading data that is already in memory never yields, so
//! a loop yields through a [`Pacer`], and work that cannot be divided leaves the async workers.

use std::time::{Duration, Instant};

use sterna_gateway_net::budget;
use sterna_storage_types::boxed;

/// How long a loop runs before it yields. The budget charges polls of this length to the account.
const SLICE: Duration = Duration::from_millis(2);
/// Units of work between two readings of the clock. A unit is about one comparison of an octet or a number.
const CLOCK_UNITS: usize = 4_096;

/// Yields regularly within one loop.
pub struct Pacer {
    since: Instant,
    units: usize,
}

impl Default for Pacer {
    fn default() -> Self {
        Self::new()
    }
}

#[boxed]
impl Pacer {
    /// Starts the first slice.
    pub fn new() -> Self {
        Self { since: Instant::now(), units: 0 }
    }

    /// Yields if the slice is used up. Call it for each step of unknown length.
    pub async fn step(&mut self) {
        self.units = 0;
        if self.since.elapsed() >= SLICE {
            tokio::task::yield_now().await;
            self.since = Instant::now();
        }
    }

    /// Like [`Self::step`], but cheaper for short steps of known length.
    pub async fn spend(&mut self, units: usize) {
        self.units += units;
        if self.units >= CLOCK_UNITS {
            self.step().await;
        }
    }
}

/// Calls `work` beside the async workers if it is long, and otherwise at once.
pub async fn compute_if<T>(is_long: bool, work: impl FnOnce() -> T) -> T {
    if is_long { budget::compute(work).await } else { work() }
}

/// Polls `work` beside the async workers if it is long, and otherwise on them.
pub async fn long_work_if<F: Future>(is_long: bool, work: F) -> F::Output {
    if is_long { budget::long_work(work).await } else { Box::pin(work).await }
}
