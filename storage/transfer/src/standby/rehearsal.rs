//! Rehearses a promotion on a running standby: opens the stores that the node would open after a promotion,
//! without changing anything.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::TryStreamExt;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig, Bucket, body_after, last_body};
use sterna_storage_kv::{Database, LocalReplica, Transaction, read_replica};
use sterna_storage_types::{BodyId, ClusterKey, Error, Result, boxed};

use super::body_copy::is_copied;
use super::former::REHEARSED_CACHE_OCTETS;
use super::missing::{MissingBodies, missing_bodies};

/// Number of randomly chosen bodies that are read when the promotion of a standby is rehearsed.
const REHEARSED_BODIES: usize = 50;

/// What a promotion would start with.
pub struct RehearsedData<'a> {
    /// This node's replica of the metadata.
    pub metadata: Arc<dyn LocalReplica>,
    /// The bucket that the node would use.
    pub bucket: Bucket,
    /// Records of what was copied to `bucket`; `None` if `bucket` is the primary region's bucket.
    pub records: Option<&'a Database>,
    /// Decrypts the bodies.
    pub cluster_key: ClusterKey,
}

/// Result of a rehearsal.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Rehearsal {
    /// Messages that would lack their bodies; `None` if the node would use the primary region's bucket.
    pub missing: Option<MissingBodies>,
    /// Whether the metadata refers to any body.
    pub has_bodies: bool,
    /// Number of randomly chosen bodies that were read and decrypted.
    pub read_bodies: u64,
    /// The chosen bodies that could not be read, each with the reason.
    pub damaged: Vec<(BodyId, String)>,
}

/// Compares metadata and bodies, and reads some bodies. Fails with `Unavailable` if the bucket does not
/// answer.
#[boxed]
pub async fn rehearse(data: RehearsedData<'_>) -> Result<Rehearsal> {
    let RehearsedData { metadata, bucket, records, cluster_key } = data;
    let database = read_replica(metadata);
    let mut result = Rehearsal::default();
    if let Some(records) = records {
        result.missing = Some(missing_bodies(&mut database.begin(), records).await?);
    }
    let settings = BodyStoreConfig { cache_octets: REHEARSED_CACHE_OCTETS, ..BodyStoreConfig::default() };
    let bodies = BodyStore::open_copy(database.clone(), bucket, cluster_key, settings).await?;
    let sample = sample(&mut database.begin()).await?;
    result.has_bodies = !sample.is_empty();
    for (id, object) in sample {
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

/// Chooses [`REHEARSED_BODIES`] different bodies, or all if there are fewer. Ids begin with a time, so each
/// choice starts at a random id between the first and the last one, and takes the next body not chosen yet.
async fn sample(tx: &mut Transaction) -> Result<BTreeMap<BodyId, Option<ObjectName>>> {
    let number = |id: BodyId| u128::from_be_bytes(id.0);
    let mut chosen = BTreeMap::new();
    let first = body_after(tx, BodyId([0; 16])).await?;
    let last = last_body(tx).await?;
    let (Some((first, _)), Some(last)) = (first, last) else { return Ok(chosen) };
    let first = number(first);
    let last = number(last);
    while chosen.len() < REHEARSED_BODIES {
        // The bodies may have changed between the two reads.
        let mut from = rand::random_range(first.min(last)..=last);
        let mut has_wrapped = false;
        loop {
            match body_after(tx, BodyId(from.to_be_bytes())).await? {
                Some((id, _)) if chosen.contains_key(&id) => from = number(id).saturating_add(1),
                Some((id, object)) => {
                    chosen.insert(id, object);
                    break;
                }
                None if has_wrapped => return Ok(chosen),
                None => (from, has_wrapped) = (0, true),
            }
        }
    }
    Ok(chosen)
}
