//! Upload intents: records of uploads in progress, which let garbage collection find abandoned objects.

use sterna_storage_kv::Transaction;
use sterna_storage_types::Result;

use crate::objects::capabilities::ABANDONED_OBJECT_CLEANUP;
use crate::records::object_name::ObjectName;
use crate::records::pending_object::PendingObject;
use crate::records::tables::{
    GARBAGE_OCTETS, MULTIPART_UPLOADS, PENDING_OBJECTS, SEGMENT_COPIES, SEGMENTS, is_uploading,
};
use crate::store::BodyStore;

/// Guard for the stored record of an upload in progress. Dropping the guard marks the upload as abandoned,
/// unless the body or segment that was uploaded has already been committed.
pub(crate) struct UploadIntent {
    bodies: BodyStore,
    name: ObjectName,
}

impl UploadIntent {
    /// Commits the record of the upload. From now on garbage collection can find the object, whatever happens
    /// to the upload.
    pub(crate) async fn write(bodies: BodyStore, name: ObjectName) -> Result<Self> {
        let intend = bodies.inner.db.run_idempotent(async |tx| {
            let upload = PendingObject::Uploading(tx.now().await?);
            PENDING_OBJECTS.at(name).set(tx, &upload);
            Ok(())
        });
        intend.await?;
        Ok(Self { bodies, name })
    }
}

impl Drop for UploadIntent {
    fn drop(&mut self) {
        let bodies = self.bodies.clone();
        let name = self.name;
        // If no Tokio runtime is running, nothing can be committed. Garbage collection then abandons the
        // upload after the upload timeout.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        runtime.spawn(async move { bodies.abandon_or_leave(name).await });
    }
}

impl BodyStore {
    /// Abandons an upload that is not committed. Garbage collection then deletes its object.
    pub(crate) async fn abandon(&self, name: ObjectName) -> Result<()> {
        let run = self.inner.db.run_idempotent(async |tx| {
            let until = tx.now().await?.plus(ABANDONED_OBJECT_CLEANUP);
            if is_uploading(tx, name).await? {
                PENDING_OBJECTS.at(name).set(tx, &PendingObject::Abandoned(until));
                forget_copies(tx, name);
            }
            Ok(())
        });
        run.await
    }

    pub(crate) async fn abandon_or_leave(&self, name: ObjectName) {
        if let Err(error) = self.abandon(name).await {
            tracing::debug!(%error, "abandoning an upload failed, garbage collection retries it");
        }
    }
}

/// Removes the standbys' confirmations for an abandoned segment.
pub(crate) fn forget_copies(tx: &mut Transaction, name: ObjectName) {
    if let ObjectName::Segment(segment) = name {
        tx.clear_range(SEGMENT_COPIES.of(segment).range());
    }
}

/// Ends an upload that no further commit will use, and returns whether it is abandoned. A segment that a commit
/// has already used is kept, and only the record of its upload is removed.
pub(crate) async fn end_upload(tx: &mut Transaction, name: ObjectName) -> Result<bool> {
    if !is_uploading(tx, name).await? {
        return Ok(false);
    }
    if let ObjectName::Segment(segment) = name
        && SEGMENTS.at(segment).exists(tx).await?
    {
        PENDING_OBJECTS.at(name).clear(tx);
        MULTIPART_UPLOADS.at(name).clear(tx);
        forget_copies(tx, name);
        // Makes garbage collection check how much live data the segment contains.
        GARBAGE_OCTETS.at(segment).add(tx, 1);
        return Ok(false);
    }
    let until = tx.now().await?.plus(ABANDONED_OBJECT_CLEANUP);
    PENDING_OBJECTS.at(name).set(tx, &PendingObject::Abandoned(until));
    forget_copies(tx, name);
    Ok(true)
}
