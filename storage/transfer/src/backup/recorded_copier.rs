//! Copies body objects for backups and standbys, and authenticates each copy. Multipart uploads in progress are
//! recorded, so that the next run can abort them if this run is interrupted.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use sterna_storage_bodies::objects::{
    CopyResult, CopySide, Integrity, ObjectClient, ObjectCopier, ObjectVersion, Presence, TransferRate,
};
use sterna_storage_bodies::{BodyStore, ObjectHealth, ObjectName};
use sterna_storage_kv::Database;
use sterna_storage_types::{Error, Result};

use super::copy_window::CopyWindow;
use super::foreign_message::is_damage;
use super::records::CopiedObject;
use super::state::BACKUP_UPLOADS;
use crate::upload_records::UploadRecords;

/// Longest object that a backup copies with one request, in octets: longer than a segment.
pub(super) const BACKUP_WHOLE_OCTETS: u64 = 16 << 20;

/// Placeholder hash of an object that was found in the target, and not read by this node.
pub(crate) const ADOPTED: [u8; 32] = [1; 32];

/// The name that error messages use for the target of a backup.
pub(super) const BACKUP_TARGET: &str = "the backup target";

/// What the target has after a copy.
pub(crate) enum CopyOutcome {
    /// A copy that was authenticated.
    Sound(CopiedObject),
    /// What is left of a damaged source.
    Damaged {
        /// Length of the source.
        source_octets: u64,
        /// Length of the copy.
        octets: u64,
        /// What is wrong with the source.
        what: String,
    },
    /// No sound copy, and the source lacks the object. Has the length of the damaged copy, if there is one.
    Missing(Option<u64>),
    /// No sound copy, and the source gives read errors although its bucket answers.
    Unreadable {
        /// Length of the damaged copy, if there is one.
        octets: Option<u64>,
        /// What is wrong with the source.
        what: String,
    },
}

/// Copies objects to one target. Only one copier may exist for each target and database.
pub(crate) struct RecordedCopier {
    copier: ObjectCopier,
    uploads: UploadRecords,
    /// Name of the target in error messages.
    target_name: &'static str,
    written_octets: AtomicU64,
    pub(super) window: CopyWindow,
}

impl RecordedCopier {
    /// Creates a copier. `db` records the uploads, and `target_name` names the target in error messages.
    pub(crate) fn new(
        source: Arc<ObjectClient>,
        target: Arc<ObjectClient>,
        rate: TransferRate,
        db: Database,
        target_name: &'static str,
    ) -> Self {
        let copier = ObjectCopier { source, target, whole_octets: BACKUP_WHOLE_OCTETS, rate };
        let uploads = UploadRecords { db, table: &BACKUP_UPLOADS };
        Self { copier, uploads, target_name, written_octets: AtomicU64::new(0), window: CopyWindow::new() }
    }

    /// Returns the length of all objects that this copier has written.
    pub(super) fn written_octets(&self) -> u64 {
        self.written_octets.load(Ordering::Relaxed)
    }

    /// Copies an object unless the target has it intact, and authenticates the copy with the keys of `keys`. `octets`
    /// is the object's length, if known. A damaged source replaces only a shorter copy, and only if that gains a
    /// readable body and loses none.
    pub(crate) async fn copy(
        &self,
        name: ObjectName,
        octets: Option<u64>,
        keys: &BodyStore,
    ) -> Result<CopyOutcome> {
        let error = match Box::pin(self.try_copy(name, octets, keys)).await {
            Err((CopySide::Source, error @ Error::Unavailable(_))) => error,
            outcome => return outcome.map_err(|(_, error)| error),
        };
        match self.copier.source.lasting_read_error(name).await {
            Ok(Some(error)) => {
                let what = format!("it cannot be read: {error}");
                Ok(CopyOutcome::Unreadable { octets: self.size_in_target(name).await?, what })
            }
            // The errors of another object may have opened the circuit breaker.
            Ok(None) => Box::pin(self.try_copy(name, octets, keys)).await.map_err(|(_, error)| error),
            Err(_) => Err(error),
        }
    }

