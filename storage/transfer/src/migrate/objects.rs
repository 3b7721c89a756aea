//! Copies all objects to another bucket. Each object is copied in parts, read back and recorded in the
//! target's metadata, so that an interrupted run can resume. Objects are immutable, so copying may start
//! while servers still use the source. Nothing is deleted in the source.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures::TryStreamExt;
use sterna_storage_bodies::BUCKET_MARKED;
use sterna_storage_bodies::MIGRATION_PART_OCTETS;
use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::objects::{
    Bucket, CopySide, ExpectedOwner, ObjectClient, ObjectCopier, TransferRate,
};
use sterna_storage_kv::{Database, KeyRange, Transaction};
use sterna_storage_types::{Error, Result, boxed};

use super::markers::{MIGRATED_OBJECTS, MIGRATION_UPLOADS};
use super::page::Page;
use super::retry::MIGRATION_TIMEOUT;
use crate::migrate::Side;
use crate::upload_records::UploadRecords;

/// Objects that a migration copies in parallel, to hide the bucket's latency.
const MIGRATION_OBJECTS_CONCURRENCY: usize = 8;

/// Owner of a bucket according to the metadata, and whether the bucket has the ownership marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity(ExpectedOwner);

impl Identity {
    /// Returns the cluster id that a bucket's ownership marker must contain.
    pub fn cluster(self) -> [u8; 16] {
        self.0.cluster.0
    }
}

/// Returns the bucket owner recorded in `db`, or `None` if no server has used `db` yet.
#[boxed]
pub async fn identity(db: &Database) -> Result<Option<Identity>> {
    db.run(async |tx| Ok(ExpectedOwner::known(tx).await?.map(Identity))).await
}

/// Records in migrated metadata that the new bucket has the ownership marker.
pub(crate) fn set_placed(tx: &mut Transaction) {
    BUCKET_MARKED.at().set(tx, &());
}

/// Number of objects and their total length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ObjectTotals {
    /// Number of objects.
    pub objects: u64,
    /// Their total length in octets.
    pub octets: u64,
}

/// Progress of a migration of objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ObjectProgress {
    /// Objects that this run copied, or found already copied.
    pub seen: ObjectTotals,
    /// Objects that this run copied and read back.
    pub copied: ObjectTotals,
}

/// Copies all objects from one bucket to another.
pub struct ObjectMigration {
    copier: ObjectCopier,
    progress_db: Database,
    uploads: UploadRecords,
    identity: Option<Identity>,
}

enum CopyOutcome {
    Copied,
    AlreadyCopied,
    /// A server has deleted the object since it was listed.
    Vanished,
}

#[derive(Default)]
struct Counters {
    objects: AtomicU64,
    octets: AtomicU64,
}

impl Counters {
    fn add(&self, octets: u64) {
        self.objects.fetch_add(1, Ordering::Relaxed);
        self.octets.fetch_add(octets, Ordering::Relaxed);
    }

    fn totals(&self) -> ObjectTotals {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        ObjectTotals { objects: read(&self.objects), octets: read(&self.octets) }
    }
}

impl ObjectMigration {
    /// Prepares copying from `source` to `target`. Progress is recorded in `progress_db`. `identity` is
    /// `None` while a running server has exclusive access to the source's metadata. In that case this run
    /// writes no ownership marker to the target.
    pub fn new(source: Bucket, target: Bucket, progress_db: Database, identity: Option<Identity>) -> Self {
        // If the metadata records that the source bucket has the ownership marker, require that marker. If
        // the marker is missing, either the source's storage is not mounted or the wrong bucket is
        // configured.
        let known = identity.map(|Identity(claim)| claim).filter(|claim| claim.is_placed);
        let claimed =
            identity.map(|Identity(claim)| ExpectedOwner { is_placed: false, is_used: false, ..claim });
        let copier = ObjectCopier {
            source: ObjectClient::new(source, MIGRATION_TIMEOUT, known),
            target: ObjectClient::new(target, MIGRATION_TIMEOUT, claimed),
            whole_octets: MIGRATION_PART_OCTETS,
            rate: TransferRate::default(),
        };
        let uploads = UploadRecords { db: progress_db.clone(), table: &MIGRATION_UPLOADS };
        Self { copier, progress_db, uploads, identity }
    }

    /// Checks that the target is usable, and writes its ownership marker. `is_new` means that no earlier run
    /// has written to the target. In that case the target must be empty, or the call fails with `Invalid`.
    pub async fn prepare(&self, is_new: bool) -> Result<()> {
        if is_new {
            let held = self.totals(Side::Target).await?;
            let is_marked = self.identity.is_none() && self.copier.target.mark().await?.is_some();
            if held.objects > 0 || is_marked {
                let name = self.copier.target.bucket().name();
                let text =
                    format!("the new body location {name} is not empty: it has {} objects", held.objects);
                return Err(Error::Invalid(text.into()));
            }
        }
        self.copier.source.ensure_available().await.map_err(|error| Side::Source.label_error(error))?;
        self.copier.target.check().await.map_err(|error| Side::Target.label_error(error))?;
        self.abort_uploads().await
    }

