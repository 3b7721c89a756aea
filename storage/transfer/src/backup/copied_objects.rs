//! Tracks which body objects a backup target already contains, and copies the missing ones.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use futures::stream::TryChunksError;
use futures::{StreamExt, TryStreamExt, stream};
use sterna_storage_bodies::objects::ObjectClient;
use sterna_storage_bodies::{BodyStore, ObjectName};
use sterna_storage_kv::damage_record::Place;
use sterna_storage_kv::{Database, Engine, Version};
use sterna_storage_types::{Error, Result};

use super::engine::BackupEngine;
use super::findings::Findings;
use super::foreign_message::is_damage;
use super::patch::Patch;
use super::recorded_copier::{BACKUP_TARGET, CopyOutcome, RecordedCopier};
use super::records::{CopiedObject, Manifest};
use super::sealing::BlobId;
use super::table::{Chunker, Pair, decode_pairs};
use super::target::{BackupTarget, TableWriter, WrittenBlobs};
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// A running backup saves its progress each time it has copied this many objects.
const BACKUP_PROGRESS_OBJECTS: usize = if cfg!(test) { 2 } else { 64 };

/// Objects that a backup needs, each with its length if that is known.
type Wanted = BTreeMap<ObjectName, Option<u64>>;

/// An object, and its entry if the target has it now.
type Attempted = (ObjectName, Option<CopiedObject>);

/// Objects that exist in the target, with the hashes of their content.
pub(super) struct CopiedObjects {
    copier: RecordedCopier,
    known: HashMap<ObjectName, CopiedObject>,
    bodies: BodyStore,
    db: Database,
}

impl CopiedObjects {
    /// Aborts the multipart uploads of an unfinished backup. No object is known yet.
    pub(super) async fn open(
        bodies: &BodyStore,
        target: &BackupTarget,
        db: Database,
        written: &WrittenBlobs,
    ) -> Result<Self> {
        let rate = written.rate.clone();
        let source = ObjectClient::new(bodies.bucket().clone(), MIGRATION_TIMEOUT, None);
        let copier = RecordedCopier::new(source, target.objects.clone(), rate, db.clone(), BACKUP_TARGET);
        copier.abort_uploads().await?;
        Ok(Self { copier, known: HashMap::new(), bodies: bodies.clone(), db })
    }

    /// Returns the octets that this run has copied.
    pub(super) fn octets(&self) -> u64 {
        self.copier.written_octets()
    }

    /// Returns how many of the wanted objects were copied from a damaged source.
    pub(super) fn count_damaged(&self, wanted: &Wanted) -> u64 {
        wanted.keys().filter(|name| self.known.get(name).is_some_and(CopiedObject::is_damaged)).count() as u64
    }

    /// Reads which objects were copied by the last backup and, if there is one, by an unfinished backup. Only those
    /// that the target still has, and whose source was sound, become known.
    pub(super) async fn list(&mut self, target: &BackupTarget, written: &WrittenBlobs) -> Result<()> {
        let recorded = read_lists(target, written).await?;
        let mut known = HashMap::new();
        for folder in &ObjectName::FOLDERS[..2] {
            let mut listed = target.objects.list(folder);
            while let Some((path, octets)) = listed.try_next().await? {
                let Some(name) = ObjectName::from_path(&path) else { continue };
                let is_usable = |copied: &&CopiedObject| copied.octets == octets && !copied.is_damaged();
                if let Some(copied) = recorded.get(&name).filter(is_usable) {
                    known.insert(name, *copied);
                }
            }
        }
        self.known = known;
        Ok(())
    }

    /// Makes those objects known that are wanted and in a backup's list, without a look at the objects.
    pub(super) async fn look_up(
        &mut self,
        wanted: &Wanted,
        list: BlobId,
        target: &BackupTarget,
    ) -> Result<()> {
        let list = BackupEngine::open(target, list, &[]).await?;
        for name in wanted.keys() {
            if let Some(entry) = list.get(Version::default(), &name.key()).await? {
                self.known.insert(*name, CopiedObject::decode(&entry)?);
            }
        }
        Ok(())
    }

