//! Sends requests to the object store. Each request has a timeout and counts towards a limit of concurrent
//! requests. After a fault, a request is retried until the retry timeout expires. Object names are never
//! reused, so only the copy of a damaged object needs a conditional request.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutPayload};
use parking_lot::Mutex;
use sterna_storage_types::{Backoff, Error, Result, boxed};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::bucket::Bucket;
use super::circuit_breaker::{CircuitBreaker, Failures};
use super::error::{
    RequestTimeout, into_storage_error, is_denied, is_range_refused, is_retryable, sorted_write,
};
use super::expected_owner::{ExpectedOwner, OwnershipCheck};
use super::fallback::{Fallback, Miss};
use super::hedging::Hedging;
use super::source::ObjectSource;
use crate::records::object_name::ObjectName;

/// Delays between retries.
pub(super) const BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(50), Duration::from_secs(2)).with_jitter(0.5);
/// Lowest transfer rate that request timeouts allow for, in octets per second.
const MIN_OCTETS_PER_SECOND: u64 = 1 << 20;

/// How long a refused read is reported if no other read follows it.
const DENIAL_TTL: Duration = Duration::from_secs(10 * 60);

/// Client of the object store that retries failed requests.
pub struct ObjectClient {
    pub(super) bucket: Bucket,
    pub(super) timeouts: Duration,
    pub(super) presence: CircuitBreaker,
    pub(super) guard: OwnershipCheck,
    /// Only the client of an installation's body store has one.
    pub(crate) fallback: OnceLock<Fallback>,
    permits: Semaphore,
    hedging: Hedging,
    /// When the last read was refused. A refusal opens no circuit: it is quick, and may concern only one object.
    denied: Mutex<Option<Instant>>,
}

#[boxed]
impl ObjectClient {
    /// Creates a client. `claim` describes the expected ownership marker of a shared bucket. The client
    /// checks the marker before it sends any other request. If `claim` is `None`, the check is skipped.
    pub fn new(bucket: Bucket, timeouts: Duration, claim: Option<ExpectedOwner>) -> Arc<Self> {
        let claim = claim.filter(|_| bucket.is_shared());
        let permits = bucket.remote.as_ref().map_or(Semaphore::MAX_PERMITS, |remote| remote.requests);
        Arc::new(Self {
            bucket,
            timeouts,
            presence: CircuitBreaker::default(),
            guard: OwnershipCheck::new(claim),
            fallback: OnceLock::new(),
            permits: Semaphore::new(permits),
            hedging: Hedging::default(),
            denied: Mutex::default(),
        })
    }

    /// Returns the bucket that this client uses.
    pub fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    /// Returns whether reads or writes currently fail.
    pub(crate) fn is_away(&self) -> bool {
        self.presence.is_away(Instant::now())
    }

    /// Returns whether reads currently fail.
    pub(crate) fn is_silent(&self) -> bool {
        self.presence.is_silent()
    }

    /// Returns whether the service has refused the credentials of the last read.
    pub(crate) fn is_denied(&self) -> bool {
        self.denied.lock().is_some_and(|at| at.elapsed() < DENIAL_TTL)
    }

    /// Returns whether the upload of a long body may be tried now. If not, the body is stored in the
    /// metadata.
    pub(crate) fn allows_write(&self) -> bool {
        self.presence.may_write(Instant::now())
    }

    /// Returns the number of failed requests so far.
    pub(crate) fn failures(&self) -> Failures {
        self.presence.failures()
    }

    /// Waits until the object store has recovered from a failure that is newer than `known`, an earlier
    /// result of `failures`. The successful request that shows the recovery may come from any caller.
    pub(crate) async fn is_back_after(&self, known: Failures) {
        self.presence.is_back_after(known).await;
    }

    /// Succeeds if the object store is available. If earlier requests have failed, sends one probe request,
    /// and fails with `Unavailable` if the probe fails.
    pub async fn ensure_available(&self) -> Result<()> {
        self.ensure_owned().await?;
        self.ensure_mounted().await?;
        if self.bucket.remote.is_some() && self.is_away() { self.mark().await.map(drop) } else { Ok(()) }
    }

    pub(super) fn store(&self) -> &dyn ObjectStore {
        self.bucket.current_store()
    }

    /// Returns the path of a name, including the bucket's prefix.
    pub(super) fn at(&self, name: &Path) -> Path {
        Path::from_iter(self.bucket.prefix.parts().chain(name.parts()))
    }

    /// Writes a whole object. It is durable when this returns.
    pub(crate) async fn put(&self, name: ObjectName, payload: PutPayload) -> Result<()> {
        self.ensure_owned().await?;
        self.ensure_mounted().await?;
        let path = self.at(&name.path());
        let octets = payload.content_length() as u64;
        self.write(octets, || self.store().put(&path, payload.clone())).await?;
        self.ensure_mounted().await
    }

