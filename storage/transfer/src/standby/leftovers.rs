//! Looks after what a standby has not copied into its bucket itself: the objects of an earlier standby, or of the time
//! when its region was the primary one. Without this, deleted mail and erased keys would stay there for good.

use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_bodies::{object_dropped_with, unreferenced_range};
use sterna_storage_kv::{Database, Pager};
use sterna_storage_types::{DomainId, Result};

use super::body_copy::{BodyCopy, STANDBY_PAGE};
use super::other_standbys::BEGUN;
use crate::backup::CopiedObject;
use crate::backup::state::{FORMER_IDS, STANDBY_OBJECTS};

impl BodyCopy {
    /// Records the objects that wait for their deletion as unfinished copies, so that they go with their originals.
    /// An upload that counts as abandoned is left alone: a former primary region may have finished it, and its mail
    /// may still wait for a merge.
    pub(super) async fn record_garbage(&self, replica: &Database) -> Result<()> {
        let mut pager = Pager::new(unreferenced_range(), STANDBY_PAGE);
        while let Some(page) = pager.next(replica).await? {
            let record = self.records.run_idempotent(async |tx| {
                for name in page.iter().filter_map(|(key, _)| object_dropped_with(key)) {
                    if !STANDBY_OBJECTS.at(name).exists(tx).await? {
                        STANDBY_OBJECTS.at(name).set(tx, &CopiedObject { octets: 0, hash: BEGUN });
                    }
                }
                Ok(())
            });
            record.await?;
        }
        Ok(())
    }

    /// Mends the copy of a domain's keys.
    pub(super) async fn mend_key_copy(&self, domain: DomainId) -> Result<()> {
        if !self.is_former_primary_bucket().await? {
            return Ok(());
        }
        self.keys().await?.mend_key_copy(&self.target, domain).await
    }

    /// Deletes the copies of erased keys, in case this node has missed an erasure.
    pub(super) async fn delete_erased_keys(&self) -> Result<()> {
        self.mend_key_copies(true).await
    }

    /// Reads all copies of keys, and mends them.
    pub(super) async fn scrub_keys(&self) -> Result<()> {
        self.mend_key_copies(false).await
    }

    /// Mends the copies of keys in this node's shards, at the rate of a scrub.
    async fn mend_key_copies(&self, only_erased: bool) -> Result<()> {
        if !self.is_former_primary_bucket().await? {
            return Ok(());
        }
        let rate = TransferRate::new(Some(self.scrub_octets_per_second));
        let is_wanted = |name, is_erased| self.owns(name) && (is_erased || !only_erased);
        self.keys().await?.mend_key_copies(&self.target, &rate, &is_wanted).await
    }

    /// Returns whether the bucket was a primary region's.
    pub(super) async fn is_former_primary_bucket(&self) -> Result<bool> {
        Ok(self.replica()?.begin().get_snapshot(&FORMER_IDS.key(self.owner)).await?.is_some())
    }
}
