//! Copies the body objects that a backup needs and the target lacks, batch by batch, and writes their list.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::future::try_join_all;
use futures::stream::TryChunksError;
use futures::{StreamExt, TryStreamExt};
use sterna_storage_bodies::objects::ObjectClient;
use sterna_storage_bodies::{BodyStore, ObjectName};
use sterna_storage_kv::damage_record::Place;
use sterna_storage_kv::{Database, KeyRange};
use sterna_storage_types::{Error, Result};

use super::backlog::{Backlog, Turn};
use super::engine::BackupEngine;
use super::findings::Findings;
use super::inventory::{Batch, Inventory, Wanted};
use super::known_objects::KnownObjects;
use super::layers::{LayerWriter, Span};
use super::object_list::{LIST_READS, ObjectList, next_page};
use super::patch::overlaps;
use super::recorded_copier::{BACKUP_TARGET, CopyOutcome, RecordedCopier};
use super::records::{BackupProgress, BackupSummary, CopiedObject, Manifest};
use super::sealing::BlobId;
use super::sharing::Sharing;
use super::table_writer::TableWriter;
use super::target::{BackupTarget, WrittenBlobs};
use super::tasks::TaskKind;
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// A running backup saves its progress each time it has copied this many objects.
const BACKUP_PROGRESS_OBJECTS: usize = if cfg!(test) { 2 } else { 512 };

/// The copier of one run.
pub(super) struct CopiedObjects<'a> {
    target: &'a BackupTarget,
    copier: RecordedCopier,
    sharing: Sharing,
    pub(super) known: KnownObjects,
    bodies: BodyStore,
    db: Database,
    progress: &'a (dyn Fn(BackupProgress) + Send + Sync),
    /// The objects of the current snapshot that the target has.
    done: AtomicU64,
    /// Length of the copies that other nodes have reported.
    shared_octets: AtomicU64,
}

impl<'a> CopiedObjects<'a> {
    /// Creates the copier. No object is known yet.
    pub(super) fn new(
        bodies: &BodyStore,
        db: &Database,
        target: &'a BackupTarget,
        written: &WrittenBlobs,
        progress: &'a (dyn Fn(BackupProgress) + Send + Sync),
    ) -> Self {
        let rate = &written.rate;
        let source = ObjectClient::new(bodies.bucket().clone(), MIGRATION_TIMEOUT, None);
        Self {
            target,
            copier: RecordedCopier::new(
                source,
                target.objects.clone(),
                rate.clone(),
                db.clone(),
                BACKUP_TARGET,
            ),
            sharing: Sharing::new(db, target, TaskKind::Copy, rate.clone()),
            known: KnownObjects::default(),
            bodies: bodies.clone(),
            db: db.clone(),
            progress,
            done: AtomicU64::new(0),
            shared_octets: AtomicU64::new(0),
        }
    }

    /// Aborts the multipart uploads of an unfinished backup.
    pub(super) async fn abort_uploads(&self) -> Result<()> {
        self.copier.abort_uploads().await
    }

    /// Returns the octets that this run has copied.
    pub(super) fn octets(&self) -> u64 {
        self.copier.written_octets() + self.shared_octets.load(Ordering::Relaxed)
    }

    /// Copies the body objects again that are marked or reported as damaged. Adds pieces of metadata without a sound
    /// copy to `written`, so that the backup writes them again if it needs them. A marker stays for as long as a
    /// backup could reuse the damaged object. Also reads the copies of damaged originals, which nothing can replace.
    pub(super) async fn repair(&mut self, written: &WrittenBlobs) -> Result<()> {
        let target = self.target;
        let findings = Findings::new(&self.db, Place::Backup);
        let mut paths = findings.paths().await?;
        for path in Findings::new(&self.db, Place::Bodies).paths().await? {
            if let Some(name) = ObjectName::from_path(&path)
                && self.known.was_sound(name, target).await?
            {
                paths.insert(path);
            }
        }
        paths.retain(|path| ObjectName::from_path(path).is_some());
        let marked = target.damaged().await?;
        paths.extend(marked.iter().cloned());
        for path in paths {
            if let Some(name) = ObjectName::from_path(&path) {
                let listed = self.known.look_up(&[name], false, target).await?[0];
                let repaired = self.copier.repair(name, listed, &self.bodies).await?;
                // The copy stays damaged, or Sterna 1.0 has listed the checksum of a damaged source.
                if listed.is_some() && repaired != listed {
                    self.known.forget(name);
                }
                if repaired.is_some() {
                    findings.resolve(&path).await;
                } else if listed.is_some() {
                    continue;
                }
            } else if let Some(id) = path.filename().and_then(BlobId::parse) {
                target.repair_copies(&path).await?;
                match target.blob(id).await {
                    Ok(_) | Err(Error::NotFound(_)) => {}
                    Err(Error::Corrupt(_)) => {
                        written.damaged.lock().insert(id);
                        continue;
                    }
                    Err(error) => return Err(error),
                }
            } else {
                target.repair_copies(&path).await?;
            }
            if marked.contains(&path) {
                target.unmark_damaged(&path).await?;
            }
        }
        Ok(())
    }

