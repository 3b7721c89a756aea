//! The engine. It holds one connection, and runs Sterna's reads and commits as FoundationDB's own ("native")
//! transactions.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use ::foundationdb::options::{DatabaseOption, StreamingMode, TransactionOption};
use ::foundationdb::{Database, FdbError, FdbResult, KeySelector, RangeOption, Transaction};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use sterna_storage_types::{Error, Result, boxed, spawn_blocking};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::config::FoundationDbConfig;
use super::errors::{self, map_error};
use super::key_prefix::KeyPrefix;
use super::layout::Layout;
use super::long_scan::LongScans;
use super::shared_watch::SharedWatches;
use super::{merged_range, versions};
use crate::commit_journal;
use crate::engine::{
    Chunk, ChunkLimit, CommitRequest, Committed, Distance, Engine, LocalReplica, PairScan, Version,
    Versionstamp, WATCHED_KEYS, Watch,
};
use crate::key::subspace;
use crate::metrics::count_operations;
use crate::priority::is_background;
use crate::range::KeyRange;

/// How long background work waits for a read version with low priority. It is well below a transaction's lifetime.
const BATCH_WAIT: Duration = Duration::from_secs(2);

/// The engine. Dropping it without [`Engine::close`] loses no acknowledged commit.
pub struct FoundationDbEngine {
    database: Arc<Database>,
    this: Weak<Self>,
    cluster_file: Option<PathBuf>,
    prefix: KeyPrefix,
    /// Known once the cluster has answered.
    layout: OnceLock<Layout>,
    scans: LongScans,
    replica: OnceLock<Arc<dyn LocalReplica>>,
    watched: Arc<SharedWatches>,
    /// When background work has last waited for [`BATCH_WAIT`] in vain.
    overdue_since: Mutex<Option<Instant>>,
    commits: TaskTracker,
    stop: CancellationToken,
}

#[boxed]
impl FoundationDbEngine {
    /// Loads the client library and connects. Fails with `Unavailable` if the library is missing or the
    /// cluster does not respond, and with `Invalid` if the configuration is wrong.
    pub async fn open(config: FoundationDbConfig) -> Result<Arc<Self>> {
        let engine = Self::connect(config).await?;
        engine.layout().await?;
        Ok(engine)
    }

    /// Like [`Self::open`], but does not wait for the cluster.
    pub async fn connect(config: FoundationDbConfig) -> Result<Arc<Self>> {
        let prefix = KeyPrefix::new(&config.prefix)?;
        let has_nul = |path: &PathBuf| path.as_os_str().as_encoded_bytes().contains(&0);
        if config.cluster_file.as_ref().is_some_and(has_nul) {
            return Err(Error::Invalid("path of the cluster file contains a NUL octet".into()));
        }
        let library = config.client_library.clone();
        let folder = config.client_library_folder.clone();
        let load = move || sterna_fdb_client::start(library.as_deref(), folder.as_deref());
        let started = spawn_blocking(load).await;
        let started = started.map_err(|error| unavailable(format!("loading the client library: {error}")))?;
        started.map_err(|error| unavailable(error.to_string()))?;
        let connect = || -> FdbResult<Database> {
            let file = config.cluster_file.as_deref().map(|file| file.to_string_lossy());
            let database = Database::new(file.as_deref())?;
            database.set_option(DatabaseOption::MaxWatches(WATCHED_KEYS as i32))?;
            Ok(database)
        };
        let database =
            connect().map_err(|error| of_file(config.cluster_file.as_deref(), map_error(error)))?;
        Ok(Arc::new_cyclic(|this| Self {
            database: Arc::new(database),
            this: this.clone(),
            cluster_file: config.cluster_file,
            prefix,
            layout: OnceLock::new(),
            scans: LongScans::default(),
            replica: OnceLock::new(),
            watched: Arc::default(),
            overdue_since: Mutex::default(),
            commits: TaskTracker::new(),
            stop: CancellationToken::new(),
        }))
    }

    async fn layout(&self) -> Result<&Layout> {
        if let Some(layout) = self.layout.get() {
            return Ok(layout);
        }
        let find = || async { Ok(Layout::find(self.begin()?, &self.prefix).await) };
        let found = self.explain(errors::retry(FdbError::is_retryable, find).await).await;

        let found = found.map_err(|error| of_file(self.cluster_file.as_deref(), error))?;
        sterna_fdb_client::stop_before_exit_functions_of_library();
        let found = found.ok_or_else(|| {
            let version = crate::release::VERSION;
            let text = format!("a release after Sterna {version} has written this database: install it");
            Error::Corrupt(text.into())
        })?;
        Ok(self.layout.get_or_init(|| found))
    }

