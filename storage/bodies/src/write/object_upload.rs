//! Streams one object to the object store: in one request if it fits into one part, otherwise as a multipart
//! upload that sends one part while the next one fills.

use bytes::Bytes;
use object_store::PutPayload;
use sterna_storage_types::{Error, Result};
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinHandle;

use crate::objects::{MultipartWrite, Sending};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::{MAGIC, SegmentEntry, encode_footer};
use crate::records::tables::MULTIPART_UPLOADS;
use crate::store::BodyStore;

/// Task that sends a part.
type Sent = JoinHandle<<Sending as Future>::Output>;

/// Upload of one object. If it is dropped before completion, it is aborted and recorded as abandoned.
pub(crate) struct ObjectUpload {
    bodies: BodyStore,
    name: ObjectName,
    parts: Option<MultipartWrite>,
    sent: Option<Sent>,
    _memory: OwnedSemaphorePermit,
}

impl ObjectUpload {
    /// Reserves the memory that an upload needs. Fails with `Overloaded` if no memory is free within the
    /// retry timeout.
    pub(crate) async fn begin(bodies: BodyStore, name: ObjectName) -> Result<Self> {
        let config = &bodies.inner.config;
        let octets = u32::try_from(config.part_octets * 2).unwrap_or(u32::MAX);
        let wanted = bodies.inner.upload_memory.clone().acquire_many_owned(octets);
        let memory = match tokio::time::timeout(config.retry_timeout, wanted).await {
            Ok(Ok(memory)) => memory,
            Ok(Err(_)) => return Err(Error::Closed),
            Err(_) => {
                return Err(Error::Overloaded("too many uploads of long bodies are in progress".into()));
            }
        };
        Ok(Self { bodies, name, parts: None, sent: None, _memory: memory })
    }

    /// Returns whether the object store has accepted the first part. After that, the writer can no longer
    /// fall back to storing the body in the metadata.
    pub(crate) fn has_begun(&self) -> bool {
        self.parts.is_some()
    }

    /// Sends all complete parts and leaves the rest in `sealed`. If the first part fails, `sealed` is
    /// unchanged.
    pub(crate) async fn push(&mut self, sealed: &mut Vec<u8>) -> Result<()> {
        let part = self.bodies.inner.config.part_octets;
        if self.parts.is_none() {
            let first = part.saturating_sub(MAGIC.len()).max(1);
            if sealed.len() < first {
                return Ok(());
            }
            self.send_first(sealed, first).await?;
        }
        while sealed.len() >= part {
            let rest = sealed.split_off(part);
            let full = std::mem::replace(sealed, rest);
            self.send(PutPayload::from(full)).await?;
        }
        Ok(())
    }

    /// Sends the first part and waits until it is accepted. Until then the body can still be stored in the
    /// metadata instead.
    async fn send_first(&mut self, sealed: &mut Vec<u8>, first: usize) -> Result<()> {
        let mut parts = self.bodies.inner.objects.begin_parts(self.name).await?;
        let head = Bytes::copy_from_slice(&sealed[..first]);
        let payload = PutPayload::from_iter([Bytes::from_static(MAGIC), head]);
        let id = parts.id().map(Bytes::copy_from_slice);
        let sent = match self.bodies.remember_parts(self.name, id).await {
            Ok(()) => parts.send(payload).await,
            Err(error) => Err(error),
        };
        match sent {
            Ok(part) => parts.sent(part),
            Err(error) => {
                parts.abort().await;
                return Err(error);
            }
        }
        sealed.drain(..first);
        self.parts = Some(parts);
        Ok(())
    }

    async fn send(&mut self, payload: PutPayload) -> Result<()> {
        self.wait_sent().await?;
        let parts = self.parts.as_mut().expect("the upload has begun");
        self.sent = Some(tokio::spawn(parts.send(payload)));
        Ok(())
    }

    async fn wait_sent(&mut self) -> Result<()> {
        let Some(sent) = self.sent.take() else { return Ok(()) };
        let part = sent.await.map_err(|error| Error::Unavailable(error.to_string().into()))??;
        self.parts.as_mut().expect("the upload has begun").sent(part);
        Ok(())
    }

    /// Sends the remaining octets and the footer. The object is durable when this returns. Cloudflare R2
    /// requires that all parts but the last have the same length, and that the last one is not longer.
    pub(crate) async fn finish(&mut self, sealed: &mut Vec<u8>, entry: &SegmentEntry) -> Result<()> {
        let footer = Bytes::from(encode_footer(std::iter::once(entry)));
        if self.parts.is_none() {
            let whole = Bytes::from(std::mem::take(sealed));
            let payload = PutPayload::from_iter([Bytes::from_static(MAGIC), whole.clone(), footer]);
            let put = self.bodies.inner.objects.put(self.name, payload).await;
            if put.is_err() {
                // The writer may still store the body in the metadata.
                *sealed = Vec::from(whole);
            }
            return put;
        }
        sealed.extend_from_slice(&footer);
        self.push(sealed).await?;
        if !sealed.is_empty() {
            self.send(PutPayload::from(std::mem::take(sealed))).await?;
        }
        self.wait_sent().await?;
        self.parts.as_mut().expect("the upload has begun").complete().await?;
        self.parts = None;
        Ok(())
    }
}

impl Drop for ObjectUpload {
    fn drop(&mut self) {
        let Some(parts) = self.parts.take() else { return };
        let bodies = self.bodies.clone();
        let name = self.name;
        let sent = self.sent.take();
        // If no Tokio runtime is running, nothing can be sent. Garbage collection then abandons the upload
        // after the upload timeout.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        runtime.spawn(async move {
            if let Some(sent) = sent {
                sent.abort();
            }
            parts.abort().await;
            bodies.abandon_or_leave(name).await;
        });
    }
}

impl BodyStore {
    /// Commits the id of a multipart upload before its first part is sent, so that the upload can be aborted
    /// after a crash.
    async fn remember_parts(&self, name: ObjectName, id: Option<Bytes>) -> Result<()> {
        let Some(id) = id else { return Ok(()) };
        let key = MULTIPART_UPLOADS.key(name);
        let run = self.inner.db.run_idempotent(async |tx| {
            tx.set(key.clone(), id.clone());
            Ok(())
        });
        run.await
    }
}
