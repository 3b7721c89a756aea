//! Deletes old backups, then everything that no backup needs any more.

use std::collections::HashMap;

use futures::{StreamExt, TryStreamExt, future, stream};
use object_store::path::Path;
use sterna_storage_bodies::{BodyStore, ObjectName};
use sterna_storage_kv::Database;
use sterna_storage_kv::damage_record::Place;
use sterna_storage_types::{Error, Result, Timestamp, boxed};

use super::domain_keys::newest_keys;
use super::findings::Findings;
use super::keep_rule::KeepRule;
use super::lacked_objects::{IncompleteBackups, SharedLosses};
use super::moment::Moment;
use super::needed::Needed;
use super::object_list::{ObjectList, entry_of};
use super::sealing::BlobId;
use super::survey::{ListedObjects, Survey, has_metadata};
use super::target::{BACKUP_CONCURRENCY, BackupTarget, METADATA, SPARE, TASKS, skip_damage};

/// Returns the backups that `keep` does not retain, and the restore points before the oldest of the `keep.last`
/// latest backups.
fn expired(moments: &[Moment], keep: KeepRule, inexact: &[Timestamp]) -> Vec<Moment> {
    let backups: Vec<_> = moments.iter().filter(|moment| !moment.is_point).copied().collect();
    let times: Vec<_> = backups.iter().map(|moment| moment.at).collect();
    let kept = keep.select(&times, inexact);
    let Some(&recent) = backups.get(backups.len().saturating_sub(keep.last.max(1))) else {
        return Vec::new();
    };
    let is_kept = |moment: Moment| if moment.is_point { moment > recent } else { kept.contains(&moment.at) };
    moments.iter().copied().filter(|moment| !is_kept(*moment)).collect()
}

/// Returns what has [`expired`]. Reads the manifests only if an inexact one could keep another backup. An unreadable
/// one counts as exact. Beside the bodies, backups expire by their age instead, or when the disk is short of space.
async fn find_expired(target: &BackupTarget, moments: &[Moment], keep: KeepRule) -> Vec<Moment> {
    let old = expired(moments, keep, &[]);
    if let Some(beside) = &target.beside {
        let must_yield = target.must_yield().await;
        let newest = moments.iter().rposition(|moment| !moment.is_point).unwrap_or(0);
        let is_old = |moment: &Moment| {
            must_yield || beside.is_outdated(*moment) || moment.is_point && old.binary_search(moment).is_ok()
        };
        return moments[..newest].iter().copied().filter(is_old).collect();
    }
    if [keep.daily, keep.weekly, keep.monthly] == [0; 3] || old.iter().all(|moment| moment.is_point) {
        return old;
    }
    let target = target.with_brief_retries().with_spares();
    let mut inexact = Vec::new();
    for moment in moments {
        if !moment.is_point
            && target.manifest_of(*moment).await.is_ok_and(|manifest| !manifest.summary.is_exact)
        {
            inexact.push(moment.at);
        }
    }
    expired(moments, keep, &inexact)
}

