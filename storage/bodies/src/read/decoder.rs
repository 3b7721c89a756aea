//! Finds the sealed frames of a body, and decrypts them.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use sterna_storage_kv::leader_call::REPLY_OCTETS;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, BodyId, Error, Result};

use crate::disk_cache::DiskCache;
use crate::encryption::frame;
use crate::encryption::frame::plain_octets;
use crate::encryption::keys::{BodyKey, FrameNumber};
use crate::frame_cache::Frame;
use crate::records::body::{BODY_PIECE_OCTETS, BodyLocation, BodyRecord, Header, piece_count};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::SINGLE_BODY_OFFSET;
use crate::records::tables::{BODIES, BODY_PIECES};
use crate::store::BodyStore;

/// Location of a body, and the key that decrypts it.
pub(crate) struct BodyDecoder {
    pub(crate) header: Header,
    pub(crate) place: BodyLocation,
    // Offset of each frame in the sealed octets, followed by the end offset of the last frame.
    starts: Vec<u64>,
    key: BodyKey,
    /// `None` if the body is in the metadata, or must be read from its object.
    pub(super) disk_cache: Option<Arc<DiskCache>>,
}

impl BodyStore {
    /// Reads the body's record in this transaction, without a conflict range.
    pub(crate) async fn record(&self, tx: &mut Transaction, id: BodyId) -> Result<BodyRecord> {
        let record =
            BODIES.at(id).get_snapshot(tx).await.inspect_err(|error| self.inner.suspects.note(id, error));
        record?.ok_or_else(|| Error::NotFound(format!("body {id}").into()))
    }

    /// Makes the reads of metadata that precede the reading of a whole body, for the reply to another node.
    pub async fn read_place(tx: &mut Transaction, id: BodyId) -> Result<()> {
        let Some(record) = BODIES.at(id).get_snapshot(tx).await? else { return Ok(()) };
        let octets: u64 = record.header.frames.iter().map(|length| u64::from(*length)).sum();
        if record.place == BodyLocation::Pieces && octets < REPLY_OCTETS as u64 {
            pieces(tx, id, 0..octets).await?;
        }
        Ok(())
    }

    /// Unwraps the body's key and computes the offsets of its frames.
    pub(crate) async fn stored(&self, id: BodyId, record: BodyRecord) -> Result<BodyDecoder> {
        let key = self.inner.domains.open_body_key(record.header.domain, id, &record.header.key).await;
        if matches!(key, Err(Error::Corrupt(_) | Error::NotFound(_))) {
            self.inner.suspects.add(id);
        }
        let key = key?;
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
        match (place, place_in_object(id, place)) {
            (_, Some((name, start))) => {
                self.inner.objects.get(name, start + range.start..start + range.end).await
            }
            (BodyLocation::Inline(octets), _) => Ok(octets.slice(range.start as usize..range.end as usize)),
            _ => pieces(&mut self.inner.db.begin(), id, range).await,
        }
    }
}

/// Returns the object that has a body, and the offset of the body in it. Returns `None` for a staged body.
pub(crate) fn place_in_object(id: BodyId, place: &BodyLocation) -> Option<(ObjectName, u64)> {
    match place {
        BodyLocation::Inline(_) | BodyLocation::Pieces => None,
        BodyLocation::Segment(segment, offset) => Some((ObjectName::Segment(*segment), *offset)),
        BodyLocation::Object => Some((ObjectName::Body(id), SINGLE_BODY_OFFSET)),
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

    /// Decrypts adjacent frames. `sealed` must have the length of their [`Self::sealed_range`].
    pub(super) fn open_frames(&self, frames: Range<u32>, sealed: &[u8]) -> Result<Vec<Frame>> {
        let mut rest = sealed;
        let open = |number: u32| {
            let (frame, after) = rest.split_at(self.header.frames[number as usize] as usize);
            rest = after;
            self.open_frame(number, frame)
        };
        frames.map(open).collect()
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
}
