//! Counts the messages that long work has processed, and reports the count at intervals, so that clients do
//! not time out. If the client has disconnected, sending the report fails, which ends the work.

use std::io;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;

use crate::error::{MailboxError, MailboxResult};

/// Interval at which long work reports its progress. RFC 9585 §4 recommends 10 to 15 seconds.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Sends progress reports to a client.
pub trait ProgressSink: Send {
    /// Reports that `done` of `goal` messages are processed. `done` is less than `goal`.
    fn report(&mut self, done: u64, goal: u64) -> BoxFuture<'_, io::Result<()>>;
}

/// Progress of one search, sort or threading.
pub struct Progress<'s> {
    sink: Option<&'s mut dyn ProgressSink>,
    /// Total number of messages to process.
    goal: u64,
    done: u64,
    reported: Instant,
}

impl<'s> Progress<'s> {
    /// Reports to `sink`.
    pub fn new(sink: &'s mut dyn ProgressSink) -> Self {
        Self { sink: Some(sink), ..Self::unreported() }
    }

    /// Reports nothing.
    pub fn unreported() -> Self {
        Self { sink: None, goal: 0, done: 0, reported: Instant::now() }
    }

    /// Starts a pass over `goal` messages.
    pub(crate) fn begin(&mut self, goal: u64) {
        self.goal = goal;
        self.done = 0;
        self.reported = Instant::now();
    }

    /// Counts processed messages, and sends a report if one is due.
    pub(crate) async fn advance(&mut self, messages: u64) -> MailboxResult<()> {
        if self.sink.is_some()
            && self.count(messages, Instant::now())
            && let Some(sink) = &mut self.sink
        {
            sink.report(self.done, self.goal).await.map_err(MailboxError::Disconnected)?;
        }
        Ok(())
    }

    fn count(&mut self, messages: u64, now: Instant) -> bool {
        self.done += messages;
        let is_due = self.done < self.goal && now.duration_since(self.reported) >= PROGRESS_INTERVAL;
        if is_due {
            self.reported = now;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_reported_at_intervals() {
        let mut progress = Progress::unreported();
        progress.begin(4);
        let start = progress.reported;
        let later = start + PROGRESS_INTERVAL;
        assert!(!progress.count(1, start) && progress.count(1, later) && !progress.count(1, later));
        assert!(!progress.count(1, later + PROGRESS_INTERVAL), "the last message needs no report");
    }
}
