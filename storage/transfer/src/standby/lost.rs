//! Decides whether the primary region's bucket has lost an object, as after the promotion of a standby that had not
//! copied it. Waiting for such an object protects nothing. The finding deletes nothing and confirms no held mail,
//! and it lasts only until the object is back.

use std::sync::Arc;

use sterna_storage_bodies::objects::{ExpectedOwner, ObjectClient};
use sterna_storage_bodies::{ObjectName, naming_key, object_named_by};
use sterna_storage_kv::Database;
use sterna_storage_types::{Error, Result};

use super::other_standbys::BEGUN;
use crate::backup::CopiedObject;

/// A standby's record of a lost object. Other standbys and earlier releases take it for an unfinished copy.
pub(super) const LOST: CopiedObject = CopiedObject { octets: u64::MAX, hash: BEGUN };

/// Like [`LOST`], for an object that fails its authentication in the primary region's bucket.
pub(super) const DAMAGED: CopiedObject = CopiedObject { octets: u64::MAX - 1, hash: BEGUN };

/// Lost objects that are looked up in parallel.
const LOOKUP_CONCURRENCY: usize = 32;

/// The primary region's bucket.
pub(super) struct PrimaryBucket {
    pub(super) objects: Arc<ObjectClient>,
    /// The metadata as read through the primary region.
    pub(super) metadata: Database,
}

impl PrimaryBucket {
    /// Returns whether the object is found, and no shorter than `metadata` says. A bucket that is unmounted or
    /// gone finds none.
    pub(super) async fn has(&self, metadata: &Database, name: ObjectName) -> Result<bool> {
        let Some(stored) = self.objects.size(name).await? else { return Ok(false) };
        Ok(recorded_octets(metadata, name).await?.is_none_or(|octets| stored >= octets))
    }

    /// Returns those of the objects that the bucket has. The others are certainly not there: fails unless the
    /// primary region answers, and the bucket has its marker both before and after the lookups.
    pub(super) async fn existing(&self, names: &[ObjectName]) -> Result<Vec<ObjectName>> {
        let mut existing = Vec::new();
        for batch in names.chunks(LOOKUP_CONCURRENCY) {
            self.check_marker().await?;
            let lookups: Vec<_> = batch.iter().map(|name| self.has(&self.metadata, *name)).collect();
            let found = futures::future::try_join_all(lookups).await?;
            self.check_marker().await?;
            existing.extend(batch.iter().zip(found).filter_map(|(name, is_found)| is_found.then_some(*name)));
        }
        Ok(existing)
    }

    /// Fails unless the bucket has the marker that the primary region expects.
    pub(super) async fn check_marker(&self) -> Result<()> {
        let expected = ExpectedOwner::known(&mut self.metadata.begin()).await?;
        let bucket = self.objects.bucket();
        match expected.zip(bucket.owner().await?) {
            Some((expected, found)) if expected.cluster.0 == found => Ok(()),
            _ => Err(Error::Unavailable(format!("{} lacks the ownership marker", bucket.name()).into())),
        }
    }
}

/// Returns the length of an object if the metadata records it, as it does for segments.
pub(super) async fn recorded_octets(metadata: &Database, name: ObjectName) -> Result<Option<u64>> {
    let key = naming_key(name);
    let Some(value) = metadata.begin().get_snapshot(&key).await? else { return Ok(None) };
    Ok(object_named_by(&key, &value)?.and_then(|(_, octets)| octets))
}

/// Returns whether the metadata places bodies in the object. It does so only after the object's upload.
pub(super) async fn is_needed(metadata: &Database, name: ObjectName) -> Result<bool> {
    let key = naming_key(name);
    let Some(value) = metadata.begin().get_snapshot(&key).await? else { return Ok(false) };
    Ok(object_named_by(&key, &value)?.is_some())
}
