//! Writes a body: compresses and encrypts a stream frame by frame, never holding a long body in memory. A
//! short body waits in memory for the caller's transaction. For a long body, the writer first commits an
//! upload intent (a record of the upload in progress), then uploads the body part by part to an object of its
//! own. If the object store is unavailable or no upload memory is free, a long body is stored in pieces in
//! the metadata instead, and the same upload intent lets garbage collection find these pieces if the body is
//! never committed.

use std::sync::Arc;

use bytes::Bytes;
use smallvec::SmallVec;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{BodyId, DomainId, Error, Result, Timestamp, boxed};

use super::intent::UploadIntent;
use super::object_upload::ObjectUpload;
use super::staged::StagedBody;
use crate::encryption::frame::{FRAME_OCTETS, Sealer};
use crate::encryption::keys::WrappedKey;
use crate::records::body::{BODY_OCTETS, BODY_PIECE_OCTETS, BodyLocation, BodyRecord, Header, Owner};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::{SINGLE_BODY_OFFSET, SegmentEntry};
use crate::records::tables::{BODY_PIECES, FALLBACK_OCTETS};
use crate::store::BodyStore;

/// Maximum pieces of a long body written in one transaction, to keep it below 1 MB.
pub(crate) const BODY_PIECES_BATCH: usize = 10;

#[boxed]
impl BodyStore {
    /// Starts writing a body, encrypted with the domain's key.
    pub fn writer(&self, domain: DomainId) -> BodyWriter {
        BodyWriter::new(self.clone(), domain)
    }

    /// Like [`Self::writer`], for a body with a known owner. If the body is long, the footer of its object
    /// lists that owner.
    pub fn writer_for(&self, domain: DomainId, owner: Owner) -> BodyWriter {
        BodyWriter { owner: Some(owner), ..self.writer(domain) }
    }

    /// Writes a complete body. If its upload fails because the object store becomes unavailable, writes the
    /// body again, this time to the metadata.
    pub async fn write(&self, domain: DomainId, octets: &[u8]) -> Result<StagedBody> {
        self.write_dated(domain, octets, Timestamp::now()).await
    }

    /// Like [`Self::write`], for mail that was accepted at `time`. The body's id begins with that time, from
    /// which a standby knows the age of the mail that it has not copied.
    pub async fn write_dated(&self, domain: DomainId, octets: &[u8], time: Timestamp) -> Result<StagedBody> {
        match self.write_once(domain, octets, time).await {
            Err(Error::Unavailable(reason)) if self.is_unavailable() => {
                tracing::debug!(%reason, "upload of a body failed, storing it in the metadata");
                self.write_once(domain, octets, time).await
            }
            written => written,
        }
    }

    async fn write_once(&self, domain: DomainId, octets: &[u8], time: Timestamp) -> Result<StagedBody> {
        let mut writer = BodyWriter { id: BodyId::new(time), ..self.writer(domain) };
        writer.write(octets).await?;
        writer.finish().await
    }
}

/// Writes one body. If it is dropped before [`BodyWriter::finish`], garbage collection deletes what was
/// written.
pub struct BodyWriter {
    bodies: BodyStore,
    id: BodyId,
    domain: DomainId,
    owner: Option<Owner>,
    /// Plaintext octets received so far.
    size: u64,
    // Plaintext of the frame that is not yet full. Invariant: at most FRAME_OCTETS.
    plain: Vec<u8>,
    sealing: Option<(Sealer, WrappedKey)>,
    frames: SmallVec<[u32; 2]>,
    // Sealed frames that are not yet sent to the sink.
    sealed: Vec<u8>,
    sink: Sink,
    intent: Option<UploadIntent>,
}

/// Destination of sealed frames.
enum Sink {
    /// The frames stay in memory until the caller's transaction stores them.
    Memory,
    /// An object that holds only this body.
    Object(ObjectUpload),
    /// Pieces in the metadata. Contains the number of pieces written so far.
    Pieces(u32),
}

#[boxed]
impl BodyWriter {
    fn new(bodies: BodyStore, domain: DomainId) -> Self {
        Self {
            bodies,
            id: BodyId::random(),
            domain,
            owner: None,
            size: 0,
            plain: Vec::new(),
            sealing: None,
            frames: SmallVec::new(),
            sealed: Vec::new(),
            sink: Sink::Memory,
            intent: None,
        }
    }

