//! Reads ranges of a body as a stream, and verifies every frame that a range touches.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, BodyId, Error, Result, boxed};

use crate::disk_cache::DiskCache;
use crate::encryption::frame;
use crate::encryption::frame::{FRAME_OCTETS, plain_octets};
use crate::encryption::keys::{BodyKey, FrameNumber};
use crate::frame_cache::Frame;
use crate::records::body::{BODY_PIECE_OCTETS, BodyLocation, BodyRecord, Header, piece_count};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::SINGLE_BODY_OFFSET;
use crate::records::tables::{BODIES, BODY_PIECES};
use crate::store::BodyStore;

/// Maximum octets that a body reader fetches in one request. The limit applies to both the compressed and the
/// decompressed size. A stalled reader holds this much memory.
pub const BODY_READ_AHEAD_OCTETS: u64 = 512 * 1024;

/// An open body. Cheap to clone, and readable as long as the body has a reference.
#[derive(Clone)]
pub struct BodyReader {
    bodies: BodyStore,
    id: BodyId,
    content: Content,
}

#[derive(Clone)]
enum Content {
    Loaded(Bytes),
    Stored(Arc<BodyDecoder>),
}

/// Location of a body, and the key that decrypts it.
pub(crate) struct BodyDecoder {
    pub(crate) header: Header,
    pub(crate) place: BodyLocation,
    // Offset of each frame in the sealed octets, followed by the end offset of the last frame.
    starts: Vec<u64>,
    key: BodyKey,
    /// `None` if the body is in the metadata, or must be read from its object.
    disk_cache: Option<Arc<DiskCache>>,
}

#[boxed]
impl BodyStore {
    /// Opens a body. Fails with `NotFound` if it was deleted, or its domain's key was erased.
    pub async fn open_body(&self, id: BodyId) -> Result<BodyReader> {
        if let Some(octets) = self.inner.cache.whole(id) {
            return Ok(BodyReader::loaded_with(self.clone(), id, octets));
        }
        let record = self.record(&mut self.inner.db.begin(), id).await?;
        let stored = self.stored(id, record).await?;
        Ok(BodyReader { bodies: self.clone(), id, content: Content::Stored(Arc::new(stored)) })
    }

    /// Like [`Self::open_body`], but does not use the cache on the disk, which would hide a damaged object.
    pub async fn open_original(&self, id: BodyId) -> Result<BodyReader> {
        let record = self.record(&mut self.inner.db.begin(), id).await?;
        let stored = BodyDecoder { disk_cache: None, ..self.stored(id, record).await? };
        Ok(BodyReader::stored_with(self.clone(), id, Arc::new(stored)))
    }

    /// Reads the body's record in this transaction, without a conflict range.
    pub(crate) async fn record(&self, tx: &mut Transaction, id: BodyId) -> Result<BodyRecord> {
        let record =
            BODIES.at(id).get_snapshot(tx).await.inspect_err(|error| self.inner.suspects.note(id, error));
        record?.ok_or_else(|| Error::NotFound(format!("body {id}").into()))
    }

    /// Unwraps the body's key and computes the offsets of its frames.
    pub(crate) async fn stored(&self, id: BodyId, record: BodyRecord) -> Result<BodyDecoder> {
        let key = self.inner.domains.open_body_key(record.header.domain, id, &record.header.key).await;
        let key = key.inspect_err(|error| self.inner.suspects.note(id, error))?;
        let mut starts = Vec::with_capacity(record.header.frames.len() + 1);
        starts.push(0);
        starts.extend(record.header.frames.iter().scan(0, |end, length| {
            *end += u64::from(*length);
            Some(*end)
        }));
        let disk_cache = self.inner.disk_cache.clone().filter(|_| !record.place.is_staged());
        Ok(BodyDecoder { header: record.header, place: record.place, starts, key, disk_cache })
    }

