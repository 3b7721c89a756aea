//! Opens many bodies at once, for example for a FETCH of many messages. Their records are read in one
//! transaction, and adjacent bodies in a segment are read with one request.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::stream::{self, Stream, StreamExt};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{BodyId, CompactSort, Error, Result};
use tokio::task::JoinError;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

use super::reader::{BODY_READ_AHEAD_OCTETS, BodyDecoder, BodyReader};
use crate::config::BODIES_BATCH;
use crate::encryption::frame::FRAME_OCTETS;
use crate::frame_cache::{Admission, Frame};
use crate::records::body::{BodyLocation, SegmentId};
use crate::records::object_name::ObjectName;
use crate::store::BodyStore;

/// Maximum bodies that are opened together for reading from the local disk. Requests are cheap there, and
/// with small batches the first one is sent while another thread decodes the second.
const BODIES_LOCAL_BATCH: usize = 64;
/// A read of at least this many bodies counts as a scan. If the bodies are on the local disk, a scan adds a
/// body to the cache only if that body was also read a short time ago. The cache on the disk evicts
/// the bodies of a scan first.
const BODIES_SCAN: usize = 32;
/// Longest body that is loaded together with others, in octets. Longer ones are streamed one by one.
pub const BODY_LOADED_OCTETS: u64 = 128 * 1024;
/// Two bodies of a segment are read in one request if the gap between them is at most this many octets. The
/// value is one page, because the disk reads whole pages anyway.
const SEGMENT_GAP_OCTETS: u64 = 4 * 1024;
/// Segments read in parallel for one batch of bodies.
const SEGMENTS_CONCURRENCY: usize = 32;

/// A body with its record.
struct Opened {
    // Index of the body in the results.
    at: usize,
    id: BodyId,
    stored: Arc<BodyDecoder>,
}

/// State of a body after the lookup.
enum OpenState {
    /// The body is in memory.
    Loaded(Bytes),
    /// The body still has to be read from the location given in its record.
    Stored(Arc<BodyDecoder>),
    /// The body was not found, or is not readable.
    Failed(Error),
}

impl OpenState {
    /// Returns the memory that the body needs once it is loaded, in octets. Returns 0 if the body will be
    /// streamed.
    fn octets(&self) -> u64 {
        match self {
            Self::Loaded(plain) => plain.len() as u64,
            Self::Stored(stored) if is_loaded(stored) => stored.header.size,
            Self::Stored(_) | Self::Failed(_) => 0,
        }
    }
}

/// Returns whether the body is read into memory in full, in a batch with other bodies.
fn is_loaded(stored: &BodyDecoder) -> bool {
    stored.header.size <= BODY_LOADED_OCTETS
        && matches!(stored.place, BodyLocation::Inline(_) | BodyLocation::Segment(..))
}

/// A packed body that was read and is not yet decrypted.
struct Sealed {
    body: Opened,
    /// `None` if the segment was repacked or cannot be read.
    octets: Option<Bytes>,
}

/// A body with its index in a batch.
type Indexed = (usize, Result<BodyReader>);

impl Sealed {
    fn decode(&self, bodies: &BodyStore) -> Indexed {
        let Self { body, octets } = self;
        let reader = match octets {
            Some(octets) => bodies.decode_sealed(body, octets).inspect(|_| {
                body.stored.offer_sealed(body.id, body.stored.frames(), octets.clone(), bodies.reader)
            }),
            // The reader fetches the body separately, and then either finds its new location or fails with
            // the read error.
            None => Ok(BodyReader::stored_with(bodies.clone(), body.id, Arc::clone(&body.stored))),
        };
        (body.at, reader)
    }
}

/// A task that waits for the disk or the bucket, and then decodes the packed bodies of a batch.
type Loading = AbortOnDropHandle<Vec<Indexed>>;

/// Bodies that are opened together.
struct Batch {
    /// One for each body, in order. Those of packed bodies are placeholders until `loading` has finished.
    outcomes: Vec<Result<BodyReader>>,
    loading: Option<Loading>,
}

impl Batch {
    /// Finishes loading the packed bodies, and offers them to the cache.
    async fn finish(mut self, bodies: &BodyStore, admission: Admission) -> Vec<Result<BodyReader>> {
        let loaded = match self.loading {
            None => Vec::new(),
            Some(task) => match task.await.map_err(JoinError::try_into_panic) {
                Ok(loaded) => loaded,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The runtime is shutting down. The placeholders are errors.
                Err(Err(_)) => Vec::new(),
            },
        };
        for (at, outcome) in loaded {
            self.outcomes[at] = outcome.inspect(|reader| bodies.offer(reader, admission));
        }
        self.outcomes
    }
}

/// State of [`BodyStore::read_many`].
struct BatchRead {
    bodies: BodyStore,
    ids: Vec<BodyId>,
    /// Number of bodies whose batches have started.
    started: usize,
    limit: BatchLimit,
    admission: Admission,
    /// Whether a batch is loaded while the caller consumes the one before it.
    overlaps: bool,
    ready: std::vec::IntoIter<Result<BodyReader>>,
    following: Option<Batch>,
}

