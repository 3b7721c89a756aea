//! Deletes old backups, then everything that no backup needs any more.

use std::collections::HashSet;

use futures::{StreamExt, TryStreamExt, stream};
use sterna_storage_bodies::ObjectName;
use sterna_storage_types::Result;

use super::keep_rule::KeepRule;
use super::moment::Moment;
use super::sealing::BlobId;
use super::target::{BACKUP_CONCURRENCY, BackupTarget, blob_path};

/// The pieces of metadata and the body objects that the remaining backups need.
#[derive(Default)]
struct Needed {
    blobs: HashSet<BlobId>,
    objects: HashSet<ObjectName>,
}

/// Deletes the manifests of the backups that `keep` does not retain, and of the restore points before the oldest
/// of the `keep.last` latest backups.
pub(super) async fn expire(target: &BackupTarget, keep: KeepRule) -> Result<()> {
    let moments = target.moments().await?;
    let backups: Vec<_> = moments.iter().filter(|moment| !moment.is_point).copied().collect();
    let times: Vec<_> = backups.iter().map(|moment| moment.at).collect();
    let kept = keep.select(&times);
    let Some(&recent) = backups.get(backups.len().saturating_sub(keep.last.max(1))) else { return Ok(()) };
    let is_kept = |moment: Moment| if moment.is_point { moment > recent } else { kept.contains(&moment.at) };
    for moment in target.spare_moments().await? {
        // Without its manifest, a spare protects nothing from deletion, and must not count as the newest moment.
        if !is_kept(moment) || moments.binary_search(&moment).is_err() {
            target.delete_spare(moment.path()).await?;
        }
    }
    for moment in moments {
        if !is_kept(moment) {
            target.delete_manifest(moment).await?;
        }
    }
    Ok(())
}

/// Deletes the objects that were needed only by deleted or unfinished backups. Must not run while a backup is
/// being made. If a remaining backup cannot be read, nothing is deleted.
pub(super) async fn delete_unneeded(target: &BackupTarget) -> Result<()> {
    let mut needed = Needed::default();
    for moment in target.moments().await? {
        let manifest = target.manifest_of(moment).await?;
        for id in manifest.tables() {
            needed.add_table(target, id, id == manifest.objects).await?;
        }
    }
    let blobs = target.blobs().await?.into_iter().filter(|id| !needed.blobs.contains(id));
    let deletions = blobs.map(|id| target.delete_blob(id));
    stream::iter(deletions).buffer_unordered(BACKUP_CONCURRENCY).try_collect::<Vec<()>>().await?;
    let spares = target.spare_blobs().await?.into_iter().filter(|id| !needed.blobs.contains(id));
    let deletions = spares.map(|id| target.delete_spare(blob_path(id)));
    stream::iter(deletions).buffer_unordered(BACKUP_CONCURRENCY).try_collect::<Vec<()>>().await?;
    for folder in &ObjectName::FOLDERS[..2] {
        let listed = target.objects.list(folder);
        let unneeded = listed.try_filter_map(async |(path, _)| {
            Ok(ObjectName::from_path(&path).filter(|name| !needed.objects.contains(name)))
        });
        let unneeded: Vec<_> = unneeded.try_collect().await?;
        for name in unneeded {
            target.objects.delete(name).await?;
        }
    }
    Ok(())
}

impl Needed {
    async fn add_table(&mut self, target: &BackupTarget, id: BlobId, lists_objects: bool) -> Result<()> {
        if !self.blobs.insert(id) {
            return Ok(());
        }
        for chunk in target.table(id).await?.chunks {
            // Backups share most pieces, so each piece is read only once.
            if self.blobs.insert(chunk.id) && lists_objects {
                for (key, _) in target.pairs(chunk.id).await? {
                    self.objects.insert(ObjectName::of_key(&key)?);
                }
            }
        }
        Ok(())
    }
}
