//! The time that the indexer may spend on one account: a slice at once, and a daily budget for documents.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_types::AccountId;
use tokio::time::Instant;

/// Time that reading one account's documents may take each day. Typical documents take some tens of
/// milliseconds.
///
/// Past the limit: the account's further
/// [documents](docs/reference/rare-operations.md#attached-documents-in-the-index) are indexed the next day.
pub(super) const DAILY_DOCUMENTS_TIME: Duration = Duration::from_secs(15 * 60);

/// The time that each account's documents have taken today on this node. Cheap to clone; clones share it.
#[derive(Clone, Default)]
pub(super) struct DocumentTimes(Arc<Mutex<Day>>);

#[derive(Default)]
struct Day {
    /// Days since 1970, by the store clock.
    number: u32,
    used: HashMap<AccountId, Duration>,
}

impl DocumentTimes {
    /// Adds to an account's time on this day, and returns the sum.
    fn add(&self, account: AccountId, day: u32, time: Duration) -> Duration {
        let mut today = self.0.lock();
        if day > today.number {
            *today = Day { number: day, used: HashMap::new() };
        }
        let used = today.used.entry(account).or_default();
        *used += time;
        *used
    }
}

/// One account's turn in the indexer.
pub(super) struct TimeSlice {
    pub(super) account: AccountId,
    /// Days since 1970, by the store clock.
    pub(super) day: u32,
    /// `None` if the slice has no end.
    pub(super) ends: Option<Instant>,
    pub(super) documents: DocumentTimes,
    /// Whether an earlier slice has not sufficed. Its work is finished even if few messages are left.
    pub(super) is_continued: bool,
}

impl TimeSlice {
    pub(super) fn is_over(&self) -> bool {
        self.ends.is_some_and(|ends| Instant::now() >= ends)
    }

    /// Returns whether documents that are in the index may be read again. The last fifth of the daily time is
    /// left to new mail.
    pub(super) fn may_renew_documents(&self) -> bool {
        self.documents.add(self.account, self.day, Duration::ZERO) < DAILY_DOCUMENTS_TIME * 4 / 5
    }

    /// Runs `read`, which reads the documents of a message. Returns `None` instead if the account has used
    /// up today's time.
    pub(super) async fn read_documents<T>(&self, read: impl Future<Output = T>) -> Option<T> {
        if self.documents.add(self.account, self.day, Duration::ZERO) >= DAILY_DOCUMENTS_TIME {
            return None;
        }
        let _charge = Charge { slice: self, started: Instant::now() };
        Some(read.await)
    }
}

/// Charges its lifetime to the account, also if the reading is cancelled.
struct Charge<'s> {
    slice: &'s TimeSlice,
    started: Instant,
}

impl Drop for Charge<'_> {
    fn drop(&mut self) {
        self.slice.documents.add(self.slice.account, self.slice.day, self.started.elapsed());
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn documents_of_one_account_have_daily_budget() {
        let times = DocumentTimes::default();
        let slice = |id, day| TimeSlice {
            account: AccountId(id),
            day,
            ends: None,
            documents: times.clone(),
            is_continued: false,
        };
        let ann = slice(1, 7);
        let half = DAILY_DOCUMENTS_TIME / 2;
        assert_eq!(ann.read_documents(sleep(half)).await, Some(()));
        assert!(timeout(half, ann.read_documents(sleep(2 * half))).await.is_err());
        assert_eq!(ann.read_documents(async {}).await, None);
        assert_eq!(slice(2, 7).read_documents(async {}).await, Some(()), "another account");
        assert_eq!(slice(1, 8).read_documents(async {}).await, Some(()), "the next day");
    }
}