/// Maximum size of a batch.
#[derive(Clone, Copy)]
struct BatchLimit {
    bodies: usize,
    octets: u64,
}

impl BatchRead {
    async fn next(&mut self) -> Option<Result<BodyReader>> {
        if self.ready.len() == 0 {
            let batch = match self.following.take() {
                Some(batch) => batch,
                None => self.start_batch().await?,
            };
            if self.overlaps {
                self.following = self.start_batch().await;
            }
            self.ready = batch.finish(&self.bodies, self.admission).await.into_iter();
        }
        self.ready.next()
    }

    /// Returns `None` if no body is left.
    async fn start_batch(&mut self) -> Option<Batch> {
        let ids = Some(&self.ids[self.started..]).filter(|ids| !ids.is_empty())?;
        let batch = self.bodies.open_together(ids, self.limit, self.admission).await;
        self.started += batch.outcomes.len();
        Some(batch)
    }
}

impl BodyStore {
    /// Opens bodies in the given order. Short bodies are loaded in advance, up to `ahead_octets` but at least
    /// one body. Long bodies are streamed when they are read. A body that cannot be opened appears in the
    /// stream as an error, and the stream continues.
    ///
    /// If `ahead_octets` is large enough, the next batch is read and decoded while the caller consumes the
    /// current one.
    pub fn read_many(
        &self,
        ids: Vec<BodyId>,
        ahead_octets: u64,
    ) -> impl Stream<Item = Result<BodyReader>> + Send + use<> {
        let is_local = !self.inner.objects.is_remote();
        let is_scan = ids.len() >= BODIES_SCAN;
        let admission = if is_local && is_scan { Admission::SecondRead } else { Admission::Always };
        // A batch has at least one body, so each of two batches needs room for the longest one.
        let overlaps = ahead_octets >= 2 * BODY_LOADED_OCTETS;
        let limit = BatchLimit {
            bodies: if is_local { BODIES_LOCAL_BATCH } else { BODIES_BATCH },
            octets: if overlaps { ahead_octets / 2 } else { ahead_octets },
        };
        let bodies = Self { inner: self.inner.clone(), reader: self.reader.filter(|_| !is_scan) };
        let ready = Vec::new().into_iter();
        let read = BatchRead { bodies, ids, started: 0, limit, admission, overlaps, ready, following: None };
        stream::unfold(read, |mut read| async move { read.next().await.map(|outcome| (outcome, read)) })
    }

    /// Starts to open the first bodies in `ids`: as many as `limit` allows, but at least one.
    async fn open_together(&self, ids: &[BodyId], limit: BatchLimit, admission: Admission) -> Batch {
        let ids = &ids[..ids.len().min(limit.bodies)];
        let mut outcomes = Vec::with_capacity(ids.len());
        let mut packed: BTreeMap<SegmentId, Vec<Opened>> = BTreeMap::new();
        let mut octets = 0;
        let mut tx = self.inner.db.begin();
        Self::read_records_ahead(&mut tx, ids.iter().copied().filter(|id| self.inner.cache.lacks_whole(*id)));
        for (at, id) in ids.iter().copied().enumerate() {
            // Yields to other tasks of this thread, because reading cached bodies never suspends this task.
            tokio::task::coop::consume_budget().await;
            let found = self.find(&mut tx, id).await;
            octets += found.octets();
            if at > 0 && octets > limit.octets {
                break;
            }
            outcomes.push(match found {
                OpenState::Loaded(plain) => Ok(BodyReader::loaded_with(self.clone(), id, plain)),
                OpenState::Stored(stored) => {
                    self.open_or_defer(Opened { at, id, stored }, admission, &mut packed)
                }
                OpenState::Failed(error) => Err(error),
            });
        }
        let loading = if packed.is_empty() { None } else { Some(self.start_loading(packed).await) };
        Batch { outcomes, loading }
    }

    /// Starts to read and decode packed bodies. Decrypting and decompressing are half of the work of a
    /// download, so a second thread takes part.
    async fn start_loading(&self, packed: BTreeMap<SegmentId, Vec<Opened>>) -> Loading {
        let load = self.clone().load_packed(packed);
        let task = AbortOnDropHandle::new(tokio::spawn(load.in_current_span()));
        // Tokio runs a new task on the same thread, and only when the current task yields. Once the new task
        // waits for its read, any idle thread can continue it.
        tokio::task::yield_now().await;
        task
    }

    async fn load_packed(self, mut packed: BTreeMap<SegmentId, Vec<Opened>>) -> Vec<Indexed> {
        let mut loaded = self.take_cached(&mut packed).await;
        let reads: Vec<_> =
            packed.into_iter().map(|(segment, bodies)| self.clone().read_packed(segment, bodies)).collect();
        let read = stream::iter(reads).buffer_unordered(SEGMENTS_CONCURRENCY).concat().await;
        loaded.extend(read.iter().map(|sealed| sealed.decode(&self)));
        loaded
    }

