//! Walks the objects of a backup when a whole installation is restored, and either copies them into the body storage,
//! or lists them for the nodes to copy later.

use std::collections::HashSet;
use std::sync::Arc;

use futures::stream::{BoxStream, TryChunksError};
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use sterna_storage_bodies::objects::{BucketOwnerId, ExpectedOwner, ObjectClient, TransferRate};
use sterna_storage_bodies::{
    BodyStore, BodyStoreConfig, Bucket, ObjectName, UncopiedObject, UncopiedObjects, bodies_in,
    naming_ranges, object_named_by,
};
use sterna_storage_kv::{Database, Engine, KeyRange, PageOptions, Version};
use sterna_storage_types::{Error, Result, boxed};
use tokio::sync::OnceCell;

use super::contents::BackupContents;
use super::copy_window::CopyWindow;
use super::engine::BackupEngine;
use super::foreign_message::is_damage;
use super::records::CopiedObject;
use super::restore_copier::{RestoreCopier, Unreadable};
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// Records that one transaction reads to find the objects, and objects that one transaction lists.
const PAGE_RECORDS: usize = if cfg!(test) { 16 } else { 4096 };
/// Objects that are looked up at once when they are only listed. Neighbours share a piece of the backup's list.
const LOOKUP_CONCURRENCY: usize = 64;

/// Where and how the objects of a backup are restored.
pub struct ObjectRestore {
    /// The body storage.
    pub to: Bucket,
    /// The id for its ownership marker.
    pub owner: Option<BucketOwnerId>,
    /// Whether an interrupted restore may have copied damaged objects.
    pub is_resumed: bool,
    /// Whether an object counts as lost if the requests for it fail.
    pub skips_unreadable: bool,
}

/// An object that may lack bodies after the restore.
#[derive(Debug, Clone, Copy)]
pub struct SuspectObject {
    /// Its name.
    pub name: ObjectName,
    /// Whether it was already missing when the backup was made.
    pub was_missing: bool,
}

/// An object, with its length if the metadata records one.
type Named = (ObjectName, Option<u64>);

/// What a backup says about its objects.
struct Catalogue {
    /// The backup's list of objects, unless it cannot be read.
    list: Mutex<Option<Arc<BackupEngine>>>,
    /// The objects that a verification or an earlier restore has found damaged.
    marked: HashSet<ObjectName>,
    skips_unreadable: bool,
}

/// One run of [`BackupContents::copy_objects`].
struct Copying<'a> {
    backup: &'a BackupContents,
    catalogue: Catalogue,
    copier: RestoreCopier,
    /// Reads the copies that have no checksum.
    restored: OnceCell<BodyStore>,
}

#[boxed]
impl BackupContents {
    /// Returns the id in the marker of the bucket that had the bodies when the backup was made.
    pub async fn bucket_owner(&self) -> Result<Option<BucketOwnerId>> {
        let owner = self.databases.mail.run(async |tx| ExpectedOwner::known(tx).await).await?;
        Ok(owner.map(|owner| owner.cluster))
    }