    /// Replaces a timeout by its cause, if that is the version of the client library.
    async fn explain<T>(&self, outcome: Result<T>) -> Result<T> {
        match outcome {
            Err(error @ Error::Unavailable(_)) => {
                Err(versions::mismatch(&self.database).await.map_or(error, unavailable))
            }
            outcome => outcome,
        }
    }

    /// Begins a native transaction with read-your-writes disabled, since Sterna's own transaction already
    /// tracks its writes.
    fn begin(&self) -> Result<Transaction> {
        if self.stop.is_cancelled() {
            return Err(Error::Closed);
        }
        let begin = || {
            let transaction = self.database.create_trx()?;
            transaction.set_option(TransactionOption::ReadYourWritesDisable)?;
            Ok(transaction)
        };
        begin().map_err(map_error)
    }

    /// Asks for a read version with batch priority, which is where FoundationDB throttles. It may refuse that for as
    /// long as machines have failed. So this returns `None` once the work is overdue, and for as long again afterwards.
    async fn batch_version(&self) -> Option<i64> {
        if self.overdue_since.lock().is_some_and(|since| since.elapsed() < BATCH_WAIT) {
            return None;
        }
        let ask = errors::read(|| async {
            let transaction = self.begin()?;
            transaction.set_option(TransactionOption::PriorityBatch).map_err(map_error)?;
            Ok(transaction.get_read_version().await)
        });
        let answer = tokio::time::timeout(BATCH_WAIT, ask).await;
        if answer.is_err() {
            *self.overdue_since.lock() = Some(Instant::now());
        }
        answer.ok()?.ok()
    }

    fn begin_at(&self, at: Version) -> Result<Transaction> {
        let transaction = self.begin()?;
        transaction.set_read_version(native(at)?);
        Ok(transaction)
    }

    async fn read_stripe(
        &self,
        at: Version,
        prefix: &KeyPrefix,
        range: KeyRange,
        limit: ChunkLimit,
    ) -> Result<Chunk> {
        if range.is_empty() {
            return Ok(Chunk::default());
        }
        count_operations("read", 1);
        let (begin, end) = prefix.range(&range);
        let option = RangeOption {
            // This mode respects both the row limit and the size limit, and does not prefetch.
            mode: StreamingMode::Exact,
            limit: Some(limit.pairs.max(1)),
            target_bytes: limit.octets,
            reverse: limit.reverse,
            ..RangeOption::from((
                KeySelector::first_greater_or_equal(begin),
                KeySelector::first_greater_or_equal(end),
            ))
        };
        let read =
            errors::read(|| async { Ok(self.begin_at(at)?.get_range(&option, 1, true).await) }).await?;
        if read.is_empty() && read.more() {
            return Err(unavailable("FoundationDB returned no pairs but reported more to read".into()));
        }
        let pair = |pair: &::foundationdb::future::FdbKeyValue| {
            Ok((prefix.strip(pair.key())?, Bytes::copy_from_slice(pair.value())))
        };
        Ok(Chunk { pairs: read.iter().map(pair).collect::<Result<_>>()?, more: read.more() })
    }

    async fn commit_once(&self, layout: &Layout, commit: &CommitRequest) -> Result<Committed> {
        let transaction = match commit.read_version {
            Some(at) => self.begin_at(at)?,
            None => self.begin()?,
        };
        layout.translate(commit, &transaction)?;
        count_operations("commit", 1);
        count_operations("mutation", commit.mutations.len());
        let stamp = transaction.get_versionstamp();
        let commit = async {
            let committed = transaction.commit().await.map_err(FdbError::from)?;
            // The versionstamp's future needs the transaction, so the transaction is dropped only afterwards.
            let stamp = stamp.await;
            drop(committed);
            Ok(stamp)
        };
        let stamp = errors::commit(commit).await;
        count_operations("conflict", usize::from(matches!(stamp, Err(Error::Conflict))));
        let stamp = stamp?;
        // The commit has succeeded, so a missing versionstamp is reported as `CommitUnknown`, never as a
        // failure.
        let stamp = stamp.ok().and_then(|stamp| <[u8; 10]>::try_from(&stamp[..]).ok());
        let versionstamp = Versionstamp(stamp.ok_or(Error::CommitUnknown)?);
        Ok(Committed { version: versionstamp.version(), versionstamp })
    }

