//! A fully written body that is committed in the same transaction as its first owner, such as a message in a
//! mailbox.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{BodyId, Error, Result, boxed};

use super::intent::UploadIntent;
use crate::gathered_bodies::SharedPlace;
use crate::objects::capabilities::ABANDONED_OBJECT_CLEANUP;
use crate::records::body::Owner;
use crate::records::object_name::ObjectName;
use crate::records::pending_object::PendingObject;
use crate::records::staged_record::StagedRecord;
use crate::records::tables::{
    BODIES, BODY_PIECES, MULTIPART_UPLOADS, PENDING_OBJECTS, REFERENCES, SEGMENT_BODIES, SEGMENTS,
    STAGED_BODIES, is_uploading,
};
use crate::store::BodyStore;

/// A complete body, ready to be committed. Cheap to clone. If the last clone is dropped before the body is
/// committed, the body is abandoned, and the next garbage collection deletes it.
#[derive(Clone)]
pub struct StagedBody {
    /// Id of the body.
    pub id: BodyId,
    /// Length of the plaintext, in octets.
    pub size: u64,
    pub(super) bodies: BodyStore,
    pub(super) record: Bytes,
    pub(super) pieces: Vec<Bytes>,
    // Number of sealed octets that are still to be packed; `None` for a body in the object store.
    pub(super) unpacked_octets: Option<u64>,
    // Upload intent of a long body: the record of its upload in progress. Committing the body removes the
    // intent.
    pub(super) intent: Option<Arc<UploadIntent>>,
    // Set if the body is already in a segment.
    pub(super) shared: Option<Arc<SharedPlace>>,
}

/// A sealed body that consists only of metadata, so that another node can commit it.
#[derive(Serialize, Deserialize)]
pub struct PortableBody {
    id: BodyId,
    size: u64,
    record: Vec<u8>,
    pieces: Vec<Vec<u8>>,
    unpacked_octets: u64,
}

impl PortableBody {
    /// Returns the body, for a commit on this node.
    pub fn staged_in(&self, bodies: &BodyStore) -> StagedBody {
        StagedBody {
            id: self.id,
            size: self.size,
            bodies: bodies.clone(),
            record: Bytes::copy_from_slice(&self.record),
            pieces: self.pieces.iter().map(|piece| Bytes::copy_from_slice(piece)).collect(),
            unpacked_octets: Some(self.unpacked_octets),
            intent: None,
            shared: None,
        }
    }
}

impl std::fmt::Debug for StagedBody {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Staged").field("id", &self.id).field("size", &self.size).finish_non_exhaustive()
    }
}

#[boxed]
impl StagedBody {
    /// Writes the body's record, its staged octets and a reference for `owner` in `tx`. May be called again
    /// for another owner, or when the transaction is retried. Fails with `Invalid` if the upload was
    /// abandoned because it took longer than [`crate::BodyStoreConfig::upload_timeout`]: the body
    /// must be written again.
    pub async fn commit_into(&self, tx: &mut Transaction, owner: Owner) -> Result<()> {
        let key = BODIES.key(self.id);
        tx.read_ahead(|| {
            self.shared.iter().map(|shared| PENDING_OBJECTS.key(ObjectName::Segment(shared.segment)))
        });
        let is_stored = tx.get(&key).await?.is_some();
        REFERENCES.at(self.id, owner).set(tx, &());
        if is_stored {
            return Ok(());
        }
        if self.intent.is_some() {
            let name = ObjectName::Body(self.id);
            check_uploading(tx, name).await?;
            self.end_intent(tx, name).await?;
        }
        if let Some(shared) = &self.shared {
            check_uploading(tx, ObjectName::Segment(shared.segment)).await?;
            SEGMENTS.at(shared.segment).set(tx, &shared.record);
            SEGMENT_BODIES.at(shared.segment, self.id).set(tx, &shared.sealed_octets);
        }
        tx.set(key, self.record.clone());
        for (number, piece) in (0..).zip(&self.pieces) {
            BODY_PIECES.at(self.id, number).set(tx, piece);
        }
        if let Some(octets) = self.unpacked_octets {
            STAGED_BODIES.at(self.id).set(tx, &StagedRecord::new(octets, owner));
            self.bodies.inner.pack_hint.staged(self.id, octets);
        }
        Ok(())
    }

    async fn end_intent(&self, tx: &mut Transaction, name: ObjectName) -> Result<()> {
        if self.unpacked_octets.is_none() {
            MULTIPART_UPLOADS.at(name).clear(tx);
            PENDING_OBJECTS.at(name).clear(tx);
            return Ok(());
        }
        // The body was stored in pieces because the object store was unavailable. A request that was sent
        // before this fallback may still create the object, so the upload is recorded as abandoned.
        let until = tx.now().await?.plus(ABANDONED_OBJECT_CLEANUP);
        PENDING_OBJECTS.at(name).set(tx, &PendingObject::Abandoned(until));
        Ok(())
    }

    /// Returns the body for another node, unless it depends on an upload of this one.
    pub fn portable(&self) -> Option<PortableBody> {
        let unpacked_octets =
            self.unpacked_octets.filter(|_| self.intent.is_none() && self.shared.is_none())?;
        let pieces = self.pieces.iter().map(|piece| piece.to_vec()).collect();
        Some(PortableBody {
            id: self.id,
            size: self.size,
            record: self.record.to_vec(),
            pieces,
            unpacked_octets,
        })
    }

    /// Returns roughly how many octets [`StagedBody::commit_into`] adds to a transaction.
    pub fn staged_octets(&self) -> usize {
        const KEYS: usize = 200;
        KEYS + self.record.len() + self.pieces.iter().map(|piece| piece.len() + 32).sum::<usize>()
    }
}

async fn check_uploading(tx: &mut Transaction, name: ObjectName) -> Result<()> {
    match is_uploading(tx, name).await? {
        true => Ok(()),
        false => {
            Err(Error::Invalid("upload of the body took too long and was abandoned, write it again".into()))
        }
    }
}
