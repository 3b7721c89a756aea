//! Divides a node's concurrent reads from the bucket, so that one account cannot take them all, and so that
//! reading ahead does not delay a user who opens a single message.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use sterna_storage_types::AccountId;
use tokio::sync::Semaphore;

/// Concurrent reads that are assumed for a shared folder, which has no limit of its own.
const FOLDER_REQUESTS: usize = 64;

/// The two kinds of reads. Each account has a share of each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    /// A request that its reader waits for at once. An account may use a quarter of the node's requests for these.
    Single,
    /// A request that reads ahead. An account may use half of the node's requests for these, and all
    /// accounts together three quarters.
    Bulk,
}

struct AccountShare {
    single: Semaphore,
    bulk: Semaphore,
}

/// The shares of all accounts that are reading.
pub(crate) struct RequestShares {
    requests: usize,
    bulk: Semaphore,
    /// `None` stands for the node's own work.
    accounts: Mutex<HashMap<Option<AccountId>, Weak<AccountShare>>>,
}

impl RequestShares {
    /// Divides this many concurrent requests.
    pub(crate) fn new(requests: Option<usize>) -> Self {
        let requests = requests.unwrap_or(FOLDER_REQUESTS);
        Self { requests, bulk: Semaphore::new((requests - requests / 4).max(1)), accounts: Mutex::default() }
    }

    /// Runs a read once the account has a request left. The node's own single reads, such as those of the queue,
    /// do not wait.
    pub(crate) async fn run<F: Future>(&self, account: Option<AccountId>, lane: Lane, read: F) -> F::Output {
        if account.is_none() && lane == Lane::Single {
            return read.await;
        }
        let share = self.share_of(account);
        // The account's own permit comes first, so it has at most its share in the node's queue.
        let _permits = match lane {
            Lane::Single => (share.single.acquire().await, None),
            Lane::Bulk => (share.bulk.acquire().await, Some(self.bulk.acquire().await)),
        };
        read.await
    }

    fn share_of(&self, account: Option<AccountId>) -> Arc<AccountShare> {
        let mut accounts = self.accounts.lock();
        if let Some(share) = accounts.get(&account).and_then(Weak::upgrade) {
            return share;
        }
        if accounts.len() == accounts.capacity() {
            accounts.retain(|_, share| share.strong_count() > 0);
        }
        let part = |divisor: usize| Semaphore::new((self.requests / divisor).max(1));
        let share = Arc::new(AccountShare { single: part(4), bulk: part(2) });
        accounts.insert(account, Arc::downgrade(&share));
        share
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn busy_accounts_leave_requests_for_others() {
        let shares = RequestShares::new(Some(16));
        let running = Cell::new(0);
        let mut reads = Vec::new();
        let mut start_twenty = |account, lane| {
            for _ in 0..20 {
                let mut read = Box::pin(shares.run(Some(AccountId(account)), lane, async {
                    running.set(running.get() + 1);
                    std::future::pending::<()>().await;
                }));
                assert!(read.as_mut().now_or_never().is_none());
                reads.push(read);
            }
            running.take()
        };
        assert_eq!(start_twenty(1, Lane::Bulk), 8);
        assert_eq!(start_twenty(1, Lane::Single), 4);
        assert_eq!(start_twenty(2, Lane::Bulk), 4);
        assert_eq!(start_twenty(3, Lane::Bulk), 0);
        assert_eq!(start_twenty(3, Lane::Single), 4);
    }
}
