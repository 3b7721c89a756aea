//! Makes one backup or restore point: decides whether the changes since the last one suffice, takes a snapshot,
//! and finally writes the manifest. If a run is interrupted, the next run reuses what was copied.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use sterna_storage_bodies::objects::TransferRate;
use sterna_storage_bodies::{BodyStore, erased_keys};
use sterna_storage_kv::Database;
use sterna_storage_kv::bookmark::Bookmark;
use sterna_storage_kv::damage_record::Place;
use sterna_storage_types::{Error, Result, Timestamp, boxed};

use super::copied_objects::CopiedObjects;
use super::domain_keys::repair_keys;
use super::expiry::{delete_unneeded, delete_unneeded_damage, expire, expire_ahead};
use super::findings::Findings;
use super::keep_rule::KeepRule;
use super::keyless::has_keyless_finding;
use super::marker_repair::repair_marker;
use super::moment::{CLOCK_TOLERANCE, Moment, free_time};
use super::records::{BackupProgress, BackupSummary, Lineage, Manifest};
use super::sharing::withdraw_tasks;
use super::snapshot::{Snapshot, SnapshotCopier};
use super::state::BackupState;
use super::survey::needs_lost_metadata;
use super::target::{BackupTarget, UNFINISHED, WrittenBlobs, skip_damage};
use super::tasks::TaskKind;
use crate::migrate::{InstallationDatabases, identity};

/// Metadata below this size is always read whole, in octets.
const BACKUP_LAYERS_FROM_OCTETS: u64 = 64 << 10;
/// Age of a base at which a backup reads all metadata again. Until then, new backups contain deleted metadata.
const BACKUP_BASE_AGE: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Number of snapshots that a backup tries before it accepts that an object is missing. Garbage collection
/// may have deleted the object after the snapshot was taken. In that case a newer snapshot no longer refers
/// to the object.
const BACKUP_SNAPSHOTS: u32 = 4;
/// Number of scans that may lose their version before a backup is stored inexact. Each reads only what has changed
/// during the one before, and so does the next backup.
const BACKUP_LOST_SCANS: u32 = 8;

/// The installation to back up.
#[derive(Clone)]
pub struct BackupSource {
    /// The installation's metadata.
    pub databases: InstallationDatabases,
    /// The installation's message bodies.
    pub bodies: BodyStore,
}

/// The parameters of one backup run.
pub struct BackupRun<'a> {
    /// The installation that is backed up.
    pub source: &'a BackupSource,
    /// The bucket or folder that receives the backup.
    pub target: &'a BackupTarget,
    /// Limit on the rate of reading and writing; `None` means unlimited.
    pub octets_per_second: Option<u64>,
    /// Which old backups are kept.
    pub keep: KeepRule,
    /// Whether to accept an empty target even though earlier backups were written to it.
    pub is_new_target: bool,
    /// Whether no operator has asked for this backup. Only the first such backup of a day lists the target.
    pub is_scheduled: bool,
    /// Callback that receives progress reports.
    pub progress: &'a (dyn Fn(BackupProgress) + Send + Sync),
}