    /// Reads sealed octets of a body. Fails with `NotFound` if the body is no longer at this location.
    pub(crate) async fn sealed(&self, id: BodyId, place: &BodyLocation, range: Range<u64>) -> Result<Bytes> {
        let objects = &self.inner.objects;
        match place {
            BodyLocation::Inline(octets) => Ok(octets.slice(range.start as usize..range.end as usize)),
            BodyLocation::Pieces => pieces(&mut self.inner.db.begin(), id, range).await,
            BodyLocation::Segment(segment, offset) => {
                objects.get(ObjectName::Segment(*segment), offset + range.start..offset + range.end).await
            }
            BodyLocation::Object => {
                objects
                    .get(
                        ObjectName::Body(id),
                        SINGLE_BODY_OFFSET + range.start..SINGLE_BODY_OFFSET + range.end,
                    )
                    .await
            }
        }
    }
}

/// Reads sealed octets of a body that is stored in pieces. Fails with `NotFound` if pieces are missing.
async fn pieces(tx: &mut Transaction, id: BodyId, range: Range<u64>) -> Result<Bytes> {
    let piece = BODY_PIECE_OCTETS as u64;
    let first = range.start / piece;
    let end = u64::from(piece_count(range.end));
    let keys = KeyRange::new(BODY_PIECES.key(id, first as u32), BODY_PIECES.key(id, end as u32));
    let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
    let mut octets = BytesMut::with_capacity(((end - first) * piece) as usize);
    let mut reader = tx.range(keys, options);
    while let Some((_, value)) = reader.next().await? {
        octets.extend_from_slice(&value);
    }
    let skipped = (range.start - first * piece) as usize;
    let wanted = (range.end - range.start) as usize;
    if octets.len() < skipped + wanted {
        return Err(Error::NotFound(format!("staged pieces of body {id}").into()));
    }
    Ok(octets.freeze().slice(skipped..skipped + wanted))
}

impl BodyDecoder {
    /// Decrypts one frame, given its sealed octets.
    pub(crate) fn open_frame(&self, number: u32, sealed: &[u8]) -> Result<Frame> {
        let last = number as usize + 1 == self.header.frames.len();
        let octets = plain_octets(self.header.size, number);
        frame::open(&self.key, FrameNumber { number, last }, sealed, octets)
            .map(|plain| Frame { plain, last })
    }

    /// Returns the range of these frames in the sealed octets.
    pub(crate) fn sealed_range(&self, frames: Range<u32>) -> Range<u64> {
        self.starts[frames.start as usize]..self.starts[frames.end as usize]
    }

    /// Returns the numbers of all frames.
    pub(crate) fn frames(&self) -> Range<u32> {
        0..self.header.frames.len() as u32
    }

    /// Offers frames that were read from the bucket to the cache on the disk.
    pub(crate) fn offer_sealed(
        &self,
        id: BodyId,
        frames: Range<u32>,
        mut sealed: Bytes,
        reader: Option<AccountId>,
    ) {
        if let Some(cache) = &self.disk_cache {
            for number in frames {
                let frame = sealed.split_to(self.header.frames[number as usize] as usize);
                cache.offer(id, number, frame, reader);
            }
        }
    }

    /// Decrypts all frames. Fails with `Corrupt` if `sealed` does not hold the body's sealed octets.
    pub(crate) fn check(&self, sealed: &[u8]) -> Result<()> {
        self.frames().try_for_each(|number| {
            let range = self.sealed_range(number..number + 1);
            let frame = sealed.get(range.start as usize..range.end as usize);
            let frame = frame.ok_or(Error::Corrupt("truncated body".into()))?;
            self.open_frame(number, frame).map(drop)
        })
    }

    /// Decrypts a whole body, given its sealed octets.
    pub(crate) fn open_whole(&self, sealed: &[u8]) -> Result<Bytes> {
        let count = self.header.frames.len() as u32;
        if count == 1 {
            return Ok(self.open_frame(0, sealed)?.plain);
        }
        let mut whole = BytesMut::with_capacity(self.header.size as usize);
        for number in 0..count {
            let range = self.sealed_range(number..number + 1);
            whole.extend_from_slice(
                &self.open_frame(number, &sealed[range.start as usize..range.end as usize])?.plain,
            );
        }
        Ok(whole.freeze())
    }
}