    async fn try_copy(
        &self,
        name: ObjectName,
        octets: Option<u64>,
        keys: &BodyStore,
    ) -> CopyResult<CopyOutcome> {
        let presence = self.copier.look_up(name, octets).await;
        let held_octets = match presence {
            Ok(Presence::InSource(octets) | Presence::InTarget(octets)) => octets.min(BACKUP_WHOLE_OCTETS),
            Ok(Presence::Nowhere) | Err(_) => 0,
        };
        let _memory = self.window.reserve(held_octets).await;
        let copy = match presence {
            Ok(Presence::Nowhere) => return Ok(CopyOutcome::Missing(None)),
            Ok(Presence::InSource(octets)) => Ok(self.write(name, octets, None, keys).await?),
            Ok(Presence::InTarget(_)) => self.health(CopySide::Target, name, keys).await,
            Err((CopySide::Target, error)) => Err(self.at_target(error)),
            Err(at_source) => return Err(at_source),
        };
        if let Ok(Some(copied)) = copy.as_ref().map(|copy| copy.as_ref().and_then(entry_if_sound)) {
            return Ok(CopyOutcome::Sound(copied));
        }
        let source =
            self.health(CopySide::Source, name, keys).await.map_err(|error| (CopySide::Source, error))?;
        if let Some(sound) = source.as_ref().filter(|source| source.damage.is_none()) {
            return self.replace(name, sound, keys).await.map(CopyOutcome::Sound);
        }
        // A copy that cannot be read may be the last sound one, so only a sound source replaces it.
        let copy = copy.map_err(|error| (CopySide::Target, error))?;
        let Some(source @ ObjectHealth { damage: Some(damage), .. }) = &source else {
            return Ok(CopyOutcome::Missing(copy.map(|copy| copy.octets)));
        };
        let has_more = |copy: &ObjectHealth| {
            let lacked = copy.damage.as_ref().map_or(&[][..], |its| &its.bodies);
            copy.octets >= source.octets
                || damage.bodies.len() >= lacked.len()
                || !damage.bodies.iter().all(|body| lacked.contains(body))
        };
        let copy = match copy.filter(has_more) {
            Some(copy) => copy,
            None => self.overwrite(name, source, keys).await?.ok_or_else(|| changed_meanwhile(name))?,
        };
        if let Some(repaired) = entry_if_sound(&copy) {
            return Ok(CopyOutcome::Sound(repaired));
        }
        let what = damage.what.clone();
        Ok(CopyOutcome::Damaged { source_octets: source.octets, octets: copy.octets, what })
    }

    /// Authenticates an object. Returns `None` if it is missing.
    pub(crate) async fn health(
        &self,
        side: CopySide,
        name: ObjectName,
        keys: &BodyStore,
    ) -> Result<Option<ObjectHealth>> {
        let ObjectCopier { source, target, rate, .. } = &self.copier;
        let objects = if side == CopySide::Source { source } else { target };
        match keys.authenticate(objects, name, rate).await {
            Err(Error::NotFound(_)) => Ok(None),
            Err(error) if side == CopySide::Target => Err(self.at_target(error)),
            health => health.map(Some),
        }
    }

    /// Writes a copy, and returns what the target has afterwards. Damaged content replaces only the version `replaced`.
    /// Returns `None` if the source does not have so many octets.
    async fn write(
        &self,
        name: ObjectName,
        octets: u64,
        replaced: Option<ObjectVersion>,
        keys: &BodyStore,
    ) -> CopyResult<Option<ObjectHealth>> {
        if octets > BACKUP_WHOLE_OCTETS {
            return self.write_parts(name, octets, keys).await;
        }
        let at_target = |error| (CopySide::Target, self.at_target(error));
        let content = match self.copier.read_whole(name, octets).await {
            Err((_, error)) if is_damage(&error) => return Ok(None),
            content => content?,
        };
        let health = keys.authenticate_content(name, content.clone()).await.map_err(at_target)?;
        let integrity = if health.damage.is_some() { Integrity::Damaged(replaced) } else { Integrity::Sound };
        let written = self.copier.write_authenticated(name, content, health.hash, integrity).await;
        if !written.map_err(|(_, error)| at_target(error))? {
            let copy =
                self.health(CopySide::Target, name, keys).await.map_err(|error| (CopySide::Target, error))?;
            return copy.ok_or_else(|| changed_meanwhile(name)).map(Some);
        }
        self.written_octets.fetch_add(octets, Ordering::Relaxed);
        Ok(Some(health))
    }

    /// Like [`Self::write`], for an object that is too long to be authenticated before it is written.
    async fn write_parts(
        &self,
        name: ObjectName,
        octets: u64,
        keys: &BodyStore,
    ) -> CopyResult<Option<ObjectHealth>> {
        let at_target = |error| (CopySide::Target, self.at_target(error));
        // An earlier upload may have damaged content, and the request that completes it may still arrive.
        if let Some(id) = self.uploads.id_of(name).await.map_err(|error| (CopySide::Target, error))? {
            self.copier.target.abort_parts(name, &id).await.map_err(at_target)?;
        }
        let record = |id| self.uploads.record(name, id);
        let hash = match self.copier.write(name, octets, record).await {
            Ok(hash) => hash,
            Err((CopySide::Source, error)) if is_damage(&error) => return Ok(None),
            Err((CopySide::Target, error)) => return Err(at_target(error)),
            Err(at_source) => return Err(at_source),
        };
        self.written_octets.fetch_add(octets, Ordering::Relaxed);
        self.uploads.forget(name).await.map_err(|error| (CopySide::Target, error))?;
        match keys.authenticate_written(&self.copier.target, name, octets, &self.copier.rate).await {
            Ok(copy) if copy.hash == hash => Ok(Some(copy)),
            Ok(_) | Err(Error::NotFound(_)) => {
                let text = format!("the copy of {} differs from the source when read back", name.path());
                Err(at_target(Error::Corrupt(text.into())))
            }
            Err(error) => Err(at_target(error)),
        }
    }