    /// Returns the plaintext octets received so far.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Writes the next octets. Fails with `TooLarge` if the body exceeds `BODY_OCTETS`. Fails with
    /// `Unavailable` or `DiskFull` if a long body cannot be stored anywhere at the moment. After an error the
    /// writer can only be dropped.
    pub async fn write(&mut self, mut octets: &[u8]) -> Result<()> {
        self.size += octets.len() as u64;
        if self.size > BODY_OCTETS {
            return Err(Error::TooLarge(format!("body of more than {BODY_OCTETS} octets").into()));
        }
        // Sealing must know whether a frame is the last frame. A full frame is therefore not sealed until
        // more octets follow.
        while self.plain.len() + octets.len() > FRAME_OCTETS {
            let (head, rest) = octets.split_at(FRAME_OCTETS - self.plain.len());
            octets = rest;
            if self.plain.is_empty() {
                self.seal(head, false).await?;
            } else {
                let mut frame = std::mem::take(&mut self.plain);
                frame.extend_from_slice(head);
                self.seal(&frame, false).await?;
                frame.clear();
                self.plain = frame;
            }
            self.choose_sink().await?;
            self.flush().await?;
        }
        self.plain.extend_from_slice(octets);
        Ok(())
    }

    /// Finishes the body and returns it for the commit. A long body is durable when this returns, but has no
    /// reference yet.
    pub async fn finish(mut self) -> Result<StagedBody> {
        let last = std::mem::take(&mut self.plain);
        self.seal(&last, true).await?;
        self.choose_sink().await?;
        let (_, key) = self.sealing.take().expect("the last frame was sealed");
        let frames = std::mem::take(&mut self.frames);
        let header = Header { domain: self.domain, key, size: self.size, frames };
        if let Sink::Object(_) = self.sink {
            self.flush().await?;
            self.finish_object(&header).await?;
        }
        if let Sink::Pieces(_) = self.sink {
            self.flush_pieces(0).await?;
        }
        let staged = match self.sink {
            Sink::Memory => self.in_memory(header).await,
            Sink::Object(_) => self.under_intent(BodyRecord { header, place: BodyLocation::Object }),
            Sink::Pieces(_) => self.under_intent(BodyRecord { header, place: BodyLocation::Pieces }),
        };
        Ok(staged)
    }

