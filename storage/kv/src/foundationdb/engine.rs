//! The engine. It holds one connection, and runs Sterna's reads and commits as FoundationDB's own ("native")
//! transactions.

use std::path::PathBuf;
use std::sync::Arc;

use ::foundationdb::options::{
    ConflictRangeType, DatabaseOption, MutationType, StreamingMode, TransactionOption,
};
use ::foundationdb::{Database, FdbError, FdbResult, KeySelector, RangeOption, Transaction};
use async_trait::async_trait;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use sterna_storage_types::{Error, Result};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::config::FoundationDbConfig;
use super::errors::{self, map_error};
use super::key_prefix::KeyPrefix;
use super::shared_watch::{SharedWatches, WATCHED_KEYS};
use crate::engine::{
    Chunk, ChunkLimit, CommitRequest, Committed, Distance, Engine, Mutation, Version, Versionstamp, Watch,
};
use crate::range::KeyRange;

/// The engine. Dropping it without [`Engine::close`] loses no acknowledged commit.
pub struct FoundationDbEngine {
    database: Arc<Database>,
    prefix: KeyPrefix,
    watched: Arc<SharedWatches>,
    commits: TaskTracker,
    stop: CancellationToken,
}

impl FoundationDbEngine {
    /// Loads the client library and connects. Fails with `Unavailable` if the library is missing or the
    /// cluster does not respond, and with `Invalid` if the configuration is wrong.
    pub async fn open(config: FoundationDbConfig) -> Result<Arc<Self>> {
        let prefix = KeyPrefix::new(&config.prefix)?;
        let has_nul = |path: &PathBuf| path.as_os_str().as_encoded_bytes().contains(&0);
        if config.cluster_file.as_ref().is_some_and(has_nul) {
            return Err(Error::Invalid("path of the cluster file contains a NUL octet".into()));
        }
        let library = config.client_library.clone();
        let load = move || sterna_fdb_client::start(library.as_deref());
        let started = tokio::task::spawn_blocking(load).await;
        let started = started.map_err(|error| unavailable(format!("loading the client library: {error}")))?;
        started.map_err(|error| unavailable(error.to_string()))?;
        let connect = || -> FdbResult<Database> {
            let file = config.cluster_file.as_deref().map(|file| file.to_string_lossy());
            let database = Database::new(file.as_deref())?;
            database.set_option(DatabaseOption::MaxWatches(WATCHED_KEYS as i32))?;
            Ok(database)
        };
        let of_file = |error: Error| match (error, &config.cluster_file) {
            (error, Some(file)) => unavailable(format!("cluster file {}: {error}", file.display())),
            (error, None) => error,
        };
        let database = connect().map_err(|error| of_file(map_error(error)))?;
        let watched = Arc::default();
        let commits = TaskTracker::new();
        let stop = CancellationToken::new();
        let engine = Arc::new(Self { database: Arc::new(database), prefix, watched, commits, stop });
        engine.read_version().await.map_err(of_file)?;
        sterna_fdb_client::stop_before_exit_functions_of_library();
        Ok(engine)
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

    fn begin_at(&self, at: Version) -> Result<Transaction> {
        let transaction = self.begin()?;
        transaction.set_read_version(native(at)?);
        Ok(transaction)
    }

    /// Translates a commit into a native transaction.
    fn transaction(&self, commit: &CommitRequest) -> Result<Transaction> {
        let transaction = match commit.read_version {
            Some(at) => self.begin_at(at)?,
            None => self.begin()?,
        };
        let conflicts = [
            (&commit.read_conflicts, ConflictRangeType::Read),
            (&commit.write_conflicts, ConflictRangeType::Write),
        ];
        for (ranges, kind) in conflicts {
            for (begin, end) in ranges.iter().map(|range| self.prefix.range(range)) {
                transaction.add_conflict_range(&begin, &end, kind).map_err(map_error)?;
            }
        }
        commit.mutations.iter().try_for_each(|mutation| self.write(&transaction, mutation))?;
        Ok(transaction)
    }

    fn write(&self, transaction: &Transaction, mutation: &Mutation) -> Result<()> {
        let atomic = |key: &[u8], operand: [u8; 8], operation| {
            transaction.atomic_op(&self.prefix.key(key), &operand, operation);
        };
        match mutation {
            Mutation::Set(key, value) => transaction.set(&self.prefix.key(key), value),
            Mutation::Clear(key) => transaction.clear(&self.prefix.key(key)),
            Mutation::ClearRange(range) => {
                let (begin, end) = self.prefix.range(range);
                transaction.clear_range(&begin, &end);
            }
            Mutation::Add(key, delta) => atomic(key, delta.to_le_bytes(), MutationType::Add),
            Mutation::Max(key, value) => atomic(key, value.to_le_bytes(), MutationType::Max),
            Mutation::Min(key, value) => atomic(key, value.to_le_bytes(), MutationType::Min),
            Mutation::SetVersionstampedKey { key, offset, value } => {
                let key = with_stamp_offset(self.prefix.key(key), self.prefix.len() + offset)?;
                transaction.atomic_op(&key, value, MutationType::SetVersionstampedKey);
            }
            Mutation::SetVersionstampedValue { key, value, offset } => {
                let value = with_stamp_offset(value.to_vec(), *offset)?;
                transaction.atomic_op(&self.prefix.key(key), &value, MutationType::SetVersionstampedValue);
            }
        }
        Ok(())
    }

    /// Creates a native watch. It becomes active when the transaction that created it has committed.
    fn native_watch(&self, key: &[u8], at: Version) -> BoxFuture<'static, Result<()>> {
        let stop = self.stop.clone();
        let key = self.prefix.key(key);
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

#[async_trait]
impl Engine for FoundationDbEngine {
    async fn read_version(&self) -> Result<Version> {
        let version = errors::read(|| async { Ok(self.begin()?.get_read_version().await) }).await?;
        u64::try_from(version).map(Version).map_err(|_| of_version(version))
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        let key = self.prefix.key(key);
        let value = errors::read(|| async { Ok(self.begin_at(at)?.get(&key, true).await) }).await?;
        Ok(value.map(|value| Bytes::copy_from_slice(&value)))
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        if range.is_empty() {
            return Ok(Chunk::default());
        }
        let (begin, end) = self.prefix.range(&range);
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
            Ok((self.prefix.strip(pair.key())?, Bytes::copy_from_slice(pair.value())))
        };
        Ok(Chunk { pairs: read.iter().map(pair).collect::<Result<_>>()?, more: read.more() })
    }

    fn distance(&self) -> Distance {
        Distance::Remote
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        let _under_way = self.commits.token();
        let transaction = self.transaction(&commit)?;
        drop(commit);
        let stamp = transaction.get_versionstamp();
        let commit = async {
            let committed = transaction.commit().await.map_err(FdbError::from)?;
            // The versionstamp's future needs the transaction, so the transaction is dropped only afterwards.
            let stamp = stamp.await;
            drop(committed);
            Ok(stamp)
        };
        let stamp = errors::commit(commit).await?;
        // The commit has succeeded, so a missing versionstamp is reported as `CommitUnknown`, never as a
        // failure.
        let stamp = stamp.ok().and_then(|stamp| <[u8; 10]>::try_from(&stamp[..]).ok());
        let versionstamp = Versionstamp(stamp.ok_or(Error::CommitUnknown)?);
        Ok(Committed { version: versionstamp.version(), versionstamp })
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        if self.stop.is_cancelled() {
            return futures::future::ready(Err(Error::Closed)).boxed();
        }
        match self.watched.watch(key.clone(), at, || self.native_watch(&key, at)) {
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

/// Appends the offset of the placeholder in four octets, as FoundationDB expects it.
fn with_stamp_offset(mut octets: Vec<u8>, offset: usize) -> Result<Vec<u8>> {
    let offset = u32::try_from(offset);
    let offset = offset.map_err(|_| Error::Invalid("versionstamp outside of its key or value".into()))?;
    octets.extend_from_slice(&offset.to_le_bytes());
    Ok(octets)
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