    /// Like [`Self::write`], for a source that was authenticated before.
    async fn overwrite(
        &self,
        name: ObjectName,
        source: &ObjectHealth,
        keys: &BodyStore,
    ) -> CopyResult<Option<ObjectHealth>> {
        let replaced =
            if source.damage.is_some() { self.copier.target.version(name).await } else { Ok(None) };
        let replaced = replaced.map_err(|error| (CopySide::Target, self.at_target(error)))?;
        // This may be the version of a repaired copy. The source is read afterwards, so it is sound too, unless only its
        // beginning is read.
        if replaced.as_ref().is_some_and(|copy| copy.octets > source.octets) {
            return Err(changed_meanwhile(name));
        }
        self.write(name, source.octets, replaced, keys).await
    }

    /// Like [`Self::overwrite`], and fails unless the copy equals that source.
    async fn replace(
        &self,
        name: ObjectName,
        source: &ObjectHealth,
        keys: &BodyStore,
    ) -> CopyResult<CopiedObject> {
        match self.overwrite(name, source, keys).await? {
            Some(copy) if copy.hash == source.hash => Ok(entry(&copy)),
            _ => Err(changed_meanwhile(name)),
        }
    }

    /// Returns the length of an object in the target, or `None` if there is none.
    pub(crate) async fn size_in_target(&self, name: ObjectName) -> Result<Option<u64>> {
        self.copier.target.size(name).await.map_err(|error| self.at_target(error))
    }

    /// Accepts an object of `present` octets in the target without reading it, unless it should have another
    /// length. `octets` is the right length, if known.
    pub(crate) async fn adopt(
        &self,
        name: ObjectName,
        present: u64,
        octets: Option<u64>,
    ) -> Result<Option<CopiedObject>> {
        let expected = if octets.is_some() { octets } else { self.copier.source.size(name).await? };
        Ok((expected == Some(present)).then_some(CopiedObject { octets: present, hash: ADOPTED }))
    }

    /// Replaces a damaged copy if the source is sound. `listed` is the object's entry in a backup, if known. Returns
    /// the right entry if the copy is sound afterwards. Otherwise it stays, since most of its mail may be readable.
    pub(super) async fn repair(
        &self,
        name: ObjectName,
        listed: Option<CopiedObject>,
        keys: &BodyStore,
    ) -> Result<Option<CopiedObject>> {
        let sound = |health: Result<Option<ObjectHealth>>| health.ok()?.filter(|it| it.damage.is_none());
        let source = sound(self.health(CopySide::Source, name, keys).await);
        if source.is_none() && listed.is_none() {
            return Ok(None);
        }
        let copy = sound(self.health(CopySide::Target, name, keys).await).as_ref().map(entry);
        if copy.is_some() && (copy == listed || copy == source.as_ref().map(entry)) {
            return Ok(copy);
        }
        // Both can pass and still differ, in bodies whose key was erased. Then the checksum decides.
        match source.filter(|source| copy.is_none() || Some(entry(source)) == listed) {
            Some(source) => self.replace(name, &source, keys).await.map(Some).map_err(|(_, error)| error),
            None => {
                // Meaning: the object is damaged in the backup, and deleted, damaged or unreadable on the server.
                // Remedy: run `sterna bodies verify`; see
                // [repair](docs/operate/backup.md#repair-a-damaged-backup).
                tracing::warn!(object = %name.path(), "cannot repair a backup object, no intact source");
                Ok(None)
            }
        }
    }

    /// Deletes an object from the target. Succeeds if there is none.
    pub(crate) async fn delete(&self, name: ObjectName) -> Result<()> {
        self.copier.target.delete(name).await.map_err(|error| self.at_target(error))
    }

    /// Aborts multipart uploads of an interrupted run.
    pub(crate) async fn abort_uploads(&self) -> Result<()> {
        for (name, id) in self.uploads.unfinished().await? {
            self.copier.target.abort_parts(name, &id).await.map_err(|error| self.at_target(error))?;
            self.uploads.forget(name).await?;
        }
        Ok(())
    }

    fn at_target(&self, error: Error) -> Error {
        at_target(self.target_name, error)
    }
}

fn entry(health: &ObjectHealth) -> CopiedObject {
    CopiedObject { octets: health.octets, hash: *health.hash.as_bytes() }
}

fn entry_if_sound(health: &ObjectHealth) -> Option<CopiedObject> {
    health.damage.is_none().then(|| entry(health))
}

fn changed_meanwhile(name: ObjectName) -> (CopySide, Error) {
    let text = format!("object {} changed while it was copied", name.path());
    (CopySide::Source, Error::Unavailable(text.into()))
}

/// Adds the target's name to an error.
fn at_target(name: &str, error: Error) -> Error {
    match error {
        Error::Unavailable(text) => Error::Unavailable(format!("{name}: {text}").into()),
        Error::DiskFull(text) => Error::DiskFull(format!("{name}: {text}").into()),
        Error::Corrupt(text) => Error::Corrupt(format!("{name}: {text}").into()),
        error => error,
    }
}
