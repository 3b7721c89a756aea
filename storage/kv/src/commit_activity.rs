//! Tracks when a database last answered a commit. Commits are a better health signal than reads: reads can
//! succeed even if the disk or a majority of the voters accepts no writes.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use sterna_storage_types::{Error, Result};

use super::engine::Committed;

/// When this process last got an answer to a commit, and when a commit last succeeded, on the monotonic
/// clock.
#[derive(Debug)]
pub struct CommitActivity {
    opened: Instant,
    /// Time of the last answer, in milliseconds after `opened`.
    answered: AtomicU64,
    succeeded: AtomicU64,
}

impl CommitActivity {
    /// Starts as if a commit had just succeeded.
    pub(super) fn new() -> Self {
        Self { opened: Instant::now(), answered: AtomicU64::new(0), succeeded: AtomicU64::new(0) }
    }

    /// Records the outcome of a commit. `DiskFull` counts as an answer. A conflict does not count: it is
    /// detected before anything is written, so it does not show that writes work.
    pub(super) fn record(&self, outcome: &Result<Committed>) {
        let now = u64::try_from(self.opened.elapsed().as_millis()).unwrap_or(u64::MAX);
        if matches!(outcome, Ok(_) | Err(Error::DiskFull(_))) {
            self.answered.fetch_max(now, Ordering::Relaxed);
        }
        if outcome.is_ok() {
            self.succeeded.fetch_max(now, Ordering::Relaxed);
        }
    }

    /// Returns the time since a commit last ended with success or with `DiskFull`.
    pub fn since_answer(&self) -> Duration {
        self.since(&self.answered)
    }

    /// Returns the time since the last successful commit.
    pub fn since_success(&self) -> Duration {
        self.since(&self.succeeded)
    }

    fn since(&self, milliseconds: &AtomicU64) -> Duration {
        self.opened.elapsed().saturating_sub(Duration::from_millis(milliseconds.load(Ordering::Relaxed)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Database, MemoryEngine, Transaction};

    fn set_back(activity: &mut CommitActivity) {
        activity.opened =
            activity.opened.checked_sub(Duration::from_secs(60)).expect("uptime exceeds a minute");
    }

    #[test]
    fn full_disk_is_an_answer_but_no_success() {
        let mut activity = CommitActivity::new();
        set_back(&mut activity);
        for silent in [Error::Conflict, Error::CommitUnknown, Error::Unavailable("".into()), Error::Closed] {
            activity.record(&Err(silent));
        }
        assert!(activity.since_answer() >= Duration::from_secs(60));
        activity.record(&Err(Error::DiskFull("".into())));
        assert!(activity.since_answer() < Duration::from_secs(60));
        assert!(activity.since_success() >= Duration::from_secs(60));
    }

    #[tokio::test]
    async fn commits_and_probes_count_but_reads_do_not() {
        let database = Database::new(MemoryEngine::new());
        let activity = database.commit_activity();
        let before = || activity.succeeded.swap(0, Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(2)).await;
        database.run(async |tx: &mut Transaction| tx.get(b"key").await).await.expect("reads");
        assert_eq!(before(), 0);
        let write = async |tx: &mut Transaction| {
            tx.set("key", "value");
            Ok(())
        };
        database.run(write).await.expect("commits");
        assert_ne!(before(), 0);
        database.clone().probe_commit().await.expect("commits");
        assert_ne!(before(), 0, "clones share their activity");
    }
}
