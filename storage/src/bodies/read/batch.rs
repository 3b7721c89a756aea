//! Opens many bodies at once, for example for a FETCH of many messages. Their records are read in one
//! transaction, and adjacent bodies in a segment are read with one request.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::stream::{self, Stream, StreamExt};
use parking_lot::Mutex;
use tokio::task::JoinError;

use super::frame_cache::Admission;
use super::reader::{BodyDecoder, BodyReader};
use crate::bodies::objects::ObjectName;
use crate::bodies::records::body::{BodyLocation, SegmentId};
use crate::bodies::store::BodyStore;
use crate::kv::Transaction;
use crate::limits::{
    BODIES_BATCH, BODIES_SCAN, BODY_LOADED_OCTETS, BODY_READ_AHEAD_OCTETS, SEGMENT_GAP_OCTETS,
    SEGMENTS_CONCURRENCY,
};
use crate::types::BodyId;
use crate::{Error, Result};

/// A body with its record.
struct Opened {
    // Index of the body in the results.
    at: usize,
    id: BodyId,
    stored: BodyDecoder,
    admission: Admission,
}

/// State of a body after the lookup.
enum OpenState {
    /// The body is in memory.
    Loaded(Bytes),
    /// The body still has to be read from the location given in its record.
    Stored(Box<BodyDecoder>),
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

impl BodyStore {
    /// Opens bodies in the given order. Short bodies are loaded in advance, in batches of up to
    /// `ahead_octets`. A batch contains at least one body, even if that body is larger. The next batch is
    /// loaded once the caller has consumed the previous batch. Long bodies are streamed when they are read. A
    /// body that cannot be opened appears in the stream as an error, and the stream continues.
    pub fn read_many(
        &self,
        ids: Vec<BodyId>,
        ahead_octets: u64,
    ) -> impl Stream<Item = Result<BodyReader>> + Send + use<> {
        let is_cheap_scan = ids.len() >= BODIES_SCAN && !self.inner.objects.is_remote();
        let admission = if is_cheap_scan { Admission::SecondRead } else { Admission::Always };
        let state = (self.clone(), ids, 0, VecDeque::new());
        stream::unfold(state, move |(bodies, ids, mut at, mut ready)| async move {
            if ready.is_empty() && at < ids.len() {
                let end = ids.len().min(at + BODIES_BATCH);
                let outcomes = bodies.open_together(&ids[at..end], ahead_octets, admission).await;
                at += outcomes.len();
                ready.extend(outcomes);
            }
            ready.pop_front().map(|outcome| (outcome, (bodies, ids, at, ready)))
        })
    }

    /// Opens the first bodies in `ids`: as many as fit into `ahead_octets`, but at least one.
    async fn open_together(
        &self,
        ids: &[BodyId],
        ahead_octets: u64,
        admission: Admission,
    ) -> Vec<Result<BodyReader>> {
        let mut outcomes = Vec::with_capacity(ids.len());
        let mut packed: BTreeMap<SegmentId, Vec<Opened>> = BTreeMap::new();
        let (mut octets, mut tx) = (0, self.inner.db.begin());
        for (at, id) in ids.iter().copied().enumerate() {
            // Yields to other tasks of this thread, because reading cached bodies never suspends this task.
            tokio::task::coop::consume_budget().await;
            let found = self.find(&mut tx, id).await;
            octets += found.octets();
            if at > 0 && octets > ahead_octets {
                break;
            }
            outcomes.push(match found {
                OpenState::Loaded(plain) => Ok(BodyReader::loaded_with(self.clone(), id, plain)),
                OpenState::Stored(stored) => {
                    self.open_or_defer(Opened { at, id, stored: *stored, admission }, &mut packed)
                }
                OpenState::Failed(error) => Err(error),
            });
        }
        let loading = packed.into_iter().map(|(segment, bodies)| self.load_packed(segment, bodies));
        let mut loaded = stream::iter(loading).buffer_unordered(SEGMENTS_CONCURRENCY);
        while let Some(readers) = loaded.next().await {
            for (at, reader) in readers {
                outcomes[at] = reader;
            }
        }
        outcomes
    }

