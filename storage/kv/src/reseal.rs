//! Encrypts the secrets in tables again after a rotation of the cluster key.

use bytes::Bytes;
use sterna_storage_types::{ClusterKey, Result, boxed};

use crate::table::{Reseal, Rotation, Sealed, Tables};
use crate::{Database, PageOptions, Pager, Transaction};

/// Records per transaction. They are read in one round trip, and fit into a transaction at their largest.
const RESEAL_BATCH: usize = 50;

/// Passes all pairs of the tables whose fate is [`Rotation::Resealed`] to their function. Safe to repeat. Returns the
/// number of changed pairs.
#[boxed]
pub async fn reseal(database: &Database, cluster_key: &ClusterKey, tables: &Tables) -> Result<u64> {
    let mut changed = 0;
    for table in tables.to_vec() {
        let Rotation::Resealed(reseal) = table.fates.rotation else { continue };
        let mut pager = Pager::new(table.range(), PageOptions::pairs(20 * RESEAL_BATCH));
        while let Some(page) = pager.next(database).await? {
            let keys: Vec<_> = page.into_iter().map(|(key, _)| key).filter(|key| table.has(key)).collect();
            for batch in keys.chunks(RESEAL_BATCH) {
                changed += database
                    .run_idempotent(async |tx| reseal_batch(tx, cluster_key, reseal, batch).await)
                    .await?;
            }
        }
    }
    Ok(changed)
}

async fn reseal_batch(
    tx: &mut Transaction,
    cluster_key: &ClusterKey,
    reseal: Reseal,
    batch: &[Bytes],
) -> Result<u64> {
    let mut changed = 0;
    let values = tx.get_many(batch, false).await?;
    for (key, value) in batch.iter().zip(values) {
        let Some(value) = value else { continue };
        if let Some(resealed) = reseal(Sealed { tx, cluster_key, key, value: &value }).await? {
            tx.set(key.clone(), resealed);
            changed += 1;
        }
    }
    Ok(changed)
}
