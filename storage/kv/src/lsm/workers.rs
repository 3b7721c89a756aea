//! Starts and stops the background threads of a tree.

use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sterna_storage_types::Result;

use super::commit_queue::CommitQueue;
use super::compaction::Compactor;
use super::flush::FlushWorker;
use super::store::LsmStore;
use super::value_gc::ValueGc;
use super::worker_signal::WorkerSignal;

/// A store with its background threads, which run until [`TreeWorkers::stop`].
pub struct TreeWorkers {
    /// The store that the threads maintain.
    pub store: Arc<LsmStore>,
    /// Wakes the threads.
    pub signal: Arc<WorkerSignal>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// Settings of the background threads.
#[derive(Clone, Copy)]
pub struct WorkerConfig {
    /// How long a version stays readable.
    pub life: Duration,
    /// Interval before a log segment is first scanned for live values. The interval doubles with each scan.
    /// Only segments that are kept just for their separated values are scanned.
    pub value_scan_interval: Duration,
    /// Whether all log entries count as committed. If so, they are replayed before the threads start.
    pub replays: bool,
}

impl TreeWorkers {
    /// Starts the threads. The tree's files must contain every entry that the store has applied so far.
    pub fn start<E: Send + 'static>(
        store: Arc<LsmStore>,
        inbox: Arc<CommitQueue<E>>,
        care: WorkerConfig,
    ) -> Result<Self> {
        let signal = Arc::<WorkerSignal>::default();
        let mut flusher = FlushWorker {
            persisted: store.applied().index,
            store: store.clone(),
            inbox: inbox.clone(),
            signal: signal.clone(),
            life: care.life,
            version_times: VecDeque::new(),
            values: ValueGc::new(store.clone(), inbox.clone(), care.value_scan_interval),
        };
        if care.replays {
            store.replay(|| flusher.flush_while_replaying())?;
        }
        flusher.version_times.push_back((Instant::now(), store.latest_version()));
        let compactor = Arc::new(Compactor::new(store.clone(), inbox, signal.clone()));
        let threads = Mutex::new(vec![spawn("kv-upkeep", move || flusher.run())?]);
        let workers = Self { store, signal, threads };
        for _ in 0..compactor.threads {
            let compactor = compactor.clone();
            let thread = spawn("kv-compact", move || compactor.run())?;
            workers.threads.lock().push(thread);
        }
        Ok(workers)
    }

    /// Stops the threads, and blocks until they have ended.
    pub fn stop(&self) {
        self.signal.close();
        self.store.interrupt.raise();
        self.threads.lock().drain(..).for_each(join);
    }
}

/// Stops the threads. They hold references to the store, which would otherwise never be dropped.
impl Drop for TreeWorkers {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Waits until a thread ends.
pub fn join(thread: JoinHandle<()>) {
    if thread.join().is_err() {
        // Meaning: a bug.
        // Remedy: restart the server if it does not end by itself, and report the log.
        tracing::error!("background thread of the store panicked");
    }
}

/// Starts a named thread.
pub fn spawn(name: &str, body: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>> {
    Ok(std::thread::Builder::new().name(name.into()).spawn(body)?)
}
