//! Runs closures as transactions: retries them after conflicts, and ensures that an operation with an id is
//! applied only once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sterna_storage_types::{Error, OperationId, Result, boxed};

use super::clock::reading::LazyClock;
use super::command_version::{self, NewestVersion};
use super::commit_activity::CommitActivity;
use super::commit_journal::CommitJournal;
use super::data_format::CommonFormat;
use super::engine::{
    Call, CallHandler, Committed, Distance, Engine, LocalReplica, PairScan, RecordedReads, Watch, batch_limit,
};
use super::idempotency;
use super::key::subspace;
use super::latest_state::LatestState;
use super::leader_call;
use super::range::{KeyRange, Page, PageOptions, key_after};
use super::retry::{COMMIT_UNKNOWN_TIMEOUT, RetryPolicy};
use super::transaction::Transaction;
use crate::engine::RANGE_CHUNK_PAIRS;
use crate::store_health::StoreFiles;

/// Retention of an operation's result under its id: longer than any caller keeps retrying. An operation
/// repeated later takes effect again.
pub const OPERATION_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);

/// Handle of an engine; cheap to clone.
#[derive(Clone)]
pub struct Database {
    engine: Arc<dyn Engine>,
    clock: LazyClock,
    commits: Arc<CommitActivity>,
    formats: CommonFormat,
    newest: Arc<NewestVersion>,
    commit_unknown_timeout: Duration,
}

/// Transaction closure for [`Database::run`]: `async |tx: &mut Transaction| …`. It may borrow from its
/// environment (so it is written without `move`), and its future is `Send`. Do not implement this trait by
/// hand.
pub trait TransactionFn<'t, T>: Send + Sync {
    /// The closure's future.
    type Future: Future<Output = Result<T>> + Send;

    /// Runs the closure on a new transaction.
    fn call(&self, transaction: &'t mut Transaction) -> Self::Future;
}