    /// Copies the objects that the metadata names and the body storage lacks, and writes the ownership marker.
    /// Returns those that are damaged or missing. Fails with `Invalid` if another installation uses the body storage.
    pub async fn copy_objects(
        &self,
        restore: &ObjectRestore,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<Vec<SuspectObject>> {
        let bodies = self.prepare(restore).await?;
        let catalogue = self.catalogue(restore).await?;
        let (unreadable, window) = match restore.skips_unreadable {
            // A timeout that many requests at once have caused must not cost an object.
            true => (Unreadable::Skipped, CopyWindow::narrow()),
            false => (Unreadable::Refused, CopyWindow::new()),
        };
        let width = window.width;
        let mut backups = self.target.clone();
        if !backups.copies_bodies() {
            backups.bucket = backups.bodies().clone();
            backups.objects = ObjectClient::new(backups.bucket.clone(), MIGRATION_TIMEOUT, None);
        }
        let copier = RestoreCopier { backups, bodies, is_resumed: restore.is_resumed, unreadable, window };
        let copying = Copying { backup: self, catalogue, copier, restored: OnceCell::new() };
        let copies =
            named_objects(&self.databases.mail).map_ok(|(name, octets)| copying.restore(name, octets));
        let mut copies = copies.try_buffer_unordered(width);
        let mut suspects = Vec::new();
        let mut done = 0;
        while let Some(suspect) = copies.try_next().await? {
            suspects.extend(suspect);
            done += 1;
            progress(done);
        }
        Ok(suspects)
    }

    /// Like [`Self::copy_objects`], but only lists the objects in the `restored` mail database. Its nodes then copy
    /// them: see [`super::SharedRestore`]. Returns their number.
    pub async fn defer_objects(
        &self,
        restore: &ObjectRestore,
        restored: &Database,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<u64> {
        self.prepare(restore).await?;
        let catalogue = &self.catalogue(restore).await?;
        let uncopied = UncopiedObjects(restored.clone());
        let look_up = |(name, octets)| async move { Ok((name, catalogue.look_up(name, octets).await?.0)) };
        let objects = named_objects(restored).map_ok(look_up).try_buffer_unordered(LOOKUP_CONCURRENCY);
        let mut batches = objects.boxed().try_chunks(PAGE_RECORDS);
        let mut count = 0;
        while let Some(batch) = batches.try_next().await.map_err(|TryChunksError(_, error)| error)? {
            uncopied.add(&batch).await?;
            count += batch.len() as u64;
            progress(count);
        }
        uncopied.begin(self.summary.at, count).await.map(|()| count)
    }

    /// Claims the body storage, and writes the copies of the domains' keys, which a backup does not have.
    async fn prepare(&self, restore: &ObjectRestore) -> Result<Arc<ObjectClient>> {
        let bodies = restore.claim().await?;
        match self.bodies.mend_key_copies(&bodies, &TransferRate::default(), &|_, _| true).await {
            // A damaged record must not keep the mail from returning. The scrub writes the other copies.
            Err(error) if !is_damage(&error) => Err(error),
            _ => Ok(bodies),
        }
    }

    async fn catalogue(&self, restore: &ObjectRestore) -> Result<Catalogue> {
        let list = match self.object_list().await {
            _ if !self.target.copies_bodies() => None,
            Err(error) if is_damage(&error) || restore.skips_unreadable => None,
            list => Some(list?),
        };
        let marked = self.target.damaged().await?.iter().filter_map(ObjectName::from_path).collect();
        Ok(Catalogue { list: Mutex::new(list), marked, skips_unreadable: restore.skips_unreadable })
    }
}

impl ObjectRestore {
    /// Checks the body storage, and writes its ownership marker.
    async fn claim(&self) -> Result<Arc<ObjectClient>> {
        let owner = self.owner.map(|cluster| ExpectedOwner { cluster, is_placed: false, is_used: false });
        let bodies = ObjectClient::new(self.to.clone(), MIGRATION_TIMEOUT, owner);
        bodies.check().await?;
        Ok(bodies)
    }
}

/// Yields the objects that the metadata names. Holds one page at a time.
fn named_objects(db: &Database) -> BoxStream<'static, Result<Named>> {
    let pages_of = |range| {
        stream::try_unfold((db.clone(), range), |(db, range): (Database, KeyRange)| async move {
            if range.is_empty() {
                return Ok::<_, Error>(None);
            }
            let (named, rest) = first_named(&db, &range).await?;
            Ok(Some((stream::iter(named).map(Ok), (db, rest))))
        })
    };
    stream::iter(naming_ranges().map(pages_of)).flatten().try_flatten().boxed()
}

/// Returns the objects that the first page of a range names, and the rest of the range.
#[boxed]
async fn first_named(db: &Database, range: &KeyRange) -> Result<(Vec<Named>, KeyRange)> {
    let page = db.run(async |tx| tx.page(range, PageOptions::pairs(PAGE_RECORDS)).await).await?;
    Ok((page.pairs.iter().filter_map(|(key, value)| object_named_by(key, value).ok()?).collect(), page.rest))
}

#[boxed]
impl Catalogue {
    /// Describes an object. `octets` is its length in the metadata. Also returns whether the list omits it.
    async fn look_up(&self, name: ObjectName, octets: Option<u64>) -> Result<(UncopiedObject, bool)> {
        let (listed, was_missing) = match self.listed(name).await {
            Ok(listed) => (listed, listed.is_none()),
            Err(error) if is_damage(&error) => (None, false),
            Err(_) if self.skips_unreadable => {
                // Each further object in that piece would wait for the retries again.
                self.list.lock().take();
                (None, false)
            }
            Err(error) => return Err(error),
        };
        let listed = listed.filter(|listed| !listed.is_damaged()).map(|listed| (listed.octets, listed.hash));
        Ok((UncopiedObject { octets, listed, is_marked: self.marked.contains(&name) }, was_missing))
    }

    async fn listed(&self, name: ObjectName) -> Result<Option<CopiedObject>> {
        let list = self.list.lock().clone().ok_or_else(|| Error::Corrupt("the list of objects".into()))?;
        let entry = list.get(Version::default(), &name.key()).await?;
        entry.map(|entry| CopiedObject::decode(&entry)).transpose()
    }
}

#[boxed]
impl Copying<'_> {
    /// Restores an object. `octets` is its length in the metadata. Returns the object unless it is sound.
    async fn restore(&self, name: ObjectName, octets: Option<u64>) -> Result<Option<SuspectObject>> {
        // Only a trial copy has another body storage than such a backup.
        if !self.backup.target.copies_bodies()
            && let Some(size) = self.copier.bodies.size(name).await?
            && octets.is_none_or(|octets| octets == size)
        {
            return Ok(None);
        }
        let (object, was_missing) = self.catalogue.look_up(name, octets).await?;
        // Without the backup's list, all objects would otherwise be suspects.
        if self.copier.restore(name, object).await?
            || object.listed.is_none() && self.is_readable(name).await?
        {
            return Ok(None);
        }
        self.copier.mark_damaged(name, object).await;
        Ok(Some(SuspectObject { name, was_missing }))
    }

    /// Returns whether all bodies of a restored object can be read.
    async fn is_readable(&self, name: ObjectName) -> Result<bool> {
        let db = &self.backup.databases.mail;
        let bucket = self.copier.bodies.bucket().clone();
        let key = self.backup.target.cluster_key.clone();
        let open = || BodyStore::open_copy(db.clone(), bucket, key, BodyStoreConfig::default());
        let restored = self.restored.get_or_try_init(open).await?;
        let bodies = bodies_in(&mut db.begin(), name).await?;
        for body in bodies {
            if restored.is_damaged(body).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
