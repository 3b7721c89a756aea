//! Copies a backup's objects into the body storage when a whole installation is restored.

use std::sync::atomic::{AtomicU64, Ordering};

use futures::{TryStreamExt, stream};
use sterna_storage_bodies::Bucket;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::{
    BucketOwnerId, CopySide, ExpectedOwner, ObjectClient, ObjectCopier, TransferRate,
};
use sterna_storage_types::{Error, Result, boxed};

use super::contents::BackupContents;
use super::recorded_copier::{BACKUP_TARGET, at_target};
use super::records::CopiedObject;
use super::target::BACKUP_CONCURRENCY;
use crate::migrate::retry::MIGRATION_TIMEOUT;

#[boxed]
impl BackupContents {
    /// Returns the id in the marker of the bucket that had the bodies when the backup was made.
    pub async fn bucket_owner(&self) -> Result<Option<BucketOwnerId>> {
        let owner = self.databases.mail.run(async |tx| ExpectedOwner::known(tx).await).await?;
        Ok(owner.map(|owner| owner.cluster))
    }

    /// Copies the backup's body objects to the bucket `to`, skipping those that the bucket already has. Also
    /// writes the ownership marker of `owner` to that bucket. Returns the number of objects in the
    /// backup. Fails with `Invalid` if another installation uses `to`, and with `Corrupt` if an object is
    /// damaged in the backup.
    pub async fn copy_objects(
        &self,
        to: Bucket,
        owner: Option<BucketOwnerId>,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<u64> {
        let owner = owner.map(|cluster| ExpectedOwner { cluster, is_placed: false, is_used: false });
        let copier = ObjectCopier {
            source: self.target.objects.clone(),
            target: ObjectClient::new(to, MIGRATION_TIMEOUT, owner),
            // Multipart uploads are not used, because nothing would delete the parts of an interrupted
            // upload.
            whole_octets: u64::MAX,
            rate: TransferRate::default(),
        };
        copier.target.check().await?;
        let done = AtomicU64::new(0);
        for chunk in self.target.table(self.objects).await?.chunks {
            let pairs = self.target.pairs(chunk.id).await?;
            let objects = pairs.into_iter().map(|(key, value)| {
                Ok::<_, Error>((ObjectName::of_key(&key)?, CopiedObject::decode(&value)?))
            });
            let copies =
                stream::iter(objects).try_for_each_concurrent(BACKUP_CONCURRENCY, |(name, copied)| {
                    let copier = &copier;
                    let done = &done;
                    async move {
                        copy(copier, name, copied).await?;
                        progress(done.fetch_add(1, Ordering::Relaxed) + 1);
                        Ok(())
                    }
                });
            copies.await?;
        }
        Ok(done.into_inner())
    }
}

async fn copy(copier: &ObjectCopier, name: ObjectName, copied: CopiedObject) -> Result<()> {
    if copier.target.size(name).await? == Some(copied.octets) {
        return Ok(());
    }
    let hash = match copier.copy(name, copied.octets, async |_| Ok(())).await {
        Ok(hash) => hash,
        Err((CopySide::Source, error)) => return Err(at_target(BACKUP_TARGET, error)),
        Err((CopySide::Target, error)) => return Err(error),
    };
    if *hash.as_bytes() != copied.hash {
        copier.target.delete(name).await?;
        let text = format!("object {} of the backup does not match its checksum", name.path());
        return Err(Error::Corrupt(text.into()));
    }
    Ok(())
}
