//! The bucket or folder that contains backups.
//!
//! | object | content |
//! | --- | --- |
//! | `backup` | marker that names the installation to which these backups belong |
//! | `backups/TIME` | manifest of a complete backup, named by its time in seconds since 1970; see `moment` |
//! | `points/TIME` | manifest of a restore point between two backups |
//! | `metadata/HASH` | piece of a table, or list of its pieces |
//! | `segments/…`, `bodies/…` | the same objects as in the storage of bodies |
//! | `unfinished/NUMBER` | objects that a running or interrupted backup has copied |
//! | `tasks/NUMBER` | objects that another node may copy or verify, and its receipt |
//! | `holds/NAME` | empty marker: a restore is reading a backup; see `holds` |
//! | `losses/NUMBER` | empty marker: the installation has had so many restores and other data losses |
//! | `accounts/ID` | the legal holds and the erasure of an account; see `listed_accounts` |
//! | `node-ID-0` | the generation of a single server's data; see `generation` |
//! | `damaged/OBJECT` | empty marker: a verification has found that this object is damaged |
//! | `spare/OBJECT` | second copy of a manifest, of metadata or of a count of losses. Sterna 1.0 ignores it |

use std::collections::BTreeSet;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::try_join;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use parking_lot::Mutex;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::BucketOwnerId;
use sterna_storage_bodies::objects::{
    ObjectClient, ObjectSource, TransferRate, existing_folder, local_folder,
};
use sterna_storage_bodies::{Bucket, BucketConfig};
use sterna_storage_kv::Database;
use sterna_storage_kv::durable_fs;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{BodyId, ClusterKey, Error, Result, boxed, spawn_blocking};

use super::foreign_message::is_damage;
use super::gaps::Gaps;
use super::moment::Moment;
use super::records::Manifest;
use super::sealing::{BackupKey, BlobId};
use super::table::{Pair, decode_pairs};
use crate::migrate::identity;
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// Maximum concurrent requests of a backup that delete objects or read its progress.
pub(super) const BACKUP_CONCURRENCY: usize = 16;

/// How long a request is retried if the caller can do without its result.
pub(super) const BRIEF_RETRIES: Duration = Duration::from_millis(if cfg!(test) { 200 } else { 5000 });

/// Length from which an object is worth decrypting and decompressing on another thread, in octets.
const PARALLEL_OCTETS: usize = 8 << 10;

/// Names of the objects and folders that exist only in a backup target.
pub(super) const METADATA: &str = "metadata";
const BACKUPS: &str = "backups";
const POINTS: &str = "points";
pub(super) const UNFINISHED: &str = "unfinished";
pub(super) const TASKS: &str = "tasks";
pub(super) const HOLDS: &str = "holds";
const DAMAGED: &str = "damaged";
pub(super) const SPARE: &str = "spare";
pub(super) const MARKER: &str = "backup";
/// [`STREAMED_MARKER_START`] before data format 18.
const MARKER_START: &str = "sterna backup of ";
/// Prefix of the text in the marker object `backup`. The id of the installation follows it. Releases that cannot
/// read lists in levels take such a target for that of another installation, and neither write nor delete in it.
pub(super) const STREAMED_MARKER_START: &str = "sterna backup, version 2, of ";

/// A bucket or folder with backups. Cheap to clone.
#[derive(Clone)]
pub struct BackupTarget {
    pub(super) objects: Arc<ObjectClient>,
    pub(super) bucket: Bucket,
    pub(super) cluster_key: ClusterKey,
    pub(super) key: BackupKey,
    pub(super) is_read_only: bool,
    /// If set, a spare stands in for an unreadable object, and this notes that. Backups and verifications must see
    /// the damage instead.
    pub(super) has_used_spare: Option<Arc<AtomicBool>>,
    /// Whether long objects are decrypted on other threads, so that a restore uses several cores.
    pub(super) decodes_in_parallel: bool,
    /// If set, open backups leave out the damaged metadata that they can do without.
    pub(super) gaps: Option<Arc<Gaps>>,
    /// If set, backups and verifications offer tasks to other nodes. Identifies this process.
    pub(super) origin: Option<u64>,
    /// Set if the target is in the body storage, and has no copies of the bodies.
    pub(super) beside: Option<Arc<BesideBodies>>,
}

