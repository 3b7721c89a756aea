//! Recovers bodies after the metadata was lost, using only the object store and the cluster key. The objects
//! record each body's owners at the time of packing, so later changes to the messages cannot be recovered.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use sterna_storage_kv::key_ring::PlainKey;
use sterna_storage_types::{BodyId, ClusterKey, DomainId, Error, Result};

use super::authenticate::read_footer;
use super::encryption::frame::{self, plain_octets};
use super::encryption::keys::{BodyKey, open_with_any};
use super::objects::{Bucket, ObjectClient, ObjectWindow, TransferRate};
use super::records::body::Owner;
use super::records::object_name::ObjectName;
use super::records::segment_format::{PlacedFrame, SegmentEntry};
use super::records::wrapped_keys::{DOMAIN_KEY_COPY_OCTETS, WrappedKeys};

/// An object store that is read without its metadata.
pub struct BucketRecovery {
    objects: Arc<ObjectClient>,
    domains: HashMap<DomainId, Vec<PlainKey>>,
}

/// A body that can be recovered.
pub struct RecoverableBody {
    name: ObjectName,
    entry: SegmentEntry,
}

impl RecoverableBody {
    /// Returns the id of the body.
    pub fn id(&self) -> BodyId {
        self.entry.id
    }

    /// Returns the domain of the body.
    pub fn domain(&self) -> DomainId {
        self.entry.header.domain
    }

    /// Returns the length of the body in octets.
    pub fn size(&self) -> u64 {
        self.entry.header.size
    }

    /// Returns the owners that the body had when it was packed. Empty if the object was written before the
    /// body's record was committed, because the body had no owners yet.
    pub fn owners(&self) -> &[Owner] {
        &self.entry.owners
    }
}

impl BucketRecovery {
    /// Reads the domain keys. Fails with `Corrupt` if they were wrapped with another cluster key.
    pub async fn open(bucket: impl Into<Bucket>, cluster_key: &ClusterKey) -> Result<Self> {
        let objects = ObjectClient::new(bucket.into(), Duration::from_secs(10), None);
        let mut domains = HashMap::new();
        let mut listed = objects.list(ObjectName::FOLDERS[2]);
        while let Some((path, size)) = listed.try_next().await? {
            let Some(name) = ObjectName::from_path(&path) else { continue };
            if size > DOMAIN_KEY_COPY_OCTETS {
                return Err(Error::Corrupt(format!("object {path} has a wrong length").into()));
            }
            let (domain, wrapped) = WrappedKeys::decode_copy(&objects.get(name, 0..size).await?)?;
            domains.insert(domain, wrapped.open(cluster_key, domain)?);
        }
        drop(listed);
        Ok(Self { objects, domains })
    }

    /// Streams one list of bodies per object. The objects come in no particular order. An object with a
    /// damaged footer yields an error, and the stream continues. A body that was moved to another object may
    /// be returned twice.
    pub fn objects(&self) -> impl Stream<Item = Result<Vec<RecoverableBody>>> + Send + '_ {
        let listed = stream::iter(&ObjectName::FOLDERS[..2]).flat_map(|folder| self.objects.list(folder));
        listed
            .try_filter_map(async |(path, size)| Ok(ObjectName::from_path(&path).map(|name| (name, size))))
            .and_then(async |(name, size)| {
                let entries = footer(&self.objects, name, size).await?;
                Ok(entries.into_iter().map(|entry| RecoverableBody { name, entry }).collect())
            })
    }

    /// Reads a body frame by frame. Fails with `NotFound` if its domain's key was erased.
    pub async fn read(
        &self,
        body: &RecoverableBody,
        mut each: impl FnMut(Bytes) -> Result<()>,
    ) -> Result<()> {
        let SegmentEntry { id, header, .. } = &body.entry;
        let no_key = || Error::NotFound(format!("key of domain {}", header.domain).into());
        let domain = self.domains.get(&header.domain).ok_or_else(no_key)?;
        let key: BodyKey = open_with_any(domain, *id, &header.key)?;
        for PlacedFrame { number, range } in body.entry.frames() {
            let sealed = self.objects.get(body.name, range).await?;
            each(frame::open(&key, number, &sealed, plain_octets(header.size, number.number))?)?;
        }
        Ok(())
    }
}

/// Reads the footer of an object.
pub(super) async fn footer(objects: &ObjectClient, name: ObjectName, size: u64) -> Result<Vec<SegmentEntry>> {
    let rate = TransferRate::default();
    let mut window = ObjectWindow::new(objects, name, size, &rate).without_read_ahead();
    Ok(read_footer(&mut window).await??.entries)
}