/// Removes from `old` each backup that may have mail which the later ones lack, in an object that was repacked since.
/// That is so unless a later backup lacks only objects that this one lacks too. Only the acceptance of all losses ends
/// that, not an empty record of damage, which a restore leaves too. A manifest states only the losses of its own time.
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
    let is_accepted = Findings::new(db, Place::Backup).has_only_accepted().await?;
    let damage = if is_accepted { HashMap::new() } else { target.known_damage(db).await? };
    let target = target.with_spares();
    let mut later = IncompleteBackups::new(&target, findings.paths().await?);
    for moment in moments.iter().rev().filter(|moment| !moment.is_point && **moment >= oldest) {
        let Some(manifest) = skip_damage(target.manifest_of(*moment).await)? else { continue };
        let states_loss = manifest.summary.missing_objects > 0;
        if states_loss && !later.is_empty() && !old.contains(moment) {
            continue;
        }
        let shared = skip_damage(later.losses_shared_by(&manifest).await)?.unwrap_or(SharedLosses::Nothing);
        if shared == SharedLosses::All {
            continue;
        }
        old.retain(|other| other != moment);
        if states_loss {
            later.keep(manifest);
        } else if shared == SharedLosses::Nothing && !damage.contains_key(&moment.at) {
            break;
        }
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

/// Returns those of `old` that have no last copy of anything, and are not being restored.
async fn dispensable(
    target: &BackupTarget,
    db: &Database,
    bodies: &BodyStore,
    moments: &[Moment],
    mut old: Vec<Moment>,
) -> Result<Vec<Moment>> {
    if target.copies_bodies() {
        keep_more_complete(target, db, moments, &mut old).await?;
    }
    keep_sound_keys(target, db, bodies, moments, &mut old).await?;
    if !old.is_empty() {
        let held = target.held().await?;
        old.retain(|moment| !held.contains(&moment.name()));
    }
    Ok(old)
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
    let old = find_expired(target, &moments, keep).await;
    let old = dispensable(target, db, bodies, &moments, old).await?;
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
    let old = find_expired(target, &moments, keep).await;
    let newest = moments.iter().copied().rfind(|moment| !moment.is_point);
    let Some(newest) = newest.filter(|_| !old.is_empty()) else { return Ok(false) };
    Box::pin(check_intact(target, newest)).await?;
    let old = dispensable(target, db, bodies, &moments, old).await?;
    if old.is_empty() {
        return Ok(false);
    }
    // Refused deletions must not open the circuit breaker for the backup that follows.
    delete_manifests(&target.with_brief_retries(), &old, &|_| false).await?;
    Ok(true)
}

#[boxed]
impl BackupTarget {
    /// Deletes the outdated backups beside the bodies, also the newest, after the installation has begun to use
    /// another target, or if all must yield to mail. Needs the lease.
    pub async fn delete_outdated(&self) -> Result<()> {
        let held = self.held().await?;
        let mut old = self.outdated().await?;
        old.retain(|moment| !held.contains(&moment.name()));
        delete_manifests(self, &old, &|_| false).await?;
        delete_unneeded(self).await.map(drop)
    }
}

/// Fails if an object of the backup is marked as damaged, is missing, or is a body object of the wrong length. The
/// markers alone do not suffice: a run removes those of the last two kinds before it has succeeded.
async fn check_intact(target: &BackupTarget, newest: Moment) -> Result<()> {
    let manifest = target.manifest_of(newest).await?;
    let marked = target.damaged().await?;
    let mut blobs: Vec<_> =
        marked.iter().filter_map(|path| path.filename().and_then(BlobId::parse)).collect();
    blobs.sort_unstable();
    if !has_metadata(target, &manifest, false, &blobs).await? {
        return Err(Error::Corrupt("metadata of the newest backup".into()));
    }
    let list = ObjectList::of(&manifest).open(target).await?;
    let mut is_intact = Survey::of(&list, target).await?.has_all();
    for path in &marked {
        if let Some(name) = ObjectName::from_path(path) {
            is_intact &= entry_of(&list, name).await?.is_none();
        }
    }
    if is_intact { Ok(()) } else { Err(Error::Corrupt("an object of the newest backup".into())) }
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
/// not run while a backup is being made. Fails if it cannot read a list that may have a name, and keeps that object.
pub(super) async fn delete_unneeded(target: &BackupTarget) -> Result<Needed> {
    let needed = Needed::read(target).await?;
    for folder in [METADATA.to_owned(), format!("{SPARE}/{METADATA}")] {
        Box::pin(delete_blobs(target, &folder, &needed)).await?;
    }
    let mut listed = ListedObjects::new(target);
    while let batch = listed.next_batch().await?
        && !batch.is_empty()
    {
        let names = batch.into_iter().map(|(name, _)| name).collect();
        let unneeded = Box::pin(needed.unneeded_objects(names)).await?;
        let deletions = unneeded.into_iter().map(|name| target.objects.delete(name));
        stream::iter(deletions).buffer_unordered(BACKUP_CONCURRENCY).try_collect::<()>().await?;
    }
    // A verification that loses its tasks does their work itself.
    target.empty(TASKS).await?;
    Ok(needed)
}

/// Like [`delete_unneeded`], but only for the body objects with a finding, which ends with them. Lists no objects.
pub(super) async fn delete_unneeded_damage(target: &BackupTarget, db: &Database) -> Result<()> {
    let findings = Findings::new(db, Place::Backup);
    let names = Vec::from_iter(findings.paths().await?.iter().filter_map(ObjectName::from_path));
    if names.is_empty() {
        return Ok(());
    }
    let needed = Needed::read(target).await?;
    for name in Box::pin(needed.unneeded_objects(names)).await? {
        target.objects.delete(name).await?;
        findings.resolve(&name.path()).await;
    }
    Ok(())
}

async fn delete_blobs(target: &BackupTarget, folder: &str, needed: &Needed) -> Result<()> {
    let needed = needed.blobs().await?;
    let unneeded = target.objects.list_in_fixed_memory(folder).try_filter(|(path, _)| {
        future::ready(path.filename().and_then(BlobId::parse).is_some_and(|id| !needed.may_have(id)))
    });
    let delete = |(path, _): (Path, u64)| async move { target.objects.delete_named(&path).await };
    unneeded.map_ok(delete).try_buffer_unordered(BACKUP_CONCURRENCY).boxed().try_collect().await
}
