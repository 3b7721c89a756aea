//! Stores the recorded steps in batches. One commit holds the steps of all messages from about one second.

use std::sync::Arc;
use std::time::Duration;

use sterna_storage_auxiliary::trace::TracedSteps;
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_types::{Backoff, Result, boxed};

use super::recorder::{Inner, TRACE_BATCH_OCTETS, Trace};

/// Interval at which recorded steps are stored. A crash loses the steps of the last interval.
const TRACE_WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum backoff while the recorded steps cannot be stored.
const TRACE_MAX_BACKOFF: Duration = Duration::from_secs(30);
/// Timeout for storing the last steps at shutdown.
const TRACE_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

struct Writer {
    inner: Arc<Inner>,
    /// The steps that are being stored. They stay here while the store is unavailable.
    batch: Vec<TracedSteps>,
}

impl Trace {
    /// Returns the worker that stores the steps, and the remaining ones at shutdown; `None` if none are recorded.
    pub fn worker(&self) -> Option<Worker> {
        let writer = Writer { inner: self.inner.clone()?, batch: Vec::new() };
        let worker = Worker::new("trace", Duration::MAX, Box::new(writer))
            .waiting_first()
            .with_backoff(Backoff::new(TRACE_WRITE_INTERVAL, TRACE_MAX_BACKOFF))
            .on_failure(FailureLog::Debug("cannot store the message trace, retrying"))
            .finishing_round()
            .with_shutdown_timeout(TRACE_SHUTDOWN_TIMEOUT)
            // Meaning: [`sterna trace`](docs/admin/trace.md) lacks some steps; the mail is not affected.
            // Remedy: see the lines on storage.
            .warning_of_loss("cannot store the message trace before the shutdown timeout, steps lost");
        Some(worker)
    }
}

#[boxed]
impl Work for Writer {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        self.store_all().await?;
        Ok(Outcome::CAUGHT_UP)
    }

    async fn woken(&mut self) {
        // New steps do not shorten the backoff.
        if !self.batch.is_empty() {
            std::future::pending::<()>().await;
        }
        self.inner.first_added.notified().await;
        let _ = tokio::time::timeout(TRACE_WRITE_INTERVAL, self.inner.batch_filled.notified()).await;
    }

    async fn last_round(&mut self) -> Result<()> {
        while self.store_all().await.is_err() {
            tokio::time::sleep(TRACE_WRITE_INTERVAL).await;
        }
        Ok(())
    }
}

impl Writer {
    /// Stores all waiting steps. Fails only with a temporary error.
    async fn store_all(&mut self) -> Result<()> {
        let Some(store) = self.inner.store.get() else { return Ok(()) };
        loop {
            if self.batch.is_empty() {
                self.batch = self.inner.next_batch(store.batch_limit(TRACE_BATCH_OCTETS));
            }
            let steps = self.batch.len();
            if steps == 0 {
                return Ok(());
            }
            match store.add(&self.batch).await {
                Ok(()) => {}
                Err(error) if error.is_temporary() => return Err(error),
                // Meaning: [`sterna trace`](docs/admin/trace.md) lacks some steps; the mail is not affected.
                // Remedy: see the lines on storage.
                Err(error) => tracing::warn!(%error, steps, "cannot store the message trace, steps lost"),
            }
            self.batch.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_auxiliary::trace::TraceStore;
    use sterna_storage_kv::testing::intercepted::{EngineCall, InterceptedEngine};
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_types::{Error, QueueId, Timestamp};
    use tokio::sync::Semaphore;
    use tokio_util::sync::CancellationToken;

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
        let running = tokio::spawn(trace.worker().expect("records").run(Shards::all(), stop.clone()));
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
