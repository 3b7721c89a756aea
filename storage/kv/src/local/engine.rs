//! The local engine: opens the folder, recovers, and dispatches commits and reads.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_storage_types::{Error, Result, boxed, spawn_blocking};

use super::pipeline::{AppendResult, CommitPipeline};
use crate::data_format::DataFormat;
use crate::engine::{
    Chunk, ChunkLimit, CommitRequest, Committed, Engine, PairScan, TRANSACTION_LIFETIME, Version, Watch,
};
use crate::lsm::commit_queue::{CommitError, CommitQueue, PendingCommit};
use crate::lsm::scrub::TreeFiles;
use crate::lsm::store::LsmStore;
use crate::lsm::stored_tree::StoredTree;
use crate::lsm::workers::{TreeWorkers, WorkerConfig, join, spawn};
use crate::range::KeyRange;
use crate::spare_copy::SparedFile;
use crate::store_health::StoreFiles;
use crate::test_limits::lowered;
use crate::wal::log::LOG_SEGMENT_OCTETS;
use crate::wal::{self, Log};
use crate::watches::{WatchRegistry, watch_key};
use crate::{checked_file, damage, durable_fs, release};

/// Free space needed to reopen a group after its disk was full, in log segments.
///
/// Past the limit: the node waits until this many log files of 32 MiB fit, then exits to be restarted.
pub const REOPEN_FREE_SEGMENTS: u64 = 4;

/// Name of the file that keeps a single server from opening a folder that `sterna salvage` is writing.
pub const UNFINISHED_SALVAGE: &str = "salvage.unfinished";

/// Settings of the local engine.
#[derive(Debug, Clone)]
pub struct LocalConfig {
    /// Folder, created if missing. Only one process can open it.
    pub path: PathBuf,
    /// Size of the cache for the tree's files.
    pub cache_octets: u64,
    /// Size at which a memtable is flushed. Under load, memtables take a few times this much memory in total.
    pub memtable_octets: u64,
    /// If this is larger, memtables grow with the store up to this size.
    pub max_memtable_octets: u64,
    /// Preallocated size of a log segment.
    pub log_segment_octets: u64,
    /// How long a read version can be used.
    pub transaction_life: Duration,
    /// Large values stay in the log, so a log segment is kept until none of its values is live. Once the
    /// tree's files contain all entries of a segment, the engine waits for this interval and then scans the
    /// segment for live values. The interval doubles with each scan.
    pub value_look: Duration,
}

impl Default for LocalConfig {
    fn default() -> Self {
        Self {
            path: PathBuf::from("data"),
            cache_octets: 24 * 1024 * 1024,
            memtable_octets: lowered("memtable_octets", 16 * 1024 * 1024),
            max_memtable_octets: 0,
            log_segment_octets: lowered("log_file_octets", LOG_SEGMENT_OCTETS),
            transaction_life: TRANSACTION_LIFETIME,
            value_look: Duration::from_secs(lowered("value_scan_seconds", 60)),
        }
    }
}

impl LocalConfig {
    /// Returns the size of the tables that the folder has now.
    pub fn table_octets(&self) -> u64 {
        let files = fs::read_dir(self.path.join("tree").join("tables")).into_iter().flatten();
        files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
    }
}

/// The local engine. Dropping it without [`Engine::close`] loses no acknowledged commit.
pub struct LocalEngine {
    parts: Inner,
    life: Duration,
    // The lock on the folder, held as long as the engine exists.
    _lock: fs::File,
}

#[derive(Clone)]
struct Inner {
    workers: Arc<TreeWorkers>,
    inbox: Arc<CommitQueue<AppendResult>>,
    watches: Arc<WatchRegistry>,
    pipeline: Arc<Mutex<Option<JoinHandle<()>>>>,
}

#[boxed]
impl LocalEngine {
    /// Opens the folder and recovers: reads the tree, then replays the log entries that the tree lacks.
    /// Fails with `Unavailable` if another process has the folder open, and with `Corrupt` if acknowledged
    /// data is missing. It has then deleted nothing.
    pub async fn open(config: LocalConfig) -> Result<Arc<Self>> {
        in_blocking_pool(move || Self::open_blocking(config, false)).await
    }

    /// Like [`Self::open`], for the metadata of a single server, which writes the newest data format at once.
    /// Records that format in the folder. Fails with `Invalid` if the folder has a later one.
    pub async fn open_single_server(config: LocalConfig) -> Result<Arc<Self>> {
        in_blocking_pool(move || Self::open_with_format(config)).await.map_err(damage::with_salvage)
    }

    /// Like [`Self::open`], with [`wal::Config::tolerates_lost_end`].
    pub async fn open_shortened(config: LocalConfig) -> Result<Arc<Self>> {
        in_blocking_pool(move || Self::open_blocking(config, true)).await
    }

    fn open_with_format(config: LocalConfig) -> Result<Arc<Self>> {
        if config.path.join(UNFINISHED_SALVAGE).try_exists()? {
            let text = "`sterna salvage` has not finished this folder: salvage the damaged one again";
            return Err(Error::Invalid(format!("{}: {text}", config.path.display()).into()));
        }
        let path = config.path.join(release::FORMAT_FILE);
        SparedFile::CHECKED.restore(&path);
        let format = release::check_format_file(&config.path)?;
        let log = config.path.join("log");
        if format.is_some() && !log.try_exists()? {
            return Err(damage::refusal(&log, "the folder is missing"));
        }
        let engine = Self::open_blocking(config, false)?;
        if format < Some(DataFormat::CURRENT) {
            let content = [&[DataFormat::CURRENT.octet()][..], release::VERSION.as_bytes()].concat();
            SparedFile::CHECKED.write(&path, &checked_file::encode(&content))?;
        }
        Ok(engine)
    }

