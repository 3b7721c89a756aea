//! Limits the watches from which a node learns that a push message is due.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of watches for push. A user needs three, and one for each shared account.
///
/// Past the limit: changes of what gets no watch are polled, and pushed within a minute. The doctor warns.
/// Test: `own_accounts_get_last_watches`.
pub(super) const PUSH_WATCHES: usize = 20_000;

/// Limits the watches of several feeds. Clones share their permits.
#[derive(Clone)]
pub(crate) struct WatchLimit {
    permits: Arc<Semaphore>,
    watches: usize,
}

impl WatchLimit {
    pub(crate) fn new(watches: usize) -> Self {
        Self { permits: Arc::new(Semaphore::new(watches)), watches }
    }

    /// Returns the permit for a watch of a user's own account, if one is left.
    pub(crate) fn permit(&self) -> Option<OwnedSemaphorePermit> {
        self.permits.clone().try_acquire_owned().ok()
    }

    /// Returns the permit for any other watch, if that leaves half of all permits for the users' own accounts.
    pub(crate) fn unreserved_permit(&self) -> Option<OwnedSemaphorePermit> {
        self.permit().filter(|_| self.permits.available_permits() >= self.watches / 2)
    }

    /// Returns the share of the permits that is in use. It is rounded up, because feeds renew their watches.
    pub(crate) fn percent(&self) -> usize {
        ((self.watches - self.permits.available_permits()) * 100).div_ceil(self.watches.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_accounts_get_last_watches() {
        let limit = WatchLimit::new(10);
        let shared: Vec<_> = std::iter::from_fn(|| limit.unreserved_permit()).collect();
        assert_eq!((shared.len(), limit.percent()), (5, 50));
        let own: Vec<_> = std::iter::from_fn(|| limit.permit()).collect();
        assert_eq!((own.len(), limit.percent()), (5, 100));
    }
}
