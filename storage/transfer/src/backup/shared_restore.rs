//! A node's part in a restore that has opened the service early: copies the objects of its shards from the backup.

use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use sterna_storage_bodies::objects::{ExpectedOwner, ObjectClient};
use sterna_storage_bodies::{
    BodyStore, ObjectName, RestoreState, UncopiedObject, UncopiedObjects, is_known, naming_key,
    object_named_by,
};
use sterna_storage_kv::damage_record::Place;
use sterna_storage_kv::shards::{Duty, ShardSet};
use sterna_storage_types::{Error, Result, boxed};

use super::copy_window::CopyWindow;
use super::restore_copier::{RestoreCopier, Unreadable};
use super::target::BackupTarget;
use crate::migrate::retry::MIGRATION_TIMEOUT;

/// Objects of one step. At its end the window runs empty, so a step should take some seconds.
const STEP_OBJECTS: usize = 4096;
/// Copied objects that one transaction removes from the list. After a crash, they are read again.
const SAVED_OBJECTS: usize = 64;
/// Such transactions at once. The copies go on meanwhile.
const SAVE_CONCURRENCY: usize = 4;
/// Failures after which a step begins no further copy.
const STEP_FAILURES: usize = 16;

/// The shards that a node owns at the time of the call.
type OwnedShards<'a> = &'a (dyn Fn() -> ShardSet + Send + Sync);

/// One node's copier. Several may copy the same object at once.
pub struct SharedRestore {
    bodies: BodyStore,
    uncopied: UncopiedObjects,
    copier: RestoreCopier,
    /// Where the next step begins. An object that fails is tried again after all others.
    cursor: Bytes,
}

/// One call of [`SharedRestore::step`].
struct Step<'a> {
    restore: &'a SharedRestore,
    state: RestoreState,
    owned: OwnedShards<'a>,
    failures: AtomicUsize,
    last_error: Mutex<Option<Error>>,
}

#[boxed]
impl BackupTarget {
    /// Returns whether the backup that is being restored is here. A folder that is not mounted lacks it.
    pub async fn has_restored_backup(&self, state: RestoreState) -> Result<bool> {
        let moments = self.with_brief_retries().restorable_moments().await?;
        Ok(moments.iter().any(|moment| moment.at.as_secs() == state.backup_at.as_secs()))
    }

    /// Fails with `NotFound` if that backup is not here, unless the operator has given it up.
    pub async fn check_restored_backup(&self, state: RestoreState) -> Result<()> {
        if self.has_restored_backup(state).await? || state.is_backup_gone {
            return Ok(());
        }
        Err(Error::NotFound(format!("the backup that is being restored, in {}", self.name()).into()))
    }
}

#[boxed]
impl SharedRestore {
    /// Creates the copier. Its requests have their own limits and circuit breakers, so clients do not wait for it.
    pub async fn open(target: &BackupTarget, bodies: BodyStore) -> Result<Self> {
        let uncopied = bodies.uncopied();
        let owner = ExpectedOwner::known(&mut uncopied.0.begin()).await?;
        let copier = RestoreCopier {
            backups: target.with_own_client(),
            bodies: ObjectClient::new(bodies.bucket().clone(), MIGRATION_TIMEOUT, owner),
            is_resumed: true,
            unreadable: Unreadable::Probed,
            window: CopyWindow::new(),
        };
        Ok(Self { bodies, uncopied, copier, cursor: Bytes::new() })
    }

