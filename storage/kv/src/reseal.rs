//! Encrypts the secrets in tables again after a rotation of the cluster key.

use bytes::Bytes;
use futures::future::try_join_all;
use sterna_storage_types::{ClusterKey, Result, boxed};

use crate::table::{Reseal, Rotation, Sealed, Tables};
use crate::{Database, PageOptions, Pager, Transaction};

/// Records per transaction. They are read in one round trip, and fit into a transaction at their largest.
const RESEAL_BATCH: usize = 50;
/// Batches that are read as one page, and committed in parallel.
const RESEAL_CONCURRENCY: usize = 20;

/// Passes all pairs of the tables whose fate is [`Rotation::Resealed`] to their function. Safe to repeat. Returns the
/// number of changed pairs.
#[boxed]
pub async fn reseal(database: &Database, cluster_key: &ClusterKey, tables: &Tables) -> Result<u64> {
    let mut changed = 0;
    for table in tables.to_vec() {
        let Rotation::Resealed(reseal) = table.fates.rotation else { continue };
        let mut pager = Pager::new(table.range(), PageOptions::pairs(RESEAL_CONCURRENCY * RESEAL_BATCH));
        while let Some(mut page) = pager.next(database).await? {
            page.retain(|(key, _)| table.has(key));
            let batches: Vec<_> = page
                .chunks(RESEAL_BATCH)
                .map(|pairs| reseal_pairs(database, cluster_key, reseal, pairs))
                .collect();
            changed += try_join_all(batches).await?.into_iter().sum::<u64>();
        }
    }
    Ok(changed)
}

/// Reads the pairs again and changes them in one transaction, if any of them needs that.
#[boxed]
async fn reseal_pairs(
    database: &Database,
    cluster_key: &ClusterKey,
    reseal: Reseal,
    pairs: &[(Bytes, Bytes)],
) -> Result<u64> {
    if is_current(&mut database.begin(), cluster_key, reseal, pairs).await {
        return Ok(0);
    }
    let keys: Vec<_> = pairs.iter().map(|(key, _)| key.clone()).collect();
    database.run_idempotent(async |tx| reseal_batch(tx, cluster_key, reseal, &keys).await).await
}

/// Returns whether no pair has a secret under an earlier key. Errors are left to a transaction that is retried.
async fn is_current(
    tx: &mut Transaction,
    cluster_key: &ClusterKey,
    reseal: Reseal,
    pairs: &[(Bytes, Bytes)],
) -> bool {
    for (key, value) in pairs {
        if !matches!(reseal(Sealed { tx, cluster_key, key, value }).await, Ok(None)) {
            return false;
        }
    }
    true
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;
    use crate::table::presets;
    use crate::testing::intercepted::{EngineCall, InterceptedEngine};
    use crate::{MemoryEngine, tables};

    tables! {
        /// Records, some of which are secrets.
        RECORDS: Bytes {
            key: [b"z", number: u32],
            database: Mail, stripe: Subspace, owner: Installation,
            rotation: Resealed(reseal_record),
            ..presets::INTERNAL
        }
    }

    #[boxed]
    async fn reseal_record(sealed: Sealed<'_>) -> Result<Option<Bytes>> {
        let mut value = sealed.value.to_vec();
        Ok(sealed.cluster_key.reseal(b"test", &mut value).then(|| value.into()))
    }

    #[tokio::test]
    async fn only_batches_with_old_secrets_are_read_again() {
        let calls = Arc::new(Mutex::new(Vec::new()));
        let seen = calls.clone();
        let database = Database::new(InterceptedEngine::new(MemoryEngine::new(), move |call| {
            seen.lock().push(call);
            Box::pin(async { Ok(()) })
        }));
        let old = ClusterKey::random();
        let mut tx = database.begin();
        for number in 0..2000 {
            let value = if number % 1000 == 7 { old.seal(b"test", b"secret") } else { Vec::new() };
            RECORDS.at(number).set(&mut tx, &Bytes::from(value));
        }
        tx.commit().await.expect("commits");
        let new = old.rotated().expect("rotates");
        let count = |kind: EngineCall| calls.lock().iter().filter(|call| **call == kind).count();
        for secrets in [2, 0] {
            calls.lock().clear();
            assert_eq!(reseal(&database, &new, &TABLES).await.expect("commits"), secrets as u64);
            assert_eq!(count(EngineCall::Commit), secrets);
            assert!(count(EngineCall::Get) <= secrets * 2 * RESEAL_BATCH);
        }
    }
}
