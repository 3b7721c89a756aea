//! The objects that a restore has still to copy from the backup, while the service is open. Each has a key that
//! begins with its shard. The key is cleared once the object is in the bucket, is lost, or is no longer needed
//! (`docs/develop/decisions.md#restores`).

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::shards::{Shard, ShardSet};
use sterna_storage_kv::table::Value as _;
use sterna_storage_kv::{Database, KeyRange, PageOptions, Transaction};
use sterna_storage_types::{Error, Result, Timestamp, boxed};

use crate::records::object_name::ObjectName;
use crate::records::restore_state::{RestoreState, UncopiedObject};
use crate::records::tables::{RESTORE_STATE, RESTORED_OBJECTS, UNCOPIED_OBJECTS};

/// How often the nodes record that they find the backup.
const SIGHTING_INTERVAL: Duration = Duration::from_secs(20);
/// For this long after that, the backup cannot be declared gone.
const SIGHTING_LIFETIME: Duration = Duration::from_secs(10 * 60);

/// The list of those objects; cheap to clone.
#[derive(Clone)]
pub struct UncopiedObjects(pub Database);

/// Returns the key that an object has while it is not copied.
pub(crate) fn uncopied_key(name: ObjectName) -> Bytes {
    UNCOPIED_OBJECTS.key(UncopiedObjects::shard_of(name).0, name)
}

#[boxed]
impl UncopiedObjects {
    /// Returns an object's shard. Its owner copies the object.
    pub fn shard_of(name: ObjectName) -> Shard {
        Shard::of_id(&name.key())
    }

    /// Deletes all records of an earlier restore. No server may be running.
    pub async fn forget(&self) -> Result<()> {
        self.0.clear_range_in_batches(UNCOPIED_OBJECTS.all()).await?;
        let clear = async |tx: &mut Transaction| {
            RESTORE_STATE.at().clear(tx);
            RESTORED_OBJECTS.at().clear(tx);
            Ok(())
        };
        self.0.run_idempotent(clear).await
    }

    /// Adds objects, before [`Self::begin`].
    pub async fn add(&self, objects: &[(ObjectName, UncopiedObject)]) -> Result<()> {
        let add = async |tx: &mut Transaction| {
            for (name, object) in objects {
                tx.set(uncopied_key(*name), object.to_value());
            }
            Ok(())
        };
        self.0.run_idempotent(add).await
    }

    /// Records that so many `objects` were added, and that the backup of this date has them.
    pub async fn begin(&self, backup_at: Timestamp, objects: u64) -> Result<()> {
        let state = RestoreState {
            backup_at,
            objects,
            is_backup_gone: false,
            are_losses_accepted: false,
            is_complete: false,
            backup_seen: None,
        };
        let begin = async |tx: &mut Transaction| {
            RESTORE_STATE.at().set(tx, &state);
            Ok(())
        };
        self.0.run_idempotent(begin).await
    }

    /// Returns the state of the last restore that has opened the service early, and how many objects are left.
    pub async fn progress(&self) -> Result<Option<(RestoreState, u64)>> {
        let mut tx = self.0.begin();
        let Some(state) = RESTORE_STATE.at().get_snapshot(&mut tx).await? else { return Ok(None) };
        let done = RESTORED_OBJECTS.at().get_snapshot(&mut tx).await?.unwrap_or_default().0;
        Ok(Some((state, if state.is_complete { 0 } else { state.objects.saturating_sub(done) })))
    }

    /// Like [`Self::progress`], but returns `None` once the restore has ended.
    pub async fn running(&self) -> Result<Option<(RestoreState, u64)>> {
        Ok(self.progress().await?.filter(|(state, _)| !state.is_complete))
    }

    /// Returns whether an object is still to be copied.
    pub async fn contains(&self, name: ObjectName) -> Result<bool> {
        Ok(self.0.begin().get_snapshot(&uncopied_key(name)).await?.is_some())
    }

    /// Returns whether no object is left in any shard.
    pub async fn is_empty(&self) -> Result<bool> {
        Ok(self.0.begin().page(&UNCOPIED_OBJECTS.all(), PageOptions::pairs(1)).await?.pairs.is_empty())
    }

