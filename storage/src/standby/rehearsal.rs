//! Rehearses a promotion on a running standby: opens the stores that the node would open after a promotion,
//! without changing anything.

use std::sync::Arc;

use futures::TryStreamExt;

use super::body_copy::is_copied;
use super::missing::{MissingBodies, missing_bodies};
use crate::bodies::{BodyStore, BodyStoreConfig, Bucket, body_after};
use crate::kv::{Database, LocalReplica, read_replica};
use crate::limits::{REHEARSED_BODIES, REHEARSED_CACHE_OCTETS};
use crate::types::{BodyId, Secret};
use crate::{Error, Result};

/// What a promotion would start with.
pub struct RehearsedData<'a> {
    /// This node's replica of the metadata.
    pub metadata: Arc<dyn LocalReplica>,
    /// The bucket that the node would use.
    pub bucket: Bucket,
    /// Records of what was copied to `bucket`; `None` if `bucket` is the primary region's bucket.
    pub records: Option<&'a Database>,
    /// Decrypts the bodies.
    pub cluster_key: Secret<[u8; 32]>,
}

/// Result of a rehearsal.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Rehearsal {
    /// Messages that would lack their bodies; `None` if the node would use the primary region's bucket.
    pub missing: Option<MissingBodies>,
    /// Number of randomly chosen bodies that were read and decrypted.
    pub read_bodies: u64,
    /// The chosen bodies that could not be read, each with the reason.
    pub damaged: Vec<(BodyId, String)>,
}

/// Compares metadata and bodies, and reads some bodies. Fails with `Unavailable` if the bucket does not
/// answer.
pub async fn rehearse(data: RehearsedData<'_>) -> Result<Rehearsal> {
    let RehearsedData { metadata, bucket, records, cluster_key } = data;
    let database = read_replica(metadata);
    let mut result = Rehearsal::default();
    if let Some(records) = records {
        result.missing = Some(missing_bodies(&mut database.begin(), records).await?);
    }
    let settings = BodyStoreConfig { cache_octets: REHEARSED_CACHE_OCTETS, ..BodyStoreConfig::default() };
    let bodies = BodyStore::open_copy(database.clone(), bucket, cluster_key, settings).await?;
    for _ in 0..REHEARSED_BODIES {
        let Some((id, object)) = body_after(&mut database.begin(), BodyId::random()).await? else { continue };
        // Skip bodies that are not copied yet, because `missing_bodies` has counted them.
        if let (Some(records), Some(object)) = (records, object)
            && !is_copied(records, object).await?
        {
            continue;
        }
        result.read_bodies += 1;
        let read =
            async { bodies.open_body(id).await?.read(0..u64::MAX).try_for_each(async |_| Ok(())).await };
        match read.await {
            Ok(()) => {}
            Err(error @ (Error::Unavailable(_) | Error::Closed)) => return Err(error),
            Err(error) => {
                // The body may have been deleted or packed meanwhile.
                let now = body_after(&mut database.begin(), id).await?;
                if now == Some((id, object)) {
                    result.damaged.push((id, error.to_string()));
                }
            }
        }
    }
    Ok(result)
}
