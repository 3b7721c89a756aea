//! Fetches the objects that a standby had not copied when it was promoted, from the former primary region's
//! bucket. Their messages are in the metadata, and cannot be read until then.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use sterna_storage_bodies::objects::{ExpectedOwner, ObjectClient, ObjectCopier, TransferRate};
use sterna_storage_bodies::{BodyStore, ObjectName, is_known, naming_ranges, object_named_by};
use sterna_storage_kv::{Database, Pager};
use sterna_storage_types::{Error, Result, boxed};

use super::body_copy::STANDBY_PAGE;
use super::former::FormerPrimary;
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// Objects that are looked up or copied in parallel.
const REFILL_CONCURRENCY: usize = 16;
/// Longest object that is copied with one request, in octets.
const REFILL_WHOLE_OCTETS: u64 = 16 << 20;

/// Counts the objects that this installation's bucket lacked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Refill {
    /// Objects that were copied.
    pub copied: u64,
    /// Objects that the former bucket did not deliver.
    pub failed: u64,
}

/// Copies the objects that both histories refer to, and that `bodies` lacks. Safe to repeat.
#[boxed]
pub async fn refill(former: &FormerPrimary, database: &Database, bodies: &BodyStore) -> Result<Refill> {
    let mut counts = Refill::default();
    let owner = database.run(async |tx| ExpectedOwner::known(tx).await).await?;
    let former_owner = ExpectedOwner::known(&mut former.database.begin()).await?;
    if owner.as_ref().map(|it| it.cluster) == former_owner.map(|it| it.cluster) {
        return Ok(counts);
    }
    let copier = Arc::new(ObjectCopier {
        source: ObjectClient::new(former.bodies.bucket().clone(), MIGRATION_TIMEOUT, None),
        target: ObjectClient::new(bodies.bucket().clone(), MIGRATION_TIMEOUT, owner),
        whole_octets: REFILL_WHOLE_OCTETS,
        rate: TransferRate::new(None),
    });
    for range in naming_ranges() {
        let mut pager = Pager::new(range, STANDBY_PAGE);
        while let Some(page) = pager.next(&former.database).await? {
            let mut names = Vec::new();
            for (key, value) in &page {
                names.extend(object_named_by(key, value)?.map(|(name, _)| name));
            }
            let steps = names.into_iter().map(|name| refill_object(copier.clone(), database.clone(), name));
            let mut steps = stream::iter(steps.collect::<Vec<_>>()).buffer_unordered(REFILL_CONCURRENCY);
            while let Some(Refill { copied, failed }) = steps.try_next().await? {
                counts = Refill { copied: counts.copied + copied, failed: counts.failed + failed };
            }
        }
    }
    Ok(counts)
}

async fn refill_object(copier: Arc<ObjectCopier>, database: Database, name: ObjectName) -> Result<Refill> {
    if copier.target.size(name).await?.is_some() || !is_known(&mut database.begin(), name).await? {
        return Ok(Refill::default());
    }
    let copy = async {
        let Some(octets) = copier.source.size(name).await? else { return Ok(0) };
        copier.copy(name, octets, async |_| Ok(())).await.map_err(|(_, error)| error)?;
        Ok::<_, Error>(1)
    };
    Ok(match Box::pin(copy).await {
        Ok(copied) => Refill { copied, failed: 0 },
        Err(error) => {
            // Meaning: the message bodies in `object` are still missing in this region.
            // Remedy: see `error`; check the buckets of both regions.
            tracing::error!(object = %name.path(), %error, "cannot copy an object of the former primary region");
            Refill { copied: 0, failed: 1 }
        }
    })
}
