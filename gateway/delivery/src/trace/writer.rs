//! Stores the recorded steps in batches. One commit holds the steps of all messages from about one second.

use std::time::Duration;

use sterna_storage_auxiliary::trace::{TraceStore, TracedSteps};
use sterna_storage_types::{Backoff, boxed};
use tokio_util::sync::CancellationToken;

use super::recorder::{Inner, TRACE_BATCH_OCTETS, Trace};

/// Interval at which recorded steps are stored. A crash loses the steps of the last interval.
const TRACE_WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum backoff while the recorded steps cannot be stored.
const TRACE_MAX_BACKOFF: Duration = Duration::from_secs(30);
/// Timeout for storing the last steps at shutdown.
const TRACE_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

#[boxed]
impl Trace {
    /// Stores steps until `stop` is cancelled. Then stores the remaining steps, within a timeout.
    pub async fn run(self, stop: CancellationToken) {
        let Some(inner) = self.inner else { return };
        // A commit with an unknown result is retried. Without this timeout, those retries could take longer
        // than the time allowed for shutdown.
        let too_late = async {
            stop.cancelled().await;
            tokio::time::sleep(TRACE_SHUTDOWN_TIMEOUT).await;
        };
        tokio::select! {
            () = store_until(&inner, &stop) => {}
            () = too_late => tracing::warn!(
                "cannot store the message trace before the shutdown timeout, steps lost"
            ),
        }
    }
}

/// Stores steps as they arrive. When `stop` is cancelled, stores the remaining steps.
async fn store_until(inner: &Inner, stop: &CancellationToken) {
    while !stop.is_cancelled() {
        let waiting = async {
            inner.first_added.notified().await;
            tokio::select! {
                () = inner.batch_filled.notified() => {}
                () = tokio::time::sleep(TRACE_WRITE_INTERVAL) => {}
            }
        };
        // A shutdown ends this wait, so that the last batch is stored at once.
        stop.run_until_cancelled(waiting).await;
        if !stop.is_cancelled() {
            store_all(inner, stop).await;
        }
    }
    store_all(inner, &CancellationToken::new()).await;
}

/// Stores all waiting steps, unless `stop` interrupts the work.
async fn store_all(inner: &Inner, stop: &CancellationToken) {
    let Some(store) = inner.store.get() else { return };
    loop {
        let batch = inner.next_batch(store.batch_limit(TRACE_BATCH_OCTETS));
        if batch.is_empty() || !store_batch(store, &batch, stop).await {
            return;
        }
    }
}

/// Stores a batch, and retries while the store is unavailable. Returns `false` if it was interrupted.
async fn store_batch(store: &TraceStore, batch: &[TracedSteps], stop: &CancellationToken) -> bool {
    let mut backoff = Backoff::new(TRACE_WRITE_INTERVAL, TRACE_MAX_BACKOFF);
    loop {
        match store.add(batch).await {
            Ok(()) => return true,
            Err(error) if error.is_temporary() && !stop.is_cancelled() => {
                tracing::debug!(%error, "cannot store the message trace, retrying");
                stop.run_until_cancelled(tokio::time::sleep(backoff.next_delay())).await;
            }
            Err(error) => {
                tracing::warn!(%error, steps = batch.len(), "cannot store the message trace, steps lost");
                return !stop.is_cancelled();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use sterna_storage_auxiliary::trace::TracedSteps;
    use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_types::{Error, QueueId, Timestamp};
    use tokio::sync::Semaphore;

    use super::*;

    /// A commit has an unknown result if, for example, the network fails during it.
    #[tokio::test(start_paused = true)]
    async fn commit_with_unknown_result_does_not_delay_shutdown() {
        let commits = Arc::new(Semaphore::new(0));
        let seen = commits.clone();
        let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |call| match call {
            EngineCall::Commit => {
                seen.add_permits(1);
                Err(Error::CommitUnknown)
            }
            _ => Ok(()),
        });
        let trace = Trace::new();
        let stop = CancellationToken::new();
        trace.connect(TraceStore::new(Database::new(engine)));
        let running = tokio::spawn(trace.clone().run(stop.clone()));
        trace.record(TracedSteps {
            id: QueueId::new(Timestamp::now()),
            steps: Vec::new(),
            terms: Vec::new(),
        });
        commits.acquire().await.expect("open").forget();
        stop.cancel();
        let ended = tokio::time::timeout(2 * TRACE_SHUTDOWN_TIMEOUT, running).await;
        ended.expect("the writer stops before the timeout").expect("no panic");
    }
}