    /// Copies the next objects of this node's shards. Returns whether another step should follow at once. Fails only
    /// if no object could be finished.
    pub async fn step(&mut self, state: RestoreState, owned: OwnedShards<'_>) -> Result<bool> {
        let objects = self.uncopied.next(owned(), &mut self.cursor, STEP_OBJECTS).await?;
        let step =
            Step { restore: self, state, owned, failures: AtomicUsize::new(0), last_error: Mutex::default() };
        let copies = stream::iter(objects).map(|(name, object)| step.attempt(name, object));
        let batches = copies.buffer_unordered(self.copier.window.width).chunks(SAVED_OBJECTS);
        let mut saves = batches.map(|batch| self.save(batch)).buffer_unordered(SAVE_CONCURRENCY);
        let mut finished = 0;
        while let Some(saved) = saves.next().await {
            finished += step.unless_failed(saved).unwrap_or(0);
        }
        Duty::Restore.count_done(finished as u64);
        let last_error = step.last_error.lock().take();
        last_error.filter(|_| finished == 0).map_or(Ok(finished > 0 || !self.cursor.is_empty()), Err)
    }

    /// Removes the finished objects from the list. Returns their number.
    async fn save(&self, attempts: Vec<Option<ObjectName>>) -> Result<usize> {
        let names: Vec<_> = attempts.into_iter().flatten().collect();
        if names.is_empty() {
            return Ok(0);
        }
        for name in self.uncopied.remove(&names).await? {
            // Another node was faster, so garbage collection has not waited for this copy.
            if !is_known(&mut self.uncopied.0.begin(), name).await? {
                self.copier.bodies.delete(name).await?;
            }
        }
        Ok(names.len())
    }

    /// Copies an object if it is still needed, and records what is lost of it.
    async fn copy(&self, name: ObjectName, object: UncopiedObject, state: RestoreState) -> Result<()> {
        let key = naming_key(name);
        let record = self.uncopied.0.begin().get_snapshot(&key).await?;
        let is_needed = record.is_some_and(|value| !matches!(object_named_by(&key, &value), Ok(None)));
        if !is_needed || self.copier.restore(name, object).await? {
            return Ok(());
        }
        // Another node may have found the backup since this step began.
        let state = self.uncopied.progress().await?.map_or(state, |(state, _)| state);
        if !state.is_backup_gone {
            self.copier.backups.check_restored_backup(state).await?;
            if self.copier.bodies.size(name).await?.is_none() {
                // The backup may have been unmounted until just before that check.
                if self.copier.restore(name, object).await? {
                    return Ok(());
                }
                self.copier.backups.check_restored_backup(state).await?;
                if !state.are_losses_accepted {
                    self.check_room_for_loss(name, object).await?;
                }
            }
            self.copier.mark_damaged(name, object).await;
        }
        self.bodies.check_restored(name).await
    }

    /// Fails if the backup lists an object that no finding would name, so that no repair would fetch it. So many
    /// losses suggest a backup that is archived, or that is still being copied.
    async fn check_room_for_loss(&self, name: ObjectName, object: UncopiedObject) -> Result<()> {
        let path = name.path();
        if object.listed.is_none()
            || !self.bodies.damage_record().overflows(Place::Bodies, path.as_ref()).await?
        {
            return Ok(());
        }
        let text = format!(
            "{path} is missing or unreadable in the backup, and the list of damage is full: complete the backup, or \
             give up what it lacks (docs/operate/backup.md#serve-during-a-restore)"
        );
        Err(Error::Unavailable(text.into()))
    }
}

#[boxed]
impl Step<'_> {
    /// Returns the object if nothing is left to do for it.
    async fn attempt(&self, name: ObjectName, object: UncopiedObject) -> Option<ObjectName> {
        let is_own = (self.owned)().contains(UncopiedObjects::shard_of(name));
        if !is_own || self.failures.load(Ordering::Relaxed) >= STEP_FAILURES {
            return None;
        }
        self.unless_failed(self.restore.copy(name, object, self.state).await).map(|()| name)
    }

    fn unless_failed<T>(&self, outcome: Result<T>) -> Option<T> {
        let note = |error| {
            tracing::debug!(%error, "cannot restore an object, will be retried");
            self.failures.fetch_add(1, Ordering::Relaxed);
            *self.last_error.lock() = Some(error);
        };
        outcome.map_err(note).ok()
    }
}