    fn open_blocking(config: LocalConfig, tolerates_lost_end: bool) -> Result<Arc<Self>> {
        let log = wal::Config {
            segment_octets: config.log_segment_octets,
            tolerates_lost_end,
            ..wal::Config::new(config.path.join("log"))
        };
        Self::open_with(config, log)
    }

    /// Like [`LocalEngine::open`], but with the given log configuration, so that tests can inject faults into
    /// the log.
    pub(super) fn open_with(config: LocalConfig, log: wal::Config) -> Result<Arc<Self>> {
        durable_fs::create_folder(&config.path)?;
        let lock = durable_fs::lock_folder(&config.path)?;
        let stored = StoredTree::read(&config.path.join("tree"))?;
        let on_fatal = log.on_fatal.clone();
        let log = wal::Config { first_required: stored.applied + 1, ..log };
        let log =
            Arc::new(Log::open_checked(log, &|log| stored.check_log(log, |entry| Ok(Some(entry.payload))))?);
        drop(stored);
        let tree = LsmStore::open_tree(&config.path.join("tree"), config.cache_octets)?;
        let memtable_bounds = config.memtable_octets..=config.max_memtable_octets;
        let store = Arc::new(LsmStore::new(tree, log, on_fatal, memtable_bounds));
        let inbox = Arc::<CommitQueue<AppendResult>>::default();
        let watches = Arc::<WatchRegistry>::default();
        let care = WorkerConfig {
            life: config.transaction_life,
            value_scan_interval: config.value_look,
            replays: true,
        };
        let workers = Arc::new(TreeWorkers::start(store.clone(), inbox.clone(), care)?);
        let signal = workers.signal.clone();
        let wake = Box::new(move || signal.wake_flush());
        let pipeline = CommitPipeline::new(inbox.clone(), store, watches.clone(), wake);
        let pipeline = Arc::new(Mutex::new(Some(spawn("kv-commit", move || pipeline.run())?)));
        let parts = Inner { workers, inbox, watches, pipeline };
        Ok(Arc::new(Self { parts, life: config.transaction_life, _lock: lock }))
    }

    /// Rotates the memtable, and wakes the flush thread.
    #[cfg(test)]
    pub(super) fn seal(&self) {
        self.parts.workers.store.rotate_now();
        self.parts.workers.signal.wake_flush();
    }

    #[cfg(test)]
    pub(crate) fn store(&self) -> Arc<LsmStore> {
        self.parts.workers.store.clone()
    }

    #[cfg(test)]
    pub(super) fn log_files(&self) -> usize {
        self.parts.workers.store.log.segments().len()
    }

    #[cfg(test)]
    pub(super) fn persisted_tables(&self) -> usize {
        lsm_tree::AbstractTree::table_count(&self.parts.workers.store.tree)
    }
}

async fn in_blocking_pool(
    open: impl FnOnce() -> Result<Arc<LocalEngine>> + Send + 'static,
) -> Result<Arc<LocalEngine>> {
    let opened = spawn_blocking(open).await;
    opened.map_err(|error| Error::Unavailable(format!("opening the store: {error}").into()))?
}

impl Inner {
    /// Stops the threads and blocks until they have ended. The commit thread stops first, because its commits
    /// may wait for a flush.
    fn stop(&self) {
        self.inbox.close();
        if let Some(pipeline) = self.pipeline.lock().take() {
            join(pipeline);
        }
        self.workers.stop();
        self.workers.store.log.close();
        self.watches.wake_all();
    }
}

impl Drop for LocalEngine {
    fn drop(&mut self) {
        self.parts.stop();
    }
}

#[boxed]
impl Engine for LocalEngine {
    async fn read_version(&self) -> Result<Version> {
        Ok(Version(self.parts.workers.store.latest_version()))
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.parts.workers.store.get(at, key)
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.parts.workers.store.range(at, &range, limit)
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.parts.workers.store.check_clears(&commit)?;
        self.parts.workers.store.check_applicable(&commit)?;
        let (pending, outcome) = PendingCommit::new(commit);
        self.parts.inbox.push(pending)?;
        match outcome.await {
            Ok(Ok(committed)) => Ok(committed),
            Ok(Err(CommitError::Error(error))) => Err(error),
            Ok(Err(CommitError::NotLeader)) | Err(_) => Err(Error::CommitUnknown),
        }
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        let workers = self.parts.workers.clone();
        watch_key(&self.parts.watches, move || workers.store.clone(), key, at)
    }

    fn watch_table(&self, prefix: Bytes) -> Option<Watch> {
        self.parts.watches.watch_table(prefix)
    }

    fn transaction_lifetime(&self) -> Duration {
        self.life
    }

    async fn full_scan(&self) -> Result<Option<PairScan>> {
        let store = &self.parts.workers.store;
        let reserve = LOG_SEGMENT_OCTETS * REOPEN_FREE_SEGMENTS;
        Ok(Some(Box::new(store.full_scan()?.with_reserve(reserve))))
    }

    fn files(&self) -> Option<Arc<dyn StoreFiles>> {
        let store = &self.parts.workers.store;
        let current = Arc::downgrade(store);
        let format = store.log.health().folder().join(release::FORMAT_FILE);
        let scrub_format = move || [SparedFile::scrub_checked(format.clone())].into();
        Some(TreeFiles::of(store, move || current.upgrade(), scrub_format))
    }

    async fn close(&self) {
        let parts = self.parts.clone();
        if spawn_blocking(move || parts.stop()).await.is_err() {
            // Meaning: a bug.
            // Remedy: restart the server if it does not end by itself, and report the log.
            tracing::error!("closing the store panicked");
        }
    }
}
