//! Copies immutable objects from one bucket to another, in parts and at a limited rate, and verifies each
//! copy by reading it back. Migration and backup use this module. The caller selects the objects and records
//! which ones were copied.

use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::{Either, select};
use object_store::PutPayload;
use sterna_storage_types::{Error, Result, boxed};

use super::client::ObjectClient;
use super::conditional::ObjectVersion;
use super::transfer_rate::TransferRate;
use crate::records::object_name::ObjectName;

/// Size of the parts in which a migration reads and uploads objects, in octets. S3 requires at least 5 MiB.
/// Each running copy holds two parts in memory.
pub const MIGRATION_PART_OCTETS: u64 = 5 << 20;

/// Identifies which of the two buckets caused a copy to fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopySide {
    /// The bucket from which objects are read.
    Source,
    /// The bucket to which objects are written.
    Target,
}

/// Result of a copy. An error includes the bucket in which it occurred.
pub type CopyResult<T> = Result<T, (CopySide, Error)>;

/// Where [`ObjectCopier::look_up`] has found an object, and its length there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// The target has it, and perhaps the source too.
    InTarget(u64),
    /// The target lacks it.
    InSource(u64),
    /// Both lack it.
    Nowhere,
}

/// What the authentication has found of the content that is written.
#[derive(Debug, Clone)]
pub enum Integrity {
    /// It may replace any copy.
    Sound,
    /// It is written only while the target has this version, or none. So even a late request replaces no sound copy.
    Damaged(Option<ObjectVersion>),
}

/// Copies objects between two buckets.
pub struct ObjectCopier {
    /// The bucket that is read.
    pub source: Arc<ObjectClient>,
    /// The bucket that is written.
    pub target: Arc<ObjectClient>,
    /// Largest object that is copied with one request, in octets. Larger objects use a multipart upload.
    pub whole_octets: u64,
    /// Limits the rate of reading and writing.
    pub rate: TransferRate,
}

#[boxed]
impl ObjectCopier {
    /// Asks both buckets for an object at once. Waits for the source only if the target lacks the object. If
    /// `source_octets` is given, the source is assumed to have it.
    pub async fn look_up(&self, name: ObjectName, source_octets: Option<u64>) -> CopyResult<Presence> {
        let in_target = pin!(self.target.size(name));
        let in_source = pin!(async {
            if source_octets.is_some() { Ok(source_octets) } else { self.source.size(name).await }
        });
        let (present, stored) = match select(in_target, in_source).await {
            Either::Left((Ok(None), in_source)) => (Ok(None), in_source.await),
            Either::Left((present, _)) => (present, Ok(None)),
            Either::Right((stored, in_target)) => (in_target.await, stored),
        };
        match present.map_err(|error| (CopySide::Target, error))? {
            Some(octets) => Ok(Presence::InTarget(octets)),
            None => Ok(stored
                .map_err(|error| (CopySide::Source, error))?
                .map_or(Presence::Nowhere, Presence::InSource)),
        }
    }

    /// Copies an object of length `octets` and reads the copy back. Returns the hash of its content. Fails
    /// with `NotFound` on the source side if the object was deleted after it was listed. Fails with `Corrupt`
    /// if the copy differs. The callback `record_upload` must store the id of a multipart upload, so that a
    /// later run can abort the upload if this copy is interrupted.
    pub async fn copy<F: Future<Output = Result<()>>>(
        &self,
        name: ObjectName,
        octets: u64,
        record_upload: impl Fn(Bytes) -> F,
    ) -> CopyResult<blake3::Hash> {
        let hash = self.write(name, octets, record_upload).await?;
        compare(name, hash, self.hash_of_start(CopySide::Target, name, octets).await).map(|()| hash)
    }

    /// Reads an object of length `octets` from the source with one request.
    pub async fn read_whole(&self, name: ObjectName, octets: u64) -> CopyResult<Bytes> {
        self.read(CopySide::Source, name, 0..octets).await
    }

    /// Writes content that was authenticated and has this hash, and reads it back. Fails with `Corrupt` if the copy
    /// differs. Returns whether the content was written.
    pub async fn write_authenticated(
        &self,
        name: ObjectName,
        content: Bytes,
        hash: blake3::Hash,
        integrity: Integrity,
    ) -> CopyResult<bool> {
        let octets = content.len() as u64;
        let put = match integrity {
            Integrity::Sound => self.target.put(name, content.into()).await.map(|()| true),
            Integrity::Damaged(replaced) => {
                self.target.put_unless_changed(name, content.into(), replaced).await
            }
        };
        if !put.map_err(|error| (CopySide::Target, error))? {
            return Ok(false);
        }
        let read = self.read(CopySide::Target, name, 0..octets).await;
        compare(name, hash, read.map(|copy| blake3::hash(&copy))).map(|()| true)
    }