    /// Copies the objects of a whole snapshot, and counts them in its summary. Returns the id of their list, and the
    /// objects that the source lacks.
    pub(super) async fn copy_all(
        &mut self,
        mut inventory: Inventory,
        summary: &mut BackupSummary,
        written: &WrittenBlobs,
    ) -> Result<(BlobId, BTreeSet<ObjectName>)> {
        self.done = AtomicU64::new(0);
        self.count_done(0);
        written.overwrites.store(self.known.has_damaged_list, Ordering::Relaxed);
        let mut table = TableWriter::new(self.target, written);
        let mut gone = BTreeSet::new();
        while let Some(wanted) = inventory.next_batch(self.target).await?.map(|batch| batch.wanted) {
            let entries = Box::pin(self.obtain(&wanted, false)).await?;
            for ((name, _), entry) in wanted.into_iter().zip(entries) {
                let Some(entry) = entry else {
                    gone.insert(name);
                    continue;
                };
                add_to(summary, entry);
                table.add(&[(name.key(), entry.encode())]).await?;
            }
        }
        let base = table.finish().await?;
        written.overwrites.store(false, Ordering::Relaxed);
        summary.missing_objects += gone.len() as u64;
        self.known = KnownObjects::of_new(ObjectList { base, layers: Vec::new() });
        Ok((base, gone))
    }

    /// Copies the objects that changes have added. Records the changes in layers of the manifest's list, in its
    /// summary, and in the objects that are `gone`.
    pub(super) async fn copy_changes(
        &mut self,
        mut inventory: Inventory,
        manifest: &mut Manifest,
        gone: &mut BTreeSet<ObjectName>,
        written: &WrittenBlobs,
    ) -> Result<()> {
        self.done = AtomicU64::new(0);
        self.count_done(0);
        let missing = &mut manifest.summary.missing_objects;
        *missing = missing.saturating_sub(gone.len() as u64);
        while let Some(Batch { ranges, mut wanted }) = inventory.next_batch(self.target).await? {
            gone.retain(|name| !overlaps(&ranges, &KeyRange::key(&name.key())));
            let list = ObjectList::of(manifest).open(self.target).await?;
            let mut former = Vec::new();
            for ranges in ranges.chunks(LIST_READS) {
                let reads = ranges.iter().map(|range| entries_in(&list, range.clone()));
                former.extend(try_join_all(reads).await?.into_iter().flatten());
            }
            drop((list, ranges));
            let mut changes = Vec::new();
            for (name, entry) in &former {
                if wanted.binary_search_by_key(name, |(name, _)| *name).is_err() {
                    remove_from(&mut manifest.summary, *entry);
                    changes.push((*name, None));
                }
            }
            wanted.retain(|(name, _)| former.binary_search_by_key(name, |(name, _)| *name).is_err());
            let entries = Box::pin(self.obtain(&wanted, true)).await?;
            for ((name, _), entry) in wanted.into_iter().zip(entries) {
                match entry {
                    Some(entry) => add_to(&mut manifest.summary, entry),
                    None => drop(gone.insert(name)),
                }
                changes.extend(entry.map(|entry| (name, Some(entry))));
            }
            Box::pin(self.add_layer(changes, manifest, written)).await?;
        }
        manifest.summary.missing_objects += gone.len() as u64;
        Ok(())
    }