/// The body storage that contains a target.
pub(super) struct BesideBodies {
    pub(super) bodies: Bucket,
    /// How long an unreferenced object stays.
    pub(super) deletion_delay: Duration,
    /// `None` for a bucket.
    pub(super) folder: Option<PathBuf>,
    /// Whether even the newest backup yields to mail, so that unreferenced objects can go sooner.
    pub(super) yields_all: bool,
}

/// How one run writes metadata, and how much it has written.
#[derive(Default)]
pub(super) struct WrittenBlobs {
    /// The pieces in the target that have no sound copy.
    pub(super) damaged: Mutex<BTreeSet<BlobId>>,
    /// Whether all pieces are written, even if the target has them.
    pub(super) overwrites: AtomicBool,
    /// Whether a piece is read before it is reused. Changes reuse so few that this costs little.
    pub(super) reads_reused: AtomicBool,
    pub(super) octets: AtomicU64,
    pub(super) rate: TransferRate,
}

#[boxed]
impl BackupTarget {
    /// Creates a target for a bucket. Sends no request.
    pub fn bucket(config: &BucketConfig, cluster_key: impl Into<ClusterKey>) -> Result<Self> {
        Ok(Self::new(Bucket::connect(config)?, cluster_key.into()))
    }

    /// Opens a folder, and creates it if necessary.
    pub async fn folder(path: &FilePath, cluster_key: impl Into<ClusterKey>) -> Result<Self> {
        let folder = path.to_owned();
        let made = spawn_blocking(move || {
            [METADATA, BACKUPS, POINTS, UNFINISHED, HOLDS]
                .into_iter()
                .try_for_each(|name| durable_fs::create_folder(&folder.join(name)))
        });
        made.await.map_err(|error| Error::Unavailable(error.to_string().into()))??;
        let folder = local_folder(path).await?;
        Ok(Self::new(
            Bucket::shared_folder(folder, format!("the folder {}", path.display())),
            cluster_key.into(),
        ))
    }

    /// Opens a folder that exists, without creating or removing anything in it.
    pub async fn existing_folder(path: &FilePath, cluster_key: impl Into<ClusterKey>) -> Result<Self> {
        let name = format!("the folder {}", path.display());
        let folder = existing_folder(path).await;
        let folder = folder.map_err(|error| Error::Unavailable(format!("{name}: {error}").into()))?;
        Ok(Self::new(Bucket::shared_folder(folder, name), cluster_key.into()))
    }

    /// Makes this handle refuse backups, and mark no damaged objects. It still writes the holds of restores.
    pub fn read_only(self) -> Self {
        Self { is_read_only: true, ..self }
    }

    /// Lets the backups that this handle opens leave out damaged metadata on which nothing else depends.
    pub fn accepting_gaps(self) -> Self {
        Self { gaps: Some(Arc::default()), ..self }
    }

    /// Lets other nodes take part in the backups and verifications through this handle. `origin` is a random number
    /// that identifies this process.
    pub fn shared_by(self, origin: u64) -> Self {
        Self { origin: Some(origin), ..self }
    }

    /// Creates a target in any storage.
    pub fn new(bucket: Bucket, cluster_key: ClusterKey) -> Self {
        let objects = ObjectClient::new(bucket.clone(), MIGRATION_TIMEOUT, None);
        Self {
            objects,
            bucket,
            key: BackupKey::new(cluster_key.clone()),
            cluster_key,
            is_read_only: false,
            has_used_spare: None,
            decodes_in_parallel: false,
            gaps: None,
            origin: None,
            beside: None,
        }
    }

    /// Returns a handle that gives up sooner, and whose failures do not open the circuit breaker of this one.
    pub(super) fn with_brief_retries(&self) -> Self {
        Self { objects: ObjectClient::new(self.bucket.clone(), BRIEF_RETRIES, None), ..self.clone() }
    }

    /// Returns a handle whose failures do not open the circuit breaker of this one.
    pub(super) fn with_own_client(&self) -> Self {
        Self { objects: ObjectClient::new(self.bucket.clone(), MIGRATION_TIMEOUT, None), ..self.clone() }
    }

    /// Returns the objects with bodies, for the repair of their originals.
    pub fn object_source(&self) -> Arc<dyn ObjectSource> {
        self.with_brief_retries().objects
    }

