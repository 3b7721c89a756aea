//! Tests that a bucket has the required features before the first body is written there. The test writes
//! temporary objects to the bucket. Conditional writes are tested and reported, but not required.

use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt;
use object_store::path::Path;
use object_store::{Error as E, ObjectStoreExt, PutMode, PutOptions};
use sterna_storage_types::{BodyId, Error, Result, Timestamp, boxed};

use super::bucket::RemoteBucket;
use super::client::ObjectClient;
use super::completion::Completion;
use super::error::{into_storage_error, is_retryable, lasting_refusal, with_remedy};

/// How long the deletion of an abandoned upload's object is repeated. One deletion is not enough, because an
/// upload request that timed out may still create the object afterwards.
pub(crate) const ABANDONED_OBJECT_CLEANUP: Duration = Duration::from_secs(24 * 60 * 60);

/// Folder of the test objects.
const FOLDER: &str = "check";
/// Length of the parts in the test: the minimum that S3 allows.
const PART_OCTETS: usize = 5 << 20;

/// Result of a create-only write to an existing object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConditionalPut {
    /// The write fails, as it should.
    Honoured,
    /// The write overwrites the object.
    Ignored,
    /// The service does not support such writes, or the request has failed.
    Refused,
}

/// Result of testing a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketReport {
    /// Display name of the bucket.
    pub bucket: String,
    /// How the service handles create-only writes. Nothing depends on this result.
    pub conditional_put: ConditionalPut,
}

/// Why a step failed. After a `Fault` the bucket stays in use for the requests that it accepts.
enum Failure {
    Fault(E),
    Lacks(String),
}

impl From<E> for Failure {
    fn from(error: E) -> Self {
        if is_retryable(&error) || lasting_refusal(&error).is_some() {
            Self::Fault(error)
        } else {
            Self::Lacks(with_remedy(&error))
        }
    }
}

fn must(holds: bool, what: &str) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(Failure::Lacks(what.to_owned())) }
}

#[boxed]
impl ObjectClient {
    /// Checks the bucket's owner and features. Fails with `Invalid` for a problem that only an operator can
    /// fix, and with `Unavailable` if the check must be retried later. Returns `None` for a folder, because a
    /// folder has all required features and is not tested.
    pub async fn check(&self) -> Result<Option<BucketReport>> {
        self.verify_owner().await?;
        let Some(remote) = &self.bucket.remote else { return Ok(None) };
        let folder = Path::from(FOLDER).join(BodyId::random().to_string());
        let trial = CapabilityTest { objects: self, folder: self.at(&folder), remote };
        let tried = trial.run().await;
        trial.tidy().await;
        match tried {
            Ok(conditional_put) => {
                self.guard.tried(Ok(()));
                Ok(Some(BucketReport { bucket: remote.name.clone(), conditional_put }))
            }
            Err((_, Failure::Fault(error))) => Err(into_storage_error(error)),
            Err((step, Failure::Lacks(what))) => {
                let reason = format!(
                    "{} cannot be used for message bodies: the test failed at \"{step}\": {what}",
                    remote.name
                );
                self.guard.tried(Err(&reason));
                Err(Error::Invalid(reason.into()))
            }
        }
    }
}

/// One run of the test, which writes its own test objects.
struct CapabilityTest<'a> {
    objects: &'a ObjectClient,
    folder: Path,
    remote: &'a RemoteBucket,
}