    async fn seal(&mut self, plain: &[u8], last: bool) -> Result<()> {
        if self.sealing.is_none() {
            let (key, wrapped) = self
                .bodies
                .inner
                .domains
                .new_body_key(&self.bodies.inner.objects, self.domain, self.id)
                .await?;
            self.sealing = Some((Sealer::new(key), wrapped));
        }
        let (sealer, _) = self.sealing.as_mut().expect("initialized above");
        self.frames.push(sealer.seal(plain, last, &mut self.sealed));
        if !last {
            // Yields to other tasks of this thread, because sealing a large body might otherwise never
            // suspend this task.
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }

    /// Once the body is too long for staging, commits the upload intent and starts the upload.
    async fn choose_sink(&mut self) -> Result<()> {
        let inner = &self.bodies.inner;
        if !matches!(self.sink, Sink::Memory) || self.size <= inner.config.staging_octets as u64 {
            return Ok(());
        }
        let name = ObjectName::Body(self.id);
        // The circuit breaker is checked before `ObjectUpload::begin` reserves memory. Otherwise, during an
        // outage, this upload would wait for memory that is held by stalled uploads.
        let upload = match inner.objects.allows_write() {
            true => ObjectUpload::begin(self.bodies.clone(), name).await.map(Some),
            false => Ok(None),
        };
        let upload = match upload {
            Err(Error::Overloaded(_)) => None,
            upload => upload?,
        };
        self.intent = Some(UploadIntent::write(self.bodies.clone(), name).await?);
        self.sink = Sink::Pieces(0);
        // The domain's key must reach the bucket before the body does, because the body could not be
        // recovered without the key.
        if let Some(upload) = upload
            && inner.domains.back_up(&inner.objects, self.domain).await.is_ok()
        {
            self.sink = Sink::Object(upload);
        }
        Ok(())
    }

    /// Sends the sealed octets to the sink once they fill an upload part or a batch of pieces.
    async fn flush(&mut self) -> Result<()> {
        if let Sink::Object(upload) = &mut self.sink {
            let sent = upload.push(&mut self.sealed).await;
            self.fall_back_to_metadata(sent).await?;
        }
        if let Sink::Pieces(_) = self.sink {
            self.flush_pieces(BODY_PIECES_BATCH * BODY_PIECE_OCTETS).await?;
        }
        Ok(())
    }

    async fn finish_object(&mut self, header: &Header) -> Result<()> {
        let Sink::Object(upload) = &mut self.sink else { return Ok(()) };
        let entry = SegmentEntry {
            id: self.id,
            offset: SINGLE_BODY_OFFSET,
            header: header.clone(),
            owners: self.owner.into_iter().collect(),
        };
        let finished = upload.finish(&mut self.sealed, &entry).await;
        self.fall_back_to_metadata(finished).await
    }

    /// Stores the body in pieces in the metadata if the upload failed before its first part was accepted.
    async fn fall_back_to_metadata(&mut self, sent: Result<()>) -> Result<()> {
        match (sent, &self.sink) {
            (Err(Error::Unavailable(reason)), Sink::Object(upload)) if !upload.has_begun() => {
                // Meaning: the bucket does not answer or refuses writes. Mail is accepted and needs space on
                // the disk.
                // Remedy: read the reason: [outage or wrong
                // setting](docs/operate/bucket.md#when-the-bucket-is-unavailable).
                tracing::warn!(body = %self.id, %reason, "object store unavailable, storing long body in the metadata");
                self.sink = Sink::Pieces(0);
                Ok(())
            }
            (sent, _) => sent,
        }
    }

    /// Writes the buffered sealed octets as pieces, until the buffer is empty or holds fewer than `keep`
    /// octets. Uses transactions of limited size.
    async fn flush_pieces(&mut self, keep: usize) -> Result<()> {
        let Sink::Pieces(written) = &mut self.sink else { return Ok(()) };
        let mut waiting = Bytes::from(std::mem::take(&mut self.sealed));
        while !waiting.is_empty() && waiting.len() >= keep {
            let batch = waiting.split_to(waiting.len().min(BODY_PIECES_BATCH * BODY_PIECE_OCTETS));
            let id = self.id;
            let from = *written;
            let most = self.bodies.inner.config.max_fallback_octets;
            let inner = &self.bodies.inner;
            inner.db.run_idempotent(async |tx| write_pieces(tx, id, from, &batch, most).await).await?;
            *written += batch.len().div_ceil(BODY_PIECE_OCTETS) as u32;
        }
        self.sealed = waiting.into();
        Ok(())
    }

    async fn in_memory(self, header: Header) -> StagedBody {
        let sealed = Bytes::from(self.sealed);
        let shared = self.bodies.upload_shared(self.id, &header, self.owner, &sealed).await;
        let (place, pieces) = if let Some(shared) = &shared {
            (BodyLocation::Segment(shared.segment, shared.offset), Vec::new())
        } else if sealed.len() <= BODY_PIECE_OCTETS {
            (BodyLocation::Inline(sealed.clone()), Vec::new())
        } else {
            let piece = |at| sealed.slice(at..sealed.len().min(at + BODY_PIECE_OCTETS));
            (BodyLocation::Pieces, (0..sealed.len()).step_by(BODY_PIECE_OCTETS).map(piece).collect())
        };
        let sealed_octets = header.sealed_octets();
        let record = BodyRecord { header, place }.encode();
        StagedBody {
            id: self.id,
            size: self.size,
            bodies: self.bodies,
            record,
            pieces,
            unpacked_octets: shared.is_none().then_some(sealed_octets),
            shared: shared.map(Arc::new),
            intent: None,
        }
    }

    fn under_intent(self, record: BodyRecord) -> StagedBody {
        let unpacked_octets = record.place.is_staged().then(|| record.header.sealed_octets());
        StagedBody {
            id: self.id,
            size: self.size,
            bodies: self.bodies,
            record: record.encode(),
            pieces: Vec::new(),
            unpacked_octets,
            intent: self.intent.map(Arc::new),
            shared: None,
        }
    }
}

async fn write_pieces(tx: &mut Transaction, id: BodyId, from: u32, batch: &Bytes, most: u64) -> Result<()> {
    let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
    let mut kept = 0;
    for (key, value) in tx.range(FALLBACK_OCTETS.all(), options).collect().await? {
        if key != FALLBACK_OCTETS.key(id) {
            kept += u64::from_be_bytes(value[..].try_into().unwrap_or_default());
        }
    }
    let own = u64::from(from) * BODY_PIECE_OCTETS as u64 + batch.len() as u64;
    if kept + own > most {
        return Err(Error::DiskFull(
            "cannot upload a long body, and long bodies in the metadata have reached the limit \
             bodies.away_octets"
                .into(),
        ));
    }
    FALLBACK_OCTETS.at(id).set(tx, &own);
    for (number, at) in (from..).zip((0..batch.len()).step_by(BODY_PIECE_OCTETS)) {
        tx.set(BODY_PIECES.key(id, number), batch.slice(at..batch.len().min(at + BODY_PIECE_OCTETS)));
    }
    Ok(())
}
