//! Makes one backup: copies a snapshot of the metadata, then copies the body objects that the snapshot refers
//! to, and finally writes the manifest, which completes the backup. If a run is interrupted, the next run
//! reuses what was copied.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use sterna_storage_bodies::Bucket;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::{ObjectClient, TransferRate};
use sterna_storage_kv::DataFormat;
use sterna_storage_types::{Error, Result, Timestamp, boxed};

use super::copied_objects::CopiedObjects;
use super::expiry::expire;
use super::inventory::Inventory;
use super::keep_rule::KeepRule;
use super::metadata_copier::MetadataCopier;
use super::metadata_reader::MetadataReader;
use super::records::{BackupSummary, Manifest};
use super::sealing::BlobId;
use super::state::BackupState;
use super::target::{BackupTarget, WrittenBlobs};
use crate::migrate::retry::MIGRATION_TIMEOUT;
use crate::migrate::{InstallationDatabases, identity};

/// Number of snapshots that a backup tries before it accepts that an object is missing. Garbage collection
/// may have deleted the object after the snapshot was taken. In that case a newer snapshot no longer refers
/// to the object.
const BACKUP_SNAPSHOTS: u32 = 4;

/// The installation to back up.
#[derive(Clone)]
pub struct BackupSource {
    /// The installation's metadata.
    pub databases: InstallationDatabases,
    /// The installation's message bodies.
    pub bodies: Bucket,
}

/// Progress of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupProgress {
    /// Number of metadata keys read so far.
    Keys(u64),
    /// Number of objects that exist in the target so far.
    Objects(u64),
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
    /// Callback that receives progress reports.
    pub progress: &'a (dyn Fn(BackupProgress) + Send + Sync),
}

/// A snapshot of the metadata that has been copied to the target.
struct CopiedMetadata {
    at: Timestamp,
    inventory: Inventory,
    mail: BlobId,
    directory: BlobId,
    is_exact: bool,
}

#[boxed]
impl BackupRun<'_> {
    /// Makes the backup, then deletes the old backups that the keep rule does not select. Only one backup may
    /// run at a time: see [`super::BackupLease`]. Fails with `Invalid` if the target contains anything other
    /// than this installation's backups.
    pub async fn run(&self) -> Result<BackupSummary> {
        let db = &self.source.databases.mail;
        let target = self.target;
        let Some(installation) = identity(db).await? else {
            return Err(Error::Invalid("nothing to back up: this installation has no data yet".into()));
        };
        let state = BackupState::load(db).await?;
        let is_known = !self.is_new_target && state.last.is_some() && state.target == target.name();
        target.claim(db, installation.cluster(), is_known).await?;
        let rate = TransferRate::new(self.octets_per_second);
        let bodies = ObjectClient::new(self.source.bodies.clone(), MIGRATION_TIMEOUT, None);
        let written = WrittenBlobs { known: target.blobs().await?.into(), rate, ..WrittenBlobs::default() };
        let mut copied = CopiedObjects::load(bodies, target, db.clone(), &written).await?;
        copied.repair(target, &written).await?;
        let (metadata, gone) = self.copy(&mut copied, &written).await?;
        let names = metadata.inventory.objects.keys().copied().filter(|name| !gone.contains(name));
        let (objects, object_octets) = copied.write_list(names, target, &written).await?;
        let CopiedMetadata { at, inventory, mail, directory, is_exact } = metadata;
        let summary = BackupSummary {
            at,
            finished: Timestamp::now(),
            accounts: inventory.accounts,
            messages: inventory.messages,
            metadata_octets: inventory.octets,
            objects: (inventory.objects.len() - gone.len()) as u64,
            object_octets,
            written_octets: written.octets.load(Ordering::Relaxed) + copied.octets,
            missing_objects: gone.len() as u64,
            is_exact,
        };
        let data_format = DataFormat::CURRENT;
        target.put_manifest(&Manifest { data_format, summary, mail, directory, objects }).await?;
        BackupState::succeeded(db, summary, target.name()).await?;
        if let Err(error) = expire(target, self.keep).await {
            tracing::warn!(%error, "deleting old backups failed, will be retried after the next backup");
        }
        Ok(summary)
    }

    /// Copies metadata and objects. If an object that the metadata snapshot refers to has been deleted
    /// meanwhile, starts again with a new snapshot. Takes at most [`BACKUP_SNAPSHOTS`] snapshots. Returns the
    /// last snapshot and the objects that are missing for it, which count as permanently lost.
    async fn copy(
        &self,
        copied: &mut CopiedObjects,
        written: &WrittenBlobs,
    ) -> Result<(CopiedMetadata, BTreeSet<ObjectName>)> {
        let mut missing = BTreeSet::new();
        let mut snapshots = 1;
        loop {
            let metadata = self.copy_metadata(written).await?;
            let done = std::sync::atomic::AtomicU64::new(0);
            let progress = |more| {
                let done = done.fetch_add(more, Ordering::Relaxed) + more;
                (self.progress)(BackupProgress::Objects(done));
            };
            let gone = copied.add_missing(&metadata.inventory.objects, self.target, &progress).await?;
            // The next scan reads only what has changed, so it is more likely to keep its version.
            let may_become_exact = !metadata.is_exact && self.target.last_copy.lock().is_some();
            // An object is lost if it was missing for an earlier snapshot and this snapshot still refers to
            // it. Garbage collection cannot be the cause, because it deletes only unreferenced objects.
            if gone.is_subset(&missing) && !may_become_exact || snapshots == BACKUP_SNAPSHOTS {
                for name in &gone {
                    tracing::error!(object = %name.path(), "object with message bodies is missing, its mail is lost");
                }
                return Ok((metadata, gone));
            }
            missing.extend(gone);
            snapshots += 1;
        }
    }

    /// Copies one snapshot of the metadata.
    async fn copy_metadata(&self, written: &WrittenBlobs) -> Result<CopiedMetadata> {
        let InstallationDatabases { mail, config } = &self.source.databases;
        let at = self.free_time().await?;
        let mut copier = MetadataCopier {
            target: self.target,
            written,
            progress: &|keys| (self.progress)(BackupProgress::Keys(keys)),
            inventory: Inventory::default(),
            read_keys: 0,
            read_octets: 0,
        };
        let mut reader = MetadataReader::open(mail).await?;
        let mail_table = copier.copy_mail(&mut reader).await?;
        let is_mail_exact = reader.is_exact();
        if !mail.same_engine(config) {
            reader = MetadataReader::open(config).await?;
        }
        let directory = copier.copy_directory(&mut reader).await?;
        let MetadataCopier { inventory, read_octets, .. } = copier;
        tracing::info!(read_octets, octets = inventory.octets, "metadata copied to the backup");
        Ok(CopiedMetadata {
            at,
            inventory,
            mail: mail_table,
            directory,
            is_exact: is_mail_exact && reader.is_exact(),
        })
    }

    /// Returns the time that identifies the new backup: the current time, but at least one second after the
    /// last backup.
    async fn free_time(&self) -> Result<Timestamp> {
        let now = Timestamp::now().as_secs();
        let last = self.target.times().await?.last().map_or(i64::MIN, |last| last.as_secs());
        Ok(Timestamp::from_secs(now.max(last.saturating_add(1))))
    }
}
