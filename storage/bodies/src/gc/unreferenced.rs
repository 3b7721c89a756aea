//! Deletion of unreferenced objects. Backups of the metadata may need these objects for weeks, so many of
//! them can be waiting for deletion. The objects are therefore indexed by the time at which they lost their
//! last reference. A garbage collection run then reads only the entries that are due for deletion.

use std::time::Duration;

use sterna_storage_kv::Transaction;
use sterna_storage_kv::shards::{Shard, ShardKey};
use sterna_storage_types::{Result, Timestamp};
use tokio::time::Instant;

use super::deletion::DeletionPass;
use crate::free_space::have_backups_yielded;
use crate::pages::BLOCK_MILLIS;
use crate::records::object_name::ObjectName;
use crate::records::pending_object::PendingObject;
use crate::records::tables::{PENDING_OBJECTS, UNREFERENCED_BY_TIME, UNREFERENCED_OBJECTS};
use crate::store::BodyStore;

/// Time limit for one run; the remaining objects wait for the next run. Reducing the deletion delay can make
/// the objects of several weeks due at once. Without this limit, deleting them would hold up all other
/// garbage collection.
const LONGEST_RUN: Duration = Duration::from_secs(60);

/// Records that an object has no references any more. It is kept for the deletion delay.
pub(crate) async fn schedule_deletion(tx: &mut Transaction, name: ObjectName) -> Result<()> {
    let now = tx.now().await?;
    index(tx, name, now);
    Ok(())
}

/// Adds an object to the index. `since` is when it lost its last reference, on the store clock.
pub(super) fn index(tx: &mut Transaction, name: ObjectName, since: Timestamp) {
    UNREFERENCED_OBJECTS.at(name).set(tx, &());
    UNREFERENCED_BY_TIME.at(since, name).set(tx, &());
}

fn locate(key: &[u8], _: &[u8]) -> ShardKey {
    ShardKey::time(2, BLOCK_MILLIS, Shard::of_id(key))
}

impl BodyStore {
    /// Deletes the unreferenced objects whose deletion delay is over.
    pub(super) async fn delete_unreferenced(&self, pass: &mut DeletionPass<'_>) -> Result<()> {
        let begun = Instant::now();
        let config = &self.inner.config;
        let mut delay = config.deletion_delay;
        if let Some(shortened) = config.shortened_delay
            && have_backups_yielded(config.folder.clone()).await
        {
            delay = shortened;
        }
        let mut left = UNREFERENCED_BY_TIME.prefix().through(pass.now.minus(delay));
        while !left.is_empty() && !pass.is_refused() && begun.elapsed() < LONGEST_RUN {
            let mut names = Vec::new();
            let mut entries = Vec::new();
            for (key, _) in self.collected_page(&mut left, locate).await? {
                match UNREFERENCED_BY_TIME.parse(&key) {
                    Ok((_, name)) => {
                        names.push(name);
                        entries.push([key, UNREFERENCED_OBJECTS.key(name)]);
                    }
                    Err(error) => {
                        // Meaning: stored data is damaged. An unused object may stay in the bucket.
                        // Remedy: check the disk.
                        tracing::warn!(key = %key.escape_ascii(), %error, "corrupt key of an object skipped")
                    }
                }
            }
            let outcomes = entries.into_iter().zip(self.delete_all(&names, pass).await);
            let deleted: Vec<_> =
                outcomes.filter_map(|(keys, is_deleted)| is_deleted.then_some(keys)).collect();
            let run = self.inner.db.run(async |tx| {
                deleted.iter().flatten().for_each(|key| tx.clear(key.clone()));
                Ok(())
            });
            run.await?;
        }
        Ok(())
    }

    /// Moves unreferenced objects from the list of pending objects to the index by time. Objects that are
    /// already due for deletion are not moved.
    pub(super) async fn index_unreferenced(
        &self,
        pending: &[(ObjectName, PendingObject)],
        now: Timestamp,
    ) -> Result<()> {
        let delay = self.inner.config.deletion_delay;
        let unreferenced: Vec<_> = pending
            .iter()
            .filter_map(|(name, state)| match state {
                PendingObject::Unreferenced(since) if now < since.plus(delay) => Some((*name, *since)),
                _ => None,
            })
            .collect();
        if unreferenced.is_empty() {
            return Ok(());
        }
        let run = self.inner.db.run(async |tx| {
            for (name, since) in &unreferenced {
                // Another node may have deleted the object meanwhile.
                if PENDING_OBJECTS.at(*name).exists(tx).await? {
                    PENDING_OBJECTS.at(*name).clear(tx);
                    // The recorded time may be in the future.
                    index(tx, *name, now.min(*since));
                }
            }
            Ok(())
        });
        run.await
    }
}
