//! Writes a body again under its id, from another copy of its text. All messages and queue entries that refer
//! to the body can then be read again.

use futures::TryStreamExt;
use sterna_storage_kv::Transaction;
use sterna_storage_kv::damage_record::Place;
use sterna_storage_types::{BodyId, DomainId, Error, Result, boxed};

use super::records::object_name::ObjectName;
use super::write::object_upload::ObjectUpload;
use crate::damage::in_metadata;
use crate::encryption::frame::{FRAME_OCTETS, Sealer, frame_count};
use crate::gc::unreferenced::schedule_deletion;
use crate::packing::pack::{clear_location, owners};
use crate::records::body::{BodyLocation, BodyRecord, Header, SegmentId, SegmentRecord};
use crate::records::segment_format::{MAGIC, SINGLE_BODY_OFFSET, SegmentEntry, encode_footer};
use crate::records::tables::{
    BODIES, MULTIPART_UPLOADS, PENDING_OBJECTS, SEGMENT_BODIES, SEGMENT_COPIES, SEGMENTS, is_uploading,
};
use crate::store::BodyStore;

#[boxed]
impl BodyStore {
    /// Reads a body, and returns whether its octets or its key are missing or damaged. A deleted body is not damaged.
    pub async fn is_damaged(&self, id: BodyId) -> Result<bool> {
        let read =
            async { self.open_original(id).await?.read(0..u64::MAX).try_for_each(async |_| Ok(())).await };
        match read.await {
            Ok(()) => Ok(false),
            Err(Error::NotFound(_)) => match BODIES.at(id).get_snapshot(&mut self.inner.db.begin()).await? {
                Some(record) => self.lacks_key(id, &record.header).await,
                None => Ok(false),
            },
            Err(Error::Corrupt(_)) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Replaces the stored octets of a body by `text`, which must be the body's plaintext. The body gets a
    /// new key and a segment of its own, because neither keys nor names of objects may be used twice. Fails
    /// with `NotFound` if the body was deleted, and with `Invalid` if `text` has another length.
    pub async fn rewrite(&self, id: BodyId, text: &[u8]) -> Result<()> {
        let domain = self.key_domain(id).await?;
        self.rewrite_for(domain, id, text).await
    }

    /// Returns the domain whose key a body needs. Fails with `NotFound` if the body was deleted.
    pub async fn key_domain(&self, id: BodyId) -> Result<DomainId> {
        Ok(self.record(&mut self.inner.db.begin(), id).await?.header.domain)
    }

    /// Like [`Self::rewrite`], with the key of `domain`.
    pub async fn rewrite_for(&self, domain: DomainId, id: BodyId, text: &[u8]) -> Result<()> {
        let size = self.record(&mut self.inner.db.begin(), id).await?.header.size;
        if size != text.len() as u64 {
            return Err(Error::Invalid(format!("body {id} has {size} octets, not {}", text.len()).into()));
        }
        let owners = owners(&mut self.inner.db.begin(), id).await?;
        let (key, wrapped) = self.inner.domains.new_body_key(&self.inner.objects, domain, id).await?;
        let write = |_, mut upload: ObjectUpload| async move {
            let mut header = Header { domain, key: wrapped, size, frames: Default::default() };
            let mut sealer = Sealer::new(key);
            let mut sealed = Vec::new();
            let count = frame_count(size);
            for number in 0..count {
                let frame = &text[number * FRAME_OCTETS..text.len().min((number + 1) * FRAME_OCTETS)];
                header.frames.push(sealer.seal(frame, number + 1 == count, &mut sealed));
                upload.push(&mut sealed).await?;
                tokio::task::coop::consume_budget().await;
            }
            let entry = SegmentEntry { id, offset: SINGLE_BODY_OFFSET, header, owners };
            upload.finish(&mut sealed, &entry).await?;
            Ok(entry)
        };
        self.move_to_own_segment(domain, write).await?;
        self.damage_record().resolve(Place::Bodies, &in_metadata(id)).await
    }
}

impl BodyStore {
    /// Gives a body of `domain` a new segment. `write` uploads the body to it, and returns its entry.
    pub(crate) async fn move_to_own_segment<F: Future<Output = Result<SegmentEntry>>>(
        &self,
        domain: DomainId,
        write: impl FnOnce(SegmentId, ObjectUpload) -> F,
    ) -> Result<()> {
        self.back_up_key(domain).await?;
        let segment = self.intend_segment().await?;
        let upload = async {
            let upload = ObjectUpload::begin(self.clone(), ObjectName::Segment(segment)).await?;
            let entry = write(segment, upload).await?;
            self.inner.db.run(async |tx| self.point_to(tx, segment, &entry).await).await
        };
        let written = Box::pin(upload).await;
        if written.is_err() {
            self.abandon_or_leave(ObjectName::Segment(segment)).await;
        }
        written
    }

    /// Gives up the location in a body's record. An object of its own is kept for the deletion delay.
    pub(crate) async fn leave_location(
        &self,
        tx: &mut Transaction,
        id: BodyId,
        former: &BodyRecord,
    ) -> Result<()> {
        clear_location(tx, id, former);
        if former.place == BodyLocation::Object {
            schedule_deletion(tx, ObjectName::Body(id)).await?;
        }
        Ok(())
    }

    /// Changes the body's record to the new segment, and gives up the body's former location.
    pub(crate) async fn point_to(
        &self,
        tx: &mut Transaction,
        segment: SegmentId,
        entry: &SegmentEntry,
    ) -> Result<()> {
        let id = entry.id;
        let name = ObjectName::Segment(segment);
        if !is_uploading(tx, name).await? {
            return Err(Error::Unavailable("the upload took too long, and was abandoned".into()));
        }
        let former =
            BODIES.at(id).get(tx).await?.ok_or_else(|| Error::NotFound(format!("body {id}").into()))?;
        self.leave_location(tx, id, &former).await?;
        let body_octets = entry.header.sealed_octets();
        let octets = (MAGIC.len() + encode_footer(std::iter::once(entry)).len()) as u64 + body_octets;
        let place = BodyLocation::Segment(segment, entry.offset);
        BODIES.at(id).set(tx, &BodyRecord { header: entry.header.clone(), place });
        SEGMENTS.at(segment).set(tx, &SegmentRecord { octets, body_octets, group: None });
        SEGMENT_BODIES.at(segment, id).set(tx, &body_octets);
        PENDING_OBJECTS.at(name).clear(tx);
        MULTIPART_UPLOADS.at(name).clear(tx);
        tx.clear_range(SEGMENT_COPIES.of(segment).range());
        Ok(())
    }
}