    async fn add_layer(
        &self,
        mut changes: Vec<(ObjectName, Option<CopiedObject>)>,
        manifest: &mut Manifest,
        written: &WrittenBlobs,
    ) -> Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        changes.sort_unstable_by_key(|(name, _)| *name);
        let mut layer = LayerWriter::new(self.target, written);
        for (name, entry) in changes {
            layer
                .add(&[Span { range: KeyRange::key(&name.key()), value: entry.map(CopiedObject::encode) }])
                .await?;
        }
        layer.push_onto(&mut manifest.object_layers).await
    }

    /// Copies those of the sorted objects that the target lacks, together with the other nodes. Returns their entries:
    /// `None` for an object that the source lacks too. For `are_new`, see [`KnownObjects::look_up`].
    async fn obtain(&self, wanted: &[Wanted], are_new: bool) -> Result<Vec<Option<CopiedObject>>> {
        let names: Vec<_> = wanted.iter().map(|(name, _)| *name).collect();
        let mut entries = self.known.look_up(&names, are_new, self.target).await?;
        let lacked: Vec<usize> = (0..wanted.len()).filter(|place| entries[*place].is_none()).collect();
        self.count_done(wanted.len() - lacked.len());
        let backlog = &Backlog::new(lacked.iter().map(|place| wanted[*place]).collect());
        let width = self.sharing.width(self.copier.window.width);
        let copies =
            backlog.turns().map(|turn| Box::pin(self.take_turn(backlog, turn))).buffer_unordered(width);
        // The copies go on while their progress is saved. A full buffer would stop them while they hold the
        // client's permits, for which the saves wait.
        let saves = copies.try_chunks(BACKUP_PROGRESS_OBJECTS).map(|batch| async move {
            match batch {
                Ok(batch) => self.save(backlog, &batch).await.map(|()| batch),
                Err(TryChunksError(batch, error)) => self.save(backlog, &batch).await.and(Err(error)),
            }
        });
        let all = saves.buffered(usize::MAX).boxed().try_concat();
        let all = self.sharing.share(backlog, all).await?;
        all.into_iter().for_each(|(place, entry)| entries[lacked[place]] = entry);
        Ok(entries)
    }

    /// Copies an object, unless another node has. Returns its place with its entry.
    async fn take_turn(&self, backlog: &Backlog, (place, mut copied): Turn) -> Result<Turn> {
        let (name, octets) = backlog.objects[place];
        // A tool that synchronizes two folders may have brought the receipt, and not yet the object.
        if let Some(reported) = copied.filter(|_| self.target.is_folder())
            && self.copier.size_in_target(name).await? != Some(reported.octets)
        {
            copied = None;
        }
        match copied {
            Some(copied) => drop(self.shared_octets.fetch_add(copied.octets, Ordering::Relaxed)),
            None => copied = self.copy(name, octets).await?,
        }
        copied.into_iter().for_each(|_| self.count_done(1));
        Ok((place, copied))
    }

    async fn save(&self, backlog: &Backlog, turns: &[Turn]) -> Result<()> {
        let copied = turns.iter().filter_map(|(place, entry)| Some((backlog.objects[*place].0, (*entry)?)));
        self.target.save_progress(copied.collect()).await
    }

    fn count_done(&self, more: usize) {
        let more = more as u64;
        (self.progress)(BackupProgress::Objects(self.done.fetch_add(more, Ordering::Relaxed) + more));
    }

    /// Copies an object, and reports a damaged source. Returns `None` if the target lacks it, and the source lacks it
    /// too or cannot read it.
    async fn copy(&self, name: ObjectName, octets: Option<u64>) -> Result<Option<CopiedObject>> {
        let outcome = self.copier.copy(name, octets, &self.bodies).await?;
        // The manifests of the earlier backups state no loss.
        if !matches!(outcome, CopyOutcome::Sound(_)) && self.known.was_sound(name, self.target).await? {
            let what = "it is damaged or missing, and so is its original";
            Findings::new(&self.db, Place::Backup).report(&name.path(), what).await;
        }
        match outcome {
            CopyOutcome::Sound(copied) => Ok(Some(copied)),
            CopyOutcome::Missing(None) => Ok(None),
            // The copy may have the last readable bodies, so it must stay in the list.
            CopyOutcome::Missing(Some(octets)) => {
                Findings::new(&self.db, Place::Bodies).report(&name.path(), "it is missing").await;
                Ok(Some(CopiedObject::damaged(octets)))
            }
            CopyOutcome::Unreadable { octets, what } => {
                Findings::new(&self.db, Place::Bodies).report(&name.path(), &what).await;
                Ok(octets.map(CopiedObject::damaged))
            }
            CopyOutcome::Damaged { octets, what, .. } => {
                // Meaning: the backup has the readable bodies of `object`, and is `incomplete`.
                // Remedy: see [a damaged original](docs/reference/rare-operations.md#backups-of-damaged-bodies).
                tracing::error!(object = %name.path(), %what, "damaged object found during a backup");
                Findings::new(&self.db, Place::Bodies).report(&name.path(), &what).await;
                Ok(Some(CopiedObject::damaged(octets)))
            }
        }
    }
}

async fn entries_in(list: &BackupEngine, mut rest: KeyRange) -> Result<Vec<(ObjectName, CopiedObject)>> {
    let mut entries = Vec::new();
    while !rest.is_empty() {
        for (key, value) in next_page(list, &mut rest).await? {
            entries.push((ObjectName::of_key(&key)?, CopiedObject::decode(&value)?));
        }
    }
    Ok(entries)
}

fn add_to(summary: &mut BackupSummary, entry: CopiedObject) {
    summary.objects += 1;
    summary.object_octets += entry.octets;
    summary.missing_objects += u64::from(entry.is_damaged());
}

fn remove_from(summary: &mut BackupSummary, entry: CopiedObject) {
    summary.objects = summary.objects.saturating_sub(1);
    summary.object_octets = summary.object_octets.saturating_sub(entry.octets);
    summary.missing_objects = summary.missing_objects.saturating_sub(entry.is_damaged().into());
}