#[boxed]
impl BodyReader {
    pub(crate) fn loaded_with(bodies: BodyStore, id: BodyId, octets: Bytes) -> Self {
        Self { bodies, id, content: Content::Loaded(octets) }
    }

    pub(crate) fn stored_with(bodies: BodyStore, id: BodyId, stored: Arc<BodyDecoder>) -> Self {
        Self { bodies, id, content: Content::Stored(stored) }
    }

    /// Returns the id of the body.
    pub fn id(&self) -> BodyId {
        self.id
    }

    /// Returns the length of the body in octets.
    pub fn len(&self) -> u64 {
        match &self.content {
            Content::Loaded(octets) => octets.len() as u64,
            Content::Stored(stored) => stored.header.size,
        }
    }

    /// Returns whether the body has no octets.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the whole body if it is already in memory.
    pub fn in_memory(&self) -> Option<&Bytes> {
        match &self.content {
            Content::Loaded(octets) => Some(octets),
            Content::Stored(_) => None,
        }
    }

    /// Streams the octets in the range, stopping early at the end of the body. Chunks have at most 64 KiB,
    /// unless the body is already in memory. Fails with `Corrupt` if the stored octets are damaged.
    pub fn read(&self, range: Range<u64>) -> BoxStream<'static, Result<Bytes>> {
        self.read_ahead(range, BODY_READ_AHEAD_OCTETS)
    }

    /// Like [`Self::read`], but reads at most `ahead_octets` ahead. The read-ahead is never less than 64 KiB
    /// or more than [`BODY_READ_AHEAD_OCTETS`].
    pub fn read_ahead(&self, range: Range<u64>, ahead_octets: u64) -> BoxStream<'static, Result<Bytes>> {
        let end = range.end.min(self.len());
        let range = range.start.min(end)..end;
        if range.is_empty() {
            return stream::empty().boxed();
        }
        match &self.content {
            Content::Loaded(octets) => {
                let octets = octets.slice(range.start as usize..range.end as usize);
                stream::once(async { Ok(octets) }).boxed()
            }
            Content::Stored(stored) => {
                let ahead_octets = ahead_octets.min(BODY_READ_AHEAD_OCTETS);
                let cursor =
                    RangeRead::new(self.bodies.clone(), self.id, stored.clone(), range, ahead_octets);
                stream::try_unfold(cursor, RangeRead::step).boxed()
            }
        }
    }

    /// Returns the octets in the range in one buffer, stopping early at the end of the body. Use this only
    /// for ranges that are known to be small.
    pub async fn read_all(&self, range: Range<u64>) -> Result<Bytes> {
        concat(self.read(range)).await
    }
}

/// Concatenates the chunks of a stream. A single chunk is not copied.
#[boxed]
pub async fn concat(mut chunks: BoxStream<'static, Result<Bytes>>) -> Result<Bytes> {
    let Some(first) = chunks.try_next().await? else { return Ok(Bytes::new()) };
    let Some(second) = chunks.try_next().await? else { return Ok(first) };
    let mut octets = BytesMut::from(&first[..]);
    octets.extend_from_slice(&second);
    while let Some(chunk) = chunks.try_next().await? {
        octets.extend_from_slice(&chunk);
    }
    Ok(octets.freeze())
}

/// State of reading a range.
struct RangeRead {
    bodies: BodyStore,
    id: BodyId,
    stored: Arc<BodyDecoder>,
    // The body's location when its record was last read.
    place: BodyLocation,
    range: Range<u64>,
    frames: Range<u32>,
    ready: VecDeque<Bytes>,
    // Maximum number of octets that one request may read ahead. The limit applies to both the sealed and the
    // decompressed length.
    ahead_octets: u64,
}