#[boxed]
impl BackupRun<'_> {
    /// Makes the backup. Before and after it, deletes the old backups that the keep rule does not select. Only
    /// one backup may run at a time: see [`super::BackupLease`]. Fails with `Invalid` if the target contains
    /// anything other than this installation's backups.
    pub async fn run(&self) -> Result<BackupSummary> {
        let state = BackupState::load(&self.source.databases.mail).await?;
        self.claim(&state).await?;
        if self.target.must_yield_all().await {
            self.target.delete_outdated().await?;
        }
        let db = &self.source.databases.mail;
        let bodies = &self.source.bodies;
        if let Err(error) = Box::pin(repair_keys(self.target, bodies)).await {
            // Meaning: if the keys of a domain are damaged, they stay so until the next backup.
            // Remedy: see `error`.
            tracing::warn!(%error, "cannot check or repair the keys of the domains");
        }
        if state.erased_keys == 0 {
            Box::pin(self.target.report_keyless(db)).await?;
        }
        match expire_ahead(self.target, db, bodies, self.keep, state.last.map(|last| last.at)).await {
            Ok(true) => {
                // An error ends the run: a deletion that is still under way could remove a reused object.
                skip_damage(delete_unneeded(self.target).await)?;
            }
            Ok(false) => {}
            Err(error) => log_failed_expiry(&error),
        }
        let outcome = Box::pin(self.make(&state)).await;
        // Earlier expiries and failed runs may have left objects whose space the next attempt can use.
        if matches!(outcome, Err(Error::DiskFull(_)))
            && let Err(error) = delete_unneeded(self.target).await
        {
            log_failed_expiry(&error);
        }
        outcome
    }

    /// Makes the backup in the claimed target, then deletes the backups that it replaces.
    async fn make(&self, state: &BackupState) -> Result<BackupSummary> {
        let InstallationDatabases { mail: db, config } = &self.source.databases;
        let target = self.target;
        let began_in_store = db.now().await?;
        let mut copier = Box::pin(self.begin(false)).await?;
        for database in [db, config] {
            if let Err(error) = database.run_idempotent(async |tx| Bookmark::place(tx).await).await {
                tracing::debug!(%error, "cannot place the bookmark, the next backup will read all metadata");
            }
        }
        let is_first_of_day = state.last.is_none_or(|last| last.at.day() != Timestamp::now().day());
        if !self.is_scheduled
            || is_first_of_day
            || !target.damaged().await?.is_empty()
            || Findings::new(db, Place::Bodies).has_open_object().await?
        {
            copier.list_target().await?;
        }
        let last = skip_damage(last_snapshot(&copier).await)?.flatten();
        // Reading the records of all bodies is costly, so it needs a reason.
        let erased = erased_keys(db).await?.len();
        let had_loss = state.last.is_some_and(|last| last.missing_objects > 0);
        let checks_keys =
            erased != state.erased_keys || erased > 0 && had_loss || has_keyless_finding(db).await?;
        let summary = self.complete(&mut copier, last, checks_keys).await?.ok_or(Error::Closed)?;
        BackupState::succeeded(db, summary, began_in_store, target.name(), erased).await?;
        let mut needed = expire(target, db, &self.source.bodies, self.keep).await.map(|()| None);
        if needed.is_ok() {
            needed = match copier.has_listed {
                true => delete_unneeded(target).await.map(Some),
                false => delete_unneeded_damage(target, db).await.map(|()| None),
            };
        }
        let needed = needed.inspect_err(log_failed_expiry).unwrap_or_default();
        if let Err(error) = target.resolve_findings(db, needed.as_ref()).await {
            tracing::debug!(%error, "cannot read the findings of damage, the next backup will");
        }
        Ok(summary)
    }

    /// Adds a restore point: the changes since the last backup or restore point. Returns its time, or `None` if
    /// only a backup that reads all metadata can continue. Needs the lease, like [`Self::run`].
    pub async fn add_point(&self) -> Result<Option<Timestamp>> {
        let state = BackupState::load(&self.source.databases.mail).await?;
        self.claim(&state).await?;
        // The next backup frees space.
        if self.target.must_yield().await {
            return Ok(None);
        }
        let mut copier = Box::pin(self.begin(true)).await?;
        let last = skip_damage(last_snapshot(&copier).await)?.flatten();
        Ok(self.complete(&mut copier, last, false).await?.map(|summary| summary.at))
    }

    /// Claims the target for this installation.
    async fn claim(&self, state: &BackupState) -> Result<()> {
        let databases = &self.source.databases;
        let target = self.target;
        let Some(installation) = identity(&databases.mail).await? else {
            return Err(Error::Invalid("nothing to back up: this installation has no data yet".into()));
        };
        let mut is_known = !self.is_new_target && state.last.is_some() && state.target == target.name();
        let id = installation.cluster();
        if let Some(beside) = &target.beside {
            beside.check_owner(id).await?;
            is_known = false;
        }
        let claimed = target.claim(&databases.mail, id, is_known).await;
        if matches!(claimed, Err(Error::Invalid(_))) && Box::pin(repair_marker(target, id)).await? {
            return Ok(());
        }
        claimed
    }

    /// Opens the copier. Lists the target if the last run was interrupted, to find what that run has copied.
    async fn begin(&self, is_point: bool) -> Result<SnapshotCopier<'_>> {
        let databases = &self.source.databases;
        let target = self.target;
        let rate = TransferRate::new(self.octets_per_second);
        let written = WrittenBlobs { rate, ..WrittenBlobs::default() };
        let progress = self.progress;
        let copied = CopiedObjects::new(&self.source.bodies, &databases.mail, target, &written, progress);
        copied.abort_uploads().await?;
        // The last run may have been killed.
        withdraw_tasks(&databases.mail, target, TaskKind::Copy, None).await;
        let mut copier =
            SnapshotCopier { databases, target, progress, written, copied, is_point, has_listed: false };
        if target.has_unfinished().await? {
            copier.list_target().await?;
        }
        Ok(copier)
    }

    /// Takes a snapshot and writes its manifest. Returns `None` only for a restore point.
    async fn complete(
        &self,
        copier: &mut SnapshotCopier<'_>,
        last: Option<Snapshot>,
        checks_keys: bool,
    ) -> Result<Option<BackupSummary>> {
        let earlier = self.target.moments().await?;
        let Some(Snapshot { mut manifest, .. }) = take_snapshot(copier, &earlier, last).await? else {
            return Ok(None);
        };
        if checks_keys {
            let keyless = skip_damage(Box::pin(self.target.count_keyless(&manifest)).await)?;
            manifest.summary.missing_objects += keyless.unwrap_or_default();
        }
        manifest.summary.finished = Timestamp::now();
        manifest.summary.written_octets =
            copier.written.octets.load(Ordering::Relaxed) + copier.copied.octets();
        let read = manifest.lineage;
        let id: [u8; 16] = rand::random();
        manifest.lineage = read.map(|read| Lineage {
            mail: Bookmark { id, ..read.mail },
            directory: Bookmark { id, ..read.directory },
            ..read
        });
        let moment = Moment::after(&earlier, manifest.summary.at, copier.is_point);
        self.target.put_manifest(&manifest, moment).await?;
        if let Some(read) = read {
            let InstallationDatabases { mail, config } = &self.source.databases;
            move_bookmark(mail, read.mail, id).await;
            move_bookmark(config, read.directory, id).await;
        }
        if let Err(error) = self.target.empty(UNFINISHED).await {
            tracing::debug!(%error, "cannot delete the progress of a backup, the next one will list the target");
        }
        Ok(Some(manifest.summary))
    }
}