    async fn find(&self, tx: &mut Transaction, id: BodyId) -> OpenState {
        if let Some(plain) = self.inner.cache.whole(id) {
            return OpenState::Loaded(plain);
        }
        let stored = match self.record(tx, id).await {
            Ok(record) => self.stored(id, record).await,
            Err(error) => Err(error),
        };
        stored.map_or_else(OpenState::Failed, |stored| OpenState::Stored(Box::new(stored)))
    }

    /// Opens a body. If it is a short body in a segment, returns a placeholder instead, and adds the body to
    /// `packed` so that it is read later together with its neighbours.
    fn open_or_defer(
        &self,
        opened: Opened,
        packed: &mut BTreeMap<SegmentId, Vec<Opened>>,
    ) -> Result<BodyReader> {
        let Opened { id, stored, .. } = &opened;
        match &stored.place {
            BodyLocation::Inline(sealed) if is_loaded(stored) => self.decode_sealed(&opened, sealed),
            BodyLocation::Segment(segment, _) if is_loaded(stored) => {
                let placeholder = BodyReader::loaded_with(self.clone(), *id, Bytes::new());
                packed.entry(*segment).or_default().push(opened);
                Ok(placeholder)
            }
            _ => Ok(BodyReader::stored_with(self.clone(), *id, opened.stored)),
        }
    }

    /// Reads and decrypts bodies of one segment, with one request for adjacent bodies. Returns each body with
    /// its index in the results.
    async fn load_packed(
        &self,
        segment: SegmentId,
        mut bodies: Vec<Opened>,
    ) -> Vec<(usize, Result<BodyReader>)> {
        bodies.sort_by_key(|body| range_of(&body.stored).start);
        let ranges = merged(bodies.iter().map(|body| range_of(&body.stored)));
        let read = self.inner.objects.get_ranges(ObjectName::Segment(segment), &ranges).await;
        let sealed = |body: &Opened| {
            let wanted = range_of(&body.stored);
            let chunk = ranges.partition_point(|range| range.start <= wanted.start).checked_sub(1)?;
            let from = (wanted.start - ranges[chunk].start) as usize;
            let chunk = &read.as_ref().ok()?[chunk];
            Some(chunk.slice_ref(chunk.get(from..from + (wanted.end - wanted.start) as usize)?))
        };
        self.decode_all(bodies.into_iter().map(|body| (sealed(&body), body)).collect()).await
    }

    /// Decrypts and decompresses bodies, given their sealed octets. These two steps are almost half of the
    /// work of a download, so a second thread helps if there are many bodies.
    async fn decode_all(&self, bodies: Vec<(Option<Bytes>, Opened)>) -> Vec<(usize, Result<BodyReader>)> {
        let are_many = bodies.len() >= BODIES_SCAN;
        let (store, pending) = (self.clone(), Arc::new(Mutex::new(bodies.into_iter())));
        let work = move || -> Vec<_> {
            let bodies = std::iter::from_fn(|| pending.lock().next());
            bodies.map(|(sealed, body)| (body.at, store.decode(body, sealed))).collect()
        };
        let helper = are_many.then(|| tokio::task::spawn_blocking(work.clone()));
        let mut readers = work();
        if let Some(helper) = helper {
            match helper.await.map_err(JoinError::try_into_panic) {
                Ok(others) => readers.extend(others),
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The helper was cancelled before it started, so it has taken no body.
                Err(Err(_)) => {}
            }
        }
        readers
    }

    fn decode(&self, body: Opened, sealed: Option<Bytes>) -> Result<BodyReader> {
        match sealed {
            Some(sealed) => self.decode_sealed(&body, &sealed),
            // The segment was repacked or cannot be read. The returned reader fetches the body separately,
            // and then either finds its new location or fails with the read error.
            None => Ok(BodyReader::stored_with(self.clone(), body.id, body.stored)),
        }
    }

    /// Decrypts and decompresses a whole body, and returns a reader that holds it in memory.
    fn decode_sealed(&self, body: &Opened, sealed: &[u8]) -> Result<BodyReader> {
        let plain = body.stored.open_whole(self, body.id, sealed, body.admission)?;
        Ok(BodyReader::loaded_with(self.clone(), body.id, plain))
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