    /// Loads the bodies that are intact in the cache on the disk, and removes them from `packed`.
    async fn take_cached(&self, packed: &mut BTreeMap<SegmentId, Vec<Opened>>) -> Vec<Indexed> {
        let mut loaded = Vec::new();
        let Some(cache) = &self.inner.disk_cache else { return loaded };
        let wanted = packed.values().flatten().map(|body| (body.id, body.stored.frames())).collect();
        let mut cached = cache.read(wanted, self.reader).await.into_iter();
        let mut is_missing = |body: &Opened| {
            let sealed = cached.next().unwrap_or_default().concat();
            if sealed.len() as u64 == body.stored.header.sealed_octets()
                && let Ok(reader) = self.decode_sealed(body, &sealed)
            {
                loaded.push((body.at, Ok(reader)));
                return false;
            }
            true
        };
        packed.values_mut().for_each(|bodies| bodies.retain(&mut is_missing));
        packed.retain(|_, bodies| !bodies.is_empty());
        loaded
    }

    async fn find(&self, tx: &mut Transaction, id: BodyId) -> OpenState {
        if let Some(plain) = self.inner.cache.whole(id) {
            return OpenState::Loaded(plain);
        }
        let stored = match self.record(tx, id).await {
            Ok(record) => self.stored(id, record).await,
            Err(error) => Err(error),
        };
        stored.map_or_else(OpenState::Failed, |stored| OpenState::Stored(Arc::new(stored)))
    }

    /// Opens a body. If it is a short body in a segment, returns a placeholder instead, and adds the body to
    /// `packed` so that it is read later together with its neighbours.
    fn open_or_defer(
        &self,
        opened: Opened,
        admission: Admission,
        packed: &mut BTreeMap<SegmentId, Vec<Opened>>,
    ) -> Result<BodyReader> {
        let Opened { id, stored, .. } = &opened;
        match &stored.place {
            BodyLocation::Inline(sealed) if is_loaded(stored) => {
                self.decode_sealed(&opened, sealed).inspect(|reader| self.offer(reader, admission))
            }
            BodyLocation::Segment(segment, _) if is_loaded(stored) => {
                packed.entry(*segment).or_default().push(opened);
                Err(Error::Unavailable("the read of a body was cancelled".into()))
            }
            _ => Ok(BodyReader::stored_with(self.clone(), *id, opened.stored)),
        }
    }

    /// Reads bodies of one segment, with one request for adjacent bodies.
    async fn read_packed(self, segment: SegmentId, mut bodies: Vec<Opened>) -> Vec<Sealed> {
        bodies.compact_sort_by_key(|body| range_of(&body.stored).start);
        let ranges = merged(bodies.iter().map(|body| range_of(&body.stored)));
        let read = self.inner.objects.get_ranges(ObjectName::Segment(segment), &ranges).await;
        let octets = |body: &Opened| {
            let wanted = range_of(&body.stored);
            let chunk = ranges.partition_point(|range| range.start <= wanted.start).checked_sub(1)?;
            let from = (wanted.start - ranges[chunk].start) as usize;
            let chunk = &read.as_ref().ok()?[chunk];
            let sealed = chunk.get(from..from + (wanted.end - wanted.start) as usize)?;
            // A bucket's response can have long gaps, which a slice would keep in memory.
            Some(if self.inner.objects.is_remote() {
                Bytes::copy_from_slice(sealed)
            } else {
                chunk.slice_ref(sealed)
            })
        };
        bodies.into_iter().map(|body| Sealed { octets: octets(&body), body }).collect()
    }

    /// Decrypts and decompresses a whole body, and returns a reader that holds it in memory.
    fn decode_sealed(&self, body: &Opened, sealed: &[u8]) -> Result<BodyReader> {
        let plain =
            body.stored.open_whole(sealed).inspect_err(|error| self.inner.suspects.note(body.id, error))?;
        Ok(BodyReader::loaded_with(self.clone(), body.id, plain))
    }

    /// Offers a body that was just decoded to the cache, if it has a single frame.
    fn offer(&self, reader: &BodyReader, admission: Admission) {
        if let Some(plain) = reader.in_memory().filter(|plain| plain.len() <= FRAME_OCTETS) {
            self.inner.cache.offer(reader.id(), &Frame { plain: plain.clone(), last: true }, admission);
        }
    }
}

/// Returns the range of a packed body in its segment.
fn range_of(stored: &BodyDecoder) -> Range<u64> {
    let start = if let BodyLocation::Segment(_, offset) = stored.place { offset } else { 0 };
    start..start + stored.header.sealed_octets()
}

/// Merges ascending ranges that have only small gaps between them. A merged range does not grow beyond the
/// read-ahead limit.
fn merged(ranges: impl Iterator<Item = Range<u64>>) -> Vec<Range<u64>> {
    let mut merged: Vec<Range<u64>> = Vec::new();
    for range in ranges {
        match merged.last_mut() {
            Some(last)
                if range.start <= last.end + SEGMENT_GAP_OCTETS
                    && range.end <= last.start + BODY_READ_AHEAD_OCTETS =>
            {
                last.end = last.end.max(range.end);
            }
            _ => merged.push(range),
        }
    }
    merged
}
