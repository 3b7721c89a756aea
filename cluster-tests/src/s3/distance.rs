//! Makes the S3 server behave like a distant one, and counts how many reads wait for each other.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

/// Time until the first octet of a read.
pub const READ_LATENCY: Duration = Duration::from_millis(30);
/// Time for a write.
const WRITE_LATENCY: Duration = Duration::from_millis(80);
/// Rate of the link that all responses share.
pub const OCTETS_PER_SECOND: f64 = 80e6;

/// How the server delays requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Distance {
    /// Not at all.
    #[default]
    Near,
    /// As a cloud's bucket does.
    Cloud,
    /// It holds all reads until none has arrived for [`READ_LATENCY`], and answers them together. The longest
    /// chain then hardly depends on the speed of the machine.
    InRounds,
}

/// The reads of a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ReadCounts {
    /// All reads, including failed and abandoned ones.
    pub requests: u64,
    /// The longest chain of reads in which each began after the answer to the one before.
    pub in_a_row: u64,
}

/// The link between the server and its clients.
#[derive(Debug, Default)]
pub struct Link(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    distance: Distance,
    counts: ReadCounts,
    last_arrival: Option<Instant>,
    /// When the responses so far will have been transferred.
    busy_until: Option<Instant>,
}

impl Link {
    /// Applies to the requests from now on.
    pub fn set_distance(&self, distance: Distance) {
        self.0.lock().distance = distance;
    }

    /// Returns the counts since the last call.
    pub fn take_counts(&self) -> ReadCounts {
        std::mem::take(&mut self.0.lock().counts)
    }

    /// Delays a request that is not a read.
    pub(super) async fn delay_write(&self) {
        if self.0.lock().distance == Distance::Cloud {
            sleep(WRITE_LATENCY).await;
        }
    }

    /// Counts and delays a read. Returns its position in its chain.
    pub(super) async fn begin_read(&self) -> u64 {
        let (distance, position) = {
            let mut state = self.0.lock();
            state.counts.requests += 1;
            state.last_arrival = Some(Instant::now());
            (state.distance, state.counts.in_a_row + 1)
        };
        let round_end = || self.0.lock().last_arrival.map(|last| last + READ_LATENCY);
        match distance {
            Distance::Near => {}
            Distance::Cloud => sleep(READ_LATENCY).await,
            Distance::InRounds => {
                // Reads that follow from the answers of this round do not prolong it.
                while self.0.lock().counts.in_a_row < position
                    && let Some(end) = round_end().filter(|end| *end > Instant::now())
                {
                    sleep_until(end).await;
                }
            }
        }
        position
    }

    /// Transfers the response to the read at `position`.
    pub(super) async fn end_read(&self, position: u64, octets: u64) {
        let transferred = {
            let mut state = self.0.lock();
            let now = Instant::now();
            let end = state.busy_until.unwrap_or(now).max(now)
                + Duration::from_secs_f64(octets as f64 / OCTETS_PER_SECOND);
            state.busy_until = (state.distance == Distance::Cloud).then_some(end);
            state.busy_until
        };
        if let Some(end) = transferred {
            sleep_until(end).await;
        }
        let counts = &mut self.0.lock().counts;
        counts.in_a_row = counts.in_a_row.max(position);
    }
}