    /// Creates a native watch. It becomes active when the transaction that created it has committed.
    fn native_watch(&self, key: Vec<u8>, at: Version) -> BoxFuture<'static, Result<()>> {
        let stop = self.stop.clone();
        let made = self.database.create_trx().map_err(map_error).and_then(|transaction| {
            transaction.set_read_version(native(at)?);
            let changed = transaction.watch(&key);
            Ok((changed, transaction.commit()))
        });
        let wait = async move {
            let (changed, committed) = made?;
            // The watch outlives its transaction, so the transaction is dropped before the wait.
            let committed = committed.await.map(drop).map_err(FdbError::from);
            let outcome = match committed {
                Ok(()) => changed.await,
                Err(error) => Err(error),
            };
            match outcome.map_err(map_error) {
                // The value at version `at` can no longer be read, so the key may have changed.
                Err(Error::TooOld) => Ok(()),
                outcome => outcome,
            }
        };
        async move {
            tokio::select! {
                () = stop.cancelled() => Ok(()),
                outcome = wait => outcome,
            }
        }
        .boxed()
    }
}

#[boxed]
impl Engine for FoundationDbEngine {
    async fn read_version(&self) -> Result<Version> {
        self.layout().await?;
        count_operations("version", 1);
        let batch = if is_background() { self.batch_version().await } else { None };
        let version = match batch {
            Some(version) => Ok(version),
            None => errors::read(|| async { Ok(self.begin()?.get_read_version().await) }).await,
        };
        let version = self.explain(version).await?;
        u64::try_from(version).map(Version).map_err(|_| of_version(version))
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        let key = self.layout().await?.key(key);
        count_operations("read", 1);
        let value = errors::read(|| async { Ok(self.begin_at(at)?.get(&key, true).await) }).await?;
        Ok(value.map(|value| Bytes::copy_from_slice(&value)))
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        match self.layout().await?.prefixes(&range) {
            [prefix] => self.read_stripe(at, prefix, range, limit).await,
            all => {
                let read =
                    |stripe, range, limit| self.read_stripe(at, &all[usize::from(stripe)], range, limit);
                merged_range::read(range, limit, read).await
            }
        }
    }

    fn distance(&self) -> Distance {
        Distance::Remote
    }

    fn is_external(&self) -> bool {
        true
    }

    async fn journaled(&self) -> Result<Option<Arc<dyn Engine>>> {
        let this: Arc<dyn Engine> = self.this.upgrade().ok_or(Error::Closed)?;
        Ok(self.layout().await?.has_stripes().then_some(this))
    }

    fn set_replica(&self, replica: Arc<dyn LocalReplica>) {
        self.replica.get_or_init(|| replica);
    }

    fn local_replica(&self) -> Option<Arc<dyn LocalReplica>> {
        self.replica.get().cloned()
    }

    async fn full_scan(&self) -> Result<Option<PairScan>> {
        let Some(this) = self.journaled().await? else { return Ok(None) };
        self.scans.begin(this).await.map(Some)
    }

    async fn commit(&self, mut commit: CommitRequest) -> Result<Committed> {
        let _under_way = self.commits.token();
        let layout = self.layout().await?;
        if layout.has_stripes() {
            commit_journal::append(subspace::ENGINE, &mut commit);
        }
        let mut backoff = errors::BACKOFF;
        loop {
            match self.commit_once(layout, &commit).await {
                Err(Error::Overloaded(_)) if !backoff.is_at_max() => {
                    tokio::time::sleep(backoff.next_delay()).await
                }
                outcome => return outcome,
            }
        }
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        // The caller has a version, so the layout is known.
        let Some(layout) = self.layout.get().filter(|_| !self.stop.is_cancelled()) else {
            return futures::future::ready(Err(Error::Closed)).boxed();
        };
        match self.watched.watch(key.clone(), at, || self.native_watch(layout.key(&key), at)) {
            Ok(member) => member.boxed(),
            Err(error) => futures::future::ready(Err(error)).boxed(),
        }
    }

    async fn close(&self) {
        self.stop.cancel();
        self.commits.close();
        self.commits.wait().await;
    }
}

fn of_file(cluster_file: Option<&Path>, error: Error) -> Error {
    match (cluster_file, error) {
        (None, error) | (_, error @ Error::Closed) => error,
        (Some(file), Error::Unavailable(text)) => {
            unavailable(format!("cluster file {}: {text}", file.display()))
        }
        (Some(file), error) => unavailable(format!("cluster file {}: {error}", file.display())),
    }
}

fn native(version: Version) -> Result<i64> {
    i64::try_from(version.0).map_err(|_| Error::Invalid("version exceeds FoundationDB's range".into()))
}

fn of_version(version: i64) -> Error {
    Error::Corrupt(format!("invalid read version from FoundationDB: {version}").into())
}

fn unavailable(text: String) -> Error {
    Error::Unavailable(text.into())
}
