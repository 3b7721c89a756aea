//! Backoff for the commit that ends a claim on a queue entry. The commit is retried without limit, because
//! the entry would otherwise stay claimed until this node stops.

use std::time::Duration;

use sterna_storage_types::{Backoff, Error, QueueId, Result, boxed};

/// Maximum backoff between retries.
const MAX_BACKOFF: Duration = Duration::from_secs(30);

/// Backoff between attempts to end a claim.
pub struct EndBackoff {
    id: QueueId,
    backoff: Backoff,
}

#[boxed]
impl EndBackoff {
    /// Creates a backoff that starts at `first` and doubles with each retry, up to 30 seconds.
    pub fn new(id: QueueId, first: Duration) -> Self {
        Self { id, backoff: Backoff::new(first, MAX_BACKOFF) }
    }

    /// Takes the result of the latest attempt as `last`. Returns `true` if the claim has ended. Otherwise
    /// waits for the backoff and returns `false`.
    pub async fn wait_unless_done(&mut self, last: Result<()>) -> bool {
        match last {
            Ok(()) => return true,
            // The entry was cancelled or taken over, or an earlier attempt succeeded but its reply was lost.
            Err(Error::NotFound(_)) => return true,
            // Meaning: the storage did not answer; queued mail is late.
            // Remedy: see the lines on storage.
            Err(error) => tracing::warn!(id = %self.id, %error, "cannot end claim on queue entry, retrying"),
        }
        tokio::time::sleep(self.backoff.next_delay()).await;
        false
    }

    /// Returns whether the backoff has reached its maximum.
    pub fn is_at_max(&self) -> bool {
        self.backoff.is_at_max()
    }
}
