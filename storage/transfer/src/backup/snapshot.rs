//! Copies one moment of an installation to the target: its metadata, then the body objects that the metadata
//! refers to. The result is complete except for its manifest.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use sterna_storage_bodies::ObjectName;
use sterna_storage_kv::bookmark::Bookmark;
use sterna_storage_kv::moving::DatabaseRole::{Config, Mail};
use sterna_storage_kv::{DataFormat, KeyRange};
use sterna_storage_types::{Result, Timestamp};

use super::copied_objects::{CopiedObjects, patch_list};
use super::engine::BackupEngine;
use super::inventory::Inventory;
use super::metadata_copier::MetadataCopier;
use super::metadata_reader::MetadataReader;
use super::patch::{Patch, coalesce, overlaps};
use super::records::{BackupProgress, BackupSummary, Lineage, Manifest};
use super::sealing::BlobId;
use super::target::{BackupTarget, WrittenBlobs};
use crate::migrate::InstallationDatabases;

/// A moment that is in the target.
pub(super) struct Snapshot {
    pub(super) manifest: Manifest,
    /// The objects that this run has not found in the source, although the metadata refers to them.
    pub(super) gone: BTreeSet<ObjectName>,
}

/// Takes the snapshots of one run.
pub(super) struct SnapshotCopier<'a> {
    pub(super) databases: &'a InstallationDatabases,
    pub(super) target: &'a BackupTarget,
    pub(super) progress: &'a (dyn Fn(BackupProgress) + Send + Sync),
    pub(super) written: WrittenBlobs,
    pub(super) copied: CopiedObjects,
    /// Whether the snapshots are for a restore point.
    pub(super) is_point: bool,
    /// Whether `written` and `copied` know all that the target has.
    pub(super) has_listed: bool,
}

/// The readers of both databases.
struct Readers {
    mail: MetadataReader,
    /// `None` if one engine has both databases.
    directory: Option<MetadataReader>,
    /// The states of the mail database and of the directory that are read.
    states: Option<(Bookmark, Bookmark)>,
}

impl Readers {
    async fn open(databases: &InstallationDatabases) -> Result<Self> {
        let mut mail = MetadataReader::open(&databases.mail).await?;
        let mut directory = None;
        if !databases.mail.same_engine(&databases.config) {
            directory = Some(MetadataReader::open(&databases.config).await?);
        }
        let of_mail = mail.state().await?;
        let of_directory = match &mut directory {
            Some(directory) => directory.state().await?,
            None => of_mail,
        };
        Ok(Self { mail, directory, states: of_mail.zip(of_directory) })
    }

    /// Releases the versions, and returns whether each database was read at one version.
    fn close(self) -> bool {
        self.mail.is_exact() && self.directory.as_ref().is_none_or(MetadataReader::is_exact)
    }
}

