//! Deletes old backups, then everything that no backup needs any more.

use std::collections::{HashMap, HashSet};

use futures::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use sterna_storage_bodies::{BodyStore, ObjectName};
use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::Place;
use sterna_storage_types::{Error, Result, Timestamp};

use super::copied_objects::skip_damage;
use super::domain_keys::newest_keys;
use super::findings::Findings;
use super::keep_rule::KeepRule;
use super::lacked_objects::IncompleteBackups;
use super::moment::Moment;
use super::records::CopiedObject;
use super::sealing::BlobId;
use super::table::decode_pairs;
use super::target::{BACKUP_CONCURRENCY, BackupTarget, blob_path};

/// The manifests, pieces of metadata and body objects that the remaining backups need.
#[derive(Default)]
pub(super) struct Needed {
    manifests: HashSet<Path>,
    blobs: HashSet<BlobId>,
    objects: HashSet<ObjectName>,
}

/// Returns the backups that `keep` does not retain, and the restore points before the oldest of the `keep.last`
/// latest backups.
fn expired(moments: &[Moment], keep: KeepRule) -> Vec<Moment> {
    let backups: Vec<_> = moments.iter().filter(|moment| !moment.is_point).copied().collect();
    let times: Vec<_> = backups.iter().map(|moment| moment.at).collect();
    let kept = keep.select(&times);
    let Some(&recent) = backups.get(backups.len().saturating_sub(keep.last.max(1))) else {
        return Vec::new();
    };
    let is_kept = |moment: Moment| if moment.is_point { moment > recent } else { kept.contains(&moment.at) };
    moments.iter().copied().filter(|moment| !is_kept(*moment)).collect()
}

/// Removes from `old` each backup that may have mail which the later ones lack, in an object that was repacked since.
/// That is so unless a later backup lacks only objects that this one lacks too. Only the acceptance of all losses ends
/// that, not an empty record of damage, which a restore leaves too.
async fn keep_more_complete(
    target: &BackupTarget,
    db: &Database,
    moments: &[Moment],
    old: &mut Vec<Moment>,
) -> Result<()> {
    let findings = Findings::new(db, Place::Bodies);
    let Some(oldest) = old.iter().copied().find(|moment| !moment.is_point) else { return Ok(()) };
    if findings.has_only_accepted().await? {
        return Ok(());
    }
    let target = target.with_spares();
    let mut later = IncompleteBackups::new(&target, findings.paths().await?);
    for moment in moments.iter().rev().filter(|moment| !moment.is_point && **moment >= oldest) {
        let Some(manifest) = skip_damage(target.manifest_of(*moment).await)? else { continue };
        let is_complete = manifest.summary.missing_objects == 0;
        if !is_complete
            && !later.is_empty()
            && (!old.contains(moment) || skip_damage(later.supersede(&manifest).await)? == Some(true))
        {
            continue;
        }
        old.retain(|other| other != moment);
        if is_complete {
            break;
        }
        later.keep(manifest);
    }
    Ok(())
}

/// Removes from `old` the last backup or restore point with a sound copy of each damaged record of keys. Reads
/// their records, because a cache hides such damage from all other readers. The acceptance of all losses ends that.
async fn keep_sound_keys(
    target: &BackupTarget,
    db: &Database,
    bodies: &BodyStore,
    moments: &[Moment],
    old: &mut Vec<Moment>,
) -> Result<()> {
    if old.is_empty() {
        return Ok(());
    }
    let damaged = bodies.damaged_key_records().await?;
    if damaged.is_empty() || Findings::new(db, Place::Bodies).has_only_accepted().await? {
        return Ok(());
    }
    for domain in damaged {
        if let Some((kept, _)) = newest_keys(target, bodies, moments, domain).await? {
            old.retain(|moment| *moment != kept);
        }
    }
    Ok(())
}

/// Deletes the manifests that have expired, after a successful backup. `db` has the record of damage.
pub(super) async fn expire(
    target: &BackupTarget,
    db: &Database,
    bodies: &BodyStore,
    keep: KeepRule,
) -> Result<()> {
    let moments = target.moments().await?;
    if moments.iter().all(|moment| moment.is_point) {
        return Ok(());
    }
    // Without its manifest, a spare protects nothing from deletion, and must not count as the newest moment.
    let is_orphan = |spare: Moment| moments.binary_search(&spare).is_err();
    let mut old = expired(&moments, keep);
    keep_more_complete(target, db, &moments, &mut old).await?;
    keep_sound_keys(target, db, bodies, &moments, &mut old).await?;
    delete_manifests(target, &old, &is_orphan).await
}

