//! Tests of requests with damaged content that reach the target after the object was repaired and copied again.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use object_store::memory::InMemory;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{MultipartId, ObjectStore, ObjectStoreExt, PutPayload, PutResult};
use parking_lot::Mutex;
use sterna_storage_bodies::objects::{ObjectClient, TransferRate};
use sterna_storage_bodies::testing::faults::{Faulty, Switch};
use sterna_storage_bodies::testing::{Fixture, noise, owner};
use sterna_storage_bodies::{Bucket, ObjectName};
use sterna_storage_types::Result;

use crate::backup::recorded_copier::{BACKUP_TARGET, BACKUP_WHOLE_OCTETS, CopyOutcome, RecordedCopier};

const LONG: usize = 300_000;

/// Holds back the first request that completes an upload, and lets it fail.
struct DelayedCompletion {
    inner: Arc<InMemory>,
    held: Mutex<Option<(MultipartId, Vec<PartId>)>>,
}

#[async_trait]
impl MultipartStore for DelayedCompletion {
    async fn create_multipart(&self, path: &Path) -> object_store::Result<MultipartId> {
        self.inner.create_multipart(path).await
    }

    async fn put_part(
        &self,
        path: &Path,
        id: &MultipartId,
        number: usize,
        data: PutPayload,
    ) -> object_store::Result<PartId> {
        self.inner.put_part(path, id, number, data).await
    }

    async fn complete_multipart(
        &self,
        path: &Path,
        id: &MultipartId,
        parts: Vec<PartId>,
    ) -> object_store::Result<PutResult> {
        if self.held.lock().get_or_insert_with(|| (id.clone(), parts.clone())).0 == *id {
            return Err(object_store::Error::Generic { store: "delayed", source: "no answer".into() });
        }
        self.inner.complete_multipart(path, id, parts).await
    }

    async fn abort_multipart(&self, path: &Path, id: &MultipartId) -> object_store::Result<()> {
        self.inner.abort_multipart(path, id).await
    }
}

/// One long body, and a copier to a service that records its writes.
struct Setup {
    source: Fixture,
    name: ObjectName,
    sound: Bytes,
    target: Arc<InMemory>,
    switch: Arc<Switch>,
    uploads: Arc<DelayedCompletion>,
    copier: RecordedCopier,
}

async fn content(store: &dyn ObjectStore, name: ObjectName) -> Bytes {
    store.get(&name.path()).await.expect("an object").bytes().await.expect("reads")
}

impl Setup {
    async fn new(octets: usize) -> Self {
        let source = Fixture::new().await;
        let name = ObjectName::Body(source.put(&noise(1, octets), owner(1)).await);
        let sound = content(&*source.objects, name).await;
        let target = Arc::new(InMemory::new());
        let switch = Arc::new(Switch { writes: Mutex::new(Some(Vec::new())), ..Switch::default() });
        let uploads = Arc::new(DelayedCompletion { inner: target.clone(), held: Mutex::default() });
        let service = Arc::new(Faulty { inner: target.clone(), switch: switch.clone() });
        let copier = RecordedCopier::new(
            ObjectClient::new(source.objects.clone().into(), Duration::ZERO, None),
            ObjectClient::new(Bucket::stand_in(service, uploads.clone()), Duration::ZERO, None),
            TransferRate::default(),
            source.db.clone(),
            BACKUP_TARGET,
        );
        Self { source, name, sound, target, switch, uploads, copier }
    }

    /// Returns the object with a flipped bit at this offset.
    fn flipped(&self, offset: usize) -> Bytes {
        let mut damaged = self.sound.to_vec();
        damaged[offset] ^= 1;
        damaged.into()
    }

    /// Gives the source this content, and copies it.
    async fn copy(&self, original: &Bytes) -> Result<CopyOutcome> {
        self.source.objects.put(&self.name.path(), original.clone().into()).await.expect("written");
        self.copier.copy(self.name, None, &self.source.bodies).await
    }

    async fn copy_damaged(&self, damaged: &Bytes) {
        assert!(matches!(self.copy(damaged).await, Ok(CopyOutcome::Damaged { .. })));
        assert!(content(&*self.target, self.name).await == damaged, "what is left of the object is saved");
    }

    async fn copy_repaired(&self) {
        assert!(matches!(self.copy(&self.sound).await, Ok(CopyOutcome::Sound(_))));
    }

    async fn has_sound_copy(&self) -> bool {
        content(&*self.target, self.name).await == self.sound
    }
}

#[tokio::test]
async fn delayed_damaged_write_leaves_repaired_copy() {
    let setup = Setup::new(LONG).await;
    // The first write creates the copy. The second replaces it, because its body is readable.
    setup.copy_damaged(&setup.sound.slice(..LONG / 2)).await;
    setup.copy_damaged(&setup.flipped(setup.sound.len() - 1)).await;
    let delayed = setup.switch.writes.lock().take().expect("recorded");
    assert_eq!(delayed.len(), 2);
    setup.copy_repaired().await;
    for (path, payload, options) in delayed {
        let outcome = setup.target.put_opts(&path, payload, options).await;
        assert!(setup.has_sound_copy().await, "the delayed write gave {outcome:?}");
    }
}

#[tokio::test]
async fn delayed_damaged_upload_leaves_repaired_copy() {
    let setup = Setup::new(BACKUP_WHOLE_OCTETS as usize).await;
    assert!(setup.copy(&setup.flipped(1000)).await.is_err(), "the completion got no answer");
    let (id, parts) = setup.uploads.held.lock().clone().expect("a completion");
    setup.copy_repaired().await;
    let outcome = setup.target.complete_multipart(&setup.name.path(), &id, parts).await;
    assert!(setup.has_sound_copy().await, "the delayed completion gave {outcome:?}");
}

#[tokio::test]
async fn damaged_object_is_saved_without_conditional_writes() {
    let setup = Setup::new(LONG).await;
    setup.switch.refuses_conditions.store(true, Ordering::SeqCst);
    setup.copy_damaged(&setup.sound.slice(..LONG / 2)).await;
    setup.copy_damaged(&setup.flipped(setup.sound.len() - 1)).await;
    setup.copy_repaired().await;
    assert!(setup.has_sound_copy().await);
}
