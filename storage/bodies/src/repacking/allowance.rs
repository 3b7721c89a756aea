//! Limits the further space that repacking by account takes. Each copied octet stays twice in the object store until
//! the deletion delay is over.

use std::time::Duration;

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{Result, Timestamp, boxed};
use tokio::time::Instant;

use crate::free_space::has_free_space;
use crate::records::tables::{LAST_REPACK, REPACKED_OCTETS};
use crate::store::BodyStore;

/// The copied octets are counted in this many periods for each deletion delay.
const PERIODS_PER_DELAY: u32 = 32;
/// Repacking leaves this many octets free on the disk of a folder, which may also have the metadata. It also leaves as
/// many as it has taken, because new mail needs space until the deletion delay is over.
const FOLDER_RESERVE_OCTETS: u64 = 2 << 30;
/// Repacking counts as running for this long after a segment was written.
const RUNNING_TIME: Duration = Duration::from_secs(10 * 60);
/// Longest time for which garbage collection leaves the segments alone.
const LONGEST_POSTPONEMENT: Duration = Duration::from_secs(24 * 60 * 60);

/// Why repacking by account has to wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepackHindrance {
    /// The object store is unavailable.
    Store,
    /// A restore has not copied all objects yet.
    Restore,
    /// A standby would not copy a new segment.
    Standby,
    /// `max_repacked_octets` is reached.
    Limit,
    /// The disk of the folder has too little space left.
    Space,
}

impl RepackHindrance {
    /// Returns the name in the admin API and the log.
    pub fn name(self) -> &'static str {
        match self {
            Self::Store => "store",
            Self::Restore => "restore",
            Self::Standby => "standby",
            Self::Limit => "limit",
            Self::Space => "space",
        }
    }
}

#[boxed]
impl BodyStore {
    /// Returns why this node should not repack by account now.
    pub async fn repack_hindrance(&self) -> Result<Option<RepackHindrance>> {
        let hindrance = if self.is_unavailable() {
            RepackHindrance::Store
        } else if self.uncopied().running().await?.is_some() {
            RepackHindrance::Restore
        } else if self.has_lagging_standby().await? {
            RepackHindrance::Standby
        } else {
            let repacked_octets = self.repacked_octets().await?;
            let reserve_octets = FOLDER_RESERVE_OCTETS.saturating_add(repacked_octets);
            if repacked_octets >= self.inner.config.max_repacked_octets {
                RepackHindrance::Limit
            } else if !has_free_space(self.inner.config.folder.clone(), reserve_octets).await {
                RepackHindrance::Space
            } else {
                return Ok(None);
            }
        };
        Ok(Some(hindrance))
    }

    /// Returns the octets that all nodes have repacked by account within the deletion delay.
    pub async fn repacked_octets(&self) -> Result<u64> {
        let mut tx = self.inner.db.begin();
        let since = tx.now().await?.minus(self.inner.config.deletion_delay);
        let periods =
            tx.range(REPACKED_OCTETS.prefix().since(since), RangeOptions::SNAPSHOT).collect().await?;
        Ok(REPACKED_OCTETS.values(&periods)?.iter().fold(0, |sum, octets| octets.0.saturating_add(sum)))
    }
}

impl BodyStore {
    /// Counts the octets of a new segment. After a commit with an unknown result they may count twice.
    pub(super) async fn count_repacked(&self, octets: u64) -> Result<()> {
        let delay = self.inner.config.deletion_delay;
        let period_ms = (delay / PERIODS_PER_DELAY).as_millis().max(1) as i64;
        let count = async |tx: &mut Transaction| {
            let now = tx.now().await?;
            let end = Timestamp::from_millis((now.as_millis() / period_ms + 1) * period_ms);
            REPACKED_OCTETS.at(end).add(tx, octets as i64);
            tx.clear_range(REPACKED_OCTETS.prefix().before(now.minus(delay)));
            tx.max(LAST_REPACK.key(), now.as_millis().max(0) as u64);
            Ok(())
        };
        self.inner.db.run_idempotent(count).await
    }

    /// Returns whether garbage collection should skip the segments in this run. While the accounts take their bodies
    /// out of the mixed segments, it would copy the rest again and again. `since` is when it began to skip them.
    pub(crate) async fn leaves_segments_to_accounts(&self, since: &mut Option<Instant>) -> Result<bool> {
        let delay = self.inner.config.deletion_delay;
        let last = LAST_REPACK.at().get_snapshot(&mut self.inner.db.begin()).await?;
        let Some(last) = last.map(|millis| Timestamp::from_millis(millis.0 as i64)) else { return Ok(false) };
        let is_running = self.inner.db.clock().await?.now().since(last) < delay.min(RUNNING_TIME);
        let begun = since.unwrap_or_else(Instant::now);
        *since = (is_running && begun.elapsed() < delay.min(LONGEST_POSTPONEMENT)).then_some(begun);
        Ok(since.is_some())
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_types::Secret;

    use super::*;
    use crate::config::BodyStoreConfig;
    use crate::objects::Bucket;

    #[tokio::test]
    async fn repacking_leaves_as_much_space_as_it_took() {
        let folder = tempfile::tempdir().unwrap();
        let config = BodyStoreConfig {
            folder: Some(folder.path().into()),
            max_repacked_octets: u64::MAX,
            ..BodyStoreConfig::default()
        };
        let objects = BodyStore::local_folder(folder.path()).await.unwrap();
        let bucket = Bucket::shared_folder(objects, "mail".into());
        let db = Database::new(MemoryEngine::new());
        let store = BodyStore::open(db, bucket, Secret::new([42; 32]), config).await.unwrap();
        store.count_repacked(1 << 60).await.unwrap();
        assert_eq!(store.repack_hindrance().await.unwrap(), Some(RepackHindrance::Space));
    }
}