    /// Returns at most `limit` objects of these shards from `cursor` on, and reads no keys of other shards. Advances
    /// `cursor` past them. An empty cursor is the start, to which it returns after the last object.
    pub async fn next(
        &self,
        shards: ShardSet,
        cursor: &mut Bytes,
        limit: usize,
    ) -> Result<Vec<(ObjectName, UncopiedObject)>> {
        let mut objects = Vec::new();
        let start = std::mem::take(cursor);
        for shard in shards.iter() {
            let all = UNCOPIED_OBJECTS.of(shard.0).range();
            let mut rest = KeyRange::new(all.begin.max(start.clone()), all.end);
            while !rest.is_empty() {
                if objects.len() >= limit {
                    *cursor = rest.begin;
                    return Ok(objects);
                }
                let page = self.0.begin().page(&rest, PageOptions::pairs(limit - objects.len())).await?;
                rest = page.rest;
                for (key, value) in page.pairs {
                    match UNCOPIED_OBJECTS.parse(&key) {
                        // An object without a checksum is authenticated instead.
                        Ok((_, name)) if key == uncopied_key(name) => {
                            objects.push((name, UncopiedObject::from_value(&value).unwrap_or_default()));
                        }
                        // A damaged key must not keep the restore from ending.
                        _ => drop(self.remove_keys(&[key]).await?),
                    }
                }
            }
        }
        Ok(objects)
    }

    /// Removes objects from the list. Returns those that had left it before.
    pub async fn remove(&self, names: &[ObjectName]) -> Result<Vec<ObjectName>> {
        let keys: Vec<_> = names.iter().map(|name| uncopied_key(*name)).collect();
        Ok(self.remove_keys(&keys).await?.into_iter().map(|place| names[place]).collect())
    }

    /// Returns the places of the keys that did not exist.
    async fn remove_keys(&self, keys: &[Bytes]) -> Result<Vec<usize>> {
        let remove = async |tx: &mut Transaction| {
            let mut absent = Vec::new();
            tx.read_ahead(|| keys.to_vec());
            for (place, key) in keys.iter().enumerate() {
                match tx.get(key).await? {
                    Some(_) => tx.clear(key.clone()),
                    None => absent.push(place),
                }
            }
            RESTORED_OBJECTS.at().add(tx, (keys.len() - absent.len()) as i64);
            Ok(absent)
        };
        self.0.run_idempotent(remove).await
    }

    /// Records that this node finds the backup. That revokes a declaration that it is gone.
    pub async fn note_backup_seen(&self) -> Result<()> {
        let note = async |tx: &mut Transaction| {
            let now = tx.now().await?;
            if let Some(state) = RESTORE_STATE.at().get(tx).await?
                && state.backup_seen.is_none_or(|seen| now.since(seen) >= SIGHTING_INTERVAL)
            {
                let seen = RestoreState { is_backup_gone: false, backup_seen: Some(now), ..state };
                RESTORE_STATE.at().set(tx, &seen);
            }
            Ok(())
        };
        self.0.run_idempotent(note).await
    }

    /// Records the operator's decision to lose the objects that the backup lacks, which may be all `objects` that are
    /// left. `is_backup_found` is what this node sees. Fails with `Invalid` if another number is left, or if only other
    /// nodes find the backup.
    pub async fn give_up(&self, objects: u64, is_backup_found: bool) -> Result<()> {
        let give_up = async |tx: &mut Transaction| {
            let Some(mut state) = RESTORE_STATE.at().get(tx).await?.filter(|state| !state.is_complete) else {
                return Err(Error::Invalid("no restore is copying objects".into()));
            };
            let now = tx.now().await?;
            if !is_backup_found && state.backup_seen.is_some_and(|seen| now.since(seen) < SIGHTING_LIFETIME) {
                let text = "a node has found the backup in the last ten minutes: give this node access to it";
                return Err(Error::Invalid(text.into()));
            }
            let done = RESTORED_OBJECTS.at().get_snapshot(tx).await?.unwrap_or_default().0;
            let left = state.objects.saturating_sub(done);
            if left != objects {
                let text =
                    format!("{left} objects are left, not {objects}: the restore may still be copying");
                return Err(Error::Invalid(text.into()));
            }
            state.are_losses_accepted |= is_backup_found;
            state.is_backup_gone = !is_backup_found;
            RESTORE_STATE.at().set(tx, &state);
            Ok(())
        };
        self.0.run_idempotent(give_up).await
    }

    /// Changes the state, if there is one.
    pub async fn update(&self, change: fn(&mut RestoreState)) -> Result<()> {
        let update = async |tx: &mut Transaction| {
            if let Some(mut state) = RESTORE_STATE.at().get(tx).await? {
                change(&mut state);
                RESTORE_STATE.at().set(tx, &state);
            }
            Ok(())
        };
        self.0.run_idempotent(update).await
    }
}