fn log_failed_expiry(error: &Error) {
    // Meaning: the old backups still use space.
    // Remedy: see `error`; `sterna backup verify` lists damaged backups.
    tracing::warn!(%error, "deleting old backups failed, will be retried after the next backup");
}

/// Returns the newest backup or restore point if the next one should add only its changes.
async fn last_snapshot(copier: &SnapshotCopier<'_>) -> Result<Option<Snapshot>> {
    let target = copier.target;
    let Some(moment) = target.moments().await?.pop() else { return Ok(None) };
    let manifest = target.manifest_of(moment).await?;
    let is_of_today = manifest.lineage.is_some_and(|lineage| lineage.base_at.day() == Timestamp::now().day());
    let has_good_base = !needs_new_base(&manifest) && (is_of_today || target.copies_bodies());
    let is_wanted = copier.is_point || has_good_base && target.has_newest_key(manifest.mail).await?;
    let is_usable = is_wanted
        && (!copier.has_listed || copier.has_all_of(&manifest).await?)
        && !(copier.is_point && needs_lost_metadata(target, &manifest).await?);
    Ok(is_usable.then_some(Snapshot { manifest, gone: BTreeSet::new() }))
}

/// Returns whether the backup after this one should read all metadata. That also looks again for missing objects.
fn needs_new_base(manifest: &Manifest) -> bool {
    manifest.lineage.is_none_or(|lineage| {
        lineage.base_octets < BACKUP_LAYERS_FROM_OCTETS
            || lineage.base_octets < manifest.layer_octets()
            || Timestamp::now().since(lineage.base_at) >= BACKUP_BASE_AGE
            || lineage.base_at.since(Timestamp::now()) > CLOCK_TOLERANCE
            || manifest.summary.missing_objects > 0
    })
}