    /// Like [`Self::copy`], for a caller that reads the copy back by itself.
    pub async fn write<F: Future<Output = Result<()>>>(
        &self,
        name: ObjectName,
        octets: u64,
        record_upload: impl Fn(Bytes) -> F,
    ) -> CopyResult<blake3::Hash> {
        match octets <= self.whole_octets {
            true => self.copy_whole(name, octets).await,
            false => self.copy_parts(name, octets, record_upload).await,
        }
    }

    /// Copies the first `stored` octets of a truncated object, and fills it up to `octets` with zeros. The copy has
    /// the length that the metadata expects, and its lost bodies fail their authentication.
    pub async fn copy_truncated(&self, name: ObjectName, stored: u64, octets: u64) -> CopyResult<()> {
        let start = self.read(CopySide::Source, name, 0..stored).await?;
        let zeros = Bytes::from(vec![0; octets.saturating_sub(stored) as usize]);
        let put = self.target.put(name, PutPayload::from_iter([start, zeros])).await;
        put.map_err(|error| (CopySide::Target, error))
    }

    async fn copy_whole(&self, name: ObjectName, octets: u64) -> CopyResult<blake3::Hash> {
        let whole = self.read_whole(name, octets).await?;
        let hash = blake3::hash(&whole);
        let put = self.target.put(name, PutPayload::from(whole)).await;
        put.map(|()| hash).map_err(|error| (CopySide::Target, error))
    }

    async fn copy_parts<F: Future<Output = Result<()>>>(
        &self,
        name: ObjectName,
        octets: u64,
        record_upload: impl Fn(Bytes) -> F,
    ) -> CopyResult<blake3::Hash> {
        let at_target = |error| (CopySide::Target, error);
        let mut upload = self.target.begin_parts(name).await.map_err(at_target)?;
        if let Some(id) = upload.id() {
            record_upload(Bytes::copy_from_slice(id)).await.map_err(at_target)?;
        }
        let mut hasher = blake3::Hasher::new();
        for range in parts(octets) {
            let part = self.read(CopySide::Source, name, range).await?;
            hasher.update(&part);
            let sent = upload.send(PutPayload::from(part)).await;
            upload.sent(sent.map_err(at_target)?);
        }
        upload.complete().await.map_err(at_target)?;
        Ok(hasher.finalize())
    }

    /// Returns the hash of an object's content. Fails with `Corrupt` if the object does not have the expected
    /// length.
    pub async fn hash(&self, side: CopySide, name: ObjectName, octets: u64) -> CopyResult<blake3::Hash> {
        let size = self.client(side).size(name).await.map_err(|error| (side, error))?;
        if size != Some(octets) {
            let found = size.map_or("is missing".to_owned(), |size| format!("has {size} octets"));
            let text = format!("object {} {found}, expected {octets} octets", name.path());
            return Err((side, Error::Corrupt(text.into())));
        }
        self.hash_of_start(side, name, octets).await
    }

    async fn hash_of_start(&self, side: CopySide, name: ObjectName, octets: u64) -> CopyResult<blake3::Hash> {
        let mut hasher = blake3::Hasher::new();
        for range in parts(octets) {
            hasher.update(&self.read(side, name, range).await?);
        }
        Ok(hasher.finalize())
    }

    async fn read(&self, side: CopySide, name: ObjectName, range: Range<u64>) -> CopyResult<Bytes> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        self.rate.wait_for(range.end - range.start).await;
        self.client(side).get(name, range).await.map_err(|error| (side, error))
    }

    fn client(&self, side: CopySide) -> &ObjectClient {
        match side {
            CopySide::Source => &self.source,
            CopySide::Target => &self.target,
        }
    }
}

/// Fails unless the hash of a copy that was read back is `hash`.
fn compare(name: ObjectName, hash: blake3::Hash, read: CopyResult<blake3::Hash>) -> CopyResult<()> {
    match read {
        Ok(read) if read == hash => Ok(()),
        Ok(_) | Err((_, Error::NotFound(_))) => {
            let text = format!("the copy of {} differs from the source when read back", name.path());
            Err((CopySide::Target, Error::Corrupt(text.into())))
        }
        Err(error) => Err(error),
    }
}

/// Returns the ranges in which an object is read.
fn parts(octets: u64) -> impl Iterator<Item = Range<u64>> {
    (0..octets.div_ceil(MIGRATION_PART_OCTETS))
        .map(move |number| number * MIGRATION_PART_OCTETS..octets.min((number + 1) * MIGRATION_PART_OCTETS))
}