    /// Sends a write and records its outcome in the circuit breaker.
    pub(super) async fn write<T, F>(&self, octets: u64, request: impl Fn() -> F) -> Result<T>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let written = self.repeated(octets, !self.is_away(), request).await;
        self.record_write(written)
    }

    /// Records the outcome of a write in the circuit breaker.
    pub(super) fn record_write<T>(&self, outcome: object_store::Result<T>) -> Result<T> {
        let outcome = outcome.map_err(sorted_write);
        match &outcome {
            Ok(_) => self.presence.write_succeeded(),
            Err(Error::Unavailable(_)) => self.presence.write_failed(Instant::now()),
            Err(_) => {}
        }
        outcome
    }

    /// Updates the circuit breaker if the read failed after all retries, and notes whether it was refused.
    pub(super) fn record_read<T>(&self, outcome: &object_store::Result<T>) {
        *self.denied.lock() = outcome.as_ref().is_err_and(is_denied).then(Instant::now);
        if outcome.as_ref().is_err_and(is_retryable) {
            self.presence.read_failed(Instant::now());
        }
    }

    /// Reads a range of an object. Fails with `NotFound` if there is no such object. While the circuit
    /// breaker is open, fails at once with `Unavailable`.
    pub(crate) async fn get(&self, name: ObjectName, range: Range<u64>) -> Result<Bytes> {
        self.read(name, range, false).await
    }

    /// Like [`Self::get`], but may send a second request if the first one is slow.
    pub(crate) async fn get_hedged(&self, name: ObjectName, range: Range<u64>) -> Result<Bytes> {
        self.read(name, range, self.bucket.is_service()).await
    }

    async fn read(&self, name: ObjectName, range: Range<u64>, is_hedged: bool) -> Result<Bytes> {
        let mut may_repeat = true;
        loop {
            let read = self.read_in_bucket(name, range.clone(), is_hedged).await;
            if !matches!(read, Err(Error::NotFound(_))) || !std::mem::take(&mut may_repeat) {
                return read;
            }
            match self.explain_miss(name).await? {
                Miss::Missing => return read,
                Miss::MaybeCopied => {}
                Miss::Uncopied(fallback) => return fallback.get(name, range).await,
            }
        }
    }

    async fn explain_miss(&self, name: ObjectName) -> Result<Miss<'_>> {
        match self.fallback.get() {
            Some(fallback) if !matches!(name, ObjectName::DomainKey(_)) => fallback.explain(name).await,
            _ => Ok(Miss::Missing),
        }
    }

    async fn read_in_bucket(&self, name: ObjectName, range: Range<u64>, is_hedged: bool) -> Result<Bytes> {
        self.ensure_readable().await?;
        let path = self.at(&name.path());
        let wanted = range.end - range.start;
        let request = || self.store().get_range(&path, range.clone());
        // A service that fails, or whose requests are all in use, gets no further load.
        let permit = || self.permits.try_acquire().ok().filter(|_| !self.is_away());
        let is_hedged = AtomicBool::new(is_hedged);
        let attempt = || async {
            // Only the first attempt is hedged.
            match is_hedged.swap(false, Ordering::Relaxed) {
                true => self.hedging.run(wanted, request, permit).await,
                false => request().await,
            }
        };
        let read = self.retried(wanted, attempt).await;
        self.record_read(&read);
        match read {
            Ok(octets) if octets.len() as u64 == wanted => Ok(octets),
            Ok(_) => Err(cut_short(name)),
            Err(error) if is_range_refused(&error) => Err(cut_short(name)),
            Err(error) => Err(into_storage_error(error)),
        }
    }

    /// Reads several ranges of an object in a folder, in ascending order.
    pub(crate) async fn get_ranges(&self, name: ObjectName, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        let path = self.at(&name.path());
        let read = match self.retried(0, || self.store().get_ranges(&path, ranges)).await {
            Err(error) if is_range_refused(&error) => return Err(cut_short(name)),
            read => read.map_err(into_storage_error)?,
        };
        let whole = |(octets, range): (&Bytes, &Range<u64>)| octets.len() as u64 == range.end - range.start;
        if read.len() == ranges.len() && read.iter().zip(ranges).all(whole) {
            Ok(read)
        } else {
            Err(cut_short(name))
        }
    }

    /// Returns whether reads might use the network. That is the case for a remote bucket or a shared folder.
    pub(crate) fn is_remote(&self) -> bool {
        self.bucket.is_shared()
    }

    /// Returns the length of an object, or `None` if there is none.
    pub async fn size(&self, name: ObjectName) -> Result<Option<u64>> {
        if let Some(size) = self.size_in_bucket(name).await? {
            return Ok(Some(size));
        }
        match self.explain_miss(name).await? {
            Miss::Missing => Ok(None),
            Miss::MaybeCopied => self.size_in_bucket(name).await,
            Miss::Uncopied(fallback) => fallback.size(name).await.map(Some),
        }
    }

    /// Like [`Self::size`], without the fallback.
    pub(crate) async fn size_in_bucket(&self, name: ObjectName) -> Result<Option<u64>> {
        self.ensure_readable().await?;
        let size = self.size_at(&self.at(&name.path())).await;
        self.record_read(&size);
        size.map_err(into_storage_error)
    }

    pub(super) async fn size_at(&self, path: &Path) -> object_store::Result<Option<u64>> {
        match self.retried(0, || self.store().head(path)).await {
            Ok(meta) => Ok(Some(meta.size)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Deletes an object. Succeeds if there is none.
    pub async fn delete(&self, name: ObjectName) -> Result<()> {
        self.ensure_owned().await?;
        self.ensure_mounted().await?;
        let was_there = self.delete_at(&self.at(&name.path())).await.map_err(into_storage_error)?;
        // The ownership marker is checked after the deletion, for two reasons. A shared folder may have been
        // unmounted meanwhile. And a "not found" answer may mean that the whole bucket is missing, not only
        // the object.
        if was_there { self.ensure_mounted().await } else { self.ensure_marked().await }
    }

    /// Deletes an object. Returns `false` if the service reports that the object did not exist. Not every
    /// service reports that.
    pub(super) async fn delete_at(&self, path: &Path) -> object_store::Result<bool> {
        match self.retried(0, || self.store().delete(path)).await {
            Ok(()) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Retries a request after faults, with jittered backoff. Gives up after the retry timeout plus the time
    /// allowed for transferring `octets`. While the read circuit is open, makes only one attempt, which
    /// probes whether the store has recovered.
    pub(super) async fn retried<T, F>(&self, octets: u64, request: impl Fn() -> F) -> object_store::Result<T>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        self.repeated(octets, !self.presence.is_silent(), request).await
    }

    async fn repeated<T, F>(
        &self,
        octets: u64,
        is_patient: bool,
        request: impl Fn() -> F,
    ) -> object_store::Result<T>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let end = Instant::now() + self.timeouts + time_of(octets);
        let is_patient = is_patient && self.timeouts > Duration::ZERO;
        let mut backoff = BACKOFF;
        loop {
            match self.attempt(octets, request()).await {
                Err(error)
                    if is_retryable(&error)
                        && is_patient
                        && Instant::now() + backoff.longest_delay() < end =>
                {
                    tracing::debug!(%error, "retrying a request to the object store");
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                outcome => return outcome,
            }
        }
    }

    /// Makes one attempt, within its timeout. Any answer closes the read circuit, including a refusal or "not
    /// found".
    pub(super) async fn attempt<T>(
        &self,
        octets: u64,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> object_store::Result<T> {
        let outcome = self.with_timeout(octets, request).await;
        if let (Err(error), Some(checksums)) = (&outcome, &self.bucket.checksums) {
            checksums.notice(error);
        }
        match &outcome {
            Err(error) if is_retryable(error) => {}
            // A shared folder that is not mounted also answers "not found", so that answer does not prove
            // that the store is available.
            Err(object_store::Error::NotFound { .. }) if self.bucket.shared_folder.is_some() => {}
            _ => self.presence.request_answered(),
        }
        outcome
    }

    async fn with_timeout<T>(
        &self,
        octets: u64,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> object_store::Result<T> {
        let Some(remote) = &self.bucket.remote else { return request.await };
        let time = remote.timeout + time_of(octets);
        let permitted = async {
            let _permit = self.permits.acquire().await.expect("the semaphore is never closed");
            request.await
        };
        tokio::time::timeout(time, permitted).await.map_err(|_| RequestTimeout(time))?
    }
}

#[boxed]
impl ObjectSource for ObjectClient {
    async fn size(&self, name: ObjectName) -> Result<Option<u64>> {
        Self::size(self, name).await
    }

    async fn get(&self, name: ObjectName, range: Range<u64>) -> Result<Bytes> {
        Self::get(self, name, range).await
    }
}

/// Returns the time allowed for transferring `octets`.
fn time_of(octets: u64) -> Duration {
    Duration::from_millis(octets * 1000 / MIN_OCTETS_PER_SECOND)
}

fn cut_short(name: ObjectName) -> Error {
    Error::Corrupt(format!("object {} is truncated", name.path()).into())
}
