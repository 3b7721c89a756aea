//! Multipart uploads, on a service that may be slow.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use object_store::memory::InMemory;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{MultipartId, PutPayload, PutResult, Result};
use parking_lot::Mutex;
use sterna_storage_types::Error;
use tokio::time::Instant;

use super::{NAME, ONE, bucket, objects};
use crate::objects::{Bucket, ObjectClient};

#[tokio::test]
async fn multipart_upload_completes_or_leaves_nothing() {
    let bucket = bucket("p");
    let objects = objects(&bucket, ONE);
    let mut parts = objects.begin_parts(NAME).await.expect("begun");
    for part in ["ab", "cd", "e"] {
        let sent = parts.send(part.into()).await.expect("sent");
        parts.sent(sent);
    }
    assert_eq!(objects.size(NAME).await.expect("reads"), None);
    parts.complete().await.expect("completed");
    assert_eq!(objects.get(NAME, 1..5).await.expect("read"), "bcde");
    parts.complete().await.expect("succeeds again, as after a lost response");
    let given_up = objects.begin_parts(NAME).await.expect("begun");
    let id = given_up.id().expect("a remote upload has an id").to_owned();
    drop(given_up);
    objects.abort_parts(NAME, &id).await.expect("aborted");
}

/// A service that answers after a configured delay.
#[derive(Debug, Default)]
struct SlowService {
    inner: InMemory,
    creation_ms: AtomicU64,
    completion_ms: AtomicU64,
    /// Number of upcoming completion requests that the service will never answer.
    lost: AtomicU64,
    open: Mutex<BTreeSet<MultipartId>>,
}

#[async_trait]
impl MultipartStore for SlowService {
    async fn create_multipart(&self, path: &Path) -> Result<MultipartId> {
        let id = self.inner.create_multipart(path).await?;
        self.open.lock().insert(id.clone());
        tokio::time::sleep(Duration::from_millis(self.creation_ms.load(Ordering::SeqCst))).await;
        Ok(id)
    }

    async fn put_part(&self, path: &Path, id: &MultipartId, at: usize, data: PutPayload) -> Result<PartId> {
        self.inner.put_part(path, id, at, data).await
    }

    async fn complete_multipart(
        &self,
        path: &Path,
        id: &MultipartId,
        parts: Vec<PartId>,
    ) -> Result<PutResult> {
        let is_lost = self.lost.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |lost| lost.checked_sub(1));
        if is_lost.is_ok() {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(Duration::from_millis(self.completion_ms.load(Ordering::SeqCst))).await;
        let completed = self.inner.complete_multipart(path, id, parts).await?;
        self.open.lock().remove(id);
        Ok(completed)
    }

    async fn abort_multipart(&self, path: &Path, id: &MultipartId) -> Result<()> {
        self.inner.abort_multipart(path, id).await?;
        self.open.lock().remove(id);
        Ok(())
    }
}

/// Timeout of each request.
const TIMEOUT: Duration = Duration::from_millis(50);

fn slow_service() -> (Arc<SlowService>, Arc<ObjectClient>) {
    let service = Arc::<SlowService>::default();
    let mut bucket: Bucket = bucket("");
    let remote = bucket.remote.as_mut().expect("a remote bucket");
    (remote.multipart, remote.timeout) = (service.clone(), TIMEOUT);
    (service, objects(&bucket, ONE))
}

/// Uploads an object; returns how long its completion took.
async fn completion(objects: &Arc<ObjectClient>) -> sterna_storage_types::Result<Duration> {
    let mut parts = objects.begin_parts(NAME).await?;
    let sent = parts.send("ab".into()).await?;
    parts.sent(sent);
    let begun = Instant::now();
    parts.complete().await?;
    Ok(begun.elapsed())
}

#[tokio::test]
async fn completion_may_outlast_timeout() {
    let (service, objects) = slow_service();
    service.completion_ms.store(1000, Ordering::SeqCst);
    let took = completion(&objects).await.expect("completed");
    assert!(took >= Duration::from_secs(1), "{took:?}");
}

#[tokio::test]
async fn lost_completion_is_repeated() {
    let (service, objects) = slow_service();
    service.lost.store(2, Ordering::SeqCst);
    completion(&objects).await.expect("completed");
    assert_eq!(service.lost.load(Ordering::SeqCst), 0);
}

#[tokio::test]
async fn upload_created_after_timeout_is_aborted() {
    let (service, objects) = slow_service();
    service.creation_ms.store(500, Ordering::SeqCst);
    let refused = completion(&objects).await;
    assert!(matches!(refused, Err(Error::Unavailable(_))), "{refused:?}");
    assert_eq!(service.open.lock().len(), 1);
    let aborted = async {
        while !service.open.lock().is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), aborted).await.expect("aborted once its id arrived");
}