    /// Returns whether all objects in a backup's list are known.
    pub(super) async fn has_all_of(&self, list: BlobId, target: &BackupTarget) -> Result<bool> {
        for chunk in target.table(list).await?.chunks {
            for (key, _) in target.pairs(chunk.id).await? {
                if !self.known.contains_key(&ObjectName::of_key(&key)?) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Copies the body objects again that are marked or reported as damaged. Removes pieces of metadata
    /// without a sound copy from `written`, so that the backup writes them again if it needs them. A marker stays
    /// for as long as a backup could reuse the damaged object.
    pub(super) async fn repair(&mut self, target: &BackupTarget, written: &WrittenBlobs) -> Result<()> {
        let findings = Findings::new(&self.db, Place::Backup);
        let mut paths = findings.paths().await?;
        paths.retain(|path| ObjectName::from_path(path).is_some());
        paths.extend(target.damaged().await?);
        for path in paths {
            if let Some(name) = ObjectName::from_path(&path) {
                let listed = self.known.get(&name).copied();
                let repaired = self.copier.repair(name, listed, &self.bodies).await?;
                if repaired.is_some() {
                    findings.resolve(&path).await;
                } else if listed.is_some() {
                    continue;
                }
                // Sterna 1.0 has listed the checksum of a damaged source. This makes the backup write a new list.
                if repaired != listed {
                    self.known.remove(&name);
                }
            } else if let Some(id) = path.filename().and_then(BlobId::parse) {
                target.repair_copies(&path).await?;
                match target.blob(id).await {
                    Ok(_) | Err(Error::NotFound(_)) => {}
                    Err(Error::Corrupt(_)) => {
                        written.known.lock().remove(&id);
                        continue;
                    }
                    Err(error) => return Err(error),
                }
            } else {
                target.repair_copies(&path).await?;
            }
            target.unmark_damaged(&path).await?;
        }
        Ok(())
    }

    /// Copies an object, and reports a damaged source. Returns `None` if the target lacks it, and the source lacks it
    /// too or cannot read it.
    async fn copy(&self, name: ObjectName, octets: Option<u64>) -> Result<Option<CopiedObject>> {
        match self.copier.copy(name, octets, &self.bodies).await? {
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
                // Remedy: see [a damaged original](docs/operate/backup-faults.md#a-damaged-original).
                tracing::error!(object = %name.path(), %what, "damaged object found during a backup");
                Findings::new(&self.db, Place::Bodies).report(&name.path(), &what).await;
                Ok(Some(CopiedObject::damaged(octets)))
            }
        }
    }

    /// Copies the objects that the target lacks. Returns the objects that could not be copied because the
    /// source no longer has them.
    pub(super) async fn add_missing(
        &mut self,
        wanted: &Wanted,
        target: &BackupTarget,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<BTreeSet<ObjectName>> {
        let missing: Vec<_> = wanted
            .iter()
            .filter(|(name, _)| !self.known.contains_key(name))
            .map(|(name, octets)| (*name, *octets))
            .collect();
        progress((wanted.len() - missing.len()) as u64);
        let this = &*self;
        let copies = missing.into_iter().map(|(name, octets)| async move {
            let copied = Box::pin(this.copy(name, octets)).await?;
            copied.into_iter().for_each(|_| progress(1));
            Ok::<_, Error>((name, copied))
        });
        let copies = stream::iter(copies).buffer_unordered(this.copier.window.width);
        // The copies go on while their progress is saved, unless this buffer is full.
        let batches = copies.try_chunks(BACKUP_PROGRESS_OBJECTS);
        let saves = batches.map(|batch| async move {
            match batch {
                Ok(batch) => save_progress(target, &batch).await.map(|()| batch),
                Err(TryChunksError(batch, error)) => save_progress(target, &batch).await.and(Err(error)),
            }
        });
        let all: Vec<Attempted> = saves.buffered(this.copier.window.width).try_concat().await?;
        let mut gone = BTreeSet::new();
        for (name, copied) in all {
            match copied {
                Some(copied) => drop(self.known.insert(name, copied)),
                None => drop(gone.insert(name)),
            }
        }
        Ok(gone)
    }

    /// Returns the entries of a list for those wanted objects that are known.
    pub(super) fn entries(&self, wanted: &Wanted) -> Vec<Pair> {
        wanted.keys().filter_map(|name| Some(pair(&(*name, *self.known.get(name)?)))).collect()
    }

    /// Writes a list of those wanted objects that are known. Returns the list's id and the objects' total
    /// length in octets.
    pub(super) async fn write_list(
        &self,
        wanted: &Wanted,
        target: &BackupTarget,
        written: &WrittenBlobs,
    ) -> Result<(BlobId, u64)> {
        let mut table = TableWriter::default();
        let mut octets = 0;
        let copied: Vec<_> = wanted.keys().filter_map(|name| Some((*name, *self.known.get(name)?))).collect();
        for part in copied.chunks(BACKUP_PROGRESS_OBJECTS) {
            octets += part.iter().map(|(_, copied)| copied.octets).sum::<u64>();
            table.add(target, &part.iter().map(pair).collect::<Vec<_>>(), written).await?;
        }
        Ok((table.finish(target, written).await?, octets))
    }
}

/// Changes the list of objects in a manifest, and the totals in its summary.
pub(super) async fn patch_list(
    manifest: &mut Manifest,
    patch: &Patch<'_>,
    target: &BackupTarget,
    written: &WrittenBlobs,
) -> Result<()> {
    let (list, former) = patch.apply(manifest.objects, target, written).await?;
    manifest.objects = list;
    let summary = &mut manifest.summary;
    summary.objects = (summary.objects + patch.pairs.len() as u64).saturating_sub(former.len() as u64);
    summary.object_octets =
        (summary.object_octets + octets_of(patch.pairs)?).saturating_sub(octets_of(&former)?);
    summary.missing_objects =
        (summary.missing_objects + count_damaged(patch.pairs)).saturating_sub(count_damaged(&former));
    Ok(())
}

fn count_damaged(entries: &[Pair]) -> u64 {
    let is_damaged = |(_, entry): &&Pair| CopiedObject::decode(entry).is_ok_and(|copied| copied.is_damaged());
    entries.iter().filter(is_damaged).count() as u64
}

fn octets_of(entries: &[Pair]) -> Result<u64> {
    entries.iter().map(|(_, entry)| CopiedObject::decode(entry).map(|copied| copied.octets)).sum()
}

/// Reads the object lists of unfinished backups and of the last readable backup. Objects in a damaged part of
/// a list are left out. Damaged pieces are removed from `written`, so that the new backup writes them again.
async fn read_lists(
    target: &BackupTarget,
    written: &WrittenBlobs,
) -> Result<HashMap<ObjectName, CopiedObject>> {
    let forget = |id: BlobId| {
        written.known.lock().remove(&id);
    };
    let mut recorded = HashMap::new();
    for moment in target.moments().await?.into_iter().rev() {
        let Some(manifest) = skip_damage(target.manifest_of(moment).await)? else { continue };
        let Some(table) = skip_damage(target.table(manifest.objects).await)? else {
            forget(manifest.objects);
            continue;
        };
        for chunk in table.chunks {
            match skip_damage(target.pairs(chunk.id).await)? {
                Some(pairs) => add_pairs(&mut recorded, pairs)?,
                None => forget(chunk.id),
            }
        }
        break;
    }
    for list in target.unfinished().await? {
        let pairs = skip_damage(target.read(&list).await.and_then(decode_pairs))?;
        add_pairs(&mut recorded, pairs.unwrap_or_default())?;
    }
    Ok(recorded)
}

/// Returns `None` if an object of the target is damaged or missing.
pub(super) fn skip_damage<T>(read: Result<T>) -> Result<Option<T>> {
    match read {
        Err(error) if is_damage(&error) => {
            // Meaning: this backup copies again what it cannot reuse.
            tracing::warn!(%error, "earlier backup is damaged, run `sterna backup verify`");
            Ok(None)
        }
        read => read.map(Some),
    }
}

fn pair((name, copied): &(ObjectName, CopiedObject)) -> Pair {
    (name.key(), copied.encode())
}

fn add_pairs(objects: &mut HashMap<ObjectName, CopiedObject>, pairs: Vec<Pair>) -> Result<()> {
    for (key, value) in pairs {
        objects.insert(ObjectName::of_key(&key)?, CopiedObject::decode(&value)?);
    }
    Ok(())
}

/// Saves which objects were copied, so that an interrupted backup need not copy them again.
async fn save_progress(target: &BackupTarget, batch: &[Attempted]) -> Result<()> {
    let added: BTreeMap<_, _> = batch.iter().filter_map(|(name, copied)| Some((*name, (*copied)?))).collect();
    let mut chunker = Chunker::default();
    for entry in added {
        let (key, value) = pair(&entry);
        if let Some(chunk) = chunker.push(&key, &value) {
            target.put_unfinished(&chunk.content).await?;
        }
    }
    match chunker.finish() {
        Some(chunk) => target.put_unfinished(&chunk.content).await,
        None => Ok(()),
    }
}