impl SnapshotCopier<'_> {
    /// Lists the target, once, and repairs what a verification has marked.
    pub(super) async fn list_target(&mut self) -> Result<()> {
        if !self.has_listed {
            // A piece without a spare, as Sterna 1.0 writes it, is written again if this backup needs it.
            let spares = self.target.spare_blobs().await?;
            let mut blobs = self.target.blobs().await?;
            blobs.retain(|id| spares.contains(id));
            *self.written.known.lock() = blobs;
            self.copied.list(self.target, &self.written).await?;
            self.copied.repair(self.target, &self.written).await?;
            self.has_listed = true;
        }
        Ok(())
    }

    /// Returns whether [`Self::list_target`] has found everything that a backup needs.
    pub(super) async fn has_all_of(&self, manifest: &Manifest) -> Result<bool> {
        for id in manifest.tables() {
            let chunks = self.target.table(id).await?.chunks;
            let is_known = |blob: BlobId| self.written.known.lock().contains(&blob);
            if !is_known(id) || !chunks.iter().all(|chunk| is_known(chunk.id)) {
                return Ok(false);
            }
        }
        self.copied.has_all_of(manifest.objects, self.target).await
    }

    /// Reads all metadata. Writes only the pieces and objects that the target lacks.
    pub(super) async fn copy_all(&mut self, at: Timestamp) -> Result<Snapshot> {
        self.list_target().await?;
        let mut readers = Readers::open(self.databases).await?;
        let mut copier = MetadataCopier::new(self.target, &self.written, self.progress);
        let mail = copier.copy_all(&mut readers.mail, Mail).await?;
        let directory =
            copier.copy_all(readers.directory.as_mut().unwrap_or(&mut readers.mail), Config).await?;
        let MetadataCopier { inventory, read_octets, .. } = copier;
        self.log(read_octets, inventory.octets);
        let lineage = readers.states.map(|(mail, directory)| Lineage {
            base_at: at,
            base_octets: inventory.octets,
            mail,
            directory,
        });
        let is_exact = readers.close();
        let gone = self.copy_objects(&inventory).await?;
        let (objects, object_octets) =
            self.copied.write_list(&inventory.objects, self.target, &self.written).await?;
        let summary = BackupSummary {
            at,
            finished: at,
            accounts: inventory.accounts,
            messages: inventory.messages,
            metadata_octets: inventory.octets,
            objects: (inventory.objects.len() - gone.len()) as u64,
            object_octets,
            written_octets: 0,
            missing_objects: gone.len() as u64 + self.copied.count_damaged(&inventory.objects),
            is_exact,
        };
        let data_format = self.data_format();
        let manifest =
            Manifest { data_format, summary, mail, directory, objects, layers: Vec::new(), lineage };
        Ok(Snapshot { manifest, gone })
    }

    /// Reads only what was written since `last`. Returns `None` if the databases do not descend from `last`, or
    /// if an engine cannot list all those writes.
    pub(super) async fn copy_changes(&mut self, at: Timestamp, last: &Snapshot) -> Result<Option<Snapshot>> {
        let mut readers = Readers::open(self.databases).await?;
        // Another data format may back up other tables, or have fields that this release would drop.
        let is_own_format = last.manifest.data_format == self.data_format();
        let Some(since) = last.manifest.lineage.filter(|_| is_own_format) else { return Ok(None) };
        let Some((mail, directory)) = readers.states else { return Ok(None) };
        if mail.id != since.mail.id || directory.id != since.directory.id {
            return Ok(None);
        }
        let mut manifest = last.manifest.clone();
        let mut copier = MetadataCopier::new(self.target, &self.written, self.progress);
        let version = since.mail.version;
        let is_complete = match &mut readers.directory {
            None => copier.copy_changes(&mut readers.mail, &[Mail, Config], version, &mut manifest).await?,
            Some(reader) => {
                copier.copy_changes(reader, &[Config], since.directory.version, &mut manifest).await?
                    && copier.copy_changes(&mut readers.mail, &[Mail], version, &mut manifest).await?
            }
        };
        if !is_complete {
            return Ok(None);
        }
        let MetadataCopier { inventory, object_keys, read_octets, .. } = copier;
        manifest.lineage = Some(Lineage { mail, directory, ..since });
        manifest.summary.at = at;
        manifest.summary.is_exact = readers.close();
        manifest.summary.metadata_octets = since.base_octets + manifest.layer_octets();
        self.log(read_octets, manifest.summary.metadata_octets);
        if !self.is_point {
            manifest.summary.messages = BackupEngine::count_messages(self.target, &manifest).await?;
        }

        let replaced = coalesce(object_keys);
        self.copied.look_up(&inventory.objects, manifest.objects, self.target).await?;
        let mut gone = self.copy_objects(&inventory).await?;
        let patch = Patch { ranges: &replaced, pairs: &self.copied.entries(&inventory.objects) };
        patch_list(&mut manifest, &patch, self.target, &self.written).await?;
        gone.extend(last.gone.iter().filter(|name| !overlaps(&replaced, &KeyRange::key(&name.key()))));
        let missing = &mut manifest.summary.missing_objects;
        *missing = missing.saturating_sub(last.gone.len() as u64) + gone.len() as u64;
        Ok(Some(Snapshot { manifest, gone }))
    }

    /// Copies the objects that the target lacks, and returns those that the source lacks too.
    async fn copy_objects(&mut self, inventory: &Inventory) -> Result<BTreeSet<ObjectName>> {
        let done = AtomicU64::new(0);
        let report = self.progress;
        let progress =
            |more: u64| report(BackupProgress::Objects(done.fetch_add(more, Ordering::Relaxed) + more));
        self.copied.add_missing(&inventory.objects, self.target, &progress).await
    }

    /// Returns the highest format that the metadata can have. During a rolling upgrade that is the format of the
    /// earlier release, which must still be able to restore. A node that does not know it yet assumes its own.
    fn data_format(&self) -> DataFormat {
        let tx = self.databases.mail.begin();
        let octets = DataFormat::BRANDS.octet()..=DataFormat::CURRENT.octet();
        let mut formats = octets.map(|octet| DataFormat::stated(Some(&octet)));
        formats.rfind(|format| tx.may_write(*format)).unwrap_or(DataFormat::CURRENT)
    }

    fn log(&self, read_octets: u64, octets: u64) {
        if !self.is_point {
            tracing::info!(read_octets, octets, "metadata copied to the backup");
        }
    }
}
