//! The order in which the servers of an LDAP directory or SQL database are asked, so that a server that is
//! down does not cost every login a timeout.

use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_types::CompactSort;
use tokio::time::Instant;

/// After a failover, one request in this interval uses the configured order again.
const FAILBACK_INTERVAL: Duration = Duration::from_secs(60);

/// Remembers the server that has answered in place of another. Failures are not remembered: a request that
/// fails everywhere, as for an ambiguous user, says nothing about the servers.
#[derive(Default)]
pub(super) struct Failover(Mutex<Option<Substitute>>);

struct Substitute {
    server: usize,
    failback_at: Instant,
}

impl Failover {
    /// Returns the indices of all servers in the order for one request.
    pub(super) fn order(&self, servers: usize) -> Vec<usize> {
        let mut order: Vec<usize> = (0..servers).collect();
        match &mut *self.0.lock() {
            Some(substitute) if substitute.failback_at <= Instant::now() => {
                substitute.failback_at = Instant::now() + FAILBACK_INTERVAL;
            }
            Some(substitute) => order.compact_sort_by_key(|server| *server != substitute.server),
            None => {}
        }
        order
    }

    /// Records which server of this order has answered.
    pub(super) fn answered(&self, order: &[usize], server: usize) {
        if server == 0 {
            *self.0.lock() = None;
        } else if order.first() != Some(&server) {
            *self.0.lock() = Some(Substitute { server, failback_at: Instant::now() + FAILBACK_INTERVAL });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_request_a_minute_tries_failed_servers() {
        let failover = Failover::default();
        failover.answered(&failover.order(3), 2);
        assert_eq!(failover.order(3), [2, 0, 1]);
        tokio::time::advance(FAILBACK_INTERVAL).await;
        let first = failover.order(3);
        let second = failover.order(3);
        assert_eq!([&first[..], &second[..]], [[0, 1, 2], [2, 0, 1]]);
        failover.answered(&first, 0);
        failover.answered(&second, 2);
        assert_eq!(failover.order(3), [0, 1, 2]);
    }
}
