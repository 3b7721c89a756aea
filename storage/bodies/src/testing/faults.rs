//! An object store that can be made to fail.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMode,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, Result, UploadPart,
};
use parking_lot::Mutex;

use crate::ObjectName;

/// Selects what fails.
#[derive(Debug, Default)]
pub struct Switch {
    /// Every write fails.
    pub away: AtomicBool,
    /// Every part of an upload fails, except the first.
    pub parts: AtomicBool,
    /// Every read fails.
    pub silent: AtomicBool,
    /// Every request fails with "not found", as if a proxy in front of the service had answered.
    pub missing: AtomicBool,
    /// Reads below this path fail.
    pub throttled: Mutex<Option<Path>>,
    /// Deletions below this path fail.
    pub kept: Mutex<Option<Path>>,
    /// The next listing comes in descending order, and fails after this many objects.
    pub torn: Mutex<Option<usize>>,
    /// Conditional writes fail, as on a service that lacks them.
    pub refuses_conditions: AtomicBool,
    /// If set, it collects the writes of whole objects, so that a test can repeat them later.
    pub writes: Mutex<Option<Vec<(Path, PutPayload, PutOptions)>>>,
    /// Lengths of all parts that were sent.
    pub sent: Mutex<Vec<usize>>,
    /// How long a read takes.
    pub latency: Mutex<Duration>,
    /// How long the next reads take instead.
    pub delays: Mutex<VecDeque<Duration>>,
    /// All ranges that were read.
    pub ranges: Mutex<Vec<Range<u64>>>,
    /// Whether a read takes 30 ms and a write 80 ms, as in a cloud.
    pub distant: AtomicBool,
    /// The requests for bodies and segments while `distant` was set.
    pub traffic: Mutex<Traffic>,
}

/// Counts of requests.
#[derive(Debug, Default, Clone, Copy)]
pub struct Traffic {
    pub requests: usize,
    pub in_flight: usize,
    pub most_in_flight: usize,
}

/// A request that is counted as in flight until this is dropped.
struct InFlight<'a>(&'a Mutex<Traffic>);

impl<'a> InFlight<'a> {
    fn begin(traffic: &'a Mutex<Traffic>) -> Self {
        let mut counts = traffic.lock();
        counts.requests += 1;
        counts.in_flight += 1;
        counts.most_in_flight = counts.most_in_flight.max(counts.in_flight);
        Self(traffic)
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.lock().in_flight -= 1;
    }
}

#[derive(Debug)]
pub struct Faulty {
    pub inner: Arc<dyn ObjectStore>,
    pub switch: Arc<Switch>,
}

impl fmt::Display for Faulty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("faulty")
    }
}

fn fault() -> Error {
    Error::Generic { store: "faulty", source: "503 SlowDown".into() }
}

impl Faulty {
    fn check(&self, location: &Path) -> Result<()> {
        self.switch.find(location)?;
        if self.switch.away.load(Ordering::SeqCst) { Err(fault()) } else { Ok(()) }
    }
}

impl Switch {
    async fn travel(&self, location: &Path, delay_ms: u64) {
        if self.distant.load(Ordering::SeqCst) {
            let _counted = ObjectName::from_path(location).map(|_| InFlight::begin(&self.traffic));
            tokio::time::sleep(Duration::from_millis(delay_ms)).await;
        }
    }

    fn find(&self, location: &Path) -> Result<()> {
        let missing = || Error::NotFound { path: location.to_string(), source: "404".into() };
        if self.missing.load(Ordering::SeqCst) { Err(missing()) } else { Ok(()) }
    }

    fn delete(&self, location: Path) -> Result<Path> {
        self.find(&location)?;
        let is_kept = self.kept.lock().as_ref().is_some_and(|kept| location.prefix_matches(kept));
        if is_kept { Err(fault()) } else { Ok(location) }
    }
}

#[async_trait]
impl ObjectStore for Faulty {
    async fn put_opts(&self, location: &Path, payload: PutPayload, opts: PutOptions) -> Result<PutResult> {
        self.check(location)?;
        if opts.mode != PutMode::Overwrite && self.switch.refuses_conditions.load(Ordering::SeqCst) {
            return Err(Error::Generic {
                store: "faulty",
                source: "status code: 501 Not Implemented".into(),
            });
        }
        if let Some(writes) = &mut *self.switch.writes.lock() {
            writes.push((location.clone(), payload.clone(), opts.clone()));
        }
        self.switch.travel(location, 80).await;
        self.inner.put_opts(location, payload, opts).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        opts: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.check(location)?;
        let inner = self.inner.put_multipart_opts(location, opts).await?;
        Ok(Box::new(FaultyUpload { inner, switch: self.switch.clone(), is_first: true }))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.switch.find(location)?;
        let is_throttled =
            self.switch.throttled.lock().as_ref().is_some_and(|it| location.prefix_matches(it));
        if is_throttled || self.switch.silent.load(Ordering::SeqCst) {
            return Err(fault());
        }
        let delay = self.switch.delays.lock().pop_front().unwrap_or(*self.switch.latency.lock());
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        self.switch.travel(location, 30).await;
        let read = self.inner.get_opts(location, options).await?;
        self.switch.ranges.lock().push(read.range.clone());
        Ok(read)
    }

    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        self.inner.get_ranges(location, ranges).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let switch = self.switch.clone();
        let allowed = locations.map(move |location| location.and_then(|location| switch.delete(location)));
        self.inner.delete_stream(allowed.boxed())
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let listed = self.inner.list(prefix);
        let Some(whole) = self.switch.torn.lock().take() else { return listed };
        let torn = async move {
            let mut listed: Vec<_> = listed.try_collect().await?;
            listed.sort_by(|one, other| other.location.cmp(&one.location));
            listed.truncate(whole);
            Ok::<_, Error>(stream::iter(listed.into_iter().map(Ok).chain([Err(fault())])))
        };
        stream::once(torn).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.inner.copy_opts(from, to, options).await
    }
}

#[derive(Debug)]
struct FaultyUpload {
    inner: Box<dyn MultipartUpload>,
    switch: Arc<Switch>,
    is_first: bool,
}

#[async_trait]
impl MultipartUpload for FaultyUpload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        let is_first = std::mem::take(&mut self.is_first);
        if !is_first && self.switch.parts.load(Ordering::SeqCst) {
            return Box::pin(async { Err(fault()) });
        }
        self.switch.sent.lock().push(data.content_length());
        self.inner.put_part(data)
    }

    async fn complete(&mut self) -> Result<PutResult> {
        self.inner.complete().await
    }

    async fn abort(&mut self) -> Result<()> {
        self.inner.abort().await
    }
}