/// Deletes the manifests that have expired, before a backup, and returns whether there were any. Counts only up to
/// the backup of `last_success`, because a failed run can leave a manifest. Deletes nothing if that backup is
/// known to be damaged: an older one may be the last sound one.
pub(super) async fn expire_ahead(
    target: &BackupTarget,
    db: &Database,
    bodies: &BodyStore,
    keep: KeepRule,
    last_success: Option<Timestamp>,
) -> Result<bool> {
    let mut moments = target.moments().await?;
    if let Some(place) = moments.iter().position(|moment| Some(moment.at) == last_success) {
        moments.truncate(place + 1);
    }
    let mut old = expired(&moments, keep);
    keep_more_complete(target, db, &moments, &mut old).await?;
    keep_sound_keys(target, db, bodies, &moments, &mut old).await?;
    let newest = moments.iter().copied().rfind(|moment| !moment.is_point);
    let Some(newest) = newest.filter(|_| !old.is_empty()) else { return Ok(false) };
    check_intact(target, newest).await?;
    // Refused deletions must not open the circuit breaker for the backup that follows.
    delete_manifests(&target.with_brief_retries(), &old, &|_| false).await?;
    Ok(true)
}

/// Fails if an object of the backup is marked as damaged, is missing, or is a body object of the wrong length. The
/// markers alone do not suffice: a run removes those of the last two kinds before it has succeeded.
async fn check_intact(target: &BackupTarget, newest: Moment) -> Result<()> {
    let mut needed = Needed::default();
    needed.add_moment(target, newest).await?;
    let mut blobs = target.blobs().await?;
    let mut lengths = HashMap::new();
    for folder in &ObjectName::FOLDERS[..2] {
        let mut listed = target.objects.list(folder);
        while let Some((path, octets)) = listed.try_next().await? {
            if let Some(name) = ObjectName::from_path(&path) {
                lengths.insert(name, octets);
            }
        }
    }
    for path in target.damaged().await? {
        if let Some(name) = ObjectName::from_path(&path) {
            lengths.remove(&name);
        } else if let Some(id) = path.filename().and_then(BlobId::parse) {
            blobs.remove(&id);
        }
    }
    if !needed.blobs.is_subset(&blobs) {
        return Err(Error::Corrupt("metadata of the newest backup".into()));
    }
    let manifest = target.manifest_of(newest).await?;
    for chunk in target.table(manifest.objects).await?.chunks {
        for (key, value) in target.pairs(chunk.id).await? {
            let name = ObjectName::of_key(&key)?;
            if lengths.get(&name) != Some(&CopiedObject::decode(&value)?.octets) {
                return Err(Error::Corrupt(format!("object {} of the newest backup", name.path()).into()));
            }
        }
    }
    Ok(())
}

/// Deletes the manifests of `old`, which is sorted, with their spares, and the spares that `is_orphan` selects.
async fn delete_manifests(
    target: &BackupTarget,
    old: &[Moment],
    is_orphan: &(dyn Fn(Moment) -> bool + Sync),
) -> Result<()> {
    for spare in target.spare_moments().await? {
        if old.binary_search(&spare).is_ok() || is_orphan(spare) {
            target.delete_spare(spare.path()).await?;
        }
    }
    for moment in old {
        target.delete_manifest(*moment).await?;
    }
    Ok(())
}

/// Deletes the objects that no backup needs, except the body objects that an unfinished backup has recorded. Must
/// not run while a backup is being made. If a remaining backup cannot be read, nothing is deleted.
/// Returns what is left.
pub(super) async fn delete_unneeded(target: &BackupTarget) -> Result<Needed> {
    let mut needed = Needed::default();
    for moment in target.restorable_moments().await? {
        needed.add_moment(target, moment).await?;
    }
    for list in target.unfinished().await? {
        let pairs = skip_damage(target.read(&list).await.and_then(decode_pairs))?;
        for (key, _) in pairs.unwrap_or_default() {
            needed.objects.insert(ObjectName::of_key(&key)?);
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
        let deletions = unneeded.into_iter().map(|name| target.objects.delete(name));
        stream::iter(deletions).buffer_unordered(BACKUP_CONCURRENCY).try_collect::<Vec<()>>().await?;
    }
    Ok(needed)
}

impl Needed {
    pub(super) fn contains(&self, path: &Path) -> bool {
        self.manifests.contains(path)
            || ObjectName::from_path(path).is_some_and(|name| self.objects.contains(&name))
            || path.filename().and_then(BlobId::parse).is_some_and(|id| self.blobs.contains(&id))
    }

    async fn add_moment(&mut self, target: &BackupTarget, moment: Moment) -> Result<()> {
        let manifest = target.manifest_of(moment).await?;
        self.manifests.insert(moment.path());
        for id in manifest.tables() {
            self.add_table(target, id, id == manifest.objects).await?;
        }
        Ok(())
    }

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