impl RangeRead {
    fn new(
        bodies: BodyStore,
        id: BodyId,
        stored: Arc<BodyDecoder>,
        range: Range<u64>,
        ahead_octets: u64,
    ) -> Self {
        let frame = FRAME_OCTETS as u64;
        let frames = (range.start / frame) as u32..range.end.div_ceil(frame) as u32;
        let place = stored.place.clone();
        let ready = VecDeque::new();
        Self { bodies, id, place, stored, range, frames, ready, ahead_octets }
    }

    async fn step(mut self) -> Result<Option<(Bytes, Self)>> {
        loop {
            if let Some(octets) = self.ready.pop_front() {
                return Ok(Some((octets, self)));
            }
            if self.frames.is_empty() {
                return Ok(None);
            }
            self.fill().await.inspect_err(|error| self.bodies.inner.suspects.note(self.id, error))?;
        }
    }

    /// Reads the next frame, and the following ones that fit into the same request.
    async fn fill(&mut self) -> Result<()> {
        let first = self.frames.start;
        if let Some(frame) = self.bodies.inner.cache.frame(self.id, first) {
            self.push(first, &frame.plain);
            return Ok(());
        }
        let mut until = first + 1;
        // The decompressed length is limited too, because frames that are read ahead are held decompressed,
        // and text can expand to hundreds of times its compressed length.
        while until < self.frames.end
            && u64::from(until - first) < self.ahead_octets / FRAME_OCTETS as u64
            && self.stored.starts[until as usize + 1] - self.stored.starts[first as usize]
                <= self.ahead_octets
            && !self.bodies.inner.cache.contains(self.id, until)
        {
            until += 1;
        }
        self.fill_from_disk(until).await;
        if self.frames.start > first {
            return Ok(());
        }
        let range = self.stored.sealed_range(first..until);
        let sealed = self.fetch(range.clone()).await?;
        for number in first..until {
            let frame = self.stored.sealed_range(number..number + 1);
            let at = (frame.start - range.start) as usize..(frame.end - range.start) as usize;
            let frame = self.stored.open_frame(number, &sealed[at])?;
            self.push(number, &frame.plain);
            self.bodies.inner.cache.insert(self.id, number, frame);
        }
        self.stored.offer_sealed(self.id, first..until, sealed, self.bodies.reader);
        Ok(())
    }

    /// Takes the next frames below `until` from the cache on the disk, as far as they are intact there.
    async fn fill_from_disk(&mut self, until: u32) {
        let Some(cache) = &self.stored.disk_cache else { return };
        let frames = self.frames.start..until;
        let cached = cache.read(vec![(self.id, frames.clone())], self.bodies.reader).await;
        for (number, sealed) in frames.zip(cached.into_iter().flatten()) {
            let Ok(frame) = self.stored.open_frame(number, &sealed) else { return };
            self.push(number, &frame.plain);
            self.bodies.inner.cache.insert(self.id, number, frame);
        }
    }

    /// Takes the plaintext of the next frame, and queues the part that is within the requested range.
    fn push(&mut self, number: u32, plain: &Bytes) {
        let start = u64::from(number) * FRAME_OCTETS as u64;
        let from = self.range.start.saturating_sub(start) as usize;
        let to = (self.range.end - start).min(plain.len() as u64) as usize;
        self.ready.push_back(plain.slice(from..to));
        self.frames.start = number + 1;
    }

    /// Reads sealed octets. If the body was moved meanwhile (packed, or its segment repacked), reads its
    /// record once more for the new location.
    async fn fetch(&mut self, range: Range<u64>) -> Result<Bytes> {
        match self.bodies.sealed(self.id, &self.place, range.clone()).await {
            Err(Error::NotFound(missing)) => {
                let record = self.bodies.record(&mut self.bodies.inner.db.begin(), self.id).await?;
                if record.place == self.place {
                    return Err(Error::Corrupt(format!("body {}: {missing} is missing", self.id).into()));
                }
                self.place = record.place;
                self.bodies.sealed(self.id, &self.place, range).await
            }
            sealed => sealed,
        }
    }
}
