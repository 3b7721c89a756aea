//! Switches the body store to the standby's copy, after the standby's region has become the primary region.

use sterna_storage_bodies as bodies;
use sterna_storage_bodies::objects::{BucketOwnerId, ExpectedOwner};
use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::DamageRecord;
use sterna_storage_types::{Result, boxed};

use crate::backup::state::FORMER_IDS;

/// Returns the id in the ownership marker of a standby's bucket. This id differs from the owner id of the
/// primary region's bucket, so that no node of either region uses the other region's bucket by mistake.
pub fn copy_owner(cluster: [u8; 16], region: &str) -> [u8; 16] {
    let mut hasher = blake3::Hasher::new_derive_key("sterna 1 owner of a standby's bucket");
    hasher.update(&cluster);
    hasher.update(region.as_bytes());
    let mut owner = [0; 16];
    hasher.finalize_xof().fill(&mut owner);
    owner
}

/// Records that all bodies are now in the bucket with this owner. Does nothing if that is already recorded.
/// Must be called before the body store is opened.
#[boxed]
pub async fn take_over(metadata: &Database, owner: [u8; 16]) -> Result<()> {
    // The marker of the backup target still has the old id.
    let remember = metadata.run_idempotent(async |tx| {
        if let Some(former) = ExpectedOwner::known(tx).await?.filter(|former| former.cluster.0 != owner) {
            FORMER_IDS.at(former.cluster.0).set(tx, &());
            // The new primary region soon ends the findings, and the standbys of that bucket may start later.
            DamageRecord::leave_bucket(tx, former.cluster.0, owner).await?;
        }
        Ok(())
    });
    remember.await?;
    bodies::objects::set_owner(metadata, BucketOwnerId(owner)).await
}