    /// Counts the objects in the source or the target.
    pub async fn totals(&self, side: Side) -> Result<ObjectTotals> {
        let counters = Counters::default();
        for folder in ObjectName::FOLDERS {
            let mut listed = self.of(side).list(folder);
            while let Some((_, octets)) = listed.try_next().await.map_err(|error| side.label_error(error))? {
                counters.add(octets);
            }
        }
        Ok(counters.totals())
    }

    /// Copies the objects that are not copied yet, and deletes from the target the objects that the source no
    /// longer has. Calls `watcher` after each object that still exists.
    pub async fn run(&self, watcher: &(dyn Fn(&ObjectProgress) + Send + Sync)) -> Result<ObjectProgress> {
        let seen = Counters::default();
        let copied = Counters::default();
        let so_far = || ObjectProgress { seen: seen.totals(), copied: copied.totals() };
        for folder in ObjectName::FOLDERS {
            let listed = self.copier.source.list(folder).map_err(|error| Side::Source.label_error(error));
            let move_one = async |(path, octets)| {
                let Some(name) = ObjectName::from_path(&path) else { return Ok(()) };
                match self.move_one(name, octets).await? {
                    CopyOutcome::Copied => copied.add(octets),
                    CopyOutcome::AlreadyCopied => {}
                    // `delete_gone` requires that each object in `seen` has a progress record.
                    CopyOutcome::Vanished => return Ok(()),
                }
                seen.add(octets);
                watcher(&so_far());
                Ok::<_, Error>(())
            };
            listed.try_for_each_concurrent(MIGRATION_OBJECTS_CONCURRENCY, move_one).await?;
        }
        self.delete_gone(seen.totals().objects).await?;
        Ok(so_far())
    }

    fn of(&self, side: Side) -> &Arc<ObjectClient> {
        match side {
            Side::Source => &self.copier.source,
            Side::Target => &self.copier.target,
        }
    }

    /// Copies one object, unless an earlier run has copied it.
    async fn move_one(&self, name: ObjectName, octets: u64) -> Result<CopyOutcome> {
        let key = MIGRATED_OBJECTS.key(name);
        let noted = Side::Target.retry(async || self.progress_db.begin().get_snapshot(&key).await).await?;
        if noted.is_some_and(|noted| noted.starts_with(&octets.to_be_bytes())) {
            return Ok(CopyOutcome::AlreadyCopied);
        }
        let upload = self.uploads.key(name);
        let record =
            async |id: Bytes| Side::Target.retry(async || self.uploads.record(name, id.clone()).await).await;
        let digest = match self.copier.copy(name, octets, record).await {
            Err((CopySide::Source, Error::NotFound(_))) => return Ok(CopyOutcome::Vanished),
            Err((CopySide::Source, error)) => return Err(Side::Source.label_error(error)),
            Err((CopySide::Target, error)) => return Err(Side::Target.label_error(error)),
            Ok(digest) => digest,
        };
        let noted = [&octets.to_be_bytes()[..], digest.as_bytes()].concat();
        self.note(|tx| {
            tx.set(key.clone(), noted.clone());
            tx.clear(upload.clone());
        })
        .await?;
        Ok(CopyOutcome::Copied)
    }

    async fn note(&self, change: impl Fn(&mut Transaction) + Send + Sync) -> Result<()> {
        let note = async || {
            let run = self.progress_db.run_idempotent(async |tx| {
                change(tx);
                Ok(())
            });
            run.await
        };
        Side::Target.retry(note).await
    }

    /// Aborts multipart uploads of an interrupted run.
    async fn abort_uploads(&self) -> Result<()> {
        for (name, id) in Side::Target.retry(async || self.uploads.unfinished().await).await? {
            self.copier
                .target
                .abort_parts(name, &id)
                .await
                .map_err(|error| Side::Target.label_error(error))?;
            Side::Target.retry(async || self.uploads.forget(name).await).await?;
        }
        Ok(())
    }

    /// Deletes from the target each copied object that the source no longer has. `there` is the number of
    /// objects in the source. If `there` equals the number of objects recorded as copied, there is nothing to
    /// delete, and no request is sent to either bucket.
    async fn delete_gone(&self, there: u64) -> Result<()> {
        let mut noted = 0;
        let mut left = MIGRATED_OBJECTS.all();
        while !left.is_empty() {
            noted += self.noted(&mut left).await?.len() as u64;
        }
        let mut left = if noted == there { return Ok(()) } else { MIGRATED_OBJECTS.all() };
        while !left.is_empty() {
            for (key, _) in self.noted(&mut left).await? {
                self.delete_if_gone(key).await?;
            }
        }
        Ok(())
    }

    async fn delete_if_gone(&self, key: Bytes) -> Result<()> {
        let name = MIGRATED_OBJECTS.parse(&key)?;
        if self.copier.source.size(name).await.map_err(|error| Side::Source.label_error(error))?.is_some() {
            return Ok(());
        }
        self.copier.target.delete(name).await.map_err(|error| Side::Target.label_error(error))?;
        self.note(|tx| tx.clear(key.clone())).await
    }

    /// Reads the first records of copied objects in `left`, and removes them from that range.
    async fn noted(&self, left: &mut KeyRange) -> Result<Vec<(Bytes, Bytes)>> {
        let range = &*left;
        let page = Side::Target.retry(async || Page::read(&self.progress_db, range).await).await?;
        left.begin = page.end;
        Ok(page.pairs)
    }
}