/// Copies metadata and objects. If an object that the snapshot refers to has been deleted meanwhile, continues
/// with a new snapshot. Takes at most [`BACKUP_SNAPSHOTS`] snapshots. The objects that are missing for the last one
/// count as permanently lost. Up to [`BACKUP_LOST_SCANS`] snapshots that have lost their version do not count.
/// After those, a backup stays inexact, because the installation may be too busy for any other. A restore point fails.
async fn take_snapshot(
    copier: &mut SnapshotCopier<'_>,
    earlier: &[Moment],
    mut last: Option<Snapshot>,
) -> Result<Option<Snapshot>> {
    let mut missing = BTreeSet::new();
    let mut snapshots = 1;
    let mut lost_scans = 0;
    loop {
        let at = free_time(earlier, Timestamp::now());
        let changed = match &last {
            Some(last) => skip_damage(Box::pin(copier.copy_changes(at, last)).await)?.flatten(),
            None => None,
        };
        let snapshot = match changed {
            Some(snapshot) => snapshot,
            None if copier.is_point => return Ok(None),
            None => Box::pin(copier.copy_all(at)).await?,
        };
        let is_exact = snapshot.manifest.summary.is_exact;
        if !is_exact && snapshot.manifest.lineage.is_some() && lost_scans < BACKUP_LOST_SCANS {
            lost_scans += 1;
            last = Some(snapshot);
            continue;
        }
        if !is_exact && copier.is_point {
            let text = "cannot read the metadata at one version: it changes too fast, or its database fails";
            return Err(Error::Unavailable(text.into()));
        }
        // An object is lost if it was missing for an earlier snapshot and this snapshot still refers to
        // it. Garbage collection cannot be the cause, because it deletes only unreferenced objects.
        if snapshot.gone.is_subset(&missing) || snapshots == BACKUP_SNAPSHOTS {
            if !is_exact {
                // Meaning: the backup can lack mail that was moved or delivered while it ran.
                // Remedy: see [inexact backups](docs/reference/rare-operations.md#inexact-backups).
                tracing::warn!("the backup could not read the metadata at one version");
            }
            for name in &snapshot.gone {
                // Meaning: found while a backup was made. The object may also give read errors.
                // Remedy: run `sterna bodies verify`, then restore the mail from an [earlier
                // backup](docs/operate/backup.md#restore-mail).
                tracing::error!(object = %name.path(), "object with message bodies is missing, its mail is lost");
                let findings = Findings::new(&copier.databases.mail, Place::Bodies);
                findings.report(&name.path(), "it is missing").await;
            }
            return Ok(Some(snapshot));
        }
        missing.extend(snapshot.gone.iter().copied());
        last = Some(snapshot);
        snapshots += 1;
    }
}

/// Records in a database that the manifest with this id has the state `read`. If one engine has both databases,
/// the second call changes nothing.
async fn move_bookmark(db: &Database, read: Bookmark, id: [u8; 16]) {
    let new = Bookmark { id, ..read };
    if let Err(error) = db.run_idempotent(async |tx| new.replace(tx, read.id).await).await {
        tracing::debug!(%error, "cannot move the bookmark, the next backup will read all metadata");
    }
}