    /// Returns a handle for restores, which reads the spare of each unreadable object.
    pub(super) fn with_spares(&self) -> Self {
        Self { has_used_spare: Some(Arc::default()), ..self.clone() }
    }

    /// Returns whether the installation with the database `db` has claimed the target, and may write to it.
    pub(super) async fn belongs_to(&self, db: &Database) -> Result<bool> {
        let marker = match self.objects.get_named(&Path::from(MARKER)).await {
            Err(Error::NotFound(_)) => return Ok(false),
            marker => marker?,
        };
        let own = identity(db).await?.map(|installation| installation.cluster());
        let is_named = id_in(&marker).is_some_and(|id| Some(id.0) == own);
        Ok(!self.is_read_only && (is_named || names_former_id(db, &marker).await?))
    }

    /// Returns the display name.
    pub fn name(&self) -> &str {
        self.bucket.name()
    }

    /// Returns whether the target is a folder, which each node mounts by itself.
    pub(super) fn is_folder(&self) -> bool {
        self.bucket.is_shared() && !self.bucket.is_service()
    }

    /// Returns whether any installation has begun to store backups here.
    pub async fn is_claimed(&self) -> Result<bool> {
        match self.objects.get_named(&Path::from(MARKER)).await {
            Err(Error::NotFound(_)) => Ok(false),
            marker => marker.map(|_| true),
        }
    }

    /// Returns the bucket or folder.
    pub fn storage(&self) -> &Bucket {
        &self.bucket
    }

    /// Lets the installation with the database `db`, which was restored from this target, continue the backups
    /// here. The marker may have an id that the original got only after the restored backup.
    pub async fn pass_to(&self, db: &Database) -> Result<()> {
        let marker = match self.objects.get_named(&Path::from(MARKER)).await {
            Err(Error::NotFound(_)) => return Ok(()),
            marker => marker?,
        };
        let Some(id) = id_in(&marker) else { return Ok(()) };
        let remember = db.run_idempotent(async |tx| {
            tx.set(super::state::FORMER_IDS.key(id.0), Bytes::new());
            Ok(())
        });
        remember.await
    }

