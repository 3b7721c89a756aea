//! Multipart upload of one object, one part at a time. Services keep the parts of an unfinished upload and
//! charge for them, although the parts appear in no object listing. Callers therefore get the upload's id,
//! with which any node can abort the upload.

use std::sync::Arc;

use futures::future::BoxFuture;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStoreExt, PutPayload};
use sterna_storage_types::{Result, boxed};

use super::client::ObjectClient;
use super::completion::Completion;
use super::error::{into_storage_error, is_retryable, lasting_refusal};
use crate::records::object_name::ObjectName;

/// A part that is being sent. Pass its result to [`MultipartWrite::sent`], because completing the upload
/// needs that result.
pub(crate) type Sending = BoxFuture<'static, Result<Option<PartId>>>;

/// An upload in progress. If it is dropped before completion, it must be aborted by its id.
pub(crate) struct MultipartWrite {
    objects: Arc<ObjectClient>,
    path: Path,
    octets: u64,
    handle: Handle,
}

enum Handle {
    /// The upload is identified by its id, which any process can use.
    ById { store: Arc<dyn MultipartStore>, id: String, next: usize, sent: Vec<PartId> },
    /// The upload is identified only by this handle. The local store removes the leftovers of an unfinished
    /// upload by itself.
    Local(Box<dyn MultipartUpload>),
}

#[boxed]
impl ObjectClient {
    /// Starts a multipart upload.
    pub(crate) async fn begin_parts(self: &Arc<Self>, name: ObjectName) -> Result<MultipartWrite> {
        self.ensure_owned().await?;
        self.ensure_mounted().await?;
        let path = self.at(&name.path());
        let handle = match &self.bucket.remote {
            Some(remote) => {
                let store = self.bucket.current_multipart(remote);
                let id = self.write(0, || create(store.clone(), path.clone())).await?;
                Handle::ById { id, store, next: 0, sent: Vec::new() }
            }
            None => Handle::Local(self.write(0, || self.store().put_multipart(&path)).await?),
        };
        Ok(MultipartWrite { objects: self.clone(), path, octets: 0, handle })
    }

    /// Aborts an upload that another process or an earlier run has started. Succeeds if there is no such
    /// upload.
    pub async fn abort_parts(&self, name: ObjectName, id: &[u8]) -> Result<()> {
        let Some(remote) = &self.bucket.remote else { return Ok(()) };
        self.ensure_owned().await?;
        let path = self.at(&name.path());
        let id = String::from_utf8_lossy(id).into_owned();
        let aborted = self.retried(0, || remote.multipart.abort_multipart(&path, &id)).await;
        match aborted {
            // Services report an unknown upload in many ways (not found, forbidden, bad request), so these
            // errors count as success. A real permission error then counts as success too, but does no harm:
            // the caller keeps the upload's id until it has also deleted the object. If the service rejects
            // the credentials, that deletion fails as well, and the id is kept.
            Err(error) if is_retryable(&error) && !is_unknown_upload(&error) => {
                Err(into_storage_error(error))
            }
            Err(error) if lasting_refusal(&error).is_some() => Err(into_storage_error(error)),
            _ => Ok(()),
        }
    }
}

/// Guards an upload from its creation until its id has reached the writer. If the writer has timed out
/// meanwhile, this guard aborts the upload, since nothing else knows the id.
struct UnclaimedUpload {
    store: Arc<dyn MultipartStore>,
    path: Path,
    id: Option<String>,
}

impl Drop for UnclaimedUpload {
    fn drop(&mut self) {
        let Some(id) = self.id.take() else { return };
        let store = self.store.clone();
        let path = std::mem::take(&mut self.path);
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        runtime.spawn(async move {
            if let Err(error) = store.abort_multipart(&path, &id).await {
                tracing::debug!(%error, object = %path, "cannot abort an upload whose creation timed out");
            }
        });
    }
}

/// Creates an upload. If the caller stops waiting, the upload is aborted as soon as its id arrives.
async fn create(store: Arc<dyn MultipartStore>, path: Path) -> object_store::Result<String> {
    let creating = tokio::spawn(async move {
        let id = store.create_multipart(&path).await?;
        Ok::<_, object_store::Error>(UnclaimedUpload { store, path, id: Some(id) })
    });
    let mut created = creating.await.map_err(|source| object_store::Error::JoinError { source })??;
    Ok(created.id.take().expect("the upload id is taken only here"))
}

fn is_unknown_upload(error: &object_store::Error) -> bool {
    let text = error.to_string();
    text.contains("NoSuchUpload") || text.contains("status code: 4")
}

impl MultipartWrite {
    /// Returns the id by which any process can abort the upload. Returns `None` for an upload to a folder,
    /// because no other process has to abort such an upload.
    pub(crate) fn id(&self) -> Option<&[u8]> {
        match &self.handle {
            Handle::ById { id, .. } => Some(id.as_bytes()),
            Handle::Local(_) => None,
        }
    }

    /// Sends the next part. The returned future must be awaited before the next call.
    pub(crate) fn send(&mut self, payload: PutPayload) -> Sending {
        let octets = payload.content_length() as u64;
        self.octets += octets;
        let objects = self.objects.clone();
        match &mut self.handle {
            Handle::ById { store, id, next, .. } => {
                let store = store.clone();
                let id = id.clone();
                let path = self.path.clone();
                let number = *next;
                *next += 1;
                Box::pin(async move {
                    let part = || store.put_part(&path, &id, number, payload.clone());
                    objects.write(octets, part).await.map(Some)
                })
            }
            Handle::Local(upload) => {
                let sending = upload.put_part(payload);
                Box::pin(async move { objects.record_write(sending.await).map(|()| None) })
            }
        }
    }

    /// Records a part that was sent.
    pub(crate) fn sent(&mut self, part: Option<PartId>) {
        if let (Handle::ById { sent, .. }, Some(part)) = (&mut self.handle, part) {
            sent.push(part);
        }
    }

    /// Completes the object. It is durable when this returns.
    pub(crate) async fn complete(&mut self) -> Result<()> {
        let objects = &self.objects;
        match &mut self.handle {
            Handle::Local(upload) => {
                objects.ensure_mounted().await?;
                objects.record_write(upload.complete().await)?;
                objects.ensure_mounted().await
            }
            Handle::ById { store, id, sent, .. } => {
                let completion = Completion {
                    objects,
                    store: &**store,
                    path: &self.path,
                    id,
                    parts: sent,
                    octets: self.octets,
                };
                objects.record_write(completion.run().await)
            }
        }
    }

    /// Aborts the upload. If that fails, garbage collection aborts it later.
    pub(crate) async fn abort(mut self) {
        let aborted = match &mut self.handle {
            Handle::ById { store, id, .. } => {
                let abort = store.abort_multipart(&self.path, id);
                self.objects.attempt(0, abort).await
            }
            Handle::Local(upload) => upload.abort().await,
        };
        if let Err(error) = aborted {
            tracing::debug!(%error, "aborting an upload failed, garbage collection retries it");
        }
    }
}
