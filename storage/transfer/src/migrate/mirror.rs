//! A copy of the directory and the node list on this node's disk. With it, a backup region knows its recipients
//! while FoundationDB is unreachable (`docs/develop/decisions.md#foundationdb`).

use std::time::Duration;

use sterna_storage_kv::Database;
use sterna_storage_kv::commit_journal::CommitJournal;
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_types::{Error, Result, boxed};
use tokio::time::Instant;

use super::live_copy::{CopyProgress, LiveCopy};

/// Interval at which the mirror reads the journal.
const MIRROR_INTERVAL: Duration = Duration::from_millis(500);
/// Interval at which the position in a quiet journal is stored. The journal keeps its entries for an hour.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);

/// Keeps `copy` equal to the directory in `source`.
pub struct DirectoryMirror {
    source: Database,
    copy: Database,
    /// Whether this process has begun a comparison.
    has_compared: bool,
    next_save: Instant,
}

#[boxed]
impl DirectoryMirror {
    /// Creates the mirror. `source` is the database that all nodes share. `copy` is a database of this node.
    pub fn new(source: Database, copy: Database) -> Self {
        Self { source, copy, has_compared: false, next_save: Instant::now() }
    }

    /// Returns whether the copy has ever been complete.
    pub async fn is_usable(&self) -> Result<bool> {
        let progress = CopyProgress::read(&mut self.copy.begin(), DatabaseRole::Config).await?;
        Ok(progress.is_some_and(|progress| progress.was_compared))
    }

    /// Follows the source until an error occurs. Calls `on_current` each time that the copy is up to date.
    pub async fn follow(&mut self, on_current: &(dyn Fn() + Sync)) -> Result<()> {
        let mut copy = self.resume().await?;
        loop {
            if self.step(&mut copy).await? {
                on_current();
                tokio::time::sleep(MIRROR_INTERVAL).await;
            }
        }
    }

    async fn resume(&self) -> Result<LiveCopy> {
        let role = DatabaseRole::Config;
        let journal = self.journal().await?;
        let mut tx = self.copy.begin();
        if CopyProgress::read(&mut tx, role).await?.is_none() {
            CopyProgress::reset(&mut tx, role);
        }
        tx.commit().await?;
        LiveCopy::resume(self.source.clone(), journal, self.copy.clone(), role).await
    }

    /// Returns whether the copy is up to date. Everything is compared once after a start, since the database may
    /// have been replaced meanwhile.
    async fn step(&mut self, copy: &mut LiveCopy) -> Result<bool> {
        if !self.has_compared {
            copy.compare_again().await?;
            self.has_compared = true;
        }
        copy.journal = self.journal().await?.of_directory();
        let is_current = copy.step().await?;
        if Instant::now() >= self.next_save {
            // A step stores its position only after a change. In a quiet directory that position would expire,
            // and the next error would look like a gap.
            copy.save().await?;
            self.next_save = Instant::now() + SAVE_INTERVAL;
        }
        Ok(is_current)
    }

    async fn journal(&self) -> Result<CommitJournal> {
        let flat = "a backup region needs a database with a journal: see metadata.new_prefix";
        self.source.commit_journal().await?.ok_or(Error::Invalid(flat.into()))
    }
}

#[cfg(test)]
mod tests;