    /// Checks that the target belongs to this installation, and writes the ownership marker if the target is
    /// empty. Fails with `Invalid` if the target has other content. If `is_known` is true, the target should
    /// already contain backups, so a missing marker also fails with `Invalid`.
    pub(super) async fn claim(&self, db: &Database, installation: [u8; 16], is_known: bool) -> Result<()> {
        let name = self.name();
        if self.is_read_only {
            return Err(Error::Invalid(format!("{name} is open for reading only").into()));
        }
        let text = Bytes::from(format!("{STREAMED_MARKER_START}{}\n", BodyId(installation)));
        let marker = Path::from(MARKER);
        match self.objects.get_named(&marker).await {
            Ok(found) if id_in(&found).is_some_and(|id| id.0 == installation) => {
                return if is_streamed(&found) {
                    Ok(())
                } else {
                    self.objects.put_named(&marker, text).await
                };
            }
            // The new marker also keeps a former primary region that still runs out of the target.
            Ok(found) if names_former_id(db, &found).await? => {
                return self.objects.put_named(&marker, text).await;
            }
            Ok(_) => {
                let text = format!("{name} contains the backups of another installation");
                return Err(Error::Invalid(text.into()));
            }
            Err(Error::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
        if is_known {
            let text = format!(
                "{name} no longer contains backups: is it mounted? If they were removed on purpose, run `sterna backup run --new-target`"
            );
            return Err(Error::Invalid(text.into()));
        }
        let is_used = self.objects.mark().await?.is_some();
        for folder in ObjectName::FOLDERS.into_iter().chain([METADATA, BACKUPS, SPARE]) {
            if is_used || self.objects.list(folder).try_next().await?.is_some() {
                let text = format!("{name} is not empty, and contains no backups: choose another target");
                return Err(Error::Invalid(text.into()));
            }
        }
        self.objects.put_named(&marker, text).await
    }

    /// Returns all complete backups, in the order in which they were made.
    pub(super) async fn backups(&self) -> Result<Vec<Moment>> {
        self.moments_in(&[BACKUPS]).await
    }

    /// Like [`Self::backups`], with the restore points.
    pub(super) async fn moments(&self) -> Result<Vec<Moment>> {
        self.moments_in(&[BACKUPS, POINTS]).await
    }

    /// Like [`Self::moments`], with the newest ones of which only the spare manifest is left. An older spare
    /// without its manifest may belong to a backup that has expired.
    pub(super) async fn restorable_moments(&self) -> Result<Vec<Moment>> {
        let mut moments = self.moments().await?;
        let last = moments.last().copied();
        moments.extend(self.spare_moments().await?.into_iter().filter(|spare| Some(*spare) > last));
        Ok(moments)
    }

    pub(super) async fn spare_moments(&self) -> Result<Vec<Moment>> {
        let backups = format!("{SPARE}/{BACKUPS}");
        let points = format!("{SPARE}/{POINTS}");
        self.moments_in(&[backups.as_str(), points.as_str()]).await
    }

    async fn moments_in(&self, folders: &[&str]) -> Result<Vec<Moment>> {
        let mut moments = Vec::new();
        for folder in folders {
            let names = self.names(folder).await?;
            moments.extend(names.iter().filter_map(|name| Moment::parse(name, folder.ends_with(POINTS))));
        }
        moments.sort_unstable();
        Ok(moments)
    }

    pub(super) async fn names(&self, folder: &str) -> Result<Vec<String>> {
        let listed = self.objects.list(folder);
        let name = |(path, _): (Path, u64)| path.filename().map(str::to_owned);
        listed.try_filter_map(async |object| Ok(name(object))).try_collect().await
    }

    #[cfg(test)]
    pub(super) async fn manifest(&self, at: sterna_storage_types::Timestamp) -> Result<Manifest> {
        self.manifest_of(Moment { era: 0, at, is_point: false }).await
    }

    pub(super) async fn manifest_of(&self, moment: Moment) -> Result<Manifest> {
        Manifest::decode(&self.read(&moment.path()).await?)
    }

    /// Writes the manifest, which completes a backup or a restore point.
    pub(super) async fn put_manifest(&self, manifest: &Manifest, moment: Moment) -> Result<()> {
        let path = moment.path();
        let sealed = self.key.seal(path.as_ref().as_bytes(), &manifest.encode())?;
        self.objects.put_named(&path, sealed.clone()).await?;
        self.objects.put_named(&spare_path(&path), sealed).await
    }

    pub(super) async fn delete_manifest(&self, moment: Moment) -> Result<()> {
        self.objects.delete_named(&moment.path()).await
    }

    /// Deletes all objects in a folder.
    pub(super) async fn empty(&self, folder: &str) -> Result<()> {
        let delete = |(path, _): (Path, u64)| async move { self.objects.delete_named(&path).await };
        let listed = self.objects.list_in_fixed_memory(folder);
        listed.map_ok(delete).try_buffer_unordered(BACKUP_CONCURRENCY).boxed().try_collect().await
    }

    /// Saves a list of copied objects.
    pub(super) async fn put_unfinished(&self, content: &[u8]) -> Result<()> {
        let name = format!("{:032x}", rand::random::<u128>());
        self.write_once(&Path::from_iter([UNFINISHED, &name]), content).await
    }

    /// Marks an object as damaged, so that the next backup writes it again. A failure is only logged, since
    /// a verification must also work on a full or read-only target.
    pub(super) async fn mark_damaged(&self, object: &Path) {
        if !self.is_read_only
            && let Err(error) = self.objects.put_named(&damaged_path(object), Bytes::new()).await
        {
            // Meaning: the target refused a write, so the next backup reuses the damaged object.
            // Remedy: see `error`, then repeat `sterna backup verify`.
            tracing::warn!(%object, %error, "cannot mark a damaged backup object for repair");
        }
    }

    /// Returns the objects that are marked as damaged.
    pub(super) async fn damaged(&self) -> Result<Vec<Path>> {
        let markers = self.objects.list(DAMAGED);
        markers.map_ok(|(marker, _)| Path::from_iter(marker.parts().skip(1))).try_collect().await
    }

    pub(super) async fn unmark_damaged(&self, object: &Path) -> Result<()> {
        self.objects.delete_named(&damaged_path(object)).await
    }

    /// Reads and decrypts a manifest, a metadata piece or a list of copied objects. Body objects are not read
    /// this way. Errors include the object's name.
    pub(super) async fn read(&self, path: &Path) -> Result<Bytes> {
        let Some(has_used_spare) = &self.has_used_spare else { return self.read_copy(path, path).await };
        // The read errors of one object must not open the circuit breaker for all others.
        let error = match self.with_brief_retries().read_copy(path, path).await {
            Ok(content) => return Ok(content),
            Err(error) => error,
        };
        let spare = spare_path(path);
        let content = match self.with_brief_retries().read_copy(path, &spare).await {
            Ok(content) => content,
            Err(_) if !is_damage(&error) => return self.read_copy(path, path).await,
            Err(other) if !is_damage(&other) => self.read_copy(path, &spare).await?,
            Err(_) => return Err(error),
        };
        // Meaning: the restore loses nothing.
        // Remedy: [repair the backup](docs/operate/backup.md#repair-a-damaged-backup).
        tracing::warn!(%error, "cannot read a backup object, using its spare");
        has_used_spare.store(true, Ordering::Relaxed);
        Ok(content)
    }

    /// Reads the object `path` from `copy`, which is that object or its spare.
    pub(super) async fn read_copy(&self, path: &Path, copy: &Path) -> Result<Bytes> {
        let octets = self.objects.get_named(copy).await?;
        let opened = if self.decodes_in_parallel && octets.len() >= PARALLEL_OCTETS {
            let key = self.key.clone();
            let path = path.clone();
            let opened = spawn_blocking(move || key.open(path.as_ref().as_bytes(), &octets)).await;
            opened.map_err(|error| Error::Unavailable(error.to_string().into()))?
        } else {
            self.key.open(path.as_ref().as_bytes(), &octets)
        };
        opened.map_err(|error| match error {
            Error::Corrupt(what) => Error::Corrupt(format!("object {copy}: {what}").into()),
            error => error,
        })
    }

    /// Encrypts and writes an object that has no spare.
    pub(super) async fn write_once(&self, path: &Path, content: &[u8]) -> Result<()> {
        self.objects.put_named(path, self.key.seal(path.as_ref().as_bytes(), content)?).await
    }

    /// Replaces a damaged object by its spare, or the reverse. Leaves a missing manifest, which may have expired,
    /// unless it is the newest.
    pub(super) async fn repair_copies(&self, path: &Path) -> Result<()> {
        let spare = spare_path(path);
        let first = self.read_copy(path, path).await;
        let second = self.read_copy(path, &spare).await;
        if matches!(first, Err(Error::NotFound(_))) && !path.as_ref().starts_with(METADATA) {
            let moments = self.restorable_moments().await?;
            if !moments.iter().any(|moment| moment.path() == *path) {
                return Ok(());
            }
        }
        let (sound, damaged) = match (first, second) {
            (Err(error), _) | (_, Err(error)) if !is_damage(&error) => return Err(error),
            (Err(_), Ok(_)) => (&spare, path),
            (Ok(_), Err(_)) => (path, &spare),
            _ => return Ok(()),
        };
        let sealed = self.objects.get_named(sound).await?;
        self.objects.put_named(damaged, sealed).await
    }

    /// Returns whether a piece of metadata exists, and if asked for also its spare.
    pub(super) async fn has_blob(&self, id: BlobId, needs_spare: bool) -> Result<bool> {
        let path = blob_path(id);
        Ok(self.objects.has_named(&path).await?
            && (!needs_spare || self.objects.has_named(&spare_path(&path)).await?))
    }

    /// Repeats [`Self::has_blob`] after an error. A copy with read errors of its own counts as missing.
    pub(super) async fn has_readable_blob(&self, id: BlobId, needs_spare: bool) -> Result<bool> {
        let path = blob_path(id);
        if self.is_unreadable(&path).await? || needs_spare && self.is_unreadable(&spare_path(&path)).await? {
            return Ok(false);
        }
        self.has_blob(id, needs_spare).await
    }

    /// Returns whether an object gives read errors, as on a bad sector, while the target answers other requests. Fails
    /// in an outage, and after errors that say nothing about the object.
    pub(super) async fn is_unreadable(&self, object: &Path) -> Result<bool> {
        Ok(self.objects.lasting_error_at(object, Some(MARKER)).await?.is_some())
    }

    /// Returns the pieces of metadata that are marked as damaged, and have no sound copy now. The result is sorted.
    pub(super) async fn lost_blobs(&self) -> Result<Vec<BlobId>> {
        let mut lost = Vec::new();
        'marked: for marked in self.damaged().await? {
            let Some(id) = marked.filename().and_then(BlobId::parse) else { continue };
            let path = blob_path(id);
            for copy in [&path, &spare_path(&path)] {
                match self.with_brief_retries().read_copy(&path, copy).await {
                    Ok(_) => continue 'marked,
                    Err(error) if is_damage(&error) || self.is_unreadable(copy).await? => {}
                    Err(error) => return Err(error),
                }
            }
            lost.push(id);
        }
        lost.sort_unstable();
        Ok(lost)
    }

    /// Returns whether a run need not write a piece. After an error it does, which is always safe.
    async fn can_reuse(&self, id: BlobId, written: &WrittenBlobs) -> bool {
        if written.overwrites.load(Ordering::Relaxed) || written.damaged.lock().contains(&id) {
            return false;
        }
        let asking = self.with_brief_retries();
        matches!(asking.has_blob(id, true).await, Ok(true))
            && (!written.reads_reused.load(Ordering::Relaxed) || asking.blob(id).await.is_ok())
    }

    pub(super) async fn delete_spare(&self, object: Path) -> Result<()> {
        self.objects.delete_named(&spare_path(&object)).await
    }

    /// Reads a piece of metadata and verifies that its content matches its name.
    pub(super) async fn blob(&self, id: BlobId) -> Result<Bytes> {
        let path = blob_path(id);
        let content = self.read(&path).await?;
        match self.key.names(id, &content) {
            true => Ok(content),
            false => Err(Error::Corrupt(format!("object {path} does not match the hash in its name").into())),
        }
    }

    /// Writes a piece of metadata and its spare, unless both exist. Sterna 1.0 has written no spares.
    pub(super) async fn put_blob(&self, content: &[u8], written: &WrittenBlobs) -> Result<BlobId> {
        let id = self.key.id(content);
        if self.can_reuse(id, written).await {
            return Ok(id);
        }
        if self.must_yield().await {
            return Err(Error::DiskFull("backups leave the remaining space to mail".into()));
        }
        written.rate.wait_for(2 * content.len() as u64).await;
        let path = blob_path(id);
        let spare = spare_path(&path);
        let sealed = self.key.seal(path.as_ref().as_bytes(), content)?;
        let octets = 2 * sealed.len() as u64;
        try_join(self.objects.put_named(&path, sealed.clone()), self.objects.put_named(&spare, sealed))
            .await?;
        written.octets.fetch_add(octets, Ordering::Relaxed);
        written.damaged.lock().remove(&id);
        Ok(id)
    }

    /// Returns whether a piece of metadata was written since the last rotation of the cluster key.
    pub(super) async fn has_newest_key(&self, id: BlobId) -> Result<bool> {
        let content = self.blob(id).await?;
        Ok(self.key.id(&content) == id)
    }

    pub(super) async fn pairs(&self, id: BlobId) -> Result<Vec<Pair>> {
        decode_pairs(self.blob(id).await?)
    }
}

impl Moment {
    pub(super) fn path(self) -> Path {
        let folder = if self.is_point { POINTS } else { BACKUPS };
        Path::from_iter([folder, &self.name()])
    }
}

pub(super) fn spare_path(object: &Path) -> Path {
    Path::from(format!("{SPARE}/{object}"))
}

fn damaged_path(object: &Path) -> Path {
    Path::from(format!("{DAMAGED}/{object}"))
}

pub(super) fn blob_path(id: BlobId) -> Path {
    Path::from_iter([METADATA, &id.to_string()])
}

/// Returns whether a target's marker has an id that this installation had before a switch or a promotion.
async fn names_former_id(db: &Database, marker: &[u8]) -> Result<bool> {
    let Some(id) = id_in(marker) else { return Ok(false) };
    db.run(async |tx| Ok(tx.get(&super::state::FORMER_IDS.key(id.0)).await?.is_some())).await
}

/// Returns the id of the installation that a target's marker names.
pub(super) fn id_in(marker: &[u8]) -> Option<BucketOwnerId> {
    let text = str::from_utf8(marker.trim_ascii()).ok()?;
    text.strip_prefix(MARKER_START).or(text.strip_prefix(STREAMED_MARKER_START))?.parse().ok()
}

pub(super) fn is_streamed(marker: &[u8]) -> bool {
    marker.trim_ascii().starts_with(STREAMED_MARKER_START.as_bytes())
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