impl<'t, T, F, Fut> TransactionFn<'t, T> for F
where
    F: Fn(&'t mut Transaction) -> Fut + Send + Sync,
    Fut: Future<Output = Result<T>> + Send,
{
    type Future = Fut;

    fn call(&self, transaction: &'t mut Transaction) -> Fut {
        self(transaction)
    }
}

/// A transaction closure without its type, so that the code that runs it is not compiled again for each closure.
trait ErasedBody<T>: Send + Sync {
    fn start<'t>(&'t self, transaction: &'t mut Transaction) -> BoxFuture<'t, Result<T>>
    where
        T: 't;
}

impl<T, F: for<'t> TransactionFn<'t, T>> ErasedBody<T> for F {
    fn start<'t>(&'t self, transaction: &'t mut Transaction) -> BoxFuture<'t, Result<T>>
    where
        T: 't,
    {
        Box::pin(self.call(transaction))
    }
}

#[boxed]
impl Database {
    /// Creates a handle of an engine that no other process uses.
    pub fn new(engine: Arc<dyn Engine>) -> Self {
        Self::shared(engine, CommonFormat::single_node())
    }

    /// Creates a handle of an engine that other nodes use too. `formats` says which data formats all those
    /// nodes can read.
    pub fn shared(engine: Arc<dyn Engine>, formats: CommonFormat) -> Self {
        let clock = LazyClock::new(engine.clone());
        let commits = Arc::new(CommitActivity::new());
        let newest = Arc::default();
        Self { engine, clock, commits, formats, newest, commit_unknown_timeout: COMMIT_UNKNOWN_TIMEOUT }
    }

    /// Sets how long a commit with an unknown result is retried, for tests that wait for this timeout.
    #[cfg(feature = "testing")]
    pub fn with_commit_unknown_timeout(self, commit_unknown_timeout: Duration) -> Self {
        Self { commit_unknown_timeout, ..self }
    }

    /// Returns the highest data format that all nodes can read.
    pub fn formats(&self) -> &CommonFormat {
        &self.formats
    }

    /// Whether both handles refer to the same engine.
    pub fn same_engine(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.engine, &other.engine)
    }

    /// Returns this node's local replica, which may be stale; see [`LocalReplica`].
    pub fn local_replica(&self) -> Option<Arc<dyn LocalReplica>> {
        self.engine.local_replica()
    }

    /// Returns the tracker that records when the engine last answered a commit. This handle and its clones
    /// share the tracker.
    pub fn commit_activity(&self) -> Arc<CommitActivity> {
        self.commits.clone()
    }

    pub(super) fn unread_clock(&self) -> &LazyClock {
        &self.clock
    }

    /// Begins a transaction without automatic retries. Most callers want [`Database::run`].
    pub fn begin(&self) -> Transaction {
        let clock = self.clock.clone();
        let commits = self.commits.clone();
        Transaction::new(self.engine.clone(), clock, commits, &self.newest)
    }

    /// Runs `work` as one command of a client, whose transactions share a read version. They see the commits
    /// that were acknowledged before this call, and all that this handle or a clone has seen or made since.
    /// They may miss what other nodes commit meanwhile, so `work` must not wait for such commits.
    pub fn command<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        self.newest.command(Some(Instant::now()), work)
    }

    /// Like [`Self::command`], but `work` may also miss what other nodes have committed just before this call.
    /// That cannot be noticed if all its reads add conflicts and its commit succeeds. After any other outcome,
    /// the caller must repeat the work in the ordinary way.
    pub fn optimistic<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        // The newer the version, the fewer conflicts. It still serves only shortly after an answer of the leader,
        // so a node that is cut off submits no commit.
        if let Some(version) = self.engine.replica_version() {
            self.newest.raise(version);
        }
        self.newest.command(None, work)
    }

    /// Like [`Self::command`], for `work` that reads what has just completed a watch. It sees that change, but may
    /// miss later commits of other nodes, so it must set a new watch. A voter needs no other node for this.
    pub fn after_watch<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        self.newest.command_at(self.engine.replica_version(), work)
    }

    /// See [`Engine::watch_table`].
    pub(crate) fn watch_table(&self, prefix: Bytes) -> Option<Watch> {
        self.engine.watch_table(prefix)
    }

    /// See [`Engine::takes_calls`].
    pub fn takes_calls(&self) -> bool {
        self.engine.takes_calls()
    }

    /// Returns whether reads wait for another machine at present.
    pub fn is_remote(&self) -> bool {
        self.engine.distance() == Distance::Remote
    }

    /// Returns whether a call that only reads saves round trips: the running command has yet to get its read version.
    pub fn gains_by_reads_of_call(&self) -> bool {
        self.is_remote() && self.takes_calls() && self.newest.is_awaited()
    }

    /// Has the leader answer a request, and returns the result; see [`Engine::call_leader`]. The running command
    /// continues at the reply's version, and finds the reply's reads in memory.
    pub async fn call_leader(&self, request: Bytes, commits: bool) -> Result<Option<Bytes>> {
        if commits {
            // A node that is cut off then fails soon, and not with an unknown result.
            let mut transaction = self.begin();
            self.optimistic(transaction.read_version()).await?;
        }
        let requested = Instant::now();
        let Some(reply) = self.engine.call_leader(Call { request, commits }).await? else { return Ok(None) };
        match reply.recorded {
            Some(recorded) => {
                let at = recorded.at;
                self.newest.known.keep(recorded);
                self.newest.record(at, requested);
            }
            None => command_version::renew(),
        }
        Ok(Some(reply.result))
    }

    /// See [`Engine::serve_calls`].
    pub fn serve_calls(&self, handler: Arc<dyn CallHandler>) {
        self.engine.serve_calls(handler);
    }

    /// Runs `work` at the running command's read version, and returns its reads for the reply to a call. A read that
    /// does not fit fails with `TooLarge`. The version may be older than what other tasks have seen.
    pub async fn record_reads(&self, work: BoxFuture<'_, ()>) -> Result<RecordedReads> {
        let at = self.begin().read_version().await?;
        Ok(leader_call::record(self.newest.known.clone(), at, work).await)
    }

    /// Decides an operation that another node may have committed, or may still commit. That node must load and store
    /// an `Option<T>` under the id. Returns its result, or else stores `None`, after which it cannot commit. Retries
    /// like [`Self::run_idempotent`] after `CommitUnknown`.
    pub fn settle<'a, T>(&'a self, operation: OperationId) -> BoxFuture<'a, Result<Option<T>>>
    where
        T: DeserializeOwned + Send + 'a,
    {
        Box::pin(async move {
            let mut reruns = RetryPolicy::idempotent(self.commit_unknown_timeout);
            let mut error = Error::CommitUnknown;
            loop {
                reruns.wait_or_fail(error).await?;
                command_version::renew();
                match settle_in(self.begin(), operation).await {
                    Ok(result) => return Ok(result),
                    Err(failure) => error = failure,
                }
            }
        })
    }

    /// See [`Engine::is_external`].
    pub fn is_external(&self) -> bool {
        self.engine.is_external()
    }

    /// See [`Transaction::batch_limit`].
    pub fn batch_limit(&self, usual: usize) -> usize {
        batch_limit(&*self.engine, usual)
    }

    /// Returns the journal of all commits, if the engine keeps one.
    pub async fn commit_journal(&self) -> Result<Option<CommitJournal>> {
        Ok(self.engine.journaled().await?.map(CommitJournal::of_engine))
    }

    /// Returns a reader without a time limit. Each of its reads sees the latest state.
    pub fn as_replica(&self) -> Arc<dyn LocalReplica> {
        Arc::new(LatestState(self.engine.clone()))
    }

    /// Returns whether no watch can be lost; see [`Engine::has_change_feed`].
    pub fn has_change_feed(&self) -> bool {
        self.engine.has_change_feed()
    }

    /// Runs the closure and commits. `Conflict` and `TooOld` are retried with jittered backoff; after
    /// `TRANSACTION_ATTEMPTS` runs the call fails with `Overloaded`. The closure must have no
    /// effects outside the transaction. `CommitUnknown` is returned to the caller; if the caller cannot
    /// handle it, use [`Database::run_idempotent`] or [`Database::run_once`].
    pub fn run<'a, T, F>(&'a self, body: F) -> BoxFuture<'a, Result<T>>
    where
        T: Send + 'a,
        F: AsyncFn(&mut Transaction) -> Result<T> + for<'t> TransactionFn<'t, T> + 'a,
    {
        self.run_erased(RetryPolicy::default(), Box::new(body), |value, _| value)
    }

    /// Like [`Database::run`], but also returns version and versionstamp of the commit. The versionstamp is
    /// zero if the closure wrote nothing.
    pub fn run_with_version<'a, T, F>(&'a self, body: F) -> BoxFuture<'a, Result<(T, Committed)>>
    where
        T: Send + 'a,
        F: AsyncFn(&mut Transaction) -> Result<T> + for<'t> TransactionFn<'t, T> + 'a,
    {
        self.run_erased(RetryPolicy::default(), Box::new(body), |value, committed| (value, committed))
    }

    /// Like [`Database::run`], but also retries `CommitUnknown` until the result is known. Use this only for
    /// closures that are safe to run again after an earlier run has committed. Such a closure either writes
    /// the same values again, or stores the results of its operations and skips those that already have a
    /// result ([`idempotency`]). Fails with `CommitUnknown` only if the result is still unknown after
    /// `COMMIT_UNKNOWN_TIMEOUT` or when the engine shuts down.
    pub fn run_idempotent<'a, T, F>(&'a self, body: F) -> BoxFuture<'a, Result<T>>
    where
        T: Send + 'a,
        F: AsyncFn(&mut Transaction) -> Result<T> + for<'t> TransactionFn<'t, T> + 'a,
    {
        self.run_erased(RetryPolicy::idempotent(self.commit_unknown_timeout), Box::new(body), |value, _| {
            value
        })
    }

    fn run_erased<'a, T: Send + 'a, R: 'a>(
        &'a self,
        mut reruns: RetryPolicy,
        body: Box<dyn ErasedBody<T> + 'a>,
        result: fn(T, Committed) -> R,
    ) -> BoxFuture<'a, Result<R>> {
        Box::pin(async move {
            loop {
                let mut transaction = self.begin();
                let outcome = match body.start(&mut transaction).await {
                    Ok(value) => transaction.commit().await.map(|committed| (value, committed)),
                    Err(error) => Err(error),
                };
                match outcome {
                    Ok((value, committed)) => return Ok(result(value, committed)),
                    Err(error) => reruns.wait_or_fail(error).await?,
                }
                command_version::renew();
            }
        })
    }

    /// Like [`Database::run_idempotent`], but the closure need not be idempotent. The transaction also stores
    /// the closure's result under the operation id. Later calls with the same id return the stored result
    /// without running the closure, even on other nodes. The result is retained for
    /// `OPERATION_RETENTION`.
    pub fn run_once<'a, T, F>(&'a self, operation: OperationId, body: F) -> BoxFuture<'a, Result<T>>
    where
        T: Serialize + DeserializeOwned + Send + 'a,
        F: AsyncFn(&mut Transaction) -> Result<T> + for<'t> TransactionFn<'t, T> + 'a,
    {
        self.run_once_with_retention(operation, OPERATION_RETENTION, body)
    }

    /// Like [`Database::run_once`], but retains the result for the duration `kept`. Choose `kept` so that
    /// every caller has stopped retrying before the result expires.
    pub fn run_once_with_retention<'a, T, F>(
        &'a self,
        operation: OperationId,
        kept: Duration,
        body: F,
    ) -> BoxFuture<'a, Result<T>>
    where
        T: Serialize + DeserializeOwned + Send + 'a,
        F: AsyncFn(&mut Transaction) -> Result<T> + for<'t> TransactionFn<'t, T> + 'a,
    {
        self.run_once_erased(operation, kept, Box::new(body))
    }

    fn run_once_erased<'a, T: Serialize + DeserializeOwned + Send + 'a>(
        &'a self,
        operation: OperationId,
        kept: Duration,
        body: Box<dyn ErasedBody<T> + 'a>,
    ) -> BoxFuture<'a, Result<T>> {
        Box::pin(async move {
            let once = async |tx: &mut Transaction| -> Result<T> {
                let until = tx.now().await?.plus(kept);
                if let Some(result) = idempotency::load_result(tx, operation).await? {
                    return Ok(result);
                }
                let value = body.start(tx).await?;
                idempotency::store_result(tx, operation, until, &value)?;
                Ok(value)
            };
            self.run_idempotent(once).await
        })
    }

    /// Like [`Database::run_idempotent`], but the closure need not be idempotent: a marker under a new
    /// operation id shows whether an earlier run was committed. If the first run writes nothing, nothing is
    /// committed.
    pub fn run_marked<'a, F>(&'a self, body: F) -> BoxFuture<'a, Result<()>>
    where
        F: AsyncFn(&mut Transaction) -> Result<()> + for<'t> TransactionFn<'t, ()> + 'a,
    {
        self.run_marked_erased(Box::new(body))
    }

    fn run_marked_erased<'a>(&'a self, body: Box<dyn ErasedBody<()> + 'a>) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let operation = OperationId::random();
            let has_run = AtomicBool::new(false);
            let once = async |tx: &mut Transaction| -> Result<()> {
                let until = tx.now().await?.plus(idempotency::COMMIT_RETENTION);
                let is_rerun = has_run.swap(true, Ordering::Relaxed);
                if is_rerun && idempotency::is_done(tx, operation).await? {
                    return Ok(());
                }
                body.start(tx).await?;
                if !is_rerun && tx.is_read_only() {
                    return Ok(());
                }
                // A run whose commit is delayed must conflict with a later run, even if that one writes nothing.
                tx.read_version().await?;
                tx.add_read_conflict(KeyRange::key(&idempotency::key(operation)));
                idempotency::store_result(tx, operation, until, &())
            };
            self.run_idempotent(once).await
        })
    }

    /// Clears a range of any size. One transaction clears at most `CLEAR_RANGE_KEYS` keys, so this
    /// may take several transactions. Meant for background workers. Keys that are added to the range during
    /// the call may remain.
    pub async fn clear_range_in_batches(&self, mut range: KeyRange) -> Result<()> {
        while !range.is_empty() {
            range = self.run(async |tx| clear_some(tx, &range).await).await?;
        }
        Ok(())
    }

    /// Commits a transaction that changes nothing, to find out whether commits work. The engine writes it to
    /// its log and syncs it to disk like any other commit.
    pub async fn probe_commit(&self) -> Result<()> {
        let mut transaction = self.begin();
        // No transaction reads this key, so the probe causes no conflicts.
        transaction.add_write_conflict(KeyRange::key(&[subspace::CLOCK, 0]));
        transaction.commit().await.map(drop)
    }

    /// Scans all pairs at one version; see [`Engine::full_scan`].
    pub async fn full_scan(&self) -> Result<Option<PairScan>> {
        self.engine.full_scan().await
    }

    /// Returns the files that the engine has on this node's disk, if any.
    pub fn files(&self) -> Option<Arc<dyn StoreFiles>> {
        self.engine.files()
    }

    /// Stops the engine's background work after finishing the commits in flight.
    pub async fn close(&self) {
        self.engine.close().await;
    }
}