impl CapabilityTest<'_> {
    async fn run(&self) -> Result<ConditionalPut, (&'static str, Failure)> {
        let named = |step| move |failure| (step, failure);
        self.writes().await.map_err(named("writing"))?;
        self.reads().await.map_err(named("reading what was written"))?;
        self.lists().await.map_err(named("listing"))?;
        self.overwrites().await.map_err(named("overwriting"))?;
        self.uploads().await.map_err(named("uploading in parts"))?;
        let conditional_put = self.conditional().await;
        self.deletes().await.map_err(named("deleting"))?;
        Ok(conditional_put)
    }

    fn one(&self) -> Path {
        self.folder.clone().join("one")
    }

    fn parts(&self) -> Path {
        self.folder.clone().join("parts")
    }

    async fn put(&self, octets: &'static [u8]) -> Result<(), Failure> {
        let path = self.one();
        let payload = Bytes::from_static(octets);
        self.objects.retried(0, || self.objects.store().put(&path, payload.clone().into())).await?;
        Ok(())
    }

    async fn writes(&self) -> Result<(), Failure> {
        self.put(b"0123456789").await
    }

    async fn whole(&self, path: &Path, octets: u64) -> Result<Bytes, Failure> {
        let read = || async { self.objects.store().get(path).await?.bytes().await };
        Ok(self.objects.retried(octets, read).await?)
    }

    async fn reads(&self) -> Result<(), Failure> {
        let path = self.one();
        must(self.whole(&path, 0).await? == b"0123456789"[..], "different octets came back")?;
        let range = self.objects.retried(0, || self.objects.store().get_range(&path, 3..7)).await?;
        must(range == b"3456"[..], "a range came back with different octets")?;
        must(self.objects.size_at(&path).await? == Some(10), "the object's size is reported incorrectly")?;
        let absent = self.objects.size_at(&self.folder.clone().join("absent")).await?;
        must(absent.is_none(), "an object that was never written is reported to exist")
    }

    async fn lists(&self) -> Result<(), Failure> {
        let list = || self.objects.store().list(Some(&self.folder)).try_collect::<Vec<_>>();
        let listed = self.objects.retried(0, list).await?;
        let found = listed.iter().any(|meta| meta.location == self.one() && meta.size == 10);
        must(found, "an object that was just written is missing from the listing")?;
        must(listed.len() == 1, "objects outside the requested prefix are listed")
    }

    async fn overwrites(&self) -> Result<(), Failure> {
        self.put(b"other").await?;
        must(self.whole(&self.one(), 0).await? == b"other"[..], "the old octets came back")
    }

    async fn uploads(&self) -> Result<(), Failure> {
        let objects = self.objects;
        let path = self.parts();
        let multipart = objects.bucket.current_multipart(self.remote);
        let store = &*multipart;
        let id = objects.retried(0, || store.create_multipart(&path)).await?;
        let mut sent = Vec::new();
        for (number, part) in
            [Bytes::from(vec![b'a'; PART_OCTETS]), Bytes::from_static(b"b")].iter().enumerate()
        {
            let send = || store.put_part(&path, &id, number, part.clone().into());
            sent.push(objects.retried(part.len() as u64, send).await?);
        }
        let octets = PART_OCTETS as u64 + 1;
        Completion { objects, store, path: &path, id: &id, parts: &sent, octets }.run().await?;
        must(objects.size_at(&path).await? == Some(octets), "the object's size is reported incorrectly")?;
        let end = objects.retried(0, || objects.store().get_range(&path, octets - 2..octets)).await?;
        must(end == b"ab"[..], "the parts came back in the wrong order")
    }

    /// Makes one attempt. Services refuse it in many ways, and nothing depends on the result.
    async fn conditional(&self) -> ConditionalPut {
        let path = self.one();
        let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
        let create = self.objects.store().put_opts(&path, Bytes::from_static(b"again").into(), options);
        match self.objects.attempt(0, create).await {
            Ok(_) => ConditionalPut::Ignored,
            Err(E::AlreadyExists { .. } | E::Precondition { .. }) => ConditionalPut::Honoured,
            Err(_) => ConditionalPut::Refused,
        }
    }

    async fn deletes(&self) -> Result<(), Failure> {
        for path in [self.one(), self.parts()] {
            self.objects.delete_at(&path).await?;
            must(self.objects.size_at(&path).await?.is_none(), "a deleted object still exists")?;
        }
        Ok(())
    }

    /// Deletes the objects of this test. Also deletes leftovers of interrupted tests once they are more than
    /// a day old.
    async fn tidy(&self) {
        let now = Timestamp::now().as_millis();
        let all = self.objects.at(&Path::from(FOLDER));
        let tidied = async {
            let listed: Vec<_> = self.objects.store().list(Some(&all)).try_collect().await?;
            for meta in listed {
                let age = now - meta.last_modified.timestamp_millis();
                let is_own = meta.location.prefix_matches(&self.folder);
                if is_own || age > ABANDONED_OBJECT_CLEANUP.as_millis() as i64 {
                    self.objects.delete_at(&meta.location).await?;
                }
            }
            Ok::<_, E>(())
        };
        if let Err(error) = tidied.await {
            tracing::debug!(%error, "deleting test objects from the bucket failed, the next check retries");
        }
    }
}
