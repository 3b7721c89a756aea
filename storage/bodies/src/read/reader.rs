//! An open body, of which ranges can be read.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use sterna_storage_types::{BodyId, Result, boxed};

use super::decoder::BodyDecoder;
use super::range::{RangeRead, STEP_OCTETS, StoredBody};
use crate::encryption::frame::FRAME_OCTETS;
use crate::frame_cache::Frame;
use crate::store::BodyStore;

/// Bodies are decrypted in frames of this many octets, so a read fetches the frames that it touches.
pub const BODY_FRAME_OCTETS: u64 = FRAME_OCTETS as u64;
/// Maximum octets that a body reader fetches in one request. The limit applies to both the compressed and the
/// decompressed size. A stalled reader holds this much memory, unless its caller grants more.
pub const BODY_READ_AHEAD_OCTETS: u64 = STEP_OCTETS;
/// Most octets that one download reads ahead from a bucket.
///
/// Past the limit: further requests to the bucket wait for the client.
pub const BODY_WINDOW_OCTETS: u64 = 8 << 20;

/// An open body. Cheap to clone, and readable as long as the body has a reference.
#[derive(Clone)]
pub struct BodyReader {
    id: BodyId,
    content: Content,
}

#[derive(Clone)]
enum Content {
    Loaded(Bytes),
    Stored(Arc<StoredBody>),
}

#[boxed]
impl BodyStore {
    /// Caches a body that has just been committed and is about to be read, if it is short. `octets` is the whole body.
    pub fn expect_read(&self, id: BodyId, octets: &[u8]) {
        if (1..FRAME_OCTETS).contains(&octets.len()) {
            self.inner.cache.insert(id, 0, Frame { plain: Bytes::copy_from_slice(octets), last: true });
        }
    }

    /// Opens a body. Fails with `NotFound` if it was deleted, or its domain's key was erased.
    pub async fn open_body(&self, id: BodyId) -> Result<BodyReader> {
        if let Some(octets) = self.inner.cache.whole(id) {
            return Ok(BodyReader::loaded_with(id, octets));
        }
        let record = self.record(&mut self.inner.db.begin(), id).await?;
        let stored = self.stored(id, record).await?;
        Ok(BodyReader::stored_with(self.clone(), id, Arc::new(stored)))
    }

    /// Like [`Self::open_body`], but does not use the cache on the disk, which would hide a damaged object.
    pub async fn open_original(&self, id: BodyId) -> Result<BodyReader> {
        let record = self.record(&mut self.inner.db.begin(), id).await?;
        let mut stored = self.stored(id, record).await?;
        stored.disk_cache = None;
        Ok(BodyReader::stored_with(self.clone(), id, Arc::new(stored)))
    }
}

#[boxed]
impl BodyReader {
    /// Creates a reader of octets in memory, which are those of the body `id` or its beginning.
    pub fn loaded_with(id: BodyId, octets: Bytes) -> Self {
        Self { id, content: Content::Loaded(octets) }
    }

    pub(crate) fn stored_with(bodies: BodyStore, id: BodyId, stored: Arc<BodyDecoder>) -> Self {
        Self::started_with(bodies, id, stored, Vec::new())
    }

    /// Creates a reader that has the plaintext of the body's first frames.
    pub(super) fn started_with(
        bodies: BodyStore,
        id: BodyId,
        stored: Arc<BodyDecoder>,
        start: Vec<Bytes>,
    ) -> Self {
        Self { id, content: Content::Stored(Arc::new(StoredBody::new(bodies, id, stored, start))) }
    }

    /// Returns the id of the body.
    pub fn id(&self) -> BodyId {
        self.id
    }

    /// Returns the length of the body in octets.
    pub fn len(&self) -> u64 {
        match &self.content {
            Content::Loaded(octets) => octets.len() as u64,
            Content::Stored(stored) => stored.decoder.header.size,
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

    /// Returns the most read-ahead that speeds up [`Self::read_ahead`], in octets.
    pub fn useful_ahead_octets(&self) -> u64 {
        match &self.content {
            Content::Loaded(_) => 0,
            Content::Stored(stored) if stored.is_remote() => BODY_WINDOW_OCTETS,
            Content::Stored(_) => BODY_READ_AHEAD_OCTETS,
        }
    }

    /// Streams the octets in the range, stopping early at the end of the body. Chunks have at most 64 KiB,
    /// unless the body is already in memory. Fails with `Corrupt` if the stored octets are damaged.
    pub fn read(&self, range: Range<u64>) -> BoxStream<'static, Result<Bytes>> {
        self.read_ahead(range, BODY_READ_AHEAD_OCTETS)
    }

    /// Like [`Self::read`], but reads at most `ahead_octets` ahead. The read-ahead is never less than 64 KiB
    /// or more than [`Self::useful_ahead_octets`]. Above [`BODY_READ_AHEAD_OCTETS`], requests overlap.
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
                let ahead_octets = ahead_octets.min(self.useful_ahead_octets());
                let cursor = RangeRead::new(stored.clone(), range, ahead_octets);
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