async fn settle_in<T: DeserializeOwned>(mut tx: Transaction, operation: OperationId) -> Result<Option<T>> {
    let until = tx.now().await?.plus(idempotency::COMMIT_RETENTION);
    if let Some(result) = idempotency::load_result::<Option<T>>(&mut tx, operation).await? {
        return Ok(result);
    }
    idempotency::store_result(&mut tx, operation, until, &None::<()>)?;
    tx.commit().await?;
    Ok(None)
}

/// Clears the first keys of the range, and returns its rest.
async fn clear_some(tx: &mut Transaction, range: &KeyRange) -> Result<KeyRange> {
    let Page { pairs, rest } = tx.page(range, PageOptions::pairs(RANGE_CHUNK_PAIRS)).await?;
    if let Some((last, _)) = pairs.last() {
        tx.clear_range(KeyRange::new(range.begin.clone(), key_after(last)));
    }
    Ok(rest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retry::TRANSACTION_ATTEMPTS;
    use crate::testing::counting::CountingEngine;
    use crate::{MemoryEngine, RangeOptions};

    #[tokio::test]
    async fn marked_run_without_writes_commits_only_as_rerun() {
        let engine = CountingEngine::new();
        let database = Database::new(engine.clone());
        database.now().await.expect("reads");
        for (conflicts, commits) in [(false, 0), (true, 1)] {
            let conflicts = AtomicBool::new(conflicts);
            let read = async |tx: &mut Transaction| -> Result<()> {
                tx.get(b"key").await?;
                if conflicts.swap(false, Ordering::Relaxed) { Err(Error::Conflict) } else { Ok(()) }
            };
            engine.take();
            database.run_marked(read).await.expect("runs");
            assert_eq!(engine.take().commits, commits);
        }
    }

    #[tokio::test]
    async fn transaction_retries_are_limited() {
        let database = Database::new(MemoryEngine::new());
        let runs = std::sync::atomic::AtomicU32::new(0);
        let conflicting = async |_: &mut Transaction| -> Result<()> {
            runs.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            Err(Error::Conflict)
        };
        let outcome = database.run(conflicting).await;
        assert!(matches!(outcome, Err(Error::Overloaded(_))));
        assert_eq!(runs.into_inner(), TRANSACTION_ATTEMPTS);
    }

    #[tokio::test]
    async fn transaction_closure_can_borrow_in_spawned_task() {
        let database = Database::new(MemoryEngine::new());
        let task = tokio::spawn(async move {
            let key = b"key".to_vec();
            let borrowed = &key;
            let write = async |tx: &mut Transaction| {
                let mut pairs = tx.range(KeyRange::prefix(b"k"), RangeOptions::default());
                while let Some((key, _)) = pairs.next().await? {
                    assert_ne!(key, borrowed);
                }
                drop(pairs);
                tx.set(borrowed.clone(), "value");
                tx.get(borrowed).await
            };
            let seen = database.run(write).await?;
            let length = database.run_once(OperationId::random(), async |tx| {
                let value = tx.get(borrowed).await?;
                Ok(value.map_or(0, |value| value.len()))
            });
            Ok::<_, Error>((seen, length.await?))
        });
        let (seen, length) = task.await.expect("joins").expect("commits");
        assert_eq!((seen.as_deref(), length), (Some(&b"value"[..]), 5));
    }

    #[tokio::test]
    async fn conflict_reruns_transaction_closure() {
        let database = Database::new(MemoryEngine::new());
        let tasks = (0..8).map(|_| {
            let database = database.clone();
            tokio::spawn(async move {
                let increment = async |tx: &mut Transaction| {
                    let count = tx.get(b"count").await?.map_or(0, |value| value[0]);
                    tokio::task::yield_now().await;
                    tx.set("count", vec![count + 1]);
                    Ok(())
                };
                database.run(increment).await
            })
        });
        for task in tasks.collect::<Vec<_>>() {
            task.await.expect("joins").expect("commits");
        }
        let count = database.run(async |tx| tx.get(b"count").await).await.expect("reads");
        assert_eq!(count.as_deref(), Some(&[8][..]));
    }
}
