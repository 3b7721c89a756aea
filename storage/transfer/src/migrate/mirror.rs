//! A copy of the directory and the node list on this node's disk. With it, a backup region knows its recipients
//! while FoundationDB is unreachable.

use std::time::Duration;

use sterna_storage_kv::Database;
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_types::{Error, Result, boxed};

use super::live_copy::{CopyProgress, LiveCopy};

/// Interval at which the mirror reads the journal.
const MIRROR_INTERVAL: Duration = Duration::from_millis(500);

/// Keeps `copy` equal to the directory in `source`.
pub struct DirectoryMirror {
    /// The database that all nodes share.
    pub source: Database,
    /// A database of this node.
    pub copy: Database,
}

#[boxed]
impl DirectoryMirror {
    /// Returns whether the copy has ever been complete.
    pub async fn is_usable(&self) -> Result<bool> {
        let progress = CopyProgress::read(&mut self.copy.begin(), DatabaseRole::Config).await?;
        Ok(progress.is_some_and(|progress| progress.was_compared))
    }

    /// Follows the source until an error occurs. Calls `on_current` each time that the copy is up to date.
    pub async fn follow(&self, on_current: &(dyn Fn() + Sync)) -> Result<()> {
        let role = DatabaseRole::Config;
        let flat = "a backup region needs a database with a journal: see metadata.new_prefix";
        let journal = self.source.commit_journal().await?.ok_or(Error::Invalid(flat.into()))?;
        let mut tx = self.copy.begin();
        if CopyProgress::read(&mut tx, role).await?.is_none() {
            CopyProgress::reset(&mut tx, role);
        }
        tx.commit().await?;
        let mut copy = LiveCopy::resume(self.source.clone(), journal, self.copy.clone(), role).await?;
        loop {
            if copy.step().await? {
                on_current();
                tokio::time::sleep(MIRROR_INTERVAL).await;
            }
        }
    }
}
