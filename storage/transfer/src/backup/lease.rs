//! Makes sure that only one node at a time makes a backup.

use sterna_storage_kv::Database;
use sterna_storage_kv::lease::{Lease, RENEW_INTERVAL};
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::Instant;

use super::state::BACKUP_LEASE;

/// Number of attempts to acquire the lease. Together the attempts last long enough for the lease of a stopped
/// node to expire.
const ATTEMPTS: u32 = 5;

/// The right to make a backup.
pub struct BackupLease(Lease);

#[boxed]
impl BackupLease {
    /// Acquires the lease. Fails with `Overloaded` if another node holds it. For `node_id` and `single_node`,
    /// see [`Lease::new`].
    pub async fn acquire(db: &Database, node_id: Option<u64>, single_node: bool) -> Result<Self> {
        let mut lease = Lease::new(db.clone(), BACKUP_LEASE.key(), node_id, single_node);
        for attempt in 1..=ATTEMPTS {
            if lease.acquire(Instant::now).await? {
                return Ok(Self(lease));
            }
            if attempt < ATTEMPTS {
                tokio::time::sleep(RENEW_INTERVAL).await;
            }
        }
        Err(Error::Overloaded("another node is making a backup".into()))
    }

    /// Runs the work and renews the lease meanwhile. Cancels the work if the lease is lost.
    pub async fn hold<T>(mut self, work: impl Future<Output = Result<T>>) -> Result<T> {
        let outcome = {
            let mut work = std::pin::pin!(work);
            loop {
                match tokio::time::timeout(RENEW_INTERVAL, &mut work).await {
                    Ok(outcome) => break outcome,
                    Err(_) => match self.0.acquire(Instant::now).await {
                        Ok(true) => {}
                        Ok(false) => {
                            break Err(Error::Unavailable("another node has taken over the backup".into()));
                        }
                        // Cancelling loses little: the next backup reuses what the cancelled backup has
                        // copied.
                        Err(error) => break Err(error),
                    },
                }
            }
        };
        if let Err(error) = self.0.release().await {
            tracing::debug!(%error, "cannot release the backup lease, it will expire");
        }
        outcome
    }
}
